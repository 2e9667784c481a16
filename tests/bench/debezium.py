#!/usr/bin/env python3
"""Debezium's JSON events into PostgreSQL, beside Debezium's own JDBC sink.

    tests/bench/debezium.py [ROW …] [--events N] [--rounds N]

one         the product fills one table
jdbc        the JDBC sink does the same
many-far    the product fills 100 tables with the same events, and a round trip to PostgreSQL takes 2 ms more
many        100 tables, and PostgreSQL is nearby; only if it is named
one-far     one table, and PostgreSQL is 2 ms away; only if it is named
mapped      as `one`, with a mapping that gives the same rows; only if it is named

updates         the product applies small transactions to a table with a second unique index; only if it is named
updates-jdbc    the JDBC sink does the same
updates-native  a subscription of PostgreSQL does the same. Its "sink" is the source's WAL sender: the subscription
                decodes the log while it is timed, and Debezium has done so before

Such a transaction updates two scattered rows and inserts one. The other rows have a snapshot's events.
A real Debezium with its defaults writes each table to one partition. An event has some 3 KB, most of
which is its schema. Then the rows take turns. Each fills empty tables, which must equal their source afterwards.
The product runs as it comes. The JDBC sink is tuned, and has a new worker each time, with the JVM's usual compiler.
First each set of tables has four runs that aren't counted, as the broker compiles its code then.

Rate and CPU time count from the first row in a table to the last one. The CPU times show who holds the rate; that of
the bench is for its proxy and its looks at the tables. Memory is the sink's peak. Exit 1 when a goal is missed.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from debezium import LOGICAL, Capture, Connect, jars        # noqa: E402
from distance import Distance                               # noqa: E402
from figures import ratio_of_pairs                          # noqa: E402
from kafka import Kafka, classpath                          # noqa: E402
from known_settings import CONSUMER, assert_known           # noqa: E402
from measured import LOOK_S, RUN_S_MAX, cpu_s, status_kib   # noqa: E402
from peer import At, Peer                                   # noqa: E402
from postgres import OWNER, Database, Postgres              # noqa: E402
from service import Service                                 # noqa: E402

RATIO_GOALS = {("one", "jdbc"): 6, ("many-far", "one"): 0.4, ("mapped", "one"): 0.9,
               ("updates", "updates-jdbc"): 4, ("updates", "updates-native"): 0.8}
MEMORY_GOAL_MIB = 64
MANY = 100
ROUND_TRIP_S = 0.002
HEALTH_LOOK_S = 5
WARM_UPS = 4

# Only types that both sinks get right.
DDL = """CREATE TABLE {table} (id bigint PRIMARY KEY, shop text NOT NULL, cents integer, paid boolean, token uuid,
                               ordered timestamptz, note text);"""
FILL = """INSERT INTO {table}
          SELECT i, 'shop ' || i % 97, i % 10007, i % 3 = 0, md5(i::text)::uuid,
                 timestamptz '2026-01-01Z' + i * interval '1.001 s', md5((-i)::text)
          FROM generate_series({before} + 1, {last}) i;"""
UPDATES_EACH = 2
TRANSACTIONS = f"""SET synchronous_commit = off;
    DO $$ BEGIN FOR n IN 1 .. {{last}} LOOP
        FOR turn IN 1 .. {UPDATES_EACH} LOOP
            UPDATE {{table}} SET cents = cents + 1, paid = NOT paid
            WHERE id = 1 + abs(hashint4(n * {UPDATES_EACH} + turn) % greatest(n - 1, 1));
        END LOOP;
        {FILL.format(table="{table}", before="n - 1", last="n")}
        COMMIT;
    END LOOP; END $$;"""
DIGEST = "SELECT count(*), sum(hashtextextended({table}::text, 0)) FROM {table};"
# A topic is in the order of the ids, so the highest id tells how many rows a table has.
COUNT = "(SELECT coalesce(max(id) - {before}, 0) FROM {table})"

MAPPING = {"output.table.names": "snake", "output.table.rename": "note:note",
           "output.table.include": "shop, cents, paid, token, ordered, note"}

JDBC_SINK = {
    "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
    "connection.username": OWNER, "connection.password": "unused", "connection.pool.min_size": 1,
    "collection.name.format": "${source.table}", "quote.identifiers": "true",
    "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true",
    # The tuning.
    "batch.size": 5000, "consumer.override.max.poll.records": 5000,
    "consumer.override.max.partition.fetch.bytes": 16_777_216, "use.reduction.buffer": "true",
    "dialect.postgres.unnest.insert.enabled": "true"}
JDBC_READERS = {"io.debezium.connector.jdbc.JdbcSinkConnectorConfig": "", "io.debezium.sink.SinkConnectorConfig": "",
                "org.apache.kafka.connect.runtime.SinkConnectorConfig": "", CONSUMER: r"consumer\.override\."}


class Source:
    """The events, spread evenly over some tables."""

    def __init__(self, server: Postgres, tables: int, has_updates: bool, events: int):
        self.name, self.has_updates = f"{'updates' if has_updates else 'shop'}{tables}", has_updates
        self.database = server.create(self.name)
        self.events_per_row = 1 + UPDATES_EACH if has_updates else 1
        self.rows_each = events // tables // self.events_per_row
        self.ddl = DDL + ("CREATE UNIQUE INDEX ON {table} (token);" if has_updates else "")
        self.topic_pattern = rf"^{self.name}\.public\.orders_.*"
        self.tables, self.digest = tables, ""

    def for_each_table(self, sql: str) -> list[str]:
        return [sql.format(table=f"orders_{i}", before=i * self.rows_each, last=(i + 1) * self.rows_each)
                for i in range(self.tables)]

    def run(self, database: Database, sql: str) -> str:
        return str(database.run("".join(self.for_each_table(sql))))


class Sink(NamedTuple):
    pid: int
    assert_healthy: Callable[[], None]


class Figures(NamedTuple):
    events_per_s: float
    peak_mib: float
    sink_us: float      # of CPU time for an event, as the next three
    postgres_us: float
    broker_us: float
    bench_us: float


@contextlib.contextmanager
def product(topics: At, source: Source, target: Database, /, **settings: str) -> Generator[Sink]:
    def assert_healthy() -> None:
        assert service.running(), service.log_tail()

    with tempfile.TemporaryDirectory() as folder:
        service = Service(folder, {"job.name": target.name, "bootstrap.servers": topics.bootstrap,
                                   "input.topics": source.topic_pattern, "output.database": target.address,
                                   "output.table": "{table}", **settings})
        with contextlib.closing(service):
            yield Sink(service.start(ready=False).pid, assert_healthy)


@contextlib.contextmanager
def jdbc_sink(topics: At, source: Source, target: Database) -> Generator[Sink]:
    with Connect(topics, ["jdbc"], java=["java", "-Xmx1g", "-XX:+UseParallelGC"]) as connect:
        connect.add(target.name, {**JDBC_SINK, "topics.regex": source.topic_pattern,
                                  "connection.url": f"jdbc:postgresql://127.0.0.1:{target.server.port}/{target.name}"})
        assert connect.process
        yield Sink(connect.process.pid, lambda: connect.assert_healthy(target.name))


@contextlib.contextmanager
def subscription(_: At, source: Source, target: Database) -> Generator[Sink]:
    def assert_healthy() -> None:
        assert target.rows("SELECT apply_error_count FROM pg_stat_subscription_stats") == [(0,)]

    source.database.run("SELECT pg_copy_logical_replication_slot('beginning', 'native')")
    target.run(f"""CREATE SUBSCRIPTION native CONNECTION '{source.database.address}' PUBLICATION native
                   WITH (create_slot = false, copy_data = false)""")
    slot = "FROM pg_replication_slots WHERE slot_name = 'native'"
    source.database.await_rows(f"SELECT active {slot}", [(True,)])
    yield Sink(int(source.database.run(f"SELECT active_pid {slot}")), assert_healthy)
    target.run("DROP SUBSCRIPTION native")


class Row(NamedTuple):
    sink: Callable[[At, Source, Database], contextlib.AbstractContextManager[Sink]]
    tables: int
    is_far: bool
    has_updates: bool = False


ROWS = {"one": Row(product, 1, False), "jdbc": Row(jdbc_sink, 1, False), "many-far": Row(product, MANY, True),
        "many": Row(product, MANY, False), "one-far": Row(product, 1, True),
        "mapped": Row(functools.partial(product, **MAPPING), 1, False),
        "updates": Row(product, 1, False, True), "updates-jdbc": Row(jdbc_sink, 1, False, True),
        "updates-native": Row(subscription, 1, False, True)}
USUAL_ROWS = ["one", "jdbc", "many-far"]


def postgres_cpu_s(server: Postgres) -> float:
    """Of the processes that it has now. The sinks keep their connections."""
    assert server.process
    pid = server.process.pid
    seconds = 0.0
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        with contextlib.suppress(OSError):      # it has ended
            seconds += cpu_s(child)
    return seconds


def watch(sink: Sink, kafka: Kafka, source: Source, target: Database) -> Figures:
    def clocks() -> list[float]:
        assert kafka.process
        return [time.monotonic(), cpu_s(sink.pid), postgres_cpu_s(target.server), cpu_s(kafka.process.pid),
                time.process_time()]

    def await_count(query: str, least: int) -> int:
        assert psql.stdin and psql.stdout
        for look in range(1, round(RUN_S_MAX / LOOK_S)):
            print(f"{query};", file=psql.stdin, flush=True)
            if (count := int(psql.stdout.readline())) >= least:
                return count
            if look % round(HEALTH_LOOK_S / LOOK_S) == 0:
                sink.assert_healthy()
            time.sleep(LOOK_S)
        raise RuntimeError("the sink takes too long")

    counts = source.for_each_table(COUNT)
    with subprocess.Popen(target.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        print(f"PREPARE all_rows AS SELECT {' + '.join(counts)};", file=psql.stdin)
        events = (source.tables * source.rows_each - await_count("EXECUTE all_rows", 1)) * source.events_per_row
        assert events > 0, "all events came in one batch: raise --events"
        began = clocks()
        for count in counts:        # one at a time: a look at all tables would take CPU time from the sink
            await_count(f"SELECT {count}", source.rows_each)
        wall_us, *cpu_us = [(end - start) / events * 1e6 for start, end in zip(began, clocks())]
    return Figures(1e6 / wall_us, status_kib(sink.pid, "VmHWM") / 1024, *cpu_us)


def fill_topics(connect: Connect, source: Source) -> None:
    source.run(source.database, source.ddl + ("" if source.has_updates else FILL))
    capture = Capture(connect, source.name, source.database)
    capture.catch_up()
    if source.has_updates:
        source.run(source.database, """CREATE PUBLICATION native FOR TABLE {table};
                                       SELECT pg_create_logical_replication_slot('beginning', 'pgoutput');""")
        source.run(source.database, TRANSACTIONS)
        capture.catch_up()
    source.digest = source.run(source.database, DIGEST)


def run_row(row: Row, kafka: Kafka, topics: At, source: Source, target: Database) -> Figures:
    source.run(target, source.ddl)
    target.run("CHECKPOINT")
    with (Distance(target.server.port, ROUND_TRIP_S) as far,
          row.sink(topics, source, Database(far, target.name) if row.is_far else target) as sink):
        figures = watch(sink, kafka, source, target)
    assert source.run(target, DIGEST) == source.digest, f"{target.name}: the tables differ from their source"
    target.server.admin.run(f'DROP DATABASE "{target.name}" WITH (FORCE)')      # or its vacuum slows the next run
    return figures


def report(runs: dict[str, list[Figures]]) -> bool:
    """Are all goals met that these rows can tell?"""
    print(f"{'':14} {'events/s':>9} {'peak MiB':>9}   CPU µs an event: {'sink':>6} {'PostgreSQL':>10} broker  bench")
    peaks_mib = {name: max(each.peak_mib for each in figures) for name, figures in runs.items()}
    for name, figures in runs.items():
        median = Figures(*map(statistics.median, zip(*figures)))
        print(f"{name:14} {median.events_per_s:9,.0f} {peaks_mib[name]:9.0f}   {'':16} "
              f"{median.sink_us:6.1f} {median.postgres_us:10.1f} {median.broker_us:6.1f} {median.bench_us:6.1f}")
    peak_mib = max((peak for name, peak in peaks_mib.items()
                    if ROWS[name].sink not in (jdbc_sink, subscription)), default=0)
    print(f"the product's peak: {peak_mib:.0f} MiB; goal {MEMORY_GOAL_MIB}")
    is_met = peak_mib <= MEMORY_GOAL_MIB
    for pair, goal in RATIO_GOALS.items():
        if set(pair) <= set(runs):
            ratio = ratio_of_pairs(*([each.events_per_s for each in runs[name]] for name in pair))
            print(f"{' ÷ '.join(pair)}: {ratio['median']:.2f} ({ratio['least']:.2f} to {ratio['most']:.2f}); goal {goal}")
            is_met &= ratio["median"] >= goal
    return is_met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("rows", nargs="*", choices=[*ROWS, []], default=[])
    parser.add_argument("--events", type=int, default=150_000)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    if asked.events % MANY != 0:
        parser.error(f"--events must be a multiple of {MANY}")
    runs: dict[str, list[Figures]] = {name: [] for name in asked.rows or USUAL_ROWS}
    if any(ROWS[name].sink is jdbc_sink for name in runs):
        assert_known(JDBC_SINK, f"{classpath()}:{jars('worker')}/*:{jars('jdbc')}/*", JDBC_READERS)
    peer = Peer().start()
    with Kafka() as kafka, Postgres() as server, Postgres(**LOGICAL, autovacuum="off") as origin:
        topics = peer.at(kafka.bootstrap)
        sources = {kind: Source(origin, *kind, asked.events)
                   for kind in {(ROWS[name].tables, ROWS[name].has_updates) for name in runs}}
        with Connect(topics, ["postgres"]) as connect:
            for source in sources.values():
                fill_topics(connect, source)
        origin.admin.run("CHECKPOINT")
        for turn, source in enumerate(list(sources.values()) * WARM_UPS):
            run_row(Row(product, source.tables, False), kafka, topics, source, server.create(f"warm-up-{turn}"))
        for turn in range(asked.rounds):
            for name, figures in runs.items():
                row = ROWS[name]
                source = sources[row.tables, row.has_updates]
                figures.append(run_row(row, kafka, topics, source, server.create(f"{name}-{turn}")))
    peer.close()
    return int(not report(runs))


if __name__ == "__main__":
    sys.exit(main())
