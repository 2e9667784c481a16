"""The demo of ledger.topic: a job adds up orders, and loses its machine. A standby restores the ledger from Kafka, and
goes on. It runs on the tests' Kafka, which `tools/setup test` fetches, and leaves nothing behind. If all isn't as
promised, it ends with the processes' logs and exit code 1."""

import concurrent.futures
import contextlib
import pathlib
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tests/support"))

from kafka import SHORT_LIVED, VERSION, Kafka, jvm_options  # noqa: E402
from orders import OrdersJob, revenue   # noqa: E402
from peer import Peer                   # noqa: E402

SETTINGS = {"ledger.topic": "revenue-ledger"}
ORDERS_AT_ONCE, ORDERS_PAUSE_S = 300, 0.1
ORDERS_BEFORE_KILL = 6000
WAIT_S_MAX = 120
SHOPS_SHOWN = 3

began = time.monotonic()


def tell(text: str) -> None:
    print(f"  {time.monotonic() - began:5.1f} s  {text}", flush=True)


def feed(job: OrdersJob, enough: threading.Event) -> int:
    """How many orders it has sent."""
    count = 0
    while not enough.wait(ORDERS_PAUSE_S):
        job.feed(ORDERS_AT_ONCE, first=count)
        count += ORDERS_AT_ONCE
    return count


def await_job(job: OrdersJob, what: str, is_so: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while not is_so():
        assert job.service.running() and time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.1)


def lose_machine(first: OrdersJob, standby: OrdersJob) -> None:
    first.service.start()
    tell("A adds up orders by shop, in a table of its ledger, and sends them on")
    standby.service.start(ready=False).await_log("standby: ")
    tell("B waits as a standby, and has no ledger")

    await_job(first, "A has work to lose", lambda: bool(first.settled() >= ORDERS_BEFORE_KILL))
    settled = first.settled()
    first.service.close()
    killed = time.monotonic()
    first.service.log_path.rename(standby.service.folder / "A.log")
    shutil.rmtree(first.service.folder)
    tell(f"kill -9 of A after {settled:,} orders, and its ledger is deleted; orders keep coming")

    restored = standby.service.await_log("the ledger is restored .*")[0]
    tell(f"B: {restored}")
    standby.service.await_log(r"batch \d+ settled")
    tell(f"B has settled its first batch, {time.monotonic() - killed:.1f} s after the kill")


def run(first: OrdersJob, standby: OrdersJob) -> int:
    """How many orders there were."""
    enough = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        feeding = threads.submit(feed, first, enough)
        try:
            lose_machine(first, standby)
        finally:
            enough.set()
    count = feeding.result()
    await_job(standby, "B has all orders", lambda: bool(standby.settled() >= count))
    standby.service.stop()
    tell(f"all {count:,} orders are through, and B is stopped")
    return count


def judge(job: OrdersJob, count: int) -> None:
    """The sums come from the orders' formula, and the topics are read by Apache's consumer."""
    found, expected = dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))), revenue(count)
    print(f"\n    {'cents':16}{'table of B':>14}{'added up in Python':>22}")
    for shop in sorted(expected)[:SHOPS_SHOWN]:
        print(f"    {shop:16}{found.get(shop, 0):14,}{expected[shop]:22,}")
    print(f"    {f'all {len(expected)} shops':16}{sum(found.values()):14,}{sum(expected.values()):22,}")

    topics = job.check(count)
    print(f"\n  The topics, read by a plain consumer:\n\n    {'records in':16}{count:14,}")
    for name, key in {"records out": "output", "set aside": "error", "missing": "missing", "doubled": "doubled"}.items():
        print(f"    {name:16}{topics[key]:14,}")
    job.assert_complete(count)
    print("\n  Each shop's total is right, and every record arrived exactly once.\n")


def main() -> None:
    print(f"\n  Oncesink: a job with a table outlives its machine\n"
          f"  (on a Kafka {VERSION}, which ends with the demo)\n", flush=True)
    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(each, lambda number, _: sys.exit(128 + number))
    jvm_options.append(SHORT_LIVED)
    with (contextlib.closing(Peer(memory="256m").start()) as peer, Kafka() as kafka,
          tempfile.TemporaryDirectory(prefix="oncesink-demo-") as name):
        tell("Kafka runs")
        folder, jobs = pathlib.Path(name), []
        for machine in "AB":
            (folder / machine).mkdir()
            jobs.append(OrdersJob(peer.at(kafka.bootstrap), folder / machine, "revenue", "transactional",
                                  make=machine == "A", **SETTINGS))
        first, standby = jobs
        try:
            judge(standby, run(first, standby))
        except AssertionError as failure:
            logs = "".join(f"\n{log.relative_to(folder)}:\n{log.read_text()}" for log in sorted(folder.rglob("*.log")))
            sys.exit(f"{logs}\ndemo: {failure}")
        finally:
            for job in jobs:
                job.service.close()


if __name__ == "__main__":
    main()
