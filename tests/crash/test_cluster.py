"""Three brokers in trouble: followers stand still, leaders and coordinators move, brokers die, stop or stand
still, an unclean election takes acknowledged records away; and the jobs are killed in the middle of it.

Nothing is lost, doubled or out of order. Only where the cluster itself lost records the job may stop, with
exit 77 and the output's name; then a new job takes its place.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. Of each delivery mode two jobs run, a
firm one and a frail one, each with old or young records (cluster_job.py). CI: 8 kills in each mode.
ONCESINK_SOAK=1: 300.
"""

import collections
import random
import signal
import time

import pytest

from ask import log_ends, partitions
from cluster import Cluster
from cluster_job import SETTLE_MS, Life
from full import SOAK, in_full_size
from job import MODES, Job
from seed import new_seed
from trouble import MOMENTS, Trouble, await_true, make_internal_topics

KILLS, KILLS_SOAK = 8, 300     # in each mode
LIFE_ROUNDS_MAX = 20
MORE_ROUNDS_MAX = 10            # when something hasn't happened yet that must
AGAIN = 0.5                     # how often a job is killed again while it recovers


class Storm:
    """Draws a trouble and its kills, round after round."""

    def __init__(self, cluster, topics, folder, seed):
        self.topics, self.folder, self.seed = topics, folder, seed
        self.random = random.Random(seed)
        self.trouble = Trouble(cluster, topics, self.random)
        self.began = time.monotonic()
        self.kills = collections.Counter()      # by mode
        self.classes = collections.Counter()    # of kills, troubles and ends of jobs
        self.lives = []
        for mode in MODES:
            self.begin(mode, frail=False)
            self.begin(mode, frail=True)

    def say(self, *words):
        print(f"{time.monotonic() - self.began:6.1f} s", *words, flush=True)

    def run(self, kills, troubles=None):
        troubles = troubles or [
            self.follower_stands_still, self.unclean_election, self.leaders_move, self.coordinators_move,
            self.broker_dies, self.broker_stops, self.broker_stands_still]
        drawn, number, more = [], 0, 0
        while (min(self.kills[mode] for mode in MODES) < kills or number < len(troubles)
               or self.short() and more < MORE_ROUNDS_MAX):
            number += 1
            more += min(self.kills[mode] for mode in MODES) >= kills
            # What a round draws doesn't depend on how often the one before it has drawn.
            self.random.seed(f"{self.seed}/{number}")
            drawn = drawn or self.random.sample(troubles, len(troubles))
            trouble = drawn.pop()
            self.say(trouble.__name__)
            trouble()
            self.classes[trouble.__name__] += 1
            for life in [*self.lives]:
                life.rounds += 1
                if life.rounds == LIFE_ROUNDS_MAX:
                    self.replace(life)
        for life in [*self.lives]:
            self.end(life)

    def short(self):
        """What has happened too seldom: with less, the run proves too little."""
        least = {"in mid-batch": sum(self.kills.values()) / 2}
        if SOAK:
            least |= {"in recovery": 1, "refused": 1, **{f"held back, {mode}": 1 for mode in MODES}}
        return [name for name, count in least.items() if self.classes[name] < count]

    # the jobs

    def begin(self, mode, frail):
        self.lives.append(Life(self.topics, self.folder, mode, frail, old=self.random.random() < 0.5))

    def end(self, life):
        complete = life.judge()
        self.lives.remove(life)
        self.classes["complete" if complete else "refused"] += 1
        self.say(life, "is complete" if complete else "has told what is lost")

    def replace(self, life):
        self.end(life)
        self.begin(life.mode, life.frail)

    def names(self):
        """The jobs' topics, inputs and outputs."""
        return [name for life in self.lives for name in [*life.job.inputs, *life.job.outputs]]

    def feed_more(self):
        """So that a large batch is under way: while a follower stands still, new input can't be read."""
        feeds = [life.feed_more() for life in self.lives]
        for feed in feeds:
            feed.result()

    # kills

    def kill(self, life):
        """In the middle of a batch, if one comes. False when the job had stopped already."""
        life.await_batch()
        time.sleep(self.random.uniform(0, 0.03))
        if not life.goes_on():
            return False
        life.service.kill()
        self.kills[life.mode] += 1
        self.classes["in mid-batch"] += life.service.in_doubt() is not None
        return True

    def kill_some(self):
        """One or both jobs of each mode."""
        chosen = []
        for mode in MODES:
            both = [life for life in self.lives if life.mode == mode]
            chosen += self.random.sample(both, self.random.choice([1, 2]))
        return [life for life in chosen if self.kill(life)]

    def start(self, killed):
        for life in killed:
            life.start()
        if killed and self.random.random() < AGAIN:
            time.sleep(self.random.uniform(0, 3 * SETTLE_MS / 1000))
            life = self.random.choice(killed)
            if self.kill(life):
                self.classes["in recovery"] += 1
                life.start()

    # troubles

    def in_trouble(self, trouble, longest_s):
        """Kills before or during it, and starts during it."""
        before = self.random.random() < 0.5
        killed = self.kill_some() if before else []
        with trouble(self.names()):
            self.start(killed)
            time.sleep(self.random.uniform(0, longest_s))
            if not before:
                self.start(self.kill_some())

    def leaders_move(self):
        self.in_trouble(self.trouble.leaders_move, 1)

    def coordinators_move(self):
        self.in_trouble(self.trouble.coordinators_move, 1)

    def broker_dies(self):
        self.in_trouble(self.trouble.broker_dies, 2)

    def broker_stops(self):
        self.in_trouble(self.trouble.broker_stops, 2)

    def broker_stands_still(self):
        """Now and then for longer than a session: then others lead."""
        self.in_trouble(self.trouble.broker_stands_still, 5)

    def follower_stands_still(self):
        """Long enough for a recovery that doesn't wait for it."""
        with self.trouble.follower_stands_still(self.names(), before=self.feed_more) as witness:
            time.sleep(self.random.uniform(0, 0.5))
            killed = self.kill_some()
            self.start(killed)
            time.sleep(SETTLE_MS / 1000 + self.random.uniform(0.4, 1))
            for life in killed:
                self.classes[f"held back, {life.mode}"] += self.is_held_back(life, witness)

    def is_held_back(self, life, witness):
        """Has the output records that readers don't see yet?"""
        told = partitions(witness.port, list(life.job.outputs))
        ends = [log_ends(self.trouble.node(partition.leader).port, *place)
                for place, partition in told.items()]
        return any(readable < written for readable, written in ends)

    def unclean_election(self):
        frail = [life for life in self.lives if life.frail]
        chosen = self.random.choice(MOMENTS)

        def at(moment):
            for life in frail:
                life.at_risk = moment in ("leaderless", "elected")
            if moment == chosen:
                self.start(self.kill_some())
            if moment in ("together", "alone"):     # they know the leader; it has records alone
                for life in frail:
                    life.await_settled(sum(life.settled().values()) + 1)

        outputs = [name for life in frail for name in life.job.outputs]
        lost = self.trouble.unclean_election(outputs, set(self.names()) - set(outputs), at)
        self.say(f"killed when {chosen}; only the dead leader had",
                 {f"{topic}[{partition}]": len(records) for (topic, partition), records in lost.items()})
        for life in frail:
            life.lost = {place: records for place, records in lost.items()
                         if place[0] in life.job.outputs}
            self.replace(life)


@pytest.fixture(scope="module")
def cluster(peer):
    with Cluster() as running:
        make_internal_topics(peer.at(running.bootstrap))
        yield running


@pytest.fixture
def topics(cluster, peer):
    return peer.at(cluster.bootstrap)


def test_a_cluster_in_trouble_loses_and_doubles_nothing(cluster, topics, tmp_path):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    storm = Storm(cluster, topics, tmp_path, seed)
    try:
        storm.run(KILLS_SOAK if SOAK else KILLS)
    finally:
        for life in storm.lives:
            life.close()
        print(cluster.skipped_markers())
    print(f"kills: {dict(storm.kills)}; classes: {dict(storm.classes)}")
    assert not storm.short(), f"too few {storm.short()}, so this run has proved too little"
    assert storm.classes["refused"] < sum(storm.kills.values()) / 5, "too many kills of jobs that then refused"


@pytest.fixture
def two_jobs(topics, tmp_path, name):
    """Makes one of each mode."""
    jobs = []

    def make(**how):
        for mode, settings in MODES.items():
            jobs.append(Job(topics, tmp_path, f"{name}-{mode}",
                            settings={**settings, "recovery.settle.ms": SETTLE_MS}, **how))
        return (jobs, [name for job in jobs for name in job.inputs],
                [name for job in jobs for name in job.outputs])
    yield make
    for job in jobs:
        job.close()


def test_records_that_a_standing_follower_holds_back_arent_sent_again(cluster, topics, two_jobs):
    """The leader has the killed process's last records, but nobody can read them yet."""
    jobs, inputs, outputs = two_jobs()
    count = 4000

    def begin():
        for job in jobs:
            job.feed(count)
        for job in jobs:
            job.service.start(delay_us=2000)    # so the batch takes 8 s
        for job in jobs:
            await_true("a batch is under way", job.service.in_doubt)

    trouble = Trouble(cluster, topics, random.Random(1))
    with trouble.follower_stands_still(inputs + outputs, before=begin):
        time.sleep(0.5)
        for job in jobs:
            job.service.kill()
            assert job.service.in_doubt(), job.service.log_tail()
            job.service.start()
        time.sleep(4 * SETTLE_MS / 1000)
    for job in jobs:
        job.await_relayed(count)
        job.service.stop()
        job.assert_exactly_once(count)
        assert not job.service.rows("SELECT text FROM events WHERE kind = 'double'")


def test_an_output_with_too_few_replicas_in_sync_is_named(cluster, topics, two_jobs):
    """librdkafka tries again, and tells nobody why."""
    (job, _), inputs, outputs = two_jobs(replicas={"out": 2})
    job.service.start()
    with Trouble(cluster, topics, random.Random(1)).follower_stands_still(inputs + outputs) as witness:
        await_true("a replica is missing", lambda: any(
            len(partition.in_sync) == 1 for partition in partitions(witness.port, outputs[:1]).values()))
        job.feed(300)
        job.service.await_log(f"waiting for brokers .*: output '{outputs[0]}'.* has 1 of its replicas in sync, and its "
                              "min.insync.replicas is 2", 60)
    job.await_relayed(300)


def await_size(job, output, records):
    def is_there():
        return sum(end for (topic, _), end in job.output_ends().items() if topic == output) >= records
    await_true(f"{output} has {records} records", is_there)


@in_full_size
def test_a_partition_without_a_leader_stops_its_topic_only(cluster, topics, two_jobs):
    """Its only replica is on a broker that dies in the middle of a batch."""
    jobs, _, _ = two_jobs(inputs={"weak": 1, "strong": 3}, outputs={"weak_out": 1, "strong_out": 3},
                          route="{topic}_out", replicas={"weak": 1})
    for job in jobs:
        weak, strong = job.inputs
        job.feed(4000)
        leader = topics("leaders", topics=[weak])[weak]["0"]["leader"]
        job.service.start(delay_us=1000)
        await_true("a batch is under way", job.service.in_doubt)
        cluster.nodes[leader - 1].kill()
        try:
            job.service.await_log(f"input '{weak}' is paused, and the others go on", 90)
            job.feed(300, first=4000, topics={strong: [0, 1, 2]})
            await_size(job, f"{strong}_out", 3300)
        finally:
            cluster.nodes[leader - 1].start()
        job.await_relayed(4300)
        job.service.stop()
        job.assert_exactly_once(4300)


def settled(job):
    """What the ledger says of it."""
    return [tuple(row) for query in (
        "SELECT topic, partition, next_offset FROM oncesink_input",
        "SELECT batch, records, outputs, outcome FROM batches WHERE state = 'settled'",
    ) for row in job.service.rows(query)]


def test_an_unclean_election_stops_the_job_until_somebody_decides(cluster, topics, two_jobs):
    """The new leader has nothing of the job, and the next request is larger than what was lost: only the
    offsets of its first records tell."""
    jobs, inputs, outputs = two_jobs(configs={"out": {"min.insync.replicas": 1}}, replicas={"out": 2})
    few, many = 60, 3000
    known = {}

    def at(moment):
        for job in jobs:
            if moment == "together":
                job.feed(few)
            elif moment == "alone":
                job.service.start()
                # A broker that has no producer ids left may be asking the node that stands still.
                job.service.await_log("batch 1 settled", 120)
                known[job] = settled(job)
            elif moment == "elected":
                job.service.signal(signal.SIGSTOP)      # one batch takes all of it
                job.feed(many, first=few)
                job.service.signal(signal.SIGCONT)

    lost = Trouble(cluster, topics, random.Random(1)).unclean_election(outputs, inputs, at)
    for job, source, output in zip(jobs, inputs, outputs):
        (number, gone), = [(number, gone) for (topic, number), gone in lost.items() if topic == output]
        assert len(gone) == few / 3
        assert job.service.wait() == 77, job.service.log_tail()
        for _ in range(2):
            refusal = job.service.log().splitlines()[-1]
            for words in (f"'{output}'[{number}]", "oncesink-recover accept-loss",
                          "oncesink-recover replay"):
                assert words in refusal, refusal
            assert settled(job) == known[job]
            assert job.service.run() == 77, job.service.log_tail()
        result = job.check(lost=gone, settled={source: dict.fromkeys(range(3), few // 3)})
        assert result["clean"] and result["lost"] == len(gone), f"{result}\n{job.service.log_tail()}"
