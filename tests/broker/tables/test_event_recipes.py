"""The SQL of src/man/examples/append, on a table that a running job fills."""

import base64
import collections
import concurrent.futures
import contextlib
import datetime
import json
import os
import sqlite3
import subprocess
import threading
import time
import zoneinfo

import pytest

from manual import TOP, blocks, example, text
from recover import recover
from service import program, wait_until
from shared_sql import lose_ledger
from sql_case import encoded

PAGE = "oncesink-sql.7"
MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
NO_TIME = -1
ZONE = "Asia/Tokyo"     # of the sessions, so a query that depends on it gives other days
TYPES = ["Deposited", "Withdrawn", "Closed"]
SCHEMA = [{"type": "record", "name": name, "namespace": "bank", "fields": [
    {"name": "type", "type": "string"}, {"name": "account", "type": "long"}, {"name": "cents", "type": "long"}]} for name in TYPES]
in_both = pytest.mark.parametrize("where", ["ledger", "postgres"])


def avro_long(number):
    rest, data = 2 * number, b""
    while rest >= 128:
        rest, data = rest >> 7, data + bytes([rest & 127 | 128])
    return data + bytes([rest])


def now_ms():
    return int(time.time() * 1000)


class Bank:
    """A running job with --append. Each record has an account of its own: the number of the record."""

    def __init__(self, case, database):
        self.case, self.database, self.count = case, database, 0
        case.topics("create_topics", topics={f"{case.name}-in": {"partitions": 1, "configs": {"retention.ms": "-1"}}})
        case.service.start()

    def send(self, *events):
        """(TYPE, TIMESTAMP)"""
        records = []
        for account, (kind, timestamp) in enumerate(events, self.count):
            value = avro_long(TYPES.index(kind)) + avro_long(len(kind)) + kind.encode() + avro_long(account) + avro_long(500)
            records.append({"topic": f"{self.case.name}-in", "partition": 0, "key": encoded(account), "timestamp": timestamp,
                            "value": base64.b64encode(value).decode()})
        self.case.topics("produce", records=records)
        self.count += len(records)

    def fill(self, *events):
        self.send(*events)
        self.await_all()

    def await_all(self):
        self.case.await_rows("SELECT next_offset FROM lag WHERE NOT EXISTS (SELECT 1 FROM in_doubt)", [(self.count,)])

    def recipe(self, name):
        """This database's file."""
        return example(f"append/{'postgres' if self.database else 'sqlite'}-{name}.sql")

    def run(self, sql):
        """With psql or sqlite3. Returns the rows, as lists of texts."""
        if self.database:
            said = self.database.run(f"SET TimeZone = '{ZONE}'; {sql}")
        else:
            ran = subprocess.run(["sqlite3", "-bail", self.case.service.ledger], input=sql, capture_output=True, text=True,
                                 timeout=120, env={**os.environ, "TZ": ZONE})
            assert ran.returncode == 0, ran.stderr
            said = ran.stdout
        return [line.split("|") for line in said.splitlines()]

    def write(self, sql):
        self.run(sql if self.database else self.recipe("before-writing") + sql)

    def accounts(self, rows):
        return [int(account) for account, in self.run(f"SELECT account FROM {rows} ORDER BY 1;")]


@pytest.fixture
def new_bank(new_case, database, tmp_path, where):
    def make():
        (tmp_path / "bank.avsc").write_text(json.dumps(SCHEMA))
        case = new_case({}, **{"output.table": "bank", "output.table.rules": "append",
                               "output.create.tables": "true", "output.create.columns": "true",
                               "value.format": f"avro:{tmp_path / 'bank.avsc'}"})
        case.service.settings |= {"input.topics": f"{case.name}-in", **{
            "ledger": {}, "ledger.topic": {"ledger.topic": f"{case.name}-ledger"}, "postgres": {"output.database": database.address}}[where]}
        return Bank(case, database if where == "postgres" else None)
    return make


@in_both
def test_the_last_hour_and_the_days_are_right_in_any_zone(new_bank):
    bank, now = new_bank(), now_ms()
    midnight = now // DAY * DAY - 2 * DAY
    times = [now, now - 50 * MINUTE, now - 61 * MINUTE, midnight - 1, midnight, midnight + 16 * HOUR]
    bank.fill(*(("Deposited", each) for each in [*times, NO_TIME]))
    last_hour, days, _ = bank.recipe("by-time").split(";")
    assert bank.accounts(f"({last_hour}) AS recent") == [0, 1]
    local_days = days.replace("'unixepoch'", "'unixepoch', 'localtime'").replace("'UTC'", f"'{ZONE}'")
    for query, zone in (days, "UTC"), (local_days, ZONE):
        counts = collections.Counter(datetime.datetime.fromtimestamp(each // 1000, zoneinfo.ZoneInfo(zone)).date() for each in times)
        assert bank.run(f"{query};") == [[str(day), str(count)] for day, count in sorted(counts.items())]


@pytest.mark.parametrize("where", ["ledger", "ledger.topic", "postgres"])
def test_thirty_days_stay_while_the_job_writes(new_bank, where):
    bank, now, has_ended = new_bank(), now_ms(), threading.Event()
    service, keep = bank.case.service, bank.recipe("keep-30-days")
    events = [("Deposited", each) for each in (now - 30 * DAY - 2 * HOUR, now - 30 * DAY + 2 * HOUR, now, NO_TIME)] * 50

    def feed():
        while not has_ended.is_set():
            bank.send(*events)

    bank.fill(*events)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        feeding = pool.submit(feed)
        try:
            while bank.count < 10 * len(events) and not feeding.done():
                bank.write(keep)
        finally:
            has_ended.set()
        feeding.result()
    bank.await_all()
    bank.write(keep)
    kept = [account for account in range(bank.count) if account % 4 != 0]
    assert bank.accounts("bank") == kept
    service.stop()
    if where == "ledger.topic":
        lose_ledger(service)
    bank.case.until_end()
    assert bank.accounts("bank") == kept
    assert recover("verify", service.ledger).code == 0


@pytest.mark.parametrize("where", ["ledger"])
def test_in_sqlite_the_pragmas_wait_for_the_lock_and_the_obvious_delete_takes_all(new_bank):
    bank = new_bank()
    bank.fill(("Deposited", now_ms()), ("Deposited", now_ms() - 40 * DAY))
    keep = bank.recipe("keep-30-days")
    with contextlib.closing(sqlite3.connect(bank.case.service.ledger, timeout=60)) as other, concurrent.futures.ThreadPoolExecutor() as pool:
        other.execute("BEGIN IMMEDIATE")
        with pytest.raises(AssertionError, match="database is locked"):
            bank.run(keep)
        deleting = pool.submit(bank.write, keep)
        wait_until(deleting.running)
        time.sleep(0.5)
        other.rollback()
        deleting.result()
    assert bank.accounts("bank") == [0]
    bank.write("DELETE FROM bank WHERE kafka_timestamp < datetime('now', '-30 days');")
    assert bank.accounts("bank") == []


def test_the_filter_drops_a_tombstone_unless_it_has_the_pages_addition(tmp_path):
    addition, = {"OR value IS NULL"} & set(text(PAGE).split("`"))
    sql, = blocks(PAGE, "Filter: filter.sql")
    for pipeline, sent in (sql, 0), (sql.replace("'DE';", f"'DE' {addition};"), 1):
        (tmp_path / "filter.sql").write_text(pipeline)
        tried = subprocess.run([program(), "--try", "-X", f"pipeline.sql={tmp_path / 'filter.sql'}", TOP / "src/man/examples/try.conf"],
                               input='{"key":"1","payload":null}\n', capture_output=True, text=True, timeout=60, cwd=tmp_path)
        assert f"records read: 1, sent: {sent}, set aside: 0" in tried.stderr + tried.stdout, tried
