#!/usr/bin/env python3
"""oncesink-recover compare, beside pg_comparator and reladiff.

    tests/bench/compare.py [--rows N] [--rounds N] [speed] [memory] [mysql]

Two servers of PostgreSQL have the same table, with rows of 80 bytes. SQL fills both. The job has written only the
first row, so that it has described the table in oncesink_source. pg_recvlogical stands for Debezium: compare wants an
active slot. Nothing changes during a run, so compare has --wait 0.

speed   The three programs take turns, after a round that isn't counted: first with equal tables, and then with 1,000
        scattered rows that are missing, surplus or different. Times are from a program's start to its end.
memory  compare alone, with ten times the rows: equal, and then with a difference in each row.
mysql   The source is MySQL 8. compare and reladiff take turns, with the 1,000 differences.

The peers must name exactly the planted rows. compare names only some, so it must have their exact number of each kind,
and no other row as an example. Exit 1 when a goal is missed. Needs `tools/setup bench`.
"""

import argparse
import contextlib
import os
import pathlib
import random
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Generator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

import events                                       # noqa: E402
from debezium import LOGICAL                        # noqa: E402
from figures import SEED, ratio_of_pairs            # noqa: E402
from kafka import Kafka, cache_dir, die_with_parent     # noqa: E402
from measured import measure                        # noqa: E402
from mysql import Database as MysqlDatabase, MySQL  # noqa: E402
from peer import At, Peer                           # noqa: E402
from postgres import Database, Postgres, postgres_program   # noqa: E402
from service import program                         # noqa: E402
from sql_case import Case                           # noqa: E402
from verdicts import Verdicts                       # noqa: E402

EQUAL_GOAL, SCATTERED_GOAL, MYSQL_GOAL, MEMORY_GOAL_MIB = 0.8, 5, 1.0, 64
PARTS = ["speed", "memory", "mysql"]
PLANTED = 1000
MEMORY_FACTOR = 10
FILL_ROWS_MAX = 1_000_000
RUN_S_MAX = 7200
TABLE = "public.t"

# Only the filling gains by these.
SERVER = {"fsync": "off", "autovacuum": "off", "max_wal_size": "2GB"}

DDL = """CREATE EXTENSION pgcmp;
         CREATE TABLE t (id bigint PRIMARY KEY, cents bigint, placed timestamp, shop text, note text);"""
EVENTS = events.Table(id=events.required(events.BIGINT), cents=events.BIGINT, placed=events.TIMESTAMP, shop=events.TEXT,
                      note=events.TEXT)
# The ids are even, so that a surplus row fits in anywhere.
FILL = """INSERT INTO t SELECT 2 * i, i % 10007, timestamp '2026-01-01' + i * interval '1.001 s',
                               rpad('shop ' || i % 97, 22, '.'), md5(i::text) FROM generate_series({first}, {last}) i;
          VACUUM (FREEZE, ANALYZE) t;"""

# The table fits into MySQL's cache, as PostgreSQL's fits into the system's. The other options only speed up the filling.
MYSQL_SERVER = ["--innodb-buffer-pool-size=1G", "--innodb-redo-log-capacity=1G", "--innodb-doublewrite=OFF"]
MYSQL_DDL = "CREATE TABLE t (id bigint PRIMARY KEY, cents bigint, placed datetime(6), shop varchar(40), note varchar(40))"
MYSQL_FILL = """SET sql_log_bin = 0, cte_max_recursion_depth = {last}, tmp_table_size = 1 << 28;
                INSERT INTO t WITH RECURSIVE n (i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {last})
                SELECT 2 * i, i % 10007, timestamp '2026-01-01 00:00:00' + INTERVAL i * 1001000 MICROSECOND,
                       rpad(concat('shop ', i % 97), 22, '.'), md5(i) FROM n;
                ANALYZE TABLE t;"""


class Ids(NamedTuple):
    """Of the copy's rows."""
    missing: frozenset[int] = frozenset()
    surplus: frozenset[int] = frozenset()
    differing: frozenset[int] = frozenset()


class Figures(NamedTuple):
    wall_s: float
    cpu_s: float        # of the program, without the servers
    peak_mib: float


def fill_table(database: Database | MysqlDatabase, statement: str, rows: int) -> None:
    database.run("TRUNCATE t")
    for done in range(0, rows, FILL_ROWS_MAX):
        database.run(statement.format(first=done + 1, last=min(rows, done + FILL_ROWS_MAX)))


class Bench:
    """The copy, its job, and the programs that read both kinds of source."""

    def __init__(self, topics: At, folder: pathlib.Path, copy: Database, address: str, event: tuple[str, str]) -> None:
        self.folder, self.copy, self.address = folder, copy, address
        self.rows = 0
        self.reladiff_options = ["--columns=%", "--threads=2", "--assume-unique-key", "--json"]
        copy.run(DDL)
        job = Case(topics, folder, copy.name, {"in": 1}, **{
            "output.table": TABLE, "output.table.key": "key", "output.database": copy.address, "source.database": address,
            "source.exclude.columns": ""})
        job.feed(event)
        job.until_end()
        self.settings = str(job.service.file)

    def fill(self, rows: int) -> None:
        self.rows = rows
        fill_table(self.copy, FILL, rows)
        self.copy.run("CHECKPOINT")

    def plant(self) -> Ids:
        ids = [2 * number for number in random.Random(SEED).sample(range(1, self.rows + 1), PLANTED)]
        planted = Ids(frozenset(ids[0::4]), frozenset(id + 1 for id in ids[1::4]), frozenset(ids[2::4] + ids[3::4]))
        missing, surplus, differing = (f"ARRAY{sorted(each)}" for each in planted)
        self.copy.run(f"""INSERT INTO t SELECT id + 1, cents, placed, shop, note FROM t WHERE id + 1 = ANY ({surplus});
                          DELETE FROM t WHERE id = ANY ({missing});
                          UPDATE t SET cents = cents + 1 WHERE id = ANY ({differing});
                          VACUUM (FREEZE, ANALYZE) t; CHECKPOINT""")
        return planted

    def run(self, command: list[str], code: int = 0) -> tuple[Figures, str]:
        figures = Figures(**measure(command, self.folder, code=code, seconds_max=RUN_S_MAX))
        return figures, (self.folder / "run.log").read_text()

    def run_compare(self, counts: tuple[int, ...]) -> tuple[Figures, list[list[str]]]:
        """Returns its examples, too."""
        code = 2 if any(counts) else 0
        figures, said = self.run([program("oncesink-recover"), "compare", "--wait", "0", "--json", self.settings], code)
        found = Verdicts(code, said[said.index("{"):])
        table, = found.tables.values()
        assert (table.rows, table.counts, table.changing) == (self.rows, counts, 0) and not found.left_out(), said
        return figures, list(table.examples)

    def compare(self, planted: Ids) -> Figures:
        figures, examples = self.run_compare(tuple(map(len, planted)))
        for keys, ids in zip(examples, planted, strict=True):
            assert bool(keys) == bool(ids) and set(keys) <= {f"({id})" for id in ids}, examples
        return figures

    def reladiff(self, planted: Ids) -> Figures:
        figures, said = self.run([str(cache_dir() / "reladiff" / "bin" / "reladiff"), self.address.partition("?")[0], "t",
                                  self.copy.address, "t", *self.reladiff_options])
        old, new = (frozenset(map(int, re.findall(rf'^\["[{sign}]", \["(\d+)"', said, re.M))) for sign in "-+")
        assert Ids(old - new, new - old, old & new) == planted, said[-2000:]
        return figures


class PostgresBench(Bench):
    def __init__(self, topics: At, folder: pathlib.Path, source: Database, copy: Database) -> None:
        self.source = source
        source.run(DDL)
        lsn = int(source.run("SELECT pg_current_wal_lsn() - '0/0'"))
        super().__init__(topics, folder, copy, source.address, EVENTS.event(2, 0, 0, "", "", lsn=lsn))

    def fill(self, rows: int) -> None:
        fill_table(self.source, FILL, rows)
        self.source.run("CHECKPOINT")
        super().fill(rows)

    @contextlib.contextmanager
    def active_slot(self) -> Generator[None]:
        self.source.run("SELECT pg_create_logical_replication_slot('bench', 'test_decoding')")
        with subprocess.Popen([postgres_program("pg_recvlogical"), "--start", "--slot=bench", f"--file={os.devnull}",
                               f"--dbname={self.source.address}"], preexec_fn=die_with_parent) as reader:
            try:
                self.source.await_rows("SELECT active FROM pg_replication_slots", [(True,)])
                yield
            finally:
                reader.kill()
        self.source.await_rows("SELECT active FROM pg_replication_slots", [(False,)])
        self.source.run("SELECT pg_drop_replication_slot('bench')")

    def pg_comparator(self, planted: Ids) -> Figures:
        tables = [f"{database.address.replace('postgresql:', 'pgsql:')}/t" for database in (self.source, self.copy)]
        figures, said = self.run(["pg_comparator", *tables])
        found = Ids(*(frozenset(map(int, re.findall(rf"^{word} (\d+)$", said, re.M))) for word in ("INSERT", "DELETE", "UPDATE")))
        assert found == planted, said[-2000:]
        return figures


def race(programs: list[Callable[[Ids], Figures]], title: str, planted: Ids, rounds: int) -> tuple[dict[str, float], float]:
    """Returns how many times as fast as each peer compare is, and compare's peak MiB."""
    turns = [[each(planted) for each in programs] for _ in range(1 + rounds)][1:]
    runs = {each.__name__: figures for each, figures in zip(programs, zip(*turns))}
    ratios = {}
    print(f"\n{title:30} {'seconds':>8} {'its CPU s':>10} {'peak MiB':>9}   its time ÷ compare's")
    for name, figures in runs.items():
        median = Figures(*map(statistics.median, zip(*figures)))
        ratio = ratio_of_pairs([each.wall_s for each in figures], [each.wall_s for each in runs["compare"]])
        ratios[name] = ratio["median"]
        print(f"{name:30} {median.wall_s:8.2f} {median.cpu_s:10.2f} {max(each.peak_mib for each in figures):9.0f}   "
              f"{ratio['median']:.2f} ({ratio['least']:.2f} to {ratio['most']:.2f})", flush=True)
    return ratios, max(each.peak_mib for each in runs["compare"])


def speed(bench: PostgresBench, rows: int, rounds: int) -> bool:
    programs: list[Callable[[Ids], Figures]] = [bench.compare, bench.pg_comparator, bench.reladiff]
    bench.fill(rows)
    with bench.active_slot():
        equal = race(programs, f"{rows:,} equal rows", Ids(), rounds)[0]["pg_comparator"]
        scattered = race(programs, f"{PLANTED:,} of them differ", bench.plant(), rounds)[0]["reladiff"]
    print(f"\nequal: {equal:.2f} times as fast as pg_comparator; goal {EQUAL_GOAL}\n"
          f"with differences: {scattered:.1f} times as fast as reladiff; goal {SCATTERED_GOAL}", flush=True)
    return equal >= EQUAL_GOAL and scattered >= SCATTERED_GOAL


def memory(bench: PostgresBench, rows: int) -> bool:
    bench.fill(rows)
    with bench.active_slot():
        runs = {"equal": bench.compare(Ids())}
        bench.copy.run("ALTER TABLE t DROP cents, ADD cents bigint DEFAULT -1")
        runs["all differ"], _ = bench.run_compare((0, 0, rows))
    for title, figures in runs.items():
        print(f"{rows:,} rows, {title}: {figures.wall_s:.1f} s in {figures.peak_mib:.0f} MiB; goal {MEMORY_GOAL_MIB} MiB")
    return all(figures.peak_mib <= MEMORY_GOAL_MIB for figures in runs.values())


def from_mysql(topics: At, folder: pathlib.Path, copy: Database, rows: int, rounds: int) -> bool:
    """Both programs read MySQL over TLS: reladiff's driver takes it where it is offered."""
    with MySQL(*MYSQL_SERVER) as server:
        source = server.create("shop")
        source.run(MYSQL_DDL)
        source.add_user("reader", "sesame")
        fill_table(source, MYSQL_FILL, rows)
        bench = Bench(topics, folder, copy, source.url("reader", "sesame", "ssl-mode=REQUIRED"),
                      EVENTS.event(2, 0, 0, "", "", mysql=source.name))
        # So reladiff hashes each row once. Fewer segments cost it more downloads, and more of them more queries.
        bench.reladiff_options.append("--bisection-factor=2500")
        bench.fill(rows)
        ratios, peak_mib = race([bench.compare, bench.reladiff], f"{rows:,} rows from MySQL", bench.plant(), rounds)
    print(f"\nfrom MySQL: {ratios['reladiff']:.2f} times as fast as reladiff; goal {MYSQL_GOAL}\n"
          f"in {peak_mib:.0f} MiB; goal {MEMORY_GOAL_MIB} MiB", flush=True)
    return ratios["reladiff"] >= MYSQL_GOAL and peak_mib <= MEMORY_GOAL_MIB


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("parts", nargs="*", metavar="|".join(PARTS), default=PARTS)
    asked = parser.parse_args()
    if not set(asked.parts) <= set(PARTS):
        parser.error("the parts are speed, memory and mysql")
    with (contextlib.closing(Peer().start()) as peer, Kafka() as kafka, tempfile.TemporaryDirectory() as folder,
          Postgres(**SERVER, **LOGICAL) as first, Postgres(**SERVER) as second):
        topics = peer.at(kafka.bootstrap)
        bench = PostgresBench(topics, pathlib.Path(folder), first.create("shop"), second.create("copy"))
        is_fast = "speed" not in asked.parts or speed(bench, asked.rows, asked.rounds)
        is_small = "memory" not in asked.parts or memory(bench, asked.rows * MEMORY_FACTOR)
        reads_mysql = "mysql" not in asked.parts or from_mysql(topics, pathlib.Path(folder), second.create("mysql_copy"),
                                                               asked.rows, asked.rounds)
    return int(not (is_fast and is_small and reads_mysql))


if __name__ == "__main__":
    sys.exit(main())
