"""SQL over each batch through kills at random moments: topics, error topic and tables equal what an independent
program computes from the input, and a second connection never sees tables, rejects and offsets of different
prefixes of it.

CI: 5 kills of each job and 30,000 orders. ONCESINK_SOAK=1: 30 kills and 500,000 orders.
"""

import random
import sqlite3
import threading
import time

import pytest

from full import SOAK
from job import MODES
from orders import OrdersJob, Prefixes, is_bad

# Where the kill comes: while the SQL's transaction is open, before its outputs go out, in the middle of them, and
# around the commit that settles a batch, which may stage the next one.
MOMENTS = ["stage-before-commit", "stage-after-commit", "deliver-middle", "settle-before-commit",
           "settle-after-commit"]
SETTLED_S_MAX = 300


class Watcher(threading.Thread):
    """Compares tables, rejects and offsets with one another as long as it runs."""

    def __init__(self, ledger, count):
        super().__init__(daemon=True)
        self.ledger, self.prefixes = ledger, Prefixes(count)
        self.looks, self.wrong = 0, []
        self.ending = threading.Event()
        self.start()

    def run(self):
        while not self.ending.wait(0.01):
            try:
                self.look()
            except sqlite3.OperationalError as trouble:     # no ledger, or no table yet
                if "no such table" not in str(trouble) and "unable to open" not in str(trouble):
                    self.wrong.append(str(trouble))

    def look(self):
        ledger = sqlite3.connect(f"file:{self.ledger}?mode=ro", uri=True, timeout=10, isolation_level=None)
        try:
            ledger.execute("BEGIN")
            found = (ledger.execute("SELECT ifnull(sum(cents), 0) FROM revenue").fetchone()[0],
                     ledger.execute("SELECT count(*) FROM oncesink_set_aside").fetchone()[0])
            offsets = dict(ledger.execute("SELECT partition, next_offset FROM oncesink_input"))
            self.looks += 1
            if found != self.prefixes.of(offsets):
                self.wrong.append(f"{offsets}: {found}, not {self.prefixes.of(offsets)}")
        finally:
            ledger.close()

    def finish(self):
        self.ending.set()
        self.join()
        assert not self.wrong, self.wrong[:5]
        assert self.looks > 10


def run_through_kills(job, kills, count, draw):
    """Until `count` input records are settled. Returns how many kills came at each moment."""
    service = job.service
    killed = {moment: 0 for moment in [*MOMENTS, "anywhere"]}
    for number in range(kills):
        moment = ([*MOMENTS, "anywhere"] * kills)[number]
        if moment == "anywhere":
            service.start()
            time.sleep(draw.uniform(0, 0.3))
            if draw.random() < 0.5:
                service.kill()
            else:
                service.stop()
                assert service.one("SELECT batch = settled FROM oncesink_ledger")[0]
        else:
            assert service.run(failpoint=f"{moment}:kill@{draw.randint(1, 2)}") == -9, service.log_tail()
        killed[moment] += 1
    service.start()
    deadline = time.monotonic() + SETTLED_S_MAX
    while job.settled() < count:
        assert service.running() and time.monotonic() < deadline, service.log_tail()
        time.sleep(0.05)
    service.stop()
    return killed


@pytest.mark.parametrize("mode", MODES)
def test_kills_leave_topics_and_tables_as_one(topics, tmp_path, name, mode):
    """Two jobs with the same pipeline in a row: the second reads what the first has let through."""
    kills, count = (30, 500_000) if SOAK else (5, 30_000)
    draw = random.Random(7)
    # Memory cuts each batch in two, so that the second half is read while the first is delivered.
    settings = {"batch.interval.ms": 50, "batch.max.records": count // kills // 3, "recovery.settle.ms": 200,
                "batch.max.bytes": 150 * count // kills // 3}
    first = OrdersJob(topics, tmp_path, f"{name}-1", mode=mode, **settings)
    second = OrdersJob(topics, tmp_path, f"{name}-2", mode=mode, behind=first, **settings)
    watcher = Watcher(first.service.ledger, count)
    try:
        first.feed(count)
        killed = run_through_kills(first, kills, count, draw)
        watcher.finish()
        first.assert_complete(count)
        good = count - sum(map(is_bad, range(count)))
        run_through_kills(second, kills, good, draw)
        second.assert_complete(count)
        recovered = [job.service.one("SELECT count(*) FROM batches WHERE outcome = 'recovered'")[0]
                     for job in (first, second)]
        print(f"\n{mode}: kills {killed} of each job, {recovered} batches recovered, {watcher.looks} looks")
        assert min(recovered) > 0
    finally:
        watcher.ending.set()
        first.service.close()
        second.service.close()
