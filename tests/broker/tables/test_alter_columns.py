"""output.alter.columns: the job widens what can't take the change events of a migrated source, or says how."""

import contextlib
import json
import re
import sqlite3
import subprocess

import pytest

from events import BIGINT, DATE, DOUBLE, INSTANT, INT, INT16, REAL, TEXT, Table, decimal, enum, required
from full import in_full_size
from postgres import postgres_program
from service import program
from shared_sql import POD

ALTER = {"output.alter.columns": "true"}
TYPES = "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 1 ORDER BY attnum"
ODD = 'x"; --'
BOTH_WAYS = pytest.mark.parametrize("shared", [{}, POD], ids=["alone", "shared"])


@pytest.fixture
def new_job(new_case, database):
    def make(columns, **settings):
        if columns:
            database.run(f"CREATE TYPE mood AS ENUM ('calm'); CREATE TABLE t (id int PRIMARY KEY, {columns})")
        return new_case({"in": 2}, **{"output.table": "t", "output.table.key": "key", "output.database": database.address, **settings})
    return make


def rows(database):
    return database.rows("SELECT * FROM t ORDER BY 1, 2")


def statements(job):
    return re.findall(r"notice: .*? run: (ALTER .*)", job.service.log())


@BOTH_WAYS
def test_each_kind_of_column_is_widened(new_job, database, shared):
    job = new_job('"x""; --" smallint, b int, c numeric(4,2), d real, e date, f int, g varchar(3), h text NOT NULL, i mood, '
                  "gone int NOT NULL, kept varchar(3)", **ALTER, **shared)
    database.run(f'ALTER DATABASE "{database.name}" SET TimeZone = \'Asia/Tokyo\'')
    old = Table(**{ODD: INT16}, b=INT, c=decimal(4, 2), d=REAL, e=DATE, f=INT, g=TEXT, h=TEXT, i=enum("calm"), gone=INT, kept=TEXT)
    new = Table(**{ODD: BIGINT}, b=decimal(9, 1), c=decimal(9, 2), d=DOUBLE, e=INSTANT, f=TEXT, g=TEXT, h=TEXT,
                i=enum("calm", "it's\\"), kept=TEXT)
    job.feed(old.event(1, 1, 1, "AQ==", 0.5, 1, 7, "a", "h", "calm", 1, "ööö"))
    job.until_end()
    job.feed(new.event(2, 5_000_000_000, "Dw==", "D0JA", 0.123456789012, "1970-01-01T10:00:00Z", "007", "longer", None, "it's\\",
                       "a"))
    job.until_end()
    assert [name for name, in database.rows(TYPES)] == [
        "bigint", "numeric", "numeric", "double precision", "timestamp with time zone", "text", "text", "text", "mood", "integer",
        "character varying(3)"]
    assert rows(database) == [
        (1, 1, 1, 0.01, 0.5, "1970-01-02T00:00:00+00:00", "7", "a", "h", "calm", 1, "ööö"),
        (2, 5_000_000_000, 1.5, 10000, 0.123456789012, "1970-01-01T10:00:00+00:00", "007", "longer", None, "it's\\", None, "a")]
    assert job.service.log().count("output.alter.columns: ALTER") == 10 and not statements(job)


@BOTH_WAYS
def test_events_with_the_old_key_are_written_before_the_key_gains_a_column(new_job, database, shared):
    job = new_job("v int NOT NULL", **ALTER, **shared)
    old, new = Table(v=required(INT)), Table(key=("id", "v"), v=required(INT))
    first, second = [old.event(1, 1), old.event(1, 2, op="u")], [old.event(2, 1), old.event(2, 2, op="u")]
    job.feed(*first, new.event(1, 7), new.event(1, 8))
    job.feed(*second, new.event(2, 7), partition=1)
    job.until_end()
    assert rows(database) == [(1, 2), (1, 7), (1, 8), (2, 2), (2, 7)]


def test_a_new_column_of_the_key_gets_the_statement_for_older_rows(new_job, database):
    job = new_job("v int")
    job.feed(Table(v=INT).event(1, None))
    job.until_end()
    job.feed(Table(key=("id", "v"), v=required(INT)).event(2, 2))
    job.until_end(77)
    database.run(re.search(r"includes the column v, which may be NULL in older rows.* and run: (.*)", job.service.log())[1].replace("VALUE", "7"))
    job.service.settings |= ALTER
    job.until_end()
    assert rows(database) == [(1, 7), (2, 2)]


@pytest.mark.parametrize("way", ["statement", "setting"])
def test_both_ways_out_that_a_refusal_names_work(new_job, database, way):
    job = new_job("v int, w varchar(3)")
    job.feed(Table(v=BIGINT, w=TEXT).event(1, 5_000_000_000, "longer"))
    for _ in range(2):      # the second start finds the batch staged
        assert job.service.run("--until-end") != 0
        assert statements(job) == ['ALTER TABLE t ALTER "v" TYPE bigint', 'ALTER TABLE t ALTER "w" TYPE text']
    if way == "statement":
        database.run(";".join(statements(job)))
    else:
        job.service.settings.update(ALTER)
    job.until_end()
    assert rows(database) == [(1, 5_000_000_000, "longer")]


@pytest.mark.parametrize("is_owner", [True, False])
def test_a_null_is_refused_only_if_not_null_cannot_be_dropped(new_job, database, name, is_owner):
    job = new_job("v int NOT NULL DEFAULT 7", **ALTER)
    if not is_owner:
        database.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; GRANT ALL ON t TO {name}; GRANT ALL ON SCHEMA public TO {name}")
        job.service.settings["output.database"] = database.address_for(f"{name}:p")
    job.feed(Table(v=required(INT)).event(1, 1), Table(v=INT).event(2, 2))
    job.until_end()
    job.feed(Table(v=INT).event(3, None))
    job.until_end(0 if is_owner else 77)
    assert rows(database)[2:] == ([(3, None)] if is_owner else [])
    assert set(statements(job)) == (set() if is_owner else {'ALTER TABLE t ALTER "v" DROP NOT NULL'})


def test_a_time_in_a_table_without_a_key_gets_only_the_statement(new_job, database):
    database.run("CREATE TABLE t (id int, v timestamptz(0))")
    job = new_job(None, **ALTER)
    job.feed((None, Table(v=INSTANT).event(1, "1970-01-01T10:00:00.1Z")[1]))
    job.until_end(77)
    assert job.service.log().count('ALTER TABLE t ALTER "v" TYPE timestamp with time zone') == 1
    assert database.rows(TYPES) == [("timestamp(0) with time zone",)]


@pytest.mark.parametrize("in_ledger", [False, True])
def test_older_rows_get_only_a_default_that_debezium_has_not_made_up(new_job, database, in_ledger):
    job = new_job(None, **{"output.create.tables": "true", "output.create.columns": "true"})
    if in_ledger:
        del job.service.settings["output.database"]
    job.feed(Table(v=INT).event(1, 1))
    job.until_end()
    zero = required(INT) | {"default": 0}
    job.feed(Table(v=INT, state=required(TEXT) | {"default": "it's"}, count=zero, serial=zero, later=INT | {"default": 5},
                   day=required(DATE) | {"default": 7}).event(2, 2, "x", 0, 2, 5, 7))
    job.until_end()
    assert (job if in_ledger else database).rows("SELECT * FROM t WHERE id = 1") == [(1, 1, "it's", 0, None, None, None)]


def test_a_column_under_a_view_gets_one_notice(new_job, database):
    job = new_job("v int, w int", **ALTER, **{"batch.max.records": 2})
    database.run("CREATE VIEW report AS SELECT v FROM t")
    job.feed(*[Table(v=BIGINT, w=BIGINT).event(n, n, n) for n in range(5)])
    job.until_end()
    assert statements(job) == ['ALTER TABLE t ALTER "v" TYPE bigint'] and "used by a view" in job.service.log()
    assert database.rows(TYPES) == [("integer",), ("bigint",)] and len(rows(database)) == 5


@in_full_size
@BOTH_WAYS
@pytest.mark.parametrize("is_new", [False, True], ids=["wider column", "new column"])
def test_a_locked_table_is_altered_later(new_job, database, shared, is_new):
    job = new_job("v int", **({"output.create.columns": "true"} if is_new else ALTER), **shared)
    if is_new:
        database.run("ALTER TABLE t DROP v")
    with subprocess.Popen([postgres_program("psql"), "-qAt", database.address], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as reader:
        print("BEGIN; SELECT count(*) FROM t;", file=reader.stdin, flush=True)
        assert reader.stdout.readline() == "0\n"
        job.feed(Table(v=BIGINT).event(1, 5_000_000_000))
        job.service.start("--until-end", ready=False).await_log("lock timeout")
    assert job.service.wait(120) == 0
    assert rows(database) == [(1, 5_000_000_000)]


def test_a_value_against_a_guessed_type_gets_the_statement(new_job, database):
    job = new_job(None, **ALTER, **{"output.create.tables": "true", "on.bad.record": "set-aside", "output.create.topics": "true"})
    job.feed(({"id": 1}, {"id": 1, "v": 1, "w": 1}))
    job.until_end()
    job.feed(({"id": 2}, {"id": 2, "v": 1.5, "w": "A-7"}))
    job.until_end()
    assert statements(job) == ['ALTER TABLE t ALTER "v" TYPE numeric', 'ALTER TABLE t ALTER "w" TYPE text']
    assert database.rows(TYPES)[:2] == [("bigint",), ("bigint",)]


def test_try_shows_the_statements_and_changes_nothing(new_job, database):
    job = new_job("v int NOT NULL, w int NOT NULL", **ALTER)
    job.until_end()
    key, value = Table(key=("id", "v"), v=BIGINT, w=INT).event(1, 5_000_000_000, None)
    done = subprocess.run([program(), "--try", job.service.file], input=json.dumps({"key": key, "payload": value}),
                          capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0 and "5000000000" in done.stdout, done.stderr
    assert len(re.findall("the job would run: ALTER TABLE t", done.stderr)) == 3
    assert database.rows(TYPES) == [("integer",), ("integer",)]


def test_a_created_table_of_the_ledger_gets_a_text_column_unless_sqlite_refuses(new_case):
    job = new_case({"in": 1}, **ALTER, **{"output.table": "t", "output.table.key": "key", "output.create.tables": "true"})
    job.feed(Table(v=INT, w=INT).event(1, 7, 7))
    job.until_end()
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger:
        ledger.execute("CREATE INDEX by_w ON t (w)")
    job.feed(Table(v=TEXT, w=TEXT).event(2, "A-7", "8"))
    job.until_end()
    assert job.rows("SELECT * FROM t") == [(1, 7, "7"), (2, 8, "A-7")]
    assert len(statements(job)) == 1 and "by_w" in job.service.log()
