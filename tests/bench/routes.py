#!/usr/bin/env python3
"""A table for each type of event, beside one table for all, and beside dlt.

    tests/bench/routes.py [BUILD] [--rows N] [--rounds N] [--folder DIR]

Events of 20 types are appended to new tables of SQLite, and then of PostgreSQL. All types have the same fields, so the one
table is as wide as the others. The programs take turns, and are timed from start to exit. dlt reads the records from a file.
It is slow, so it runs only in the first round. One more run has 200 types, for its memory. Exit 1 when a goal is missed.
"""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from figures import at_least, at_most, ratio_of_pairs   # noqa: E402
from kafka import Kafka, cache_dir                      # noqa: E402
from measured import ROOT, measure                      # noqa: E402
from peer import At, Peer                               # noqa: E402
from postgres import Postgres                           # noqa: E402

FEW, MANY = 20, 200
PARTITIONS, SENT_AT_ONCE = 3, 50_000
ONE_TABLE_MIN, DLT_MIN, PEAK_MIB_MAX = 0.8, 2, 64
ROUTED = ["--table", "{route}", "-X", "output.table.route=$.type", "-X", "output.table.route.others=create"]

# Lists of records are dlt's fast way, and so is COPY from CSV for PostgreSQL.
DLT = """
import collections, itertools, sys
import dlt
from dlt.common import json

@dlt.resource(write_disposition="append")
def events():
    with open(sys.argv[1], "rb") as lines:
        for chunk in itertools.batched(lines, 20_000):
            tables = collections.defaultdict(list)
            for record in map(json.loadb, chunk):
                tables[record["type"]].append(record)
            for table, records in tables.items():
                yield dlt.mark.with_table_name(records, table)

is_sqlite = sys.argv[2].startswith("sqlite:")
destination = dlt.destinations.sqlalchemy if is_sqlite else dlt.destinations.postgres
pipeline = dlt.pipeline("events", pipelines_dir="pipelines", destination=destination(sys.argv[2]),
                        dataset_name="main" if is_sqlite else "public")
pipeline.run(events, loader_file_format=None if is_sqlite else "csv")
"""


def install_dlt() -> str:
    """Returns its Python. The latest dlt has no build for 3.15."""
    folder = cache_dir() / "dlt"
    python = str(folder / "bin" / "python")
    if not os.path.exists(python):
        subprocess.run(["python3.14", "-m", "venv", folder], check=True)
    subprocess.run([python, "-m", "pip", "install", "-qU", "--disable-pip-version-check", "dlt[postgres,sqlalchemy]"], check=True)
    return python


def feed(topics: At, file: pathlib.Path, rows: int, types: int) -> None:
    """The topic has the file's name."""
    topics("create_topics", topics={file.name: {"partitions": PARTITIONS}})
    with file.open("w") as lines:
        for first in range(0, rows, SENT_AT_ONCE):
            values = [json.dumps({"type": f"type_{number % types}", "id": number, "page": f"/products/{number % 99991:05}",
                                  "visitor": 100_000 + number % 9973, "time_ms": 1_700_000_000_000 + number})
                      for number in range(first, min(rows, first + SENT_AT_ONCE))]
            lines.writelines(f"{value}\n" for value in values)
            topics("produce", records=[{"topic": file.name, "partition": at % PARTITIONS, "key": None,
                                        "value": base64.b64encode(value.encode()).decode()} for at, value in enumerate(values)])


class Bench:
    """Each run gets a new database: of the server, or without one of SQLite."""

    def __init__(self, line: list[str], python: str, folder: pathlib.Path, rows: int, server: Postgres | None) -> None:
        self.line, self.python, self.folder, self.rows, self.server = line, python, folder, rows, server

    def run(self, program: str, types: int = FEW) -> dict[str, Any]:
        """`program` is one, routes or dlt."""
        with tempfile.TemporaryDirectory(dir=self.folder) as name:
            folder, file = pathlib.Path(name), self.folder / f"events{types}"
            database = self.server.create(folder.name) if self.server else None
            if program == "dlt":
                command = [self.python, "-c", DLT, str(file), database.address.replace("@", ":unused@") if database else
                           f"sqlite:///{folder}/events.db"]
            else:
                command = [*self.line, "-t", file.name, "-X", f"group.id={folder.name}",
                           *(ROUTED if program == "routes" else ["--table", "events"]),
                           *(["-X", f"output.database={database.address}"] if database else [])]
            found: dict[str, Any] = measure(command, folder)
            tables = ["events"] if program == "one" else [f"type_{number}" for number in range(types)]
            query = f"SELECT count(*), sum(id) FROM ({' UNION ALL '.join(f'SELECT id FROM {table}' for table in tables)}) ids"
            if database:
                content = database.rows(query)
                database.server.admin.run(f'DROP DATABASE "{database.name}" WITH (FORCE)')
            else:
                with contextlib.closing(sqlite3.connect(folder / "events.db")) as connection:
                    content = connection.execute(query).fetchall()
            assert content == [(self.rows, sum(range(self.rows)))], (program, content)
            return found

    def checks(self, rounds: int) -> list[dict[str, Any]]:
        many = self.run("routes", MANY)     # also warms the broker up
        dlt_s = self.run("dlt")["wall_s"]
        one_s, routes_s = zip(*((self.run("one")["wall_s"], self.run("routes")["wall_s"]) for _ in range(rounds)))
        ratio = ratio_of_pairs(one_s, routes_s)
        return [at_least(f"{FEW} routes ÷ one table", ratio["median"], ONE_TABLE_MIN,
                         more=f" ({ratio['least']:.2f} to {ratio['most']:.2f}; {self.rows / statistics.median(routes_s):,.0f} rows/s)"),
                at_least(f"{FEW} routes ÷ dlt", dlt_s / statistics.median(routes_s), DLT_MIN, "{:.1f}",
                         f" (dlt: {self.rows / dlt_s:,.0f} rows/s)"),
                at_most(f"{MANY} routes, peak MiB", many["peak_mib"], PEAK_MIB_MAX, "{:.1f}")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("build", nargs="?", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--rows", type=int, default=300_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--folder", default="/var/tmp")
    asked = parser.parse_args()
    os.environ["RUNTIME__DLTHUB_TELEMETRY"] = "false"
    python, is_met = install_dlt(), True
    print("dlt", subprocess.check_output([python, "-c", "import importlib.metadata as m; print(m.version('dlt'))"], text=True), end="")
    with Kafka() as kafka, Postgres() as server, tempfile.TemporaryDirectory(dir=asked.folder) as folder:
        os.environ["DLT_DATA_DIR"] = folder
        with contextlib.closing(Peer().start()) as peer:
            for types in FEW, MANY:
                feed(peer.at(kafka.bootstrap), pathlib.Path(folder, f"events{types}"), asked.rows, types)
        line = [str(asked.build.resolve() / "oncesinkd"), "-b", kafka.bootstrap, "--append", "--until-end", "-X", "job.name=events"]
        for name, where in ("SQLite", None), ("PostgreSQL", server):
            for check in Bench(line, python, pathlib.Path(folder), asked.rows, where).checks(asked.rounds):
                print(f"{name:10} {check['what']:22} {check['text']:45} {check['goal']:6} {'met' if check['ok'] else 'MISSED'}", flush=True)
                is_met &= check["ok"]
    return int(not is_met)


if __name__ == "__main__":
    sys.exit(main())
