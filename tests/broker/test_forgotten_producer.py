"""R9, the forgotten producer: a broker has a request's records, the job hasn't heard so, and the broker wouldn't
recognise the same request again."""

import signal
import time

import pytest

from job import MODES
from kafka import Kafka
from proxy import Api, Proxy, answer, cut_after, cut_before, delay, hold
from wire import Error, produced, refusal

COUNT = 30
MEMORY_S = 600      # of this broker, for producers
DAY_S = 86400
FORGET_S = 0.5      # by then it has looked whom to forget
REPLACED = "replacing the producer"


def refuse(error, execute):
    return answer(lambda request: refusal(request, error), execute=execute)


# In each of these the broker has written the records.
FAILURES = {
    "cut": cut_after(),
    "late": delay(answer_s=4),
    **{error.name: refuse(error, execute=True) for error in (
        Error.NOT_LEADER_OR_FOLLOWER, Error.REQUEST_TIMED_OUT, Error.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        Error.KAFKA_STORAGE_ERROR)}}


def forgetful(memory_s):
    """Kafka's defaults are a day, and a look every ten minutes."""
    return Kafka(proxied=True, cluster_id="Zm9yZ2V0ZnVsLWJyb2tlcg", producer_id_expiration_ms=1000 * memory_s,
                 producer_id_expiration_check_interval_ms=50)


@pytest.fixture(scope="module")
def proxied_kafka():
    with forgetful(MEMORY_S) as kafka, Proxy([kafka]) as proxy:
        yield kafka, proxy


@pytest.fixture
def new_copy(new_job, peer, proxied):
    def make(settings=None, partitions=1, kafka=proxied[0]):
        return new_job(at=peer.at(kafka.bootstrap), inputs={"in": partitions}, outputs={"out": partitions}, settings={
            "bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 300, **(settings or {})})
    return make


def feed(job, age_s, first=0):
    job.feed(COUNT, first=first, base_timestamp=int(1000 * (time.time() - age_s)))


def fail_once(proxy, act):
    """The next request fails. If it is sent again, the broker has had time to forget."""
    rule = proxy.add(act, api=Api.PRODUCE)
    proxy.add(delay(request_s=FORGET_S), api=Api.PRODUCE)
    return rule


def await_settled(job, count):
    """The outputs have all records earlier: before a request is sent again."""
    deadline = time.monotonic() + 120
    while job.service.one("SELECT total(records) FROM batches WHERE state = 'settled'")[0] < count:
        assert job.service.running() and time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.05)


def assert_once(job, count=COUNT, **how):
    await_settled(job, count)
    job.service.stop()
    job.assert_exactly_once(count, **how)


def start_and_learn(job):
    """Until the job knows how long this broker remembers."""
    job.service.settings["log.level"] = "debug"
    job.service.start()
    job.service.await_log(r"producer.id.expiration.ms is (?!86400000)", 30)


@pytest.mark.parametrize("failure", FAILURES)
def test_old_records_are_read_back_and_not_sent_again(new_copy, proxied, failure):
    job = new_copy({"request.timeout.ms": 3000})
    rule = fail_once(proxied[1], FAILURES[failure])
    feed(job, 2 * DAY_S)
    job.service.start()
    assert_once(job)
    assert rule.hits
    assert "producer.id.expiration.ms" in job.service.log()
    assert "test_fatal_error" not in job.service.log()


@pytest.mark.parametrize("settings, check", [
    (MODES["transactional"], {}),
    ({"output.provenance": "positions"}, {"provenance": "none"}),
    ({"debug": "broker", "log_level": 0}, {}),
], ids=["transactional", "positions", "debug"])
def test_old_records_arrive_once_with_other_settings(new_copy, proxied, settings, check):
    job = new_copy(settings)
    rule = fail_once(proxied[1], cut_after())
    feed(job, 2 * DAY_S)
    job.service.start()
    assert_once(job, **check)
    assert rule.hits


@pytest.mark.parametrize("timestamp, is_old", [("timestamp", False), ("1", True)])
def test_the_timestamp_that_sql_gives_counts(new_copy, proxied, tmp_path, timestamp, is_old):
    pipeline = tmp_path / "pipeline.sql"
    pipeline.write_text(f"INSERT INTO output (key, value, timestamp) SELECT key, value, {timestamp} FROM batch;")
    job = new_copy({"pipeline.sql": pipeline})
    rule = fail_once(proxied[1], cut_after())
    feed(job, 0)
    job.service.start()
    await_settled(job, COUNT)
    assert rule.hits and sum(job.output_ends().values()) == COUNT
    assert (REPLACED in job.service.log()) == is_old


def test_young_records_are_sent_again_also_after_old_ones(new_copy, proxied):
    job = new_copy({"log.level": "debug"})
    feed(job, 2 * DAY_S)
    job.service.start()
    await_settled(job, COUNT)
    rule = fail_once(proxied[1], cut_after())
    feed(job, 0, first=COUNT)
    assert_once(job, 2 * COUNT)
    assert rule.hits and REPLACED not in job.service.log()
    assert "MSGSET" not in job.service.log()


def test_old_records_that_surely_werent_written_are_sent_again(new_copy, proxied):
    job = new_copy()
    rule = fail_once(proxied[1], refuse(Error.NOT_ENOUGH_REPLICAS, execute=False))
    feed(job, 2 * DAY_S)
    job.service.start()
    assert_once(job)
    assert rule.hits and REPLACED not in job.service.log()


def test_the_outputs_cluster_says_what_is_old(new_job, peer, proxied):
    kafka, proxy = proxied
    job = new_job(outputs_at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  settings={"output.bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 300})
    start_and_learn(job)
    rule = fail_once(proxy, cut_after())
    feed(job, 2 * MEMORY_S)
    assert_once(job)
    assert rule.hits


def test_records_become_old_while_their_broker_is_away(new_copy):
    memory_s = 6
    with forgetful(memory_s) as kafka, Proxy([kafka]) as proxy:
        job = new_copy(kafka=kafka)
        start_and_learn(job)
        rule = proxy.add(cut_after(), api=Api.PRODUCE)
        away = proxy.add(cut_before(), when=lambda _: rule.hits, times=None)
        feed(job, 0)
        rule.await_hits()
        time.sleep(memory_s + FORGET_S)
        proxy.remove(away)
        assert_once(job)


def test_the_settle_wait_begins_when_a_broker_that_stood_still_answers(new_copy, proxied):
    """R3: it executes the old producer's request a moment later."""
    kafka, proxy = proxied
    job = new_copy({"recovery.settle.ms": 3000})

    def stand_still(_):
        kafka.process.send_signal(signal.SIGSTOP)
        return hold()

    rule = proxy.add(stand_still, api=Api.PRODUCE)
    feed(job, 2 * DAY_S)
    try:
        job.service.start()
        held = rule.await_held()
        time.sleep(4)
    finally:
        kafka.process.send_signal(signal.SIGCONT)
    time.sleep(1)
    held.release()
    assert_once(job)


@pytest.mark.parametrize("error", [Error.INVALID_RECORD, Error.UNKNOWN_PRODUCER_ID], ids=lambda error: error.name)
def test_young_records_in_doubt_dont_go_out_under_other_numbers(new_copy, proxied, error):
    """Another partition's refusal ends the producer, or gives it a new epoch, before they are sent again."""
    proxy = proxied[1]
    job = new_copy({"producer.retry.backoff.ms": 1000}, partitions=2)
    feed(job, 0)
    job.service.start()
    await_settled(job, COUNT)
    written = proxy.add(FAILURES["NOT_LEADER_OR_FOLLOWER"], api=Api.PRODUCE)
    refused = proxy.add(answer(lambda request: time.sleep(0.3) or refusal(request, error)), api=Api.PRODUCE,
                        when=lambda request: produced(request)["partition"] != produced(written.hits[0])["partition"])
    job.service.signal(signal.SIGSTOP)      # one batch takes all of it
    feed(job, 0, first=COUNT)
    job.service.signal(signal.SIGCONT)
    assert_once(job, 2 * COUNT)
    assert refused.hits
