"""One of two input topics is deleted and recreated: the job stops, prints a command, and whoever follows
it gets the new topic from its first record on, and the other topic as if nothing had happened."""

import contextlib
import re
import sqlite3

import pytest

from recover import copy_of, do, follow, kill_in_mid_batch, put_back, recover, refuse_to_run, run_to_end


@pytest.fixture(params=["idempotent", "transactional"])
def job(request, new_job):
    made = new_job(inputs={"a": 2, "b": 2}, outputs={"a-out": 2, "b-out": 2}, route="{topic}-out",
                   settings={"delivery.mode": request.param, "auto.offset.reset": "earliest"})
    made.feed(400)
    run_to_end(made)
    return made


def create_again(job, topics, count):
    """The topic b, with so many new records."""
    topic = f"{job.name}-b"
    topics("delete_topics", topics=[topic])
    topics("create_topics", topics={topic: {"partitions": 2}})
    topics("feed", topics={topic: [0, 1]}, count=count, seed=4)


def copies_of_b(job, topics):
    output = f"{job.name}-b-out"
    ends = {part: each["stable"] for part, each in topics("ends", topics=[output])[output].items()}
    return len(topics("fetch", to={output: ends}, isolation=job.isolation)["records"])


def assert_a_is_whole(job, topics):
    job.routes = {f"{job.name}-a": f"{job.name}-a-out"}
    job.assert_exactly_once()
    job.service.close_ledger()
    assert recover("verify", job.service.ledger).code == 0


def test_the_new_topic_is_read_from_its_beginning(job, topics):
    create_again(job, topics, 70)
    topics("feed", topics={f"{job.name}-a": [0, 1]}, count=50, seed=3, first=400)
    refuse_to_run(job, "deleted and recreated")
    done = follow(job.service, "forget")
    again = recover("forget", job.service.file, "--input", f"{job.name}-b", "--yes", "--json")
    assert again.code == 0 and again.json()["nothing"], again
    run_to_end(job)
    assert copies_of_b(job, topics) == 200 + 70, done
    assert_a_is_whole(job, topics)
    run_to_end(job)


def test_a_ledger_that_has_a_partition_of_the_new_topic(job, topics):
    """Releases up to 0.2 could note a partition that the new topic got before the job stopped."""
    create_again(job, topics, 70)
    topics("add_partitions", topic=f"{job.name}-b", count=3)
    refuse_to_run(job, "deleted and recreated")
    new_id = re.search(r"\(id ([^,]+), was", job.service.log())[1]
    job.service.close_ledger()
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        ledger.execute("CREATE TEMP TABLE new AS SELECT * FROM oncesink_input WHERE topic = ? AND partition = 1",
                       (f"{job.name}-b",))
        ledger.execute("UPDATE new SET partition = 2, next_offset = 0, topic_id = ?", (new_id,))
        ledger.execute("INSERT INTO oncesink_input SELECT * FROM new")
    follow(job.service, "forget")
    run_to_end(job)
    assert copies_of_b(job, topics) == 200 + 70
    assert_a_is_whole(job, topics)


def test_a_batch_in_doubt_is_finished_without_the_old_topic(job, topics):
    job.feed(3000, first=400)
    kill_in_mid_batch(job, 1200)
    create_again(job, topics, 70)
    refuse_to_run(job, "deleted and recreated")
    before = copies_of_b(job, topics)
    follow(job.service, "forget")
    run_to_end(job)
    assert copies_of_b(job, topics) == before + 70
    assert_a_is_whole(job, topics)
    run_to_end(job)


def test_a_batch_in_doubt_of_that_topic_alone_is_settled(job, topics):
    topics("feed", topics={f"{job.name}-b": [0, 1]}, count=3000, seed=3, first=400)
    kill_in_mid_batch(job, 1200)
    create_again(job, topics, 70)
    refuse_to_run(job, "deleted and recreated")
    before = copies_of_b(job, topics)
    follow(job.service, "forget")
    assert not job.service.in_doubt()
    run_to_end(job)
    assert copies_of_b(job, topics) == before + 70
    assert_a_is_whole(job, topics)


@pytest.mark.parametrize("yes", [[], ["--yes"]], ids=["shown", "done"])
def test_a_stale_ledger_is_warned_of_and_the_advice_works(job, topics, yes):
    backup = copy_of(job.service)
    create_again(job, topics, 70)
    topic = ["--input", f"{job.name}-b"]
    do("forget", job.service.ledger, job.service.file, *topic)
    run_to_end(job)
    copies = copies_of_b(job, topics)
    put_back(job.service, backup)
    warned = recover("forget", job.service.file, *topic, *yes)
    assert warned.code == 0 and "the ledger is stale" in warned.complaint, warned
    do("reconcile", job.service.ledger, job.service.file)
    run_to_end(job)
    assert copies_of_b(job, topics) == copies
