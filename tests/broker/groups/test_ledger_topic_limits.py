"""With ledger.topic, a job outlasts a slow topic (K14, the batch's pages) and a bad disk (K15, the bad disk)."""

import contextlib
import re
import sqlite3
import subprocess
import time
import urllib.error
import urllib.request

import pytest

from bad_disk import disk_is, with_bad_disk
from fleet import Fleet
from full import in_full_size
from job_status import LISTEN
from service import program

POLL_MS = 2500
DROPPED = "MAXPOLL"     # librdkafka logs it when the process has not served the group in time
NEVER_MS = 3_000_000    # with this max.poll.interval.ms, a process that hangs in the group keeps the job


@pytest.fixture
def fleet(topics, tmp_path, name):
    with contextlib.closing(Fleet(topics, tmp_path, name, topics.bootstrap, lambda: "", {"max.poll.interval.ms": POLL_MS})) as made:
        yield made


def await_log(fleet, machine, words):
    fleet.until(f"'{words}' on {machine}", lambda: words in machine.log())


def start_worker(fleet):
    worker = with_bad_disk(fleet.add()).start()
    fleet.feed(100)
    fleet.await_output(100)
    return worker


def start_standby(fleet):
    standby = with_bad_disk(fleet.add()).start()
    await_log(fleet, standby, "standby: another process")
    return standby


def readyz(machine):
    try:
        return urllib.request.urlopen(re.search(r"HTTP at (\S+)", machine.log())[1] + "readyz", timeout=30).read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.read().decode()


# ── a bad disk ──


@pytest.mark.parametrize("fault", ["full", "stalled"])
def test_a_standby_takes_over_from_a_bad_disk(fleet, fault):
    if fault == "full":     # no time-out may do it
        fleet.settings |= {"session.timeout.ms": 600_000, "max.poll.interval.ms": NEVER_MS}
    worker, standby = start_worker(fleet), start_standby(fleet)
    with disk_is(worker, fault):
        fleet.feed(100)
        fleet.await_output(200)
        assert "the ledger is restored" in standby.log()
    await_log(fleet, worker, "standby: another process")
    for machine in worker, standby:
        machine.is_on = False
        machine.stop()
    assert fleet.assert_exact() == 200


def test_the_group_waits_a_minute_for_a_process_that_hangs(fleet):
    del fleet.settings["max.poll.interval.ms"]
    machine = fleet.add()
    machine._write_settings()
    settings = subprocess.run([program(), "--check", machine.file], capture_output=True, text=True, check=True).stdout
    assert re.search(r"max.poll.interval.ms += 60000\b", settings)


def test_a_restart_on_a_stalled_disk_does_not_get_the_job_back(fleet):
    fleet.settings["max.poll.interval.ms"] = NEVER_MS
    worker, standby = start_worker(fleet), start_standby(fleet)
    with disk_is(worker, "stalled"):
        worker.kill()
        worker.start()
        fleet.feed(100)
        fleet.await_output(200)
        assert "the ledger is restored" in standby.log()


def test_a_start_on_a_full_disk_ends_only_after_a_session(fleet):
    """A restart can't compete with the standbys then."""
    fleet.settings |= {"session.timeout.ms": 5000, "max.poll.interval.ms": NEVER_MS}
    machine = with_bad_disk(fleet.add())
    with disk_is(machine, "full"):
        machine.start()
        assert machine.wait() == 75 and "full" in machine.log(), machine.log()
    assert time.monotonic() - machine.began >= 5


def test_without_a_standby_a_process_outlasts_its_bad_disk_and_returns_to_the_group(fleet):
    fleet.settings["http.listen"] = LISTEN
    worker = start_worker(fleet)
    with disk_is(worker, "full"):
        fleet.feed(100)
        await_log(fleet, worker, "paused, trying again every second")
        fleet.sleep(2.5)
    fleet.await_output(200)
    fleet.until("an idle job", lambda: ", 0 records behind" in readyz(worker))
    with disk_is(worker, "stalled"):
        fleet.feed(100)
        await_log(fleet, worker, DROPPED)
        assert "held up: the ledger's disk hasn't finished a sync" in readyz(worker)
    fleet.await_output(300)
    assert not fleet.counts["exits with 75"], fleet.told()
    start_standby(fleet)


def test_a_process_that_waits_for_a_lock_stays_in_the_group(fleet):
    worker = start_worker(fleet)
    with contextlib.closing(sqlite3.connect(worker.ledger, timeout=30, isolation_level=None)) as ledger:
        ledger.execute("BEGIN IMMEDIATE")
        fleet.feed(100)
        await_log(fleet, worker, "has had a write transaction open")
        fleet.sleep(POLL_MS / 1000 + 1)
    fleet.await_output(200)
    assert DROPPED not in worker.log(), fleet.told()


@in_full_size
def test_a_slow_disk_keeps_the_job(fleet):
    del fleet.settings["max.poll.interval.ms"], fleet.settings["session.timeout.ms"]
    worker, standby = start_worker(fleet), start_standby(fleet)
    with disk_is(worker, "slow"):
        fleet.feed(100)
        fleet.await_output(200)
    assert "restored" not in standby.log() and not fleet.counts["exits with 75"], fleet.told()


# ── a slow topic ──


def use_sql(fleet, sql):
    """It fills only tables, so the short timeout is only that of the ledger's topic."""
    (fleet.folder / "job.sql").write_text(f"CREATE TABLE IF NOT EXISTS t (part INTEGER, place INTEGER, ballast BLOB);\n{sql}")
    del fleet.settings["output.topic"], fleet.settings["delivery.mode"], fleet.settings["max.poll.interval.ms"]
    fleet.settings["transaction.timeout.ms"] = 2000


def assert_each_record_once(fleet, count):
    last = fleet.add()
    fleet.run(last)
    assert tuple(last.one("SELECT count(*), count(DISTINCT part || ' ' || place) FROM t")) == (count, count)


def test_a_batch_has_no_more_pages_than_the_topic_is_known_to_take(fleet):
    use_sql(fleet, "INSERT INTO t SELECT partition, offset, randomblob(3000) FROM batch;")
    fleet.feed(1000)
    machine = fleet.add()
    fleet.run(machine)
    kept, planned = map(int, re.search(r"it keeps (\d+) of (\d+) records", machine.log()).groups())
    assert 0 < kept * 3000 < 256 * 1024 and planned == 1000
    assert machine.one("SELECT records FROM oncesink_batch WHERE batch = 1")[0] <= kept
    assert_each_record_once(fleet, 1000)


def test_sql_that_changes_many_pages_for_any_batch_does_not_get_its_records_one_by_one(fleet):
    use_sql(fleet, """INSERT INTO t SELECT partition, offset, NULL FROM batch;
        CREATE TABLE IF NOT EXISTS summary (ballast BLOB);
        DELETE FROM summary; INSERT INTO summary VALUES (randomblob(300000));""")
    fleet.feed(200)
    machine = fleet.add()
    fleet.run(machine)
    assert [row[0] for row in machine.rows("SELECT records FROM oncesink_batch ORDER BY batch")] == [1, 199]


@in_full_size
def test_a_sync_that_cannot_be_cut_gets_a_longer_transaction(fleet):
    use_sql(fleet, "INSERT INTO t SELECT partition, offset, randomblob(8000000) FROM batch;")
    machine = fleet.add()
    fleet.topics("quota", client=machine.name, quota="producer_byte_rate", rate=500_000)
    fleet.feed(1)
    fleet.run(machine)
    assert "no commit within 2000 ms" in machine.log()
    assert_each_record_once(fleet, 1)
