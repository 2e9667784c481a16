"""Rows in PostgreSQL (output.database): what records become there, rows that it refuses, and what people see of it."""

import json
import pathlib
import re
import subprocess
import time

import pytest

from job import MODES
from manual import blocks, resembles
from recover import recover
from service import SLOWNESS, program
from sql_case import Case

SET_ASIDE = {"on.bad.record": "set-aside"}


@pytest.fixture
def new_table(new_case, database):
    """A job that fills the table t, which has these columns."""
    def make(columns, sql=None, **settings):
        database.run(f"CREATE TABLE t ({columns})")
        return new_case({"in": 1}, sql=sql, **{"output.database": database.address, "output.create.topics": "true",
                                               **({} if sql else {"output.table": "t"}), **settings})
    return make


def call(case, *arguments):
    """(exit code, all that oncesinkd says)"""
    return case.service.run(*arguments), case.service.log()


def await_table(case, database, query, expected):
    deadline = time.monotonic() + 120 * SLOWNESS
    while (found := database.rows(query)) != expected:
        assert case.service.running() and time.monotonic() < deadline, (found, case.service.log_tail())
        time.sleep(0.1)


def test_the_first_table_of_the_manual_with_its_permissions(postgres, topics, tmp_path, name):
    table, settings, _, checked, _, produce, query, rows = blocks("oncesink-postgres.7", "The first table")
    permissions, = blocks("oncesink-postgres.7", "Permissions")
    reports = postgres.create("reports")
    reports.run(f"REVOKE ALL ON DATABASE reports FROM PUBLIC; CREATE ROLE loader LOGIN PASSWORD 'p'; {table}")
    case = Case(topics, tmp_path, name, {"in": 1})
    case.service.settings = {"ledger.path": case.service.ledger, **dict(re.findall(r"(\S+) += (\S+)", settings)),
                             "bootstrap.servers": topics.bootstrap, "input.topics": f"{name}-in",
                             "output.database": reports.address_for("loader:p")}
    reports.run("GRANT CONNECT ON DATABASE reports TO loader")
    code, said = call(case, "--check=brokers")
    assert code != 0 and "oncesink-postgres(7), Permissions" in said, said
    reports.run(permissions)
    assert call(case, "--check=brokers")[0] == 0, case.service.log()
    said = case.service.log().replace(f"{name}-in", "purchases").replace("127.0.0.1", "localhost")
    assert resembles(checked, said), said
    case.feed(*re.findall(r"^(\d+)\|(.*)", produce, re.M))
    case.until_end()
    assert reports.shown(query) == rows
    case.feed(("8", None))
    case.until_end()
    assert reports.rows("SELECT id, shop, cents, ordered IS NOT NULL FROM purchases") == [(7, "Oslo", 1250, True)]


def test_fields_become_what_their_columns_are(new_table, database):
    case = new_table('id bigint, price numeric, at timestamptz, doc jsonb, tags text[], grid int[], docs jsonb[], ok bool, '
                     'raw bytea, "Odd ""name" text, size int, kafka_offset bigint, kafka_key text')
    case.feed(("a", '{"id": 9007199254740993, "price": 12345678901234567890.123, "at": "2026-03-01T12:00:00+01:00", '
                    r'"doc": {"a": [1, "x\ty"]}, "tags": ["a,b", "q\"\\", null, "NULL"], "grid": [[1, 2], [3, 4]], '
                    r'"docs": [{"k": 1}, "s"], "ok": true, "raw": "AAH/", "size": 7.0}'),
              (None, {"at": 1500, "doc": "text", "tags": [], "ok": False, "size": None, "other": None}),
              ("t\tab\n\\N é", {"doc": 7, "price": "1.50"}))
    case.until_end()
    assert database.rows("SELECT id, price::text, at, doc, tags, grid, docs, ok, raw, size, kafka_key FROM t ORDER BY kafka_offset") == [
        (9007199254740993, "12345678901234567890.123", "2026-03-01T11:00:00+00:00", {"a": [1, "x\ty"]},
         ["a,b", 'q"\\', None, "NULL"], [[1, 2], [3, 4]], [{"k": 1}, "s"], True, "\\x0001ff", 7, "a"),
        (None, None, "1970-01-01T00:00:01.5+00:00", "text", [], None, None, False, None, None, None),
        (None, "1.50", None, 7, None, None, None, None, None, None, "t\tab\n\\N é")]


def test_a_primary_key_upserts_and_a_record_without_a_value_deletes(new_table, database):
    case = new_table("id int PRIMARY KEY, name text NOT NULL, city text DEFAULT 'unknown', "
                     "size int GENERATED ALWAYS AS (length(name)) STORED")
    case.feed(("1", {"name": "a"}), ("2", {"name": "b", "city": "Bern"}), ("1", {"name": "aa"}), ("3", {"name": "c"}), ("3", None),
              ({"id": 4}, {"name": "d"}))
    case.until_end()
    assert database.rows("SELECT * FROM t ORDER BY id") == [(1, "aa", "unknown", 2), (2, "b", "Bern", 1), (4, "d", "unknown", 1)]
    case.feed(("1", None), ("2", None), ("2", {"name": "bb"}), ("9", None),
              ({"id": 4}, {"before": None, "after": {"id": 4, "name": "changed"}, "op": "u"}))
    case.until_end()
    assert database.rows("SELECT id, name, city FROM t ORDER BY id") == [(2, "bb", "unknown"), (4, "changed", "unknown")]


@pytest.mark.parametrize("dropped", "abcd")
def test_a_column_that_is_dropped_under_a_staged_batch_moves_no_other_value(new_table, database, dropped):
    case = new_table("a text, b int, c text, d int")
    case.feed((None, '{"a": "x", "b": 1.0, "c": "y", "d": 2}'), (None, '{"b": 3, "d": 4.0}'))
    assert case.service.run("--until-end", failpoint="database-after-rows:kill") == -9, case.service.log_tail()
    database.run(f"ALTER TABLE t DROP {dropped}")
    case.service.settings["output.table.exclude"] = dropped
    case.until_end()
    assert database.rows("SELECT * FROM t") == [tuple(value for name, value in zip("abcd", row) if name != dropped)
                                                for row in [("x", 1, "y", 2), (None, 3, None, 4)]]


def test_a_column_that_is_added_is_filled_without_a_restart(new_table, database):
    case = new_table("a int")
    case.feed((None, {"a": 1}))
    case.service.start()
    await_table(case, database, "SELECT * FROM t", [(1,)])
    database.run("ALTER TABLE t ADD b int")
    time.sleep(1.1)
    case.feed((None, {"a": 2, "b": 2}))
    await_table(case, database, "SELECT * FROM t ORDER BY a", [(1, None), (2, 2)])
    database.run("ALTER TABLE t DROP a")
    case.feed((None, {"a": None, "b": 3}))
    await_table(case, database, "SELECT * FROM t ORDER BY b", [(2,), (3,), (None,)])
    case.service.stop()


@pytest.mark.parametrize("mode", MODES)
def test_one_batch_fills_topics_the_ledger_and_tables_of_the_database(new_table, database, mode):
    database.run("CREATE SCHEMA s; CREATE TABLE s.last (shop text PRIMARY KEY, cents int)")
    case = new_table("n serial, cents int", **MODES[mode], sql="""
        CREATE TABLE IF NOT EXISTS seen (cents INTEGER) STRICT;
        INSERT INTO db.t (cents) SELECT value ->> 'cents' FROM batch;
        INSERT INTO db.s.last (shop, cents) SELECT key, value ->> 'cents' FROM batch;
        INSERT INTO seen SELECT value ->> 'cents' FROM batch;
        INSERT INTO output (key, value) SELECT key, value ->> 'cents' FROM batch;""")
    case.feed(("a", {"cents": 1}), ("b", {"cents": 2}), ("a", {"cents": 3}))
    case.until_end()
    assert database.rows("SELECT * FROM t ORDER BY n") == [(1, 1), (2, 2), (3, 3)]
    assert database.rows("SELECT * FROM s.last ORDER BY shop") == [("a", 3), ("b", 2)]
    assert case.rows("SELECT cents FROM seen") == [(1,), (2,), (3,)]
    assert case.read("out") == [("a", "1"), ("b", "2"), ("a", "3")]


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"])
def test_refused_rows_are_set_aside_with_postgresqls_words(new_table, database, key):
    case = new_table(f"id int {key}, cents int CONSTRAINT not_negative CHECK (cents >= 0)", **SET_ASIDE)
    cents = ["many" if n % 50 == 0 else -1 if n % 50 in (1, 2, 49) else n for n in range(500)]
    case.feed(*((str(n), {"id": n, "cents": each}) for n, each in enumerate(cents)))
    case.until_end()
    bad = [n for n, each in enumerate(cents) if each != n]
    assert database.rows("SELECT id FROM t ORDER BY id") == [(n,) for n in range(500) if n not in bad]
    reasons = dict(case.rows("SELECT offset, reason FROM set_aside_records"))
    assert sorted(reasons) == bad
    assert 'invalid input syntax for type integer: "…" (column cents' in reasons[50] and "many" not in reasons[50]
    assert '"not_negative" (Failing row contains (…).)' in reasons[51]
    errors = [json.loads(value) for _, value in case.read("error")]
    assert sorted(int(error["is"]["id"]) for error in errors) == bad
    assert {error["table"] for error in errors} == {"db.t"}
    status = recover("status", case.service.ledger, "--json").json()["database"]
    assert (status["rows"], status["refused"]) == (500 - len(bad), len(bad))
    assert recover("verify", case.service.ledger).code == 0
    audit = recover("audit", case.service.file)
    assert audit.code == 0 and "the database has the rows up to batch" in audit.text, audit


def test_a_refused_row_stops_the_job_until_a_person_decides(new_table, database):
    case = new_table("a int")
    case.feed((None, {"a": 1}), (None, {"a": "x"}), (None, {"a": "y"}))
    case.until_end(77)
    assert "invalid input syntax" in case.service.log() and "on.bad.record=keep" in case.service.log()
    assert database.rows("SELECT * FROM t") == []
    case.service.settings.update(SET_ASIDE)
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(1,)] and len(case.read("error")) == 2


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("moment", ["database-after-rows", "database-before-commit", "database-after-commit"])
def test_a_row_is_in_the_table_or_in_the_error_topic_after_a_kill(new_table, database, mode, moment):
    """Even if the table would take it now (D4)."""
    case = new_table("a int CONSTRAINT small CHECK (a < 10)", **SET_ASIDE, **MODES[mode], **{"recovery.settle.ms": 200})
    case.feed((None, {"a": 1}), (None, {"a": 10}), (None, {"a": 2}))
    assert case.service.run(failpoint=f"{moment}:kill") == -9, case.service.log_tail()
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    case.until_end()
    is_noted = moment != "database-after-rows"
    assert database.rows("SELECT a FROM t ORDER BY a") == [(1,), (2,)] + ([] if is_noted else [(10,)])
    assert len(case.read("error")) == is_noted


def test_a_refused_row_stays_out_after_a_lost_connection(new_table, database):
    """The first COMMIT ends its session. By then the table would take the row (D4)."""
    case = new_table("a int", **SET_ASIDE)
    database.run("""
        CREATE SEQUENCE commits;
        CREATE FUNCTION has_tried() RETURNS boolean LANGUAGE sql AS 'SELECT is_called FROM commits';
        ALTER TABLE t ADD CHECK (a < 10 OR has_tried());
        CREATE FUNCTION cut() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF nextval('commits') = 1 THEN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10); END IF;
            RETURN NEW; END $$""")
    case.feed((None, {"a": 1}))
    case.until_end()
    database.run("CREATE TRIGGER cut BEFORE UPDATE OF stamp ON oncesink_job FOR EACH ROW EXECUTE FUNCTION cut()")
    case.feed((None, {"a": 10}), (None, {"a": 2}))
    case.until_end()
    assert database.rows("SELECT last_value FROM commits") == [(2,)]
    assert database.rows("SELECT a FROM t ORDER BY a") == [(1,), (2,)] and len(case.read("error")) == 1


def test_a_database_that_is_away_is_waited_for(new_table, database, postgres):
    case = new_table("a int")
    case.feed((None, {"a": 1}))
    postgres.stop()
    try:
        case.service.start()
        case.service.await_log("PostgreSQL: .*refused")
        case.service.stop()
        case.service.start()
    finally:
        postgres.start()
    await_table(case, database, "SELECT * FROM t", [(1,)])
    postgres.kill()
    postgres.start()
    case.feed((None, {"a": 2}))
    await_table(case, database, "SELECT * FROM t", [(1,), (2,)])
    case.service.stop()


def test_what_is_wrong_is_said_before_a_batch_is_staged(new_table, database):
    case = new_table("a int", sql="INSERT INTO db.t (b) SELECT value ->> 'a' FROM batch;")
    case.feed((None, {"a": 1}))
    pipeline = case.service.folder / "pipeline.sql"
    for sql, words in (("db.t (b)", "no column"), ("db.nowhere (a)", "no table"), ("db.t", "name the columns")):
        pipeline.write_text(f"INSERT INTO {sql} SELECT value ->> 'a' FROM batch;")
        for argument in "--check=brokers", "--until-end":
            code, said = call(case, argument)
            assert code != 0 and words in said and (code == 78 or argument != "--until-end"), said
    pipeline.write_text("INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch;")
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(1,)]


@pytest.mark.parametrize("odd", ["n int GENERATED ALWAYS AS IDENTITY", "oncesink_deletes int"])
def test_a_table_that_can_take_no_row_can_be_mended(new_table, database, odd):
    case = new_table(odd)
    case.feed((None, {"a": 1, "A": 2}))
    case.until_end(78)
    database.run(f'ALTER TABLE t DROP {odd.split()[0]}, ADD a int, ADD "A" int')
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(1, 2)]


def test_only_what_is_wrong_with_a_row_sets_it_aside(new_table, database):
    database.run("CREATE DOMAIN needed AS text NOT NULL DEFAULT 'none'; CREATE SEQUENCE numbers MAXVALUE 100")
    case = new_table("id int PRIMARY KEY, name needed, words tsquery, n int DEFAULT nextval('numbers')", **SET_ASIDE)
    case.feed(("1", {}), ("2", {"words": "a & & b"}), ("3", {}), ("4", None))
    case.until_end()
    database.run("SELECT setval('numbers', 100)")
    case.feed(("5", {}))
    case.until_end(77)
    assert "reached maximum value" in case.service.log()
    assert database.rows("SELECT id, name FROM t ORDER BY id") == [(1, "none"), (3, "none")]
    assert case.rows("SELECT offset FROM set_aside_records") == [(1,)]


def test_check_and_try_show_the_table_and_change_nothing(new_table, database):
    case = new_table("id int PRIMARY KEY, tags text[]")
    code, said = call(case, "--check=brokers")
    assert code == 0 and "id integer (key), tags text[]" in said, said
    tried = subprocess.run([program(), "--try", case.service.file], input='{"key": "7", "payload": {"tags": ["x"]}}\n',
                           capture_output=True, text=True, timeout=60)
    assert json.loads(tried.stdout) == {"table": "db.t", "is": {"id": "7", "tags": '["x"]'}}, tried
    assert database.rows("SELECT count(*), to_regclass('oncesink_job') FROM t") == [(0, None)]
    assert not case.service.ledger.exists()


def test_no_password_is_shown(new_table, database, name):
    case = new_table("a int")
    database.run(f"CREATE ROLE {name} LOGIN SUPERUSER PASSWORD 'sesame'")
    case.feed((None, {"a": 1}))
    settings = case.service.settings
    settings["log.level"] = "debug"
    for address, code in ((database.address_for(f"{name}:not-sesame"), 78), (database.address_for(f"{name}:se@sesame"), 78),
                          (database.address_for(f"{name}:sesame") + "?odd", 78),
                          (database.address_for(f"{name}:sesame") + "?sslmode=odd", 78), (database.address_for(f"{name}:sesame"), 0)):
        settings["output.database"] = address
        case.until_end(code)
        call(case, "--check=brokers")
    settings.update({"output.database": database.address_for(name), "output.database.password": "sesame"})
    case.feed((None, {"a": 2}))
    case.until_end()
    call(case, "--check")
    assert database.rows("SELECT * FROM t") == [(1,), (2,)]
    assert "password authentication failed" in case.service.log_path.read_text()
    for file in case.service.log_path, *case.service.folder.glob("ledger.db*"):
        assert b"sesame" not in file.read_bytes(), file


def test_libpq_is_loaded_only_for_a_database(new_table, new_case, database):
    assert "libpq" not in subprocess.run(["ldd", program()], capture_output=True, text=True, check=True).stdout
    for case, has_it in (new_table("a int"), True), (new_case({"in": 1}, **{"output.table": "t", "output.create.topics": "true"}), False):
        case.feed((None, {"a": 1}))
        case.service.start()
        case.await_rows("SELECT sum(records) FROM batches WHERE state = 'settled'", [(1,)])
        assert ("/libpq.so" in pathlib.Path(f"/proc/{case.service.pid}/maps").read_text()) == has_it
        case.service.stop()
