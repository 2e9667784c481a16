"""A batch in doubt whose outputs can't be read back any more: refused, decided by `resolve`, finished."""

import pytest

from recover import do, finish, kill_in_mid_batch, recover, refuse_to_run, refused, run_to_end
from refused_record import job_with_a_bad_record


def in_doubt(new_job, count=3000, there=300, **how):
    """A job with a batch in doubt, of which about `there` records are out."""
    job = new_job(**{"inputs": {"in": 1}, "outputs": {"out": 1}, **how})
    job.feed(count)
    kill_in_mid_batch(job, there)
    job.service.close_ledger()
    return job


def progress(job):
    """What a checkpoint accounts for: none in a batch of less than 5 s."""
    count = job.service.one("SELECT coalesce(sum(records), 0) FROM oncesink_batch_progress")[0]
    job.service.close_ledger()
    return count


def resolve(job, *arguments):
    return do("resolve", job.service.ledger, job.service.file, *arguments)


def test_what_is_left_tells_of_what_is_gone(new_job, topics):
    job = in_doubt(new_job)
    gone = progress(job) + 100
    topics("delete_records", before={f"{job.name}-out": {0: gone}})
    refuse_to_run(job, f"log begins at {gone}", "oncesink-recover resolve")
    resolve(job)    # nothing has to be assumed
    run_to_end(job)
    result = job.check()
    assert result["missing"] == gone and result["doubled"] == result["out_of_order"] == 0, result
    assert not job.service.rows("SELECT 1 FROM events WHERE kind = 'double'")


def test_a_dead_letter_that_is_left_is_not_sent_again(new_job, topics):
    """A stranger's record before it is deleted."""
    job, _ = job_with_a_bad_record(new_job, topics, "too_large", "set-aside")
    error = f"{job.name}-error"
    assert job.service.run(failpoint="set-aside-after-commit:kill") == -9
    partitions = [*map(int, topics("ends", topics=[error])[error])]
    topics("feed", topics={error: partitions}, count=len(partitions))
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    assert job.tally_errors(error) == 1
    topics("delete_records", before={error: dict.fromkeys(partitions, 1)})
    refuse_to_run(job, "oncesink-recover resolve")
    resolve(job)
    run_to_end(job)
    assert sum(end["high"] for end in topics("ends", topics=[error])[error].values()) == len(partitions) + 1


@pytest.mark.parametrize("assume", ["delivered", "missing"])
def test_what_cannot_be_told_is_decided(new_job, topics, assume):
    job = in_doubt(new_job)
    accounted = progress(job)
    topics("delete_records", before={f"{job.name}-out": {0: -1}})
    refuse_to_run(job, "--assume missing;", "--assume delivered")
    complaint = refused("resolve", job.service.file, "--yes", code=64)
    assert "needs --assume" in complaint
    shown = recover("resolve", job.service.file, "--json").json()
    assert shown["batch"] > 0 and "--assume missing" in shown["text"], shown
    assert [(output["topic"], output["sources_untold"]) for output in shown["outputs"]] == [
        (f"{job.name}-out", 1)], shown
    resolve(job, "--assume", assume)
    topics("feed", topics=job.all_inputs(), count=500, seed=3, first=3000)
    run_to_end(job)
    result = job.check()
    assert result["missing"] == (3000 if assume == "delivered" else accounted), result
    assert result["doubled"] == result["out_of_order"] == 0, result
    assert job.service.rows("SELECT 1 FROM events WHERE kind = 'operator'")


def test_outputs_are_decided_one_by_one(new_job, topics):
    job = in_doubt(new_job, inputs={"in": 2}, outputs={"out": 2}, there=2300)
    out = f"{job.name}-out"
    accounted = progress(job)
    topics("delete_records", before={out: {0: -1, 1: -1}})
    refuse_to_run(job, "oncesink-recover resolve")
    assert "nothing to decide" in refused("resolve", job.service.file,
                                          "--assume", "missing", "--output", f"{out}[7]", code=64)
    resolve(job, "--assume", "delivered", "--output", f"{out}[0]")
    refuse_to_run(job, f"'{out}'[1]")
    resolve(job, "--assume", "missing")
    run_to_end(job)
    result = job.check()
    assert 1500 <= result["missing"] <= 1500 + accounted and result["doubled"] == 0, result


def test_what_can_be_read_needs_no_decision(new_job):
    job = in_doubt(new_job)
    answer = recover("resolve", job.service.file, "--assume", "missing", "--yes", "--json")
    assert answer.code == 0 and answer.json()["nothing"], answer
    finish(job, 3000)


@pytest.mark.parametrize("assume", ["delivered", "missing"])
def test_a_transactional_batch_without_mark_or_record_is_decided(new_job, topics, assume):
    job = in_doubt(new_job, there=500, settings={"delivery.mode": "transactional"})
    topics("delete_group", group=job.name)
    topics("delete_records", before={f"{job.name}-out": {0: -1}})
    refuse_to_run(job, "--assume missing;", "--assume delivered")
    shown = recover("resolve", job.service.file)
    assert shown.code == 0 and "--assume missing, and none with" in shown.text, shown
    done = recover("resolve", job.service.file, "--assume", assume, "--yes")
    assert done.code == 0 and "done: " in done.text, done
    job.feed(100, first=3000)
    run_to_end(job)
    ends = topics("ends", topics=[f"{job.name}-out"])[f"{job.name}-out"]["0"]
    records = len(topics("fetch", to={f"{job.name}-out": {"0": ends["high"]}},
                         isolation="read_committed")["records"])
    assert records == (3100 if assume == "missing" else 100)
