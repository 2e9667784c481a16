"""The broker dies, restarts, stays away: the service goes on by itself, and nothing is lost or
doubled. On a broker of its own, because the others' would be gone too."""

import signal
import time

import pytest

from full import FULL, in_full_size

COUNT = 12_000


@pytest.fixture
def job(broker, new_job):
    return new_job(settings={"batch.interval.ms": 500})


def in_mid_batch(job):
    """Starts the service; returns when its first batch, some 4 s long, has part of its output.

    The service stands still while the output is counted: on a busy machine that takes longer than the batch."""
    job.feed(COUNT)
    job.service.start(delay_us=300)
    deadline, records = time.monotonic() + 120, 0
    while not (records > 500 and job.service.in_doubt()):
        assert time.monotonic() < deadline and records < COUNT, job.service.log_tail()
        time.sleep(0.1)
        job.service.signal(signal.SIGSTOP)
        try:
            records = job.tally()["records"]
        finally:
            job.service.signal(signal.SIGCONT)
    assert records < COUNT


def goes_on(job, pid):
    job.await_relayed(COUNT)
    job.feed(300, first=COUNT)
    job.await_relayed(COUNT + 300)
    assert job.service.pid == pid and job.service.running()
    job.service.stop()
    job.assert_exactly_once(COUNT + 300)


@pytest.mark.parametrize("how", ["kill", "stop"] if FULL else ["kill"])
def test_a_broker_that_restarts_in_mid_batch(broker, job, how):
    in_mid_batch(job)
    getattr(broker, how)()
    broker.start()
    goes_on(job, job.service.pid)


@in_full_size
def test_a_broker_that_is_away_for_a_while(broker, job):
    """From the middle of a batch on."""
    in_mid_batch(job)
    broker.kill()
    time.sleep(60)
    assert job.service.running(), job.service.log_tail()
    broker.start()
    goes_on(job, job.service.pid)


def test_a_broker_that_comes_only_after_the_service(broker, job):
    """Ready waits for no broker; what is asked of it is answered when it comes."""
    job.feed(500)
    broker.stop()
    job.service.start()
    time.sleep(2)
    assert job.service.running()
    broker.start()
    job.await_relayed(500)
    job.service.stop()
    job.assert_exactly_once(500)


def test_a_stop_while_the_broker_is_away_ends_in_time(broker, job):
    in_mid_batch(job)
    job.service.close_ledger()
    broker.kill()
    try:
        job.service.terminate()
        time.sleep(0.2)
        job.service.terminate()
        assert job.service.wait(120) == 75, job.service.log_tail()
    finally:
        broker.start()
    job.service.start()
    goes_on(job, job.service.pid)


@in_full_size
def test_a_marker_before_our_offset_and_another_leader_epoch_behind_it(broker, job):
    """What was read before ends in a transaction's marker, which no reader sees, so it can't be compared; the
    restarted broker leads in another epoch. Then the leader is asked, and reading goes on."""
    job.service.settings["log.level"] = "debug"
    job.feed(300, transaction=300)
    job.service.start()
    job.await_relayed(300)
    job.service.stop()
    broker.stop()
    broker.start()
    job.feed(300, first=300, transaction=300)
    job.service.start()
    job.await_relayed(600)
    job.service.stop()
    assert "asking the leader" in job.service.log(), job.service.log_tail()
    job.assert_exactly_once(600)
