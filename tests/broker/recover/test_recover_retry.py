"""Records that the SQL set aside go through it once more when it was mended: each once, whatever dies meanwhile."""

import contextlib
import sqlite3

import pytest
from orders import PARTITIONS
from recover import do, recover, refused, run_to_end

COUNT = 3000
SQL = """
CREATE TABLE IF NOT EXISTS seen (partition INTEGER, offset INTEGER, PRIMARY KEY (partition, offset)) STRICT;
INSERT INTO set_aside SELECT topic, partition, offset, 'bad' FROM batch WHERE offset % {} = 0;
INSERT INTO output (key, value) SELECT key, value FROM batch;
INSERT INTO seen SELECT partition, offset FROM batch;
"""


def begin(new_orders, mode="idempotent"):
    """Every tenth record is set aside; then the SQL is mended for all but every hundredth."""
    job = new_orders(mode=mode, pipeline=SQL.format(10), **{"ledger.keep.batches": 1})
    job.feed(COUNT)
    run_to_end(job)
    assert job.service.one("SELECT count(*) FROM set_aside_records")[0] == COUNT // 10
    (job.service.folder / "pipeline.sql").write_text(SQL.format(100))
    return job


def assert_retried(job, topics):
    """Each record is in the table and the output once; what failed again is in the error topic again."""
    bad = COUNT // 100
    assert job.service.one("SELECT count(*) FROM seen")[0] == COUNT - bad
    stable = {part: each["stable"] for part, each in topics("ends", topics=[job.output])[job.output].items()}
    sent = topics("fetch", to={job.output: stable}, isolation="read_committed")["records"]
    assert len(sent) == COUNT - bad, job.service.log_tail()
    assert job.service.one("SELECT count(*) FROM set_aside_records WHERE retry IS NULL")[0] == bad
    job.service.close_ledger()
    answer = recover("verify", job.service.ledger)
    assert answer.code == 0, answer


@pytest.mark.parametrize("mode,moment", [
    ("idempotent", "stage-before-commit"), ("idempotent", "deliver-first"),
    ("transactional", "stage-after-commit"), ("transactional", "transaction-before-commit")])
def test_each_record_goes_through_the_mended_sql_once(new_orders, topics, mode, moment):
    job = begin(new_orders, mode)
    done = do("retry", job.service.ledger, job.service.file)
    assert f"{COUNT // 10}: bad" in done.text, done
    assert job.service.run("--until-end", failpoint=f"{moment}:kill") == -9, job.service.log_tail()
    run_to_end(job)
    assert_retried(job, topics)
    run_to_end(job)
    assert_retried(job, topics)
    answer = recover("audit", job.service.file)
    assert answer.code == 0, answer


def test_one_record_alone(new_orders, topics):
    job = begin(new_orders)
    record = f"{job.input}[1]:10"
    do("retry", job.service.ledger, job.service.file, "--record", record)
    job.feed(PARTITIONS, first=COUNT)
    run_to_end(job)
    assert job.service.one("SELECT count(*) FROM seen WHERE partition = 1 AND offset = 10")[0] == 1
    assert job.service.one("SELECT count(*) FROM seen")[0] == COUNT - COUNT // 10 + 1
    assert "awaits a retry" in refused("retry", job.service.file, "--record", record, code=64)


def lose_records(job):
    """As if 10,000 newer ones had been set aside since. Returns them as they were."""
    columns = "topic, partition, offset, timestamp_ms, key, value, headers, reason"
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        lost = sorted(map(tuple, ledger.execute(f"SELECT {columns} FROM oncesink_set_aside")))
        ledger.execute("DELETE FROM oncesink_set_aside")
    return lost


def test_records_that_only_the_error_topic_has_go_through_the_sql_once(new_orders, topics):
    job = begin(new_orders)
    lost = lose_records(job)
    topic, partition, offset = lost[0][:3]
    complaint = refused("retry", job.service.file, "--record", f"{topic}[{partition}]:{offset}", code=64)
    assert f"--record '{job.error}[PARTITION]:OFFSET'" in complaint
    first = do("retry", job.service.ledger, job.service.file, "--record", f"{job.error}[{partition}]:0")
    assert "1: from the dead-letter topic" in first.text, first
    done = do("retry", job.service.ledger, job.service.file, "--record", job.error)
    assert f"{len(lost) - 1}: from the dead-letter topic\n1: left out, as they went through" in done.text, done
    back = job.service.rows("SELECT topic, partition, offset, timestamp_ms, key, value, headers, reason "
                            "FROM oncesink_set_aside WHERE retry = 0")
    assert sorted(map(tuple, back)) == lost
    job.service.settings["pipeline.sql"] = str(job.service.folder / "pipeline.sql")
    run_to_end(job)
    assert_retried(job, topics)
    again = recover("retry", job.service.file, "--record", job.error)
    assert f"{COUNT // 100}: from the dead-letter topic\n{len(lost)}: left out, as they went" in again.text, again
    do("restart-from-beginning", job.service.ledger, job.service.file)
    anew = recover("retry", job.service.file, "--record", job.error)
    assert f"{len(lost) + COUNT // 100}: left out, as the job has started over" in anew.text, anew


def test_records_without_their_own_time_stay_where_they_are(new_orders, topics):
    job = new_orders(pipeline=SQL.format(10))
    topics("alter_configs", topic=job.error, configs={"message.timestamp.type": "LogAppendTime"})
    job.feed(PARTITIONS)
    run_to_end(job)
    lose_records(job)
    assert "there is no topic 'nowhere'" in refused("retry", job.service.file, "--record", "nowhere", code=64)
    assert "LogAppendTime" in refused("retry", job.service.file, "--record", job.error)


def test_a_call_takes_ten_thousand_records_and_tells_what_it_leaves_out(new_orders, topics):
    job = new_orders(pipeline=SQL.format(1))
    job.feed(10_002)
    run_to_end(job)
    lose_records(job)
    error = topics("fetch", to={job.error: {0: 1}})["records"][0]
    names = [name for name, _ in error["headers"]]
    assert names[-3:] == ["oncesink.input", "oncesink.error", "oncesink"]
    topics("produce", records=[{**error, "headers": headers} for headers in (error["headers"][-2:], [])])
    first = do("retry", job.service.ledger, job.service.file, "--record", job.error)
    assert "10,000: from the dead-letter topic" in first.text and "There are more." in first.text, first
    rest = recover("retry", job.service.file, "--record", job.error)
    for line in ("2: from the dead-letter topic", "10,000: left out, as they went through the SQL again",
                 "1: left out, as they don't say which", "1: left out, as this job hasn't set them aside"):
        assert line in rest.text, rest
