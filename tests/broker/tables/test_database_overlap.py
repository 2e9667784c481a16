"""What the job does while PostgreSQL writes a batch, and how many change events a batch takes."""

import pathlib
import subprocess

import pytest

from events import TEXT, Table
from service import PATCHED, wait_until

BATCH_BYTES = 4_000_000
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


@pytest.fixture
def new_table(new_case, database):
    def make(columns, **settings):
        database.run(f"CREATE TABLE t ({columns})")
        return new_case({"in": 1}, **{"output.database": database.address, "output.create.topics": "true", "output.table": "t",
                                      "batch.interval.ms": 0, "on.bad.record": "set-aside", **settings})
    return make


@BOTH_KINDS
def test_the_next_batchs_rows_are_made_while_postgresql_writes(new_table, database, settings):
    """The warning of a field without a column comes when its row is made."""
    case = new_table("n int", **{"batch.max.records": 10}, **settings)
    database.run(GATE)
    case.feed(*[(None, {"n": n, **({"late": 1} if n == 15 else {})}) for n in range(30)])
    case.service.start("--until-end")
    case.service.await_log(r"\blate\b")
    assert database.rows("SELECT count(*) FROM t") == [(0,)]
    database.run("INSERT INTO go DEFAULT VALUES")
    assert case.service.wait() == 0, case.service.log_tail()
    assert database.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(30)]


@BOTH_KINDS
def test_a_next_batch_with_anything_unusual_has_its_effect_once(new_table, database, settings):
    """The second batch has a bad record, the fourth a new field, and the sixth a row that PostgreSQL refuses."""
    case = new_table("n int CHECK (n <> 55)", **{"batch.max.records": 10, "output.create.columns": "true"}, **settings)
    database.run(GATE.replace("WHILE NOT EXISTS (SELECT FROM go) LOOP PERFORM pg_sleep(0.02); END LOOP", "PERFORM pg_sleep(0.02)"))
    case.feed(*[(None, "no JSON" if n == 15 else {"n": n, **({"late": "x"} if n == 35 else {})}) for n in range(70)])
    case.until_end()
    assert database.rows("SELECT n, late FROM t ORDER BY n") == [(n, "x" if n == 35 else None) for n in range(70) if n not in (15, 55)]
    assert len(case.read("error")) == 2


@pytest.mark.skipif(not PATCHED, reason="the staging waits for the disk itself")
def test_rows_are_written_while_the_ledger_is_synced_and_committed_only_then(new_table, database):
    """strace holds the thread that syncs. No transaction hides what a sequence has counted."""
    case = new_table("n int, nth serial")
    case.service.start()
    case.feed((None, {"n": 1}))
    case.await_rows("SELECT settled FROM oncesink_ledger", [(1,)])
    thread, = [task for task in pathlib.Path(f"/proc/{case.service.pid}/task").iterdir() if (task / "comm").read_text() == "ledger-sync\n"]
    with subprocess.Popen(["strace", "--output=/dev/null", "--inject=fsync,fdatasync:delay_enter=300s", f"--attach={thread.name}"]) as holder:
        try:
            wait_until(lambda: f"TracerPid:\t{holder.pid}\n" in (thread / "status").read_text())
            case.feed((None, {"n": 2}))
            database.await_rows("SELECT last_value FROM t_nth_seq", [(2,)])
            assert database.rows("SELECT n FROM t") == [(1,)]
        finally:
            holder.kill()
    database.await_rows("SELECT n FROM t ORDER BY n", [(1,), (2,)])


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
