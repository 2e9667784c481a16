"""Requests that get lost, or that are executed and whose answers get lost, one kind after another: the
service goes on by itself, and nothing is lost or doubled.

Three ways, done by the proxy to every second request of the kind: the connection is cut before the broker
has it; the broker executes it and the connection is cut instead of the answer; the answer comes only when
the client has given it up. The cases run side by side, each with a job of its own. A case in which nothing
was lost fails.
"""

import itertools
import time

import pytest

from full import FULL, in_full_size
from job import MODES, Job
from parallel import SideBySide
from proxy import Api, answer, cut_after, cut_before, delay, hold
from wire import Error, refusal

TIMEOUT_MS = 1000
WAYS = {"before": cut_before, "after": cut_after,
        "late": lambda: delay(answer_s=1.3 * TIMEOUT_MS / 1000)}
# Kind → how many are lost; of what is asked only at the start, or when a connection is new, one.
READING = {Api.FETCH: 4, Api.LIST_OFFSETS: 4, Api.METADATA: 2}
BOTH = {Api.PRODUCE: 4, Api.OFFSET_FETCH: 2, Api.FIND_COORDINATOR: 1, Api.INIT_PRODUCER_ID: 1}
KINDS = {"idempotent": {**READING, **BOTH, Api.OFFSET_COMMIT: 4},
         "transactional": {**READING, **BOTH, Api.ADD_PARTITIONS_TO_TXN: 3, Api.ADD_OFFSETS_TO_TXN: 3,
                           Api.TXN_OFFSET_COMMIT: 3, Api.END_TXN: 3}}
# Reading is the same code in both modes: once is enough. CI takes those in which the broker has done what was asked.
CASES = [f"{mode}-{api.name}-{way}" for mode, kinds in KINDS.items() for api in kinds
         for way in (WAYS if FULL else ("after", "late")) if mode != "transactional" or api not in READING]
FEED = 300
LOSS_S_MAX = 120


def every_second():
    numbers = itertools.count()
    return lambda _: next(numbers) % 2 == 0


def lose(topics, kafka, proxy, folder, case):
    """Runs a job until so many of its requests have been lost, and to its end; returns it."""
    mode, kind, way = case.split("-")
    api = Api[kind]
    times = KINDS[mode][api]
    job = Job(topics, folder, f"lost-{case}.", settings={
        **MODES[mode], "bootstrap.servers": kafka.proxied_bootstrap,
        "request.timeout.ms": TIMEOUT_MS, "recovery.settle.ms": 300})
    try:
        rule = proxy.add(WAYS[way](), api=api, client=job.name, when=every_second(),
                         times=times)
        job.feed(FEED)
        job.service.start(delay_us=200)
        count = FEED
        deadline = time.monotonic() + LOSS_S_MAX
        while len(rule.hits) < times:
            assert time.monotonic() < deadline, f"only {rule.hits}\n{job.service.log_tail()}"
            assert job.service.running(), job.service.log_tail()
            job.feed(FEED, first=count)
            count += FEED
            time.sleep(0.3)
        job.feed(FEED, first=count)
        count += FEED
        job.await_relayed(count)
        job.service.stop()
        job.assert_exactly_once(count)
        doubled = job.service.rows("SELECT text FROM oncesink_event WHERE kind = 'double'")
        assert doubled == [], [row["text"] for row in doubled]
        starts = job.service.one("SELECT count(*) FROM oncesink_event WHERE kind = 'start'")[0]
        assert starts == 1
        return len(rule.hits), count
    finally:
        job.close()


@pytest.fixture(scope="module")
def cases(request, proxied_kafka, peer, tmp_path_factory):
    tmp_path_factory.getbasetemp()  # made here: threads would make one each
    kafka, proxy = proxied_kafka
    topics = peer.at(kafka.bootstrap)
    proxy.clear()
    running = SideBySide(
        request, "test_lost", "case",
        lambda case: lose(topics, kafka, proxy, tmp_path_factory.mktemp(case), case),
        workers=4)
    yield running
    running.close()


@pytest.mark.parametrize("case", CASES)
def test_lost(cases, case):
    hits, count = cases.result(case)
    print(f"\n{case}: {hits} lost, {count} records")


@in_full_size
@pytest.mark.parametrize("mode", MODES)
def test_a_broker_that_keeps_refusing_is_asked_less_and_less_often(new_job, peer, proxied, mode):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  settings={**MODES[mode], "bootstrap.servers": kafka.proxied_bootstrap,
                            "recovery.settle.ms": 0})
    rule = proxy.add(answer(lambda request: refusal(request, Error.UNKNOWN_SERVER_ERROR)),
                     api=Api.PRODUCE, client=job.name, times=None)
    job.feed(300)
    job.service.start()
    rule.await_hits(3)
    time.sleep(8)
    replaced = job.service.one("SELECT count(*) FROM oncesink_event WHERE kind = 'producer'")[0]
    assert 2 <= replaced <= 12, job.service.log_tail()      # without pauses hundreds
    proxy.remove(rule)
    job.await_relayed(300)
    job.service.stop()
    job.assert_exactly_once(300)


def refuse_late(request):
    """When the client has sent the next request, too."""
    time.sleep(0.5)
    return refusal(request, Error.UNKNOWN_SERVER_ERROR)


def test_a_refusal_of_the_last_request_counts_whenever_it_comes(new_job, peer, proxied):
    """The failure is served between the last look at the producer and the end of the batch."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 0})
    for turn in range(5):
        rule = proxy.add(answer(refuse_late), api=Api.PRODUCE, client=job.name)
        job.feed(10, first=10 * turn)
        assert job.service.run("--until-end", failpoint="deliver-sent:pause") == 0
        assert rule.hits
    job.assert_exactly_once(50)


def test_a_producer_is_replaced_when_its_last_answer_is_there(new_job, peer, proxied):
    """R2: of two partitions' requests one is refused, and the other takes longer than the settle wait."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 2}, outputs={"out": 2},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 300})
    refused = proxy.add(answer(refuse_late), api=Api.PRODUCE, client=job.name)
    slow = proxy.add(delay(request_s=1.5), api=Api.PRODUCE, client=job.name)
    job.feed(60)
    job.service.start()
    assert slow.await_hits().connection == refused.hits[0].connection
    time.sleep(2)           # until the broker has it
    job.await_relayed(60)
    job.service.stop()
    job.assert_exactly_once(60)


def test_a_broken_producer_is_not_waited_for_with_records_that_it_would_have_to_send_again(new_job, peer, proxied):
    """One partition's request ends the producer. Then another's, the batch's last, is refused for a moment."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 2}, outputs={"out": 2},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 300})

    def refuse_after(seconds, error):
        return answer(lambda request: time.sleep(seconds) or refusal(request, error))

    proxy.add(refuse_after(0.5, Error.OUT_OF_ORDER_SEQUENCE_NUMBER), api=Api.PRODUCE, client=job.name)
    again = proxy.add(refuse_after(1.5, Error.NOT_ENOUGH_REPLICAS), api=Api.PRODUCE, client=job.name)
    job.feed(60)
    job.service.start()
    job.await_relayed(60, timeout_s=30)
    job.service.stop()
    assert again.hits
    job.assert_exactly_once(60)


@pytest.mark.parametrize("end", ["killed", "replaced"])
def test_what_a_producer_had_on_its_way_is_waited_for(new_job, peer, proxied, end):
    """R3, the settle wait: the request reaches the broker when recovery has begun."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 3000})
    rule = proxy.add(hold(), api=Api.PRODUCE, client=job.name)
    again = proxy.add(answer(refuse_late), api=Api.PRODUCE, client=job.name)
    job.feed(30)
    job.service.start()
    held = rule.await_held()
    if end == "killed":
        job.service.kill()
        proxy.remove(again)
        job.service.start()
    else:
        job.service.await_log("replacing the producer")
    time.sleep(0.5)         # by now a recovery that doesn't wait has sent the records itself
    held.release()
    job.await_relayed(30)
    job.service.stop()
    job.assert_exactly_once(30)
