"""The guarantee with 60 partitions on three replicas, 20 ms away.

Jobs have the default settle wait. ONCESINK_SEED=N runs a storm again. Only with ONCESINK_FULL=1.
"""

import pathlib
import sys
import time

import pytest

from cluster import Cluster
from cluster_job import Life
from job import MODES
from proxy import Api, Proxy, hold
from seed import new_seed
from test_cluster import Storm
from trouble import await_true, make_internal_topics

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "broker" / "faults"))

from test_late_requests import Story, test_a_late_request_is_refused    # noqa: E402, F401

PARTITIONS = 60
KILLS = 8       # in each mode
QUOTA_BYTES_PER_S = 10_000      # at each broker


@pytest.fixture(scope="module")
def far(peer):
    with Cluster(proxied=True) as cluster, Proxy(cluster.nodes) as proxy:
        make_internal_topics(peer.at(cluster.bootstrap))
        proxy.round_trip_s = 0.02
        yield cluster, proxy


@pytest.fixture
def story(far, peer, new_job):
    return Story(new_job(at=peer.at(far[0].bootstrap), inputs={"in": PARTITIONS}, outputs={"out": PARTITIONS},
                         settings={"delivery.mode": "transactional"}), *far)


@pytest.mark.parametrize("mode", MODES)
def test_requests_that_a_quota_holds_back_at_a_kill_are_not_doubled(far, peer, new_job, mode):
    cluster, proxy = far
    job = new_job(at=peer.at(cluster.bootstrap), inputs={"in": PARTITIONS}, outputs={"out": PARTITIONS},
                  settings={**MODES[mode], "bootstrap.servers": cluster.proxied_bootstrap})
    job.service.start()
    for first in range(0, 1200, PARTITIONS):    # more and more requests are sent at once
        job.feed(PARTITIONS, first=first)
        job.await_relayed(first + PARTITIONS)
    job.topics("quota", client=job.name, quota="producer_byte_rate", rate=QUOTA_BYTES_PER_S)
    job.feed(3000, first=1200, size=1000, style="plain")
    job.service.await_log("more than a quota allows", 60)
    time.sleep(0.5)
    job.service.kill()
    held = [each for each in proxy.seen(api=Api.PRODUCE, client=job.name) if not each.answered_s]
    print(f"{len(held)} requests were in flight")
    assert held
    job.service.start("--until-end")
    time.sleep(15)      # the recovery, too, meets the quota
    job.topics("quota", client=job.name, quota="producer_byte_rate", rate=10**9)
    assert job.service.wait(240) == 0, job.service.log_tail()
    job.assert_exactly_once(4200)


@pytest.mark.parametrize("mode", MODES)
def test_leaders_move_and_the_job_is_killed_while_most_partitions_have_a_request(far, peer, new_job, monkeypatch, mode):
    """Three busy brokers on one machine are slower than 20 ms, and then get few requests at once. So this is farther."""
    cluster, proxy = far
    monkeypatch.setattr(proxy, "round_trip_s", 0.25)
    job = new_job(at=peer.at(cluster.bootstrap), outputs={"out": PARTITIONS}, partitioner="key",
                  settings={**MODES[mode], "bootstrap.servers": cluster.proxied_bootstrap, "producer.batch.size": 1024})

    def most_are_in_flight():
        return sum(not each.answered_s for each in proxy.seen(api=Api.PRODUCE, client=job.name)) > PARTITIONS / 2

    job.feed(20_000, style="plain")
    job.service.start()
    await_true("many requests are in flight", most_are_in_flight)
    job.topics("move_leaders", topics=list(job.outputs), without=-1, seed=1)
    await_true("many requests are in flight again", most_are_in_flight)
    job.service.kill()
    proxy.round_trip_s = 0.02
    del job.service.settings["producer.batch.size"]
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(20_000)


class FarStorm(Storm):
    def __init__(self, cluster, proxy, *others):
        self.proxy = proxy
        self.settings = {"bootstrap.servers": cluster.proxied_bootstrap}
        super().__init__(cluster, *others)

    def begin(self, mode, frail):
        if not frail:
            self.lives.append(Life(self.topics, self.folder, mode, False, False, PARTITIONS, self.settings))

    def short(self):
        return ["in mid-batch"] * (self.classes["in mid-batch"] < sum(self.kills.values()) / 2)

    def kill_some(self):
        return [life for life in self.lives if self.kill(life)]

    def in_trouble(self, trouble, longest_s):
        """A new producer begins with few requests in flight, so each job first gets going."""
        for life in self.lives * 2:
            life.await_settled(sum(life.settled().values()) + 1)
        super().in_trouble(trouble, longest_s)

    def request_comes_late(self):
        """Its connection breaks, with all that is in flight. It arrives after the job has sent it again."""
        rules = [self.proxy.add(hold(), api=Api.PRODUCE, client=life.job.name, nth=3 * PARTITIONS) for life in self.lives]
        for life, rule in zip(self.lives, rules, strict=True):
            held = rule.await_held()
            life.await_settled(sum(life.settled().values()) + 1)
            held.release()
        self.start(self.kill_some())


def test_a_distant_cluster_in_trouble_loses_and_doubles_nothing(far, peer, tmp_path):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    storm = FarStorm(*far, peer.at(far[0].bootstrap), tmp_path, seed)
    try:
        storm.run(KILLS, [storm.leaders_move, storm.coordinators_move, storm.broker_dies, storm.broker_stops,
                          storm.follower_stands_still, storm.request_comes_late])
    finally:
        for life in storm.lives:
            life.close()
    print(f"kills: {dict(storm.kills)}; classes: {dict(storm.classes)}")
    assert not storm.short(), "too few kills in mid-batch, so this run has proved too little"
