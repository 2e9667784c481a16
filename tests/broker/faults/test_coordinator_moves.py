"""The coordinator of a job's group (and of its transactional id) moves to another broker. The one that had it
lives, and answers that it isn't its turn any more, as after every restart of a broker
(librdkafka/coordinator-moved.patch); or it stands still and answers nothing. The job goes on, and so do its marks."""

import random
import time

import pytest

from cluster import INTERNAL, Cluster
from job import MODES, Job
from service import SLOWNESS
from trouble import Trouble, make_internal_topics

MOVES = 5
STEP = 300
MARK_S_MAX = 20 * SLOWNESS
TIMEOUT_MS = 6000
GOES_ON_S_MAX = 60 * SLOWNESS


@pytest.fixture(scope="module")
def cluster(peer):
    with Cluster() as running:
        make_internal_topics(peer.at(running.bootstrap))
        yield running


@pytest.fixture
def moving(cluster, peer):
    """The peer's commands."""
    return peer.at(cluster.bootstrap)


def await_marked(job):
    """The group's offsets are the ledger's."""
    deadline = time.monotonic() + MARK_S_MAX
    while True:
        wanted = {(row["topic"], row["partition"]): row["next_offset"]
                  for row in job.service.rows("SELECT topic, partition, next_offset FROM oncesink_input")}
        found = {(topic, int(partition)): each["offset"]
                 for topic, partitions in job.topics("group_offsets", group=job.name).items()
                 for partition, each in partitions.items()}
        if found == wanted:
            return
        assert time.monotonic() < deadline, f"{found} is not {wanted}\n{job.service.log_tail()}"
        time.sleep(0.2)


@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
def test_a_job_goes_on_when_its_coordinators_move(moving, tmp_path, mode):
    job = Job(moving, tmp_path, f"moves-{mode}", settings=MODES[mode])
    fed = 0
    moved = 0
    try:
        job.service.start()
        for seed in range(MOVES):
            for _ in range(3):      # a second batch waits for the first one's mark
                job.feed(STEP, first=fed)
                fed += STEP
                job.await_relayed(fed)
            await_marked(job)
            moved += moving("move_leaders", topics=INTERNAL, seed=seed)["moved"]
        job.feed(STEP, first=fed)
        fed += STEP
        job.await_relayed(fed)
        await_marked(job)
        job.service.stop()
        print(f"\n{moved} partitions moved")
        assert moved > 0
        job.assert_exactly_once(fed)
    finally:
        job.close()


def test_a_shared_job_still_sees_who_is_in_its_group(moving, new_members):
    """The answer to that question has its error beside the group, and not for the whole call."""
    moving("move_leaders", topics=INTERNAL, to=1)
    members = new_members(at=moving, count=1, partitions=4)
    members.feed(STEP)
    members.start(clock_speed=20)       # it looks every 3 s
    members.await_relayed(STEP)
    time.sleep(4)
    assert moving("move_leaders", topics=INTERNAL, to=2)["moved"] > 0
    stranger = moving.begin("join_group", group=members.name, topics=list(members.inputs))
    try:
        members[0].await_log("is not part of the job", GOES_ON_S_MAX)
    finally:
        stranger.stop()


def test_jobs_go_on_while_their_coordinator_stands_still(cluster, moving, tmp_path):
    """Its connections stay open, so only request.timeout.ms ends the waiting for it."""
    trouble = Trouble(cluster, moving, random.Random(1))
    jobs = [Job(moving, tmp_path, f"stands-{mode}", settings={
        **settings, "request.timeout.ms": TIMEOUT_MS, "session.timeout.ms": TIMEOUT_MS - 1})
        for mode, settings in MODES.items()]
    names = [name for job in jobs for name in [*job.inputs, *job.outputs]]
    feeds = []

    def settled(job):
        return job.service.one("SELECT ifnull(max(batch), 0) FROM batches WHERE state = 'settled'")[0]

    try:
        trouble.await_in_sync(names)
        trouble.free_of_leaders(names, 1)
        moving("move_leaders", topics=INTERNAL, to=1)
        for job in jobs:
            job.service.start(delay_us=500)
            feeds.append(moving.begin("feed", topics=job.all_inputs(), count=10**9, rate=200, seed=4))
        deadline = time.monotonic() + 120
        while any(settled(job) < 3 for job in jobs):
            assert time.monotonic() < deadline, [job.service.log_tail() for job in jobs]
            time.sleep(0.1)
        trouble.node(1).pause()
        began = time.monotonic()
        try:
            time.sleep(TIMEOUT_MS / 1000)       # what didn't need the coordinator is settled
            for job in jobs:
                before = settled(job)
                while settled(job) < before + 2:    # the second needs the mark of the first
                    assert job.service.running() and time.monotonic() < began + GOES_ON_S_MAX, (
                        job.service.log_tail(20000))
                    time.sleep(0.1)
                print(f"{job.name} goes on after {time.monotonic() - began:.0f} s")
        finally:
            trouble.node(1).resume()
        for job, feed in zip(jobs, feeds):
            feed.stop()
            count = feed.result()["sent"]
            job.await_relayed(count)
            job.service.stop()
            job.assert_exactly_once(count)
    finally:
        for feed in feeds:
            feed.stop()
        for job in jobs:
            job.close()
