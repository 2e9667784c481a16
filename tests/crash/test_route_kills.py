"""Jobs with output.table.route have each record once, also while they are killed and create tables.

CI: one kill of a lone job at each moment, and one at random. ONCESINK_FULL=1: also of shared jobs, whose groups wait
for each dead member. ONCESINK_SOAK=1: ten times as many kills.
ONCESINK_SEED=N repeats a run.
"""

import contextlib
import random
import signal
import sqlite3
import time

import pytest

from full import FULL, SOAK, in_full_size
from seed import new_seed
from service import wait_until
from shared_sql import POD, Crew, holders, lose_ledger
from sql_case import encoded

CREATED = {"output.table": "t_{route}", "output.table.route": "$.type", "output.table.route.others": "create",
           "output.create.tables": "true", "output.create.columns": "true", "output.create.topics": "true",
           "recovery.settle.ms": 200}
LISTED = {"output.table.route.values": "a, b", "output.table.route.others": "bad"}
NO_KEY = {"output.table.key": "none"}       # so a row that came twice is there twice
KEY = {"output.table.key": "key"}
MOMENTS = {"ledger": ["stage-before-commit", "stage-after-commit", "settle-before-commit"],
           "database": ["database-create-before-commit", "database-create-after-commit", "stage-before-commit",
                        "stage-after-commit", "database-before-commit", "database-after-commit"],
           "shared": ["database-create-before-commit", "database-create-after-commit", "database-before-commit",
                      "database-after-commit"]}
ROUNDS = 10 if SOAK else 1
CREATE_LOCK = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"


@pytest.fixture
def new_routed(new_case, database):
    def make(place, settings, inputs=None):
        where = {} if place == "ledger" else {"output.database": database.address}
        return new_case(inputs or {"in": 2}, **{**CREATED, **where, **(POD if place == "shared" else {}), **settings})
    return make


def rows(job, database):
    """[(the table's route, id)] of all tables."""
    if "output.database" in job.service.settings:
        at, names = database, database.rows("SELECT tablename FROM pg_tables")
    else:
        at, names = job, job.rows("SELECT name FROM sqlite_schema WHERE type = 'table'")
    selects = [f"SELECT '{name[2:]}' AS route, id FROM {name}" for name, in names if name.startswith("t_")]
    return sorted(at.rows(" UNION ALL ".join(selects))) if selects else []


def feed(job, *records, **where):
    """(TYPE, ID); without a type it is a tombstone."""
    job.feed(*(({"id": key}, kind and {"id": key, "type": kind}) for kind, key in records), **where)


def feed_new_types(job, sent, draw):
    """Each partition gets two new types, some old ones, and a new field."""
    step = len(sent) // 40
    records = [(f"v{2 * step + number % 2 if number < 4 else draw.randrange(2 * step + 2)}", len(sent) + number)
               for number in range(40)]
    job.topics("produce", records=[
        {"topic": f"{job.name}-in", "partition": key // 2 % 2, "value": encoded({"type": kind, "id": key, f"f{step % 5}": 1})}
        for kind, key in records])
    sent += records


@pytest.mark.parametrize("place", MOMENTS if FULL else ["ledger", "database"])
def test_kills_leave_each_record_once_while_new_types_appear(new_routed, database, place):
    seed, sent = new_seed(), []
    draw = random.Random(seed)
    job = new_routed(place, NO_KEY)
    for moment in [*MOMENTS[place], None] * ROUNDS:
        feed_new_types(job, sent, draw)
        if moment:
            assert job.service.run(failpoint=f"{moment}:kill") == -9, job.service.log_tail()
        else:
            job.service.start()
            time.sleep(draw.uniform(0, 0.3))
            job.service.kill()
        if place == "shared":
            lose_ledger(job.service)
    job.until_end()
    assert rows(job, database) == sorted(sent), seed


@in_full_size
def test_members_that_are_killed_at_random_leave_each_record_once(new_routed, database):
    seed, sent = new_seed(), []
    draw = random.Random(seed)
    job = new_routed("shared", NO_KEY)
    with Crew(job.service, 3) as crew:
        crew.start()
        for _ in range(3 * ROUNDS):
            feed_new_types(job, sent, draw)
            crew.await_true("all is written", lambda: len(rows(job, database)) >= len(sent))
            feed_new_types(job, sent, draw)
            time.sleep(draw.uniform(0, 0.2))
            crew.kill(number := draw.randrange(3))
            crew.start(number)
        crew.await_true("all is written", lambda: len(rows(job, database)) >= len(sent))
        crew.stop()
    assert rows(job, database) == sorted(sent), seed


@pytest.mark.parametrize("second", ["page.viewed", "page-viewed"])
def test_of_two_members_one_creates_a_table_and_it_takes_one_spelling(new_routed, database, topics, second):
    job = new_routed("shared", NO_KEY | {"on.bad.record": "set-aside"})
    with Crew(job.service, 2) as crew:
        crew.start()
        feed(job, ("first", 0))
        crew.await_true("both have a partition", lambda: len(holders(topics, job.service)) == 2 and rows(job, database))
        # One member waits with its table, and the other one for that member.
        with database.holding("LOCK oncesink_route IN SHARE MODE"):
            feed(job, ("page.viewed", 1))
            database.await_rows(CREATE_LOCK, [(1,)])
            feed(job, (second, 2), partition=1)
            database.await_rows(CREATE_LOCK, [(2,)])
        feed(job, ("page.viewed", 3), partition=1)
        crew.await_true("all is written", lambda: ("page_viewed", 3) in rows(job, database) and
                        ("page_viewed", 1) in rows(job, database))
        crew.stop()
    is_same = second == "page.viewed"
    assert rows(job, database) == [("first", 0), *(("page_viewed", key) for key in (1, 2, 3) if is_same or key != 2)]
    assert database.rows("SELECT partition, record_offset FROM oncesink_set_aside") == ([] if is_same else [(1, 0)])


@pytest.mark.parametrize("way", [LISTED, {}], ids=["listed", "created"])
def test_tombstones_reach_a_table_that_another_member_has_created(new_routed, database, topics, way):
    job = new_routed("shared", KEY | way)
    with Crew(job.service, 2) as crew:
        crew.start()
        crew.await_true("both have a partition", lambda: len(holders(topics, job.service)) == 2)
        feed(job, ("a", 1), ("a", 2))
        feed(job, ("b", 3), ("b", 4), partition=1)
        crew.await_true("all is written", lambda: len(rows(job, database)) == 4)
        crew[0].stop()
        feed(job, (None, 1))
        feed(job, (None, 3), partition=1)
        crew.await_true("both are deleted", lambda: rows(job, database) == [("a", 2), ("b", 4)])
        crew.stop()


@pytest.mark.parametrize("record", [("a", 3), (None, 1)], ids=["row", "tombstone"])
@pytest.mark.parametrize("place", MOMENTS)
def test_a_routed_table_that_is_gone_stops_its_topic(new_routed, database, place, record):
    def rename(old, new):
        if place != "ledger":
            return database.run(f"ALTER TABLE {old} RENAME TO {new}")
        with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger:
            return ledger.execute(f"ALTER TABLE {old} RENAME TO {new}")

    job = new_routed(place, KEY)
    feed(job, ("a", 1), ("b", 2))
    job.until_end()
    rename("t_a", "away")
    feed(job, record)
    if place == "shared":
        lose_ledger(job.service)
    job.until_end(78)
    assert "t_a" in job.service.log() and rows(job, database) == [("b", 2)]
    rename("away", "t_a")
    job.until_end()
    assert rows(job, database) == ([("a", 1), ("a", 3), ("b", 2)] if record[0] else [("b", 2)])


def test_a_paused_topic_holds_up_no_other_topic_and_its_new_tables(new_routed, database):
    job = new_routed("database", NO_KEY | {"output.table": "t_{1}_{route}", "output.table.match": ".*-([^-]*)"}, {"x": 1, "y": 1})
    feed(job, ("a", 1), topic="x")
    job.until_end()
    database.run("ALTER TABLE t_x_a ADD CONSTRAINT small CHECK (id < 100)")
    feed(job, ("b", 2), ("a", 100), topic="x")
    job.service.start().await_log(f"input '{job.name}-x' is paused")
    feed(job, ("a", 3), ("c", 4), topic="y")
    wait_until(lambda: rows(job, database) == [("x_a", 1), ("y_a", 3), ("y_c", 4)])
    database.run("ALTER TABLE t_x_a DROP CONSTRAINT small")
    job.service.signal(signal.SIGHUP)
    wait_until(lambda: len(rows(job, database)) >= 5)
    job.service.stop()
    assert rows(job, database) == [("x_a", 1), ("x_a", 100), ("x_b", 2), ("y_a", 3), ("y_c", 4)]
