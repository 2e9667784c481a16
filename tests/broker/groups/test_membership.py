"""The members of a shared job's group: who has which partition, and what becomes of their commits."""

import queue
import signal
import struct
import subprocess
import threading
import time

import pytest

from proxy import Api, alter, hold
from service import SLOWNESS, program
from wire import Error

PARTITIONS = 4
SESSION_S = 5
PATIENCE_S = 120 * SLOWNESS
STANDS_STILL_S = 1


class Member:
    """tests/broker/groups/membership.c as a process. What it says is taken line by line."""

    def __init__(self, bootstrap, topic, instance, log):
        self.process = subprocess.Popen(
            [program("tests/broker/membership"), instance, f"bootstrap.servers={bootstrap}",
             f"job.name={topic}", f"input.topics={topic}", "output.topic=out-{topic}", "group.id=" + topic,
             f"session.timeout.ms={SESSION_S * 1000}", "heartbeat.interval.ms=200", "max.poll.interval.ms=30000",
             "batch.interval.ms=1000"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log.open("ab"), text=True, bufsize=1)
        self._lines = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            self._lines.put(line.strip())

    def say(self, line):
        self.process.stdin.write(line + "\n")

    def hear(self, timeout_s=PATIENCE_S):
        """The next line: its first word, and the rest, which is a set of numbers for partitions."""
        word, _, rest = self._lines.get(timeout=timeout_s).partition(" ")
        return word, {int(each) for each in rest.split()} if word in ("given", "asked_back", "lost") else rest

    def take(self):
        """Is given partitions, and accepts them."""
        word, partitions = self.hear()
        assert word == "given"
        self.say("accept")
        return partitions

    def is_silent(self, seconds):
        try:
            line = self._lines.get(timeout=seconds)
        except queue.Empty:
            return True
        raise AssertionError(line)

    def end(self):
        """In order."""
        self.process.stdin.close()
        return self.process.wait(PATIENCE_S)


@pytest.fixture
def join(proxied, peer, name, tmp_path):
    """Makes members of one group, whose topic has PARTITIONS partitions."""
    kafka = proxied[0]
    peer.at(kafka.bootstrap)("create_topics", topics={name: {"partitions": PARTITIONS}})
    members = []

    def make(instance):
        log = tmp_path / f"{len(members)}-{instance}.log"
        members.append(Member(kafka.proxied_bootstrap, name, instance, log))
        return members[-1]
    yield make
    for member in members:
        member.process.kill()
        member.process.wait()


def share(join):
    """Two members, with two partitions each."""
    first = join("first")
    assert first.take() == {0, 1, 2, 3}
    second = join("second")
    word, moving = first.hear()
    assert word == "asked_back" and len(moving) == 2
    # They stay with the first until it accepts that.
    assert second.is_silent(STANDS_STILL_S)
    first.say(f"commit {min(moving)} 7")
    assert first.hear()[0] == "written"
    first.say("accept")
    assert second.take() == moving
    return first, second, moving


def test_partitions_move_when_a_member_is_dead_and_not_when_it_is_back_soon(join):
    first, second, moving = share(join)

    assert second.end() == 0
    second = join("second")
    assert second.take() == moving
    assert first.is_silent(1.5 * SESSION_S)

    second.process.kill()
    killed_s = time.monotonic()
    assert first.take() == moving
    assert time.monotonic() - killed_s > SESSION_S / 2


def test_partitions_that_are_added_are_shared_out(join, proxied, peer, name):
    first, second, moving = share(join)
    peer.at(proxied[0].bootstrap)("add_partitions", topic=name, count=2 * PARTITIONS)
    new = first.take() | second.take()
    assert new == set(range(PARTITIONS, 2 * PARTITIONS))


def test_a_member_that_was_away_for_too_long_has_lost_its_partitions(join):
    first, second, moving = share(join)
    second.process.send_signal(signal.SIGSTOP)
    assert first.take() == moving
    second.say(f"commit {min(moving)} 9")
    second.process.send_signal(signal.SIGCONT)
    # It may hear of the loss before it commits.
    assert {second.hear()[0], second.hear()[0]} == {"refused", "lost"}
    second.say("accept")
    word, back = first.hear()
    assert word == "asked_back"
    first.say("accept")
    assert second.take() == back


def test_a_living_member_can_commit_while_the_group_waits_for_a_dead_one(join):
    """tools/librdkafka/commit-beside-join.patch"""
    first, second, moving = share(join)
    second.process.kill()
    killed_s = time.monotonic()
    join("third")
    time.sleep(SESSION_S / 2)       # meanwhile the first one joins again, which isn't answered yet
    first.say(f"commit {min(set(range(PARTITIONS)) - moving)} 7")
    assert first.hear()[0] == "written"
    assert time.monotonic() - killed_s < 0.95 * SESSION_S


def test_a_commit_that_the_broker_refuses_is_told_from_one_that_may_have_been_written(join, proxied, name):
    member = join("one")
    everything = member.take()
    for code, answer in ((Error.ILLEGAL_GENERATION, "refused"), (Error.COORDINATOR_NOT_AVAILABLE, "unclear")):
        rule = proxied[1].add(alter(lambda body, code=code: body[:-5] + struct.pack(">h", code) + body[-3:]),
                              api=Api.OFFSET_COMMIT, client=name, times=None)
        member.say("commit 0 5")
        assert member.hear()[0] == answer
        proxied[1].remove(rule)
        if answer == "refused":
            assert member.hear() == ("lost", everything)
            # librdkafka joins anew by itself, with the same member id: Kafka would take the commit.
            time.sleep(STANDS_STILL_S)
            member.say("commit 0 6")
            assert member.hear()[0] == "refused"
            member.say("accept")
        else:
            member.say("rejoin")
        assert member.take() == everything


def test_a_late_copy_of_our_own_joining_ends_nobody(join, proxied, name):
    rule = proxied[1].add(hold(), api=Api.JOIN_GROUP, client=name)
    member = join("one")
    everything = member.take()
    rule.await_held().release()
    assert member.hear() == ("lost", everything)
    member.say("accept")
    assert member.take() == everything
    member.say("commit 0 1")
    assert member.hear()[0] == "written"


def test_a_session_that_ends_while_the_member_is_busy_is_no_sign_of_a_copy(join, proxied, name):
    """As in a restart of the coordinator: it keeps the member, but no heartbeat succeeds."""
    member = join("one")
    everything = member.take()
    for _ in range(2):
        fenced = threading.Event()

        def fail(body, fenced=fenced):
            if struct.unpack(">h", body[-2:]) == (Error.FENCED_INSTANCE_ID,):
                fenced.set()
                return body
            return body[:-2] + struct.pack(">h", Error.COORDINATOR_LOAD_IN_PROGRESS)
        member.say("busy")
        assert member.hear()[0] == "busy"
        rule = proxied[1].add(alter(fail), api=Api.HEARTBEAT, client=name, times=None)
        assert fenced.wait(PATIENCE_S)
        proxied[1].remove(rule)
        time.sleep(0.5)     # the answer arrives
        member.say("")
        assert member.hear() == ("lost", everything)
        member.say("accept")
        assert member.take() == everything


def test_a_copy_of_a_member_ends_the_older_one(join):
    older = join("same")
    everything = older.take()
    copy = join("same")
    assert copy.take() == everything
    for member in older, copy:      # each thinks first that a request of its own came late
        assert member.hear() == ("lost", everything)
        member.say("accept")
        assert member.take() == everything
    word, reason = older.hear()
    assert word == "ended" and "twice within a minute" in reason
    assert older.process.wait(PATIENCE_S) == 75     # the job looks at the marks for more
    copy.say("commit 0 1")
    assert copy.hear()[0] == "written"


def test_a_late_copy_of_a_commit_is_refused_when_the_member_has_joined_anew(join, proxied, name):
    rule = proxied[1].add(hold(), api=Api.OFFSET_COMMIT, client=name)
    member = join("one")
    everything = member.take()
    member.say("commit 0 5")
    assert member.hear()[0] == "unclear"
    member.say("rejoin")
    assert member.take() == everything
    code, = struct.unpack(">h", rule.await_held().release()[-5:-3])
    assert code == Error.FENCED_INSTANCE_ID
    member.say("commit 0 6")
    assert member.hear()[0] == "written"
