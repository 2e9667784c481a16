"""Offsets without records cost a limited job no allowance, unless the gap is small."""

import pytest

from gaps import COMPACTED, compact, values
from job import MODES
from recover import recover

CAP = {"batch.interval.ms": 100, "rate.max.per.partition": 500}     # 50 a batch
GO_ON = {"on.data.loss": "continue"}


def run_to_end(job):
    """The records of each batch of the ledger."""
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    return [row[0] for row in job.service.rows("SELECT records FROM batches ORDER BY batch")]


def losses(job):
    return [row[0].split(": ")[1] for row in job.service.rows("SELECT text FROM events WHERE kind = 'gap'")]


def job_with_backlog(new_job, settings, partitions=1):
    """It has read one record of each partition, and each ends at 3120."""
    job = new_job(inputs={"in": partitions}, settings=settings)
    job.feed(partitions, style="plain")
    run_to_end(job)
    job.feed(3119 * partitions, first=partitions, style="plain", size=10)
    return job


def lose(job, partitions=1):
    job.topics("delete_records", before={f"{job.name}-in": dict.fromkeys(range(partitions), 3000)})


@pytest.mark.parametrize("settings", [CAP, CAP | GO_ON, CAP | GO_ON | MODES["transactional"],
                                      {"batch.max.records": 50} | GO_ON])
def test_a_loss_costs_one_batch_and_gives_one_event(new_job, settings):
    job = job_with_backlog(new_job, settings)
    lose(job)
    if "on.data.loss" not in settings:
        assert job.service.run("--until-end") == 77
        assert recover("accept-loss", job.service.file, "--yes").code == 0
    assert run_to_end(job) == [1, 0, 50, 50, 20]
    assert losses(job) == ["offsets 1 to 2999 lost to retention"]


def test_a_loss_that_begins_in_a_batch_in_doubt_gives_one_event(new_job):
    job = job_with_backlog(new_job, CAP | GO_ON)
    assert job.service.run(failpoint="plan-after-commit:kill") == -9
    lose(job)
    assert run_to_end(job) == [1, 0, 50, 50, 20]
    assert losses(job) == ["offsets 1 to 2999 lost to retention"]


def test_partitions_that_take_turns_for_memory_remember_their_losses(new_job):
    job = job_with_backlog(new_job, CAP | GO_ON | {"memory.max.bytes": 32 << 20}, partitions=30)
    lose(job, 30)
    assert run_to_end(job) == [30, 0, 1500, 1500, 600]
    assert losses(job) == 30 * ["offsets 1 to 2999 lost to retention"]


def test_a_loss_gets_no_share_and_lifts_no_measured_rate(new_job):
    job = job_with_backlog(new_job, GO_ON | {"batch.interval.ms": 100}, partitions=2)
    lose(job)
    job.service.settings |= {"backpressure.enabled": "true", "backpressure.initial.rate": 1000}
    run_to_end(job)
    # Batch 2 has met the loss. The lags are then 120 and 3,069, and share 100 records.
    assert [row[0] for row in job.service.rows(
        "SELECT records FROM oncesink_batch_range WHERE batch = 3 ORDER BY partition")] == [3, 96]
    took_ms = job.service.one("SELECT processing_ms FROM batches WHERE batch = 3")[0]
    assert job.service.one("SELECT rate FROM batches WHERE batch = 4")[0] <= max(100, 99 * 1000 / max(took_ms, 1))


def test_a_compacted_topic_is_read_by_its_records(new_job, topics):
    job = new_job(inputs={"in": 1}, outputs={"out": 1}, configs={"in": COMPACTED}, settings=CAP)
    compact(topics, f"{job.name}-in", 0, 120 * [101])
    records = run_to_end(job)
    assert max(records) <= 50 and len(records) < 20, records    # by its offsets: 245 batches
    assert not job.service.rows("SELECT * FROM oncesink_state WHERE kind = 'gaps'")
    assert values(topics, f"{job.name}-out") == values(topics, f"{job.name}-in")


def test_small_gaps_count_and_the_status_says_so(new_job, topics):
    job = new_job(inputs={"in": 1}, configs={"in": COMPACTED}, settings=CAP | {"rate.max.per.partition": 2020})
    compact(topics, f"{job.name}-in", 0, 10 * [100])
    assert job.service.run("--until-end", failpoint="settle-after-commit:kill@4") == -9
    assert "gaps         batch 4 had 2 records, but counted as 202" in recover("status", job.service.file).text
    assert run_to_end(job) == [2, 2, 2, 2, 2, 1]
    assert "gaps  " not in recover("status", job.service.file).text
