#!/usr/bin/env python3
"""Rows into PostgreSQL with output.table, beside plain_rows.c, which does the same with COPY and without a ledger.

    tests/bench/database.py [append|upsert|shared-append|shared-upsert …] [--records N] [--rounds N]

append   into a table without a key
upsert   into a table with a primary key; the records have 200,000 keys
shared-… the same as the only member of a shared job

JSON orders of 190 bytes in 3 partitions, four columns, batches of 20,000, by turns. The time is that from the first
batch's beginning to the last one's end. The first round isn't counted. Both tables must be the same afterwards.
The CPU times show who holds the rate.
Exit 1 when a ratio is below its goal, or a job has had more than 64 MiB.
"""

import argparse
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from figures import ratio_of_pairs                  # noqa: E402
from kafka import Kafka                             # noqa: E402
from measured import status_kib                     # noqa: E402
from orders import PARTITIONS                       # noqa: E402
from peer import Peer                               # noqa: E402
from postgres import Postgres                       # noqa: E402
from service import Service, program                # noqa: E402

KEYS, BATCH = 200_000, 20_000    # the default memory has room for such a batch
COLUMNS = {"append": "kafka_key text, shop text, cents int, note text",
           "upsert": "id text PRIMARY KEY, shop text, cents int, note text"}
KINDS = [*COLUMNS, "shared-append", "shared-upsert"]
GOALS = {"append": 0.8, "upsert": 0.8, "shared-append": 0.8, "shared-upsert": 0.8}
PEAK_MIB_MAX = 64
SHARED = {"group.share": "true", "delivery.mode": "transactional"}


class Bench:
    def __init__(self, topics: Any, database: Any, folder: pathlib.Path, records: int) -> None:
        self.topics, self.database, self.folder, self.records = topics, database, folder, records
        self.runs = 0
        self.peak_mib = 0.0
        self.cpu_us: list[tuple[float, float]] = []     # for a row, in each of our runs: the job's, and PostgreSQL's

    def cpu_s(self) -> tuple[float, float]:
        """Of the programs and of the server's sessions that have ended."""
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        server = pathlib.Path(f"/proc/{self.database.server.process.pid}/stat").read_text().rpartition(")")[2].split()
        return children.ru_utime + children.ru_stime, (int(server[13]) + int(server[14])) / os.sysconf("SC_CLK_TCK")

    def ours(self, kind: str, table: str) -> int:
        service = Service(self.folder / table, {
            "job.name": table, "bootstrap.servers": self.topics.bootstrap, "input.topics": "orders",
            "output.database": self.database.address, "output.table": table, "batch.interval.ms": 0,
            "output.table.exclude": "currency, customer" + ("" if kind.endswith("upsert") else ", id"),
            "output.table.key": "key" if kind.endswith("upsert") else "auto",
            "batch.max.records": BATCH, **(SHARED if kind.startswith("shared-") else {})})
        deadline, before = time.monotonic() + 600, self.cpu_s()
        service.start("--until-end", ready=False)
        while service.running() and time.monotonic() < deadline:
            self.peak_mib = max(self.peak_mib, (status_kib(service.pid, "VmHWM") or 0) / 1024)
            time.sleep(0.05)
        assert service.wait() == 0, service.log_tail()
        ms, = service.one("SELECT max(ended_ms) - min(started_ms) FROM oncesink_batch")
        service.close()
        time.sleep(0.2)     # its session ends
        job_us, server_us = ((end - start) / self.records * 1e6 for start, end in zip(before, self.cpu_s()))
        self.cpu_us.append((job_us, server_us))
        return int(ms)

    def plain(self, kind: str, table: str) -> int:
        return int(subprocess.run([program("bench/plain_rows"), self.topics.bootstrap, "orders", str(PARTITIONS),
                                   self.database.address, table, kind, str(BATCH)], check=True, stdout=subprocess.PIPE,
                                  timeout=600).stdout)

    def run(self, who: Callable[[str, str], int], kind: str) -> tuple[float, tuple[int, int]]:
        """(records a second, what the table holds)"""
        self.runs += 1
        table = f"t{self.runs}"
        self.database.run(f"CREATE TABLE {table} ({COLUMNS[kind.removeprefix('shared-')]}); CHECKPOINT")
        ms = who(kind, table)
        content, = self.database.rows(f"SELECT count(*), sum(hashtext(t::text)) FROM {table} t")
        self.database.run(f"DROP TABLE {table}")
        return self.records / ms * 1000, content

    def pair(self, kind: str, ours_first: bool) -> tuple[float, float]:
        both = [(self.ours, kind), (self.plain, kind.removeprefix("shared-"))]
        turn = 1 if ours_first else -1
        (ours, our_rows), (other, other_rows) = [self.run(*each) for each in both[::turn]][::turn]
        assert our_rows == other_rows, (our_rows, other_rows)
        return ours, other


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("kinds", nargs="*", choices=[*KINDS, []], default=[])
    parser.add_argument("--records", type=int, default=1_000_000, help="a multiple of 10,000")
    parser.add_argument("--rounds", type=int, default=7)
    asked = parser.parse_args()
    peer = Peer().start()
    missed = False
    with Kafka() as kafka, Postgres() as server, tempfile.TemporaryDirectory() as folder:
        topics = peer.at(kafka.bootstrap)
        topics("create_topics", topics={"orders": {"partitions": PARTITIONS}})
        topics("feed_orders", topic="orders", partitions=PARTITIONS, count=asked.records, keys=KEYS)
        bench = Bench(topics, server.create("shop"), pathlib.Path(folder), asked.records)
        for kind in asked.kinds or KINDS:
            bench.peak_mib, bench.cpu_us = 0, []
            ours, other = zip(*[bench.pair(kind, number % 2 == 1) for number in range(1 + asked.rounds)][1:])
            ratio = ratio_of_pairs(ours, other)
            job_us, server_us = map(statistics.median, zip(*bench.cpu_us))
            print(f"{kind:13} {ratio['median']:.2f} ({ratio['least']:.2f} to {ratio['most']:.2f}) of "
                  f"the plain program; {statistics.median(ours) / 1000:.0f} and "
                  f"{statistics.median(other) / 1000:.0f} k/s; {bench.peak_mib:.0f} MiB; "
                  f"µs a row: {1e6 / statistics.median(ours):.1f} in all, CPU {job_us:.1f} in the job and {server_us:.1f} in PostgreSQL"
                  + f"; goal {GOALS[kind]}", flush=True)
            missed |= ratio["median"] < GOALS[kind] or bench.peak_mib > PEAK_MIB_MAX
    peer.close()
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
