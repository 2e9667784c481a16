"""The job that the guide begins with copies a database with foreign keys, behind a real Debezium, while pgbench changes
the database and the job is killed. In the end the copy equals its source. The same with three processes that share the job.

CI: 4 kills and 5,000 accounts. ONCESINK_FULL=1: 20 kills and pgbench's 100,000 accounts. ONCESINK_SEED=N draws the
same moments and changes again.
"""

import contextlib
import os
import random
import subprocess
import time

import pytest

from copies import await_equal, guide_settings
from kafka import die_with_parent
from postgres import postgres_program
from service import SLOWNESS
from shared_sql import Crew, holders

TRANSACTIONS_PER_S = 50
LOAD_S_MAX = 600 * SLOWNESS
BATCH_S_MAX = 120 * SLOWNESS
EXTRA_KILLS_MAX = 20
PARTITIONS = 3

NOTES = """CREATE TABLE notes (id bigint PRIMARY KEY, aid int NOT NULL REFERENCES pgbench_accounts, amount numeric(12,2));
           CREATE TABLE replies (id bigint PRIMARY KEY, written timestamp,
                                 note bigint NOT NULL REFERENCES notes ON UPDATE CASCADE ON DELETE CASCADE);"""

# pgbench's own transaction, for any number of accounts. pgbench_history has no key: a row that came twice would be
# there twice.
TRANSFER = r"""
\set aid random(1, :accounts)
\set tid random(1, 10)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, 1, :aid, :delta, now());
COMMIT;
"""

# Inserts, deletes and changes of keys. The keys are few, so that each of them comes and goes many times.
NOTE = r"""
\set aid random(1, :accounts)
\set note random(1, 100)
\set reply random(1, 1000)
\set moved random(1, 100)
\set free random(1, 100)
\set gone random(1, 200)
BEGIN;
INSERT INTO notes VALUES (:note, :aid, :aid / 100.0) ON CONFLICT (id) DO UPDATE SET amount = notes.amount - 19.99;
INSERT INTO replies VALUES (:reply, now(), :note) ON CONFLICT (id) DO UPDATE SET note = excluded.note;
UPDATE notes SET id = :free WHERE id = :moved AND NOT EXISTS (SELECT FROM notes WHERE id = :free);
DELETE FROM notes WHERE id = :gone;
COMMIT;
"""


def initialize(database, steps):
    """steps: t creates the tables, G fills them, p adds the primary keys, and f the foreign keys."""
    subprocess.run([postgres_program("pgbench"), "--initialize", f"--init-steps={steps}", "--scale=1", database.address],
                   check=True, capture_output=True, timeout=LOAD_S_MAX)
    database.run(NOTES)


@contextlib.contextmanager
def load(source, folder, accounts, seed):
    scripts = {"transfer.sql": TRANSFER, "note.sql": NOTE}
    for name, text in scripts.items():
        (folder / name).write_text(text)
    pgbench = subprocess.Popen(
        [postgres_program("pgbench"), "--no-vacuum", f"--rate={TRANSACTIONS_PER_S}", f"--time={LOAD_S_MAX}",
         f"--random-seed={seed}", f"--define=accounts={accounts}", *(f"--file={name}" for name in scripts), source.address],
        cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent)
    try:
        yield
        assert pgbench.poll() is None, f"the load ended before the kills: {pgbench.stdout.read()}"
    finally:
        pgbench.kill()
        pgbench.communicate()
    # Its last commit may still be under way.
    while source.rows("SELECT pid FROM pg_stat_activity WHERE application_name = 'pgbench'"):
        time.sleep(0.05)


def kill_once(service, draw, aimed):
    """At any moment of the first seconds, or aimed at a batch. Returns whether a batch was left unsettled."""
    service.start()
    time.sleep(draw.uniform(0, 2))
    if aimed:
        deadline = time.monotonic() + BATCH_S_MAX
        while not service.in_doubt():
            assert service.running() and time.monotonic() < deadline, service.log_tail()
            time.sleep(0.0003)
        time.sleep(draw.uniform(0, 0.005))
    assert service.running(), service.log_tail()
    service.kill()
    return service.in_doubt() is not None


@pytest.mark.parametrize("tables", ["created", "with_foreign_keys"])
def test_kills_under_load_leave_a_copy_that_equals_its_source(source, new_capture, database, whole_database_job,
                                                              tmp_path, full, tables):
    kills, accounts = (20, 100_000) if full else (4, 5000)
    seed = int(os.environ.get("ONCESINK_SEED", random.randrange(1_000_000)))
    print(f"\nONCESINK_SEED={seed}")
    draw, service = random.Random(seed), whole_database_job
    initialize(source, "tGpf")
    source.run(f"DELETE FROM pgbench_accounts WHERE aid > {accounts}")
    if tables == "with_foreign_keys":
        initialize(database, "tpf")
        _, options = guide_settings("Foreign keys and triggers")["output.database"].split("?")
        service.settings["output.database"] += f"?{options}"

    capture = new_capture(source, partitions=PARTITIONS)
    capture.catch_up()
    with load(source, tmp_path, accounts, seed):
        met = [kill_once(service, draw, aimed=number % 2 == 1) for number in range(kills)]
        while not any(met) and len(met) < kills + EXTRA_KILLS_MAX:
            met.append(kill_once(service, draw, aimed=True))
    assert any(met), "no kill met a batch"
    assert all(rows for rows in source.texts().values()), "the load has left a table empty"

    capture.catch_up()
    service.start()
    await_equal(service, source, database)
    service.stop()
    print(f"{tables}: {len(met)} kills, {sum(met)} of them in a batch; "
          f"{sum(sum(ends.values()) for ends in capture.ends().values())} records")


def test_three_members_leave_a_copy_that_equals_its_source(source, new_capture, database, whole_database_job, topics,
                                                           tmp_path, full):
    """They create the tables together. Each kill deletes a ledger."""
    kills, accounts = (20, 100_000) if full else (3, 5000)
    seed = int(os.environ.get("ONCESINK_SEED", random.randrange(1_000_000)))
    print(f"\nONCESINK_SEED={seed}")
    draw, service = random.Random(seed), whole_database_job
    initialize(source, "tGpf")
    source.run(f"DELETE FROM pgbench_accounts WHERE aid > {accounts}")
    capture = new_capture(source, partitions=PARTITIONS)
    capture.catch_up()
    with load(source, tmp_path, accounts, seed):
        while len(capture.ends()) < len(source.types()):    # a shared job names its topics
            time.sleep(0.2)
        service.settings["input.topics"] = ",".join(capture.ends())
        with Crew(service, 3) as crew:
            crew.start()
            for number in range(kills):
                crew[number % 3].await_log("are this process' now")
                time.sleep(draw.uniform(0, 2))
                crew.kill(number % 3)
                crew.start(number % 3)
                if number == kills // 2:
                    source.run("ALTER TABLE notes ADD COLUMN title text; UPDATE notes SET title = id")
            crew.await_true("three have partitions", lambda: len(holders(topics, service)) == 3)
            crew.stop()
    capture.catch_up()
    with Crew(service, 3) as crew:
        crew.start()
        await_equal(service, source, database)
        crew.stop()
