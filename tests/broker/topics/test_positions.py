"""output.provenance = positions: records without our header, which recovery counts (rule R7)."""

import base64
import itertools
import re
import shlex
import time

import pytest
from job import noise
from proxy import Api, answer
from recover import follow, recover
from wire import Error, refusal

POSITIONS = {"output.provenance": "positions", "recovery.settle.ms": 200}
BAD = noise(30_000)
FOREIGN = base64.b64encode(b"somebody else's").decode()


@pytest.fixture
def counted_job(new_job):
    def make(settings=None, **how):
        return new_job(**{"inputs": {"in": 1}, "outputs": {"out": 1}, **how,
                          "settings": {**POSITIONS, **(settings or {})}})
    return make


def run(job, code=0, **how):
    assert job.service.run("--until-end", **how) == code, job.service.log_tail()
    return job.service.log()


def write(topics, topic, value=FOREIGN):
    """Returns the record's offset."""
    return topics("produce", records=[{"topic": topic, "partition": 0, "key": None, "headers": [],
                                       "value": value}])["offsets"][0]


def records(job, end=""):
    return sum(high for (topic, _), high in job.output_ends().items() if topic.endswith(end))


def kill_with(job, count, end="", **how):
    """In the middle of a batch, when the outputs, or the one of that name, have that many records."""
    job.service.start(delay_us=500, **how)
    deadline = time.monotonic() + 120
    while records(job, end) < count:
        assert job.service.running() and time.monotonic() < deadline, job.service.log_tail()
    job.service.kill()
    assert job.service.in_doubt()


def values(job, end):
    """Of all records in the input or the output."""
    topic = f"{job.name}-{end}"
    high = job.topics("ends", topics=[topic])[topic]["0"]["high"]
    return [each["value"] for each in job.topics("fetch", to={topic: {"0": high}})["records"]]


def test_kills_in_mid_batch_double_and_lose_nothing(counted_job, topics):
    """With checkpoints, and records that were set aside before and behind them."""
    job = counted_job({"on.bad.record": "set-aside"}, inputs={"in": 2}, outputs={"out": 3},
                      configs={"out": {"max.message.bytes": 10_000}})
    topics("create_topics", topics={f"{job.name}-in_error": {"partitions": 1}})
    absent = []
    for first in range(0, 5000, 1000):
        job.feed(1000, first=first)
        absent.append([f"{job.name}-in", 0, write(topics, f"{job.name}-in", BAD)])
    for count in (1000, 1500, 2500):
        kill_with(job, count, clock_speed=20)
    assert job.service.one("SELECT sum(records) FROM oncesink_batch_progress")[0] > 0
    run(job)
    job.assert_exactly_once(5000, provenance="none", absent=absent)
    assert job.tally_errors(f"{job.name}-in_error") == len(absent)
    assert not job.service.rows("SELECT 1 FROM events WHERE kind = 'double'")
    assert job.service.one("SELECT records, found > 0 FROM batches WHERE outcome = 'recovered'")[:] == (5005, 1)


def every_third():
    numbers = itertools.count()
    return lambda _: next(numbers) % 3 == 2


def test_a_producer_that_is_replaced_in_mid_batch_doubles_and_loses_nothing(counted_job, peer, proxied):
    """Requests are executed, and it doesn't know."""
    kafka, proxy = proxied
    job = counted_job({"bootstrap.servers": kafka.proxied_bootstrap}, at=peer.at(kafka.bootstrap),
                      inputs={"in": 2}, outputs={"out": 2})
    rule = proxy.add(answer(lambda request: refusal(request, Error.UNKNOWN_SERVER_ERROR),
                            execute=True),
                     api=Api.PRODUCE, client=job.name, when=every_third(), times=2)
    job.feed(2000)
    run(job, delay_us=200)
    assert rule.hits and job.service.rows("SELECT 1 FROM events WHERE kind = 'recovery'")
    job.assert_exactly_once(2000, provenance="none")


def test_a_stranger_in_mid_batch_stops_the_job_behind_the_batch(counted_job, topics):
    job = counted_job()
    job.feed(1000)
    job.service.start("--until-end", delay_us=4000)
    while records(job) < 100:
        assert job.service.running(), job.service.log_tail()
    write(topics, f"{job.name}-out")
    assert job.service.wait() == 77
    assert "another producer writes to the partition" in job.service.log() and not job.service.in_doubt()
    job.feed(500, first=1000)
    run(job)        # as the message says
    there = values(job, "out")
    assert there.count(FOREIGN) == 1
    assert [each for each in there if each != FOREIGN] == values(job, "in")


@pytest.mark.parametrize("assume", ["delivered", "missing"])
def test_a_stranger_behind_a_batch_in_doubt_lets_a_person_decide(counted_job, topics, assume):
    """Else the job would leave out one record too many."""
    job = counted_job()
    job.feed(2000)
    kill_with(job, 500)
    there = write(topics, f"{job.name}-out")
    command = re.search(r"oncesink-recover (resolve .*) --assume delivered\|missing", run(job, 77))[1]
    assert records(job) == there + 1
    done = recover(*shlex.split(command), "--assume", assume, "--yes")
    assert done.code == 0 and "done: " in done.text, done
    job.feed(500, first=2000)
    run(job)
    wanted = values(job, "in")
    assert values(job, "out") == [*wanted[:there], FOREIGN,
                                  *wanted[2000 if assume == "delivered" else 0:]]


def test_records_that_the_ledger_does_not_know_stop_a_start(counted_job, topics):
    """An old copy of the ledger would deliver them again. Headers let the job go on."""
    job = counted_job()
    job.feed(100)
    run(job)
    write(topics, f"{job.name}-out")
    job.feed(100, first=100)
    assert "that the ledger doesn't know, starting at offset 100." in run(job, 77)
    job.service.settings["output.provenance"] = "headers"
    run(job)
    write(topics, f"{job.name}-out")
    job.service.settings["output.provenance"] = "positions"
    job.feed(100, first=200)
    run(job)        # what stood there before counts no longer
    run(job)
    there = values(job, "out")
    assert there.count(FOREIGN) == 2
    assert [each for each in there if each != FOREIGN] == values(job, "in")


@pytest.mark.parametrize("how, words", [
    ({"inputs": {"in": 3}, "outputs": {"out": 2}}, "--alter"),
    ({"configs": {"in": {"cleanup.policy": "compact"}}}, "is compacted")])
def test_topics_whose_records_cannot_be_counted_are_refused(counted_job, how, words):
    assert words in run(counted_job(**how), 77)


def test_a_topic_that_is_gone_cannot_leave_a_batch_of_which_some_is_there(counted_job, topics):
    """Only the topic tells how far it is delivered."""
    job = counted_job(inputs={"a": 1, "b": 1}, outputs={"a_out": 1, "b_out": 1}, route="{topic}_out")
    job.feed(4000)
    kill_with(job, 100, "a_out")    # the batch may begin with either input
    topics("delete_topics", topics=[f"{job.name}-a"])
    assert job.service.run() == 77
    assert f"later records of '{job.name}-a'[0] are delivered already" in job.service.log()
    assert "create it again" in job.service.log()
    topics("create_topics", topics={f"{job.name}-a": {"partitions": 1}})
    assert job.service.run() == 77
    assert "are delivered already" in job.service.log() and "create it again" not in job.service.log()
    follow(job.service, "forget")
    assert "set output.provenance = headers" in run(job, 77)    # nothing tells any more how many of its records are there
    assert job.output_ends()[f"{job.name}-b_out", 0] == 2000
