"""What a shared job's Kafka group knows of its progress, and what it has forgotten or was never told. Every record is
there once, or a start refuses and names the way out."""

import re

import pytest

from full import FULL
from members import SHARED, WAIT_S_MAX
from peer import PeerError
from recover import recover
from trouble import await_true

QUICK = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 200}


@pytest.fixture
def members(new_members):
    return new_members(count=2, partitions=4, settings={**QUICK, "auto.offset.reset": "latest"})


def feed(members, count):
    members.topics("feed", topics=members.all_inputs(), count=count, seed=3)
    members.sent += count


def copy(members):
    """Everything that is there, by all members, which then stop."""
    members.start()
    members.await_committed(members.sent)
    members.stop()


def begin(members):
    """Both have copied something and have stopped."""
    members.start()
    for service in members.services:
        service.await_log("this process' now", WAIT_S_MAX)
    feed(members, 400)
    members.await_committed(400)
    members.stop()


def lose_ledger(members, number):
    members[number].close_ledger()
    for path in members[number].folder.glob("ledger.db*"):
        path.unlink()


def set_offsets(members, offsets):
    """As a person does with Kafka's own tool, which needs a group without members."""
    def is_set():
        try:
            members.topics("alter_group", group=members.name, offsets=offsets)
            return True
        except PeerError as refusal:
            assert "UnknownMemberId" in str(refusal) or "GroupSubscribedToTopic" in str(refusal), refusal
            return False
    await_true("the group has no members", is_set)


@pytest.mark.parametrize("lost", [[1], *([[], [0, 1]] if FULL else [])])
def test_a_group_that_has_forgotten_everything_is_made_anew_from_the_outputs(members, lost):
    """Kafka forgets the offsets of a group that has had no member for a week. What came meanwhile isn't skipped."""
    begin(members)
    set_offsets(members, {next(iter(members.inputs)): dict.fromkeys("0123", -1)})
    for number in lost:
        lose_ledger(members, number)
    feed(members, 200)
    copy(members)
    members.assert_exactly_once(600)


def test_a_group_that_has_forgotten_what_no_output_tells_stops_the_members(new_members):
    members = new_members(count=1, partitions=1, settings={**QUICK, "output.provenance": "none"})
    feed(members, 100)
    members.start()
    members[0].await_log("batch 1 settled", WAIT_S_MAX)
    members.stop()
    there = members.output_ends()
    set_offsets(members, {next(iter(members.inputs)): {"0": -1}})
    assert members[0].run() == 77
    assert "Kafka forgets the offsets" in members[0].log()
    assert members.output_ends() == there


def test_a_shared_start_knows_of_batches_that_were_idempotent(new_members):
    """The job runs alone for a moment, while its former process is still in the group. Then it is shared again."""
    members = new_members(count=1, partitions=2, settings=QUICK)
    service = members[0]
    feed(members, 300)
    copy(members)
    service.settings |= {"group.share": "false", "delivery.mode": "idempotent"}
    feed(members, 300)
    assert service.run("--until-end", failpoint="settle-after-commit:kill") == -9
    service.settings |= SHARED
    assert service.run() == 77
    command, = re.findall(r"oncesinkd (--until-end --set .*) \S+\.conf", service.log())
    assert service.run(*command.split()) == 0
    feed(members, 300)
    copy(members)
    members.assert_exactly_once(900)


@pytest.mark.parametrize("step", ["mark-after", None])
def test_one_of_several_goes_on_alone_in_idempotent_mode(members, step):
    """As oncesink-availability(7) says. The outputs have records of the other ledger, too."""
    begin(members)
    members.start(0)
    await_true("it has the other's partitions, too", lambda: sum(
        map(int, re.findall(r"(\d) input partitions are this process' now", members[0].log()))) >= 4)
    members.stop()
    members[0].settings |= {"group.share": "false", "delivery.mode": "idempotent"}
    feed(members, 200)
    if step:        # the group has the new mark, and no batch is planned
        assert members[0].run("--until-end", failpoint=f"{step}:kill") == -9
    assert members[0].run("--until-end") == 0, members[0].log_tail()
    members.assert_exactly_once(600)


def test_records_are_sent_again_from_offsets_that_a_person_has_set(members):
    """As oncesink-availability(7) says. The other machine's ledger knows nothing of it."""
    begin(members)
    source = next(iter(members.inputs))
    set_offsets(members, {source: {"0": 10, "1": 20}})
    again = 100 - 10 + 100 - 20
    assert members[0].run() == 77
    command, = re.findall(r"oncesink-recover reconcile \S+ --yes", members[0].log())
    answer = recover("reconcile", members[0].folder / "oncesink.conf", "--yes")
    assert answer.code == 0 and command, answer
    members.start(1)
    members.await_committed(400 + again)
    members.start(0)
    feed(members, 200)
    members.await_committed(600 + again)
    members.stop()
    assert members.tally()["records"] == 600 + again


def test_a_job_that_was_killed_in_its_first_batch_isnt_shared_before_that_is_finished(new_members):
    """In idempotent mode the ledger knows what has arrived, and the group says so before the first record."""
    members = new_members(count=2, partitions=2, settings=QUICK)
    feed(members, 600)
    alone, other = members.services
    alone.settings |= {"delivery.mode": "idempotent", "group.share": "false"}
    assert alone.run(failpoint="deliver-middle:kill") == -9 and alone.in_doubt()
    alone.close_ledger()
    members.topics("add_partitions", topic=next(iter(members.inputs)), count=3)
    assert other.run() == 77 and "run it once alone with that ledger" in other.log(), other.log_tail()
    assert alone.run("--until-end") == 0, alone.log_tail()
    assert alone.run("--until-end", "--set", "delivery.mode=transactional") == 0, alone.log_tail()
    alone.settings |= {"delivery.mode": "transactional", "group.share": "true"}
    copy(members)
    members.assert_exactly_once(600)


def test_a_topic_that_was_last_read_in_idempotent_mode_comes_to_a_shared_job(new_job):
    """Its ledger decides, and may read that topic alone."""
    job = new_job(inputs={"a": 1, "b": 1}, outputs={"a-out": 1, "b-out": 1}, route="{topic}-out",
                  settings={"delivery.mode": "idempotent"})
    settings, both = job.service.settings, job.service.settings["input.topics"]
    job.feed(200)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    settings |= {"delivery.mode": "transactional", "input.topics": f"{job.name}-a"}
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    settings |= {**SHARED, **QUICK}
    job.feed(200, first=200)
    job.service.start()
    job.await_committed(300)
    job.service.stop()
    settings["input.topics"] = both
    assert job.service.run() == 77, job.service.log_tail()
    advice = re.search(r"run it once alone with that ledger: oncesinkd (.*) \S+$", job.service.log(), re.M)[1]
    assert f"input.topics={job.name}-b" in advice
    assert job.service.run(*advice.split()) == 0, job.service.log_tail()
    job.service.start()
    job.await_committed(400)
    job.service.stop()
    job.assert_exactly_once(400)
