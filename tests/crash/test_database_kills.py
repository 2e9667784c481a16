"""Orders go to a topic, an error topic, a table of the ledger and two tables of PostgreSQL, while the job and
PostgreSQL are killed. All of them equal what an independent program computes.

CI: 8 kills of the job, a restart and a kill of PostgreSQL, 60,000 orders. ONCESINK_SOAK=1: 30, 5 and 5, 500,000.

The second test fails over to a synchronous standby. CI: 3 kills and one failover; ONCESINK_SOAK=1: 24 and 4.
"""

import contextlib
import random
import time

import pytest

from full import SOAK
from job import MODES
from orders import PARTITIONS, PIPELINE, SHOPS, cents, is_bad
from postgres import OWNER, Database, Pooler, Postgres

MOMENTS = ["stage-after-commit", "database-after-rows", "database-before-commit", "database-after-commit",
           "deliver-middle", "settle-before-commit", "settle-after-commit", "anywhere"]
SETTLED_S_MAX = 300
CENTS_MAX = 9990    # PostgreSQL refuses more: one order in a thousand

# Without a key, so that a row that came twice would be there twice. The orders of a shop and partition have an order.
TABLES = f"""CREATE TABLE orders (id text, cents int CHECK (cents <= {CENTS_MAX}));
             CREATE TABLE last (shop text, part int, id text, PRIMARY KEY (shop, part))"""
TO_DATABASE = """
INSERT INTO db.orders (id, cents) SELECT value ->> 'id', value ->> 'cents' FROM batch;
INSERT INTO db.last (shop, part, id) SELECT value ->> 'shop', partition, value ->> 'id' FROM batch;
"""
# The same as `last`, but some orders delete their row.
KEPT_TABLE = "CREATE TABLE kept (LIKE last INCLUDING ALL)"
TO_KEPT = """
INSERT INTO db.kept (shop, part, id, oncesink_deletes)
SELECT value ->> 'shop', partition, value ->> 'id', (value ->> 'cents') % 3 = 0 FROM batch;
"""


def await_settled(job, count):
    deadline = time.monotonic() + SETTLED_S_MAX
    while job.settled() < count:
        assert job.service.running() and time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.01)


def kill_job(job, moment, draw):
    if moment == "anywhere":
        job.service.start()
        time.sleep(draw.uniform(0, 0.4))
        job.service.kill()
    else:
        assert job.service.run(failpoint=f"{moment}:kill@{draw.randint(1, 2)}") == -9, job.service.log_tail()


def interrupt_postgres(job, server, end, draw):
    """In the middle of the job's work, which goes on by itself afterwards."""
    job.service.start()
    await_settled(job, job.settled() + 1)
    time.sleep(draw.uniform(0, 0.1))
    end()
    before = job.settled()
    server.start()
    await_settled(job, before + 1)
    job.service.stop()


def assert_database_complete(job, database, count):
    good = [number for number in range(count) if not is_bad(number)]
    assert database.run("COPY (SELECT * FROM orders ORDER BY id) TO STDOUT").splitlines() == [
        f"o-{number:010d}\t{cents(number)}" for number in good if cents(number) <= CENTS_MAX]
    assert {row[:2]: row[2] for row in database.rows("SELECT * FROM last")} == {
        (f"shop-{number % SHOPS:03d}", number % PARTITIONS): f"o-{number:010d}" for number in good}
    return [f"o-{number:010d}" for number in good if cents(number) > CENTS_MAX]


@pytest.mark.parametrize("mode", MODES)
def test_kills_leave_topics_and_tables_as_one(new_orders, mode):
    kills, outages, count = (30, 5, 500_000) if SOAK else (8, 1, 60_000)
    draw = random.Random(11)
    batch = 8000 if SOAK else 1500
    # The server's own setting would lose commits in a kill.
    with Postgres(synchronous_commit="off", wal_writer_delay="10s") as server:
        database = server.create("shop")
        database.run(f"SET synchronous_commit = on; {TABLES}")
        job = new_orders(mode=mode, pipeline=PIPELINE + TO_DATABASE, **{
            "output.database": database.address, "on.bad.record": "set-aside", "batch.interval.ms": 50,
            "batch.max.records": batch, "recovery.settle.ms": 200})
        job.feed(count)
        events = [*(MOMENTS * kills)[:kills], *[server.stop, server.kill] * outages]
        draw.shuffle(events)
        for event in events:
            if callable(event):
                interrupt_postgres(job, server, event, draw)
            else:
                kill_job(job, event, draw)
        before = job.settled()
        assert before < count, "the last events came after all work"
        job.service.start()
        await_settled(job, count)
        job.service.stop()
        refused = assert_database_complete(job, database, count)
        job.assert_complete(count, refused=refused)
        print(f"\n{mode}: {kills} kills, {outages} restarts and kills of PostgreSQL within {before} orders; {len(refused)} rows refused")


def fail_over(job, primary, standby, pooler):
    """The worst way: the primary has committed a batch that the standby lacks, and shows it after a restart."""
    standby.stop()
    job.service.start(ready=False)
    primary.await_commit_in_wait()
    primary.stop()
    primary.start()
    primary.await_commit_in_wait()
    primary.kill()
    before = job.settled()
    standby.start().promote()
    if pooler:
        pooler.lead_to(standby)
    await_settled(job, before + 1)
    job.service.kill()


@pytest.mark.parametrize("way", ["direct", "pooled"])
def test_a_failover_to_a_synchronous_standby_leaves_each_row_once(new_orders, way):
    kills, failovers, count, batch = (6, 4, 300_000, 3000) if SOAK else (3, 1, 20_000, 800)
    draw = random.Random(way)
    with contextlib.ExitStack() as stack:
        primary = stack.enter_context(Postgres())
        primary.create("shop").run(f"{TABLES}; {KEPT_TABLE}")
        pooler = stack.enter_context(Pooler(primary)) if way == "pooled" else None
        job = new_orders(pipeline=PIPELINE + TO_DATABASE + TO_KEPT, **{
            "on.bad.record": "set-aside", "batch.interval.ms": 50, "batch.max.records": batch, "recovery.settle.ms": 200})
        job.feed(count)
        for _ in range(failovers):
            standby = stack.enter_context(Postgres(standby_of=primary))
            both = f"postgresql://{OWNER}@127.0.0.1:{standby.port},127.0.0.1:{primary.port}/shop"
            job.service.settings["output.database"] = pooler.address("shop") if pooler else both
            for moment in ["database-after-commit", *draw.sample(MOMENTS[:-1], kills - 1)]:
                kill_job(job, moment, draw)
            fail_over(job, primary, standby, pooler)
            primary = standby
        job.service.start()
        await_settled(job, count)
        job.service.stop()
        database = Database(primary, "shop")
        job.assert_complete(count, refused=assert_database_complete(job, database, count))
        last = database.rows("SELECT * FROM last")
        kept = sorted(row for row in last if cents(int(row[2][2:])) % 3 != 0)
        assert 0 < len(kept) < len(last) and sorted(database.rows("SELECT * FROM kept")) == kept
