"""Records of one or more topics arrive once, unchanged, in order, where the rule puts them."""

import time

import pytest

from fidelity import assert_a_circle_is_noticed, assert_every_shape_arrives, fidelity_job
from recover import do, ends, run_to_end

# name → Job's arguments
LAYOUTS = {
    "three_to_three": {"inputs": {"in": 3}, "outputs": {"out": 3}},
    "three_to_two": {"inputs": {"in": 3}, "outputs": {"out": 2}},
    "two_topics_each_to_its_own": {"inputs": {"a": 2, "b": 3}, "outputs": {"a_out": 2, "b_out": 3},
                                   "route": "{topic}_out"},
    "two_topics_to_one": {"inputs": {"a": 2, "b": 2}, "outputs": {"out": 2}},
    "by_key": {"inputs": {"in": 3}, "outputs": {"out": 4}, "partitioner": "key"},
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_what_was_there_and_what_comes_is_relayed_exactly_once(new_job, topics, layout):
    job = new_job(**LAYOUTS[layout])
    job.feed(5000)
    job.service.start()
    coming = topics.begin("feed", topics=job.all_inputs(), count=5000, first=5000, rate=5000)
    job.await_relayed(10_000)
    coming.result()
    job.service.stop()
    job.assert_exactly_once(10_000)
    job.assert_exactly_once(10_000, isolation_out="read_committed")
    assert job.service.one("SELECT sum(records) FROM batches")[0] == 10_000
    assert job.service.in_doubt() is None


def test_a_restart_goes_on_where_the_last_run_ended(new_job):
    job = new_job()
    for run in range(3):
        job.feed(1000, first=1000 * run)
        job.service.start()
        job.await_relayed(1000 * (run + 1))
        job.service.stop()
    job.assert_exactly_once(3000)


def test_the_mark_in_the_group_says_where_the_job_is(new_job, topics):
    job = new_job()
    job.feed(900)
    job.service.start()
    job.await_relayed(900)
    job.service.stop()
    marks = topics("group_offsets", group=job.name)
    ends = topics("ends", topics=list(job.inputs))
    for topic, count in job.inputs.items():
        for partition in map(str, range(count)):
            assert marks[topic][partition]["offset"] == ends[topic][partition]["high"]
            assert marks[topic][partition]["metadata"].split()[0].split("/")[-3:] == ["1", "1", "0"]


def test_empty_partitions_and_an_empty_topic_are_nothing_special(new_job):
    job = new_job(inputs={"a": 3, "b": 2}, outputs={"a_out": 3, "b_out": 2}, route="{topic}_out")
    job.feed(500, topics={sorted(job.inputs)[0]: [1]})
    job.service.start()
    job.await_relayed(500)
    job.service.stop()
    job.assert_exactly_once(500)


def test_every_shape_of_record_arrives_as_it_was_plus_our_header(new_job):
    assert_every_shape_arrives(fidelity_job(new_job))


def test_another_jobs_header_is_replaced_by_ours(new_job, topics):
    """audit goes back one hop at a time: one provenance header a record, the last job's."""
    first = new_job()
    first.feed(300)
    first.service.start()
    first.await_relayed(300)
    first.service.stop()
    second = new_job(inputs={"in": 3}, outputs={"out": 3},
                     settings={"input.topics": f"{first.name}-out"})
    second.routes = {f"{first.name}-out": f"{second.name}-out"}
    second.service.start()
    second.await_relayed(300)
    second.service.stop()
    second.assert_exactly_once(300)


def test_a_full_producer_sends_what_lingers(new_job):
    job = new_job(inputs={"in": 1}, outputs={"out": 1}, settings={
        "producer.linger.ms": 600_000, "memory.max.bytes": "32M"})
    job.feed(200_000, size=20, style="plain")
    assert job.service.run("--until-end", timeout_s=120) == 0
    job.assert_exactly_once(200_000)


def test_an_emptied_topic_is_refilled_from_its_copy_as_the_manual_says(new_job, topics):
    there = new_job()
    (source, target), = there.routes.items()
    there.feed(30)
    run_to_end(there)
    topics("delete_records", before={source: ends(topics, source)})
    back = new_job(settings={"input.topics": target, "output.topic": source, "output.provenance": "positions"})
    run_to_end(back)
    assert sum(ends(topics, source).values()) == 60

    do("skip", there.service.ledger, there.service.file, "--to-end", "--input", source, "--reason", "refill")
    there.feed(6, first=30)
    run_to_end(there)
    assert sum(ends(topics, target).values()) == 36


def test_two_jobs_that_copy_in_a_circle_are_noticed(new_job):
    there = new_job()
    source, = there.inputs
    target, = there.outputs
    back = new_job()
    back.service.settings.update({"input.topics": target, "output.topic": source})
    assert_a_circle_is_noticed(there, back, target)

    # A copy from before isn't taken for one: the other job's records are there.
    there.service.start()
    there.feed(10, first=10)
    time.sleep(2)
    assert there.service.running(), there.service.log_tail()
    there.service.stop()
