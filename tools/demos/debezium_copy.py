"""The demo of README's CDC job: Debezium reads the database `shop` under load, and the job keeps `copy` equal to it,
through a kill and a migration. The job's settings are read from README.md, and the connector's from the guide.

It runs on the tests' servers, which `tools/setup demo` fetches. All files are in one temporary folder, which goes with
the servers however the demo ends. If all isn't as promised, it ends with the reason and exit code 1."""

import argparse
import contextlib
import pathlib
import re
import shlex
import signal
import sys
import tempfile
import textwrap
import time
from collections.abc import Callable

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests/support"))

import pgbench                                                  # noqa: E402
from copies import guide_connector                              # noqa: E402
from debezium import LOGICAL, Connect                           # noqa: E402
from kafka import SHORT_LIVED, VERSION, Kafka, jvm_options      # noqa: E402
from postgres import Database, Postgres                         # noqa: E402
from recover import recover                                     # noqa: E402
from service import Service, program                            # noqa: E402

STEP_S_MAX = 300    # of a busy machine
PAUSE_S = 2         # lets the load make a difference
WAIT = "--wait", "3"    # seconds for Debezium to catch up, which hardly lags here; the default is 30
ENDING_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP

TABLES = "customers", "orders", "visits"
SHOP = """
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, spent numeric(12,2) NOT NULL);
CREATE TABLE orders (id serial PRIMARY KEY, customer int NOT NULL, total numeric(12,2) NOT NULL);
CREATE TABLE visits (customer int NOT NULL, at timestamptz NOT NULL);
ALTER TABLE visits REPLICA IDENTITY FULL;
INSERT INTO customers SELECT n, 'customer ' || n, 0 FROM generate_series(1, 1000) n;
INSERT INTO orders (customer, total) SELECT n % 1000 + 1, n % 9000 / 100.0 FROM generate_series(1, 10000) n;
INSERT INTO visits SELECT n, now() FROM generate_series(1, 1000) n;
"""
PURCHASE = r"""
\set customer random(1, 1000)
\set cents random(100, 9000)
\set cancelled random(1, 50000)
BEGIN;
INSERT INTO visits VALUES (:customer, now());
INSERT INTO orders (customer, total) VALUES (:customer, :cents / 100.0);
UPDATE customers SET spent = spent + :cents / 100.0 WHERE id = :customer;
DELETE FROM orders WHERE id = :cancelled;
COMMIT;
"""
MIGRATION = "ALTER TABLE orders ADD is_gift boolean DEFAULT false"

began = time.monotonic()


def tell(text: str) -> None:
    print(f"  {time.monotonic() - began:5.1f} s  {text}", flush=True)


def show(text: str) -> None:
    print(f"\n{textwrap.indent(text.strip(), ' ' * 11)}\n", flush=True)


def readme_settings() -> dict[str, str]:
    blocks = re.findall(r"^```ini\n(.*?)^```$", (TOP / "README.md").read_text(), re.M | re.S)
    block = next(block for block in blocks if "output.database" in block)
    return dict(re.findall(r"^(\S+) += (\S+)$", block, re.M))


class Demo:
    """The job between its two databases. Each step tells what it does, and fails if that isn't so."""

    def __init__(self, folder: pathlib.Path, kafka: Kafka, shop: Database, copy: Database) -> None:
        self.folder, self.shop, self.copy = folder, shop, copy
        self.job = Service(folder, {})
        self.job.file = folder / "shop.conf"
        self.job.settings = {**readme_settings(), "bootstrap.servers": kafka.bootstrap,
                             "output.database": copy.address, "source.database": shop.address}

    def load(self) -> contextlib.AbstractContextManager[None]:
        running: contextlib.AbstractContextManager[None] = pgbench.running(self.shop, self.folder, [PURCHASE])
        return running

    def wait_for(self, what: str, is_so: Callable[[], bool]) -> None:
        deadline = time.monotonic() + STEP_S_MAX
        while not is_so():
            assert self.job.running(), f"the job has ended:\n{self.job.log_tail()}"
            assert time.monotonic() < deadline, f"{STEP_S_MAX} s have passed without {what}:\n{self.job.log_tail()}"
            time.sleep(0.2)

    def wait_for_equal_tables(self) -> None:
        """By plain SELECTs, so that the demo doesn't rest on the word of `compare`."""
        queries = [f"SELECT * FROM {table} r ORDER BY r" for table in TABLES]
        self.wait_for("equal tables", lambda: all(self.shop.run(each) == self.copy.run(each) for each in queries))

    def recover(self, command: str, *options: str, code: int) -> None:
        answer = recover(command, self.job.file, *options, timeout_s=STEP_S_MAX)
        typed = shlex.join(["oncesink-recover", command, *options, self.job.file.name])
        assert answer.code == code, f"{typed}: {answer}"
        show(f"$ {typed}\n{answer.text}")

    def start(self) -> None:
        tell("oncesinkd runs README's shop.conf")
        show("\n".join(f"{name:21} = {value}" for name, value in self.job.settings.items()))
        self.job.start()
        self.wait_for("the tables", lambda: {f"public.{table}" for table in TABLES} <= self.copy.types().keys())
        tell("the job has created the tables in copy")

    def kill(self) -> None:
        with self.load():
            tell(f"a load inserts, updates and deletes: {pgbench.TRANSACTIONS_PER_S} transactions a second")
            self.wait_for("the load's first rows", lambda: self.copy.rows("SELECT 1 FROM customers WHERE spent > 0") != [])
            time.sleep(PAUSE_S)
            self.job.kill()
            tell("kill -9 of the job")
            time.sleep(PAUSE_S)
            self.job.start()
            tell("the job is started again")
            time.sleep(PAUSE_S)
        self.wait_for_equal_tables()
        tell("the load pauses. No row is lost or doubled, though visits has no key")
        self.recover("compare", "--strict", code=0)

    def migrate(self) -> None:
        with self.load():
            self.shop.run(MIGRATION)
            tell("the load goes on, and shop gets a migration")
            show(MIGRATION)
            self.wait_for("the new column", lambda: "is_gift" in self.copy.types()["public.orders"])
            tell("the job has added the column, but no event tells of the older rows")
            self.recover("compare", "--table", "public.orders", *WAIT, code=2)
            tell("repair writes these rows, while load and job run")
            self.recover("repair", "--table", "public.orders", *WAIT, "--yes", code=0)
        self.wait_for_equal_tables()
        tell("the load ends")
        self.recover("compare", "--strict", code=0)
        print("  The copy equals its source, after a kill and a migration.\n", flush=True)

    def keep(self) -> None:
        print("  All keeps running, on 127.0.0.1 and without passwords. In another terminal:", flush=True)
        show(f"psql {self.shop.address} -c \"UPDATE customers SET name = 'Ada' WHERE id = 1\"\n"
             f"psql {self.copy.address} -c 'SELECT * FROM customers WHERE id = 1'\n"
             f"cd {shlex.quote(str(self.folder))}\n"
             f"{shlex.quote(program('oncesink-recover'))} status shop.conf\n"
             f"tail {self.job.log_path.name}")
        print("  Ctrl-C stops all, and removes its files.", flush=True)
        while True:
            signal.pause()


def capture(connect: Connect, shop: Database) -> None:
    """Returns when each table has its topic. The job would find a later topic, but only within 30 seconds."""
    def has_topics() -> bool:
        connect.assert_healthy("shop")
        return len(connect.ask("GET", "/connectors/shop/topics")[1]["shop"]["topics"]) == len(TABLES)
    connect.add("shop", guide_connector("shop", shop))
    connect.await_true(has_topics, "the snapshot")


def run(keep: bool) -> None:
    with contextlib.ExitStack() as started:
        folder = pathlib.Path(started.enter_context(tempfile.TemporaryDirectory(prefix="oncesink-demo-")))
        folder.chmod(0o711)     # root's PostgreSQL runs as another user
        tempfile.tempdir = str(folder)
        jvm_options.extend([SHORT_LIVED, "-XX:-UsePerfData", f"-Djava.io.tmpdir={folder}"])

        server = started.enter_context(Postgres(**LOGICAL))
        shop, copy = server.create("shop"), server.create("copy")
        shop.run(SHOP)
        tell("PostgreSQL runs, with two databases: shop has 3 tables, copy is empty")
        kafka = started.enter_context(Kafka())
        tell(f"Kafka {VERSION} runs")
        capture(started.enter_context(Connect(kafka, ["postgres"])), shop)
        tell("Debezium runs in Kafka Connect, and writes a topic for each table")

        demo = Demo(folder, kafka, shop, copy)
        started.callback(demo.job.close)
        demo.start()
        demo.kill()
        demo.migrate()
        if keep:
            demo.keep()
        ignore_signals()


def ignore_signals() -> None:
    """A Ctrl-C shall not interrupt the removal."""
    for number in ENDING_SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def end(number: int, _frame: object) -> None:
    ignore_signals()
    sys.exit(128 + number)


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/demo debezium",
                                     description="Copies a database through a real Debezium and Kafka into PostgreSQL.")
    parser.add_argument("--keep", action="store_true", help="at the end, leave all running until Ctrl-C")
    keep = parser.parse_args().keep
    for number in ENDING_SIGNALS:
        signal.signal(number, end)
    print("\n  Oncesink: Debezium to PostgreSQL, through a kill -9 and a migration\n"
          "  (on real servers, which end with the demo)\n", flush=True)
    try:
        run(keep)
    except (AssertionError, RuntimeError) as failure:
        sys.exit(f"demo: {failure}")


if __name__ == "__main__":
    main()
