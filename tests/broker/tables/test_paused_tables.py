"""A table's refusal pauses only its topics (C5), and a refused batch is staged again (D7)."""

import signal

import pytest

from events import BIGINT, INT, TEXT, Table
from job import MODES
from recover import follow, recover
from service import wait_until
from sql_case import encoded

SMALL = "a int CONSTRAINT small CHECK (a < 100)"    # without a key, a row that is written twice is there twice
TAKEN_BACK = "is taken back"
KILLS = ["stage-before-commit", "stage-after-commit", "database-before-commit", "database-after-commit"]
TAKE_BACK_KILLS = ["database-take-back-before-commit", "database-take-back-after-commit"]


@pytest.fixture
def new_copy(new_case, database):
    """Each topic NAME-x fills the table x."""
    def make(*tables, **settings):
        return new_case(dict.fromkeys(tables, 1), **{
            "output.database": database.address, "output.table": "{1}", "output.table.match": ".*-([^-]*)",
            "output.create.topics": "true", "recovery.settle.ms": 200, **settings})
    return make


def feed(case, tables, values):
    case.topics("produce", records=[{"topic": f"{case.name}-{table}", "partition": 0, "value": encoded({"a": value})}
                                    for table in tables for value in values])


def values(database, table):
    return [a for a, in database.rows(f"SELECT a FROM {table} ORDER BY a")]


def await_pause(case, table):
    return case.service.await_log(f"input '{case.name}-{table}' is paused, and the others go on.*").group()


def die(case, moment, *arguments):
    assert case.service.run(*arguments, failpoint=f"{moment}:kill") == -9, case.service.log_tail()


# ── a paused topic ──

@pytest.mark.parametrize("mode", MODES)
def test_fifty_tables_go_on_through_kills_and_the_paused_one_catches_up(new_copy, database, mode):
    others = [f"t{number}" for number in range(1, 51)]
    database.run(f"CREATE TABLE t0 ({SMALL});" + "".join(f"CREATE TABLE {table} (a int);" for table in others))
    counts = f"SELECT a, count(*) FROM ({' UNION ALL '.join(f'TABLE {table}' for table in others)}) t GROUP BY a ORDER BY a"
    case = new_copy("t0", *others, **MODES[mode])
    feed(case, ["t0"], [1, 100, 2])
    moments = [*TAKE_BACK_KILLS, *KILLS]
    for number, moment in enumerate(moments):
        feed(case, others, [number])
        die(case, moment)
    case.service.start()
    assert "--record" in await_pause(case, "t0")
    feed(case, ["t0", *others], [99])
    expected = [(a, 50) for a in [*range(len(moments)), 99]]
    database.await_rows(counts, expected)
    assert values(database, "t0") == []
    assert f"input '{case.name}-t0' is paused" in recover("status", case.service.ledger).text

    database.run("ALTER TABLE t0 DROP CONSTRAINT small")
    case.service.signal(signal.SIGHUP)
    case.service.await_log(f"input '{case.name}-t0' is read again")
    case.service.stop()
    assert values(database, "t0") == [1, 2, 99, 100]
    assert database.rows(counts) == expected
    assert recover("verify", case.service.ledger).code == 0


def test_a_paused_topic_is_tried_ever_less_often_and_resumes_by_itself(new_copy, database):
    database.run(f"CREATE TABLE bad ({SMALL}); CREATE TABLE good (a int)")
    case = new_copy("bad", "good")
    feed(case, ["bad", "good"], [100])
    case.service.start(clock_speed=30)
    case.service.await_log("tried again in 60 s")
    database.run("ALTER TABLE bad DROP CONSTRAINT small")
    case.service.await_log(f"input '{case.name}-bad' is read again")
    case.service.stop()
    assert values(database, "bad") == values(database, "good") == [100]
    assert case.service.log().count(TAKEN_BACK) == case.service.log().count("is paused, and")
    assert case.rows("SELECT count(*) FROM events WHERE kind = 'refusal'") == [(1,)]


def test_faults_of_whole_tables_pause_their_topics(new_copy, database):
    database.run('CREATE TABLE good (a int); CREATE TABLE odd (a int, oncesink_deletes text); CREATE TABLE shut (a int);'
                 'CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nowhere(); END $$;'
                 'CREATE TRIGGER f BEFORE INSERT ON shut FOR EACH ROW EXECUTE FUNCTION f()')
    tables = ["good", "missing", "odd", "shut"]
    case = new_copy(*tables)
    feed(case, tables, [1])
    case.service.start()
    assert "rename that column" in await_pause(case, "odd")
    assert "nowhere" in await_pause(case, "shut")
    statement = await_pause(case, "missing").partition("The records ask for: ")[2]
    database.await_rows("TABLE good", [(1,)])
    database.run(f"{statement}; ALTER TABLE odd DROP oncesink_deletes; DROP TRIGGER f ON shut")
    case.service.signal(signal.SIGHUP)
    for table in tables:
        database.await_rows(f"SELECT a FROM {table}", [(1,)])
    case.service.stop()


def test_a_bad_record_pauses_one_table_of_the_ledger(new_case):
    case = new_case({"bad": 1, "good": 1}, sql="CREATE TABLE bad (a INTEGER CHECK (a < 100)); CREATE TABLE good (a INTEGER);",
                    **{"output.table": "{1}", "output.table.match": ".*-([^-]*)", "output.create.topics": "true"})
    feed(case, ["bad", "good"], [1, 100, 2])
    case.until_end(77)
    case.service.start()
    await_pause(case, "bad")
    case.await_rows("SELECT a FROM good", [(1,), (100,), (2,)])
    case.service.stop()
    follow(case.service, "skip")
    case.until_end()
    assert case.rows("SELECT a FROM bad") == [(1,), (2,)]


def test_topics_of_one_table_stop_together(new_case, database):
    database.run("CREATE TABLE t (a int NOT NULL)")
    case = new_case({"one": 1, "two": 1}, **{"output.table": "t", "output.database": database.address})
    feed(case, ["one"], [None])
    feed(case, ["two"], [1])
    assert case.service.run() == 77 and "is paused" not in case.service.log()
    assert values(database, "t") == []


FAMILY = f"""CREATE TABLE parent (id int PRIMARY KEY, {SMALL});
             CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
             CREATE TABLE toy (id int PRIMARY KEY, child int REFERENCES child ON DELETE CASCADE);
             CREATE TABLE pet (id int PRIMARY KEY, parent int);
             CREATE TABLE other (id int PRIMARY KEY)"""


def test_tables_that_foreign_keys_join_pause_together(new_copy, database):
    """The parent is deleted and comes back. Its late delete would remove the newer children."""
    def change(table, id, row):
        case.feed(({"id": id}, None if row is None else {"id": id, **row}), topic=table)

    database.run(FAMILY)
    case = new_copy("parent", "child", "toy", "pet", "other", **{"output.table.key": "key"})
    change("parent", 1, {"a": 1})
    change("child", 1, {"parent": 1})
    case.until_end()
    change("parent", 2, {"a": 100})
    change("parent", 1, None)
    change("parent", 1, {"a": 2})
    change("child", 2, {"parent": 1})
    change("toy", 1, {"child": 2})
    change("other", 1, {})
    for moment in [*TAKE_BACK_KILLS, "database-after-commit"]:
        die(case, moment)
    case.service.start()
    for table in "child", "toy":
        assert f"waits for the paused topic '{case.name}-parent'" in await_pause(case, table)
    database.run("ALTER TABLE pet ADD FOREIGN KEY (parent) REFERENCES parent ON DELETE CASCADE")
    change("pet", 1, {"parent": 1})
    await_pause(case, "pet")
    change("other", 2, {})
    database.await_rows("TABLE other ORDER BY id", [(1,), (2,)])
    assert [database.rows(f"TABLE {table}") for table in ("child", "toy", "pet")] == [[(1, 1)], [], []]

    database.run("ALTER TABLE parent DROP CONSTRAINT small")
    case.service.signal(signal.SIGHUP)
    wait_until(lambda: case.service.log().count("is read again") == 4)
    case.service.stop()
    assert [database.rows(f"TABLE {table} ORDER BY id") for table in ("parent", "child", "toy", "pet")] == [
        [(1, 2), (2, 100)], [(2, 1)], [(1, 2)], [(1, 1)]]


def test_tables_of_the_ledger_pause_together_if_a_trigger_cascades(new_case):
    sql = """CREATE TABLE parent (id INTEGER PRIMARY KEY, a INTEGER CHECK (a < 100));
             CREATE TABLE Child (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES parent ON DELETE CASCADE);
             CREATE TABLE other (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES parent);
             CREATE TEMP TRIGGER gone AFTER DELETE ON parent BEGIN DELETE FROM child WHERE parent = old.id; END;"""
    case = new_case({"parent": 1, "child": 1, "other": 1}, sql=sql, **{
        "output.table": "{1}", "output.table.match": ".*-([^-]*)", "output.table.key": "key", "output.create.topics": "true"})
    case.feed(({"id": 2}, {"a": 100}), ({"id": 1}, None), ({"id": 1}, {"a": 2}), topic="parent")
    for table in "child", "other":
        case.feed(({"id": 1}, {"parent": 1}), topic=table)
    case.service.start()
    assert f"waits for the paused topic '{case.name}-parent'" in await_pause(case, "child")
    case.await_rows("SELECT id FROM other", [(1,)])
    case.service.stop()
    follow(case.service, "skip")
    case.until_end()
    assert case.rows("SELECT * FROM child") == [(1, 1)]


def test_a_retry_goes_on_when_its_topic_is_no_longer_paused(new_copy, database):
    database.run(f"CREATE TABLE bad ({SMALL}); CREATE TABLE good (a int)")
    case = new_copy("bad", "good", **{"on.bad.record": "keep"})
    feed(case, ["bad"], [100])
    case.until_end()
    assert recover("retry", case.service.file, "--yes").code == 0
    database.run("ALTER TABLE bad DROP CONSTRAINT small; ALTER TABLE bad RENAME a TO b")
    case.service.start()
    await_pause(case, "bad")
    case.service.await_log("wait for their topics")
    database.run("ALTER TABLE bad RENAME b TO a")
    case.service.signal(signal.SIGHUP)
    database.await_rows("TABLE bad", [(100,)])
    case.service.stop()


def test_options_that_are_pasted_one_by_one_all_count(new_copy, database):
    database.run("CREATE TABLE t (day date, at timestamptz)")
    case = new_copy("t", **{"output.database": f"{database.address}?options=-cDateStyle%3DDMY&options=-cTimeZone%3DEST5EDT"})
    case.feed((None, {"day": "04.03.2026", "at": "2026-12-24 08:00"}), topic="t")
    case.until_end()
    assert database.rows("SELECT day, at AT TIME ZONE 'UTC' AS utc FROM t") == [("2026-03-04", "2026-12-24T13:00:00")]


def test_a_zone_arrives_with_its_meaning_or_its_record_is_bad(new_copy, database):
    right = [("zoned", "10:00:00 GMT+02:00"), ("zoned", "10:00 UTC+2"), ("zoned", "3:00 AM gmt-0500"), ("zoned", "00:00 PST"),
             ("zoned", "10:00 Europe/Paris"), ("zoned", "06:00 Etc/GMT+2"), ("zoned", "11:00 Europe/Istanbul"),
             ("plain", "8:00 AM"), ("plain", "08:00:00 UTC"), ("plain", "08:00 GMT+00:00"), ("plain", "08:00 Etc/UTC")]
    bad = [("zoned", "10:00 IST"), ("zoned", "10:00 EST+2"), ("plain", "10:00 PST"), ("plain", "10:00 AM Europe/Paris"),
           ("plain", "10:00 UTC+2")]
    database.run("CREATE TABLE t (zoned timestamptz, plain timestamp)")
    case = new_copy("t", **{"on.bad.record": "set-aside"})
    case.feed(*[(None, {field: f"2026-07-01 {time}"}) for field, time in right + bad],
              (None, {"plain": "Wed Jul 01 08:00:00 GMT 2026"}), (None, {"zoned": "Wed Jul 01 10:00:00 GMT+02:00 2026"}), topic="t")
    case.until_end()
    assert database.rows("SELECT coalesce(zoned AT TIME ZONE 'UTC', plain) FROM t") == [("2026-07-01T08:00:00",)] * (len(right) + 2)
    assert len(case.read("error")) == len(bad)


def test_a_time_in_a_range_an_array_or_without_separators_is_right_or_bad(new_copy, database):
    right = {"days": "[2026-03-04,2026-04-01)", "list": "{2026-03-04}", "plain": '["2026-03-04 08:00:00",)'}
    bad = [{"days": "[04.03.2026,)"}, {"list": "{04.03.2026}"}, {"plain": "[2026-03-04T10:00:00+02:00,)"},
           {"zoned": '["2026-03-04 10:00 GMT+2",)'}, {"at": "20260304T100000+0200"}, {"day": 20260304}]
    database.run("CREATE TABLE t (days daterange, list date[], plain tsrange, zoned tstzrange, at timestamp, day date)")
    case = new_copy("t", **{"on.bad.record": "set-aside", "output.table.types": "day:date"})
    case.feed(*[(None, each) for each in [right | {"zoned": "[2026-03-04T10:00:00+02:00,)"}, *bad]], topic="t")
    case.until_end()
    assert database.rows("SELECT days::text, list::text, plain::text, lower(zoned) = '2026-03-04 08:00Z' AS same FROM t") == [
        (right["days"], right["list"], right["plain"], True)]
    assert len(case.read("error")) == len(bad)


# ── a batch that is taken back ──

def test_a_refused_topic_can_be_excluded(new_copy, database):
    database.run(f"CREATE TABLE bad ({SMALL}); CREATE TABLE good (a int)")
    case = new_copy("bad", "good")
    feed(case, ["bad", "good"], [100])
    case.until_end(77)
    case.service.settings["input.topics"] = f"{case.name}-good"
    case.until_end()
    assert (values(database, "bad"), values(database, "good")) == ([], [100])


@pytest.mark.parametrize("mode", MODES)
def test_corrected_sql_runs_over_the_refused_batch(new_case, database, mode):
    sql = "INSERT INTO output (value) SELECT value FROM batch; INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch"
    database.run(f"CREATE TABLE t ({SMALL})")
    case = new_case({"in": 1}, sql=sql, **{"output.database": database.address, "output.create.topics": "true",
                                       "recovery.settle.ms": 200, **MODES[mode]})
    feed(case, ["in"], [1, 100])
    case.until_end(77)
    case.service.settings["pipeline.sql"].write_text(sql.replace("value ->> 'a'", "min(value ->> 'a', 99)"))
    for moment in TAKE_BACK_KILLS:
        die(case, moment, "--until-end")
    case.until_end()
    assert values(database, "t") == [1, 99] and len(case.read("out")) == 2
    assert recover("verify", case.service.ledger).code == recover("audit", case.service.file).code == 0


def test_sql_that_has_changed_the_ledger_never_runs_again(new_case, database):
    database.run(f"CREATE TABLE t ({SMALL})")
    case = new_case({"in": 1}, sql="""CREATE TABLE seen (a INTEGER); INSERT INTO seen SELECT 1 FROM batch;
                                  INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch""",
                    **{"output.database": database.address, "output.create.topics": "true"})
    feed(case, ["in"], [1, 100])
    for _ in range(2):
        case.until_end(77)
        assert "stays staged, as its SQL has changed tables of the ledger" in case.service.log()
    follow(case.service, "skip")
    case.until_end()
    assert values(database, "t") == [1] and case.rows("SELECT count(*) FROM seen") == [(2,)]


@pytest.mark.parametrize("moment", ["stage-after-commit", "database-before-commit", "database-after-commit"])
def test_staged_rows_follow_a_renamed_column(new_copy, database, moment):
    database.run(f"CREATE TABLE t (id int, {SMALL})")
    case = new_copy("t", **{"on.bad.record": "set-aside"})
    case.feed((None, {"id": 1, "a": 1}), (None, "no JSON"), (None, {"id": 2, "a": 100}), topic="t")
    die(case, moment, "--until-end")
    database.run("ALTER TABLE t RENAME a TO b")
    case.service.settings["output.table.rename"] = "a:b"
    case.until_end()
    assert (TAKEN_BACK in case.service.log()) == (moment != "database-after-commit")
    assert database.rows("SELECT id, b FROM t") == [(1, 1)] and len(case.read("error")) == 2
    assert case.rows("SELECT count(*), (SELECT total_set_aside FROM oncesink_ledger) FROM set_aside_records") == [(2, 2)]
    assert recover("verify", case.service.ledger).code == 0


def test_a_column_that_is_renamed_while_its_rows_wait_loses_no_value(new_copy, database):
    database.run("CREATE TABLE t (id int, a int)")
    case = new_copy("t", **{"output.create.columns": "true"})
    case.service.start()
    case.feed((None, {"id": 1, "a": 1}), topic="t")
    database.await_rows("TABLE t", [(1, 1)])
    with database.holding("UPDATE oncesink_job SET batch = batch", then="ALTER TABLE t RENAME a TO b"):
        case.feed((None, {"id": 2, "a": 2}), topic="t")
        wait_until(case.service.in_doubt)
    database.await_rows("SELECT to_jsonb(t) -> 'a' FROM t WHERE id = 2", [(2,)])
    case.service.stop()
    assert TAKEN_BACK in case.service.log()


def test_staged_rows_are_kept_if_the_input_has_lost_their_records(new_copy, database):
    database.run("CREATE TABLE t (id int, a int)")
    case = new_copy("t")
    case.feed((None, {"id": 1, "a": 1}), (None, {"id": 2, "a": 2}), topic="t")
    die(case, "stage-after-commit", "--until-end")
    case.topics("delete_records", before={f"{case.name}-t": {0: 1}})
    database.run("ALTER TABLE t RENAME a TO b")
    case.until_end(77)
    assert "the input has lost some of its records" in case.service.log() and 'column "a" back' in case.service.log()
    database.run("ALTER TABLE t RENAME b TO a")
    case.until_end()
    assert values(database, "t") == [1, 2]


@pytest.mark.parametrize("altered_by", ["user", "job"])
def test_refused_rows_are_made_again_for_a_columns_new_type(new_copy, database, altered_by):
    database.run("CREATE TABLE t (id int PRIMARY KEY, doc jsonb, q int)")
    case = new_copy("t")
    case.service.settings.update({"input.topics": f"^{case.name}-t$", "output.table.key": "key"})
    case.feed(Table(doc=TEXT | {"name": "io.debezium.data.Json"}, q=INT).event(1, "{}", 1), topic="t")
    case.until_end()
    case.feed(Table(doc=TEXT, q=BIGINT).event(1, "hello", 5000000000, op="u"), topic="t")
    case.until_end(77)
    if altered_by == "user":
        database.run("ALTER TABLE t ALTER doc TYPE text, ALTER q TYPE bigint")
    else:
        case.service.settings["output.alter.columns"] = "true"
    case.until_end()
    assert database.rows("SELECT doc #>> '{}', q FROM (SELECT to_jsonb(doc) AS doc, q FROM t) t") == [("hello", 5000000000)]


def test_rows_that_wait_are_made_again_for_a_columns_new_type(new_copy, database):
    database.run("CREATE TABLE t (a text)")
    case = new_copy("t")
    case.service.start()
    feed(case, ["t"], ["1"])
    database.await_rows("TABLE t", [("1",)])
    with database.holding("UPDATE oncesink_job SET batch = batch", then="ALTER TABLE t ALTER a TYPE jsonb USING to_jsonb(a)"):
        feed(case, ["t"], ["true"])
        wait_until(case.service.in_doubt)
    database.await_rows("SELECT jsonb_typeof(a) FROM t", [("string",), ("string",)])
    case.service.stop()
