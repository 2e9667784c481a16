"""Kills and broken lines hold Produce requests back, on three brokers whose leaders move. Each request reaches its
partition's leader later: just before its successor, just after it, or after a random time (support/late.py).

The jobs are idempotent, and have no settle wait. Each record must arrive once and in order, and no job may stop.

The faults are drawn from a seed, which is printed: ONCESINK_SEED=N draws them again. CI has 18 faults, and delays
of up to 3 s. ONCESINK_FULL=1 has 300, and delays of up to a minute. ONCESINK_FAULTS=N sets their number.
ONCESINK_KAFKA=2.8.2 takes another version of Kafka (support/other_kafka.py).
"""

import collections
import concurrent.futures
import functools
import math
import os
import random
import threading
import time

import pytest

from cluster import Cluster, Node
from full import FULL
from late import AFTER, BEFORE, REPEATED, WRITTEN, DeadLetters, Merged, Mirror, Sql
from other_kafka import BROKERS
from proxy import Proxy
from seed import new_seed
from trouble import Trouble, make_internal_topics

FAULTS = int(os.environ.get("ONCESINK_FAULTS") or (300 if FULL else 18))
VERSION = os.environ.get("ONCESINK_KAFKA")
DELAY_S_MAX = 60 if FULL else 3
MOVE_S_MAX = 2      # until the next job's outputs get other leaders
BROKEN_S_MAX = 0.5
BURST = 12
AGAIN = 0.3     # how often the next fault hits a job that still recovers
JOBS = [(Mirror, False), (Mirror, True), (Merged, False), (Merged, True), (Sql, False), (DeadLetters, False)]


class Campaign:
    """Each job has a thread for its faults. One more thread moves the leaders, and one releases requests."""

    def __init__(self, cluster, proxy, topics, folder, seed):
        self.seed = seed
        self.trouble = Trouble(cluster, topics, random.Random(seed))
        self.jobs = [kind(topics, folder, f"{kind.__name__.lower()}-{'one' if single else 'many'}", proxy,
                          cluster.nodes, single, {"recovery.settle.ms": 0}) for kind, single in JOBS]
        self.faults = []
        self.moves = 0
        self.over = threading.Event()

    def run(self):
        with concurrent.futures.ThreadPoolExecutor(len(self.jobs) + 2) as pool:
            background = [pool.submit(self.move_leaders), pool.submit(self.release_due)]
            try:
                for done in concurrent.futures.as_completed([pool.submit(self.live, job) for job in self.jobs]):
                    done.result()
            finally:
                self.over.set()
            for each in background:
                each.result()

    def move_leaders(self):
        draw = self.trouble.random
        while not self.over.wait(draw.uniform(0, MOVE_S_MAX)):
            self.moves += self.trouble.move_leaders(draw.choice(self.jobs).outputs)

    def release_due(self):
        while not self.over.wait(0.02):
            for job in self.jobs:
                job.line.release_due()

    def live(self, job):
        """The first fault hits the job's first batch."""
        count = math.ceil(FAULTS / len(self.jobs))
        for number in range(count):
            if self.over.is_set():
                return
            self.fault(job, random.Random(f"{self.seed}/{job.name}/{number}"), is_kill=number % 3 != 1)
        while any(isinstance(late.moment, float) for late in job.line.kept) and not self.over.wait(1):
            job.feed(BURST)     # the last requests, too, meet a job at work
        job.await_true("all is settled", job.is_settled)
        job.line.release_all()
        job.await_true("all requests have arrived", lambda: all(late.outcome for late in job.line.released))
        job.feed(BURST)
        job.await_true("all is settled", job.is_settled)
        job.service.stop()

    def fault(self, job, draw, is_kill):
        again = draw.random() < AGAIN
        passes, broken_s = draw.randint(0, 4), draw.uniform(0, BROKEN_S_MAX)
        if job.service.process and not again:
            job.await_true("all is settled", job.is_settled)
        job.line.hold(0 if again else passes, cut=not is_kill)
        job.feed(BURST)
        if not job.service.process:
            job.service.start()

        def is_held():
            if job.is_settled():
                job.feed(BURST)
            return job.line.has_held()

        def moment():
            # Half of the delays are short, so that they end during the recovery.
            return draw.choice([BEFORE, AFTER, draw.uniform(0, 0.5), draw.uniform(0, DELAY_S_MAX)])

        job.await_true("a request is held", is_held)
        time.sleep(broken_s / 10 if is_kill else broken_s)
        if is_kill:
            job.kill(moment)
            job.service.start(ready=False)
        else:
            job.line.resume(moment)
        self.faults.append("kills" if is_kill else "broken lines")


@pytest.fixture
def cluster(peer):
    with Cluster(proxied=True, node=functools.partial(BROKERS[VERSION], VERSION) if VERSION else Node) as running:
        make_internal_topics(peer.at(running.bootstrap))
        yield running


def test_late_requests_lose_and_duplicate_nothing(cluster, peer, tmp_path):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}; the logs are in {tmp_path}", flush=True)
    with Proxy(cluster.nodes) as proxy:
        campaign = Campaign(cluster, proxy, peer.at(cluster.bootstrap), tmp_path, seed)
        try:
            campaign.run()
        finally:
            for job in campaign.jobs:
                job.service.close()
    held = [late for job in campaign.jobs for late in job.line.released]
    outcomes = collections.Counter(late.outcome for late in held)
    moments = collections.Counter(late.moment if late.moment in (BEFORE, AFTER) else "by time" for late in held)
    refused = len(held) - outcomes[WRITTEN] - outcomes[REPEATED]
    print(f"{dict(collections.Counter(campaign.faults))}, {campaign.moves} leader moves\n"
          f"{len(held)} requests held, for up to {max(late.delay_s for late in held):.1f} s: {dict(moments)}\n"
          f"the brokers refused {refused}: {dict(outcomes)}")
    wrong = []
    for job in campaign.jobs:
        try:
            job.assert_exact()
        except AssertionError as fault:
            wrong.append(f"{job.name}: {fault}")
    assert not wrong, "\n\n".join(wrong)
    assert campaign.moves and len(moments) == 3 and outcomes[WRITTEN] and outcomes[WRITTEN] < len(held), (
        "this run has proved too little")
