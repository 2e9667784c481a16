"""Debezium gives two source tables one topic, if their names differ only in characters that a topic can't have."""

import json

import pytest

from events import INT, Table

SOURCE = Table(v=INT)


@pytest.fixture
def case(new_case, database):
    return new_case({"public.__": 1, "public.other": 1}, **{
        "output.table": "{1}", "output.table.match": r".*\.([^.]*)", "output.table.key": "key",
        "output.create.tables": "true", "output.database": database.address})


def event(table, *values, **how):
    key, value = SOURCE.event(*values, **how)
    return key, value.replace('"table":"t"', f'"table":{json.dumps(table)}')


def test_one_snapshot_of_both_tables_stops_their_topic(case, database):
    case.feed(event("客户", 1, 1, op="r", snapshot="first", lsn=7), event("产品", 1, 2, op="r", snapshot="true", lsn=7), topic="public.__")
    case.feed(event("other", 1, 3), topic="public.other")
    case.until_end(77)
    excluded = case.service.await_log(r"add to input.topics.exclude: ([\w.-]+_)").group(1)
    case.service.settings.update({"input.topics": f"^{case.name}-public.*", "input.topics.exclude": excluded})
    case.until_end()
    assert database.rows("TABLE other") == [(1, 3)]


def test_a_second_name_is_a_rename_until_the_first_table_changes_again(case, database):
    first = event("客户", 1, 1)
    for records in [first], [event("产品", 2, 2)], [first, event("产品", 3, 3)], [event("产品", 3, 3, op="r", snapshot="first")]:
        case.feed(*records, topic="public.__")
        case.until_end()
    case.feed(event("客户", 2, 9), topic="public.__")
    case.until_end(77)
    assert "shares its topic with another" in case.service.log()
    assert database.rows("TABLE __ ORDER BY id") == [(1, 1), (2, 2), (3, 3)]


def test_shards_that_a_router_unites_fill_one_table(case, database):
    case.feed(event("订单一", 1, 1, op="r", snapshot="first", lsn=7), event("订单二", 2, 2, op="r", snapshot="true", lsn=7),
              event("订单一", 3, 3), topic="public.other")
    case.until_end()
    assert database.rows("TABLE other ORDER BY id") == [(1, 1), (2, 2), (3, 3)]
