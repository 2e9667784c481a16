"""What the job does while PostgreSQL writes a batch, and how many change events a batch takes."""

import contextlib
import pathlib
import subprocess
import time

import pytest

from events import TEXT, Table
from service import wait_until
from shared_sql import group_offsets

BATCH_BYTES = 4_000_000
MARK_S = 0.5    # a mark is due after a fifth of it
SHARED = {"group.share": "true", "delivery.mode": "transactional"}
BOTH_KINDS = pytest.mark.parametrize("settings", [{}, SHARED], ids=["lone", "member"])

# Each row waits until the table `go` has a row.
GATE = """
CREATE TABLE go ();
CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    WHILE NOT EXISTS (SELECT FROM go) LOOP PERFORM pg_sleep(0.02); END LOOP;
    RETURN NEW;
END $$;
CREATE TRIGGER gate BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION gate();
"""
SLOW = GATE.replace("WHILE NOT EXISTS (SELECT FROM go) LOOP PERFORM pg_sleep(0.02); END LOOP", "PERFORM pg_sleep(0.02)")


@pytest.fixture
def new_table(new_case, database):
    def make(columns, **settings):
        database.run(f"CREATE TABLE t ({columns})")
        return new_case({"in": 1}, **{"output.database": database.address, "output.create.topics": "true", "output.table": "t",
                                      "batch.interval.ms": 0, "on.bad.record": "set-aside", **settings})
    return make


def start_behind_gate(case, database, **how):
    """Returns once the second batch's rows are made: the warning of a placeholder comes then."""
    database.run(f"ALTER TABLE t ADD late text; {GATE}")
    lacking = {"op": "c", "before": None, "after": {"n": 15, "late": "__debezium_unavailable_value"}}
    case.service.settings["output.table.key"] = "none"
    case.feed(*[(None, lacking if n == 15 else {"n": n}) for n in range(30)])
    case.service.start("--until-end", **how)
    case.service.await_log("the column late gets")


@BOTH_KINDS
def test_the_next_batchs_rows_are_made_while_postgresql_writes(new_table, database, settings):
    case = new_table("n int", **{"batch.max.records": 10}, **settings)
    start_behind_gate(case, database)
    assert database.rows("SELECT count(*) FROM t") == [(0,)]
    database.run("INSERT INTO go DEFAULT VALUES")
    assert case.service.wait() == 0, case.service.log_tail()
    assert database.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(30)]


@BOTH_KINDS
def test_a_next_batch_with_anything_unusual_has_its_effect_once(new_table, database, settings):
    """The second batch has a bad record, the fourth a new field, and the sixth a row that PostgreSQL refuses."""
    case = new_table("n int CHECK (n <> 55)", **{"batch.max.records": 10, "output.create.columns": "true"}, **settings)
    database.run(SLOW)
    case.feed(*[(None, "no JSON" if n == 15 else {"n": n, **({"late": "x"} if n == 35 else {})}) for n in range(70)])
    case.until_end()
    assert database.rows("SELECT n, late FROM t ORDER BY n") == [(n, "x" if n == 35 else None) for n in range(70) if n not in (15, 55)]
    assert len(case.read("error")) == 2


@BOTH_KINDS
def test_a_field_without_a_column_stops_a_batch_whose_rows_were_made_ahead(new_table, database, settings):
    case = new_table("n int", **{"batch.max.records": 10}, **settings)
    database.run(SLOW)
    case.feed(*[(None, {"n": n, **({"late": "x"} if n == 25 else {})}) for n in range(30)])
    case.until_end(77)
    assert "has no column for these fields: late" in case.service.log()
    database.run("ALTER TABLE t ADD late text")
    case.until_end()
    assert database.rows("SELECT n, late FROM t ORDER BY n") == [(n, "x" if n == 25 else None) for n in range(30)]


@contextlib.contextmanager
def syncs_held(service):
    """strace holds the thread that syncs."""
    thread, = [task for task in pathlib.Path(f"/proc/{service.pid}/task").iterdir() if (task / "comm").read_text() == "ledger-sync\n"]
    with subprocess.Popen(["strace", "--output=/dev/null", "--inject=fsync,fdatasync:delay_enter=300s", f"--attach={thread.name}"]) as holder:
        try:
            wait_until(lambda: f"TracerPid:\t{holder.pid}\n" in (thread / "status").read_text())
            yield
        finally:
            holder.kill()


def test_rows_are_written_while_the_ledger_is_synced_and_committed_only_then(new_table, database):
    """No transaction hides what a sequence has counted."""
    case = new_table("n int, nth serial")
    case.service.start()
    case.feed((None, {"n": 1}))
    case.await_rows("SELECT settled FROM oncesink_ledger", [(1,)])
    with syncs_held(case.service):
        case.feed((None, {"n": 2}))
        database.await_rows("SELECT last_value FROM t_nth_seq", [(2,)])
        assert database.rows("SELECT n FROM t") == [(1,)]
    database.await_rows("SELECT n FROM t ORDER BY n", [(1,), (2,)])


def test_a_mark_waits_for_the_sync_that_was_left_to_the_next_batch(new_table, database):
    case = new_table("n int", **{"batch.max.records": 10})
    start_behind_gate(case, database)
    time.sleep(MARK_S)
    with syncs_held(case.service):
        database.run("INSERT INTO go DEFAULT VALUES")
        case.await_rows("SELECT settled FROM oncesink_ledger", [(1,)])
        time.sleep(MARK_S)
        assert case.rows("SELECT batch FROM oncesink_ledger") == [(1,)], "the job went on, so it has begun the mark"
        assert not any(offset > 0 for offset in group_offsets(case.topics, case.service).values())
    assert case.service.wait() == 0, case.service.log_tail()
    assert list(group_offsets(case.topics, case.service).values()) == [30]


def test_the_transaction_begins_while_rows_that_were_made_ahead_are_staged(new_table, database):
    case = new_table("n int", **{"batch.max.records": 10})
    start_behind_gate(case, database, failpoint="stage-before-commit:hang@2")
    database.run("INSERT INTO go DEFAULT VALUES")
    case.service.await_log("failpoint stage-before-commit")
    database.await_rows("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND "
                        "state = 'idle in transaction' AND query LIKE 'BEGIN%'", [(1,)])
    case.service.kill()
    case.until_end()
    assert database.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(30)]


def test_that_transaction_gives_way_to_another_on_the_same_connection(new_table, database):
    """The second batch tells of a new field, so oncesink_source is written before its rows."""
    case = new_table("id int PRIMARY KEY, note text, late text, session int DEFAULT pg_backend_pid()", **{
        "batch.max.records": 10, "source.database": "postgresql://nobody@127.0.0.1:1/shop"})
    old, new = Table(note=TEXT), Table(note=TEXT, late=TEXT)
    database.run(SLOW + "ALTER TABLE t ENABLE ALWAYS TRIGGER gate")
    case.feed(*[old.event(n, "tea") if n < 15 else new.event(n, "tea", "x") for n in range(30)])
    case.until_end()
    assert database.rows("SELECT count(*) a, count(late) b, count(DISTINCT session) c FROM t") == [(30, 15, 1)]
    assert database.rows("SELECT jsonb_array_length(source -> 'fields') FROM oncesink_source") == [(3,)]


def large_events(count):
    source = Table(note={**TEXT, "doc": "x" * 3000})
    return [source.event(n, "tea") for n in range(count)]


def largest_batch_bytes(case, events):
    return max(records for records, in case.rows("SELECT records FROM batches")) * len(events[0][1])


@BOTH_KINDS
def test_a_batch_holds_each_schema_once_and_sets_whole_records_aside(new_table, database, settings):
    case = new_table("id int PRIMARY KEY CHECK (id <> 700), note text", **{"batch.max.bytes": BATCH_BYTES}, **settings)
    events = large_events(2500)
    events[900] = events[900][0], events[900][1][:-5]
    case.feed(*events)
    case.until_end()
    assert largest_batch_bytes(case, events) > 3 * BATCH_BYTES
    assert database.rows("SELECT count(*) FROM t WHERE note = 'tea'") == [(2498,)]
    if settings:
        aside = database.rows("SELECT convert_from(value, 'UTF8') FROM oncesink_set_aside")
    else:
        aside = case.rows("SELECT CAST(value AS TEXT) FROM oncesink_set_aside UNION ALL "
                          "SELECT CAST(record_value AS TEXT) FROM oncesink_refused_row")
    assert sorted(aside) == sorted([(events[700][1],), (events[900][1],)])
    assert events[900] in case.read("error")


def test_schemas_count_if_the_rows_have_them(new_table, database):
    case = new_table("id int, kafka_value text", **{"batch.max.bytes": BATCH_BYTES})
    events = large_events(2500)
    case.feed(*events)
    case.until_end()
    assert largest_batch_bytes(case, events) < 3 * BATCH_BYTES
    assert database.rows("SELECT kafka_value FROM t WHERE id = 799") == [(events[799][1],)]
