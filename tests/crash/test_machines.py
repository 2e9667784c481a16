"""With ledger.topic, a job outlives its machines (K1 to K17 in protocol/README.md). All runs on three brokers, behind a proxy.

The campaign draws its faults from a seed, which it prints: ONCESINK_SEED=N runs it again. It has 9 faults in CI, 36 with
ONCESINK_FULL=1, and 200 with ONCESINK_SOAK=1. ONCESINK_FAULTS=N sets their number.

The tests of skipped markers fail with a Kafka that has mended KAFKA-20734, as those in test_skipped_markers.py do.
"""

import contextlib
import itertools
import os
import random
import re
import signal
import struct
import threading
import time

import pytest

from ask import partitions
from bad_disk import disk_is, with_bad_disk
from cluster import Cluster
from fleet import SESSION_MS, SQL, Fleet
from full import FULL, SOAK
from proxy import Api, Proxy, alter, cut_after, cut_before, delay, hold, let_pass
from seed import new_seed
from trouble import Trouble, await_true, make_internal_topics
from wire import Error, asked, body_of, errors, fence, is_commit, produced

FAULTS = int(os.environ.get("ONCESINK_FAULTS") or (200 if SOAK else 36 if FULL else 9))
FAULTS_A_TROUBLE = 3    # so many faults of machines fall into one trouble of the brokers
RATE = 200              # records a second
TRIES_MAX = 5           # to meet a restore under way
COMPACTED_SOON = {"segment.ms": 3000, "min.cleanable.dirty.ratio": 0.01}
REFUSED = 77


@pytest.fixture(scope="module")
def cluster(peer):
    with Cluster(proxied=True) as running:
        make_internal_topics(peer.at(running.bootstrap))
        yield running


@pytest.fixture(scope="module")
def topics(cluster, peer):
    return peer.at(cluster.bootstrap)


@pytest.fixture(scope="module")
def proxy(cluster):
    with Proxy(cluster.nodes) as running:
        yield running


@pytest.fixture
def fleet(cluster, topics, proxy, tmp_path, name):
    with contextlib.closing(Fleet(topics, tmp_path, name, cluster.proxied_bootstrap, cluster.skipped_markers)) as made:
        yield made
    proxy.clear()


# ── the campaign ──


class Campaign:
    """Each fault hits the machine that works, and ends when some machine has settled a batch again."""

    def __init__(self, fleet, proxy, trouble, rand):
        self.fleet, self.proxy, self.trouble, self.random = fleet, proxy, trouble, rand
        self.began = time.monotonic()
        self.takeovers_due = 0
        self.versions = [0]     # of the SQL, in the order in which the job has had them
        self.drawn = set()
        self.faults = [self.process_dies, self.machine_dies, self.all_machines_die, self.dies_while_starting,
                       self.dies_while_restoring, self.freezes_for_a_moment, self.freezes_until_replaced,
                       self.freezes_while_starting, self.freezes_while_restoring, self.line_is_cut,
                       self.line_loses_answers, self.line_stands_still, self.disk_goes_bad, self.sql_changes,
                       self.sql_is_rolled_back]
        self.troubles = [trouble.leaders_move, trouble.coordinators_move, trouble.broker_dies, self.calm,
                         *[trouble.broker_stops, self.broker_stands_still] * (FAULTS > len(self.faults))]

    def say(self, what):
        print(f"{time.monotonic() - self.began:6.1f} s, batch {self.fleet.batch} on {self.fleet.worker}: {what}", flush=True)

    def run(self, seed):
        names = [self.fleet.input, self.fleet.output, self.fleet.ledger_topic]
        faults, troubles = self.draw(self.faults), self.draw(self.troubles)
        for first in range(0, FAULTS, FAULTS_A_TROUBLE):
            trouble = troubles[first // FAULTS_A_TROUBLE]
            self.say(f"brokers: {trouble.__name__}")
            self.random.seed(f"{seed}/brokers/{first}")
            with trouble(names):
                for number in range(first, min(first + FAULTS_A_TROUBLE, FAULTS)):
                    # What a fault draws doesn't depend on how often the one before it has drawn.
                    self.random.seed(f"{seed}/{number}")
                    self.pause(0.3)
                    worker = self.fleet.await_work()
                    self.pause(0.1)
                    self.say(faults[number].__name__)
                    self.drawn.add(faults[number])
                    faults[number](worker)
                    self.proxy.clear()      # it remembers each request
        self.fleet.await_work()

    def draw(self, choices):
        """Each comes once before any comes again."""
        return [each for _ in range(FAULTS) for each in self.random.sample(choices, len(choices))]

    def pause(self, longest_s):
        self.fleet.sleep(self.random.uniform(0, longest_s))

    def await_takeover(self, machine):
        """`machine` is out of order. The others may have replaced it before, if it was silent for a session."""
        self.takeovers_due += 1
        self.fleet.await_work(but=machine)

    # brokers

    @contextlib.contextmanager
    def calm(self, names):
        yield

    @contextlib.contextmanager
    def broker_stands_still(self, names):
        """Now and then for longer than its session. A client may wait for it, so it wakes up by itself."""
        self.trouble.await_in_sync(names)
        node = self.random.choice(self.trouble.cluster.nodes)
        node.pause()
        waking = threading.Timer(self.random.uniform(1, 6), node.resume)
        waking.start()
        try:
            yield
        finally:
            waking.join()

    # deaths

    def process_dies(self, worker):
        """Its disk stays, and is outdated if a standby comes first."""
        worker.kill()
        self.pause(2 * SESSION_MS / 1000)
        worker.start()

    def machine_dies(self, worker):
        worker.kill()
        worker.lose_disk()
        self.await_takeover(worker)
        worker.start()

    def all_machines_die(self, _):
        for machine in self.fleet.machines:
            machine.kill()
            machine.lose_disk()
        for machine in self.fleet.machines:
            machine.start()

    def dies_while_starting(self, worker):
        for _ in range(3):
            worker.kill()
            worker.start()
            self.pause(0.6)
        worker.kill()
        if self.random.random() < 0.5:
            worker.lose_disk()
        worker.start()

    def stop_a_restore(self):
        """Returns a machine that has fenced the others, and stands still with half a ledger."""
        for _ in range(TRIES_MAX):
            self.all_machines_die(None)
            before = self.fleet.batch
            self.fleet.until("a restore", lambda: self.fleet.batch > before + 1 or any(
                machine.is_restoring() for machine in self.fleet.machines))
            for machine in filter(lambda each: each.is_restoring(), self.fleet.machines):
                machine.signal(signal.SIGSTOP)
                if machine.is_restoring():
                    self.fleet.counts["restores that were hit"] += 1
                    return machine
                machine.signal(signal.SIGCONT)
        raise AssertionError(f"no restore was met{self.fleet.told()}")

    def dies_while_restoring(self, _):
        machine = self.stop_a_restore()
        machine.kill()
        machine.start()

    # freezes

    def wake(self, machine):
        self.pause(0.5)
        machine.signal(signal.SIGCONT)

    def freezes_for_a_moment(self, worker):
        """It wakes up at about the time when a standby takes over."""
        worker.signal(signal.SIGSTOP)
        self.fleet.sleep(SESSION_MS / 1000)
        self.wake(worker)

    def freezes_until_replaced(self, worker):
        worker.signal(signal.SIGSTOP)
        self.await_takeover(worker)
        self.wake(worker)

    def freezes_while_starting(self, worker):
        worker.kill()
        worker.start()
        self.pause(0.6)
        self.freezes_until_replaced(worker)

    def freezes_while_restoring(self, _):
        machine = self.stop_a_restore()
        self.fleet.await_work(but=machine)
        self.wake(machine)

    # disks

    def disk_goes_bad(self, worker):
        """A service manager may restart the process meanwhile."""
        with disk_is(worker, self.random.choice(["full", "stalled"])):
            if self.random.random() < 0.5:
                self.pause(1)
                worker.kill()
                worker.start()
            self.await_takeover(worker)
            self.pause(0.5)

    # lines

    def break_line(self, worker, act):
        """Connections can still be opened: only their first request passes."""
        rule = self.proxy.add(act, client=worker.name, times=None, when=lambda request: request.api != Api.API_VERSIONS)
        self.await_takeover(worker)
        self.pause(0.5)
        self.proxy.remove(rule)
        assert rule.hits

    def line_is_cut(self, worker):
        self.break_line(worker, cut_before())

    def line_loses_answers(self, worker):
        """Brokers still hear the machine. So it may stay the owner, and the line is mended after a while."""
        rule = self.proxy.add(cut_after(), client=worker.name, times=None, chance=0.3, seed=self.random.getrandbits(32))
        self.fleet.sleep(1)
        self.pause(1)
        self.proxy.remove(rule)
        self.fleet.counts["lost answers"] += len(rule.hits)

    def line_stands_still(self, worker):
        """Its requests arrive after the takeover."""
        gate = threading.Event()
        self.break_line(worker, delay(gate=gate))
        gate.set()

    # other SQL

    def restart_with(self, machine, settings):
        machine.kill()
        machine.settings.update(settings)
        machine.start()

    def change_one(self, machine, settings, version):
        """The others keep their settings. When the job has gone on with the new ones, that machine dies."""
        self.restart_with(machine, settings)
        while (worker := self.fleet.await_work()) is not machine:
            self.machine_dies(worker)
        self.fleet.await_work()     # the first batch may have been staged before
        self.versions.append(version)
        machine.kill()
        machine.lose_disk()
        others = [each for each in self.fleet.machines if each is not machine]
        self.fleet.until("the others refuse", lambda: all("won't run the job" in each.log() for each in others))
        machine.start()
        assert self.fleet.await_work() is machine
        return others

    def change_others(self, others, settings):
        self.fleet.settings.update(settings)
        for machine in others:
            self.restart_with(machine, settings)

    def new_sql(self):
        """Its tokens begin with its version."""
        version = max(self.versions) + 1
        path = self.fleet.folder / f"job{version}.sql"
        path.write_text(SQL.replace("hex(", f"'{version}-' || hex("))
        return {"pipeline.sql": path}, version

    def sql_changes(self, worker):
        settings, version = self.new_sql()
        self.change_others(self.change_one(worker, settings, version), settings)

    def sql_is_rolled_back(self, worker):
        before = self.versions[-1]
        old = self.change_one(worker, *self.new_sql())[0]
        settings = {"pipeline.sql": old.settings["pipeline.sql"], "job.revision": re.search(r"job\.revision = (\S+)", old.log())[1]}
        self.change_others(self.change_one(old, settings, before), settings)

    def assert_versions(self, machine):
        """No record has gone through SQL that was replaced."""
        found = [int(token.rpartition("-")[0] or 0) for token, in machine.rows("SELECT token FROM tickets ORDER BY rowid")]
        assert [version for version, _ in itertools.groupby(found)] == self.versions


def test_machines_die_freeze_and_lose_their_lines_and_each_record_has_its_effect_once(cluster, topics, proxy, fleet):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    rand = random.Random(seed)
    campaign = Campaign(fleet, proxy, Trouble(cluster, topics, rand), rand)
    fleet.settings["max.poll.interval.ms"] = 2 * SESSION_MS
    feed = fleet.begin_feed(10**9, rate=RATE)
    try:
        for _ in range(rand.choice([2, 3])):
            with_bad_disk(fleet.add()).start()
        fleet.await_work()
        topics("alter_configs", topic=fleet.ledger_topic, configs=COMPACTED_SOON)
        campaign.run(seed)
    except AssertionError:
        fleet.keep_evidence()
        raise
    finally:
        feed.stop()
        skipped = [line for line in cluster.skipped_markers().splitlines() if f"{fleet.name}-" in line]
        print(f"{len(fleet.machines)} machines, {fleet.batch} batches, {len(skipped)} skipped markers, {dict(fleet.counts)}",
              *skipped, sep="\n")
    feed.result()
    counts = fleet.counts.copy()
    print(f"{fleet.assert_exact()} records")
    assert counts["takeovers"] >= max(campaign.takeovers_due * 2 // 3, FAULTS // 4), "this run has proved too little"
    campaign.assert_versions(fleet.machines[-1])
    signs = {campaign.machine_dies: "restores", campaign.dies_while_restoring: "restores that were hit",
             campaign.freezes_until_replaced: "exits with 75", campaign.line_loses_answers: "lost answers"}
    assert all(counts[what] for fault, what in signs.items() if fault in campaign.drawn), counts


# ── lost answers and late requests (K8, the last writer) ──


def ledger_rule(proxy, fleet, machine, act, api, when=lambda: True, **how):
    """For the requests of the ledger's transactions. Those of each api begin with the transactional id."""
    return proxy.add(act, api=api, client=machine.name, **how,
                     when=lambda request: body_of(request).text() == fleet.ledger_topic and when())


def assert_new_producer(fleet, machine, pages):
    """`pages`: a rule that has seen the ledger's Produce requests, from before the trouble until now."""
    first, last = produced(pages.hits[0]), produced(pages.hits[-1])
    assert (last["producer"], last["epoch"]) > (first["producer"], first["epoch"])
    assert "replacing its producer" in machine.log(), fleet.told()
    assert not fleet.counts["exits with 75"], fleet.told()


def begin_work(fleet):
    machine = fleet.add().start()
    fleet.feed(100)
    fleet.await_output(100)
    return machine


def work_on(fleet, first, batches=2):
    for number in range(1, batches + 1):
        fleet.feed(100)
        fleet.await_output(first + 100 * number)


@pytest.mark.parametrize("api", [Api.PRODUCE, Api.END_TXN], ids=lambda api: api.name)
def test_a_lost_answer_of_the_ledgers_topic_leads_to_a_new_producer(proxy, fleet, api):
    machine = begin_work(fleet)
    lost = ledger_rule(proxy, fleet, machine, cut_after(), api, nth=2)
    pages = ledger_rule(proxy, fleet, machine, let_pass(), Api.PRODUCE, times=None)
    work_on(fleet, 100, batches=4)
    assert errors(lost.hits[0], lost.hits[0].answer) == {0}
    assert_new_producer(fleet, machine, pages)
    assert fleet.assert_exact() == 500


def test_a_late_marker_of_the_last_commit_is_no_lost_end(proxy, fleet):
    """Brokers answer a commit before they write its marker. When the job looks who wrote last, the proxy shows it that moment."""
    def asks_for_stable(request):
        """No replica, read_committed; the latest offset, and three empty lists of tags."""
        return (body_of(request).take(5) == struct.pack(">ib", -1, 1) and request.body.endswith(struct.pack(">q3x", -1))
                and asked(request) == [(fleet.ledger_topic, [0])])

    def before_the_head(answer):
        """The leader's epoch and the tags follow the offset."""
        return answer[:-15] + struct.pack(">q", struct.unpack(">q", answer[-15:-7])[0] - 2) + answer[-7:]

    machine = begin_work(fleet)
    lost = ledger_rule(proxy, fleet, machine, cut_after(), Api.END_TXN, nth=2)
    late = proxy.add(alter(before_the_head), api=Api.LIST_OFFSETS, client=machine.name, times=5,    # the watch asks, too
                     when=lambda request: lost.hits and asks_for_stable(request))
    pages = ledger_rule(proxy, fleet, machine, let_pass(), Api.PRODUCE, times=None)
    work_on(fleet, 100, batches=4)
    assert_new_producer(fleet, machine, pages)
    assert len(late.hits) == 5


def test_a_late_commit_of_the_ledgers_topic_is_refused(proxy, fleet):
    """librdkafka repeats the EndTxn that the proxy keeps. The first copy comes when a later sync has sent its pages."""
    machine = begin_work(fleet)
    late = ledger_rule(proxy, fleet, machine, hold(), Api.END_TXN, nth=2)
    pages = ledger_rule(proxy, fleet, machine, let_pass(), Api.PRODUCE, times=None)
    work_on(fleet, 100, batches=3)
    held, gate = late.await_held(), threading.Event()
    assert is_commit(held.request)
    commit = ledger_rule(proxy, fleet, machine, delay(gate=gate), Api.END_TXN)
    fleet.feed(100)
    commit.await_hits()
    assert errors(held.request, held.release()) in ({Error.PRODUCER_FENCED}, {Error.INVALID_PRODUCER_EPOCH})
    assert is_open(fleet)
    gate.set()
    fleet.await_output(500)
    assert_new_producer(fleet, machine, pages)
    assert fleet.assert_exact() == 500


def is_open(fleet):
    """Has the ledger's topic records without a marker?"""
    ends, = fleet.ends(fleet.ledger_topic).values()
    return ends["stable"] < ends["high"]


# ── skipped markers (K9, the lost topic) ──

FIRST, MORE = 100, 1500     # records before the sync whose marker is skipped, and in it
TOKEN_BYTES = 32


class Skip:
    """A job whose ledger's topic has one replica, on the broker `number`. That broker is away when the transaction ends
    that has the second batch's tokens. The steps are called in the order of this class."""

    def __init__(self, fleet, proxy, number):
        self.fleet, self.proxy = fleet, proxy
        self.gate, self.halted = threading.Event(), None
        # Small requests, so that a sync needs several. The cluster chooses the broker.
        topic = {"partitions": 1, "replicas": 1,
                 "configs": {"cleanup.policy": "compact", "min.insync.replicas": 1, "max.message.bytes": 30_000}}
        for turn in range(100):
            name = fleet.ledger_topic = fleet.settings["ledger.topic"] = f"{fleet.name}-ledger{turn}"
            fleet.topics("create_topics", topics={name: topic})
            if fleet.topics("leaders", topics=[name])[name]["0"]["leader"] == number:
                break
        self.machine = fleet.add().start()
        fleet.feed(FIRST)

    def rule(self, act, api, **how):
        return ledger_rule(self.proxy, self.fleet, self.machine, act, api, **how)

    def block(self, api, **how):
        """These requests never arrive."""
        return self.rule(delay(gate=threading.Event()), api, times=None, **how)

    def begin_sync(self):
        self.fleet.await_output(FIRST)
        self.machine.signal(signal.SIGSTOP)     # one batch takes all of it
        self.fleet.feed(MORE)
        rule = self.halt(lambda: sum(request.size for request in pages.hits) > TOKEN_BYTES * MORE)
        pages = self.rule(let_pass(), Api.PRODUCE, times=None)
        self.machine.signal(signal.SIGCONT)
        rule.await_hits()
        self.machine.signal(signal.SIGSTOP)     # or it would give the sync up, when it finds no leader
        self.halted = rule.hits[0]
        assert is_open(self.fleet)

    def halt(self, has_tokens):
        """The rule at which the sync stops. The syncs before it are small."""
        return self.rule(delay(gate=self.gate), Api.END_TXN, when=has_tokens)

    def end_without_leader(self, nodes):
        """`nodes`: the other brokers."""
        raise NotImplementedError

    def with_leader(self):
        pass


class SkippedAbort(Skip):
    """The process dies before its commit. The coordinator aborts when the next process fences."""

    def end_without_leader(self, nodes):
        self.machine.kill()
        for node in nodes:
            with contextlib.suppress(AssertionError):   # it isn't the coordinator
                fence(node.bootstrap, self.fleet.ledger_topic)


class SkippedAbortOfHalfASync(SkippedAbort):
    def halt(self, has_tokens):
        return self.block(Api.PRODUCE, when=has_tokens)


class SkippedCommit(Skip):
    """The process lives on, and its next commit makes up for the marker."""

    def end_without_leader(self, nodes):
        self.gate.set()
        await_true("the commit is answered", lambda: self.halted.answer)
        assert errors(self.halted, self.halted.answer) == {0}

    def with_leader(self):
        self.machine.signal(signal.SIGCONT)
        work_on(self.fleet, FIRST + MORE, batches=1)
        self.machine.kill()


class SkippedCommitAndDeath(SkippedCommit):
    """The next marker is that of the next process's first commit."""

    def with_leader(self):
        self.machine.kill()


class SkippedCommitAndAbort(SkippedCommit):
    """The process dies in its next sync. That one's abort takes the sync before it along. The output may have its tokens."""

    def with_leader(self):
        commit = self.block(Api.END_TXN)
        self.machine.signal(signal.SIGCONT)
        self.fleet.feed(100)
        commit.await_hits()
        self.machine.kill()


# The exit codes that the next machine may have.
SKIPS = {SkippedAbort: (0,), SkippedAbortOfHalfASync: (REFUSED,), SkippedCommit: (0,), SkippedCommitAndDeath: (0,),
         SkippedCommitAndAbort: (0, REFUSED)}


@pytest.fixture(scope="module")
def skips(cluster, topics, proxy, tmp_path_factory):
    """One job of each kind, since a broker takes long to start."""
    folder, number = tmp_path_factory.mktemp("skips"), 1
    trouble = Trouble(cluster, topics, random.Random(1))
    with contextlib.ExitStack() as stack:
        fleets = [stack.enter_context(contextlib.closing(Fleet(
            topics, folder, kind.__name__, cluster.proxied_bootstrap, cluster.skipped_markers,
            {"producer.transaction.timeout.ms": 120_000}))) for kind in SKIPS]
        made = {kind: kind(fleet, proxy, number) for kind, fleet in zip(SKIPS, fleets)}
        others = [topic for fleet in fleets for topic in (fleet.input, fleet.output)]
        trouble.await_in_sync(others)
        trouble.free_of_leaders(others, number)
        for skip in made.values():
            skip.begin_sync()
        ledgers = [fleet.ledger_topic for fleet in fleets]
        trouble.node(number).kill()
        try:
            await_true("the ledgers' topics have no leader", lambda: all(
                partition.leader < 0 for node in cluster.nodes[1:] for partition in partitions(node.port, ledgers).values()))
            for skip in made.values():
                skip.end_without_leader(cluster.nodes[1:])
            await_true("the markers are skipped", lambda: all(f"{name}-0" in cluster.skipped_markers() for name in ledgers))
        finally:
            trouble.node(number).start()
        trouble.await_in_sync(ledgers)
        for skip in made.values():
            assert is_open(skip.fleet)
            skip.with_leader()
        proxy.clear()
        yield made


@pytest.mark.parametrize("kind", SKIPS, ids=lambda kind: kind.__name__)
def test_a_skipped_marker_of_the_ledgers_topic_never_gives_a_wrong_ledger(skips, kind):
    """A new machine goes on, or refuses before it sends anything. Then the disk that ran the job last mends the topic."""
    fleet = skips[kind].fleet
    fleet.feed(100)
    before = fleet.in_output()
    new = fleet.add()
    if fleet.run(new, ends=SKIPS[kind]) == REFUSED:
        refusal = new.last_lines().splitlines()[-1]
        print(refusal)
        assert " error: " in refusal and "ledger" in refusal, fleet.told()
        assert fleet.in_output() == before
        fleet.run(skips[kind].machine)
    fleet.assert_exact()
