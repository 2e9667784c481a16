"""What oncesink-recover does for a job with a SQL pipeline: its tables can't be made anew from the outputs, so no
command moves the offsets without them."""

import shutil

import pytest

from full import FULL
from job import MODES
from orders import is_bad, revenue
from recover import (copy_of, do, ends, follow, put_away, put_back, recover, refuse_to_run, refused, run_to_end,
                     stop_in_mid_batch)

COUNT = 6000


def stop_in_doubt(job, moment="stage-after-commit"):
    """The job is killed with a batch whose SQL has run."""
    assert job.service.run(failpoint=f"{moment}:kill") == -9, job.service.log_tail()
    assert job.service.in_doubt()["state"] == "staged"
    job.service.close_ledger()


def assert_sound(job):
    job.service.close_ledger()
    answer = recover("verify", job.service.ledger)
    assert answer.code == 0, answer


def test_a_ledger_with_a_staged_batch_is_sound(new_orders):
    job = new_orders()
    job.feed(COUNT)
    stop_in_doubt(job)
    assert_sound(job)
    status = recover("status", job.service.ledger, "--json")
    assert status.json()["in_doubt"]["state"] == "staged", status
    assert "in doubt     batch 1" in recover("status", job.service.ledger).text
    copy = job.service.folder / "copy.db"
    answer = recover("backup", job.service.ledger, copy, "--json")
    assert answer.code == 0 and answer.json()["sound"], answer
    put_away(job.service)
    shutil.copy2(copy, job.service.ledger)
    run_to_end(job)
    job.assert_complete(COUNT)
    assert_sound(job)


# ── resolve ──


def test_what_an_output_still_has_tells_of_what_it_lost(new_orders, topics):
    job = new_orders()
    job.feed(COUNT)
    stop_in_mid_batch(job, topics)
    gone = ends(topics, job.output)[0] // 2
    topics("delete_records", before={job.output: {0: gone}})
    refuse_to_run(job, f"log begins at {gone}", "oncesink-recover resolve")
    do("resolve", job.service.ledger, job.service.file)     # nothing has to be assumed
    run_to_end(job)
    result = job.check(COUNT)
    assert result["missing"] == gone and result["doubled"] == result["wrong"] == 0, result
    assert_sound(job)


@pytest.mark.parametrize("assume", ["delivered", "missing"])
def test_what_cannot_be_told_is_decided(new_orders, topics, assume):
    """The other outputs can be read back, so they get what they miss in either case."""
    job = new_orders()
    job.feed(COUNT)
    stop_in_mid_batch(job, topics)
    topics("delete_records", before={job.output: {0: -1}})
    refuse_to_run(job, "--assume missing;", "--assume delivered")
    assert "needs --assume" in refused("resolve", job.service.file, "--yes", code=64)
    do("resolve", job.service.ledger, job.service.file, "--assume", assume)
    job.feed(COUNT, first=COUNT)
    run_to_end(job)
    result = job.check(2 * COUNT)
    if assume == "delivered":
        assert result["missing"] > COUNT // 6, result
    else:
        assert result["missing"] == 0, result
    assert result["doubled"] == result["wrong"] == 0, result
    assert_sound(job)


@pytest.mark.parametrize("assume", ["delivered", "missing"])
def test_a_transactional_batch_without_mark_or_record_is_decided(new_orders, topics, assume):
    job = new_orders(mode="transactional")
    job.feed(COUNT)
    stop_in_doubt(job)
    topics("delete_group", group=job.service.settings["job.name"])
    refuse_to_run(job, "--assume missing;", "--assume delivered")
    shown = recover("resolve", job.service.file)
    assert shown.code == 0 and "sends all 6,000 records of it with --assume missing" in shown.text, shown
    do("resolve", job.service.ledger, job.service.file, "--assume", assume)
    job.feed(COUNT, first=COUNT)
    run_to_end(job)
    result = job.check(2 * COUNT)
    bad = sum(map(is_bad, range(COUNT)))
    assert result["output"] == (COUNT - bad) * (2 if assume == "missing" else 1), result
    assert result["doubled"] == result["wrong"] == 0, result
    assert_sound(job)


# ── an older ledger ──


def restore(job, kept):
    put_away(job.service)
    put_back(job.service, kept)


def reconcile(job):
    """Returns how many output records it says will come again."""
    done = do("reconcile", job.service.ledger, job.service.file)
    words = done.text.split("output records that were delivered since")[0].split()
    return int(words[-1].replace(",", ""))


def assert_all_there(job, count, again):
    """Tables as if nothing had happened; nothing is missing; what came again is what was said."""
    result = job.check(count)
    doubled = result["doubled"] + result["wrong"]       # the bad ones count as wrong when they come again
    assert result["missing"] == 0 and doubled == again, f"{result}, {again} were said to come again"
    assert result["error"] == sum(map(is_bad, range(count))) + result["wrong"], result
    assert dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))) == revenue(count)
    assert_sound(job)


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kept_at", ["settled", "staged"] if FULL else ["staged"])
def test_a_restored_ledger_keeps_its_tables_and_goes_on_from_its_offsets(new_orders, topics, mode, kept_at):
    job = new_orders(mode=mode)
    job.feed(COUNT)
    run_to_end(job)
    if kept_at == "staged":
        job.feed(COUNT, first=COUNT)
        stop_in_doubt(job)
    kept = copy_of(job.service)
    if kept_at == "settled":
        job.feed(COUNT, first=COUNT)
    run_to_end(job)
    job.feed(COUNT, first=2 * COUNT)
    stop_in_mid_batch(job, topics)
    offsets = job.service.rows("SELECT topic, partition, next_offset FROM oncesink_input")
    restore(job, kept)
    before = job.service.rows("SELECT topic, partition, next_offset FROM oncesink_input")
    assert [*map(tuple, before)] != [*map(tuple, offsets)]
    refuse_to_run(job, "oncesink-recover reconcile")
    again = reconcile(job)
    assert again >= COUNT
    assert job.service.rows("SELECT topic, partition, next_offset FROM oncesink_input") == before
    run_to_end(job)
    assert_all_there(job, 3 * COUNT, again)
    run_to_end(job)
    assert_all_there(job, 3 * COUNT, again)
    bad = sum(map(is_bad, range(3 * COUNT)))        # the error topic has some of them twice
    answer = recover("retry", job.service.file, "--record", job.error)
    assert f"{bad}: from the dead-letter topic\n" in answer.text and "has started over" in answer.text, answer


@pytest.mark.parametrize("mode", MODES)
def test_what_is_right_is_left_alone(new_orders, topics, mode):
    job = new_orders(mode=mode)
    job.feed(COUNT)
    stop_in_mid_batch(job, topics)
    answer = recover("reconcile", job.service.file, "--yes", "--json")
    assert answer.code == 0 and answer.json()["verdict"] == "right", answer
    run_to_end(job)
    job.assert_complete(COUNT)


@pytest.mark.parametrize("moment", ["stage-after-commit", "settle-before-commit"])
def test_moved_offsets_of_a_transactional_job_are_put_back(new_orders, topics, moment):
    """The outputs tell whether the batch in doubt was committed."""
    job = new_orders(mode="transactional")
    job.feed(COUNT)
    run_to_end(job)
    job.feed(COUNT, first=COUNT)
    stop_in_doubt(job, moment)
    topics("alter_group", group=job.service.settings["job.name"], metadata="", offsets={job.input: {0: 3, 1: 3, 2: 3}})
    refuse_to_run(job, "moved", "oncesink-recover reconcile")
    do("reconcile", job.service.ledger, job.service.file)
    run_to_end(job)
    job.assert_complete(2 * COUNT)


@pytest.mark.parametrize("marks", ["kept", "moved", "gone"])
def test_a_batch_of_several_transactions_goes_on_behind_those_that_are_there(new_orders, topics, marks):
    job = new_orders(mode="transactional", **{"producer.transaction.timeout.ms": 2000})     # one in half a second
    group = job.service.settings["job.name"]
    job.feed(1000)
    run_to_end(job)
    job.feed(3000, first=1000)
    assert job.service.run(failpoint="transaction-after-commit:kill@2", delay_us=500) == -9, job.service.log_tail()
    assert job.service.in_doubt()["state"] == "staged"
    job.service.close_ledger()
    if marks == "moved":
        topics("alter_group", group=group, metadata="", offsets={job.input: {0: 3, 1: 3, 2: 3}})
        refuse_to_run(job, "moved", "oncesink-recover reconcile")
        do("reconcile", job.service.ledger, job.service.file)
    elif marks == "gone":
        topics("delete_group", group=group)
    run_to_end(job)
    assert "a part of it is there" in job.service.log(), job.service.log_tail()
    job.assert_complete(4000)


def test_a_topic_that_the_old_ledger_never_wrote_to_is_looked_at(new_orders, topics):
    """Rows name their topics. Only those of the later batches name the output, and the mark is gone."""
    job = new_orders()
    late = f"{job.output}-late"
    topics("create_topics", topics={late: {"partitions": 1}})
    (job.service.folder / "pipeline.sql").write_text(
        f"INSERT INTO output (topic, key, value) SELECT '{late}', key, value FROM batch WHERE offset >= 1000;")
    job.feed(3000)
    run_to_end(job)
    kept = copy_of(job.service)
    job.feed(3000, first=3000)
    run_to_end(job)
    restore(job, kept)
    topics("delete_group", group=job.service.settings["job.name"])
    refuse_to_run(job, f"'{late}'[0]", "oncesink-recover reconcile")
    assert reconcile(job) == 3000
    run_to_end(job)
    assert ends(topics, late) == {0: 6000}
    run_to_end(job)


# ── what can't be done, and what to do instead ──


def test_a_lost_ledger_is_not_made_anew(new_orders):
    job = new_orders()
    job.feed(COUNT)
    run_to_end(job)
    put_away(job.service)
    refuse_to_run(job, "another ledger", "replace this one with a backup of it")
    put_away(job.service)
    complaint = refused("rebuild", job.service.file, "--yes")
    assert "restart-from-beginning" in complaint and "oncesink-recover reconcile" in complaint
    assert not job.service.ledger.exists()


@pytest.mark.parametrize("when", ["settled", "in_doubt"])
def test_lost_output_records_are_accepted_and_not_made_again(new_orders, topics, when):
    job = new_orders()
    job.feed(COUNT)
    run_to_end(job)
    if when == "in_doubt":
        job.feed(COUNT, first=COUNT)
        stop_in_mid_batch(job, topics)
    topics("delete_topics", topics=[job.output])
    topics("create_topics", topics={job.output: {"partitions": 3}})
    if when == "settled":
        job.feed(COUNT, first=COUNT)
    refuse_to_run(job, "has lost records", "oncesink-recover accept-loss")
    assert "replay" not in job.service.log()
    assert "accept-loss" in refused("replay", job.service.file)
    done = follow(job.service, "accept-loss")
    assert f"{job.output}[0] was recreated" in done.text, done
    run_to_end(job)
    result = job.check(2 * COUNT)
    assert result["output"] == COUNT - sum(map(is_bad, range(COUNT))), result
    assert result["doubled"] == result["wrong"] == 0, result
    assert dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))) == revenue(2 * COUNT)
    assert_sound(job)


@pytest.mark.parametrize("mode", MODES)
def test_an_input_that_was_created_again_is_read_from_its_beginning(new_orders, topics, mode):
    """The staged batch comes first. It may need records of the old topic, which are gone."""
    job = new_orders(mode=mode)
    job.feed(COUNT)
    run_to_end(job)
    job.feed(COUNT, first=COUNT)
    stop_in_doubt(job)
    topics("delete_topics", topics=[job.input])
    topics("create_topics", topics={job.input: {"partitions": 3}})
    job.feed(COUNT)
    complaint = refused("forget", job.service.file, "--input", job.input)
    assert "start the service" in complaint, complaint
    refuse_to_run(job, "need input records that are gone")
    follow(job.service, "accept-loss")
    refuse_to_run(job, "deleted and recreated", "oncesink-recover forget")
    assert not job.service.in_doubt()
    done = follow(job.service, "forget")
    assert "The tables keep" in done.text, done
    run_to_end(job)
    assert job.service.one("SELECT sum(cents) FROM revenue")[0] == sum(revenue(2 * COUNT).values()) + sum(
        revenue(COUNT).values())
    assert_sound(job)
    run_to_end(job)


def test_an_input_that_the_settings_no_longer_name_isnt_looked_at(new_orders, topics):
    """The staged batch still has it. It is made again before the next start."""
    job = new_orders()
    more = f"{job.input}-more"
    topics("create_topics", topics={more: {"partitions": 1}})
    job.service.settings["input.topics"] = f"{job.input},{more}"
    job.feed(COUNT)
    run_to_end(job)
    job.feed(COUNT, first=COUNT)
    stop_in_doubt(job)
    topics("delete_topics", topics=[more])
    topics("create_topics", topics={more: {"partitions": 1}})
    job.service.settings["input.topics"] = job.input
    run_to_end(job)
    job.assert_complete(2 * COUNT)
    assert "input.topics doesn't have" in refused("forget", job.service.file, "--input", more)
    job.service.settings["input.topics"] = f"{job.input},{more}"
    refuse_to_run(job, "deleted and recreated")
    follow(job.service, "forget")
    run_to_end(job)
