"""A shared job with SQL, from Kafka to Kafka (G10, G11). crash/test_shared_kills.py has the kills."""

import subprocess

import pytest

from full import in_full_size
from job import noise
from recover import follow, recover
from service import program
from shared_sql import POD, Crew, group_offsets, lose_ledger, set_offsets
from trouble import await_true

SQL = """CREATE TEMP VIEW rates (currency, rate) AS VALUES ('EUR', 2), ('NOK', 3);
         INSERT INTO output (key, value) SELECT key, (value ->> 'n') * rate FROM batch, rates WHERE currency = 'EUR';"""
ROUTES = "INSERT INTO output (topic, value) SELECT 'NAME-out', (value ->> 'n') * 2 FROM batch;"


@pytest.fixture
def new_job(new_case):
    return lambda sql=SQL, **settings: new_case({"in": 2}, sql=sql, **{**POD, "output.create.topics": "true", **settings})


def feed(job, *numbers, partition=0):
    job.feed(*[("k", {"n": number}) for number in numbers], partition=partition)


def results(job):
    return sorted(int(value) // 2 for _, value in job.read("out"))


def run_anew(job, code=0):
    lose_ledger(job.service)
    job.until_end(code)


@pytest.mark.parametrize("provenance", ["headers", "none"])
def test_a_group_that_has_forgotten_its_offsets_stops_the_job(new_job, topics, provenance):
    job = new_job(**{"output.provenance": provenance})
    feed(job, 1, 2)
    job.until_end()
    set_offsets(topics, job.service, {f"{job.name}-in": {"0": -1, "1": -1}})
    # As retention does.
    ends = topics("ends", topics=[f"{job.name}-out"])[f"{job.name}-out"]
    topics("delete_records", before={f"{job.name}-out": {number: each["high"] for number, each in ends.items()}})
    feed(job, 3)
    job.until_end(77)
    run_anew(job, 77)
    assert "outputs don't show" in job.service.log()
    assert recover("reconcile", job.service.file, "--to-last-copied", "--yes").code == 77
    set_offsets(topics, job.service, {f"{job.name}-in": {"0": 2}})
    assert recover("reconcile", job.service.file, "--yes").code == 0
    run_anew(job)
    assert results(job) == [3]


def test_sql_that_names_topics_begins_only_when_a_person_says_so(new_job):
    job = new_job(ROUTES)
    feed(job, 1, 2)
    job.until_end(77)
    checked = subprocess.run([program(), "--check=brokers", job.service.file], capture_output=True, text=True, timeout=120)
    assert "cannot determine whether it has run before" in checked.stdout, checked
    assert "if the job is new, run: oncesink-recover reconcile" in job.service.log()
    lose_ledger(job.service)
    assert "The job begins at 0" in recover("reconcile", job.service.file, "--yes").text
    job.until_end()
    assert results(job) == [1, 2]


def test_it_needs_nobody_if_the_inputs_have_never_had_a_record(new_job):
    job = new_job(ROUTES)
    with Crew(job.service, 1) as crew:
        crew.start()
        job.service.await_log("2 input partitions are this process' now")
        feed(job, 1)
        job.await_rows("SELECT records FROM oncesink_totals", [(1,)])
        crew.stop()
    assert results(job) == [1]


def test_a_job_goes_from_alone_to_shared_and_back(new_job):
    alone = {"group.share": "false", "group.leave.on.stop": "false"}
    job = new_job(**alone)
    feed(job, 1)
    job.until_end()
    with Crew(job.service, 2) as crew:
        feed(job, 2, partition=1)
        assert crew[1].run("--until-end") == 0, crew.stories()
        feed(job, 3)
        assert job.service.run(failpoint="settle-before-commit:kill") == -9, crew.stories()
        job.service.settings.update(alone)
        feed(job, 4, partition=1)
        job.until_end()
    assert results(job) == [1, 2, 3, 4]


def test_a_batch_of_which_a_lone_process_has_sent_a_part_is_not_taken_over(new_job):
    count = 1500
    job = new_job(**{"group.share": "false", "group.leave.on.stop": "false", "transaction.timeout.ms": 4000})
    feed(job, *range(count))
    assert job.service.run(failpoint="deliver-last-acked:kill@2", delay_us=2000) == -9, job.service.log_tail()
    with Crew(job.service, 2) as crew:
        assert crew[1].run("--until-end") == 77 and "only a part of its batch" in crew[1].log(), crew.stories()
        assert job.service.run("--until-end", "--set", "group.share=false", "--set", "group.leave.on.stop=false") == 0
        assert crew[1].run("--until-end") == 0, crew.stories()
    assert results(job) == list(range(count))


@in_full_size
def test_a_batch_that_outlasts_its_transaction_is_halved(new_job):
    """The broker looks for expired transactions only every few seconds."""
    count = 1000
    job = new_job(**{"transaction.timeout.ms": 4000})
    feed(job, *range(count))
    assert job.service.run("--until-end", delay_us=16_000, timeout_s=300) == 0, job.service.log_tail()
    assert f"the next one takes {count // 2} records at most" in job.service.log()
    assert results(job) == list(range(count))


def test_a_record_that_the_output_refuses_stops_the_job(new_job, topics):
    job = new_job("INSERT INTO output (value) SELECT value FROM batch")
    topics("create_topics", topics={f"{job.name}-out": {"partitions": 1, "configs": {"max.message.bytes": "2000"}}})
    job.feed((None, "small"), (None, noise(5000)))
    job.until_end(77)
    assert "is refused by" in job.service.log() and job.read("out") == []
    assert "could not determine whether the retry was committed" in recover("retry", job.service.file).complaint


def test_a_late_forget_keeps_what_another_member_has_read_of_the_new_topic(new_job, topics):
    job = new_job()
    with Crew(job.service, 2) as crew:
        for number in range(2):
            feed(job, number)
            assert crew[number].run("--until-end") == 0
        topics("delete_topics", topics=list(job.inputs))
        await_true("Kafka has deleted the offsets", lambda: not group_offsets(topics, job.service))
        topics("create_topics", topics={f"{job.name}-in": {"partitions": 2}})
        for number in range(2):
            feed(job, 2 + number)
            assert crew[number].run("--until-end") == 77
            follow(crew[number], "forget")
            assert crew[number].run("--until-end") == 0
        assert "only this member's batches" in recover("audit", crew[1].file).text
        assert recover("audit", crew[1].file, "--json").json()["scope"] == "member"
    assert results(job) == [0, 1, 2, 3]
