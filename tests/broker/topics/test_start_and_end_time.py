"""A run from input.start to --end-time, and a changed input.start that moves nothing."""

import base64
import json
import os
import re
import subprocess
import time

import pytest

from recover import recover
from service import BUILD
from shared_sql import POD

HOUR_S = 3600
ZERO_S = (int(time.time()) // HOUR_S - 24) * HOUR_S
TABLE = {"output.table": "t", "output.create.tables": "true"}
KINDS = {"idempotent": {}, "transactional": {"delivery.mode": "transactional"}, "shared": POD,
         "ledger": TABLE, "database": TABLE, "shared_database": {**POD, **TABLE}}
CHANGED = r"input.start \(auto.offset.reset\) has changed.*"


def at(hour, zone="Z"):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ZERO_S + hour * HOUR_S)) + zone


@pytest.fixture
def hourly(new_case, topics, database):
    def make(kind, *partitions):
        """A partition is the hours of its records. job.hours() gives those that have arrived."""
        settings = {**KINDS[kind], "output.create.topics": "true", "recovery.settle.ms": 100, "batch.interval.ms": 0}
        if "database" in kind:
            settings["output.database"] = database.address
        job = new_case({"in": len(partitions)}, **settings)
        job.topic = f"{job.name}-in"
        topics("produce", records=[
            {"topic": job.topic, "partition": partition, "timestamp": (ZERO_S + hour * HOUR_S) * 1000,
             "value": base64.b64encode(json.dumps({"n": hour}).encode()).decode()}
            for partition, hours in enumerate(partitions) for hour in hours])

        def arrived():
            if "output.table" in settings:
                return [row[0] for row in (job if kind == "ledger" else database).rows("SELECT n FROM t ORDER BY n")]
            return sorted(json.loads(value)["n"] for _, value in job.read("out"))
        job.hours = arrived
        return job
    return make


def run(job, start=None, end=None):
    """Returns the log."""
    words = [f"--end-time={end}" if end else "--until-end", *([f"-Xinput.start={start}"] if start else [])]
    assert job.service.run(*words) == 0, job.service.log_tail()
    return job.service.log()


def follow(job, warning):
    job.service.close_ledger()
    subprocess.run(warning.split(" and run: ")[1] + " --yes", shell=True, check=True, timeout=120,
                   env={**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}"})


@pytest.mark.parametrize("kind", KINDS)
def test_a_run_ends_at_the_time_and_the_next_goes_on_there(hourly, kind):
    """The partitions: one with an older record behind its end, only older ones, only later ones, none."""
    job = hourly(kind, [0, 1, 2, 5, 6, 4, 7], [3], [8], [])
    job.service.settings["batch.max.records"] = 2
    log = run(job, at(1), at(8, "+02:00"))
    assert re.search(rf"reached the end: 4 records in \S+ s; the end time was {at(6)}", log)
    assert "--end-time is" not in log
    assert job.hours() == [1, 2, 3, 5]
    if "shared" not in kind:
        assert job.service.one("SELECT sum(lag) FROM lag")[0] == 4
    assert not re.search(CHANGED, run(job))
    assert job.hours() == [1, 2, 3, 4, 5, 6, 7, 8]


def test_a_batch_in_doubt_is_finished_beyond_the_time_with_a_warning(hourly):
    job = hourly("idempotent", range(6))
    job.service.settings.update({"batch.max.records": 4, "input.topics": f"^{job.name}-i."})
    assert job.service.run("--until-end", failpoint="deliver-middle:kill") == -9
    assert f"offset 2 of '{job.topic}'[0], but the job is already at 4" in run(job, end=at(2))
    assert job.hours() == [0, 1, 2, 3]
    assert f"the end time was {at(4, '.001Z')}" in run(job, end=at(4, ".001Z"))
    assert job.hours() == [0, 1, 2, 3, 4]


def test_a_run_waits_neither_for_an_open_transaction_nor_for_the_future(hourly, topics):
    job = hourly("idempotent", range(2))
    topics("create_topics", topics={f"{job.name}-other": {"partitions": 1}})
    stranger = topics.begin("stranger", topics=[f"{job.name}-other"], open=[job.topic], rate=10)
    try:
        while topics("ends", topics=[job.topic])[job.topic]["0"]["high"] == 2:
            assert not stranger.done()
            time.sleep(0.05)
        log = run(job, end=at(100))
    finally:
        stranger.stop()
        stranger.result()
    assert "a transaction is open at offset 2" in log
    assert "--end-time is in the future" in log
    assert job.hours() == [0, 1]


def test_a_commit_marker_ends_no_run_jump_or_rewind(hourly):
    """The broker's search by time also finds markers, and a mirror's are younger than its records."""
    job = hourly("transactional", range(8))
    job.service.settings["batch.max.records"] = 2
    run(job)
    assert job.hours() == list(range(8))
    job.service.settings.update({"job.name": f"{job.name}-2", "ledger.path": job.service.folder / "second.db",
                                 "input.topics": f"{job.name}-out", "output.topic": f"{job.name}-copy"})
    assert "reached the end: 3 records" in run(job, end=at(3))
    assert recover("skip", job.service.file, "--to-time", at(6), "--reason", "old", "--yes").code == 0
    assert "reached the end: 2 records" in run(job, end=at(9))
    assert recover("rewind", job.service.file, "--to-time", at(5), "--yes").code == 0
    assert "reached the end: 3 records" in run(job, end=at(9))


def test_a_commit_marker_begins_no_job_at_older_records(hourly):
    job = hourly("transactional", range(8))
    job.service.settings["batch.max.records"] = 2
    run(job)
    job.service.settings.update({"job.name": f"{job.name}-2", "ledger.path": job.service.folder / "second.db",
                                 "input.topics": f"{job.name}-out", "output.topic": f"{job.name}-copy"})
    assert "reached the end: 3 records" in run(job, at(5))
    assert not re.search(CHANGED, run(job, at(4, ".001Z")))     # the same first record
    assert recover("restart-from-beginning", job.service.file, "--set", f"input.start={at(6)}", "--yes").code == 0
    assert "reached the end: 2 records" in run(job, at(6))


def killed_mirror_and_its_reader(hourly, new_case):
    """The mirror's output has the hour 0, and the hours 1 to 7 in an open transaction."""
    mirror = hourly("transactional", range(8))
    run(mirror, end=at(1))
    assert mirror.service.run("--until-end", failpoint="deliver-last-acked:kill") == -9
    return mirror, new_case({"in": 1}, **{"input.topics": f"{mirror.name}-out", "output.create.topics": "true",
                                          "output.topic": f"{mirror.name}-copy"})


def test_an_aborted_record_ends_no_run(hourly, new_case):
    mirror, reader = killed_mirror_and_its_reader(hourly, new_case)
    log = run(reader, end=at(5))
    assert "a transaction is open at offset 2" in log and "reached the end: 1 record" in log
    run(mirror)
    log = run(reader, end=at(5))
    assert "a transaction is open" not in log and "reached the end: 4 records" in log


def test_an_aborted_record_begins_no_job_at_older_records(hourly, new_case):
    mirror, reader = killed_mirror_and_its_reader(hourly, new_case)
    run(mirror)
    run(reader, at(5))
    assert [json.loads(value)["n"] for _, value in mirror.read("copy")] == [5, 6, 7]


def test_a_start_by_time_may_lie_in_an_open_transaction(hourly, new_case):
    mirror, reader = killed_mirror_and_its_reader(hourly, new_case)
    run(reader, at(5))
    assert reader.rows("SELECT next_offset FROM oncesink_input") == [(6,)]     # after the hour 0, its marker, and four more


@pytest.mark.parametrize(("kind", "cost", "hours"), [("ledger", "empties the tables", [1, 2, 3]),
                                                     ("idempotent", "topics get duplicates", [1, 2, 3, 3])])
def test_an_earlier_start_names_the_command_that_goes_back(hourly, kind, cost, hours):
    job = hourly(kind, range(4))
    run(job, at(3))
    warning, = re.findall(CHANGED, run(job, at(1)))
    assert cost in warning
    assert job.hours() == [3]
    follow(job, warning)
    assert not re.search(CHANGED, run(job, at(1)))
    assert job.hours() == hours


@pytest.mark.parametrize(("start", "hours"), [(at(3), [0, 3]), ("latest", [0])], ids=["time", "latest"])
def test_a_later_start_names_the_command_that_skips(hourly, start, hours):
    job = hourly("ledger", range(4))
    run(job, end=at(1))
    warning, = re.findall(CHANGED, run(job, start, at(1)))
    follow(job, warning)
    assert not re.search(CHANGED, run(job, start))
    assert job.hours() == hours


def test_no_command_is_advised_that_would_lose_rows(hourly, topics):
    job = hourly("ledger", range(5))
    run(job, at(1))
    topics("delete_records", before={job.topic: {0: 2}})
    for start in at(3), "earliest":
        warning, = re.findall(CHANGED, run(job, start))
        assert "wouldn't be read again" in warning and "oncesink-recover" not in warning
    assert "doesn't get their rows back" in recover("restart-from-beginning", job.service.file).text


def test_a_changed_start_of_a_shared_job_names_the_manual(hourly):
    job = hourly("shared", range(2))
    run(job, at(1))
    assert re.search(CHANGED + "oncesink-availability", run(job, "earliest"))


def test_a_start_that_asks_for_no_move_gives_no_warning(hourly, topics):
    job = hourly("ledger", range(6))
    logs = run(job, at(1), at(2))
    logs += run(job, at(2, "+01:00"), at(2))    # where it began
    logs += run(job, at(2), at(3))              # where it goes on
    logs += run(job, at(2), at(4))              # unchanged
    job.service.close_ledger()
    subprocess.run(["sqlite3", job.service.ledger, "DELETE FROM oncesink_setting"], check=True)
    logs += run(job, at(0), at(4))              # the ledger of a release that noted no settings
    topics("create_topics", topics={f"{job.name}-new": {"partitions": 1}})
    job.service.settings["input.topics"] += f",{job.name}-new"
    logs += run(job, "latest")                  # for a new topic
    assert not re.search(CHANGED, logs)
    assert job.hours() == [1, 2, 3, 4, 5]
