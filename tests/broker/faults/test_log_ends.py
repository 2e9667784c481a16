"""While a follower stands still, the leader has records that no consumer can read yet. The product can ask whether
there are any."""

import subprocess
import time

import pytest

from cluster import Cluster
from service import SLOWNESS, program, wait_until

TOPIC = "stands-still"
BEFORE, AFTER = 10, 5


@pytest.fixture(scope="module")
def cluster():
    # A follower that stands still counts as in sync for longer than this test takes.
    with Cluster(**{"broker.session.timeout.ms": 60000, "replica.lag.time.max.ms": 60000}) as running:
        yield running


def told(cluster):
    """Where the readable part of the log ends, and whether that is all that the leader has."""
    done = subprocess.run([program("tests/broker/log_ends"), cluster.bootstrap, TOPIC, "0"],
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    end, what = done.stdout.split()
    return int(end), what


def test_a_leader_has_more_than_consumers_can_read_while_a_follower_stands_still(cluster, peer):
    topics = peer.at(cluster.bootstrap)
    topics("create_topics", topics={TOPIC: {"partitions": 1}})
    wait_until(lambda: told(cluster) == (0, "all"))     # a leader that isn't ready yet counts as "hidden"
    topics("feed", topics={TOPIC: [0]}, count=BEFORE)
    assert told(cluster) == (BEFORE, "all")

    leader = topics("leaders", topics=[TOPIC])[TOPIC]["0"]["leader"]
    still = next(node for number, node in enumerate(cluster.nodes, 1) if number != leader)
    still.pause()
    try:
        feed = topics.begin("feed", topics={TOPIC: [0]}, count=AFTER, first=BEFORE)
        deadline = time.monotonic() + 120 * SLOWNESS
        while told(cluster) != (BEFORE, "hidden"):
            assert time.monotonic() < deadline
    finally:
        still.resume()
    feed.result()
    assert told(cluster) == (BEFORE + AFTER, "all")
