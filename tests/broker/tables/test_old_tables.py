"""Tables of PostgreSQL that release 0.3 has filled keep their form (table/def/table_form.h), also when the ledger is lost."""

import contextlib
import pathlib
import sqlite3
import uuid

import pytest

from recover import do, recover
from release_tables import undo_upgrade
from release_values import DATE, DECIMAL, struct

STEPS_OF_0_3 = sorted((pathlib.Path(__file__).resolve().parents[3] / "schema").glob("0*.sql"))[:19]


def make_ledger_of_0_3(service, job, columns):
    with contextlib.closing(sqlite3.connect(service.ledger, isolation_level=None)) as ledger:
        ledger.executescript("PRAGMA synchronous = OFF;" + "".join(step.read_text() for step in STEPS_OF_0_3))
        ledger.execute("INSERT INTO oncesink_ledger (id, uuid, job, created_wall_ms) VALUES (1, ?, ?, 1)", [uuid.uuid4().hex, job])
        ledger.execute("INSERT INTO oncesink_schema VALUES ('postgresql', 't', ?, 1)", [columns])
        ledger.executescript("PRAGMA application_id = 0x4f4e4345; PRAGMA user_version = 19")


def case_of_0_3(new_case, database, table, columns='"id" TEXT', **settings):
    """A job with a ledger as that release leaves it. `columns`: what the release has kept of the table."""
    database.run(table)
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.create.topics": "true",
                                  "recovery.settle.ms": 200, **settings})
    make_ledger_of_0_3(case.service, case.name, columns)
    return case


def test_an_identity_column_goes_on_numbering(new_case, database):
    case = case_of_0_3(new_case, database, "CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY UNIQUE, v text)")
    case.feed(*(({"id": 70}, {"op": "u", "before": None, "after": {"id": 70, "v": v}}) for v in "ab"))
    case.until_end(77)
    assert "set: output.table.key = none" in case.service.log()
    case.service.settings["output.table.key"] = "none"
    case.until_end()
    assert database.rows("SELECT * FROM t ORDER BY id") == [(1, "a"), (2, "b")]


def test_kafka_deleted_stays_a_column_like_any_other(new_case, database):
    case = case_of_0_3(new_case, database, "CREATE TABLE t (id int PRIMARY KEY, kafka_deleted int); INSERT INTO t VALUES (1, 0)")
    case.feed(("1", None), ("2", {"kafka_deleted": 7}))
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(2, 7)]
    assert "For soft deletes, fill a new table" in case.service.log()


def test_compare_takes_that_column_for_no_soft_delete(drift):
    make_ledger_of_0_3(drift.service, drift.name, '"id" TEXT')
    drift.create("t", "id int PRIMARY KEY, kafka_deleted int", "(1, 1), (2, 0)")
    drift.run_job()
    assert drift.recover("compare").text.endswith(" 2  equal\n")
    drift.copy.run("DELETE FROM oncesink_source")
    drift.set(input__topics=f"{drift.name}.public.t")
    assert "what its kafka_deleted means" in drift.recover("compare").text


@pytest.mark.parametrize("writer, item", [
    ("today", "item"), ("0.8", """item - 'forms' || '{"old_tables": ["t", "without 0.4"]}'"""), ("0.4", "item - 'forms'"),
    ("0.3", "item - '{forms,began,retried,reread}'::text[]")])
def test_a_rebuilt_ledger_knows_the_old_tables_or_says_that_it_does_not(new_case, database, writer, item):
    """`writer` has written the job's row last."""
    case = case_of_0_3(new_case, database, "CREATE TABLE t (day text, price bytea, v text, PRIMARY KEY (day, price))")
    key = {"schema": struct(day=DATE, price=DECIMAL), "payload": {"day": 20811, "price": "B88="}}
    case.feed((key, {"v": "before"}))
    case.until_end()
    database.run(f"UPDATE oncesink_job SET offsets = (SELECT jsonb_build_array({item}) FROM (SELECT offsets -> 0 AS item) first)")
    case.service.close_ledger()
    for file in case.service.folder.glob("ledger.db*"):
        file.unlink()
    answer = do("rebuild", case.service.ledger, case.service.file)
    assert ("no longer match their rows" in answer.complaint) == (writer == "0.4"), answer
    if writer != "0.4":
        case.feed((key, {"v": "after"}))
        case.until_end()
        assert database.rows("SELECT * FROM t") == [("20811", r"\x07cf", "after")]


def test_a_refused_row_is_retried_only_if_a_person_says_that_it_is_missing(new_case, database):
    """The manual of 0.3 advised to send the record again, so the row may be there."""
    case = case_of_0_3(new_case, database, "CREATE TABLE t (id int CONSTRAINT small CHECK (id < 10))", **{"on.bad.record": "set-aside"})
    case.feed(*((None, {"id": number}) for number in (10, 11, 12)))
    case.until_end()
    undo_upgrade(case.service, "UPDATE oncesink_refused_row SET error_position = NULL")
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    for names in [], ["--record", f"{case.name}-in[0]"], ["--record", f"{case.name}-error"]:
        answer = recover("retry", case.service.file, *names, "--yes")
        assert "3: left out, as the database may have their rows" in answer.text, answer
    do("retry", case.service.ledger, case.service.file, "--record", f"{case.name}-in[0]:0", "--record", f"{case.name}-error[0]:2",
       "--assume", "missing")
    case.until_end()
    assert database.rows("SELECT id FROM t ORDER BY id") == [(10,), (12,)]
