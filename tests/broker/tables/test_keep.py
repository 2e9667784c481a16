"""on.bad.record = keep: a job that fills only tables stores each bad record once, and has no dead-letter topic."""

import json
import re
import subprocess

import pytest

from recover import do, follow, recover, refused
from shared_sql import POD, lose_ledger

TABLE = "CREATE TABLE t (a integer CONSTRAINT small CHECK (a < 10))"    # no key: a row that came twice shows
LONG = "no JSON " * 1000
WAYS = {"table": {"output.table": "t"}, "sql": {"sql": "INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch"}}
KEPT = "SELECT offset, error_topic FROM set_aside_records ORDER BY 1"
ROWS = "SELECT a FROM t ORDER BY 1"
KEEP = {"on.bad.record": "keep", "recovery.settle.ms": 200}
SET_ASIDE = ("-X", "on.bad.record=set-aside", "-X", "output.create.topics=true")


@pytest.fixture
def new_job(new_case, database):
    """The job refuses offset 1, and PostgreSQL offset 2."""
    def make(way="table", **settings):
        database.run(TABLE)
        job = new_case({"in": 1}, **{**WAYS[way], **KEEP, "output.database": database.address, **settings})
        job.feed(("a", {"a": 1}), ("b", LONG), ("c", {"a": 10}))
        return job
    return make


def run_through_kills(job, *moments, arguments=()):
    for moment in moments:
        assert job.service.run("--until-end", *arguments, failpoint=f"{moment}:kill") == -9, job.service.log_tail()
    job.until_end()


def command(job, name, *arguments):
    return do(name, job.service.ledger, job.service.file, *arguments)


def test_the_ledger_keeps_a_record_whole_and_once_and_a_retry_writes_it(new_case):
    job = new_case({"in": 1}, sql=f"{TABLE}; CREATE UNIQUE INDEX one ON t (a)", **KEEP, **WAYS["table"])
    job.feed(("a", {"a": 1}), ("b", LONG), ("c", {"a": 1}))
    run_through_kills(job, "stage-before-commit", "stage-after-commit", "settle-before-commit")
    assert job.rows(ROWS) == [(1,)] and job.rows(KEPT) == [(1, ""), (2, "")]
    assert "2 set aside" in recover("status", job.service.file).text
    subprocess.run(["sqlite3", job.service.ledger, "DELETE FROM t"], check=True)
    command(job, "retry")
    run_through_kills(job, "stage-before-commit", "stage-after-commit")
    assert job.rows(ROWS) == [(1,)] and job.rows(KEPT) == [(1, "")]
    assert job.rows("SELECT key, value FROM oncesink_set_aside WHERE retry IS NULL") == [(b"b", LONG.encode())]
    assert job.rows("SELECT count(*) FROM oncesink_pipeline") == [(1,)]
    assert "dead-letter" not in refused("retry", job.service.file, "--record", f"{job.name}-in[0]:0", code=64)
    assert "no dead-letter topic has: 1 " in command(job, "restart-from-beginning").complaint


@pytest.mark.parametrize("way,mode", [("table", "idempotent"), ("sql", "transactional")])
def test_a_refused_row_is_kept_once_through_kills(new_job, database, way, mode):
    job = new_job(way, **{"delivery.mode": mode})
    run_through_kills(job, "stage-after-commit", "database-before-commit", "database-after-commit", "settle-before-commit")
    assert database.rows(ROWS) == [(1,)] and len(job.rows(KEPT)) == 2
    command(job, "retry")
    job.until_end()     # both fail again
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    command(job, "retry")
    run_through_kills(job, "database-after-commit")
    assert database.rows(ROWS) == [(1,), (10,)] and job.rows(KEPT) == [(1, "")]
    lose_ledger(job.service)
    assert "bad records from batch 1 on" in recover("rebuild", job.service.file).complaint


def test_a_shared_job_keeps_them_in_the_database(new_job, database):
    entries = "SELECT record_offset, state, encode(value, 'escape') FROM oncesink_set_aside ORDER BY 1"
    job = new_job(**POD)
    run_through_kills(job, "database-before-commit", "database-after-commit")
    assert database.rows(entries) == [(1, "kept", LONG), (2, "kept", '{"a": 10}')]
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    lose_ledger(job.service)
    assert recover("retry", job.service.file, "--yes").code == 0
    job.until_end()
    assert database.rows(ROWS) == [(1,), (10,)] and database.rows(entries) == [(1, "kept", LONG)]
    assert re.search(r" ms: \d rows changed", recover("status", job.service.file).text)


def test_a_dead_letter_that_is_staged_is_still_sent(new_job):
    job = new_job()
    run_through_kills(job, "stage-after-commit", arguments=SET_ASIDE)
    assert job.read("error") == [("b", LONG)] and job.rows(KEPT) == [(1, f"{job.name}-error"), (2, "")]


def test_a_members_unsent_dead_letters_are_still_sent(new_job):
    job = new_job(**POD)
    run_through_kills(job, "database-after-commit", arguments=SET_ASIDE)
    assert [key for key, _ in job.read("error")] == ["b", None]


def test_a_record_that_is_kept_gets_no_dead_letter_later(new_job):
    job = new_job(**{"on.bad.record": "set-aside", "output.create.topics": "true"})
    run_through_kills(job, "stage-after-commit", arguments=("-X", "on.bad.record=keep"))
    assert len(job.read("error")) == 1 and job.rows(KEPT) == [(1, ""), (2, f"{job.name}-error")]


def test_a_stopped_job_advises_keep_which_also_takes_a_skipped_record(new_job):
    job = new_job(**{"on.bad.record": "stop"})
    job.until_end(77)
    assert "set on.bad.record=keep" in job.service.log()
    follow(job.service, "skip")
    assert job.service.run("--until-end", "-X", "on.bad.record=keep") == 0, job.service.log_tail()
    assert job.rows(KEPT) == [(1, ""), (2, "")] and "offset 1 is set aside" in job.service.log()


def test_a_rewind_repeats_the_retry_and_keeps_each_record_once(new_job, database):
    job = new_job()
    job.until_end()
    command(job, "retry")
    job.feed((None, {"a": 2}))
    job.until_end()
    assert json.loads(recover("rewind", job.service.file, "--to-batch", "2", "--json").text)["duplicated"] == 3     # 2 are retries
    for batch in "2", "1":
        assert "no dead-letter topic has: 2 " in command(job, "rewind", "--to-batch", batch).complaint
        job.until_end()
        assert job.rows(KEPT) == [(1, ""), (2, "")]
        assert job.rows("SELECT value FROM oncesink_set_aside WHERE retry IS NULL") == [(LONG.encode(),)]


def test_none_is_pruned(new_job):
    job = new_job(**{"ledger.keep.batches": 1, "batch.max.records": 4000})
    job.feed(*[(None, "x"), (None, {"a": 10})] * 10_050)
    job.until_end()
    job.feed((None, {"a": 2}))
    job.until_end()
    assert job.rows("SELECT pruned > 2 FROM oncesink_ledger") == [(1,)] and len(job.rows(KEPT)) == 20_102


@pytest.mark.parametrize("how", [{}, {"sql": "INSERT INTO output (value) SELECT value FROM batch"},
                                 {"sql": "INSERT INTO set_aside SELECT topic, partition, offset, 'x' FROM batch", **POD}])
def test_other_jobs_are_refused(new_case, how):
    job = new_case({"in": 1}, **KEEP, **how)
    job.until_end(78)
    assert "keep is for jobs that fill only tables" in job.service.log()
