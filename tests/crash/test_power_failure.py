"""The power fails while the disk hasn't got the ledger's newest entries yet (ledger_begin_unsynced).

In idempotent mode a batch is handed over, and its plan isn't on the disk. The process stands there for a while and
dies, and the disk has lost what was committed last: the settlement of the batch before, with the plan. Nothing of
the batch may have been sent, and the next start, which knows nothing of it, goes on as from a batch whose
settlement was never begun.

Of a transactional copy only the commit waits for the disk.
"""

import struct
import time

import pytest

from job import MODES
from kills import assert_counts_agree

COUNT = 6000
BATCH = 600
STANDS_S = 1
WAL_HEADER, FRAME_HEADER = 32, 24


def lose_last_commit(ledger):
    """The ledger's files as if the last transaction had never come to the disk."""
    wal = ledger.with_name(ledger.name + "-wal")
    content = wal.read_bytes()
    page_size, = struct.unpack_from(">I", content, 8)
    salts = content[16:24]
    commits = []        # where each ends
    at = WAL_HEADER
    while content[at + 8:at + 16] == salts and at + FRAME_HEADER + page_size <= len(content):
        pages_then, = struct.unpack_from(">I", content, at + 4)
        at += FRAME_HEADER + page_size
        if pages_then > 0:
            commits.append(at)
    assert len(commits) >= 2
    wal.write_bytes(content[:commits[-2]])
    ledger.with_name(ledger.name + "-shm").unlink()


def await_standstill(service):
    """Records that aren't held would be sent meanwhile. The first batch may be slow: it has to connect."""
    last, since = None, time.monotonic()
    while time.monotonic() - since < STANDS_S:
        batch = service.in_doubt()
        if last in (None, 1) or batch is None or batch["batch"] != last:
            last, since = batch["batch"] if batch else None, time.monotonic()
        assert service.running(), service.log_tail()
        time.sleep(0.05)


@pytest.mark.parametrize("nth", [1, 4])
def test_nothing_is_sent_before_its_plan_is_on_the_disk(new_job, nth):
    job = new_job(settings={"batch.interval.ms": 0, "batch.max.records": BATCH})
    service = job.service
    job.feed(COUNT)
    service.start(failpoint=f"settle-before-sync:hang@{nth}")
    await_standstill(service)
    service.kill()
    planned = service.in_doubt()["batch"]
    settled = service.one("SELECT sum(records) AS records FROM batches WHERE batch < ?", planned)["records"]
    assert job.tally()["records"] == settled > 0, f"batch {planned} was sent before its plan was on the disk"
    service.close_ledger()
    lose_last_commit(service.ledger)
    assert service.in_doubt()["batch"] == planned - 1
    service.close_ledger()
    service.start()
    job.await_relayed(COUNT)
    service.stop()
    job.assert_exactly_once(COUNT)
    assert_counts_agree(job)


@pytest.mark.parametrize("nth", [1, 4])
def test_of_a_transactional_copy_only_the_commit_waits_for_the_disk(new_job, nth):
    """The first batch is planned by itself, the fourth with the settlement before it."""
    job = new_job(settings={**MODES["transactional"], "batch.interval.ms": 0, "batch.max.records": BATCH})
    service = job.service
    job.feed(COUNT)
    service.start(failpoint=f"settle-before-sync:hang@{nth}")
    service.await_log("failpoint settle-before-sync")
    service.kill()
    assert service.in_doubt()["batch"] == nth
    job.await_committed((nth - 1) * BATCH)
    assert job.tally_raw()["records"] == nth * BATCH and job.tally()["records"] == (nth - 1) * BATCH
    service.close_ledger()
    lose_last_commit(service.ledger)
    assert service.one("SELECT batch FROM oncesink_ledger")[0] == nth - 1
    service.close_ledger()
    assert service.run("--until-end") == 0, service.log_tail()
    job.assert_exactly_once(COUNT)
    assert_counts_agree(job)
