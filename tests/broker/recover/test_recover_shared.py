"""Somebody has changed the group's offsets of a job that several processes share, and the ledger at hand is behind:
others have copied since. reconcile --to-last-copied goes on where the outputs say."""

import re

from members import SHARED
from peer import PeerError
from recover import copy_of, put_away, put_back, recover
from trouble import await_true

KEYED = {"partitioner": "key", "inputs": {"in": 3}, "outputs": {"out": 2}}


def copy(job, count, first=0):
    job.feed(count, first=first)
    job.service.start()
    job.await_relayed(first + count)
    job.service.stop()


def set_offsets(job, offsets):
    """As soon as nobody is in the group any more."""
    def is_done():
        try:
            job.topics("alter_group", group=job.name, offsets={f"{job.name}-in": offsets}, metadata="")
            return True
        except PeerError:
            return False
    await_true("the group is empty", is_done)


def test_the_job_goes_on_behind_what_was_copied(new_job, topics):
    job = new_job(**KEYED, settings={**SHARED, "session.timeout.ms": 2000, "heartbeat.interval.ms": 200})
    copy(job, 300)
    kept = copy_of(job.service)
    copy(job, 600, first=300)
    job.feed(300, first=900)
    job.service.start(failpoint="transaction-before-commit:kill", ready=False)
    assert job.service.wait() == -9     # its transaction stays open for a minute, if nobody ends it
    put_away(job.service)
    put_back(job.service, kept)
    set_offsets(job, {0: 350, 1: 20, 2: -1})

    shown = recover("reconcile", job.service.file, "--to-last-copied")
    assert shown.code == 0 and "--yes" in shown.text, shown
    places = re.findall(r"\[(\d)\]: (somebody has set|the group has no offset).* below 300, and goes on there", shown.text)
    assert [partition for partition, _ in places] == ["0", "1", "2"], shown
    assert recover("reconcile", job.service.file, "--to-last-copied", "--yes").code == 0
    assert "nothing has to be decided" in recover("reconcile", job.service.file, "--to-last-copied").text
    job.service.start()
    job.await_relayed(1200)
    job.service.stop()
    job.assert_exactly_once(1200)

    # Retention has deleted the copies of one partition, so nobody can tell.
    job.feed(30, first=1200)
    topics("delete_records", before={f"{job.name}-out": {0: -1, 1: -1}})
    set_offsets(job, {0: 20, 1: -1})
    answer = recover("reconcile", job.service.file, "--to-last-copied", "--yes")
    assert answer.code == 77 and "2 input partitions" in answer.complaint, answer
    assert "has lost its copies. It was at least up to 400" in answer.text, answer
