"""Records are sent again because a person wants it: exactly the announced ones, once more, whatever dies meanwhile,
and no start takes the earlier copies for a sign of anything."""

import base64
import collections
import subprocess

import pytest

from cluster import Cluster
from full import in_full_size
from job import MODES, Job
from kafka import java
from recover import copy_of, do, follow, kill_in_mid_batch, put_back, recover, refuse_to_run, refused, run_to_end
from service import wait_until

ALL_MODES = pytest.mark.parametrize("mode", list(MODES))


def begin(new_job, mode="idempotent"):
    """Three settled batches or more; returns the number of the last one."""
    job = new_job(partitioner="key", settings=MODES[mode])
    for first in (0, 3000, 6000):
        job.feed(3000, first=first)
        run_to_end(job)
    return job, job.service.one("SELECT settled FROM oncesink_ledger")[0]


def copies(job, topics):
    """{input partition and offset: how often the record is in the output}"""
    output = f"{job.name}-out"
    ends = {part: each["stable"] for part, each in topics("ends", topics=[output])[output].items()}
    records = topics("fetch", to={output: ends}, isolation=job.isolation)["records"]
    return collections.Counter(tuple(base64.b64decode(dict(record["headers"])["oncesink"]).split(b"/")[6:8])
                               for record in records)


def assert_sent_again(job, topics, all_records, again):
    counts = copies(job, topics)
    assert len(counts) == all_records
    assert sorted(counts.values()) == [1] * (all_records - again) + [2] * again
    assert not job.service.rows("SELECT 1 FROM events WHERE kind IN ('double', 'refusal')"), job.service.log_tail()
    job.service.close_ledger()
    assert recover("verify", job.service.ledger).code == 0
    answer = recover("audit", job.service.file)
    assert answer.code == 0, answer


@ALL_MODES
def test_a_batch_is_sent_again_although_the_job_is_killed(new_job, topics, mode):
    job, last = begin(new_job, mode)
    batch = next(row[0] for row in job.service.rows("SELECT batch, sum(records) OVER (ORDER BY batch DESC) AS later "
                                                    "FROM oncesink_batch ORDER BY batch DESC") if row[1] >= 3000)
    again = job.service.one("SELECT sum(records) FROM oncesink_batch WHERE batch >= ?", batch)[0]
    done = do("rewind", job.service.ledger, job.service.file, "--to-batch", batch)
    assert f"Up to {again:,} records are sent again" in done.text, done
    kill_in_mid_batch(job, 1000)
    assert "is in doubt" in refused("rewind", job.service.file, "--to-batch", last)
    run_to_end(job)
    run_to_end(job)
    assert_sent_again(job, topics, 9000, again)


@ALL_MODES
def test_one_partition_goes_back_to_an_offset(new_job, topics, mode):
    job, _ = begin(new_job, mode)
    do("rewind", job.service.ledger, job.service.file, "--to", f"{job.name}-in[1]=2500")
    job.feed(300, first=9000)
    run_to_end(job)
    assert_sent_again(job, topics, 9300, 500)


@ALL_MODES
@pytest.mark.parametrize("yes", [[], ["--yes"]], ids=["shown", "done"])
def test_a_stale_ledger_is_warned_of_and_the_advice_works(new_job, topics, mode, yes):
    job = new_job(inputs={"in": 1}, outputs={"out": 1}, settings=MODES[mode])
    job.feed(10)
    run_to_end(job)
    backup = copy_of(job.service)
    job.feed(20, first=10)
    run_to_end(job)
    put_back(job.service, backup)
    to = ["--to", f"{job.name}-in[0]=5"]
    warned = recover("rewind", job.service.file, *to, *yes)
    assert warned.code == 0 and "the ledger is stale" in warned.complaint, warned
    assert "warning" not in recover("mend", job.service.file).complaint
    do("reconcile", job.service.ledger, job.service.file)
    run_to_end(job)
    assert "Up to 25 records" in do("rewind", job.service.ledger, job.service.file, *to).text
    run_to_end(job)
    assert_sent_again(job, topics, 30, 25)


def test_what_the_input_has_deleted_is_not_announced(new_job, topics):
    job, _ = begin(new_job)
    topics("delete_records", before={f"{job.name}-in": {0: 2900, 1: -1, 2: -1}})
    done = do("rewind", job.service.ledger, job.service.file, "--to-batch", 1)
    assert "to 2900, as earlier records are deleted" in done.text and "Up to 100 records" in done.text, done
    run_to_end(job)
    assert_sent_again(job, topics, 9000, 100)


def test_all_records_since_a_time_are_sent_again(new_job, topics):
    job, _ = begin(new_job)
    shown = recover("rewind", job.service.file, "--to-time", "2001-01-01T00:00:00Z")
    assert shown.code == 0 and "Up to 9,000 records" in shown.text, shown
    later = recover("rewind", job.service.file, "--to-time", "2999-01-01T00:00:00Z", "--yes", "--json")
    assert later.code == 0 and later.json()["nothing"], later


@in_full_size
@pytest.mark.parametrize("mode", MODES)
def test_an_input_that_was_cut_is_read_on(peer, tmp_path, mode):
    """Its follower is behind when the leader is killed: it becomes the leader without the last records, and others
    get their offsets."""
    with Cluster() as cluster:
        topics = peer.at(cluster.bootstrap)
        first, second, _ = cluster.nodes
        job = Job(topics, tmp_path, "cut", inputs={"unused": 1}, outputs={"out": 1}, settings=MODES[mode])
        source = job.service.settings["input.topics"] = "cut-in"
        subprocess.run(java("128m", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap,
                            "--create", "--topic", source, "--replica-assignment", "1:2",
                            "--config", "unclean.leader.election.enable=true",
                            "--config", "min.insync.replicas=1"), check=True, capture_output=True)
        job.inputs, job.routes = {source: 1}, {source: "cut-out"}
        try:
            job.feed(100)
            run_to_end(job)
            second.kill()
            wait_until(lambda: topics("leaders", topics=[source])[source]["0"]["in_sync"] == 1)
            job.feed(50, first=100)
            run_to_end(job)
            first.kill()
            second.start()
            wait_until(lambda: topics("ends", topics=[source])[source]["0"]["high"] == 100)
            job.feed(70, first=150)
            refuse_to_run(job, "truncated by an unclean leader election")
            done = follow(job.service, "rewind")
            assert f"{source}[0] goes back from offset 150 to 100" in done.text, done
            run_to_end(job)
            assert job.tally()["records"] == 100 + 50 + 70
            job.service.close_ledger()
            assert recover("verify", job.service.ledger).code == 0
            assert recover("audit", job.service.file).code == 0
        finally:
            job.close()


def test_what_sql_has_counted_does_not_go_back(new_orders):
    job = new_orders()
    job.feed(300)
    run_to_end(job)
    job.service.close_ledger()
    assert "restart-from-beginning" in refused("rewind", job.service.file, "--to-batch", 1, "--yes")
