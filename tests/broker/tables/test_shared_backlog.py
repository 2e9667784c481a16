"""A member with a backlog commits its offsets without a transaction, unless the batch has dead letters (M4)."""

import struct

import pytest

from proxy import Api, alter, delay, hold
from shared_sql import POD, Crew, group_offsets
from sql_case import Case
from wire import Error

BATCH = 10
TABLE = "CREATE TABLE t (n int CHECK (n >= 0))"     # no key: a row that came twice shows
SLOW = """
CREATE TABLE slow AS SELECT 0.02 AS seconds;
CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(seconds) FROM slow; RETURN NEW; END $$;
CREATE TRIGGER pause BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION pause();
"""


@pytest.fixture
def job(proxied, peer, database, tmp_path, name):
    database.run(TABLE)
    case = Case(peer.at(proxied[0].bootstrap), tmp_path, name, {"in": 2}, **{
        **POD, "bootstrap.servers": proxied[0].proxied_bootstrap, "output.database": database.address, "output.table": "t",
        "output.create.topics": "true", "on.bad.record": "set-aside", "batch.interval.ms": 0, "batch.max.records": BATCH})
    yield case
    case.service.close()


@pytest.fixture
def proxy(proxied):
    return proxied[1]


def feed(job, numbers, partition=0):
    job.feed(*[(None, {"n": n}) for n in numbers], partition=partition)


def committed(job):
    return sum(group_offsets(job.topics, job.service).values())


def rows(database):
    return [n for n, in database.rows("SELECT n FROM t ORDER BY n")]


def await_plain_commit(job, proxy, database):
    """Starts the job with a slow table, and waits until a batch has done without a transaction."""
    database.run(SLOW)
    job.service.start()
    job.service.await_log("are this process' now")
    proxy.add(delay(), Api.OFFSET_COMMIT, job.name).await_hits()


def finish(crew, job, database, count):
    database.run("UPDATE slow SET seconds = 0")
    crew.await_true("the group has followed", lambda: committed(job) == count)
    assert rows(database) == list(range(count))


def test_the_group_follows_each_batch_and_dead_letters_come_once(job, proxy, database):
    numbers = [-n if n % 100 == 55 else n for n in range(1000)]
    feed(job, numbers)
    database.run(SLOW.replace("0.02", "0.005"))
    with Crew(job.service, 1) as crew:
        def has_followed():
            written, = database.rows("SELECT count(*) FROM t")[0]
            assert (offsets := committed(job)) >= written - BATCH
            return offsets == len(numbers)
        crew.start()
        crew.await_true("the group has followed", has_followed)
    assert rows(database) == [n for n in numbers if n >= 0] and len(job.read("error")) == 10
    assert 10 <= len(proxy.seen(Api.END_TXN, job.name)) < 50


def test_after_a_commit_without_an_answer_the_member_joins_anew(job, proxy, database):
    feed(job, range(5000))
    with Crew(job.service, 1) as crew:
        await_plain_commit(job, proxy, database)
        late = proxy.add(hold(), Api.OFFSET_COMMIT, job.name).await_held()
        job.service.await_log("joining the group again")
        finish(crew, job, database, 5000)
        assert struct.unpack(">h", late.release()[-5:-3]) != (0,)
        assert committed(job) == 5000


def test_after_a_refused_commit_a_transaction_has_the_offsets(job, proxy, database):
    feed(job, range(1000))
    with Crew(job.service, 1) as crew:
        await_plain_commit(job, proxy, database)
        refusal = struct.pack(">h", Error.INVALID_COMMIT_OFFSET_SIZE)
        proxy.add(alter(lambda body: body[:-5] + refusal + body[-3:]), Api.OFFSET_COMMIT, job.name, times=None).await_hits(3)
        assert len(proxy.seen(Api.END_TXN, job.name)) >= 2
        finish(crew, job, database, 1000)
        assert "given up" not in job.service.log()


def test_no_commit_begins_during_a_rebalance(job, proxy, database):
    """The member learns its new generation four batches late, in each of two rebalances. JoinGroup has a connection of
    its own, and may overtake the one commit that is under way."""
    job.service.settings["log.level"] = "debug"
    feed(job, range(2500))
    feed(job, range(2500, 5000), partition=1)
    with Crew(job.service, 2) as crew:
        await_plain_commit(job, proxy, database)
        proxy.add(delay(answer_s=1), Api.JOIN_GROUP, job.name, times=None)
        crew.start(1)
        crew[1].await_log("1 input partitions are this process' now")
        finish(crew, job, database, 5000)
        log = job.service.log()
        assert "wants back 1 input" in log and "has taken away" not in log, crew.stories()
        assert log.count("refuses our mark") <= 2, crew.stories()
