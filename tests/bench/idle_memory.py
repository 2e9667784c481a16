#!/usr/bin/env python3
"""The memory of an idle mirror, in several builds at once.

    tests/bench/idle_memory.py BUILD… [--jobs N]

Where the kernel places a program changes its resident memory by some 200 KiB. So each build runs many jobs, and their
mean counts. The programs' files leave the page cache first: more is mapped of a file that was just written.
"""

import argparse
import os
import pathlib
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

import service                                      # noqa: E402
from job import Job                                 # noqa: E402
from kafka import Kafka                             # noqa: E402
from measured import status_kib                     # noqa: E402
from peer import Peer                               # noqa: E402
from service_times import QUIET_S, await_settled    # noqa: E402

FIRST, BACKLOG = 3000, 300_000


def forget_pages(program: pathlib.Path) -> None:
    with program.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def show(when: str, jobs: dict[pathlib.Path, list[Job]]) -> None:
    time.sleep(QUIET_S)
    for build, its in jobs.items():
        mib = [status_kib(job.service.pid, "VmRSS") / 1024 for job in its]
        print(f"{when}: {statistics.mean(mib):.2f} MiB ({min(mib):.2f} to {max(mib):.2f}), {build}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("builds", nargs="+", type=lambda text: pathlib.Path(text).resolve())
    parser.add_argument("--jobs", type=int, default=12, help="of each build")
    asked = parser.parse_args()
    for build in asked.builds:
        forget_pages(build / "oncesinkd")
    peer = Peer().start()
    with Kafka() as kafka, tempfile.TemporaryDirectory() as folder:
        jobs: dict[pathlib.Path, list[Job]] = {build: [] for build in asked.builds}
        in_turns = []
        for number, build in enumerate(asked.builds * asked.jobs):
            service.BUILD = build
            job = Job(peer.at(kafka.bootstrap), pathlib.Path(folder), f"idle-{number}", settings={"batch.interval.ms": 1000})
            job.feed(FIRST, style="plain")
            assert job.service.run("--until-end") == 0, job.service.log_tail()
            job.service.start()
            jobs[build].append(job)
            in_turns.append(job)
        show("after a start", jobs)
        for job in in_turns:
            job.feed(BACKLOG, style="plain", first=FIRST)
            await_settled(job, FIRST + BACKLOG)
        show("after a backlog", jobs)
        for job in in_turns:
            job.service.stop()
    peer.close()


if __name__ == "__main__":
    main()
