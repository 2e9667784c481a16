"""A member with a new ledger, such as a pod without a volume, gets a partition for which the group has no offset."""

import pytest

from accidents import Day, Operator
from full import FULL

LATEST = {"auto.offset.reset": "latest"}


@pytest.fixture
def new_day(topics, tmp_path, name):
    days = []

    def make(kind, volumes=False, **how):
        days.append(Day(topics, None, tmp_path, name, kind, volumes=volumes, **how))
        return days[-1]
    yield make
    for day in days:
        day.close()


def deliver(day, count):
    day.send(count)
    day.must_run()


def do(day, *command):
    assert " ".join(command) in day.warnings.replace(f" {day.service.file}", ""), day.told()
    done = day.tool(*command, "--yes")
    assert done.code == 0, day.told()
    return done.text


def empty_output(day):
    day.got_at_last()
    day.topics("delete_records", before={day.output: dict.fromkeys(range(day.partitions), -1)})


@pytest.mark.parametrize("volumes", [False, *[True] * FULL])
def test_without_headers_a_deleted_group_stops_the_job_until_its_offsets_are_set(new_day, volumes):
    day = new_day("shared-no-headers", volumes)
    deliver(day, 10)
    day.delete_group()
    day.send(10)
    assert day.run() == 77 and "--to-last-copied" not in day.warnings, day.told()
    day.delete_group()      # waits until the process has left it
    day.topics("alter_group", group=day.name, offsets={day.input: {"0": 5, "1": 5}})
    do(day, "reconcile")
    day.must_run()
    day.assert_each_once()


@pytest.mark.parametrize("kind", ["shared-no-headers", "shared-sql"])
def test_a_recreated_input_is_noticed_while_it_is_empty(new_day, kind):
    day = new_day(kind)
    deliver(day, 10)
    day.recreate_input()
    assert day.run() == 77, day.told()
    assert "unread records are lost" in do(day, "forget", "--input", day.input)
    deliver(day, 10)
    day.assert_each_once()


def test_an_emptied_output_does_not_prove_that_the_job_is_new(new_day):
    day = new_day("shared-mirror")
    deliver(day, 10)
    empty_output(day)
    day.delete_group()
    assert day.run() == 77 and day.got() == [], day.told()
    assert "records come twice" in do(day, "reconcile")
    day.must_run()
    day.assert_each_once()


def test_reconcile_sends_nothing_again_that_the_outputs_still_show(new_day):
    day = new_day("shared-mirror")
    deliver(day, 10)
    day.delete_group()
    assert day.tool("reconcile", "--yes").code == 0, day.told()
    deliver(day, 10)
    day.assert_each_once()


def test_latest_skips_nothing_of_a_partition_that_had_no_copy(new_day):
    day = new_day("shared-mirror", settings=LATEST)
    day.must_run()
    day.send(10, partition=0)
    day.must_run()
    day.delete_group()
    day.send(10)
    assert Operator(day, habit="log").recover().done == ["reconcile --to-last-copied"], day.told()
    day.assert_each_once()


def test_latest_skips_the_records_before_the_first_start_but_none_of_an_added_partition(new_day):
    day = new_day("shared-mirror", members=2, settings=LATEST)
    old = day.send(10)
    day.must_run()
    day.topics("add_partitions", topic=day.input, count=3)
    day.partitions = 3
    deliver(day, 30)
    day.assert_each_once(but=old)


def test_a_recreated_input_is_noticed_behind_the_copies_of_another_input(new_day, name):
    busy = f"{name}-busy"
    day = new_day("shared-mirror", partitions=1, settings={"input.topics": f"{name}-in,{busy}"})
    day.topics("create_topics", topics={busy: {"partitions": 1}})
    deliver(day, 10)
    day.send(3000, topic=busy)
    day.must_run()
    day.recreate_input()
    day.send(20)
    assert day.run() == 77, day.told()
    do(day, "forget", "--input", day.input)
    day.must_run()
    day.assert_each_once()
    day.topics("delete_topics", topics=[busy])


def test_new_pods_begin_in_another_programs_output_after_a_kill_before_the_first_commit(new_day):
    day = new_day("shared-mirror", members=2)
    gone = day.send(10, topic=day.output)
    day.topics("delete_records", before={day.output: {0: 1, 1: 1}})
    day.services[0].run("--until-end", failpoint="takeover-before-claim:kill")
    assert "takeover-before-claim" in day.services[0].log()
    day.must_run()
    deliver(day, 10)
    day.assert_each_once(but=gone[:2])
