"""A job that began with the first release (schema 3) goes on as it was."""

import contextlib
import sqlite3

from recover import recover


def test_marks_of_the_first_release_are_understood_and_written(new_job, topics):
    """They didn't say how many records the batch had delivered."""
    job = new_job(settings={"delivery.mode": "transactional", "producer.transaction.timeout.ms": 4000})
    job.feed(6000)
    assert job.service.run(failpoint="transaction-after-commit:kill@2", delay_us=500) == -9, job.service.log_tail()
    marks = topics("group_offsets", group=job.name)
    [text] = {each["metadata"].rsplit("/", 1)[0] for partitions in marks.values() for each in partitions.values()}
    topics("alter_group", group=job.name, metadata=text, offsets={
        topic: {number: each["offset"] for number, each in partitions.items()} for topic, partitions in marks.items()})
    job.service.close_ledger()
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        ledger.execute("UPDATE oncesink_ledger SET upgraded_from = 3")
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(6000)
    answer = recover("audit", job.service.file)
    assert answer.code == 0 and "all are there exactly once, with 6,000 records" in answer.text, answer

    job.service.settings["delivery.mode"] = "idempotent"
    job.feed(300, first=6000)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    for partitions in topics("group_offsets", group=job.name).values():
        for each in partitions.values():
            assert each["metadata"].endswith("/idempotent/2/1/1"), each
