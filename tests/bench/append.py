#!/usr/bin/env python3
"""The one line that makes a SQLite file of a topic, with --append and without.

    tests/bench/append.py [BUILD] [--rows N] [--rounds N] [--folder DIR]

The records are those of random_keys.py. Both lines run by turns, and are timed from start to exit. Exit 1 when --append
misses a goal.
"""

import argparse
import contextlib
import pathlib
import sqlite3
import statistics
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from figures import ratio_of_pairs      # noqa: E402
from kafka import Kafka                 # noqa: E402
from measured import ROOT, measure      # noqa: E402
from peer import Peer                   # noqa: E402
from random_keys import feed            # noqa: E402

CONTENT = "SELECT count(*), sum(visitor), sum(length(page) + time_ms % 1000) FROM clicks"
RATIO_MIN, PEAK_MIB_MAX = 0.7, 64


def run(command: list[str], parent: str) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(dir=parent) as name:
        folder = pathlib.Path(name)
        found = measure([*command, "-X", f"group.id={folder.name}"], folder)
        with contextlib.closing(sqlite3.connect(folder / "clicks.db")) as database:
            return {**found, "content": database.execute(CONTENT).fetchone()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("build", nargs="?", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--folder", default="/var/tmp")
    asked = parser.parse_args()
    with Kafka() as kafka, tempfile.TemporaryDirectory(dir=asked.folder) as folder:
        with contextlib.closing(Peer().start()) as peer:
            feed(peer.at(kafka.bootstrap), pathlib.Path(folder, "clicks"), asked.rows, "random")
        line = [str(asked.build.resolve() / "oncesinkd"), "-b", kafka.bootstrap, "-t", "clicks", "--table", "clicks",
                "--until-end"]
        plain, appended = zip(*((run(line, folder), run([*line, "--append"], folder)) for _ in range(asked.rounds)))
    assert all(each["content"] == (asked.rows, *plain[0]["content"][1:]) for each in plain + appended)
    for name, runs in ("plain", plain), ("--append", appended):
        print(f"{name:9} {asked.rows / statistics.median(each['wall_s'] for each in runs) / 1000:4.0f} k/s; "
              f"{max(each['peak_mib'] for each in runs):.1f} MiB")
    ratio = ratio_of_pairs([each["wall_s"] for each in plain], [each["wall_s"] for each in appended])
    print(f"--append has {ratio['median']:.2f} ({ratio['least']:.2f} to {ratio['most']:.2f}) of the plain line's rate")
    return int(ratio["median"] < RATIO_MIN or max(each["peak_mib"] for each in appended) > PEAK_MIB_MAX)


if __name__ == "__main__":
    sys.exit(main())
