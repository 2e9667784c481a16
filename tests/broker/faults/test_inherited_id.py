"""An idempotent job's next process inherits the producer id and the sequence numbers of a killed one. So the broker
takes either a late request or its successor, never both. Where a broker doesn't allow that, the job waits.

CI has some of the combinations, and ONCESINK_FULL=1 has all.
"""

import base64
import contextlib
import itertools
import re
import signal
import sqlite3
import struct
import threading
import time

import pytest

from full import FULL
from job import Job, noise
from late import AFTER, BEFORE, KINDS, LATER, MOMENTS, WRITTEN, DeadLetters, Mirror, Stories, records_of
from proxy import Api, alter, answer, delay, let_pass
from recover import copy_of, ends, recover
from service import Service, wait_until
from wire import Error, acknowledged, blank_producers, produced, refusal

SIZES = {"one": True, "many": False}        # records a request
DEATHS = {"once": {}, "first_batch": {"first_batch": True}, "twice": {"deaths": 2}}
LATE_S = 0.3        # within the default settle wait
PRODUCERS_MAX = 4


def cases(*dimensions, in_ci):
    return list(itertools.product(*dimensions)) if FULL else in_ci


@pytest.fixture
def stories(proxied, peer, tmp_path, name):
    kafka, proxy = proxied
    with Stories(kafka, proxy, peer.at(kafka.bootstrap), tmp_path, name) as made:
        yield made


@pytest.mark.parametrize("kind, size, moment, deaths", cases(KINDS, SIZES, MOMENTS, DEATHS, in_ci=[
    ("mirror", "many", BEFORE, "first_batch"), ("mirror", "one", AFTER, "twice"), ("mirror", "many", LATER, "once"),
    ("merged", "one", BEFORE, "once"), ("merged", "many", AFTER, "once"), ("merged", "one", LATER, "first_batch"),
    ("sql", "many", BEFORE, "twice"), ("sql", "one", AFTER, "first_batch"),
    ("positions", "many", BEFORE, "once"), ("positions", "one", BEFORE, "twice"),
    ("positions", "many", AFTER, "first_batch")]))
def test_a_late_request_duplicates_nothing(stories, kind, size, moment, deaths):
    stories.late_request(kind, SIZES[size], moment, **DEATHS[deaths]).assert_quiet()


@pytest.mark.parametrize("size, moment", cases(SIZES, MOMENTS, in_ci=[("one", BEFORE), ("many", AFTER)]))
def test_a_mirror_to_an_output_with_log_append_time_is_exact(stories, size, moment):
    """There each answer has a time, so the answer to a repeated request looks like any other."""
    stories.late_request("mirror", SIZES[size], moment, log_append_time=True)


def test_a_kill_as_a_quota_begins_duplicates_nothing(stories):
    stories.kills_as_a_quota_begins(30 if FULL else 2)


def test_sequence_numbers_wrap(stories):
    """A broker takes any first number, so the ledger can claim that the id has come far."""
    job = stories.killed("merged", True, LATER, first_batch=True)
    job.line.kept.clear()
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        ledger.execute("UPDATE oncesink_output SET next_sequence = 2147483645, "
                       "producer_id = (SELECT producer_id FROM oncesink_ledger)")
    job.line.hold(passes=6)
    job.service.start(ready=False)
    job.await_held()
    job.kill(lambda: AFTER)
    assert [produced(late.request)["sequence"] for late in job.line.kept] == [3]
    job.run_to_end()
    job.assert_exact()
    assert "for late requests" not in job.service.log_path.read_text()


def test_an_error_topic_keeps_its_numbers_until_a_later_batch_needs_them(stories):
    """The batch in doubt has no dead letter, so its recovery doesn't read the error topic."""
    job = stories.new_job(DeadLetters)
    job.service.start()
    for _ in range(3):
        job.feed(6)
    job.await_true("all is delivered", job.is_settled)
    job.line.hold()
    Mirror.feed(job, 6)
    job.await_held()
    job.kill(lambda: AFTER)
    job.service.start()
    job.await_true("the batch is finished", job.is_settled)
    for _ in range(3):
        job.feed(6)
    job.await_true("all is delivered", job.is_settled)
    job.service.stop()
    job.assert_exact()
    assert "replacing the producer" not in job.service.log_path.read_text()


class TwoTopics(Mirror):
    def make(self, folder):
        job = Job(self.topics, folder, self.name, inputs={"a": 1, "b": 1}, outputs={"a_out": 1, "b_out": 1},
                  route="{topic}_out")
        return job, list(job.outputs)


def test_a_paused_topic_keeps_what_a_late_request_has_brought(stories):
    """The late request arrives after the recovery's reading, while its successors are refused for their content."""
    job = stories.killed(TwoTopics, False, LATER, first_batch=True)
    job.line.kept = [late for late in job.line.kept if late.place[0].endswith("a_out")]
    kept, = job.line.kept
    refusals = itertools.count(1)

    def refuse(request):
        if next(refusals) == 2:     # the record travels alone now, so this refusal pauses the topic
            job.line.release_all()
        return refusal(request, Error.MESSAGE_TOO_LARGE)

    stories.proxy.remove(job.line.rule)
    rule = stories.proxy.add(answer(refuse), api=Api.PRODUCE, times=None,
                             when=lambda request: produced(request)["topic"] == kept.place[0])
    job.service.start()
    job.service.await_log("is paused, and the others go on")
    job.service.stop()
    stories.proxy.remove(rule)
    job.run_to_end()
    assert kept.outcome == WRITTEN
    job.assert_exact()


@pytest.mark.parametrize("kind", ["mirror", "sql"])
def test_records_that_a_late_request_brings_arent_missed_in_the_input(stories, kind):
    job = stories.new_job(kind)
    job.feed(1)
    job.line.hold()
    job.service.start(ready=False)
    job.await_held()
    job.kill(lambda: LATER)
    topic, = job.service.settings["input.topics"].split(",")
    stories.topics("delete_records", before={topic: ends(stories.topics, topic)})
    job.service.start("--until-end", ready=False)
    job.service.await_log("0 of at most 1 records were delivered")
    job.line.release_all()
    assert job.service.wait() == 0, job.service.log_tail()
    assert sum(len(records_of(stories.topics, output)) for output in job.outputs) == 1


def put(job, topic, *values, partition=0, **fields):
    job.topics("produce", records=[{"topic": f"{job.name}-{topic}", "partition": partition,
                                    "value": base64.b64encode(value.encode()).decode(), **fields} for value in values])


def values_of(job):
    return [base64.b64decode(record["value"]).decode() for record in records_of(job.topics, job.outputs[0])]


@pytest.mark.parametrize("kind, times", [("mirror", "CreateTime"), ("mirror", "LogAppendTime"),
                                         ("positions", "LogAppendTime")])
def test_a_late_record_that_was_left_out_doesnt_take_the_next_ones_place(stories, kind, times):
    """The input loses b while its request is on the way. That arrives when its batch is settled."""
    job = stories.new_job(kind, log_append_time=times == "LogAppendTime", settings={"on.data.loss": "continue"})
    put(job, "in", "a")
    job.run_to_end()
    put(job, "in", "b")
    job.line.hold()
    job.service.start(ready=False)
    job.await_held()
    job.kill(lambda: LATER)
    stories.topics("delete_records", before={f"{job.name}-in": {0: 2}})
    job.service.start()
    job.service.await_log("batch 2 settled")
    job.line.release_all()
    put(job, "in", "c")
    wait_until(lambda: len(values_of(job)) == 3, timeout_s=30)
    assert values_of(job) == ["a", "b", "c"], job.service.log_tail()


def test_a_job_goes_on_after_forget_has_dropped_delivered_records_of_its_batch(stories):
    job = stories.new_job("merged", single=True, settings={"producer.compression.type": "none"})
    for topic in "ab":
        put(job, topic, *[topic] * 3)
    job.line.hold(passes=1)
    job.service.start(ready=False)
    job.await_held()
    job.kill(lambda: LATER)
    delivered, = values_of(job)
    topic = f"{job.name}-{delivered}"
    stories.topics("delete_topics", topics=[topic])
    stories.topics("create_topics", topics={topic: {"partitions": job.job.inputs[topic]}})
    assert recover("forget", job.service.file, "--input", topic, "--yes").code == 0
    job.run_to_end()
    assert values_of(job) == [delivered, *["b" if delivered == "a" else "a"] * 3]


def test_an_error_topic_with_log_append_time_costs_one_producer(stories):
    job = Job(stories.topics, stories.folder, stories.name, inputs={"in": 8}, outputs={"out": 8},
              configs={"out": {"max.message.bytes": 10_000}}, settings={"on.bad.record": "set-aside"})
    errors = f"{job.name}-in_error"
    stories.topics("create_topics", topics={
        errors: {"partitions": 8, "configs": {"message.timestamp.type": "LogAppendTime"}}})
    stories.topics("produce", records=[{"topic": f"{job.name}-in", "partition": partition, "value": noise(12_000)}
                                       for partition in range(8)])
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert len(records_of(stories.topics, errors)) == 8
    assert job.service.log().count("replacing the producer") == 1 and "for late requests" not in job.service.log()


def input_of(request):
    """The topic that the record in a request comes from, by its header. The request isn't compressed."""
    return re.search(rb"/([\w-]+)/\d+/\d+/0", request.frame)[1].decode()


def hide(stories, topic):
    """A rule: the answers to Fetch requests name another topic instead of this one."""
    described = stories.topics("describe_topics", topics=[topic])[topic]
    topic_id = base64.urlsafe_b64decode(described["topic_id"] + "==")
    return stories.proxy.add(alter(lambda fetched: fetched.replace(topic_id, topic_id[::-1])), api=Api.FETCH, times=None)


@pytest.mark.parametrize("times, nth", cases(("CreateTime", "LogAppendTime", "none"), range(2, 11), in_ci=[
    ("CreateTime", 4), ("LogAppendTime", 4), ("none", 4)]))
def test_a_frozen_job_and_a_clone_of_its_ledger_lose_nothing(stories, times, nth):
    """The job freezes with its nth request on the way, and wakes between its clone's first two requests. The clone
    begins with the other input, so two records may have one sequence number. Duplicates are allowed."""
    job = stories.new_job("merged", single=True, log_append_time=times == "LogAppendTime",
                          settings={"producer.compression.type": "none"})
    values = {topic: [f"{topic}{number}" for number in range(15)] for topic in "ab"}
    for topic in "ab":
        put(job, topic, *values[topic], **({"timestamp": -1} if times == "none" else {}))
    gates = threading.Event(), threading.Event()
    frozen = stories.proxy.add(delay(gate=gates[0]), api=Api.PRODUCE, nth=nth)
    job.service.start("--until-end", ready=False)
    topic = input_of(frozen.await_hits())
    job.service.signal(signal.SIGSTOP)
    hidden = hide(stories, topic)
    first, second = (stories.proxy.add(act, api=Api.PRODUCE) for act in (let_pass(), delay(gate=gates[1])))
    folder = copy_of(job.service)
    clone = Service(folder, {**job.service.settings, "ledger.path": folder / "ledger.db"})
    try:
        clone.start("--until-end", ready=False)
        assert input_of(first.await_hits()) != topic
        stories.proxy.remove(hidden)
        second.await_hits()
        job.service.signal(signal.SIGCONT)
        gates[0].set()
        codes = [job.service.wait()]
        gates[1].set()
        codes.append(clone.wait())
    finally:
        clone.close()
    found = values_of(job)
    print(f"{len(found) - len(set(found))} duplicates; the job has ended with {codes[0]}, its clone with {codes[1]}")
    assert set(found) == {*values["a"], *values["b"]} and set(codes) <= {0, 77}, (
        f"{found}\n{job.service.log_tail()}\nthe clone:\n{clone.log_tail()}")


def finish_after_a_kill(job, is_late):
    """The kept requests are lost, or they arrive LATE_S after the kill."""
    job.service.start("--until-end", ready=False)
    if is_late:
        time.sleep(LATE_S)
        job.line.release_all()
    assert job.service.wait() == 0, job.service.log_tail()
    job.feed(12)
    job.run_to_end()
    job.assert_exact()


REFUSALS = "OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "INVALID_PRODUCER_EPOCH"
FATES = {"lost": False, "late": True}


@pytest.mark.parametrize("error, kind, fate", cases(REFUSALS, KINDS, FATES, in_ci=[
    (REFUSALS[0], "mirror", "late"), (REFUSALS[0], "positions", "lost"),
    (REFUSALS[1], "merged", "late"), (REFUSALS[2], "sql", "late")]))
def test_a_broker_that_refuses_inherited_ids_gets_each_record_once(stories, error, kind, fate):
    """The proxy takes a producer id only from the connection that has used it first."""
    owners = {}

    def is_inherited(request):
        return owners.setdefault(produced(request)["producer"], request.connection) != request.connection

    refused = stories.proxy.add(answer(lambda request: refusal(request, Error[error])), api=Api.PRODUCE,
                                times=None, when=is_inherited)
    job = stories.killed(kind, True, LATER)
    refused.hits.clear()
    finish_after_a_kill(job, FATES[fate])
    assert refused.hits, "the job has inherited no id"
    assert fate == "lost" or WRITTEN in [late.outcome for late in job.line.released]


@pytest.mark.parametrize("kind, size, fate", cases(KINDS, SIZES, FATES, in_ci=[
    ("mirror", "one", "late"), ("merged", "many", "lost")]))
def test_a_broker_that_returns_no_producer_ids_gets_each_record_once(stories, kind, size, fate):
    """With one record a request, the output has a part of the batch at the kill. With many it has none."""
    changed = []

    def blank(fetched):
        blanked = blank_producers(fetched)
        changed.append(blanked != fetched)
        return blanked

    stories.proxy.add(alter(blank), api=Api.FETCH, times=None)
    job = stories.killed(kind, SIZES[size], LATER)
    changed.clear()
    finish_after_a_kill(job, FATES[fate])
    assert any(changed)


@pytest.mark.parametrize("kind", KINDS if FULL else ["merged"])
def test_a_broker_whose_answers_always_have_a_time_costs_few_producers(stories, kind):
    """On a topic with CreateTime, Kafka answers with a time only if it takes a request for a repeated one."""
    def add_time(request):
        def change(answered):
            at = acknowledged(request, answered)["time_at"]
            return answered[:at] + struct.pack(">q", int(1000 * time.time())) + answered[at + 8:]
        return alter(change)

    rule = stories.proxy.add(add_time, api=Api.PRODUCE, times=None)
    job = stories.new_job(kind, single=True, settings={"batch.max.records": 15})
    job.feed(150)
    job.run_to_end()
    job.assert_exact()
    producers = {request.connection for request in rule.hits}
    assert len(rule.hits) >= 150 and len(producers) <= PRODUCERS_MAX, job.service.log_tail()
