"""Speculation: a partition that is slower than the others goes on with a second consumer, and each record is
taken once.

Three brokers, each the leader of one input partition, behind a proxy that delays one of them.
"""

import re
import time

import pytest

from cluster import Cluster
from job import MODES
from proxy import Proxy
from slow import slow_at_times, slow_broker, slow_connection

SLOW_S = 2
RATE = 3000
COUNT = 6_000
ENDED = re.compile(r"was slow: waited (\d+) ms; from offset \d+ on a second consumer brought the rest, "
                   r"after (\d+) ms")


class Slowed:
    """A cluster, the proxy before it, and the peer's commands there."""

    def __init__(self, cluster, proxy, topics):
        self.cluster, self.proxy, self.topics = cluster, proxy, topics

    def leader(self, job, partition=0):
        """The number of the broker (from 0) that leads an input partition."""
        topic = f"{job.name}-in"
        return self.topics("leaders", topics=[topic])[topic][str(partition)]["leader"] - 1


@pytest.fixture(scope="module")
def slowed(peer):
    """One replica of everything: three JVMs are enough for a machine."""
    with Cluster(proxied=True, **{"default.replication.factor": 1, "min.insync.replicas": 1,
                                  "offsets.topic.replication.factor": 1,
                                  "transaction.state.log.replication.factor": 1,
                                  "transaction.state.log.min.isr": 1}) as cluster, \
            Proxy(cluster.nodes) as proxy:
        yield Slowed(cluster, proxy, peer.at(cluster.bootstrap))


@pytest.fixture
def make(slowed, new_job):
    """Makes a job whose clients come through the proxy, with speculation on."""
    slowed.proxy.clear()

    def make_job(settings=None, **how):
        return new_job(at=slowed.topics, settings={
            "bootstrap.servers": slowed.cluster.proxied_bootstrap, "batch.interval.ms": 500,
            "speculation.enabled": "true", "log.level": "debug", **(settings or {})}, **how)
    yield make_job
    slowed.proxy.clear()


def seconds(job):
    """What the log says of second consumers: how many ms the first and the second were waited for."""
    return [(int(found[1]), int(found[2])) for found in ENDED.finditer(job.service.log())]


@pytest.mark.parametrize("mode", MODES)
def test_a_second_consumer_overtakes_a_slow_connection(slowed, make, mode):
    job = make(MODES[mode])
    slow_connection(slowed.proxy, slowed.leader(job), SLOW_S, client=job.name)
    job.service.start()
    fed = 0
    while not any(second < first for first, second in seconds(job)):    # on a busy machine the others may be slow, too
        assert fed < 3 * COUNT, job.service.log_tail()
        job.feed(COUNT, first=fed, rate=RATE)
        fed += COUNT
        job.await_relayed(fed)
    job.service.stop()
    job.assert_exactly_once(fed)


@pytest.mark.parametrize("mode", MODES)
def test_kill_with_a_second_consumer_at_work(slowed, make, mode):
    """Every connection to that leader is slow, so the second reader is at it for long."""
    job = make(MODES[mode])
    rule = slow_broker(slowed.proxy, slowed.leader(job), SLOW_S, client=job.name)
    job.feed(COUNT)
    job.service.start()
    job.service.await_log("is slow: a second consumer reads on", 60)
    job.service.kill()
    slowed.proxy.remove(rule)
    job.service.start()
    job.await_relayed(COUNT)
    job.service.stop()
    job.assert_exactly_once(COUNT)


def test_time_outs_and_second_consumers_together(slowed, make):
    """A leader that answers nothing in time, to nobody: attempts and second readers one after another."""
    job = make({"fetch.timeout.ms": 1500, "task.max.failures": 2})
    rule = slow_broker(slowed.proxy, slowed.leader(job), 30, client=job.name)
    job.feed(COUNT)
    job.service.start()
    job.service.await_log("is slow: a second consumer reads on", 60)
    job.service.await_log("batch 1 failed", 60)
    slowed.proxy.remove(rule)
    job.await_relayed(COUNT)
    job.service.stop()
    job.assert_exactly_once(COUNT)


@pytest.mark.parametrize("isolation", ["read_committed", "read_uncommitted"])
def test_aborted_records_and_markers_come_by_two_consumers(slowed, make, isolation):
    """Answers are slow at times, on either connection: the partition goes from one to the other, and back."""
    job = make({"isolation.level": isolation, "consumer.fetch.message.max.bytes": 10_000})
    slow_at_times(slowed.proxy, slowed.leader(job), 1.2, 0.3, client=job.name)
    fed = job.feed(3000, transaction=60, abort_every=2)
    wanted = 3000 + (fed["aborted"] if isolation == "read_uncommitted" else 0)
    job.service.start()
    job.await_relayed(wanted)
    job.service.stop()
    assert seconds(job), job.service.log_tail()
    job.assert_exactly_once(wanted, isolation_in=isolation)


def test_a_compacted_input_comes_by_two_consumers(slowed, make):
    job = make({"consumer.fetch.message.max.bytes": 10_000},
               configs={"in": {"cleanup.policy": "compact", "segment.ms": 200,
                               "min.cleanable.dirty.ratio": 0.01}})
    topic = f"{job.name}-in"
    for first, count in [(0, 6000), (6000, 300), (6300, 3)]:
        job.feed(count, first=first, style="plain")
        time.sleep(0.3)
    ends = {topic: {partition: each["high"] for partition, each
                    in slowed.topics("ends", topics=[topic])[topic].items()}}
    deadline = time.monotonic() + 120
    left = 6303
    while left > 4000:
        assert time.monotonic() < deadline, f"the broker compacts nothing: {left} records left"
        left = slowed.topics("check", routes=job.routes, until=ends)["in"]
        time.sleep(0.5)
    slow_at_times(slowed.proxy, slowed.leader(job), 1.2, 0.3, client=job.name)
    job.service.start()
    job.await_relayed(slowed.topics("check", routes=job.routes, until=ends)["in"])
    job.service.stop()
    assert seconds(job), job.service.log_tail()
