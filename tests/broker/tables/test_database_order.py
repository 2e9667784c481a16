"""Where the order of rows matters in PostgreSQL: foreign keys between topics, and records that are retried."""

import pytest

from recover import do

SET_ASIDE = {"on.bad.record": "set-aside", "output.create.topics": "true"}
ORDERS = range(1, 31)


@pytest.fixture
def new_shop(new_case, database):
    """A job that fills the tables of orders and their lines. The first topic's records are the older ones."""
    def make(topics, constraint="", **settings):
        case = new_case(dict.fromkeys(topics, 1), **{"output.database": database.address, "output.table": "{topic}",
                                                     **settings})
        database.run(f"""CREATE TABLE "{case.name}-orders" (id int PRIMARY KEY);
                         CREATE TABLE "{case.name}-lines" (id int PRIMARY KEY,
                             parent int REFERENCES "{case.name}-orders" {constraint})""")
        return case
    return make


def run_batch(case, **records):
    for topic in (name.split("-")[-1] for name in case.inputs):
        case.feed(*((str(key), value) for key, value in records[topic]), topic=topic)
    case.until_end()


def ids(database, case, table):
    return [key for key, in database.rows(f'SELECT id FROM "{case.name}-{table}" ORDER BY id')]


@pytest.mark.parametrize("constraint", ["", "INITIALLY DEFERRED"], ids=["immediate", "deferred"])
@pytest.mark.parametrize("order", [["orders", "lines"], ["lines", "orders"]], ids=["orders_first", "lines_first"])
def test_parents_are_written_first_and_deleted_last(new_shop, database, order, constraint):
    case = new_shop(order, constraint)
    run_batch(case, orders=[(n, {}) for n in ORDERS], lines=[(n, {"parent": n}) for n in ORDERS])
    assert ids(database, case, "lines") == list(ORDERS)
    run_batch(case, orders=[*((n, None) for n in ORDERS), (99, {})], lines=[(99, {"parent": 99}), *((n, None) for n in ORDERS)])
    assert ids(database, case, "orders") == ids(database, case, "lines") == [99]


def test_a_deferred_constraint_may_be_broken_within_a_batch(new_shop, database):
    case = new_shop(["lines", "orders"], "INITIALLY DEFERRED")
    run_batch(case, lines=[(1, {"parent": 1})], orders=[(1, {}), (1, None), (1, {})])
    run_batch(case, lines=[], orders=[(1, None), (1, {})])
    assert ids(database, case, "orders") == ids(database, case, "lines") == [1]


@pytest.mark.parametrize("constraint", ["", "INITIALLY DEFERRED"], ids=["immediate", "deferred"])
def test_a_child_that_comes_a_batch_before_its_parent_is_refused_and_can_be_retried(new_shop, database, constraint):
    case = new_shop(["lines", "orders"], constraint, **SET_ASIDE)
    run_batch(case, orders=[(1, {})], lines=[(1, {"parent": 1}), (2, {"parent": 2}), (3, {"parent": 1}), (4, {"parent": "x"})])
    assert ids(database, case, "lines") == [1, 3]
    assert case.rows("SELECT offset, reason LIKE '%foreign key%' FROM set_aside_records ORDER BY 1") == [(1, 1), (3, 0)]
    run_batch(case, orders=[(2, {})], lines=[])
    do("retry", case.service.ledger, case.service.file)
    case.until_end()
    assert ids(database, case, "lines") == [1, 2, 3]


@pytest.mark.parametrize("columns,settings", [
    ("kafka_offset bigint", {}), ("kafka_partition int, kafka_offset bigint", {"output.table.upsert": "merge"}),
    ("version int", {"output.table.version": "version"})], ids=["offset", "partition", "version"])
def test_a_retry_sets_no_newer_row_back(new_case, database, columns, settings):
    database.run(f"CREATE TABLE t (id int PRIMARY KEY, a int CONSTRAINT small CHECK (a < 10), {columns})")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", **SET_ASIDE, **settings})
    changes = [(1, 10), (1, 1), (2, 2), (2, 20), (3, 30), (3, 31)]
    case.feed(*((str(key), {"a": a, "version": version}) for version, (key, a) in enumerate(changes)))
    case.until_end()
    assert database.rows("SELECT id, a FROM t ORDER BY id") == [(1, 1), (2, 2)]
    assert case.rows("SELECT offset FROM set_aside_records ORDER BY 1") == [(0,), (3,), (4,), (5,)]
    database.run("ALTER TABLE t DROP CONSTRAINT small")
    do("retry", case.service.ledger, case.service.file)
    case.until_end()
    assert database.rows("SELECT id, a FROM t ORDER BY id") == [(1, 1), (2, 20), (3, 31)]


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"], ids=["copy", "upsert"])
def test_the_refusal_of_a_zero_character_names_its_column_and_the_way_out(new_case, database, key):
    database.run(f"CREATE TABLE t (id int {key}, a text, body text, document jsonb)")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", **SET_ASIDE})
    case.feed(("1", {"a": "\\u0000", "body": "pay\0 100"}), ("2", {"a": "\\u0000", "document": ["\0"]}), ("3", {"a": "fine"}))
    case.until_end()
    reasons = case.rows("SELECT reason FROM set_aside_records ORDER BY offset")
    for column, (reason,) in zip(["body", "document"], reasons, strict=True):
        assert f"column {column} has U+0000: oncesink-sql(7), batch" in reason
    assert database.rows("SELECT a FROM t") == [("fine",)]
