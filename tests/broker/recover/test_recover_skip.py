"""A person gives up a record on which the job stops: that one goes to its error topic, and all others arrive as if
on.bad.record had nothing to do."""

import pytest

from job import MODES
from recover import follow, recover, refuse_to_run, refused, run_to_end
from refused_record import BAD, job_with_a_bad_record

COUNT = 3 * BAD + 300

FAILING = """
CREATE TABLE IF NOT EXISTS kept (offset INTEGER CHECK (offset <> 70), partition INTEGER);
INSERT INTO kept SELECT offset, partition FROM batch WHERE partition < 2;
INSERT INTO output (key, value) SELECT key, value FROM batch;
"""


@pytest.mark.parametrize("refusal", ["too_large", "timestamp_ahead"])
@pytest.mark.parametrize("mode", list(MODES))
def test_a_refused_record_that_is_given_up_goes_to_its_error_topic(new_job, topics, refusal, mode):
    job, topic = job_with_a_bad_record(new_job, topics, refusal, "stop")
    job.service.settings.update(MODES[mode])
    job.isolation = "read_committed"
    refuse_to_run(job, f"--record '{topic}[1]:{BAD}'")
    follow(job.service, "skip")
    run_to_end(job)
    job.assert_exactly_once(COUNT, absent=[[topic, 1, BAD]])
    assert job.tally_errors(f"{job.name}-error") == 1
    aside = job.service.rows("SELECT topic, partition, offset FROM set_aside_records")
    assert [tuple(row) for row in aside] == [(topic, 1, BAD)]
    job.service.close_ledger()
    assert recover("verify", job.service.ledger).code == 0
    assert recover("audit", job.service.file).code == 0


def test_a_kill_after_the_decision_changes_nothing(new_job, topics):
    job, topic = job_with_a_bad_record(new_job, topics, "too_large", "stop")
    refuse_to_run(job, "oncesink-recover skip")
    follow(job.service, "skip")
    assert job.service.run("--until-end", failpoint="set-aside-after-commit:kill") == -9
    run_to_end(job)
    job.assert_exactly_once(COUNT, absent=[[topic, 1, BAD]])


def test_an_error_topic_that_is_missing_is_named_at_once(new_job, topics):
    """Nobody needed it until then."""
    job, topic = job_with_a_bad_record(new_job, topics, "too_large", "stop")
    error = f"{job.name}-error"
    topics("delete_topics", topics=[error])
    refuse_to_run(job, "oncesink-recover skip")
    follow(job.service, "skip")
    job.service.start()
    job.service.await_log(f"the dead-letter topic '{error}' isn't there: create it .*; waiting for it", 10)
    topics("create_topics", topics={error: {"partitions": 1}})
    job.await_relayed(COUNT)
    job.service.stop()
    job.assert_exactly_once(COUNT, absent=[[topic, 1, BAD]])


def test_only_that_record_is_given_up(new_job, topics):
    job, topic = job_with_a_bad_record(new_job, topics, "too_large", "stop")
    refuse_to_run(job, f"'{topic}[1]:{BAD}'")
    other = recover("skip", job.service.file, "--record", f"{topic}[1]:{BAD + 1}", "--reason", "no", "--yes")
    assert other.code == 0, other
    refuse_to_run(job, f"'{topic}[1]:{BAD}'")
    topics("alter_configs", topic=f"{job.name}-out", configs={"max.message.bytes": 1_000_000})
    run_to_end(job)
    job.assert_exactly_once(COUNT + 1)      # also the one that was given up: nothing refused it
    assert "was processed" in refused("skip", job.service.file, "--record", f"{topic}[1]:{BAD}", "--reason", "no",
                                      code=64)


@pytest.mark.parametrize("mode", list(MODES))
def test_a_record_that_the_sql_fails_on_is_given_up(new_orders, mode):
    job = new_orders(mode=mode, pipeline=FAILING)
    job.feed(600)
    for partition in (0, 1):
        refuse_to_run(job, f"--record '{job.input}[{partition}]:70'")
        job.service.close_ledger()
        done = recover("skip", job.service.file, "--record", f"{job.input}[{partition}]:70", "--reason", "no", "--yes")
        assert done.code == 0, done
    run_to_end(job)
    assert job.service.one("SELECT count(*) FROM kept")[0] == 398
    assert job.service.one("SELECT count(*) FROM set_aside_records")[0] == 2
