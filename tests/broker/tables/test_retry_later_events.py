"""A retried change event undoes no later one: the job first reads what its partition has behind it."""

import contextlib
import sqlite3

import pytest

from changes import UNAVAILABLE
from recover import recover
from shared_sql import POD
from sql_case import encoded

TRUNCATE = (None, {"op": "t", "before": None, "after": None})


def event(op, key, v="", body="", **headers):
    row = {"id": key, "v": v, "body": body}
    value = {"op": op, "before": {"id": key} if op == "d" else None, "after": None if op == "d" else row,
             "source": {"connector": "postgresql", "db": "shop", "schema": "public", "table": "t"}}
    return {"id": key}, value, *([f"__debezium.{name}", encoded({"id": other})] for name, other in headers.items())


class Copy:
    """A job whose table refuses the value 'bad' until the retry."""

    def __init__(self, new_case, database, place, key="PRIMARY KEY", **settings):
        self.database, self.place = database, place
        settings |= {"output.table": "t", "on.bad.record": "set-aside", "output.create.topics": "true"}
        table = f"CREATE TABLE IF NOT EXISTS t (id int {key}, v text, body text)"
        if place == "ledger":
            self.case = new_case({"in": 1}, sql=f"{table};", **settings)
            assert self.case.service.run("--init") == 0
            self.sql("CREATE UNIQUE INDEX refuses ON t ((1)) WHERE v = 'bad'; INSERT INTO t VALUES (0, 'bad', '')")
        else:
            self.sql(f"{table}; ALTER TABLE t ADD CONSTRAINT refuses CHECK (v <> 'bad')")
            self.case = new_case({"in": 1}, **settings, **{"output.database": database.address}, **(POD if place == "shared" else {}))

    def sql(self, text):
        if self.place == "ledger":
            with contextlib.closing(sqlite3.connect(self.case.service.ledger)) as ledger:
                ledger.executescript(text)
        else:
            self.database.run(text)

    def copy(self, *records):
        self.case.topics("produce", records=[
            {"topic": f"{self.case.name}-in", "partition": 0, "key": encoded(key), "value": encoded(value), "headers": headers}
            for key, value, *headers in records])
        self.case.until_end()

    def retry(self):
        """Returns the table's rows, and the reasons of what is still set aside."""
        self.sql("DROP INDEX refuses; DELETE FROM t WHERE id = 0" if self.place == "ledger" else "ALTER TABLE t DROP CONSTRAINT refuses")
        assert "done: " in recover("retry", self.case.service.file, "--yes").text
        self.case.until_end()
        rows = (self.case if self.place == "ledger" else self.database).rows("SELECT id, v, body FROM t ORDER BY 1, 2")
        reasons = (self.database.rows("SELECT reason FROM oncesink_set_aside") if self.place == "shared"
                   else self.case.rows("SELECT reason FROM set_aside_records"))
        return rows, [reason for reason, in reasons]


@pytest.mark.parametrize("place", ["ledger", "database", "shared"])
def test_a_retry_writes_only_what_no_later_event_has_replaced(new_case, database, place):
    job = Copy(new_case, database, place)
    job.copy(*(event("c", key, "bad", "large") for key in range(1, 6)), event("c", 6, "old", "old"), event("u", 6, "bad", "large"))
    job.copy(event("d", 1), ({"id": 1}, None), event("u", 2, "newer"),
             event("d", 3, newkey=30), event("c", 30, "moved", oldkey=3),
             event("u", 5, "newer", UNAVAILABLE),       # has no old row, so it is retried, too
             event("u", 6, "newer", UNAVAILABLE))       # has kept the wrong value
    rows, reasons = job.retry()
    assert rows == [(2, "newer", ""), (4, "bad", "large"), (5, "newer", "large"), (6, "newer", "old"), (30, "moved", "")]
    assert len(reasons) == 1 and "only a part" in reasons[0]
    assert "3 retried change events are left out" in job.case.service.log()


def test_a_retry_brings_no_row_back_from_before_a_truncate(new_case, database):
    job = Copy(new_case, database, "database", **{"output.table.key": "key"})
    job.copy(event("c", 1, "bad"))
    job.copy(TRUNCATE, event("c", 2, "bad"))
    assert job.retry() == ([(2, "bad", "")], [])


def test_a_retried_delete_or_change_of_a_key_spares_later_rows(new_case, database):
    job = Copy(new_case, database, "database")
    job.sql("INSERT INTO t VALUES (1), (2), (3); CREATE TABLE child (id int REFERENCES t); INSERT INTO child SELECT id FROM t")
    job.copy(event("d", 1), ({"id": 1}, None), event("d", 2), event("d", 3, newkey=30), event("c", 30, oldkey=3))
    job.copy(event("c", 1, "again"), event("d", 30))
    job.sql("DROP TABLE child")
    assert job.retry() == ([(1, "again", "")], [])


def test_an_event_stays_set_aside_if_its_topic_has_lost_what_came_later(new_case, database):
    job = Copy(new_case, database, "database")
    job.copy(event("c", 1, "bad"), event("c", 2, "bad"))
    job.copy(event("d", 1), event("d", 2), event("c", 3, "bad"))
    job.case.topics("delete_records", before={f"{job.case.name}-in": {0: 3}})
    rows, reasons = job.retry()
    assert rows == [(3, "bad", "")]
    # The topic still has the delete of key 2, so that event is left out.
    assert len(reasons) == 1 and "the topic no longer has this record" in str(reasons[0])


def test_a_log_of_changes_gets_each_retried_event(new_case, database):
    job = Copy(new_case, database, "database", key="", **{"output.table.key": "none"})
    job.copy(event("c", 1, "bad"), event("u", 1, "newer"))
    job.case.topics("delete_records", before={f"{job.case.name}-in": {0: 1}})
    assert job.retry() == ([(1, "bad", ""), (1, "newer", "")], [])


@pytest.mark.parametrize("place", ["ledger", "database"])
def test_a_retried_plain_record_undoes_only_an_earlier_soft_delete(new_case, database, place):
    def write(key, v):
        return {"id": key}, {"v": v}

    def delete(key):
        return {"id": key}, None

    job = Copy(new_case, database, place, **{"output.table.deletes": "mark", "output.create.columns": "true"})
    job.copy(*(write(key, "old") for key in range(1, 5)), write(1, "bad"), write(2, "bad"))
    job.copy(delete(1), write(3, "bad"), delete(4), write(4, "bad"), write(5, "bad"))
    job.copy(delete(3), delete(5))
    job.case.topics("delete_records", before={f"{job.case.name}-in": {0: 7}})     # all of rows 1 and 2
    assert len(job.retry()[1]) == 2
    rows = (job.case if place == "ledger" else database).rows("SELECT id, v FROM t WHERE NOT kafka_deleted ORDER BY 1")
    assert rows == [(2, "old"), (4, "bad")]
