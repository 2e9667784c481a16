"""What a job asks of a distant broker in one round trip."""

import pytest

from job import MODES
from proxy import Api, answer, cut_after, delay, let_pass
from wire import Error, produced, refusal

PARTITIONS = 60
BATCHES_MAX = 30
KIB = 1024


@pytest.fixture
def far_job(new_job, peer, proxied):
    kafka, proxy = proxied
    proxy.round_trip_s = 0.07
    yield lambda partitions, settings: new_job(
        at=peer.at(kafka.bootstrap), inputs={"in": partitions}, outputs={"out": partitions},
        settings={"bootstrap.servers": kafka.proxied_bootstrap, **settings})
    proxy.clear()


class Batches:
    """Of a running job, each with records for every partition."""

    def __init__(self, job, proxy):
        self.job, self.proxy, self.fed = job, proxy, 0
        job.service.start()

    def most_in_flight(self, act, count=PARTITIONS, size=100):
        """Of the Produce requests of one more batch."""
        rule = self.proxy.add(act, api=Api.PRODUCE, client=self.job.name, times=None)
        self.job.feed(count, first=self.fed, size=size, style="plain")
        self.fed += count
        self.job.await_relayed(self.fed)
        self.proxy.remove(rule)
        flights = [[produced(other)["partition"] for other in rule.hits
                    if other.at_s <= request.at_s < (other.answered_s or float("inf"))] for request in rule.hits]
        assert all(len(flight) == len(set(flight)) for flight in flights), "R1, one request at a time"
        return max(map(len, flights))

    def await_half_in_flight(self):
        assert any(self.most_in_flight(let_pass()) >= PARTITIONS // 2 for _ in range(BATCHES_MAX))


@pytest.mark.parametrize("mode", MODES)
def test_the_requests_of_many_partitions_share_a_round_trip(far_job, proxied, mode):
    batches = Batches(far_job(PARTITIONS, {**MODES[mode], "producer.batch.size": KIB}), proxied[1])
    batches.await_half_in_flight()
    batches.most_in_flight(let_pass(), 3 * PARTITIONS, KIB)     # three requests for each partition
    batches.job.service.stop()
    batches.job.assert_exactly_once(batches.fed)


def test_requests_that_wait_in_line_dont_time_out_and_become_fewer(far_job, proxied):
    batches = Batches(far_job(PARTITIONS, {"request.timeout.ms": 4000}), proxied[1])
    batches.await_half_in_flight()
    batches.most_in_flight(delay(request_s=0.3))
    first = len(proxied[1].seen(api=Api.PRODUCE))
    batches.most_in_flight(let_pass())
    later = proxied[1].seen(api=Api.PRODUCE)[first:]
    assert sum(request.at_s < later[0].answered_s for request in later) < PARTITIONS // 4
    assert "timed out" not in batches.job.service.log().lower()


def test_a_user_can_still_ask_for_one_request_at_a_time(far_job, proxied):
    batches = Batches(far_job(PARTITIONS, {"max.in.flight.requests.per.connection": 1}), proxied[1])
    assert batches.most_in_flight(let_pass()) == 1


@pytest.mark.parametrize("is_slow", [False, True], ids=["fast", "slow"])
def test_more_memory_gives_larger_fetches_unless_the_line_is_slow(far_job, proxied, is_slow):
    proxy = proxied[1]
    proxy.round_trip_s = None
    job = far_job(1, {"memory.max.bytes": 256 << 20, "delivery.mode": "transactional"})
    job.feed(1500 if is_slow else 10_000, size=KIB, style="plain")
    fetches = proxy.add(delay(answer_s=1.1 * is_slow), api=Api.FETCH, client=job.name, times=None)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    largest = max(len(each.answer or b"") for each in fetches.hits)
    assert largest < 520 * KIB if is_slow else largest > 1500 * KIB


@pytest.mark.parametrize("limit", [None, "memory.max.bytes", "consumer.fetch.max.bytes"])
def test_a_distant_backlog_gets_larger_fetches_unless_the_user_has_set_a_limit(far_job, proxied, limit):
    proxied[1].round_trip_s = 0.15
    job = far_job(1, {limit: 48 << 20} if limit else {})
    for first in range(0, 60_000, 2000):    # a record batch comes whole, however large it is
        job.feed(2000, first=first, size=100, style="plain")
    fetches = proxied[1].add(let_pass(), api=Api.FETCH, client=job.name, times=None)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    largest = max(len(each.answer or b"") for each in fetches.hits)
    assert largest < 520 * KIB if limit else largest > 1000 * KIB
    job.assert_exactly_once(60_000)


def is_large(request):
    return produced(request)["count"] > 1500


@pytest.mark.parametrize("mode, stored_as", [*[(mode, "producer") for mode in MODES], ("idempotent", "uncompressed")])
def test_requests_to_a_distant_output_grow_as_far_as_it_accepts_them(new_job, peer, proxied, mode, stored_as):
    """Also when a large request is sent again, and when the records stop compressing."""
    kafka, proxy = proxied
    proxy.round_trip_s = 0.05
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  configs={"out": {"compression.type": stored_as}},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, **MODES[mode]})
    job.feed(40_000, size=1000, style="flat", codec="lz4")
    job.feed(5000, first=40_000, size=1000, style="plain")
    lost = proxy.add(cut_after(), api=Api.PRODUCE, client=job.name, when=is_large)
    others = proxy.add(let_pass(), api=Api.PRODUCE, client=job.name, times=None)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert bool(lost.hits) == (stored_as == "producer")
    assert all(produced(request) in map(produced, others.hits) for request in lost.hits)
    assert max(request.size for request in lost.hits + others.hits) <= 1025 * KIB      # max.message.bytes
    job.assert_exactly_once(45_000)


@pytest.mark.parametrize("mode", MODES)
def test_a_large_request_that_is_refused_is_sent_again_in_the_usual_size(far_job, proxied, mode):
    job = far_job(1, MODES[mode])
    job.feed(40_000, size=1000, style="flat", codec="lz4")
    refused = proxied[1].add(answer(lambda request: refusal(request, Error.MESSAGE_TOO_LARGE)), api=Api.PRODUCE,
                             client=job.name, times=None, when=is_large)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert len(refused.hits) == 1 and len(proxied[1].seen(api=Api.PRODUCE)) < 200
    job.assert_exactly_once(40_000)


def test_fetches_stay_below_the_users_limit_for_a_response(new_job):
    job = new_job(settings={"memory.max.bytes": 256 << 20, "consumer.receive.message.max.bytes": 4 << 20})
    job.feed(3)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
