"""What can happen to a cluster (cluster.py) of three, one thing at a time.

    trouble = Trouble(cluster, peer.at(cluster.bootstrap), random.Random(seed))
    with trouble.follower_stands_still(names):
        job.service.kill()
    lost = trouble.unclean_election(outputs, inputs, at=lambda moment: ...)

Each begins when all replicas of the topics are in sync, and none is away when it ends. So the cluster loses
acknowledged records only where an unclean election is ordered.
"""

import contextlib
import time

from ask import partitions
from cluster import INTERNAL
from peer import PeerError

WAIT_S_MAX = 90
MOVE_S_MAX = 10     # then it is asked for once more
MOMENTS = ["together", "alone", "leaderless", "elected"]


def make_internal_topics(topics):
    """The topics that Kafka makes when they are first needed."""
    warm_up = "warm-up"
    topics("create_topics", topics={warm_up: {"partitions": 1}})
    topics("feed", topics={warm_up: [0]}, count=1, transaction=1)
    topics("alter_group", group=warm_up, offsets={warm_up: {0: 0}})


def await_true(what, holds):
    deadline = time.monotonic() + WAIT_S_MAX
    while not holds():
        assert time.monotonic() < deadline, f"{what}: not within {WAIT_S_MAX} s"
        time.sleep(0.02)


class Trouble:
    def __init__(self, cluster, topics, random):
        self.cluster, self.topics, self.random = cluster, topics, random

    def node(self, number):
        return self.cluster.nodes[number - 1]

    def await_in_sync(self, names):
        def all_in_sync():
            return all(partition.leader > 0 and partition.in_sync == partition.replicas
                       for node in self.cluster.nodes
                       for partition in partitions(node.port, [*names, *INTERNAL]).values())
        await_true("all replicas in sync", all_in_sync)

    def move_leaders(self, names, without=-1):
        """To replicas that the seed draws. Returns how many partitions have another leader."""
        try:
            return self.topics("move_leaders", topics=list(names), without=without,
                               seed=self.random.getrandbits(32))["moved"]
        except PeerError as trouble:    # the cluster was just busy with itself
            print(f"leaders not moved: {trouble}")
            return 0

    def free_of_leaders(self, names, number):
        """Makes this node a follower in all partitions of these topics, and no coordinator."""
        moved_at = 0

        def leads_nothing():
            nonlocal moved_at
            if time.monotonic() - moved_at > MOVE_S_MAX:    # the first time, and when it was refused
                self.move_leaders([*names, *INTERNAL], without=number)
                moved_at = time.monotonic()
            return all(partition.leader != number
                       for partition in partitions(self.node(number).port, [*names, *INTERNAL]).values())
        await_true(f"node {number} leads nothing", leads_nothing)

    # what can happen

    @contextlib.contextmanager
    def leaders_move(self, names):
        self.await_in_sync(names)
        self.move_leaders(names)
        yield

    @contextlib.contextmanager
    def coordinators_move(self, names):
        self.await_in_sync(names)
        self.move_leaders(INTERNAL)
        yield

    @contextlib.contextmanager
    def broker_dies(self, names):
        self.await_in_sync(names)
        node = self.random.choice(self.cluster.nodes)
        node.kill()
        try:
            yield
        finally:
            node.start()

    @contextlib.contextmanager
    def broker_stops(self, names):
        """In order."""
        self.await_in_sync(names)
        node = self.random.choice(self.cluster.nodes)
        node.stop()
        try:
            yield
        finally:
            node.start()

    @contextlib.contextmanager
    def broker_stands_still(self, names):
        self.await_in_sync(names)
        node = self.random.choice(self.cluster.nodes)
        node.pause()
        try:
            yield
        finally:
            node.resume()

    @contextlib.contextmanager
    def follower_stands_still(self, names, before=lambda: None):
        """One that is in sync, and counts as such for a session: so long consumers don't see what is
        written. Calls before() at the last moment. Yields another node, which answers questions."""
        self.await_in_sync(names)
        number = self.random.randint(1, len(self.cluster.nodes))
        self.free_of_leaders(names, number)
        before()
        self.node(number).pause()
        try:
            yield self.node(number % len(self.cluster.nodes) + 1)
        finally:
            self.node(number).resume()

    def unclean_election(self, names, others, at):
        """Each topic in `names` has two replicas, and one is enough. In some of their partitions the
        follower stands still, the leader dies with what it alone has, and the follower leads. Returns what
        only the dead leader had: {(topic, partition): [[input topic, partition, offset], ...]}.

        at(moment) is called when both are in sync, when the leader is alone, when there is no leader, and
        when the follower leads (MOMENTS). `others` are the same clients' topics that lose nothing.
        """
        self.await_in_sync([*names, *others])
        some = self.random.choice(list(partitions(self.node(1).port, names).values()))
        dies, follows = self.random.sample(sorted(some.replicas), 2)
        leader, follower = self.node(dies), self.node(follows)
        witness, = set(self.cluster.nodes) - {leader, follower}

        def await_theirs(what, holds):
            await_true(what, lambda: all(
                holds(partition) for partition in partitions(witness.port, names).values()
                if partition.replicas == {dies, follows}))

        self.free_of_leaders([*names, *others], follows)
        self.allow_unclean(names, True)
        at("together")
        try:
            follower.pause()
            await_theirs("the leader is alone", lambda partition: partition.in_sync == {dies})
            at("alone")
            leader.pause()
            lost = self.topics("ahead", leader=str(leader.data), follower=str(follower.data),
                               topics=list(names))
            leader.kill()
            follower.resume()
            at("leaderless")
            await_theirs("the follower leads", lambda partition: partition.leader == follows)
            at("elected")
        finally:
            follower.resume()
            leader.kill()
            leader.start()
        self.allow_unclean(names, False)
        return {(topic, int(partition)): records for topic, each in lost.items()
                for partition, records in each.items() if records}

    def allow_unclean(self, names, allowed):
        for name in names:
            self.topics("alter_configs", topic=name,
                        configs={"unclean.leader.election.enable": allowed})
