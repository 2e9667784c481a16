"""A group may still have short marks, which end before the number of records."""

from recover import recover


def test_a_short_mark_tells_how_far_a_batch_in_doubt_has_come(new_job, topics):
    job = new_job(settings={"delivery.mode": "transactional", "producer.transaction.timeout.ms": 4000})
    job.feed(6000)
    assert job.service.run(failpoint="transaction-after-commit:kill@2", delay_us=500) == -9, job.service.log_tail()
    marks = topics("group_offsets", group=job.name)
    [text] = {each["metadata"].split()[0].rsplit("/", 1)[0] for partitions in marks.values() for each in partitions.values()}
    topics("alter_group", group=job.name, metadata=text, offsets={
        topic: {number: each["offset"] for number, each in partitions.items()} for topic, partitions in marks.items()})
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(6000)
    answer = recover("audit", job.service.file)
    assert answer.code == 0 and "all are there exactly once, with 6,000 records" in answer.text, answer
