#!/usr/bin/python3
"""Debezium's JSON events into PostgreSQL, beside Debezium's own JDBC sink.

    tests/bench/debezium.py [--rows N] [--rounds N]

A real Debezium with its defaults writes the snapshot of one table to one partition. An event has some 3 KB, most of
which is its schema. Then both sinks fill an empty table, by turns, and each table must equal the source afterwards.
The product runs as it comes. The JDBC sink is tuned, and has a new worker each time, with the JVM's usual compiler.
Four runs before the others aren't counted, as the broker compiles its code then.

Rate and CPU time count from the first row in the table to the last one. The CPU time of PostgreSQL and of the broker
shows who holds the rate. Memory is the sink's peak. Exit 1 when a goal is missed. Needs `tools/setup bench`.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from debezium import LOGICAL, Capture, Connect      # noqa: E402
from figures import ratio_of_pairs                  # noqa: E402
from kafka import Kafka                             # noqa: E402
from measured import LOOK_S, RUN_S_MAX, cpu_s, status_kib   # noqa: E402
from peer import At, Peer                           # noqa: E402
from postgres import OWNER, Database, Postgres      # noqa: E402
from service import Service                         # noqa: E402

RATIO_GOAL, MEMORY_GOAL_MIB = 8, 64
HEALTH_LOOK_S = 5
WARM_UPS = 4
TOPIC = "shop.public.orders"

# Only types that both sinks get right.
DDL = """CREATE TABLE orders (id bigint PRIMARY KEY, shop text NOT NULL, cents integer, paid boolean, token uuid,
                              ordered timestamptz, note text);"""
FILL = """INSERT INTO orders
          SELECT i, 'shop ' || i % 97, i % 10007, i % 3 = 0, md5(i::text)::uuid,
                 timestamptz '2026-01-01Z' + i * interval '1.001 s', md5((-i)::text) FROM generate_series(1, {rows}) i;"""
DIGEST = "SELECT count(*), sum(hashtextextended(orders::text, 0)) FROM orders"

JDBC_SINK = {
    "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": TOPIC,
    "connection.username": OWNER, "connection.password": "unused", "connection.pool.min_size": 1,
    "collection.name.format": "orders", "quote.identifiers": "true", "schema.evolution": "basic",
    "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true",
    # The tuning.
    "batch.size": 5000, "consumer.override.max.poll.records": 5000,
    "consumer.override.max.partition.fetch.bytes": 16_777_216, "use.reduction.buffer": "true",
    "dialect.postgres.unnest.insert.enabled": "true"}


class Sink(NamedTuple):
    pid: int
    assert_healthy: Callable[[], None]


class Figures(NamedTuple):
    rows_per_s: float
    peak_mib: float
    sink_us: float      # of CPU time for a row, as the next two
    postgres_us: float
    broker_us: float


Starter = Callable[[At, Database], contextlib.AbstractContextManager[Sink]]


@contextlib.contextmanager
def product(topics: At, target: Database) -> Iterator[Sink]:
    def assert_healthy() -> None:
        assert service.running(), service.log_tail()

    with tempfile.TemporaryDirectory() as folder:
        service = Service(folder, {"job.name": target.name, "bootstrap.servers": topics.bootstrap, "input.topics": TOPIC,
                                   "output.database": target.address, "output.table": "orders"})
        with contextlib.closing(service):
            yield Sink(service.start(ready=False).pid, assert_healthy)


@contextlib.contextmanager
def jdbc_sink(topics: At, target: Database) -> Iterator[Sink]:
    with Connect(topics, ["jdbc"], java=["java", "-Xmx512m"]) as connect:
        connect.add(target.name, {**JDBC_SINK,
                                  "connection.url": f"jdbc:postgresql://127.0.0.1:{target.server.port}/{target.name}"})
        assert connect.process
        yield Sink(connect.process.pid, lambda: connect.assert_healthy(target.name))


def postgres_cpu_s(server: Postgres) -> float:
    """Of the processes that it has now. The sinks keep their connections."""
    assert server.process
    pid = server.process.pid
    seconds = 0.0
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        with contextlib.suppress(OSError):      # it has ended
            seconds += cpu_s(child)
    return seconds


def row_counts(target: Database, sink: Sink) -> Iterator[int]:
    """How many rows the table has, again and again. The topic is in the order of the ids, so the highest id tells."""
    deadline = time.monotonic() + RUN_S_MAX
    with subprocess.Popen(target.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin and psql.stdout
        for look in itertools.count(1):
            print("SELECT coalesce(max(id), 0) FROM orders;", file=psql.stdin, flush=True)
            yield int(psql.stdout.readline())
            if look % round(HEALTH_LOOK_S / LOOK_S) == 0:
                sink.assert_healthy()
                assert time.monotonic() < deadline, "the sink takes too long"
            time.sleep(LOOK_S)


def watch(sink: Sink, kafka: Kafka, target: Database, rows: int) -> Figures:
    def clocks() -> list[float]:
        assert kafka.process
        return [time.monotonic(), cpu_s(sink.pid), postgres_cpu_s(target.server), cpu_s(kafka.process.pid)]

    counts = row_counts(target, sink)
    first = next(count for count in counts if count > 0)
    assert first < rows, "all rows came in one batch: raise --rows"
    began = clocks()
    next(count for count in counts if count >= rows)
    wall_us, *cpu_us = [(end - start) / (rows - first) * 1e6 for start, end in zip(began, clocks())]
    return Figures(1e6 / wall_us, status_kib(sink.pid, "VmHWM") / 1024, *cpu_us)


def fill_topic(topics: At, rows: int) -> str:
    """Returns the source's digest."""
    with Postgres(**LOGICAL) as server, Connect(topics, ["postgres"]) as connect:
        source = server.create("shop")
        source.run(DDL + FILL.format(rows=rows))
        Capture(connect, "shop", source).catch_up()
        return str(source.run(DIGEST))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--rows", type=int, default=150_000)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    starters: dict[str, Starter] = {"product": product, "jdbc-tuned": jdbc_sink}
    runs: dict[str, list[Figures]] = {name: [] for name in starters}
    peer = Peer().start()
    with Kafka() as kafka, Postgres() as server:
        topics = peer.at(kafka.bootstrap)
        digest = fill_topic(topics, asked.rows)
        turns = ["product"] * WARM_UPS + list(starters) * asked.rounds
        for number, name in enumerate(turns):
            target = server.create(f"{name}-{number}")
            target.run(f"{DDL} CHECKPOINT")
            with starters[name](topics, target) as sink:
                runs[name].append(watch(sink, kafka, target, asked.rows))
            assert target.run(DIGEST) == digest, f"{name}: the table differs from its source"
    peer.close()
    del runs["product"][:WARM_UPS]

    print(f"{'':10} {'rows/s':>9} {'peak MiB':>9}   CPU µs a row: {'sink':>6} {'PostgreSQL':>10} {'broker':>6}")
    for name, figures in runs.items():
        median = Figures(*map(statistics.median, zip(*figures)))
        print(f"{name:10} {median.rows_per_s:9,.0f} {max(each.peak_mib for each in figures):9.0f}   {'':13} "
              f"{median.sink_us:6.1f} {median.postgres_us:10.1f} {median.broker_us:6.1f}")
    ratio = ratio_of_pairs(*([each.rows_per_s for each in figures] for figures in runs.values()))
    peak_mib = max(each.peak_mib for each in runs["product"])
    print(f"{ratio['median']:.1f} times the rate ({ratio['least']:.1f} to {ratio['most']:.1f}) in {peak_mib:.0f} MiB; "
          f"goal {RATIO_GOAL} times in {MEMORY_GOAL_MIB} MiB")
    return int(ratio["median"] < RATIO_GOAL or peak_mib > MEMORY_GOAL_MIB)


if __name__ == "__main__":
    sys.exit(main())
