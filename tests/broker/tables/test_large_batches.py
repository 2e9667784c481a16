"""No batch is too large for ever (D6): the job gets past a limit by itself, or names a way out that works."""

import pytest

from postgres import Pooler, Postgres
from recover import follow, recover
from shared_sql import POD

COUNT = 100
TABLE = {"output.table": "t"}
SQL = {"sql": "INSERT INTO db.t (n) SELECT value ->> 'n' FROM batch;"}
SET_ASIDE = {"on.bad.record": "set-aside"}
CANCEL, CUT = "RAISE query_canceled", "PERFORM pg_terminate_backend(pg_backend_pid())"


def beyond(rows, of, action):
    """A time limit that doesn't depend on the machine: it counts the rows of a statement, or of a transaction."""
    return f"""DECLARE name text = 'count.t' || md5({of}_timestamp()::text); BEGIN
        IF set_config(name, (concat('0', current_setting(name, true))::int + 1)::text, true)::int > {rows} THEN {action}; END IF; END"""


@pytest.fixture
def new_job(new_case, database):
    """The table t runs `each_row`. Without a key, it shows a row that comes twice."""
    def make(each_row, more="", at=database, **settings):
        at.run(f"""CREATE FUNCTION f(n int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN {each_row}; RETURN true; END $$;
                   CREATE TABLE t (n int CHECK (f(n)) {more})""")
        job = new_case({"in": 1}, **{"output.database": at.address, "output.create.topics": "true", **settings})
        job.feed(*((None, {"n": n}) for n in range(COUNT)))
        return job
    return make


def finish(job, database, but=(), tables="t"):
    assert job.service.run("--until-end", timeout_s=60) == 0, job.service.log_tail()
    for table in tables:
        assert database.rows(f"SELECT n FROM {table} ORDER BY n") == [(n,) for n in range(COUNT) if n not in but]


@pytest.mark.parametrize("settings", [TABLE, SQL | POD], ids=["alone", "shared"])
def test_a_batch_passes_pgbouncers_query_timeout(new_job, database, postgres, settings):
    with Pooler(postgres, query_timeout=1) as pooler:
        job = new_job("PERFORM pg_sleep(0.02)", "PRIMARY KEY", **settings, **{"output.database": pooler.address(database.name)})
        finish(job, database)
    assert "may be too large" in job.service.log()


def test_small_tables_are_not_too_slow_together(new_job, database, postgres):
    tables = "abcdefgh"
    with Pooler(postgres, query_timeout=1) as pooler:
        job = new_job("PERFORM pg_sleep(0.003)", sql="".join(SQL["sql"].replace("db.t", f"db.{each}") for each in tables),
                      **{"output.database": pooler.address(database.name)})
        database.run("".join(f"CREATE TABLE {each} (LIKE t INCLUDING ALL);" for each in tables))
        finish(job, database, tables=tables)


@pytest.mark.parametrize("settings, action", [(TABLE, CANCEL), (SQL, CUT)], ids=["cancelled", "cut"])
def test_smaller_queries_are_one_transaction_and_find_refused_rows(new_job, database, settings, action):
    job = new_job(beyond(1, "statement", action), "CHECK (n <> 90)", **settings, **SET_ASIDE)
    assert job.service.run("--until-end", failpoint="database-before-commit:kill", timeout_s=60) == -9
    assert database.rows("SELECT n FROM t") == []
    finish(job, database, but=[90])
    assert len(job.read("error")) == 1


def test_a_members_batches_shrink_until_a_transaction_passes_and_so_do_its_retries(new_job, database):
    job = new_job(beyond(30, "transaction", CUT), "CONSTRAINT low CHECK (n < 50)", **TABLE, **POD, **SET_ASIDE)
    finish(job, database, but=range(50, COUNT))
    database.run("ALTER TABLE t DROP CONSTRAINT low")
    assert recover("retry", job.service.file, "--yes").code == 0
    finish(job, database)


def give_up_as_advised(job, cause, records):
    job.service.start()
    job.service.await_log(cause)
    job.service.kill()
    follow(job.service, "rewind")
    job.service.settings["batch.max.records"] = records


@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
def test_a_staged_batch_that_no_transaction_takes_is_given_up_as_advised(new_job, database, mode):
    job = new_job(beyond(20, "transaction", CUT), **TABLE, **SET_ASIDE, **{"delivery.mode": mode, "batch.max.records": 10})
    assert job.service.run(failpoint="database-after-commit:kill@2") == -9
    assert recover("rewind", job.service.file, "--to-batch", 2, "--yes").code == 77     # the database has it
    job.feed((None, "not JSON"))
    job.service.settings["batch.max.records"] = 0
    for records in 40, 20:
        give_up_as_advised(job, "even with one row in each query", records)
    finish(job, database)
    assert job.read("error") == [(None, "not JSON")]


@pytest.mark.parametrize("settings", [SQL, TABLE | POD], ids=["alone", "shared"])
def test_a_batch_with_more_locks_than_the_server_has_room_for(new_job, settings):
    with Postgres() as server:      # a full lock table would disturb other tests
        job = new_job("PERFORM pg_advisory_xact_lock(n, i) FROM generate_series(1, 300) i", at=server.admin, **settings)
        if settings is SQL:
            give_up_as_advised(job, "batch 1 needs more locks.*max_locks_per_transaction", 10)
        finish(job, server.admin)


def test_a_staged_batch_whose_records_are_deleted_is_not_given_up(new_job, database, topics):
    job = new_job("NULL", **TABLE)
    assert job.service.run(failpoint="database-before-commit:kill") == -9
    topics("delete_records", before={f"{job.name}-in": {0: 1}})
    assert recover("rewind", job.service.file, "--to-batch", 1, "--yes").code == 77
    finish(job, database)


def test_a_member_sends_more_dead_letters_than_one_query_loads(new_job, database):
    job = new_job("NULL", **TABLE, **POD, **SET_ASIDE)
    letters = [(None, f"not JSON {n}") for n in range(5001)]
    job.feed(*letters)
    finish(job, database)
    assert job.read("error") == letters
