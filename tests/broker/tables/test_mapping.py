"""oncesink-tables(7), "Names, keys and fields", for tables of PostgreSQL."""

import json
import re
import subprocess

import pytest

from events import BIGINT, DATE, INT, TEXT, Table, required
from service import program
from shared_sql import POD

CREATE = {"output.create.tables": "true", "output.create.columns": "true"}
BOTH_WAYS = pytest.mark.parametrize("shared", [{}, POD], ids=["alone", "shared"])


@pytest.fixture
def new_job(new_case, database):
    def make(settings, topics=("in",), **mapping):
        return new_case(dict.fromkeys(topics, 1), **{
            "output.table": "t", "output.table.key": "key", "output.database": database.address, **settings,
            **{f"output.table.{name.replace('_', '.')}": value for name, value in mapping.items()}})
    return make


@BOTH_WAYS
def test_a_created_table_follows_a_migration_under_its_own_names(new_job, database, shared):
    topic = "db.Sales.OrderLines"
    job = new_job({**CREATE, **shared, "output.table": "{schema}.{table}", "output.alter.columns": "true"}, [topic],
                  names="snake", rename='id:x"; --', exclude="OrderLines.cardNo")
    old = Table(lineNo=required(INT), cardNo=TEXT)
    new = Table(key=("id", "lineNo"), lineNo=required(BIGINT), cardNo=INT, **{"aB" * 30: DATE})
    job.feed(old.event(1, 1, "secret"), old.event(2, 1, "secret"), old.event(2, 1, "secret", op="d"), topic=topic)
    job.until_end()
    job.feed(new.event(1, 5_000_000_000, 7, 1), topic=topic)
    job.until_end()
    long = ("a_b" * 30)[:63]
    assert database.rows("SELECT to_json(t) FROM sales.order_lines t ORDER BY line_no") == [
        ({'x"; --': 1, "line_no": 1, long: None},), ({'x"; --': 1, "line_no": 5_000_000_000, long: "1970-01-02"},)]
    assert "the key has other fields than before: id, lineNo." in job.service.log()
    assert "another type than before" not in job.service.log()


@BOTH_WAYS
def test_the_column_of_an_excluded_field_stays_also_in_a_retry(new_job, database, shared):
    database.run("CREATE TABLE t (id int PRIMARY KEY, a_b int CONSTRAINT small CHECK (a_b < 9), card text DEFAULT 'none');"
                 "INSERT INTO t VALUES (1, 0, 'ours'), (3, 0, 'ours'), (4, 0, 'ours')")
    job = new_job({**shared, "on.bad.record": "set-aside", "output.create.topics": "true"}, names="snake", include="aB")
    job.feed(*[({"Id": n}, {"aB": 3 * n, "card": "secret"}) for n in (1, 2, 3)], ({"Id": 4}, None), ({"Id": 4}, {"aB": 1}))
    job.until_end()
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    subprocess.run([program("oncesink-recover"), "retry", "--yes", job.service.file], check=True, timeout=60)
    job.until_end()
    assert database.rows("SELECT * FROM t ORDER BY 1") == [(1, 3, "ours"), (2, 6, "none"), (3, 9, "ours"), (4, 1, "none")]


def test_two_topics_of_one_table_have_their_own_entries(new_job, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, a int, b int)")
    job = new_job({}, ["db.x", "db.y"], exclude="x.a, y.b")
    for n, topic in enumerate(["db.x", "db.y"] * 2):
        job.feed((str(n), {"a": 1, "b": 2}), topic=topic)
    job.until_end()
    assert database.rows("SELECT a, b FROM t ORDER BY id") == [(None, 2), (1, None)] * 2


def test_a_key_that_include_omits_may_get_the_name_of_an_excluded_field(new_job, database):
    job = new_job(CREATE, rename="id:card", exclude="card", include="a")
    job.feed(({"id": 1}, {"id": 1, "a": 2, "card": 4711}))
    job.until_end()
    assert database.rows("SELECT to_jsonb(t) - '{kafka_partition,kafka_offset,kafka_timestamp}'::text[] FROM t") == [({"card": 1, "a": 2},)]


def test_avro_has_its_types_under_the_new_names(new_job, database, tmp_path):
    schema = tmp_path / "value.avsc"
    schema.write_text(json.dumps({"type": "record", "name": "r", "fields": [
        {"name": "pin", "type": "int"}, {"name": "dueDay", "type": {"type": "int", "logicalType": "date"}}]}))
    job = new_job({**CREATE, "value.format": f"avro:{schema}"}, names="lower", exclude="pin", key_fields="id")
    job.feed(("k", "\x04\x02"))
    job.until_end()
    assert database.rows("SELECT id, dueday, dueday + 1 FROM t") == [("k", "1970-01-02", "1970-01-03")]


def test_protobuf_has_its_types_under_the_new_names(new_job, database, tmp_path):
    schema = tmp_path / "value.proto"
    schema.write_text('syntax = "proto3"; message R { int32 pin_code = 1; int64 lineNo = 2; bytes raw_data = 3; }')
    job = new_job({**CREATE, "value.format": f"protobuf:{schema}"},
                  names="snake", exclude="pin_code", rename="raw_data:b", key="value", key_fields="lineNo")
    job.feed((None, "\x08\x07\x10\x02\x1a\x01A"), (None, "\x08\x07\x10\x02\x1a\x01B"))
    job.until_end()
    assert database.rows("SELECT to_jsonb(t) - '{kafka_partition,kafka_offset,kafka_timestamp}'::text[] FROM t") == [
        ({"line_no": 2, "b": "\\x42"},)]


def test_the_warning_of_an_entry_waits_for_the_other_topics(new_job, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY)")
    job = new_job({}, ["x", "y", "idle"], exclude="pin, typo")
    job.feed(("1", {"id": 1}), topic="x")
    job.service.start()
    database.await_rows("SELECT count(*) FROM t", [(1,)])
    job.feed(("2", {"id": 2, "pin": 0}), topic="y")
    database.await_rows("SELECT count(*) FROM t", [(2,)])
    job.service.stop()
    assert re.findall(r"(\w+) has matched no field", job.service.log()) == ["typo"]


def test_check_holds_the_newest_records_against_a_table_that_is_there(new_job, database):
    def check(code, *settings):
        assert job.service.run("--check=brokers", *(f"--set=output.table.{each}" for each in settings)) == code, job.service.log()
        return " ".join(job.service.log().split())

    database.run("CREATE TABLE t (id int PRIMARY KEY, first_name text); INSERT INTO t VALUES (1, 'Ada')")
    job = new_job({})
    job.feed(("1", {"firstName": "Bea", "Card": 1}))
    assert "output.table.names = snake" in check(77)
    assert "output.table.rename = t.firstName:first_name output.table.exclude = t.$.Card #" in check(77, "upsert=merge")
    assert "firstName" not in check(0, "names=snake", "exclude=Card")
    assert "has the field Card" in check(77, "names=snake", "exclude=card")


def test_check_and_try_ask_the_mapping_and_a_misspelt_entry_creates_nothing(new_job, database):
    statement = 'CREATE TABLE IF NOT EXISTS "t" ("b" bigint, "a" bigint, ' \
                '"kafka_partition" integer, "kafka_offset" bigint, "kafka_timestamp" bigint, PRIMARY KEY ("b"))'
    value = {"A": 1, "B": 2, "Card": 3}
    job = new_job(CREATE, names="lower", exclude="Card", key="value", key_fields="B")
    job.feed((None, value))
    assert job.service.run("--check=brokers") == 0 and statement in job.service.log(), job.service.log()
    tried = subprocess.run([program(), "--try", job.service.file], capture_output=True, text=True, timeout=60,
                           input=json.dumps({"payload": json.dumps(value)}) + "\n")
    assert json.loads(tried.stdout)["is"] == {"a": "1", "b": "2", "kafka_partition": "0", "kafka_offset": "0", "kafka_timestamp": "0"}, tried
    job.service.settings["output.table.exclude"] = "card"
    assert job.service.run("--check=brokers") != 0 and "field Card" in job.service.log()
    assert job.service.run("--until-end") == 77
    assert "has the field Card" in job.service.log()
    assert database.rows("SELECT to_regclass('t')") == [(None,)]


def test_the_statement_for_a_key_that_disagrees_works(new_job, database):
    database.run("CREATE TABLE t (a int PRIMARY KEY, b int)")
    job = new_job({}, names="lower", key="value", key_fields="B")
    job.feed((None, {"A": 1, "B": 5}), (None, {"A": 2, "B": 5}))
    job.until_end(78)
    database.run(re.search("run: (ALTER .*)", job.service.log())[1])
    job.until_end()
    assert database.rows("SELECT * FROM t") == [(2, 5)]
