"""R9, the forgotten producer: a broker has a request's records, the job hasn't heard so, and the broker wouldn't
recognise the same request again."""

import signal
import threading
import time

import pytest

from full import in_full_size
from job import MODES
from kafka import Kafka
from proxy import Api, Proxy, answer, cut_after, cut_before, delay, hold, let_pass
from trouble import await_true
from wire import Error, produced, refusal

COUNT = 30
MEMORY_S = 600      # of this broker, for producers
DAY_S = 86400
FORGET_S = 0.5      # by then it has looked whom to forget
REPLACED = "replacing the producer"
NOT_RETRIED = "may not detect duplicates of records with such old timestamps"
ATTEMPTS_MAX = 5    # of a test that must meet a moment


def refuse(error, execute):
    return answer(lambda request: refusal(request, error), execute=execute)


# In each of these the broker has written the records.
FAILURES = {
    "cut": cut_after(),
    "late": delay(answer_s=6),      # the time-out is 3 s, and librdkafka looks for time-outs once a second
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
    job.service.await_log(rf"a request for {job.name}-out \[0\] may be written already \((Local|Broker): .*producer.id.expiration")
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
    assert (NOT_RETRIED in job.service.log()) == is_old


def test_young_records_are_sent_again_also_after_old_ones(new_copy, proxied):
    job = new_copy({"log.level": "debug"})
    feed(job, 2 * DAY_S)
    job.service.start()
    await_settled(job, COUNT)
    rule = fail_once(proxied[1], cut_after())
    feed(job, 0, first=COUNT)
    assert_once(job, 2 * COUNT)
    assert rule.hits and NOT_RETRIED not in job.service.log()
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


@in_full_size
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
    job = new_copy({"recovery.settle.ms": 5000})

    def stand_still(_):
        kafka.process.send_signal(signal.SIGSTOP)
        return hold()

    rule = proxy.add(stand_still, api=Api.PRODUCE)
    feed(job, 2 * DAY_S)
    try:
        job.service.start()
        held = rule.await_held()
        time.sleep(6)
    finally:
        kafka.process.send_signal(signal.SIGCONT)
    time.sleep(1)
    held.release()
    assert_once(job)


@pytest.mark.parametrize("error", [Error.INVALID_RECORD, Error.UNKNOWN_PRODUCER_ID], ids=lambda error: error.name)
def test_young_records_in_doubt_dont_go_out_under_other_numbers(new_copy, proxied, error):
    """Another partition's refusal ends the producer, or gives it a new epoch, before they are sent again."""
    proxy = proxied[1]
    job = new_copy({"producer.retry.backoff.ms": 3000, "producer.retry.backoff.max.ms": 3000}, partitions=2)
    written = proxy.add(FAILURES["NOT_LEADER_OR_FOLLOWER"], api=Api.PRODUCE)
    refused = proxy.add(refuse(error, execute=False), api=Api.PRODUCE)
    job.feed(2)
    job.service.start()
    assert_once(job, 2)
    assert produced(refused.hits[0])["partition"] != produced(written.hits[0])["partition"]


def purge_while_sending(job, proxy):
    """Of five requests the first is refused, when the third is written and the fifth is half sent. Returns whether the
    producer had so many on their way."""
    count, warm_up = 120, 70        # by then the producer has many records on their way
    proxy.clear()
    proxy.bytes_per_s = 1 << 30     # so its own buffers are small
    before = proxy.add(let_pass(), api=Api.PRODUCE, times=warm_up)

    def refuse_behind_those(request):
        await_true("the requests before it are answered", lambda: before.hits[-1].answered_s)
        time.sleep(0.5)
        return refusal(request, Error.INVALID_RECORD)

    gate = threading.Event()
    rules = [proxy.add(act, api=Api.PRODUCE) for act in (
        answer(refuse_behind_those, in_turn=True), delay(answer_s=3), delay(answer_s=10), delay(gate=gate))]
    job.feed(count, size=400_000, style="plain")
    job.service.start()
    is_met = len({rule.await_hits().connection for rule in rules}) == 1
    if not is_met:
        gate.set()      # the request that waits there is one of the new connection's
    assert_once(job, count)
    return is_met


def test_a_request_is_in_doubt_when_a_purge_cuts_its_connection(new_job, peer, proxied):
    kafka, proxy = proxied
    settings = {"bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 300,
                "producer.batch.num.messages": 1, "producer.socket.send.buffer.bytes": 65536}
    jobs = (new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 20}, partitioner="key", settings=settings)
            for _ in range(ATTEMPTS_MAX))
    assert any(purge_while_sending(job, proxy) for job in jobs), "the producer never had five requests on their way"


def test_an_output_that_is_deleted_under_old_records_is_named(new_copy, proxied):
    job = new_copy()
    deleted = threading.Event()
    rule = proxied[1].add(delay(gate=deleted), api=Api.PRODUCE)
    feed(job, 2 * DAY_S)
    job.service.start()
    rule.await_hits()
    job.topics("delete_topics", topics=list(job.outputs))
    time.sleep(2)       # until the broker knows it
    deleted.set()
    job.service.await_log("the output topic .* isn't there: create it", 25)
