"""A source under load: pgbench's tables and its transaction, and two tables whose rows come and go.

    initialize(source, "tGpf")
    with load(source, folder, accounts=5000, seed=1):
        …
"""

import contextlib
import subprocess
import time

from kafka import die_with_parent
from postgres import postgres_program
from service import SLOWNESS

TRANSACTIONS_PER_S = 50
LOAD_S_MAX = 1800 * SLOWNESS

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


def load(source, folder, accounts, seed, more=()):
    """Changes the accounts from 1 to `accounts`, and all other tables. more: further scripts."""
    return running(source, folder, [TRANSFER, NOTE, *more], f"--random-seed={seed}", f"--define=accounts={accounts}")


@contextlib.contextmanager
def running(source, folder, texts, *options):
    """Each transaction is one of these scripts."""
    scripts = {f"load-{number}.sql": text for number, text in enumerate(texts)}
    for name, text in scripts.items():
        (folder / name).write_text(text)
    pgbench = subprocess.Popen(
        [postgres_program("pgbench"), "--no-vacuum", f"--rate={TRANSACTIONS_PER_S}", f"--time={LOAD_S_MAX}",
         *options, *(f"--file={name}" for name in scripts), source.address],
        cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent)
    try:
        yield
        assert pgbench.poll() is None, f"the load ended too soon: {pgbench.stdout.read()}"
    finally:
        pgbench.kill()
        pgbench.communicate()
    # Its last commit may still be under way.
    while source.rows("SELECT pid FROM pg_stat_activity WHERE application_name = 'pgbench'"):
        time.sleep(0.05)
