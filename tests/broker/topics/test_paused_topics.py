"""One topic that can't go on is paused, and the others go on without it."""

import signal
import time

import pytest

from full import in_full_size
from job import MODES, noise
from recover import recover

COUNT = 300         # records of a topic at a time
LARGE = noise(15_000)


@pytest.fixture
def two_topics(new_job):
    def make(mode="idempotent", **settings):
        return new_job(inputs={"a": 2, "b": 2}, outputs={"a_out": 2, "b_out": 2}, route="{topic}_out",
                       configs={"a_out": {"max.message.bytes": 10_000}},
                       settings={**MODES[mode], "batch.max.records": 100, **settings})
    return make


def feed(job, topic, first):
    job.feed(COUNT, first=first, topics={f"{job.name}-{topic}": [0, 1]})


def await_size(job, topic, wanted, timeout_s=120):
    """Waits until so many of the topic's records are there; returns how many."""
    name = f"{job.name}-{topic}"
    deadline = time.monotonic() + timeout_s
    while (size := job.topics("tally", name=name, topics=[f"{name}_out"], isolation=job.isolation)["records"]) < wanted:
        assert job.service.running() and time.monotonic() < deadline, (topic, size, job.service.log_tail())
        time.sleep(0.05)
    return size


def refuse_one(job, topics):
    """In the middle of topic a."""
    for topic in "ab":
        feed(job, topic, 0)
    topics("produce", records=[{"topic": f"{job.name}-a", "partition": 0, "value": LARGE}])
    for topic in "ab":
        feed(job, topic, COUNT)


def mend(job, topics):
    topics("alter_configs", topic=f"{job.name}-a_out", configs={"max.message.bytes": 100_000})


def mend_and_finish(job, topics, records):
    mend(job, topics)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(records)


@pytest.mark.parametrize("mode", MODES)
def test_a_refused_record_stops_its_topic_only(two_topics, topics, mode):
    job = two_topics(mode)
    refuse_one(job, topics)
    job.service.start()
    job.service.await_log(f"input '{job.name}-a' is paused, and the others go on")
    await_size(job, "b", 2 * COUNT)
    feed(job, "b", 2 * COUNT)
    await_size(job, "b", 3 * COUNT)
    assert COUNT / 2 <= await_size(job, "a", 0) < 2 * COUNT
    assert "is paused: record" in recover("status", job.service.ledger).text
    assert recover("verify", job.service.ledger).code == 0
    refusals = job.service.rows("SELECT text FROM events WHERE kind = 'refusal'")
    assert len(refusals) == 1 and refusals[0][0].startswith(f"input '{job.name}-a' is paused"), refusals

    mend(job, topics)
    job.service.signal(signal.SIGHUP)
    await_size(job, "a", 2 * COUNT + 1)
    job.service.await_log(f"input '{job.name}-a' is read again")
    job.service.stop()
    job.assert_exactly_once(5 * COUNT + 1)
    assert recover("verify", job.service.ledger).code == 0
    assert recover("audit", job.service.file).code == 0


@pytest.mark.parametrize("mode", MODES)
def test_a_kill_while_a_topic_is_taken_out_of_its_batch(two_topics, topics, mode):
    job = two_topics(mode)
    refuse_one(job, topics)
    for moment in ("before", "after"):
        assert job.service.run(failpoint=f"held-{moment}-commit:kill") == -9, job.service.log_tail()
    job.service.start()
    await_size(job, "b", 2 * COUNT)
    job.service.stop()
    mend_and_finish(job, topics, 4 * COUNT + 1)


@pytest.mark.parametrize("mode", MODES)
def test_a_batch_of_which_nothing_is_left_was_never_planned(two_topics, topics, mode):
    job = two_topics(mode)
    feed(job, "b", 0)
    job.service.start()
    await_size(job, "b", COUNT)
    topics("produce", records=[{"topic": f"{job.name}-a", "partition": 0, "value": LARGE}])
    job.service.await_log("nothing is left of this batch")
    feed(job, "b", COUNT)
    await_size(job, "b", 2 * COUNT)
    job.service.stop()
    assert recover("verify", job.service.ledger).code == 0
    mend_and_finish(job, topics, 2 * COUNT + 1)


@in_full_size
def test_when_no_topic_can_go_on_the_job_ends(two_topics, topics):
    job = two_topics()
    topics("produce", records=[{"topic": f"{job.name}-a", "partition": 0, "value": LARGE}])
    topics("delete_topics", topics=[f"{job.name}-b"])
    assert job.service.run(timeout_s=120) == 77
    assert job.service.log().count("is paused") == 1


def test_a_topic_that_is_made_anew_or_deleted_stops_alone(two_topics, topics):
    job = two_topics()
    a = f"{job.name}-a"
    for topic in "ab":
        feed(job, topic, 0)
    job.service.start()
    job.await_relayed(2 * COUNT)
    topics("delete_topics", topics=[a])
    topics("create_topics", topics={a: {"partitions": 2}})
    feed(job, "a", COUNT)
    job.service.await_log(f"input '{a}' is paused.* is another topic than the one that was read", 20)
    feed(job, "b", COUNT)
    await_size(job, "b", 2 * COUNT)
    topics("delete_topics", topics=[a])
    feed(job, "b", 2 * COUNT)
    await_size(job, "b", 3 * COUNT)
    job.service.stop()


@pytest.mark.parametrize("mode", MODES)
def test_a_topic_that_goes_while_it_is_read_stops_alone(two_topics, topics, mode):
    """The batch under way ends without it, and the next ones come as before."""
    job = two_topics(mode, **{"batch.max.records": 100_000, "memory.max.bytes": "4MiB"})
    job.feed(10 * COUNT, size=8000, style="plain")      # more than the process holds
    job.service.start(delay_us=4000)
    job.service.await_log("ready")
    time.sleep(1)
    topics("delete_topics", topics=[f"{job.name}-a"])
    job.service.await_log(f"input '{job.name}-a' is paused", 30)
    await_size(job, "b", 5 * COUNT)
    feed(job, "b", 10 * COUNT)
    await_size(job, "b", 6 * COUNT)
    job.service.stop()
    assert recover("verify", job.service.ledger).code == 0


@pytest.mark.parametrize("mode", MODES)
def test_a_batch_in_doubt_ends_without_a_topic_that_was_deleted_since(two_topics, topics, mode):
    job = two_topics(mode, **{"batch.max.records": 100_000})
    for topic in "ab":
        feed(job, topic, 0)
    assert job.service.run(failpoint="deliver-first:kill") == -9, job.service.log_tail()
    topics("delete_topics", topics=[f"{job.name}-a"])
    job.service.start()
    job.service.await_log(f"input '{job.name}-a' is paused", 30)
    feed(job, "b", COUNT)
    await_size(job, "b", 2 * COUNT)
    job.service.stop()
    assert recover("verify", job.service.ledger).code == 0


def test_a_batch_in_doubt_ends_without_a_deleted_topic_that_the_settings_no_longer_have(two_topics, topics):
    job = two_topics(**{"batch.max.records": 100_000})
    for topic in "ab":
        feed(job, topic, 0)
    assert job.service.run(failpoint="plan-after-commit:kill") == -9, job.service.log_tail()
    topics("delete_topics", topics=[f"{job.name}-a"])
    job.service.settings["input.topics"] = f"{job.name}-b"
    job.service.start()
    await_size(job, "b", COUNT)
    job.service.await_log("batch 1 settled")
    job.service.stop()
    assert recover("verify", job.service.ledger).code == 0


def test_an_output_that_is_deleted_while_nothing_comes_stops_its_topic_only(two_topics, topics):
    job = two_topics()
    for topic in "ab":
        feed(job, topic, 0)
    job.service.start()
    job.await_relayed(2 * COUNT)
    topics("delete_topics", topics=[f"{job.name}-a_out"])
    job.service.await_log(f"input '{job.name}-a' is paused", 20)
    feed(job, "b", COUNT)
    await_size(job, "b", 2 * COUNT, 10)
    job.service.stop()


@pytest.mark.parametrize("mode", MODES)
def test_a_record_that_its_error_topic_refuses_too_stops_its_topic_only(two_topics, topics, mode):
    """It was set aside before, and isn't any more."""
    job = two_topics(mode, **{"on.bad.record": "set-aside", "error.topic": "{topic}_errors"})
    topics("create_topics", topics={f"{topic}_errors": {"partitions": 1, "configs": {"max.message.bytes": 10_000}}
                                    for topic in job.inputs})
    refuse_one(job, topics)
    job.service.start()
    job.service.await_log(f"input '{job.name}-a' is paused.*refuses it too", 20)
    await_size(job, "b", 2 * COUNT)
    job.service.kill()
    assert recover("verify", job.service.ledger).code == 0
    mend_and_finish(job, topics, 4 * COUNT + 1)
    assert recover("verify", job.service.ledger).code == 0
    assert job.service.one("SELECT set_aside FROM totals")["set_aside"] == 0


def test_a_topic_that_was_made_anew_is_not_read_by_a_batch_that_is_planned_ahead(new_case, topics):
    """Each batch names a new output, so it looks at the topics again. By then a SIGHUP has ended the pause."""
    count = 9
    job = new_case({"a": 1, "b": 1}, sql="INSERT INTO output (topic, value) SELECT 'NAME-to' || value, value FROM batch",
                   **{"output.create.topics": "true", "batch.max.records": 1, "batch.interval.ms": 0, "log.level": "debug"})
    a = f"{job.name}-a"
    job.feed((None, 0), topic="a")
    job.until_end()
    topics("delete_topics", topics=[a])
    topics("create_topics", topics={a: {"partitions": 1}})
    job.feed(*[(None, 0)] * count, topic="a")
    job.feed(*[(None, number) for number in range(1, count + 1)], topic="b")
    job.service.start(delay_us=300_000)
    job.service.await_log(f"input '{a}' is paused")
    for batch in range(3, count, 3):
        job.service.await_log(f"batch {batch}: staged → delivering")     # the next one is planned
        job.service.signal(signal.SIGHUP)
    job.service.await_log(f"batch {count} settled")
    job.service.stop()
    assert job.rows("SELECT next_offset FROM oncesink_input WHERE topic LIKE '%-a'") == [(1,)], job.service.log_tail()
