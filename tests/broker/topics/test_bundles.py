"""Records go to librdkafka in bundles, and Kafka's sequence numbers count the records.

A wrong number would only have the producer replaced, and the recovery would hide it. So these tests look at each
request, and allow no new producer.
"""

import collections
import itertools

import pytest

from job import MODES, Job
from orders import OrdersJob
from proxy import Api, answer, cut_after, cut_before, let_pass
from wire import Error, produced, refusal

COUNT = 20_000
WAYS = {"before": cut_before, "after": cut_after,
        "refused": lambda: answer(lambda request: refusal(request, Error.NOT_ENOUGH_REPLICAS))}


@pytest.fixture(params=["copy", "sql"])
def run_job(request, proxied, peer, tmp_path, name):
    """Runs a job to its end, with `act` for three of its requests. Gives the (sequence, count) of each partition's."""
    kafka, proxy = proxied
    is_copy = request.param == "copy"

    def run(mode, act, may_replace=False, **settings):
        topics = peer.at(kafka.bootstrap)
        settings |= {"bootstrap.servers": kafka.proxied_bootstrap, "batch.max.records": COUNT // 4}
        job = (Job(topics, tmp_path, name, settings=MODES[mode] | settings) if is_copy
               else OrdersJob(topics, tmp_path, name, mode=mode, **settings))
        requests = collections.defaultdict(list)
        numbers = itertools.count()

        def is_hit(request):
            found = produced(request)
            requests[found["topic"], found["partition"]].append((found["sequence"], found["count"]))
            return next(numbers) in (1, 6, 11)

        rule = proxy.add(act, api=Api.PRODUCE, client=job.service.settings["job.name"], when=is_hit, times=None)
        try:
            job.feed(COUNT, **{"style": "mixed"} if is_copy else {})
            assert job.service.run("--until-end") == 0, job.service.log_tail()
            (job.assert_exactly_once if is_copy else job.assert_complete)(COUNT)
            assert may_replace or job.service.one("SELECT count(*) FROM oncesink_event WHERE kind = 'producer'")[0] == 0
        finally:
            job.service.close()
        assert len(rule.hits) == 3
        return list(requests.values())
    return run


def assert_gapless(partitions, may_replace=False):
    """Each request is the one before again, or follows it. A new producer may send its first record alone."""
    for requests in partitions:
        assert requests[0][0] == 0
        for before, after in itertools.pairwise(requests):
            assert after == before or after[0] == sum(before) or may_replace and after == (before[0], 1), requests
    assert sum(sum(requests[-1]) for requests in partitions) == COUNT


# A transactional producer is replaced after a request without an answer (T2).
@pytest.mark.parametrize(("mode", "way"), [*(("idempotent", way) for way in WAYS), ("transactional", "refused")])
def test_a_request_that_is_sent_again_has_the_same_sequence_numbers(run_job, mode, way):
    """A cut connection may have carried a request that was written. Its retry ends the producer (R13)."""
    is_cut = way != "refused"
    partitions = run_job(mode, WAYS[way](), may_replace=is_cut, **{"producer.batch.size": 100_000})
    assert_gapless(partitions, may_replace=is_cut)
    assert sum(len(requests) - len(set(requests)) for requests in partitions) >= (1 if is_cut else 3)


@pytest.mark.parametrize("mode", MODES)
def test_no_request_has_more_records_than_the_settings_allow(run_job, mode):
    partitions = run_job(mode, let_pass(), **{"producer.batch.num.messages": 70})
    assert_gapless(partitions)
    assert max(count for requests in partitions for _, count in requests) == 70


def test_delayed_records_are_out_when_a_failpoint_comes(new_job):
    """Many tests kill a job so. With the records still in an open bundle, their recoveries would find nothing."""
    job = new_job(inputs={"in": 1}, outputs={"out": 1})
    job.feed(300)
    job.service.start(failpoint="deliver-middle:hang", delay_us=2000)   # after some 50 records
    job.await_relayed(1, timeout_s=30)
    job.service.kill()
    assert job.service.in_doubt()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(300)
