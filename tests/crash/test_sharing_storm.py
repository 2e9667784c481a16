"""A storm over a shared job: members are killed, stopped and paused, several at a time, and come back at any moment;
the coordinators move to other brokers; and now and then all members are restarted, one after the other.

Each record is there once and in order. After the last fault of a round, every partition goes on in time.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. The moments differ a little each time.
With ONCESINK_SOAK=1 it lasts for an hour with 12 members, or for ONCESINK_MINUTES; else for two minutes with 6.
"""

import collections
import random
import statistics
import threading
import time

from cluster import INTERNAL, Cluster
from full import SOAK, campaign_s
from kafka import LONG_LIVED
from members import HEARTBEAT_S, SESSION_S, Members
from seed import new_seed
from trouble import Trouble, make_internal_topics

MEMBERS = 12 if SOAK else 6
PARTITIONS = 12
MORE_S_MAX = 240                        # if a kind of fault hasn't been drawn yet
RATE = 240                              # records a second, of all input partitions
TAKEOVER_S_MAX = HEARTBEAT_S + 1        # after the end of the dead member's session
RESTART_S_MAX = 2
SILENCE_S_MAX = 60                      # then it is given up
PACE_S = 0.4                            # two of the job's batch intervals
IN_FLIGHT_S = 0.5                       # so long after a fault, readers may see what was committed before it
FAULTS_MAX, BETWEEN_S_MAX = 4, 2        # in a round, and from one to the next
STANDSTILL_S = 0.5
ROUNDS = ["faults"] * 6 + ["restarts"]  # each of these comes before any comes again


class Standstills(threading.Thread):
    """Counts how often the whole machine stood still: timers came far too late."""

    def __init__(self):
        super().__init__(daemon=True)
        self.count = 0
        self.start()

    def run(self):
        while True:
            began = time.monotonic()
            time.sleep(0.02)
            self.count += time.monotonic() - began > STANDSTILL_S


class Storm:
    BACK_S = {"kill": [0.3, 3, 9], "stop": [0.3, 3, 9], "pause": [1, 5, 7, 10]}

    def __init__(self, members, trouble, seed):
        self.members, self.trouble, self.random = members, trouble, random.Random(seed)
        self.away = {}              # number of a member: (how, when it comes back)
        self.began = time.monotonic()
        self.latest = self.began - SESSION_S        # fault
        self.standstills = Standstills()
        self.counts = collections.Counter()
        self.longest_s = collections.Counter()

    def say(self, *words):
        print(f"{time.strftime('%H:%M:%S')} {time.monotonic() - self.began:6.1f} s", *words, flush=True)

    def has_had_all(self):
        return all(self.counts[what] for what in [*self.BACK_S, "move", "restarts"])

    def run(self, duration_s):
        rounds, shaken = [], False
        while time.monotonic() < self.began + duration_s + (0 if self.has_had_all() else MORE_S_MAX):
            rounds = rounds or self.random.sample(ROUNDS, len(ROUNDS))
            standstills = self.standstills.count
            try:
                if shaken:
                    self.settle()
                getattr(self, rounds.pop())()
            except AssertionError:
                if self.standstills.count == standstills:
                    raise
            shaken = self.standstills.count > standstills
            self.counts["rounds"] += not shaken
            if shaken:
                self.say("the machine stood still: this round doesn't count")
        self.await_all_back()

    def slowness(self):
        """2 on a machine where partitions are silent for twice as long as they should when nothing happens."""
        return max(1, statistics.median(self.members.silences(time.monotonic() - 2).values()) / PACE_S)

    def check_silence(self, what, silence_s, sessions, work_s, slowness):
        """So many sessions must end, and members work for so long."""
        self.longest_s[what] = max(self.longest_s[what], round(silence_s, 1))
        limit_s = sessions * SESSION_S + work_s * max(slowness, self.slowness())
        assert silence_s < limit_s, f"{what}: silent for {silence_s:.1f} s, not {limit_s:.1f}\n{self.members.stories()}"

    # members

    def there(self):
        there = [number for number in range(len(self.members.services)) if number not in self.away]
        for number in there:
            assert self.members[number].running(), f"member {number} has ended\n{self.members.stories()}"
        return there

    def pass_time(self, duration_s):
        """Who is due comes back meanwhile."""
        until = time.monotonic() + duration_s
        while (now := time.monotonic()) < until:
            for number, (how, when) in [*self.away.items()]:
                if when <= now:
                    self.bring_back(number, how)
            time.sleep(0.02)

    def bring_back(self, number, how):
        self.say(f"{number} is back")
        del self.away[number]
        if how == "pause":
            self.members.resume(number)
        else:
            self.members[number].start(ready=False)

    def await_all_back(self):
        while self.away:
            self.pass_time(0.1)

    # rounds

    def faults(self):
        """Some, and then time for everybody to hear of them."""
        kinds, slowness = [], self.slowness()
        for _ in range(self.random.randint(1, FAULTS_MAX)):
            self.pass_time(self.random.uniform(0, BETWEEN_S_MAX))
            there = self.there()
            kinds.append(self.random.choice([*self.BACK_S, "move"]) if len(there) > 1 else "move")
            self.strike(kinds[-1], self.random.choice(there))
            before, self.latest = self.latest, time.monotonic()
        # Who dies while the coordinator deals out partitions is taken for alive until a session after that.
        meet = self.latest - before < SESSION_S
        what = "+".join(sorted(set(kinds))) + " soon after another" * (meet and len(kinds) == 1)
        silence_s = 0
        while silence_s < SILENCE_S_MAX and not all(self.members.arrivals(self.latest + IN_FLIGHT_S).values()):
            self.pass_time(0.05)
            silence_s = time.monotonic() - self.latest
        self.say(f"{what}: all go on after {silence_s:.1f} s")
        self.check_silence(what, silence_s, 1 + meet, TAKEOVER_S_MAX, slowness)

    def strike(self, how, number):
        self.counts[how] += 1
        if how == "move":
            self.say("coordinators move")
            self.trouble.move_leaders(INTERNAL)
            return
        back_s = self.random.choice(self.BACK_S[how])
        self.say(f"{how} {number} for {back_s} s")
        if how == "kill":
            self.members[number].kill()
        elif how == "pause":
            self.members.pause(number)
        else:
            self.members[number].await_log(r"\bready\b")     # before that SIGTERM just ends it
            self.members.stop(number)
        self.away[number] = how, time.monotonic() + back_s

    def settle(self):
        """Until everybody has something to do, and nothing moves."""
        self.await_all_back()
        self.members.await_shares(self.there())

    def restarts(self):
        """One after the other. Each is back in time, so nothing moves."""
        self.settle()
        began, slowness = time.monotonic(), self.slowness()
        for number in self.there():
            since = time.monotonic()
            self.members.stop(number)
            self.members.start(number)
            self.members.await_output()
            self.check_silence("restart", max(self.members.silences(since).values()), 0, RESTART_S_MAX, slowness)
        writers = self.members.writers(began)
        self.say(f"restarts: silent for {self.longest_s['restart']} s at most")
        assert all(len(each) == 1 for each in writers.values()), f"{writers}\n{self.members.stories()}"
        self.counts["restarts"] += 1


def test_a_storm(peer, tmp_path, name):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    with Cluster(jvm_options=[LONG_LIVED] if SOAK else []) as cluster:
        topics = peer.at(cluster.bootstrap)
        make_internal_topics(topics)
        members = Members(topics, tmp_path, name, count=MEMBERS, partitions=PARTITIONS)
        try:
            members.feed_on(RATE)
            members.start()
            members.await_output()
            storm = Storm(members, Trouble(cluster, topics, random.Random(seed)), seed)
            storm.run(campaign_s(soak_minutes=60))
            members.finish()
        finally:
            members.close()
    print(f"{members.sent} records; {dict(storm.counts)}; longest silences {dict(storm.longest_s)}; "
          f"standstills {storm.standstills.count}")
    assert storm.has_had_all(), "this run has proved too little"
    assert storm.counts["rounds"] > storm.standstills.count, "the machine stood still too often"
