"""Change events with output.table.route: the tables together equal the source, and each row is in one of them.
ONCESINK_SEED=N repeats the random run."""

import contextlib
import hashlib
import hmac
import json
import random
import sqlite3

import pytest

from changes import UNAVAILABLE
from copies import guide_connector
from events import TEXT, Table
from full import in_full_size
from postgres_tables import LONG
from recover import recover
from seed import new_seed
from shared_sql import POD
from sql_case import encoded

ROUTED = {"output.table": "t_{route}", "output.table.route": "$.kind", "output.table.key": "key",
          "output.create.tables": "true", "output.create.columns": "true"}
LISTED = {"output.table.route.values": "a, b", "output.table.route.others": "skip"}
CREATED = {"output.table.route.others": "create"}
ASIDE = {"on.bad.record": "set-aside", "output.create.topics": "true"}
MARK = {"output.table.deletes": "mark"}
KEYED, KEYLESS = Table(kind=TEXT, body=TEXT), Table(key=(), kind=TEXT, body=TEXT)
LARGE = "large" * 500

WAYS = pytest.mark.parametrize("way", [LISTED, CREATED], ids=["listed", "created"])


def event(op, *row, before=None, table=KEYED, **headers):
    """headers: newkey or oldkey, with the other key's values."""
    key, value = table.event(*row, op=op)
    value = json.loads(value)
    if before:
        value["payload"]["before"] = dict(zip(table.fields, before, strict=True))
    return key, json.dumps(value, separators=(",", ":")), *(
        [f"__debezium.{name}", encoded({table.key[0]: other})] for name, other in headers.items())


def delete(key, **headers):
    """With the default replica identity, `before` has only the key. A tombstone follows."""
    record = event("d", key, None, None, **headers)
    return [record, (record[0], None, *record[2:])]


def rekey(old, new, *rest):
    return [*delete(old, newkey=new), event("c", new, *rest, oldkey=old)]


def truncate():
    value = json.loads(KEYED.event(0, None, None, op="t")[1])
    value["payload"]["after"] = None
    return None, json.dumps(value, separators=(",", ":"))


class Copy:
    def __init__(self, new_case, database, place, settings, tables=None, partitions=1, other_topic=False):
        self.database, self.place = database, place
        settings = {**ROUTED, "recovery.settle.ms": 200, **settings}
        if place != "ledger":
            settings |= {"output.database": database.address, **(POD if place == "shared" else {})}
        topics = {"in": partitions} | ({"other": 1} if other_topic else {})
        self.case = new_case(topics, sql=tables if place == "ledger" else None, **settings)
        if tables and place == "ledger":
            assert self.case.service.run("--init") == 0
        elif tables:
            database.run(tables)

    def sql(self, text):
        if self.place == "ledger":
            with contextlib.closing(sqlite3.connect(self.case.service.ledger)) as ledger:
                ledger.executescript(text)
        else:
            self.database.run(text)

    def feed(self, *records, partition=0, topic="in"):
        self.case.topics("produce", records=[
            {"topic": f"{self.case.name}-{topic}", "partition": partition, "key": encoded(key), "value": encoded(value),
             "headers": headers} for key, value, *headers in records])

    def copy(self, *records, partition=0):
        self.feed(*records, partition=partition)
        self.case.until_end()

    def rows(self, columns="id, body", where="true"):
        """[(the table's route, COLUMN…)] of all tables."""
        if self.place == "ledger":
            at, names = self.case, self.case.rows("SELECT name FROM sqlite_schema WHERE type = 'table'")
        else:
            at, names = self.database, self.database.rows("SELECT tablename FROM pg_tables")
        return sorted((name[2:], *row) for name, in names if name.startswith("t_")
                      for row in at.rows(f"SELECT {columns} FROM {name} WHERE {where}"))

    def reasons(self):
        return [reason for reason, in (self.database.rows("SELECT reason FROM oncesink_set_aside") if self.place == "shared"
                                       else self.case.rows("SELECT reason FROM set_aside_records"))]

    def retry(self):
        assert "done: " in recover("retry", self.case.service.file, "--yes").text
        self.case.until_end()


@pytest.fixture(params=["ledger", "database"])
def new_routed(request, new_case, database):
    return lambda settings, **how: Copy(new_case, database, request.param, settings, **how)


@WAYS
@pytest.mark.parametrize("deletes", [{}, MARK], ids=["delete", "mark"])
def test_rows_that_move_or_go_leave_nothing_behind(new_routed, way, deletes):
    def expect(*rows):
        assert job.rows(where="NOT kafka_deleted" if deletes else "true") == [
            row for row in rows if way is CREATED or row[0] != "x"]

    job = new_routed(way | deletes)
    job.copy(*(event("c", key, "a", "old") for key in range(1, 8)), event("c", 8, "x", "old"), event("c", 9, "x", "old"),
             event("u", 1, "b", "moved"))
    job.copy(event("u", 2, "x", "left"), event("u", 8, "b", "came"), *delete(3), *rekey(4, 40, "b", "both"),
             *rekey(5, 50, "x", "both"), *rekey(9, 90, "a", "both"), event("u", 6, "b", "there"), event("u", 6, "a", "back"),
             event("r", 7, "b", "snapshot"))
    expect(("a", 6, "back"), ("a", 90, "both"), ("b", 1, "moved"), ("b", 7, "snapshot"), ("b", 8, "came"), ("b", 40, "both"),
           ("x", 2, "left"), ("x", 50, "both"))
    job.copy(truncate(), event("c", 1, "a", "new"))
    expect(("a", 1, "new"))


def test_a_row_moves_with_its_key_also_if_the_insert_comes_first(new_routed):
    job = new_routed(LISTED, partitions=2)
    *deletes, insert = rekey(1, 2, "b", "new")
    job.copy(event("c", 1, "a", "old"))
    job.copy(insert, partition=1)
    job.copy(*deletes)
    assert job.rows() == [("b", 2, "new")]


@WAYS
def test_a_row_without_a_key_leaves_the_table_of_its_old_values(new_routed, way):
    def change(op, *row, **how):
        return event(op, *row, table=KEYLESS, **how)

    job = new_routed(way)
    job.copy(*(change("c", key, "a", "v") for key in (1, 1, 2, 3, 4)), change("c", 5, "x", "v"), change("c", 6, "x", "v"))
    job.copy(change("u", 1, "b", "v", before=(1, "a", "v")), change("u", 2, "x", "v", before=(2, "a", "v")),
             change("d", 3, "a", "v"), change("u", 4, "a", "w", before=(4, "a", "v")),
             change("u", 5, "b", "v", before=(5, "x", "v")), change("d", 6, "x", "v"))
    assert job.rows() == [("a", 1, "v"), ("a", 4, "w"), ("b", 1, "v"), ("b", 5, "v"), *[("x", 2, "v")] * (way is CREATED)]
    job.copy(truncate())
    assert job.rows() == []


def test_a_row_moves_with_its_large_value_or_else_stays(new_routed):
    """With REPLICA IDENTITY FULL, both images have the value."""
    job = new_routed(LISTED | ASIDE)
    job.copy(*(event("c", key, "a", LARGE) for key in range(1, 6)))
    job.copy(event("u", 1, "a", UNAVAILABLE), event("u", 2, "b", LARGE, before=(2, "a", LARGE)),
             event("u", 3, "b", UNAVAILABLE), *rekey(4, 40, "b", UNAVAILABLE), event("u", 5, "x", UNAVAILABLE))
    assert job.rows() == [("a", 1, LARGE), ("a", 3, LARGE), ("a", 40, LARGE), ("b", 2, LARGE)]
    assert ["left out this large value" in reason for reason in job.reasons()] == [True, True]


def test_a_row_that_comes_back_takes_no_large_value_from_its_marked_self(new_routed):
    job = new_routed(LISTED | ASIDE | MARK)
    job.copy(event("c", 1, "a", "outdated"), event("u", 1, "b", LARGE), event("c", 3, "a", LARGE),
             event("c", 2, "a", "outdated"), *rekey(2, 20, "b", LARGE),
             event("u", 1, "a", UNAVAILABLE), *rekey(20, 2, "a", UNAVAILABLE), event("u", 3, "a", UNAVAILABLE))
    assert job.rows(where="NOT kafka_deleted") == [("a", 3, LARGE), ("b", 1, LARGE)] and len(job.reasons()) == 2


def test_where_deletes_are_ignored_no_row_takes_a_large_value_from_its_earlier_self(new_routed):
    job = new_routed(LISTED | ASIDE | {"output.table.deletes": "ignore"})
    job.copy(event("c", 1, "a", "outdated"), event("u", 1, "b", LARGE), event("u", 1, "a", UNAVAILABLE))
    assert ["may be outdated" in reason for reason in job.reasons()] == [True]


def test_a_filter_brings_no_outdated_large_value_back(new_routed):
    job = new_routed(LISTED | ASIDE | MARK | {"output.table": "t_all"})
    job.copy(event("c", 1, "a", "outdated"), event("u", 1, "x", LARGE), event("u", 1, "a", UNAVAILABLE))
    assert job.rows(where="NOT kafka_deleted") == [] and len(job.reasons()) == 1


def test_an_exclusion_of_one_table_takes_nothing_from_another(new_routed):
    body = '{"ip":1,"x":2}'
    job = new_routed(LISTED | {"output.table.exclude": "t_b.$.body.ip"})
    job.copy(event("c", 1, "b", body))
    job.copy(event("u", 2, "a", body))      # reaches t_b, and then runs again for its missing table
    assert job.rows() == [("a", 2, body), ("b", 1, '{"x":2}')]


def test_a_table_that_one_topic_creates_keeps_the_keys_of_all_topics_apart(new_routed):
    job = new_routed(CREATED, other_topic=True)
    job.copy(event("c", 1, "a", "first"))
    job.feed(event("c", 1, "a", "second"), topic="other")
    job.copy()
    assert job.rows() == [("a", 1, "first"), ("a", 1, "second")]


def test_flattened_events_move_and_delete_their_rows(new_routed):
    def flat(key, kind, deleted="false"):
        return {"id": key}, {"id": key, "kind": kind, "body": "v", "__deleted": deleted}

    job = new_routed(LISTED)
    job.copy(*(flat(key, "a") for key in range(1, 6)))
    job.copy(flat(1, "b"), flat(2, "x"), flat(3, None, "true"), ({"id": 4}, None))
    assert job.rows("id") == [("a", 5), ("b", 1)]


def test_appended_tables_keep_each_event_where_its_route_leads(new_routed):
    job = new_routed(LISTED | {"output.table.rules": "append", "output.table.key": "none"})
    job.copy(event("c", 1, "a", "v"), event("u", 1, "b", "v"), event("d", 1, "b", "v"), *delete(2), truncate())
    assert job.rows("kafka_offset") == [("a", 0), ("b", 1), ("b", 2)]


def test_hashed_keys_find_their_rows_in_each_table(new_routed):
    def hashed(text):
        return hmac.new(b"made-up-pepper", text.encode(), hashlib.sha256).hexdigest()

    job = new_routed(LISTED | {"output.table.hash": "id, body", "output.table.hash.secret": "made-up-pepper"})
    job.copy(*(event("c", key, "a", LARGE) for key in range(1, 7)))
    job.copy(event("u", 1, "b", "moved"), *delete(2), delete(3)[1], *rekey(4, 40, "a", UNAVAILABLE),
             *rekey(5, 50, "b", None), event("u", 6, "a", UNAVAILABLE))
    assert job.rows() == sorted([("b", hashed("1"), hashed("moved")), ("a", hashed("40"), hashed(LARGE)),
                                 ("b", hashed("50"), None), ("a", hashed("6"), hashed(LARGE))])


TABLES = "".join(f"CREATE TABLE IF NOT EXISTS t_{name} (id int PRIMARY KEY, kind text, body text);" for name in "ab")


@pytest.mark.parametrize("place", ["ledger", "database", "shared"])
def test_a_retried_move_undoes_no_later_event(new_case, database, place):
    job = Copy(new_case, database, place, LISTED | ASIDE, tables=TABLES)
    job.sql("CREATE UNIQUE INDEX refuses ON t_b (body); INSERT INTO t_b VALUES (0, 'b', 'bad')")
    job.copy(*(event("c", key, "a", "old") for key in range(1, 6)), *(event("u", key, "b", "bad") for key in range(1, 6)),
             event("c", 6, "b", "bad"))
    job.copy(event("u", 2, "a", "newer"), *delete(3), event("u", 4, "x", "newer"), event("u", 5, "b", "newer"),
             event("u", 6, "a", "newer"))
    assert ("a", 1, "old") in job.rows()
    job.sql("DROP INDEX refuses; DELETE FROM t_b WHERE id = 0")
    job.retry()
    assert (job.rows(), job.reasons()) == ([("a", 2, "newer"), ("a", 6, "newer"), ("b", 1, "bad"), ("b", 5, "newer")], [])


@pytest.mark.parametrize("place, kill", [("database", False), ("database", True), ("shared", False)])
def test_a_delete_that_two_tables_refuse_is_one_dead_letter(new_case, database, place, kill):
    job = Copy(new_case, database, place, LISTED | ASIDE, tables=TABLES)
    job.sql("INSERT INTO t_a VALUES (1), (2); INSERT INTO t_b VALUES (1);"
            "CREATE TABLE child (id int REFERENCES t_a REFERENCES t_b); INSERT INTO child VALUES (1)")
    job.feed(event("d", 1, None, None), event("d", 2, None, None))
    if kill:
        assert job.case.service.run(failpoint="database-before-commit:kill") == -9, job.case.service.log_tail()
    job.case.until_end()
    assert (job.rows("id"), len(job.reasons()), len(job.case.read("error"))) == ([("a", 1), ("b", 1)], 1, 1)
    job.retry()
    assert len(job.reasons()) == 1
    job.sql("DROP TABLE child")
    job.retry()
    assert (job.rows(), job.reasons()) == ([], [])


def test_a_move_without_a_key_that_is_half_refused_is_never_written_twice(new_routed):
    job = new_routed(LISTED | ASIDE)
    job.copy(event("c", 1, "a", "v", table=KEYLESS))
    job.sql("UPDATE t_a SET body = 'edited'")
    job.copy(event("u", 1, "b", "v", before=(1, "a", "v"), table=KEYLESS))
    job.sql("UPDATE t_a SET body = 'v'")
    job.retry()
    assert (job.rows(), job.reasons()) == ([("b", 1, "v")], [])


def random_changes(draw, count):
    """Only `whole` and `keyless` have large values, as only their events have the old row."""
    for _ in range(count):
        table, kind = draw.choice(["plain", "whole", "keyless"]), draw.choice("abcx")
        key, other = draw.sample(range(12), 2)
        body = LONG if table != "plain" and draw.random() < 0.3 else f"'{draw.random()}'"
        yield draw.choices([
            f"INSERT INTO {table} VALUES ({key}, '{kind}', {body}) ON CONFLICT DO NOTHING;",
            f"UPDATE {table} SET kind = '{kind}' WHERE id = {key};",
            f"UPDATE {table} SET body = {body} WHERE id = {key};",
            f"UPDATE {table} SET id = {other}, kind = '{kind}', body = {body} WHERE id = {key} "
            f"AND NOT EXISTS (SELECT FROM {table} WHERE id = {other});",
            f"DELETE FROM {table} WHERE id = {key};",
            f"TRUNCATE {table};"], [40, 25, 10, 15, 8, 1])[0]


@in_full_size
def test_behind_debezium_the_tables_together_equal_their_source(source, new_capture, database, whole_database_job, name):
    seed, job = new_seed(), whole_database_job
    draw = random.Random(seed)
    source.run("""CREATE TABLE plain (id int PRIMARY KEY, kind text NOT NULL, body text);
                  CREATE TABLE whole (LIKE plain INCLUDING ALL); ALTER TABLE whole REPLICA IDENTITY FULL;
                  CREATE TABLE keyless (LIKE plain); ALTER TABLE keyless REPLICA IDENTITY FULL;"""
               + "".join(random_changes(draw, 100)))
    capture = new_capture(source, settings=guide_connector(name, source))
    job.settings.update({"input.topics": rf"^{name}\.public\.(plain|whole|keyless)", "output.table": "{table}_{route}",
                         "output.table.route": "$.kind", "output.table.route.values": "a, b, c",
                         "output.table.route.others": "skip", "batch.max.records": 100, "batch.interval.ms": 20})
    capture.catch_up()
    for _ in range(3):
        source.run("".join(random_changes(draw, 200)))
        capture.catch_up()
        assert job.run("--until-end") == 0, f"seed {seed}\n{job.log_tail()}"
        for table in ("plain", "whole", "keyless"):
            copied = [row for kind in "abc" if f"public.{table}_{kind}" in database.types()
                      for row in database.rows(f"SELECT id, '{kind}' AS kind, md5(body) FROM {table}_{kind}")]
            assert sorted(copied) == sorted(source.rows(f"SELECT id, kind, md5(body) FROM {table} WHERE kind <> 'x'")), seed
