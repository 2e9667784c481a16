"""A job begins anew: with the same ledger or in place of a lost one, whatever was under way."""

import pytest
from full import FULL
from orders import is_bad, revenue
from recover import (do, follow, kill_in_mid_batch, put_away, recover, refuse_to_run, refused, run_to_end,
                     stop_in_mid_batch)

from job import MODES

COUNT = 3000
GOOD = COUNT - sum(map(is_bad, range(COUNT)))
COMMAND = "restart-from-beginning"


def new_orders_job(new_orders, **how):
    """With the SQL's whole path, as the commands are called elsewhere."""
    job = new_orders(**how)
    job.service.settings["pipeline.sql"] = str(job.service.folder / "pipeline.sql")
    job.feed(COUNT)
    return job


def assert_sound(job):
    job.service.close_ledger()
    for command in ("verify", "audit"):
        answer = recover(command, job.service.file)
        assert answer.code == 0, answer


def assert_begun_anew(job):
    """The table is as after one run; the topics have the records of both."""
    run_to_end(job)
    assert dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))) == revenue(COUNT)
    result = job.check(COUNT)
    assert result["missing"] == 0 and result["doubled"] == GOOD, result
    assert job.service.one("SELECT count(*) FROM set_aside_records")[0] == COUNT - GOOD
    assert_sound(job)
    run_to_end(job)


def test_a_changed_table_is_filled_anew(new_orders):
    job = new_orders_job(new_orders)
    run_to_end(job)
    text = job.service.folder / "pipeline.sql"
    text.write_text(text.read_text().replace("(shop TEXT PRIMARY KEY, ", "(shop TEXT NOT NULL PRIMARY KEY, "))
    assert job.service.run("--until-end") == 78
    assert "another definition" in job.service.log()
    uuid, batch = job.service.one("SELECT uuid, batch FROM oncesink_ledger")
    done = do(COMMAND, job.service.ledger, job.service.file)
    assert "revenue loses its 997 rows, and is made anew" in done.text, done
    assert f"keep the {COUNT:,} records" in done.text, done
    assert_begun_anew(job)
    assert job.service.one("SELECT uuid FROM oncesink_ledger")[0] == uuid
    assert job.service.one("SELECT min(batch) FROM oncesink_batch")[0] == batch + 1


@pytest.mark.parametrize("mode", MODES)
def test_a_batch_in_doubt_is_given_up(new_orders, topics, mode):
    job = new_orders_job(new_orders, mode=mode)
    stop_in_mid_batch(job, topics)
    done = do(COMMAND, job.service.ledger, job.service.file)
    assert "Batch 1, which isn't finished, is given up" in done.text, done
    run_to_end(job)
    assert dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))) == revenue(COUNT)
    assert job.check(COUNT)["missing"] == 0
    assert_sound(job)
    run_to_end(job)


@pytest.mark.parametrize("made", ["by_a_start", "by_the_command"])
def test_a_lost_ledger_is_followed_by_a_new_one(new_orders, topics, made):
    """The SQL names a topic that the new ledger doesn't know either."""
    job = new_orders_job(new_orders)
    more = f"{job.output}-more"
    topics("create_topics", topics={more: {"partitions": 1}})
    with (job.service.folder / "pipeline.sql").open("a") as text:
        text.write(f"INSERT INTO output (topic, value) SELECT '{more}', value FROM batch;")
    run_to_end(job)
    put_away(job.service)
    if made == "by_a_start":
        refuse_to_run(job, "has offsets from another ledger")
        assert COMMAND in refused("reconcile", job.service.file, "--yes")
        done = follow(job.service, COMMAND)
    else:
        done = do(COMMAND, job.service.ledger, job.service.file)
        assert "There is no ledger" in done.text, done
    assert "The job has run with another ledger" in done.text, done
    assert_begun_anew(job)


@pytest.mark.parametrize("mode", MODES if FULL else ["transactional"])
def test_a_copy_begins_anew_although_its_output_was_created_again(new_job, topics, mode):
    job = new_job(settings=MODES[mode])
    job.feed(3000)
    kill_in_mid_batch(job, 1200)
    output = next(iter(job.outputs))
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: {"partitions": 3}})
    do(COMMAND, job.service.ledger, job.service.file)
    run_to_end(job)
    job.assert_exactly_once(3000)
    assert_sound(job)


def test_the_newest_records_alone(new_job):
    """auto.offset.reset = latest leaves out what the job hasn't read yet. And without an input nothing is wrong."""
    job = new_job(settings={"auto.offset.reset": "latest"})
    run_to_end(job)
    named = job.service.file.read_text()
    job.service.file.write_text(named.replace(f"input.topics = {job.name}-in", "input.topics = not-there-yet"))
    do(COMMAND, job.service.ledger, job.service.file)
    job.service.file.write_text(named)
    job.feed(300)
    done = do(COMMAND, job.service.ledger, job.service.file)
    assert "[0] goes from offset 0 to 100" in done.text, done
    job.feed(30, first=300)
    run_to_end(job)
    assert job.tally()["records"] == 30
    assert_sound(job)
