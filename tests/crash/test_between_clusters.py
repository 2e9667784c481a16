"""SIGKILLs of a job whose outputs are on another cluster. Meanwhile either cluster's broker dies or stops, and comes
back; and the line to both is cut, or slow in one direction. Nothing is lost, doubled or out of order.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. The moments differ a little each time.
3 kills of each class (nothing, a part or all of a batch was delivered); with ONCESINK_SOAK=1, 30.
"""

import collections
import concurrent.futures
import itertools
import random
import time

import pytest

from full import SOAK
from job import Job
from kafka import Kafka
from kills import Campaign, assert_counts_agree
from proxy import Proxy
from seed import new_seed
from slow import slow_broker

KILLS, TURNS_SOAK = 3, 10       # of each class in a turn, which ends with a look at the outputs
RATE = 1000                     # records a second
LINE_BYTES_PER_S = 400_000      # what the proxy's kernel has at a kill arrives within the settle wait
ANSWER_S = 0.3                  # of a slow line, to a fetch
TROUBLE_S_MAX = 2
BETWEEN = 2, 4                  # kills, from one trouble to the next


@pytest.fixture(scope="module")
def clusters():
    """Where the inputs are, and where the outputs are."""
    with (Kafka(memory="256m", proxied=True) as paris,
          Kafka(memory="256m", proxied=True, cluster_id="QmVybGluQmVybGluQmVybA") as berlin,
          Proxy([paris, berlin]) as proxy):
        yield paris, berlin, proxy


class Troubles:
    """One after another, each before any comes again."""

    def __init__(self, clusters, client, seed):
        *brokers, self.proxy = clusters
        self.client = client
        self.random = random.Random(seed)
        self.broker = itertools.cycle(self.random.sample(brokers, 2))
        self.counts = collections.Counter()
        self.drawn = []

    def next(self):
        if not self.drawn:
            kinds = [self.broker_dies, self.broker_dies, self.broker_stops, self.broker_stops, self.line_breaks,
                     self.writing_is_slow, self.reading_is_slow]
            self.drawn = self.random.sample(kinds, len(kinds))
        trouble = self.drawn.pop()
        print(time.strftime("%H:%M:%S"), trouble.__name__, flush=True)
        trouble()
        self.counts[trouble.__name__] += 1

    def lasts(self):
        time.sleep(self.random.uniform(0, TROUBLE_S_MAX))

    def broker_dies(self):
        broker = next(self.broker)
        broker.kill()
        self.lasts()
        broker.start()

    def broker_stops(self):
        broker = next(self.broker)
        broker.stop()
        self.lasts()
        broker.start()

    def line_breaks(self):
        for _ in range(self.random.randint(1, 5)):
            self.proxy.cut()
            time.sleep(self.random.uniform(0, 0.3))

    def writing_is_slow(self):
        self.proxy.bytes_per_s = LINE_BYTES_PER_S
        self.proxy.cut()
        self.lasts()
        self.proxy.bytes_per_s = None
        self.proxy.cut()

    def reading_is_slow(self):
        rule = slow_broker(self.proxy, 0, ANSWER_S, client=self.client)
        self.lasts()
        self.proxy.remove(rule)


def kill_in_trouble(killer, troubles, kills):
    """Until there were so many kills of each class."""
    # The brokers end with the thread that started them (kafka.py), so the kills are another thread's.
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        killing = pool.submit(killer.run_classes, kills)
        while not killing.done():
            troubles.next()
            enough = len(killer.found) + troubles.random.randint(*BETWEEN)
            while len(killer.found) < enough and not killing.done():
                concurrent.futures.wait([killing], troubles.random.uniform(0, 1))
        killing.result()


def judge(job):
    """Works off the input first; returns how many records there were."""
    job.service.settings["rate.max.per.partition"] = 0
    assert job.service.run("--until-end", timeout_s=120) == 0, job.service.log_tail()
    count = job.assert_exactly_once()["out"]
    doubled = job.service.rows("SELECT text FROM events WHERE kind = 'double'")
    assert not doubled, [row["text"] for row in doubled]
    assert_counts_agree(job)
    return count


def test_kills_between_two_clusters(clusters, peer, tmp_path):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    paris, berlin, _ = clusters
    topics = peer.at(paris.bootstrap)
    job = Job(topics, tmp_path, "mirror", inputs={"orders": 3}, outputs={"orders": 3}, route="{topic}",
              outputs_at=peer.at(berlin.bootstrap), settings={
                  "bootstrap.servers": paris.proxied_bootstrap, "output.bootstrap.servers": berlin.proxied_bootstrap,
                  "batch.interval.ms": 300})
    killer = Campaign(job, delay_us=300, seed=seed)
    troubles = Troubles(clusters, job.name, seed)
    began = time.monotonic()
    try:
        for turn in range(1, 1 + (TURNS_SOAK if SOAK else 1)):
            job.service.settings["rate.max.per.partition"] = RATE
            feed = topics.begin("feed", topics=job.all_inputs(), count=10**9, rate=RATE, seed=seed + turn)
            kill_in_trouble(killer, troubles, turn * KILLS)
            feed.stop()
            feed.result()
            count = judge(job)
            classes = killer.classes()
            print(f"{len(killer.found)} kills in {time.monotonic() - began:.0f} s, {count} records; {classes};"
                  f" {dict(troubles.counts)}", flush=True)
            assert min(classes[each] for each in ("none", "part", "all")) >= turn * KILLS, f"too few: {killer.found}"
    finally:
        job.close()
