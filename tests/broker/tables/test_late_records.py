"""Records that come late, twice, or not at all: the table stays right, its topic waits, or an alert tells."""

import re
import subprocess
import time

import pytest

from events import INT, Table
from gaps import COMPACTED, values
from service import wait_until
from shared_sql import POD
from sql_case import encoded

NOW_MS = int(time.time() * 1000)
KEYLESS = Table(key=(), v=INT)
ORDERED = "(id int PRIMARY KEY, v int, kafka_partition int, kafka_timestamp bigint)"


class Copy:
    """A job that fills the table t of PostgreSQL, or without a database that of its ledger."""

    def __init__(self, new_case, database, columns, partitions=1, **settings):
        create = f"CREATE TABLE t {columns}"
        if database:
            database.run(create)
            settings["output.database"] = database.address
        self.case = new_case({"in": partitions}, sql=None if database else create,
                             **{"output.table": "t", "output.table.key": "key", **settings})
        self.database, self.topic = database, f"{self.case.name}-in"

    def send(self, *records):
        """A record is (PARTITION, its time in ms from now, ID, V). V is None for a tombstone."""
        self.case.topics("produce", records=[
            {"topic": self.topic, "partition": partition, "timestamp": NOW_MS + ms, "key": encoded({"id": key}),
             "value": None if v is None else encoded({"v": v})} for partition, ms, key, v in records])

    def run(self, code=0):
        """What this start has logged."""
        self.case.until_end(code)
        return self.case.service.log()

    def rows(self):
        return (self.database or self.case).rows("SELECT id, v FROM t ORDER BY id")

    def alerts(self):
        return [text for text, in self.case.rows("SELECT text FROM oncesink_event WHERE warning = 'drift'")]


@pytest.fixture(params=["sqlite", "postgres"])
def new_copy(request, new_case):
    database = request.getfixturevalue("database") if request.param == "postgres" else None
    return lambda *arguments, **settings: Copy(new_case, database, *arguments, **settings)


@pytest.mark.parametrize("settings", [{}, {"output.table.version": "v"}], ids=["plain", "version"])
def test_a_late_tombstone_of_another_partition_leaves_a_newer_row_alone(new_copy, settings):
    copy = new_copy(ORDERED, 2, **settings)
    copy.send(*((1, -50, key, 1) for key in range(1, 6)))
    copy.run()
    copy.send((0, -60, 1, None), (0, -40, 2, None), (1, -60, 3, None), (0, -30, 4, 2), (0, -70, 4, None), (0, -70, 5, 0), (0, -60, 5, None))
    copy.run()
    assert copy.rows() == [(1, 1), (5, 1)]


def test_a_late_delete_without_a_key_takes_any_equal_row(new_copy):
    copy = new_copy("(id int, v int, kafka_partition int, kafka_timestamp bigint)", 2)
    for partition, ms, op in (1, -10, "c"), (0, -20, "d"):
        copy.case.topics("produce", records=[{"topic": copy.topic, "partition": partition, "timestamp": NOW_MS + ms, "key": None,
                                              "value": encoded(KEYLESS.event(1, 1, op=op)[1])}])
        copy.run()
    assert copy.rows() == []


def snapshot(lsn, *keys):
    return [KEYLESS.event(key, lsn, op="r", snapshot="true", lsn=lsn) for key in keys]


def test_a_second_snapshot_without_a_key_waits_until_the_table_is_empty(new_copy):
    copy = new_copy("(id int, v int)")
    copy.case.feed(*snapshot(1, 1, 2), *snapshot(2, 1, 2, 3), KEYLESS.event(4, 2))      # the first one was interrupted
    statement = re.search(r"Otherwise run: (DELETE FROM \S+)", copy.run(77))[1]
    assert copy.rows() == [(1, 1), (2, 1)]
    if copy.database:
        copy.database.run(statement)
    else:
        subprocess.run(["sqlite3", copy.case.service.ledger, statement], check=True)
    copy.run()
    assert (copy.rows(), copy.alerts()) == ([(1, 2), (2, 2), (3, 2), (4, 2)], [])


@pytest.mark.parametrize("partitions, settings", [(1, {"output.table.deletes": "ignore"}), (2, {})], ids=["history", "partitions"])
def test_a_second_snapshot_is_an_alert_if_emptying_the_table_could_lose_rows(new_case, partitions, settings):
    copy = Copy(new_case, None, "(id int, v int)", partitions, **settings)
    copy.case.feed(*snapshot(1, 1), *snapshot(2, 1))
    assert "gets all rows twice" in copy.run()
    assert len(copy.rows()) == 2


def test_a_member_skips_no_delete_for_a_table_that_is_gone(new_case, database):
    copy = Copy(new_case, database, ORDERED, **POD, **{"output.create.tables": "true"})
    copy.send((0, 0, 1, 1), (0, 0, 2, 2))
    copy.run()
    database.run("ALTER TABLE t RENAME TO u")
    copy.send((0, 0, 1, None))
    assert "doesn't exist, but the job has already written" in copy.run(78)
    database.run("ALTER TABLE u RENAME TO t")
    copy.run()
    assert copy.rows() == [(2, 2)]


@pytest.mark.parametrize("columns, count", [("(id int PRIMARY KEY, v int)", 1), (ORDERED, 0)], ids=["unordered", "ordered"])
def test_a_keyed_topic_that_grows_gives_one_alert_unless_the_table_orders_its_records(new_case, columns, count):
    copy = Copy(new_case, None, columns)
    for turn in range(3):
        if turn == 1:
            copy.case.topics("add_partitions", topic=copy.topic, count=2)
        copy.send((0, 0, 1, turn))
        copy.run()
    assert ["has got more partitions" in text for text in copy.alerts()] == [True] * count


@pytest.mark.parametrize("is_new, retention_ms, count", [(False, 1, 1), (False, 3_600_000, 0), (True, 1, 0)],
                         ids=["late", "in time", "new"])
def test_a_lag_beyond_the_retention_of_tombstones_gives_an_alert(new_case, is_new, retention_ms, count):
    copy = Copy(new_case, None, ORDERED)
    copy.case.topics("alter_configs", topic=copy.topic, configs={**COMPACTED, "delete.retention.ms": retention_ms})
    copy.send((0, -30, 1, 1))
    if not is_new:
        copy.run()
    copy.send((0, -20, 2, 1), (0, -20, 2, 2))
    copy.send((0, -10, 3, 3))
    wait_until(lambda: len(values(copy.case.topics, copy.topic)[0]) == 3)
    copy.run()
    assert ["lags beyond delete.retention.ms" in text for text in copy.alerts()] == [True] * count
