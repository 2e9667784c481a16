"""A backlog of random keys goes into a table of the ledger in large batches (job/stage/stage_memory.c)."""

import contextlib
import hashlib
import os
import sqlite3

import pytest

from service import wait_until
from small_disk import SmallDisk

MEMORY = 4 * 1024 * 1024
WAL_KEPT = 16 * 1024 * 1024
ROWS = 20_000
USUAL_MAX = 2100 + 500  # records in a ninth of the memory, and one more take from the client's queue
TABLE = "CREATE TABLE t (id TEXT PRIMARY KEY, n INT CHECK (n >= 0)) STRICT;"
SENDS = "CREATE TEMP TRIGGER tell AFTER INSERT ON t WHEN new.n = 1 BEGIN INSERT INTO output (value) VALUES ('x'); END"
LARGEST = "SELECT max(planned) FROM oncesink_batch"


def random_key(number):
    return "k" + hashlib.sha512(str(number).encode()).hexdigest()


def rising_key(number):
    return f"k{number:0128}"


def backlog(new_case, records, sql="", **settings):
    case = new_case({"in": 1}, sql=TABLE + sql, **{"output.table": "t", "memory.max.bytes": MEMORY,
                                                   "output.create.topics": "true", **settings})
    case.feed(*((key, None if n is None else {"n": n}) for key, n in records))
    return case


def test_large_batches_leave_the_rows_of_single_records_through_kills(new_case):
    """Some keys come twice, some are deleted, and the table refuses some rows: the search for them must fit
    into the memory. The rowids show the key order."""
    records = [(random_key(n - 50 if n % 7 == 0 else n), None if n % 91 == 0 else n) for n in range(4 * ROWS)]
    refused = range(len(records) - 5, len(records) - 15_000, -3500)
    for n in refused:
        records[n] = ("refused", -1)
    rows = {}
    for key, n in records:
        if n is None:
            rows.pop(key, None)
        elif n >= 0:
            rows[key] = n
    case = backlog(new_case, records, **{"on.bad.record": "set-aside"})
    for failpoint in "stage-before-commit:kill@8", "stage-after-commit:kill@2":
        assert case.service.run("--until-end", failpoint=failpoint) == -9, case.service.log_tail()
    assert case.rows("SELECT planned FROM in_doubt")[0][0] > USUAL_MAX
    case.until_end()
    written = case.rows("SELECT * FROM t ORDER BY rowid")
    assert sorted(written) == sorted(rows.items())
    assert sum(one < other for one, other in zip(written, written[1:])) > 0.8 * len(written)    # by chance: a half
    assert case.read("error") == [("refused", '{"n": -1}')] * len(refused)


def test_the_wal_of_a_backlog_leaves_room_on_a_small_disk(new_case):
    """The table takes 24 MiB. A full disk only repeats a batch, so the disk itself is watched."""
    case = backlog(new_case, [(random_key(n), n) for n in range(4 * ROWS)])
    disk = SmallDisk(case.service, "64m")
    case.service.start("--until-end", under=disk.under)
    folder = os.open(f"/proc/{case.service.pid}/root{disk.folder}", os.O_RDONLY)
    free = []
    wait_until(lambda: free.append(os.statvfs(folder).f_bavail) or not case.service.running())
    os.close(folder)
    assert case.service.wait() == 0 and min(free) > 1000, case.service.log_tail()


def test_the_wal_shrinks_when_the_job_is_idle(new_case):
    """A reader keeps the WAL large until the last batch is settled."""
    case = backlog(new_case, [(random_key(0), 0)])
    case.service.start()
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as reader:
        reader.executescript("BEGIN; SELECT count(*) FROM t")
        case.feed(*((random_key(n), {"n": n}) for n in range(1, 2 * ROWS)))
        case.await_rows("SELECT count(*), (SELECT count(*) FROM in_doubt) FROM t", [(2 * ROWS, 0)])
        assert os.path.getsize(f"{case.service.ledger}-wal") > WAL_KEPT
    wait_until(lambda: os.path.getsize(f"{case.service.ledger}-wal") <= WAL_KEPT, 60)
    case.service.kill()
    case.service.close_ledger()
    case.until_end()
    assert case.rows("SELECT count(*) FROM t") == [(2 * ROWS,)]
    assert case.rows("PRAGMA integrity_check") == [("ok",)]


@pytest.mark.parametrize("key, settings, most", [
    (rising_key, {}, USUAL_MAX),
    (random_key, {"batch.max.bytes": MEMORY // 9}, USUAL_MAX),
    (random_key, {"batch.max.records": 3000}, 3000),
    (random_key, {"rate.max.per.partition": 1_000_000}, USUAL_MAX),
    (random_key, {"sql": SENDS}, USUAL_MAX),
], ids=["rising keys", "bytes", "records", "a rate limit", "a trigger that sends"])
def test_other_batches_keep_their_size(new_case, key, settings, most):
    case = backlog(new_case, ((key(n), n) for n in range(ROWS)), **settings)
    case.until_end()
    assert case.rows("SELECT count(*) FROM t") == [(ROWS,)]
    if most == USUAL_MAX:
        assert case.rows("SELECT n FROM t ORDER BY rowid") == [(n,) for n in range(ROWS)]
    assert case.rows(LARGEST)[0][0] <= most
