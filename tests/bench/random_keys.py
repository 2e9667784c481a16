#!/usr/bin/env python3
"""Rows with a text key into a table of the ledger, beside sqlite3's .import with a cache of 32 MB.

    tests/bench/random_keys.py [BUILD…] [--rows N …] [--keys rising|random …] [--rounds N] [--folder DIR]

A BUILD is a folder with an oncesinkd; without one, build/release. All run by turns, with default settings, and are timed
from start to exit. The keys are UUIDs, and the values JSON of 67 bytes, in 3 partitions. .import reads the same rows from
a CSV file, in one transaction. The tables must be the same afterwards. The bytes written are the kernel's count, so the
folder must be on a disk. Exit 1 when the first BUILD misses a goal.
"""

import argparse
import base64
import contextlib
import itertools
import pathlib
import random
import resource
import sqlite3
import statistics
import sys
import tempfile
import uuid
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from figures import ratio_of_pairs      # noqa: E402
from kafka import Kafka                 # noqa: E402
from measured import ROOT, measure      # noqa: E402
from peer import Peer                   # noqa: E402

PARTITIONS, SENT_AT_ONCE = 3, 50_000
TABLE = "CREATE TABLE clicks (id TEXT PRIMARY KEY, page TEXT, visitor INTEGER, time_ms INTEGER) STRICT"
CONTENT = "SELECT count(*), min(id), max(id), sum(unicode(id) * visitor), sum(length(page) + time_ms % 1000) FROM clicks"
PEAK_MIB_MAX = 64
GOAL_CASE, RATIO_MIN, WRITTEN_GIB_MAX = (3_000_000, "random"), 0.5, 10 / 3


def feed(topics: Any, csv: pathlib.Path, rows: int, keys: str) -> None:
    """The topic has the file's name."""
    draw = random.Random(1)
    topics("create_topics", topics={csv.name: {"partitions": PARTITIONS}})
    with csv.open("w") as lines:
        for first in range(0, rows, SENT_AT_ONCE):
            records = []
            for number in range(first, min(rows, first + SENT_AT_ONCE)):
                key = str(uuid.UUID(int=draw.getrandbits(128) if keys == "random" else number))
                page, visitor, time_ms = f"/products/{number % 99991:05}", 100_000 + number % 9973, 1_700_000_000_000 + number
                value = f'{{"page":"{page}","visitor":{visitor},"time_ms":{time_ms}}}'
                lines.write(f"{key},{page},{visitor},{time_ms}\n")
                records.append({"topic": csv.name, "partition": number % PARTITIONS,
                                "key": base64.b64encode(key.encode()).decode(),
                                "value": base64.b64encode(value.encode()).decode()})
            topics("produce", records=records)


def run(build: pathlib.Path | None, bootstrap: str, csv: pathlib.Path) -> dict[str, Any]:
    """Without a build, .import runs."""
    with tempfile.TemporaryDirectory(dir=csv.parent) as name:
        folder = pathlib.Path(name)
        command = ["sqlite3", "clicks.db", "PRAGMA cache_size = -32000", TABLE, f".import --csv ../{csv.name} clicks"]
        if build is not None:
            (folder / "clicks.sql").write_text(TABLE)
            (folder / "clicks.conf").write_text(
                f"job.name = {folder.name}\nbootstrap.servers = {bootstrap}\ninput.topics = {csv.name}\n"
                "output.table = clicks\npipeline.sql = clicks.sql\nledger.path = clicks.db\n")
            command = [str(build.resolve() / "oncesinkd"), "--until-end", "clicks.conf"]
        blocks = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
        found = measure(command, folder)
        blocks = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock - blocks
        assert blocks > 0, f"{csv.parent} isn't on a disk: name another --folder"
        with contextlib.closing(sqlite3.connect(folder / "clicks.db")) as database:
            return {**found, "written_gib": blocks * 512 / 2**30, "content": database.execute(CONTENT).fetchone()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("builds", nargs="*", type=pathlib.Path, default=[ROOT / "build" / "release"])
    parser.add_argument("--rows", nargs="+", type=int, default=[300_000, 3_000_000])
    parser.add_argument("--keys", nargs="+", choices=["rising", "random"], default=["rising", "random"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--folder", default="/var/tmp")
    asked = parser.parse_args()
    peer = Peer().start()
    missed = False
    with Kafka() as kafka, tempfile.TemporaryDirectory(dir=asked.folder) as folder:
        for rows, keys in itertools.product(asked.rows, asked.keys):
            csv = pathlib.Path(folder, f"{keys}-{rows}")
            feed(peer.at(kafka.bootstrap), csv, rows, keys)
            found: dict[pathlib.Path | None, list[dict[str, Any]]] = {build: [] for build in [None, *asked.builds]}
            for _, build in itertools.product(range(asked.rounds), found):
                found[build].append(run(build, kafka.bootstrap, csv))
            for build, runs in found.items():
                assert all(each["content"] == found[None][0]["content"] for each in runs), found
                ratio = ratio_of_pairs([each["wall_s"] for each in found[None]], [each["wall_s"] for each in runs])
                wall_s, cpu_s, written_gib = (statistics.median(each[name] for each in runs)
                                              for name in ("wall_s", "cpu_s", "written_gib"))
                peak_mib = max(each["peak_mib"] for each in runs)
                print(f"{rows:9,} {keys}: {rows / wall_s / 1000:4.0f} k/s, {ratio['median']:.2f} ({ratio['least']:.2f} to "
                      f"{ratio['most']:.2f}) of .import; CPU {cpu_s:5.1f} s; {written_gib:5.2f} GiB written; "
                      f"{peak_mib:.1f} MiB  {build or '.import'}", flush=True)
                if build == asked.builds[0]:
                    missed |= peak_mib > PEAK_MIB_MAX
                    missed |= (rows, keys) == GOAL_CASE and (ratio["median"] < RATIO_MIN or written_gib > WRITTEN_GIB_MAX)
    peer.close()
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
