"""Warnings that a copy may be wrong: their events and their counter. And tables that several sources fill."""

import json
import re

import pytest

from events import INT, REAL, TEXT, Table, compact, required
from job_status import LISTEN, get
from service import wait_until
from shared_sql import POD

PLAIN = Table(v=INT)
everywhere = pytest.mark.parametrize("where", ["ledger", "alone", "shared"])
in_both = pytest.mark.parametrize("where", ["ledger", "alone"])


@pytest.fixture
def new_job(new_case, database, where):
    def make(inputs=("in",), columns=None):
        settings = {"output.table": "t", "output.table.key": "key", "output.create.tables": "true", "http.listen": LISTEN}
        if where != "ledger":
            settings |= {"output.database": database.address, **(POD if where == "shared" else {})}
        create = f"CREATE TABLE IF NOT EXISTS t ({columns});" if columns else None
        if create and where != "ledger":
            database.run(create)
        job = new_case(dict.fromkeys(inputs, 1), sql=create if where == "ledger" else None, **settings)
        job.ask = job.rows if where == "ledger" else database.rows
        return job
    return make


def run(job, *records, topic="in", code=0):
    """The kinds of all warnings in the ledger, after one more start."""
    job.feed(*records, topic=topic)
    job.until_end(code)
    return [found[1] for text, in job.rows("SELECT text FROM oncesink_event WHERE kind = 'topic' ORDER BY event")
            if (found := re.match(r"([a-z-]+): ", text))]


def truncate():
    return None, compact({**json.loads(PLAIN.event(0, 0, op="t")[1])["payload"], "after": None})


@everywhere
def test_a_warning_counts_once_though_its_batch_runs_twice(new_job, where):
    """With PostgreSQL, the first one comes when the rows are made, and the second when they are written."""
    job, table = new_job(), Table(n=INT | {"optional": False})
    assert run(job, table.event(1, 1)) == []
    job.feed(table.event(0, 5, op="d"), table.event(2, 2, op="u"))
    steps = ["stage-before-commit", "stage-after-commit"] if where == "ledger" else ["database-before-commit", "database-after-commit"]
    for step in steps:
        assert job.service.run("--until-end", failpoint=f"{step}:kill") == -9
    assert run(job) == ["zero-key", "update-without-row"]
    job.service.start()
    counted = r'^oncesink_copy_warnings_total\{.*kind="(.*)"\} ([1-9]\d*)$'
    wait_until(lambda: re.findall(counted, get(job.service, "/metrics")[1], re.M) == [("zero-key", "1"), ("update-without-row", "1")])


@everywhere
@pytest.mark.parametrize("large", [list(range(400)), [7] * 700], ids=["plain", "compressed"])
def test_a_null_never_erases_a_value_of_toast_size(new_job, large):
    job, table = new_job(), Table(v={"type": "array", "items": REAL})
    run(job, table.event(1, list(range(99))), table.event(2, large))
    assert run(job, table.event(1, None, op="u")) == []
    assert run(job, table.event(2, None, op="u"), code=77) == []
    assert "v: a null would erase a large value" in job.service.log()
    assert job.ask("SELECT id FROM t WHERE v IS NOT NULL") == [(2,)]


@pytest.mark.parametrize("where", ["alone"])
def test_a_guessed_type_refuses_a_value_with_a_statement_that_helps(new_job, database):
    job = new_job()
    run(job, ({"id": 1}, {"id": 1, "zip": 10115, "price": 1.5, "ok": True}))
    assert run(job, ({"id": 2}, {"id": 2, "zip": "80331", "price": "0.50", "ok": "false"})) == []
    job.feed(({"id": 3}, {"id": 3, "zip": "01067", "price": "1e3", "ok": "no"}))
    for name in "zip", "price", "ok":
        job.until_end(77)
        database.run(re.search(f'ALTER TABLE \\S+ ALTER "{name}" TYPE text', job.service.log())[0])
    job.until_end()
    assert job.ask("SELECT zip, price, ok FROM t WHERE id = 3") == [("01067", "1e3", "no")]


@pytest.mark.parametrize("where", ["ledger"])
def test_the_ledgers_guessed_key_refuses_a_text_that_it_would_change(new_job):
    job = new_job()
    run(job, ({"id": 7}, {"id": 7, "zip": 10115, "price": 0.1 + 0.2}))
    assert run(job, ({"id": "8"}, {"zip": "01067", "price": 1.5})) == []
    run(job, ({"id": "007"}, {"zip": 1}), code=77)
    assert "may be guessed, and would change the value" in job.service.log()


@pytest.mark.parametrize("where", ["ledger"])
@pytest.mark.parametrize("rules, number", [("default", "12"), ("append", 12)])
def test_a_mixed_field_keeps_its_strings_in_a_table_that_is_not_strict(new_job, rules, number):
    job = new_job(columns="id int")
    job.service.settings |= {"output.table.key": "auto", "output.table.rules": rules, "output.create.columns": "true"}
    run(job, ("01", {"id": 1, "zip": "007"}), ("02", {"id": 2, "zip": 12}))
    run(job, ("03", {"id": 3, "zip": "1e3"}))
    assert job.ask("SELECT zip FROM t ORDER BY id") == [("007",), (number,), ("1e3",)]
    if rules == "append":
        assert job.ask("SELECT kafka_key FROM t ORDER BY id") == [("01",), ("02",), ("03",)]


@in_both
def test_a_truncate_follows_a_renamed_database(new_job):
    job = new_job()
    run(job, PLAIN.event(1, 1))
    later = [PLAIN.event(2, 2), truncate(), PLAIN.event(3, 3)]
    assert run(job, *[(key, value.replace('"shop"', '"store"')) for key, value in later]) == ["drift"]
    assert job.ask("SELECT id FROM t") == [(3,)]


@in_both
@pytest.mark.parametrize("key, signs", [("id", ["drift"]), ("kafka_topic, id", [])], ids=["together", "apart"])
def test_two_topics_that_share_keys_are_one_sign_of_drift(new_job, key, signs):
    job = new_job(("north", "south"), f"kafka_topic text, id int, v int, PRIMARY KEY ({key})")
    assert run(job, PLAIN.event(1, 1), topic="north") == signs
    assert run(job, PLAIN.event(1, 2), topic="south") == signs


@everywhere
def test_a_truncate_leaves_the_rows_of_another_topic(new_job):
    job = new_job(("north", "south"), "kafka_topic text, id int, v int, PRIMARY KEY (kafka_topic, id)")
    run(job, PLAIN.event(1, 1), topic="north")
    job.service.settings["input.topics"] = f"{job.name}-south"
    run(job, PLAIN.event(1, 2), truncate(), PLAIN.event(3, 3), topic="south")
    assert job.ask("SELECT v FROM t ORDER BY 1") == [(1,), (3,)]


@pytest.mark.parametrize("where", ["alone", "shared"])
def test_a_truncate_is_refused_beside_a_job_that_has_only_started_since_release_0_5(new_job, database):
    south, north = new_job(columns="id int PRIMARY KEY, v int"), new_job()
    north.service.settings["input.topics"] = f"^{north.name}-in$"
    run(north, PLAIN.event(1, 1))
    database.run("UPDATE oncesink_job SET offsets = CASE ledger WHEN 'shared' THEN '{}' ELSE offsets #- '{0,tables}' END")
    north.until_end()
    run(south, truncate(), code=77)
    assert f"the job '{north.name}' fills the table" in south.service.log()


@pytest.mark.parametrize("where", ["alone"])
@pytest.mark.parametrize("has_sql, shares", [(False, [False, True]), (False, [True]), (False, [True, False]), (True, [False]), (True, [True])],
                         ids=["shared later", "shared", "alone later", "SQL", "shared SQL"])
def test_a_truncate_is_refused_while_another_job_has_rows_that_no_column_tells_apart(new_job, new_case, database, has_sql, shares):
    """`shares`: the other job's group.share at each start. Only its first start has a record."""
    south = new_job(columns="id int PRIMARY KEY, v int")
    sql = "INSERT INTO db.t (id, v) SELECT 1, 1 FROM batch;"
    north = new_case({"in": 1}, sql=sql, **{"output.database": database.address}) if has_sql else new_job()
    north.feed(PLAIN.event(1, 1))
    for is_shared in shares:
        north.service.settings |= POD | ({} if is_shared else {"group.share": "false", "group.leave.on.stop": "false"})
        north.until_end()
    run(south, PLAIN.event(2, 2), truncate(), code=77)
    assert f"the job '{north.name}' fills the table" in south.service.log()
    assert database.rows("SELECT id FROM t") == [(1,)]
    database.run(f"DELETE FROM oncesink_job WHERE job = '{north.name}'")
    run(south)
    assert database.rows("SELECT id FROM t") == []


@pytest.mark.parametrize("where, how", [("ledger", ""), ("alone", ""), ("alone", "DEFERRABLE"), ("shared", "")])
def test_an_update_that_may_have_changed_its_key_unseen_is_told(new_job, how):
    """With REPLICA IDENTITY USING INDEX on `mail`, the last event is all that Debezium sends for a change of id 1 to 9."""
    job, table = new_job(columns=f"id int PRIMARY KEY {how}, mail text"), Table(mail=required(TEXT))
    first = [table.event(1, "a"), table.event(1, "a", op="u"), table.event(2, "b")]
    repeated = [table.event(2, "b", op="u"), table.event(2, "b", op="d")]
    assert run(job, *first, *repeated) == []
    assert run(job, repeated[0], table.event(3, "c"), table.event(1, "a", op="u")) == []
    assert run(job, table.event(4, "d"), table.event(9, "a", op="u")) == ["update-without-row"]
