"""A job commits its marks just after its input was recreated, and then its ledger is lost (I4, this topic's offset).

The marks have the old topic's offsets. Who believes one skips the new topic's records. Marks of 0.8 have no topic id.
"""

import os
import re
import signal

import pytest

from accidents import COMMAND, Day, Operator, encoded
from kafka import Kafka
from shared_sql import group_offsets
from trouble import await_true

DOUBT = "offsets don't include the input's topic id"
HARMS = {"restore_ledger": "reconcile", "lose_ledger": "rebuild"}


@pytest.fixture
def new_day(topics, tmp_path, name):
    days = []

    def make(kind, partitions=3, is_saved=True, **how):
        day = Day(topics, None, tmp_path, name, kind, partitions=partitions, settings={"on.bad.record": "set-aside"}, **how)
        days.append(day)
        day.send(30)
        day.must_run()
        if is_saved:
            day.back_up()
        return day
    yield make
    for day in days:
        day.close()


def recreate_before_the_marks(day):
    """The job has sent one more batch, of all unread records."""
    step = "mark-before" if day.isolation == "read_uncommitted" else "transaction-before-offsets"
    day.start("--until-end", failpoint=f"{step}:stop")
    day.service.await_log("failpoint")
    day.topics("delete_topics", topics=[day.input])
    await_true("Kafka has deleted the marks", lambda: not group_offsets(day.topics, day.service))
    day.topics("create_topics", topics={day.input: {"partitions": day.partitions}})
    day.service.signal(signal.SIGCONT)
    day.finish()
    await_true("the marks are there", lambda: len(group_offsets(day.topics, day.service)) == day.partitions)


def drop_ids(day):
    """The marks become those of 0.8."""
    for partition, mark in day.topics("group_offsets", group=day.name)[day.input].items():
        day.topics("alter_group", group=day.name, metadata=mark["metadata"].split()[0],
                   offsets={day.input: {partition: mark["offset"]}})


def harm_and_mend(day, harm):
    """What the command warns of."""
    getattr(day, harm)()
    done = day.tool(HARMS[harm], "--yes")
    assert done.code == 0, day.told()
    return done.complaint


@pytest.mark.parametrize("harm", HARMS)
@pytest.mark.parametrize("count", [9, 200], ids=["shorter", "longer"])
@pytest.mark.parametrize("kind", ["mirror", "transactional"])
def test_a_dead_letter_does_not_hide_the_old_topic(new_day, kind, count, harm):
    """The partition has two last copies: one in the output, and a lower one in the error topic."""
    day = new_day(kind)
    day.send_bad()
    day.send(30)
    recreate_before_the_marks(day)
    day.send(count)
    harm_and_mend(day, harm)
    assert Operator(day, habit="log").recover().done == [f"forget --input {day.input}"]
    day.assert_each_once()


@pytest.mark.parametrize("harm", HARMS)
def test_nor_do_the_copies_in_several_output_partitions(new_day, harm):
    day = new_day("by-key")
    day.send(30)
    recreate_before_the_marks(day)
    day.send(200)
    harm_and_mend(day, harm)
    Operator(day).recover()
    day.assert_each_once()


@pytest.mark.parametrize("harm", HARMS)
@pytest.mark.parametrize("count", [9, 200], ids=["shorter", "longer"])
@pytest.mark.parametrize("kind", ["no-headers", "transactional-sql"])
def test_without_copies_the_marks_tell(new_day, kind, count, harm):
    day = new_day(kind)
    day.send(30)
    recreate_before_the_marks(day)
    day.send(count)
    getattr(day, harm)()
    assert f"forget --input {day.input}" in Operator(day).recover().done, day.told()
    day.assert_each_once()


@pytest.mark.parametrize("habit", ["mend", "log"])
@pytest.mark.parametrize("kind", ["shared-mirror", "shared-sql"])
def test_and_so_they_do_for_pods(new_day, kind, habit):
    day = new_day(kind, volumes=False)
    day.send(30)
    recreate_before_the_marks(day)
    day.send(200)
    assert Operator(day, habit=habit).recover().done == [f"forget --input {day.input}"], day.told()
    assert "still the topic" in day.tool("forget", "--input", day.input, "--yes").text, day.told()
    day.must_run()
    day.assert_each_once()


def test_a_pod_does_not_end_at_the_offsets_of_a_longer_deleted_input(new_day):
    day = new_day("shared-mirror", volumes=False)
    day.send(30)
    recreate_before_the_marks(day)
    day.send(9)
    assert day.run() == 77 and "is another topic" in day.warnings, day.told()
    Operator(day).recover()
    day.assert_each_once()


@pytest.mark.parametrize("kind", ["shared-mirror", "shared-sql"])
def test_a_pod_with_nothing_to_read_notices_a_recreated_output(new_day, kind):
    day = new_day(kind, volumes=False)
    day.must_run()
    day.recreate_output()
    assert day.run() == 77 and "has lost records" in day.warnings, day.told()
    assert day.tool("accept-loss", "--yes").code == 0, day.told()
    day.must_run()


def test_a_loss_that_marks_and_ledger_both_show_is_counted_once(new_day):
    day = new_day("shared-mirror")
    day.recreate_output()
    assert "up to 30 records are lost" in day.tool("accept-loss").text, day.told()


@pytest.mark.parametrize("kind", ["mirror", "transactional-sql", "shared-mirror", "shared-sql"])
def test_marks_without_ids_are_taken_over_and_get_them(new_day, kind):
    day = new_day(kind, volumes=not kind.startswith("shared"))
    drop_ids(day)
    day.send(30)
    day.must_run()
    assert not day.warnings
    day.assert_each_once()
    marks = day.topics("group_offsets", group=day.name)[day.input].values()
    assert all(re.search(r" in=\S{22} out=[0-9a-f]{16}$", each["metadata"]) for each in marks), marks


@pytest.mark.parametrize("has_marks", [True, False])
@pytest.mark.parametrize("gap", ["retention", "marker"])
def test_nor_does_a_gap_at_the_offset_of_a_lower_copy(new_day, gap, has_marks):
    """The dead letter is of offset 30."""
    day = new_day("transactional", partitions=1)
    day.send_bad()
    day.send(30)
    recreate_before_the_marks(day)
    if not has_marks:
        day.delete_group()
    if gap == "retention":
        day.aged = set(day.send(35))
        day.topics("delete_records", before={day.input: {0: 35}})
    else:
        day.send(29)
        day.topics("produce", abort=True, records=[{"topic": day.input, "partition": 0, "value": encoded("{}")}])
        await_true("the marker is there", lambda: day.topics("ends", topics=[day.input])[day.input]["0"]["stable"] == 31)
    day.send(100)
    harm_and_mend(day, "lose_ledger")
    Operator(day).recover()
    day.assert_each_once()


@pytest.mark.parametrize("harm, count", [("restore_ledger", 200), ("lose_ledger", 9), ("lose_ledger", 200)])
def test_where_nothing_tells_a_person_decides(new_day, harm, count):
    day = new_day("no-headers")
    day.send(30)
    recreate_before_the_marks(day)
    drop_ids(day)
    day.send(count)
    getattr(day, harm)()
    left = day.tool("mend", "--yes")
    assert left.code == 77 and "done: " not in left.text, day.told()
    warned = harm_and_mend(day, harm)
    assert DOUBT in warned, day.told()
    assert day.call(f"{COMMAND.search(warned)[0]} --yes").code == 0, day.told()
    day.must_run()
    day.assert_each_once()


@pytest.mark.parametrize("harm", HARMS)
@pytest.mark.parametrize("kind", ["mirror", "by-key", "transactional"])
@pytest.mark.parametrize("count", [0, 1, 200])
def test_the_marks_after_a_forget_are_of_the_new_topic(new_day, kind, count, harm):
    """With 0 or 1 new records, partitions still end with copies of the old topic."""
    day = new_day(kind)
    day.send_bad()
    day.send(30)
    day.must_run()
    day.recreate_input()
    day.send(count)
    Operator(day).recover()
    assert harm_and_mend(day, harm) == "", day.told()
    day.send(10)
    day.must_run()
    day.assert_each_once()


def test_a_mark_counts_more_than_the_last_copies(new_day):
    """The job has skipped all of the new topic, so its last copies are of the old one."""
    day = new_day("transactional", partitions=1)
    day.recreate_input()
    day.aged = set(day.send(100))
    for command in (["forget", "--input", day.input], ["skip", "--to", f"{day.input}[0]=100", "--reason", "moved"]):
        assert day.tool(*command, "--yes").code == 0, day.told()
    day.must_run()
    day.lose_ledger()
    done = day.tool("mend", "--yes")
    assert done.code == 0 and not done.complaint, day.told()
    day.send(5)
    day.must_run()
    assert sorted(day.got_at_last()) == [*range(30), *range(130, 135)]


@pytest.mark.parametrize("is_stale", [False, True], ids=["newest", "stale"])
@pytest.mark.parametrize("kind", ["no-headers", "transactional-sql"])
def test_reconcile_does_not_give_the_old_offsets_to_the_new_topic(new_day, kind, is_stale):
    day = new_day(kind)
    day.send(30)
    day.must_run()
    day.recreate_input()
    day.send(200)
    if is_stale:
        day.restore_ledger()
    done = day.tool("reconcile", "--yes")
    assert done.code == 0 and f"forget {day.service.file} --input {day.input}" in done.complaint, day.told()
    assert not group_offsets(day.topics, day.service) and "start the service" not in done.text
    Operator(day).recover()
    day.assert_each_once()


@pytest.mark.parametrize("kind", ["transactional", "transactional-sql"])
def test_forget_replaces_the_old_marks_after_a_reconcile(new_day, kind):
    day = new_day(kind)
    day.send(30)
    recreate_before_the_marks(day)
    day.send(200)
    harm_and_mend(day, "restore_ledger")
    assert day.tool("forget", "--input", day.input, "--yes").code == 0, day.told()
    assert set(group_offsets(day.topics, day.service).values()) == {0}
    day.must_run()
    day.assert_each_once()


def test_but_not_those_that_show_its_ledger_as_stale(new_day):
    """The backup's last batch wasn't transactional."""
    day = new_day("mirror")
    day.service.settings["delivery.mode"], day.isolation = "transactional", "read_committed"
    day.recreate_input()
    day.send(100)
    Operator(day).recover()
    day.restore_ledger()
    assert day.tool("forget", "--input", day.input, "--yes").code == 0, day.told()
    assert day.run() == 77 and "the ledger is stale" in day.warnings, day.told()
    Operator(day).recover()
    day.assert_each_once()


@pytest.mark.parametrize("kind", ["mirror", "no-headers"])
def test_a_forget_with_a_stale_ledger_does_not_make_them_the_new_topics(new_day, kind):
    day = new_day(kind, is_saved=False)
    harm_and_mend(day, "lose_ledger")
    day.back_up()
    day.send(30)
    day.must_run()
    day.send(30)
    recreate_before_the_marks(day)
    day.send(200)
    day.restore_ledger()
    assert day.tool("forget", "--input", day.input, "--yes").code == 0, day.told()
    Operator(day).recover()
    day.assert_each_once()


def test_a_truncated_partition_does_not_make_its_topic_another(peer, tmp_path, name):
    """The ledger has today's id. The broker loses the end of a segment, as after a power failure."""
    with Kafka() as kafka:
        day = Day(peer.at(kafka.bootstrap), None, tmp_path, name, "by-key")
        try:
            day.send(60)
            day.must_run()
            day.back_up()
            segment = next((kafka.data / f"{day.input}-0").glob("*.log"))
            size = segment.stat().st_size
            day.send(20, partition=0)
            day.must_run()
            day.got_at_last()
            kafka.kill()
            os.truncate(segment, size)
            kafka.start()
            warned = harm_and_mend(day, "restore_ledger")
            assert f"{day.input}[0] was truncated" in warned and f"{day.input}[1]" not in warned, day.told()
            day.send(6)
            Operator(day).recover()
            assert day.compare() == ([], list(range(0, 60, 2))), day.told()
        finally:
            day.close()
