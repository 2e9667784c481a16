"""Outputs that are compacted while a batch is in doubt, on a Kafka that does so at once."""

import base64
import time

import pytest

from recover import recover, run_to_end
from service import wait_until

COUNT = 1500
KEYS = 7
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 300, "min.cleanable.dirty.ratio": 0.001}


def text(word):
    return base64.b64encode(str(word).encode()).decode()


def die_and_be_compacted(topics, new_job, policy="compact", **how):
    """A batch of which a part was delivered, and then compaction has deleted some of that."""
    job = new_job(outputs={"out": 1}, configs={"out": {**COMPACTED, "cleanup.policy": policy}},
                  settings={"batch.max.records": 0}, **how)
    now_ms = int(time.time() * 1000)
    for first in range(0, COUNT, 500):
        topics("produce", records=[{"topic": topic, "partition": 0, "key": text(number % KEYS), "value": text(number),
                                    "timestamp": now_ms - 10 * (COUNT - number)}      # by which segments end
                               for number in range(first, first + 500) for topic in job.inputs])
    # A pass has 50 records with this delay.
    assert job.service.run(delay_us=2000, failpoint=f"deliver-middle:kill@{COUNT // 2 // 50}") == -9
    assert job.service.in_doubt()
    (end,), deadline = job.output_ends().values(), time.monotonic() + 120
    while there(job) == end:
        assert time.monotonic() < deadline, "nothing was compacted"
        time.sleep(0.2)
    return job


def there(job):
    """How many records a reader from the beginning finds."""
    name = f"{job.name}-again"
    try:
        return job.topics("tally", name=name, topics=[*job.outputs])["records"]
    finally:
        job.topics("tally", name=name, close=True)


def test_the_last_record_tells_how_far_one_input_partition_is_delivered(topics, new_job):
    job = die_and_be_compacted(topics, new_job, inputs={"in": 1})
    assert recover("resolve", job.service.file, "--assume", "delivered", "--yes", "--json").json()["nothing"]
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert "compacted" not in job.service.log()
    assert [*job.output_ends().values()] == [COUNT]     # each was written once


@pytest.mark.parametrize("assume", ["missing", "delivered"])
def test_with_several_input_partitions_a_person_decides(topics, new_job, assume):
    job = die_and_be_compacted(topics, new_job, inputs={"a": 1, "b": 1})
    assert job.service.run("--until-end") == 77
    assert "cannot find out which records" in job.service.log() and "was compacted since" in job.service.log()
    before, = job.output_ends().values()
    assert recover("resolve", job.service.file, "--yes").code == 64
    assert "records to compaction" in recover("resolve", job.service.file, "--assume", assume, "--yes").text
    run_to_end(job)
    after, = job.output_ends().values()
    assert after >= 2 * COUNT if assume == "missing" else after == before


def test_a_person_also_decides_if_the_log_has_lost_its_beginning_too(topics, new_job):
    job = die_and_be_compacted(topics, new_job, "compact,delete", inputs={"a": 1, "b": 1})
    output, = job.outputs
    before, = job.output_ends().values()
    job.topics("delete_records", before={output: {0: 1}})
    assert recover("resolve", job.service.file, "--yes").code == 64
    assert f"as in '{output}[0]'" in recover("resolve", job.service.file, "--output", output).complaint
    assert recover("resolve", job.service.file, "--assume", "delivered", "--yes").code == 0
    run_to_end(job)
    assert [*job.output_ends().values()] == [before]


def test_gaps_in_a_partition_that_the_batch_does_not_reach_stop_nothing(topics, new_job):
    """Another job leaves the marker of its transaction there."""
    job = new_job(inputs={"in": 2}, outputs={"out": 2}, configs={"out": COMPACTED})
    output, = job.outputs
    other = new_job(inputs={"in": 2}, settings={"delivery.mode": "transactional", "output.topic": output})
    for partition, writer in enumerate((job, other)):
        topics("feed", topics={topic: [partition] for topic in writer.inputs}, count=10, style="plain")
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    run_to_end(other)
    wait_until(lambda: sum(job.output_ends().values()) == 21)
    run_to_end(job)
    assert sum(job.output_ends().values()) == 21
