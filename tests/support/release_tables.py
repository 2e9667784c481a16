"""The cases of release_ledgers.py that fill tables, in PostgreSQL or in the ledger.

Each has three lots of records. The release settles the first, is killed in the second, and never sees the third. A twin
of the job reads all three with the same release, undisturbed: its tables are what today's program must come to.
The job's folder keeps these as whole.json, and the database as it was after the kill as database.sql.
"""

import contextlib
import dataclasses
import json
import pathlib
import sqlite3
import re
import subprocess
import uuid

from postgres import postgres_program
from release_ledgers import MEMBERS, with_pages
from service import Service, wait_until
from sql_case import encoded

# NAME is the job's name. The table without a key shows a row that came twice.
IN_DATABASE = """
CREATE TABLE "NAME-orders" (id bigint PRIMARY KEY, shop text NOT NULL DEFAULT 'web', price numeric CHECK (price >= 0),
    paid boolean DEFAULT false, at timestamptz, local timestamp, tags text[], grid int[], doc jsonb, raw bytea,
    note text DEFAULT 'none', kafka_offset bigint);
CREATE TABLE "NAME-log" (id bigint, note text DEFAULT 'none', at timestamptz, tags text[], kafka_key text);
CREATE TABLE oncesink_job (job text PRIMARY KEY, ledger text NOT NULL DEFAULT '', batch bigint NOT NULL DEFAULT 0,
    stamp text NOT NULL DEFAULT '', incarnation text NOT NULL DEFAULT '', offsets jsonb NOT NULL DEFAULT '[]',
    written timestamptz NOT NULL DEFAULT now());
"""
# No more than 0.3's manual asks for.
GRANTS = """
CREATE ROLE "{role}" LOGIN PASSWORD 'p';
REVOKE ALL ON DATABASE "{role}" FROM PUBLIC;
GRANT CONNECT, TEMPORARY ON DATABASE "{role}" TO "{role}";
GRANT USAGE ON SCHEMA public TO "{role}";
GRANT SELECT, INSERT, UPDATE, DELETE ON oncesink_job, "NAME-orders" TO "{role}";
GRANT INSERT ON "NAME-log" TO "{role}";
"""
SHARED_RIGHTS = "SELECT, INSERT, UPDATE, DELETE ON oncesink_offset, oncesink_set_aside"
TO_DATABASE = """
INSERT INTO db."NAME-orders" (id, shop, price, paid, at, local, tags, grid, doc, raw, oncesink_deletes)
SELECT key, value ->> 'shop', field(value, 'price'), value ->> 'paid', value ->> 'at', value ->> 'local',
       field(value, 'tags'), value -> 'grid', value -> 'doc', CAST(value ->> 'raw' AS BLOB), value IS NULL
FROM batch WHERE topic = 'NAME-orders';
INSERT INTO db."NAME-log" (id, note, at, tags)
SELECT value ->> 'id', value ->> 'note', value ->> 'at', field(value, 'tags') FROM batch WHERE topic = 'NAME-log';
"""
IN_LEDGER = """
CREATE TABLE IF NOT EXISTS "NAME-orders" (id TEXT PRIMARY KEY, shop TEXT NOT NULL DEFAULT 'web', price TEXT, paid TEXT,
    at INTEGER, tags TEXT, grid, doc TEXT, note TEXT DEFAULT 'none', kafka_offset INTEGER);
CREATE TABLE IF NOT EXISTS "NAME-log" (id INTEGER, note TEXT DEFAULT 'none', at, tags TEXT, kafka_key TEXT);
"""

FULL = ('{"shop":"Oslo","price":12345678901234567890.50,"paid":true,"at":1798119900123,"local":1798119900123,'
        r'"tags":["a,b","q\"\\",null,"NULL"],"grid":[[1,2],[3,4]],"doc":{"a":[1,"x\ty"]},"raw":"AAH/",'
        r'"note":"t\tab\n\\N é"}')
# Each lot has (KEY, VALUE) for both topics.
LOTS = [
    [(str(key), FULL) for key in range(1, 9)],
    [("1", {"shop": "Bern", "price": 7.5}),                     # the other columns get their defaults again
     ("2", None),
     ("3", None), ("3", {"shop": "again", "tags": []}),
     ("4", {"shop": "first"}), ("4", {"shop": "last", "paid": False, "at": "2026-12-24T13:45:00+01:00"}),
     ("10", FULL),
     ("11", {"shop": None, "note": None, "at": -1500, "doc": "text"}),
     ("12", {"shop": "gone"}), ("12", None),
     ("13", None),
     ("14", FULL), ("15", FULL)],
    [("5", None), ("6", {"shop": "Porto"}), ("14", None), ("15", {"price": 1}), ("16", FULL)],
]
REFUSED = ("17", {"price": -1})


@dataclasses.dataclass
class TableCase:
    killed: str
    sql: str = ""               # none: output.table
    in_database: bool = True
    refuses: bool = False       # PostgreSQL refuses a row of the second lot
    settings: dict = dataclasses.field(default_factory=dict)
    loses_ledger: bool = False  # before today's program starts
    has_pages: bool = False     # ledger.topic


KINDS = {"follow": {}, "rows": {"sql": TO_DATABASE}, "refused": {"refuses": True}}
SINCE_0_3 = {
    "table": TableCase("stage-after-commit", IN_LEDGER, in_database=False),
    **{f"{name}-{moment}": TableCase(f"database-{moment}-commit", **how) for moment in ("before", "after")
       for name, how in KINDS.items()},
}
SINCE_0_6 = SINCE_0_3 | {
    **{f"shared-{name}-{moment}-{ledger}":
       TableCase(f"database-{moment}-commit", **how, settings=settings, loses_ledger=ledger == "lost")
       for name, how in KINDS.items() for moment in ("before", "after") for ledger, settings in MEMBERS.items()},
}
TABLE_CASES = SINCE_0_6 | {
    f"pages-{moment}-lost": TableCase(f"database-{moment}-commit", TO_DATABASE, loses_ledger=True, has_pages=True)
    for moment in ("before", "after")
}


def table_cases(release):
    if release in ("0.3", "0.4", "0.5"):
        return SINCE_0_3
    return SINCE_0_6 if release in ("0.6", "0.7") else TABLE_CASES


def is_strict(release):
    """Since 0.9, a job is told from the start what TableJob.upgrade() tells an older one."""
    return tuple(map(int, release.split("."))) >= (0, 9)


def undo_upgrade(service, sql):
    """Takes back the schema's step 30, and runs `sql`. The next program then runs ledger/upgrade.c."""
    service.close_ledger()
    with contextlib.closing(sqlite3.connect(service.ledger, isolation_level=None)) as ledger:
        ledger.executescript("DROP VIEW oncesink_table_forms; CREATE TABLE oncesink_old_table (in_database, name);"
                             f"PRAGMA user_version = 29; {sql}")


class TableJob:
    """The job `name`, or its twin. `dump`: its database's tables, if they aren't new."""

    def __init__(self, release, name, folder, topics, postgres, twin=False, dump=None):
        self.name, self.case, self.topics = name, TABLE_CASES[name], topics
        job = f"{name}-twin" if twin else name
        self.tables = [f"{name}-orders", f"{name}-log"]
        self.error = f"{job}-error"
        self.service = Service(pathlib.Path(folder) / job, {
            "job.name": job, "bootstrap.servers": topics.bootstrap, "input.topics": ",".join(self.tables),
            "error.topic": self.error, "batch.interval.ms": 200, **self.case.settings})
        settings = self.service.settings

        def named(sql):
            return (re.sub(r"(?i)(kafka_key text)\)", r"\1, op text)", sql) if is_strict(release) else sql).replace("NAME", name)
        if self.case.sql:
            (self.service.folder / "pipeline.sql").write_text(named(self.case.sql))
            settings["pipeline.sql"] = "pipeline.sql"
        if self.case.sql != TO_DATABASE:
            settings["output.table"] = "{topic}"
        if self.case.sql != TO_DATABASE and is_strict(release):
            left_out = [f"log.$.{field}" for field in ("shop", "price", "paid", "local", "grid", "doc", "raw")]
            left_out += [] if self.case.in_database else ["orders.$.local", "orders.$.raw"]
            settings["output.table.exclude"] = ", ".join(f"{name}-{field}" for field in left_out)
        if self.case.has_pages:
            settings.update(with_pages(job))
        if self.case.refuses:
            settings["on.bad.record"] = "set-aside"
        if self.case.in_database:
            role = f"{job}-{uuid.uuid4().hex[:8]}"      # each release has a job of this name
            self.database = postgres.create(role)
            self.database.run(dump or named(IN_DATABASE))
            self.database.run(GRANTS.format(role=role).replace("NAME", name))
            if "group.share" in settings:   # the release creates its tables; today's program may only use them
                self.database.run(f'GRANT {SHARED_RIGHTS if dump else "CREATE ON SCHEMA public"} TO "{role}"')
            settings["output.database"] = self.database.address_for(f"{role}:p")

    def feed(self, lot):
        """Returns how many records that were. In the ledger, every other key comes as Kafka Connect writes it."""
        def spelt(key):
            return key if self.case.in_database or int(key) % 2 else {"schema": {}, "payload": {"id": int(key)}}
        orders, log = self.tables
        records = [*((orders, spelt(key), value) for key, value in lot), *((log, key, value) for key, value in lot)]
        self.topics("produce", records=[{"topic": topic, "partition": 0, "key": encoded(key), "value": encoded(value)}
                                        for topic, key, value in records])
        return len(records)

    def until_end(self):
        assert self.service.run("--until-end") == 0, self.service.log_tail()

    def run_sql(self, statement):
        if self.case.in_database:
            self.database.run(statement)
            return
        self.service.close_ledger()
        with contextlib.closing(sqlite3.connect(self.service.ledger, isolation_level=None)) as ledger:
            ledger.execute(statement)

    def upgrade(self):
        """The tables are narrow on purpose, and one is a log. Today's program asks once whether each of these is meant."""
        asked = set()
        while (code := self.service.run("--until-end")) == 77:
            line = re.search(r"To leave them out, set: output.table.exclude = (.*)|add a column op", self.service.log())
            assert line and line[0] not in asked, self.service.log_tail()
            asked.add(line[0])
            if line[1]:
                self.service.settings["output.table.exclude"] = line[1]
            else:
                self.run_sql(f'ALTER TABLE "{self.name}-log" ADD op text')
                if not self.case.in_database:
                    pipeline = self.service.folder / "pipeline.sql"
                    pipeline.write_text(pipeline.read_text().replace("kafka_key TEXT)", "kafka_key TEXT, op text)"))
        assert code == 0, self.service.log_tail()
        if "add a column op" in asked:      # the release's tables lack it
            self.run_sql(f'ALTER TABLE "{self.name}-log" DROP op')

    def dead_letters(self):
        def committed():
            return self.topics("tally", name=tally, topics=[self.error], isolation="read_committed", any=True)["records"]
        if "group.share" not in self.case.settings:
            return self.topics("ends", topics=[self.error])[self.error]["0"]["high"]
        tally = uuid.uuid4().hex
        if self.case.refuses:
            wait_until(committed)   # a transaction's markers come after the answer to its commit
        count = committed()
        self.topics("tally", name=tally, close=True)
        return count

    def whole(self):
        """The rows of each table as texts, and how many records the error topic has."""
        def lines(table):
            if self.case.in_database:
                return self.database.run(f'COPY "{table}" TO STDOUT').splitlines()
            return [json.dumps(tuple(row)) for row in self.service.rows(f'SELECT * FROM "{table}"')]
        return {"refused": self.dead_letters(), **{table: sorted(lines(table)) for table in self.tables}}


def with_defaults(whole):
    """For a null from SQL in `paid`, releases before 0.9 wrote the column's default. Today's program writes NULL."""
    return {table: sorted(re.sub(r"^((?:[^\t]*\t){3})\\N", r"\1f", line) for line in rows) if table.endswith("-orders") else rows
            for table, rows in whole.items()}


def with_null_note(whole):
    """Record 11 has "note": null. Releases before 0.9 wrote the column's default. Today's program writes NULL."""
    return {table: rows if table == "refused" else
            sorted(line.replace("\tnone\t", "\t\\N\t") if "1969-12-31" in line else line for line in rows)
            for table, rows in whole.items()}


def dump_of(database):
    """Without psql's own commands, which differ between its versions."""
    text = subprocess.run([postgres_program("pg_dump"), "--no-owner", "--no-privileges", database.address],
                          check=True, capture_output=True, encoding="utf-8").stdout
    return "".join(line for line in text.splitlines(True) if not line.startswith(("\\restrict", "\\unrestrict")))


def run_table_case(release, name, folder, twins_folder, topics, postgres):
    """What make_ledgers does. Returns the job's service."""
    job = TableJob(release, name, folder, topics, postgres)
    twin = TableJob(release, name, twins_folder, topics, postgres, twin=True)
    topics("create_topics", topics={topic: {"partitions": 1} for topic in (*job.tables, job.error, twin.error)})
    job.feed(LOTS[0])
    job.until_end()
    twin.until_end()
    count = job.feed(LOTS[1] + [REFUSED] * job.case.refuses)
    assert job.service.run(failpoint=f"{job.case.killed}:kill") == -9, job.service.log_tail()
    if "group.share" not in job.case.settings:  # a member's ledger shows no such batch
        assert job.service.in_doubt()["planned"] == count
    twin.until_end()
    job.feed(LOTS[2])
    twin.until_end()
    (job.service.folder / "whole.json").write_text(json.dumps(twin.whole(), indent=1))
    if job.case.in_database:
        (job.service.folder / "database.sql").write_text(dump_of(job.database), encoding="utf-8")
    job.service.close()
    twin.service.close()
    return job.service


def left_table_job(release, name, folder, topics, postgres):
    """What the test does: the job as the release has left it, and what its tables must come to."""
    own = pathlib.Path(folder) / name
    dump = (own / "database.sql").read_text(encoding="utf-8") if TABLE_CASES[name].in_database else None
    return TableJob(release, name, folder, topics, postgres, dump=dump), json.loads((own / "whole.json").read_text())
