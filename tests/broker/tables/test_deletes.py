"""output.table.deletes, and output.table.upsert = ignore, in PostgreSQL."""

import json
import subprocess

import pytest

from changes import UNAVAILABLE
from recover import do
from service import program
from sql_case import encoded

PLAIN = "id int PRIMARY KEY, v text"
IGNORE, FIRST = {"output.table.deletes": "ignore"}, {"output.table.upsert": "ignore"}
MARK = {"output.table.deletes": "mark", "output.table.deleted.column": "__deleted"}
SELECT = "SELECT * FROM t ORDER BY id"


def event(op, key, v=None, **headers):
    value = {"op": op, "before": {"id": key} if op == "d" else None, "after": None if op == "d" else {"id": key, "v": v},
             "source": {"connector": "postgresql"}}
    return {"key": encoded({"id": key}), "value": encoded(value),
            "headers": [[f"__debezium.{name}", encoded({"id": other})] for name, other in headers.items()]}


# The row 1 gets the key of a deleted row; its delete is repeated.
MOVE = [event("c", 1, "a"), event("c", 2, "b"), event("c", 3, "c"), event("d", 2), event("d", 3),
        event("d", 1, newkey=2), event("d", 1, newkey=2), event("c", 2, UNAVAILABLE, oldkey=1)]
TWICE = [event("c", 1, "a"), event("c", 1, "b"), event("u", 1, "b"), event("u", 1, UNAVAILABLE),
         event("c", 2, "c"), event("d", 2), event("c", 2, "d"), event("c", 2, "e")]
RULES = pytest.mark.parametrize("settings, records, expected", [
    (IGNORE, MOVE, [(2, "a"), (3, "c")]),
    (MARK, MOVE, [(1, "a", "true"), (2, "a", "false"), (3, "c", "true")]),
    (FIRST, TWICE, [(1, "a"), (2, "d")])], ids=["ignore", "mark", "first"])


@pytest.fixture
def new_job(new_case, database):
    def make(records, settings, table=f"({PLAIN})"):
        database.run(f"CREATE TABLE t {table}")
        case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.key": "key",
                                      "output.create.columns": "true", **settings})
        case.topics("produce", records=[{"topic": f"{case.name}-in", "partition": 0, **record} for record in records])
        return case
    return make


@RULES
def test_a_batch_that_is_staged_at_a_kill_keeps_its_rules(new_job, database, settings, records, expected):
    case = new_job(records, {**settings, "recovery.settle.ms": 200})
    assert case.service.run(failpoint="database-before-commit:kill") == -9, case.service.log_tail()
    case.until_end()
    assert database.rows(SELECT) == expected


@RULES
def test_a_shared_job_with_a_batch_for_each_record_gives_the_same_rows(new_job, database, settings, records, expected):
    new_job(records, {**settings, "group.share": "true", "delivery.mode": "transactional", "batch.max.records": 1}).until_end()
    assert database.rows(SELECT) == expected


@pytest.mark.parametrize("settings, expected", [
    (IGNORE, [(1, "a"), (2, "bad")]), (MARK, [(1, "a", "true"), (2, "bad", "false")]), (FIRST, [(2, "b")]),
    ({"output.table.exclude": "v"}, [(2, "b")])], ids=["ignore", "mark", "first", "exclude"])
def test_a_refused_record_is_retried_by_the_rules_of_today(new_job, database, settings, expected):
    case = new_job([event("d", 1), event("u", 2, "bad")], {"on.bad.record": "set-aside", "output.create.topics": "true"},
                   f"({PLAIN} CONSTRAINT good CHECK (v <> 'bad'))")
    database.run("INSERT INTO t VALUES (1, 'a'), (2, 'b'); CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (1)")
    case.until_end()
    database.run("DROP TABLE child; ALTER TABLE t DROP CONSTRAINT good")
    case.service.settings.update(settings)
    do("retry", case.service.ledger, case.service.file)
    case.until_end()
    assert (database.rows(SELECT), case.rows("SELECT * FROM set_aside_records")) == (expected, [])


@pytest.mark.parametrize("settings, deletes", [(IGNORE, []), (MARK, [{"id": "1", "v": None, "__deleted": "true"}]),
                                               (FIRST, [{"id": "1", "v": None}])], ids=["ignore", "mark", "first"])
def test_check_and_try_follow_the_rules_and_change_nothing(new_job, database, settings, deletes):
    case = new_job(MOVE, settings)
    database.run("INSERT INTO t VALUES (1, 'a')")
    assert case.service.run("--check=brokers") == 0, case.service.log()
    tried = subprocess.run([program(), "--try", case.service.file], capture_output=True, text=True, timeout=60, check=True,
                           input='{"key":"1","payload":null}\n')
    assert [json.loads(line)["was"] for line in tried.stdout.splitlines()] == deletes
    assert database.rows(SELECT) == [(1, "a")]


def test_a_duplicate_for_another_partition_is_left_out(new_job, database):
    new_job(TWICE[:3], FIRST, "(id int, v text, PRIMARY KEY (id, v)) PARTITION BY LIST (v); "
                              "CREATE TABLE rest PARTITION OF t DEFAULT").until_end()
    assert database.rows(SELECT) == [(1, "a")]


def test_without_its_column_the_job_stops_and_deletes_nothing(new_job, database):
    case = new_job([event("d", 1)], {**MARK, "output.create.columns": "false", "recovery.settle.ms": 200})
    database.run("INSERT INTO t VALUES (1, 'a'), (2, 'b')")
    case.until_end(78)
    advice = case.service.log().split("or run: ")[1].splitlines()[0]
    database.run(advice)
    assert case.service.run(failpoint="database-before-commit:kill") == -9, case.service.log_tail()
    database.run("ALTER TABLE t DROP __deleted")
    case.until_end(78)
    database.run(advice)
    case.until_end()
    assert database.rows(SELECT) == [(1, "a", "true"), (2, "b", "false")]


@pytest.mark.parametrize("settings, words", [
    ({**FIRST, "output.table.version": "v"}, "can't go with output.table.version"),
    ({**FIRST, **MARK}, "can't go with output.table.deletes"),
    ({**FIRST, "source.database": "{address}"}, "can't go with source.database"),
    ({**MARK, **IGNORE}, "needs output.table.deletes = mark"),
    ({**MARK, "output.table.version": "__deleted"}, "can't be the column")])
def test_settings_that_contradict_each_other_are_refused(new_job, database, settings, words):
    case = new_job(MOVE, {name: value.format(address=database.address) for name, value in settings.items()})
    case.until_end(78)
    assert words in case.service.log()


@pytest.mark.parametrize("columns, key", [(PLAIN, ("id",)), ("id int, v text", ())], ids=["key", "no_key"])
def test_compare_accepts_the_rows_whose_deletes_are_ignored(drift, columns, key):
    drift.set(**IGNORE)
    drift.create("t", columns, "(1, 'a'), (2, 'b'), (3, 'c')", key=key)
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id = 1")
    drift.ask("compare", "--strict", code=0)
    drift.copy.run("DELETE FROM t WHERE id = 2")
    assert "Leave --delete out" in drift.recover("repair", "--delete", "--yes").complaint
    drift.ask("repair", "--yes", code=0)
    assert drift.copy.rows(SELECT) == [(1, "a"), (2, "b"), (3, "c")]


@pytest.mark.parametrize("kind, yes, no", [("text", "true", "false"), ("int", 1, 0)])
def test_repair_marks_rows_as_the_job_does_and_never_deletes_instead(drift, kind, yes, no):
    drift.set(output__table__deletes="mark", output__table__deleted__column="gone")
    drift.create("t", PLAIN, "(1, 'a'), (2, 'b'), (3, 'c')", in_copy=f"{PLAIN}, gone {kind}")
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id = 1")
    drift.copy.run(f"UPDATE t SET gone = '{yes}' WHERE id = 2")
    drift.ask("repair", "--delete", "--yes", code=0)
    assert drift.copy.rows(SELECT) == [(1, "a", yes), (2, "b", no), (3, "c", no)]
    drift.ask("compare", "--strict", code=0)
    drift.copy.run("ALTER TABLE t DROP gone")
    drift.ask("repair", "--delete", "--yes", code=77)
    assert len(drift.copy.rows(SELECT)) == 3
