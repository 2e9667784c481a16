"""A job without SQL of the user's fills tables (output.table), makes its topics (output.create.topics), and runs
its SQL once when nothing comes (pipeline.idle.ms)."""

import contextlib
import sqlite3
import time

import pytest

from job import MODES
from service import SLOWNESS


# ---- output.table ----

def test_a_table_takes_any_topic(new_case):
    case = new_case({"in": 2}, **{"output.table": "seen"})
    case.feed(("a", "no JSON"), (None, None))
    case.feed((None, {"a": 1}), partition=1)
    case.until_end()
    case.feed(("b", ""))
    case.until_end()
    assert case.rows("SELECT kafka_partition, kafka_offset, kafka_key, kafka_value FROM seen ORDER BY 1, 2") == [
        (0, 0, "a", "no JSON"), (0, 1, None, None), (0, 2, "b", ""), (1, 0, None, '{"a": 1}')]


def test_each_topic_fills_its_table_with_the_last_record_of_a_key(new_case):
    case = new_case({"in": 1, "other": 1}, sql='CREATE TABLE "NAME-in" (id INTEGER PRIMARY KEY, city TEXT) STRICT',
                    **{"output.table": "{topic}"})
    case.feed(("1", {"city": "Rome"}), ("2", {"city": "Oslo"}), ("1", {"city": "Bonn"}))
    case.feed(("x", "y"), topic="other")
    case.until_end()
    case.feed(("2", None), ("3", {"city": "Kyiv"}))
    case.until_end()
    assert case.rows(f'SELECT * FROM "{case.name}-in"') == [(1, "Bonn"), (3, "Kyiv")]
    assert case.rows(f'SELECT kafka_key, kafka_value FROM "{case.name}-other"') == [("x", "y")]


def test_what_doesnt_fit_the_table_is_a_bad_record(new_case):
    case = new_case({"in": 1}, sql="CREATE TABLE t (id INTEGER PRIMARY KEY, n INT CHECK (n > 0)) STRICT",
                    **{"output.table": "t", "output.create.topics": "true"})
    case.feed(("1", {"n": 1}), ("2", {"n": "x"}))
    case.until_end(code=77)
    assert f"'{case.name}-in'[0] offset 1 doesn't fit the table (n: no integer)" in case.service.log()
    assert case.rows("SELECT * FROM t") == []
    case.feed(("3", {"n": 0}), ("4", {"n": 4}))
    case.service.settings["on.bad.record"] = "set-aside"
    case.until_end()
    assert case.rows("SELECT * FROM t") == [(1, 1), (4, 4)]
    assert sorted(case.read("error")) == [("2", '{"n": "x"}'), ("3", '{"n": 0}')]


def test_a_start_says_what_a_table_lacks(new_case):
    old = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)"
    case = new_case({"in": 1}, sql=old, **{"output.table": "t", "output.table.exclude": "city"})
    case.feed(("1", {"name": "Ann", "city": "Rome"}), ("2", {"name": "Bob", "city": "Oslo"}))
    case.until_end()
    (case.service.folder / "pipeline.sql").write_text(old.replace(")", ", city TEXT)"))
    case.until_end()
    assert "the table t got the column city TEXT; older rows have only its default" in case.service.log()
    (case.service.folder / "pipeline.sql").write_text(old)
    case.feed(("1", None), ("3", {"name": "Eva", "city": "Kyiv"}))
    case.until_end()
    assert case.rows("SELECT * FROM t") == [(2, "Bob", None), (3, "Eva", None)]
    assert "the job has already read" not in case.service.log()
    case.service.close_ledger()
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as ledger:
        ledger.execute("DROP TABLE t")
    case.until_end()
    assert "the table t is new and empty; the job has already read 4 records" in case.service.log()
    assert "oncesink-recover restart-from-beginning /" in case.service.log()


@pytest.mark.parametrize("is_defined", [False, True])
def test_a_new_table_of_one_topic_lacks_only_the_records_of_that_topic(new_case, is_defined):
    case = new_case({"a": 1, "b": 1}, sql='CREATE TABLE IF NOT EXISTS "NAME-a" (v);', **{"output.table": "{topic}"})
    first, added = case.inputs
    case.feed(("1", {"v": 1}), ("2", {"v": 2}), topic="a")
    case.feed(("3", {"v": 3}), topic="b")
    case.service.settings["input.topics"] = first
    case.until_end()
    case.service.settings["input.topics"] += f",{added}"
    if is_defined:
        with (case.service.folder / "pipeline.sql").open("a") as sql:
            sql.write(f'CREATE TABLE IF NOT EXISTS "{added}" (v);')
    case.until_end()
    assert "is new and empty" not in case.service.log()
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as ledger:
        ledger.execute(f'DROP TABLE "{added}"')
    case.until_end(0 if is_defined else 78)
    assert ("the job has already read 1 records" if is_defined else "a new table would lack them") in case.service.log()


# ---- output.create.topics ----

def test_a_copy_makes_its_topics(new_case, topics):
    case = new_case({"in": 1, "other": 3}, **{"output.create.topics": "true", "on.bad.record": "set-aside",
                                              "producer.compression.type": "none"})
    output, error = f"{case.name}-out", f"{case.name}-error"
    case.feed(("a", "b"))
    case.until_end()
    topics("alter_configs", topic=output, configs={"max.message.bytes": 1000})
    case.feed(("large", "x" * 2000), ("c", "d"))
    case.until_end()
    assert case.read("out") == [("a", "b"), ("c", "d")]
    assert case.read("error") == [("large", "x" * 2000)]
    assert {topic: each["partitions"] for topic, each in
            topics("describe_topics", topics=[output, error]).items()} == {output: 3, error: 3}


def test_a_missing_topic_comes_with_the_command_that_makes_it(new_case, topics):
    case = new_case({"in": 2, "other": 5}, **{"output.topic": "{topic}-copy"})
    case.service.start()
    found = case.service.await_log(r"kafka-topics\.sh --bootstrap-server (\S+) --create --topic (\S+) "
                                   r"--partitions (\d+)")
    assert found.groups() == (topics.bootstrap, f"{case.name}-in-copy", "2")


@pytest.mark.parametrize("mode", MODES)
def test_rows_name_topics_that_arent_there(new_case, mode):
    case = new_case({"in": 2}, sql="INSERT INTO output (topic, value) SELECT key, value FROM batch",
                    **{"output.create.topics": "true", **MODES[mode]})
    case.feed(*((f"{case.name}-{number % 3}", str(number)) for number in range(9)))
    case.until_end()
    for number in range(3):
        assert sorted(case.read(number)) == [(None, str(number + more)) for more in (0, 3, 6)]


# ---- pipeline.idle.ms ----

IDLE = """
CREATE TABLE IF NOT EXISTS runs (records INTEGER);
INSERT INTO runs SELECT count(*) FROM batch;
INSERT INTO output (key, value) SELECT 'idle', (SELECT sum(records) FROM runs) WHERE NOT EXISTS (SELECT 1 FROM batch);
"""


def offsets(case):
    group = case.topics("group_offsets", group=case.name)
    return {int(number): each["offset"] for number, each in group[f"{case.name}-in"].items()}


@pytest.mark.parametrize("mode", MODES)
def test_a_quiet_topic_lets_the_sql_run_once(new_case, mode):
    case = new_case({"in": 1}, sql=IDLE, **{
        "pipeline.idle.ms": 600, "output.create.topics": "true", **MODES[mode]})
    case.feed(("a", "1"), ("b", "2"))
    case.service.start(failpoint="stage-after-commit:kill@2", ready=False)  # in the batch without records
    assert case.service.wait() == -9
    assert case.rows("SELECT records FROM runs") == [(2,), (0,)]
    case.service.start()
    time.sleep(1.5 * SLOWNESS)
    assert case.rows("SELECT records FROM runs") == [(2,), (0,)]
    assert case.read("out") == [("idle", "2")]
    case.feed(("c", "3"))
    case.await_rows("SELECT records FROM runs", [(2,), (0,), (1,), (0,)])
    case.service.stop()
    assert case.read("out") == [("idle", "2"), ("idle", "3")]
    assert offsets(case) == {0: 3}
    case.until_end()
    assert case.rows("SELECT count(*) FROM runs") == [(4,)]
    assert case.rows("SELECT planned, records, outputs FROM batches ORDER BY batch") == [
        (2, 2, 0), (0, 0, 1), (1, 1, 0), (0, 0, 1)]
