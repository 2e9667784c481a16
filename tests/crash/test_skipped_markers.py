"""T10, the skipped marker: a transaction ends while its output has no leader (KAFKA-20734).

These tests fail with a Kafka that has mended that. Then correct the versions in the warning and the manuals."""

import contextlib
import random
import signal
import sqlite3
import time

import pytest

from ask import partitions
from cluster import Cluster
from full import FULL, in_full_size
from job import MODES
from markers import COMMITTED, HANGING, LOST, advised_aborts, kafka_transactions, start_until_commit
from members import SHARED
from recover import finish, follow, refuse_to_run, run_to_end
from service import wait_until
from shared_sql import lose_ledger
from trouble import Trouble, await_true, make_internal_topics

PATIENT = {"delivery.mode": "transactional", "producer.transaction.timeout.ms": 120_000}
NO_LEADER = r"output '.*'\[0\] has no leader.*KAFKA-20734.*oncesink-recover audit"


@pytest.fixture(scope="module")
def cluster(peer):
    with Cluster() as running:
        make_internal_topics(peer.at(running.bootstrap))
        yield running


@pytest.fixture
def topics(cluster, peer):
    return peer.at(cluster.bootstrap)


def make(new_job, settings):
    return new_job(inputs={"in": 1}, outputs={"out": 1}, replicas={"out": 1}, settings=settings)


@contextlib.contextmanager
def output_without_leader(cluster, job):
    """Kills the broker with its only replica, which leads nothing else that the job needs."""
    output, = job.outputs
    number = job.topics("leaders", topics=[output])[output]["0"]["leader"]
    trouble = Trouble(cluster, job.topics, random.Random(1))
    trouble.await_in_sync(job.inputs)
    trouble.free_of_leaders(job.inputs, number)
    trouble.node(number).kill()
    try:
        await_true("the output has no leader", lambda: all(
            partitions(node.port, [output])[output, 0].leader < 0 for node in set(cluster.nodes) - {trouble.node(number)}))
        yield
    finally:
        trouble.node(number).start()


@in_full_size
@pytest.mark.parametrize("mode, count", [("transactional", 0), ("transactional", 4000), ("transactional", 10_000),
                                         ("idempotent", 4000)])
def test_only_a_transactional_job_warns_of_an_output_without_a_leader_and_once(cluster, new_job, mode, count):
    """By `count`, it is idle, or waits at the end of its batch, or at the end of the batch's first slice."""
    job = make(new_job, MODES[mode])
    job.feed(300)
    job.service.start(delay_us=2000)
    job.await_relayed(300)
    if count:
        job.service.signal(signal.SIGSTOP)      # one batch takes all of it
        job.feed(count, first=300)
        job.service.signal(signal.SIGCONT)
    with output_without_leader(cluster, job):
        job.service.await_log(NO_LEADER if mode == "transactional" else "waiting for brokers", 55)
        time.sleep(10)      # it asks the brokers again
    assert job.service.log().count("KAFKA-20734") == (mode == "transactional"), job.service.log_tail()


def await_skipped(cluster, job):
    wait_until(lambda: f"{job.name}-out" in cluster.skipped_markers(), 180)


@pytest.mark.parametrize("settings", [{}, SHARED] if FULL else [{}])
def test_a_skipped_abort_marker_duplicates_nothing(cluster, new_job, settings):
    job = make(new_job, {**PATIENT, **settings})
    job.feed(300)
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    with output_without_leader(cluster, job):
        job.service.start(ready=False)
        await_skipped(cluster, job)
    job.service.await_log(HANGING, 120)
    kafka_transactions(*advised_aborts(job.service))
    job.await_relayed(300)
    job.assert_exactly_once(300)


@in_full_size
@pytest.mark.parametrize("ledger", ["kept", "lost"])
def test_nor_does_it_in_a_shared_sql_job(cluster, new_job, ledger):
    job = make(new_job, {**PATIENT, **SHARED, "pipeline.sql": "pipeline.sql"})
    (job.service.folder / "pipeline.sql").write_text("INSERT INTO output (key, value) SELECT key, value FROM batch;")
    job.feed(300)
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    if ledger == "lost":
        lose_ledger(job.service)
    with output_without_leader(cluster, job):
        job.service.start(ready=False)
        await_skipped(cluster, job)
    job.service.await_log(HANGING, 120)
    kafka_transactions(*advised_aborts(job.service))
    job.service.await_log("batch 1 settled")
    job.service.stop()
    output, = job.outputs
    wait_until(lambda: job.topics("ends", topics=[output])[output]["0"]["stable"] == job.output_ends()[output, 0])
    found = job.topics("fetch", isolation="read_committed", to={output: {"0": job.output_ends()[output, 0]}})
    assert len(found["records"]) == 300


@in_full_size
def test_nor_does_a_transaction_that_expires_under_a_running_job(cluster, new_job):
    job = make(new_job, {**PATIENT, "producer.transaction.timeout.ms": 30_000})
    job.feed(300)
    start_until_commit(job.service)
    with output_without_leader(cluster, job):
        await_skipped(cluster, job)
    job.service.signal(signal.SIGCONT)
    job.service.await_log(HANGING, 120)
    kafka_transactions(*advised_aborts(job.service))
    job.await_relayed(300)
    job.assert_exactly_once(300)


def skip_commit_marker(cluster, job, is_noted=True):
    """Of 300 records. The job is killed then, and 100 more come."""
    job.feed(300)
    start_until_commit(job.service)
    with output_without_leader(cluster, job), contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger:
        if not is_noted:
            ledger.execute("BEGIN IMMEDIATE")
        job.service.signal(signal.SIGCONT)
        await_skipped(cluster, job)
        if is_noted:
            job.service.await_log("batch 1 settled", 60)
        job.service.kill()
    job.feed(100, first=300)


@in_full_size
def test_the_next_commit_makes_up_for_a_skipped_commit_marker(cluster, new_job):
    job = make(new_job, PATIENT)
    skip_commit_marker(cluster, job)
    run_to_end(job)
    assert COMMITTED in job.service.log(), job.service.log_tail()
    finish(job, 400)


@pytest.mark.parametrize("is_noted", [True, False] if FULL else [True])
def test_an_abort_after_it_stops_the_job_and_replay_mends_the_loss(cluster, new_job, is_noted):
    job = make(new_job, PATIENT)
    skip_commit_marker(cluster, job, is_noted)
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    refuse_to_run(job, LOST)
    assert "300 records were sent again" in follow(job.service, "replay").text
    finish(job, 400)


@in_full_size
def test_a_skipped_marker_of_each_kind_needs_the_abort_and_then_replay(cluster, new_job):
    job = make(new_job, PATIENT)
    skip_commit_marker(cluster, job)
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    before = cluster.skipped_markers().count(f"{job.name}-out")
    with output_without_leader(cluster, job):
        job.service.start(ready=False)
        wait_until(lambda: cluster.skipped_markers().count(f"{job.name}-out") > before, 180)
    job.service.await_log(HANGING, 120)
    kafka_transactions(*advised_aborts(job.service))
    assert job.service.wait() == 77 and LOST in job.service.log(), job.service.log_tail()
    follow(job.service, "replay")
    finish(job, 400)
