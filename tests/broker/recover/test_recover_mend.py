"""The ways out of a refused ledger, followed to the letter: reconcile, rebuild, backup. Each refusal is
made for real, then mended, then the job runs to its end and every record is there once."""

import contextlib
import itertools
import re
import shlex
import shutil
import sqlite3
import subprocess
import time

import pytest
from full import FULL
from job import noise
from recover import (content, copy_of, do, finish, kill_in_mid_batch, put_away, put_back, recover, refuse_to_run,
                     refused, run_to_end)
from service import environment_now, program

KEY = {"partitioner": "key", "inputs": {"in": 3}, "outputs": {"out": 3}}


def cases(names, *values, usual):
    """All combinations when there is time, else the usual ones."""
    return pytest.mark.parametrize(names, list(itertools.product(*values)) if FULL else usual)


def begin(new_job, **how):
    job = new_job(**how)
    job.feed(300)
    run_to_end(job)
    return job


@cases("group,end", ["mark_there", "mark_gone"], ["in_order", "killed"],
       usual=[("mark_there", "in_order"), ("mark_gone", "killed")])
def test_a_stale_ledger_is_brought_up_to_what_was_delivered(new_job, topics, group, end):
    job = begin(new_job, **KEY)
    kept = copy_of(job.service)
    job.feed(3000, first=300)
    if end == "in_order":
        run_to_end(job)
    else:
        kill_in_mid_batch(job, 800)
    put_away(job.service)
    put_back(job.service, kept)
    if group == "mark_gone":
        topics("delete_group", group=job.name)
    job.feed(300, first=3300)
    refuse_to_run(job, "stale", "oncesink-recover reconcile")
    do("reconcile", job.service.ledger, job.service.file)
    finish(job, 3600)


def test_a_ledger_that_lost_its_tail_in_mid_batch_finishes_that_batch(new_job):
    """The copy has the batch in doubt too; another start has written of it since."""
    job = begin(new_job, **KEY)
    job.feed(3000, first=300)
    kill_in_mid_batch(job, 500)
    kept = copy_of(job.service)
    kill_in_mid_batch(job, 1200)
    put_away(job.service)
    put_back(job.service, kept)
    refuse_to_run(job, "oncesink-recover reconcile")
    do("reconcile", job.service.ledger, job.service.file)
    finish(job, 3300)


def test_a_ledger_learns_of_a_copy_that_ran(new_job):
    """What both have written is there twice, and stays so; the ledger works on."""
    job = begin(new_job, inputs={"in": 1}, outputs={"out": 1})
    kept = copy_of(job.service)
    job.feed(300, first=300)
    run_to_end(job)
    truth = put_away(job.service)
    put_back(job.service, kept)
    assert job.service.run("--until-end") == 77
    put_away(job.service)
    put_back(job.service, truth)
    refused_by = job.service.run("--until-end")
    if refused_by == 77:    # the copy's start has left a mark or a record
        do("reconcile", job.service.ledger, job.service.file)
    finish(job, 600)


def test_what_is_right_is_left_alone(new_job):
    job = begin(new_job)
    job.service.close_ledger()
    answer = recover("reconcile", job.service.file, "--yes", "--json")
    assert answer.code == 0 and answer.json()["verdict"] == "right", answer
    finish(job, 300)


@cases("group,end", ["mark_there", "mark_gone"], ["in_order", "killed"],
       usual=[("mark_there", "killed"), ("mark_gone", "in_order")])
def test_a_lost_ledger_is_made_anew(new_job, topics, group, end):
    job = begin(new_job, **KEY)
    job.feed(3000, first=300)
    if end == "in_order":
        run_to_end(job)
    else:
        kill_in_mid_batch(job, 800)
    put_away(job.service)
    if group == "mark_gone":
        topics("delete_group", group=job.name)
    job.feed(300, first=3300)
    refuse_to_run(job, "oncesink-recover rebuild")
    do("rebuild", job.service.ledger, job.service.file)     # in place of the new one that the service has made
    complaint = refused("rebuild", job.service.file, code=64)
    assert "won't overwrite it" in complaint
    subprocess.run(complaint.split("move it away first: ")[1], shell=True, check=True)
    do("rebuild", job.service.ledger, job.service.file)
    finish(job, 3600)


def test_a_rebuilt_ledger_is_the_same_one(new_job):
    job = begin(new_job)
    before = job.service.one("SELECT uuid, batch FROM oncesink_ledger")
    put_away(job.service)
    do("rebuild", job.service.ledger, job.service.file)
    after = job.service.one("SELECT uuid, batch FROM oncesink_ledger")
    assert tuple(before) == tuple(after)
    assert job.service.rows("SELECT 1 FROM events WHERE kind = 'operator'")
    finish(job, 300)


def test_mend_gives_no_advice_that_would_move_the_rebuilt_ledger_away(new_job):
    job = begin(new_job)
    job.service.close_ledger()
    job.service.ledger.write_bytes(job.service.ledger.read_bytes()[:8192])
    answer = recover("mend", job.service.file, "--yes")
    assert answer.code == 0 and "is damaged" in answer.text, answer
    assert "mv " not in answer.text and "backup" not in answer.text, answer
    finish(job, 300)


def test_nothing_is_made_from_nothing(new_job):
    job = new_job()
    job.feed(300)
    job.service._write_settings()
    assert "start the service" in refused("rebuild", job.service.file)
    assert not job.service.ledger.exists()
    run_to_end(job)
    job.assert_exactly_once(300)


def test_outputs_without_their_records_prove_nothing(new_job, topics):
    """The mark is gone and so are the records that would tell: refused, nothing changed."""
    job = begin(new_job)
    kept = copy_of(job.service)
    job.feed(300, first=300)
    run_to_end(job)
    put_away(job.service)
    put_back(job.service, kept)
    topics("delete_group", group=job.name)
    topics("delete_records", before={f"{job.name}-out": {0: 150, 1: 150, 2: 150}})
    assert "can't be proved" in refused("reconcile", job.service.file, "--yes")
    put_away(job.service)
    assert "can't be proved" in refused("rebuild", job.service.file, "--yes")
    assert not job.service.ledger.exists()


def test_a_ledger_that_is_at_work_is_left_alone(new_job):
    job = begin(new_job)
    job.service.start()
    for command, more in (("reconcile", []), ("resolve", ["--assume", "missing"])):
        complaint = refused(command, job.service.file, *more, "--yes", code=75)
        assert str(job.service.pid) in complaint
    job.service.stop()


def test_the_mark_of_another_ledger_is_no_evidence(new_job):
    job = begin(new_job)
    other = new_job()
    other.service.settings["job.name"] = job.name
    other.service.settings["input.topics"] = f"{job.name}-in"
    other.feed(10)
    refuse_to_run(other, "another ledger", "another job.name is for another job, which copies everything")
    assert "an offset from ledger" in refused("reconcile", other.service.file, "--yes")
    other.service.settings["job.name"] = other.name     # the way out
    other.service.settings["input.topics"] = f"{other.name}-in"
    put_away(other.service)
    run_to_end(other)
    other.assert_exactly_once(10)


def test_mend_finds_out_which_command_is_meant(new_job, topics):
    """An output that was recreated, an old copy, a lost ledger, a refused record: one after the other."""
    job = begin(new_job)
    output, = job.outputs
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: {"partitions": 3}})
    left = recover("mend", job.service.file, "--yes")
    assert left.code == 77 and left.text.count("was recreated") == 3, left
    printed = re.search("send again.*: oncesink-recover (.*)", left.text)[1]
    assert recover(*shlex.split(printed), "--yes").code == 0
    assert recover("mend", job.service.file).code == 0
    finish(job, 300)

    job.service.start()
    assert str(job.service.pid) in refused("mend", job.service.file, code=75)
    job.service.stop()
    kept = copy_of(job.service)
    job.feed(300, first=300)
    run_to_end(job)
    put_away(job.service)
    put_back(job.service, kept)
    before = content(job.service.ledger)
    shown = recover("mend", job.service.file)
    assert shown.code == 77 and "would do: the ledger is stale" in shown.text, shown
    assert content(job.service.ledger) == before
    done = recover("mend", job.service.file, "--yes", "--json")
    assert done.code == 0 and done.json()["findings"][0]["state"] == "done", done

    put_away(job.service)
    assert "There is no ledger" in recover("mend", job.service.file).text
    done = recover("mend", job.service.file, "--yes")
    assert done.code == 0 and "done: a lost ledger is recreated" in done.text, done
    finish(job, 600)
    job.service.close_ledger()
    nothing = recover("mend", job.service.file)
    assert nothing.code == 0 and "nothing has to be decided" in nothing.text, nothing

    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        ledger.execute("INSERT INTO oncesink_event (wall_ms, kind, text) VALUES (1, 'refusal', 'a record is too large')")
    assert "to decide: a record is too large" in recover("mend", job.service.file).text


def test_a_backup_from_before_the_first_transaction_of_the_same_start_is_stale(new_job):
    job = new_job(settings={"delivery.mode": "transactional"})
    job.service.start()
    while not job.topics("group_offsets", group=job.name):      # its first mark
        assert job.service.running(), job.service.log_tail()
    kept = job.service.folder / "kept.db"
    assert recover("backup", job.service.ledger, kept).code == 0
    job.feed(300)
    job.await_relayed(300)
    job.service.stop()
    put_away(job.service)
    shutil.copy(kept, job.service.ledger)
    assert job.service.run("--until-end") == 77 and "stale" in job.service.log(), job.service.log_tail()
    assert recover("mend", job.service.file, "--yes").code == 0
    finish(job, 300)


def test_a_backup_of_a_running_ledger_is_whole_and_a_way_back(new_job):
    job = new_job(settings={"batch.interval.ms": 50})
    job.feed(300)
    job.service.start()
    job.await_relayed(300)
    feeding = job.topics.begin("feed", topics=job.all_inputs(), count=2000, seed=3, first=300, rate=1000)
    backups = []
    for turn in range(5):
        backups.append(job.service.folder / f"backup-{turn}.db")
        answer = recover("backup", job.service.ledger, backups[-1])
        assert answer.code == 0 and "A lost or damaged ledger" in answer.text, answer
        assert backups[-1].stat().st_mode & 0o777 == 0o640
        time.sleep(0.2)
    assert "already exists" in refused("backup", job.service.ledger, backups[0], code=64)
    feeding.result()
    job.feed(100, first=2300)       # so that each backup is outdated, however late it was made
    job.await_relayed(2400)
    job.service.stop()
    put_away(job.service)
    shutil.copy2(backups[2], job.service.ledger)
    job.feed(100, first=2400)
    refuse_to_run(job, "oncesink-recover reconcile")
    do("reconcile", job.service.ledger, job.service.file)
    finish(job, 2500)


TRANSACTIONAL = {"delivery.mode": "transactional"}


@cases("lost,group", ["stale", "lost"], ["mark_there", "mark_gone"],
       usual=[("stale", "mark_there"), ("lost", "mark_gone")])
def test_in_transactional_mode_the_mark_or_what_is_committed_proves_it(new_job, topics, lost, group):
    job = begin(new_job, **KEY, settings=TRANSACTIONAL)
    kept = copy_of(job.service)
    job.feed(3000, first=300)
    run_to_end(job)
    job.feed(3000, first=3300)
    kill_in_mid_batch(job, 1000)
    put_away(job.service)
    if lost == "stale":
        put_back(job.service, kept)
    if group == "mark_gone":
        topics("delete_group", group=job.name)
    refuse_to_run(job, "oncesink-recover")
    if lost == "lost":
        put_away(job.service)
    do("reconcile" if lost == "stale" else "rebuild", job.service.ledger, job.service.file)
    finish(job, 6300)


@pytest.mark.parametrize("when", ["settled", "in_doubt"])
def test_moved_offsets_stop_a_transactional_job_and_are_put_back(new_job, topics, when):
    job = begin(new_job, **KEY, settings=TRANSACTIONAL)
    job.feed(3000, first=300)
    if when == "in_doubt":
        kill_in_mid_batch(job, 500)
    topics("alter_group", group=job.name, metadata="",
           offsets={f"{job.name}-in": {0: 3, 1: 3, 2: 3}})
    refuse_to_run(job, "moved", "oncesink-recover reconcile")
    do("reconcile", job.service.ledger, job.service.file)
    finish(job, 3300)


def test_a_mended_ledger_has_records_that_were_set_aside_as_their_input_has_them(new_job, topics):
    job = new_job(configs={"out": {"max.message.bytes": 10_000}}, settings={"on.bad.record": "set-aside"})
    topics("create_topics", topics={f"{job.name}-error": {"partitions": 3}})
    job.service.settings["error.topic"] = f"{job.name}-error"
    job.feed(300)
    run_to_end(job)
    kept = copy_of(job.service)
    topics("produce", records=[{"topic": f"{job.name}-in", "partition": 1, "key": None, "headers": [["was", None]],
                                "value": noise(30_000)}])
    assert job.service.run("--until-end", failpoint="settle-before-commit:kill") == -9, job.service.log_tail()
    put_back(job.service, kept)
    do("reconcile", job.service.ledger, job.service.file)
    rows = job.service.rows("SELECT headers FROM oncesink_set_aside")
    assert [bytes(row[0]) for row in rows] == [b"\0\0\0\3was\xff\xff\xff\xff"]


def test_mend_finds_nothing_wrong_with_a_sql_job_or_after_a_kill(new_job):
    job = begin(new_job)
    job.feed(3000, first=300)
    kill_in_mid_batch(job, 500)
    for each in job, begin(new_job, settings={"output.table": "t"}):
        each.service.close_ledger()
        said = recover("mend", each.service.file)
        assert said.code == 0 and "nothing has to be decided" in said.text, said


def test_mend_waits_only_once_for_late_requests(new_job, tmp_path):
    job = begin(new_job)
    job.service.close_ledger()
    environment = environment_now()
    environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"     # that check can't be traced
    subprocess.run(["strace", "--trace=/nanosleep", f"--output={tmp_path}/sleeps", program("oncesink-recover"), "mend",
                    job.service.file, "-X", "recovery.settle.ms=123"], check=True, env=environment)
    assert (tmp_path / "sleeps").read_text().count("tv_nsec=123000000") == 1
