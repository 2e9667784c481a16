"""Where the order of rows matters in PostgreSQL: foreign keys between topics, changes of a key, and records that are retried."""

import re
import time

import pytest

from changes import UNAVAILABLE
from recover import do
from registry import Registry
from sql_case import encoded

SET_ASIDE = {"on.bad.record": "set-aside", "output.create.topics": "true"}
ORDERS = range(1, 31)
NOW_MS = int(time.time() * 1000)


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
    ("kafka_offset bigint, version int", {}), ("kafka_partition int, kafka_offset bigint, version int", {"output.table.upsert": "merge"}),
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
        assert f"column {column} has U+0000: output.table.nul = replace" in reason
    assert database.rows("SELECT a FROM t") == [("fine",)]


def test_the_advice_to_give_a_field_its_type_leads_out(new_case, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, day date)")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t"})
    case.feed(("1", {"day": 20811}))
    case.until_end(77)
    assert f"output.table.types = {case.name}-in.day:date" in case.service.log()
    case.service.settings["output.table.types"] = f"{case.name}-in.day:date"
    case.until_end()
    assert database.rows("SELECT id, day FROM t") == [(1, "2026-12-24")]


@pytest.mark.parametrize("exists", [False, True], ids=["created", "own"])
def test_a_forgotten_key_format_is_named(new_case, database, exists):
    if exists:
        database.run("CREATE TABLE t (id int PRIMARY KEY, a int)")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.key": "key",
                                  "output.create.tables": "true"})
    case.feed(('\0\0\0\0\1{"id":7}', {"a": 1}))
    case.until_end(77)
    assert "key.format" in case.service.log() and "U+0000" not in case.service.log()
    with Registry() as registry:
        registry.answers["/schemas/ids/1"] = (200, {"schemaType": "JSON", "schema": "{}"})
        case.service.settings.update({"key.format": "registry", "schema.registry.url": registry.url})
        case.until_end()
    assert database.rows("SELECT id::text, a::text FROM t") == [("7", "1")]


def test_a_rule_sees_each_record_and_nothing_else(new_case, database):
    database.run("CREATE TABLE t (n int); CREATE TABLE seen AS SELECT 0 AS count;"
                 "CREATE RULE r AS ON INSERT TO t DO ALSO UPDATE seen SET count = count + 1")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t"})
    case.feed(*((None, {"n": n}) for n in range(3)))
    case.until_end()
    assert database.rows("TABLE seen") == [(3,)]


def event(op, before=None, after=None, **source):
    return {"op": op, "before": before, "after": after, "source": {"connector": "postgresql", **source}}


def send(case, topic, events, **more):
    """EVENTS: (ID, VALUE), or with a dict of the record's other members. All have one timestamp."""
    case.topics("produce", records=[{"topic": f"{case.name}-{topic}", "key": encoded({"id": key}), "value": encoded(value),
                                     "partition": 0, "timestamp": NOW_MS, **more, **dict(*own)} for key, value, *own in events])


def key_change(old, new, partitions=1, /, **after):
    def parts(own, header, other):
        return {"partition": own % partitions, "headers": [[f"__debezium.{header}", encoded({"id": other})]]}
    return [(old, event("d", {"id": old}), parts(old, "newkey", new)), (old, None, parts(old, "newkey", new)),
            (new, event("c", after={"id": new, **after}), parts(new, "oldkey", old))]


@pytest.mark.parametrize("connector", ["postgresql", "other"])
def test_a_cascade_spares_the_children_that_came_after_it(new_shop, database, connector):
    case = new_shop(["lines", "orders"], "ON DELETE CASCADE")

    def at(key, step):
        return {"connector": connector, "lsn": 10 * key + step, "sequence": f'["{10 * key}","{10 * key + step}"]'}
    send(case, "orders", [each for key in ORDERS for each in (
        (key, event("d", {"id": key}, **at(key, 1))), (key, None), (key, event("c", after={"id": key}, **at(key, 2))))])
    send(case, "lines", [(key, event("c", after={"id": key, "parent": key}, **at(key, 3))) for key in ORDERS])
    if connector == "postgresql":       # it sends the children's deletes, so the cascade can only harm
        case.until_end(78)
        case.service.settings["output.database"] += "?" + re.search(r"options=\S+", case.service.log())[0]
    case.until_end()
    assert ids(database, case, "lines") == list(ORDERS)
    assert ("cascades to" in case.service.log()) == (connector == "other")


def test_events_find_their_rows_and_large_values(new_case, database):
    """Each key moves to the one before it, all in one millisecond."""
    case = new_case({"moved": 3, "soft": 3, "days": 1, "lists": 1, "apart": 3, "before": 1}, **{
        "output.database": database.address, "output.table": "{topic}", "output.table.key": "key", "on.bad.record": "keep"})
    database.run("""
        CREATE TABLE "@moved" (id int PRIMARY KEY, body text); INSERT INTO "@moved" SELECT i, i FROM generate_series(1, 30) i;
        CREATE TABLE "@soft" (id int PRIMARY KEY, body text, kafka_deleted boolean); INSERT INTO "@soft" SELECT *, false FROM "@moved";
        CREATE TABLE "@days" (id int, day int, body text, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
        CREATE TABLE first PARTITION OF "@days" FOR VALUES IN (7); CREATE TABLE second PARTITION OF "@days" FOR VALUES IN (8);
        INSERT INTO "@days" VALUES (1, 7, 'one'), (2, 7, 'two');
        CREATE TABLE "@lists" (id int PRIMARY KEY, old real[], new real[], moved real[], small real[]);
        INSERT INTO "@lists" (id, old, small) VALUES (1, array_fill(1, '{300}'), '{1}'), (5, NULL, array_fill(1, '{99}'));
        INSERT INTO "@lists" (id, moved) VALUES (3, array_fill(1, '{300}'));
        CREATE TABLE "@apart" (id int PRIMARY KEY, unmoved real[]); INSERT INTO "@apart" VALUES (3, array_fill(1, '{300}'));
        CREATE TABLE "@before" (id int PRIMARY KEY, by_index real[], erased real[]);
        INSERT INTO "@before" VALUES (1, array_fill(1, '{300}'), NULL), (2, NULL, array_fill(1, '{300}'))""".replace("@", f"{case.name}-"))
    for topic in "moved", "soft":
        send(case, topic, [each for key in ORDERS for each in key_change(key, key - 1, 3, body=UNAVAILABLE)])
    send(case, "days", [(1, event("d", {"id": 1, "day": 0})), (2, event("u", after={"id": 2, "day": 8, "body": UNAVAILABLE}))])
    nulls = dict.fromkeys(["old", "new", "moved", "small"])
    goes, *comes = key_change(3, 4, **nulls)
    send(case, "lists", [(2, event("c", after={**nulls, "new": [1] * 300})), *((key, event("u", after=nulls)) for key in (1, 2, 5)),
                         (3, event("d", {"id": 3, **nulls}), goes[2]), *comes])
    send(case, "apart", [(3, event("d", {"id": 3, "unmoved": None}), goes[2])])      # the insert would be in a later batch
    # With REPLICA IDENTITY USING INDEX, `before` has a null for the large value. With FULL, the source has erased it.
    nulls = dict.fromkeys(["by_index", "erased"])
    send(case, "before", [(1, event("u", nulls, nulls)), (2, event("u", {**nulls, "erased": [1] * 300}, nulls)),
                          (2, event("u", nulls, nulls)), (2, event("u", nulls, nulls))])
    case.until_end()
    moved = [(key - 1, str(key)) for key in ORDERS]
    assert database.rows(f'SELECT * FROM "{case.name}-moved" ORDER BY id') == moved
    assert database.rows(f'SELECT id, body FROM "{case.name}-soft" WHERE NOT kafka_deleted ORDER BY id') == moved
    assert database.rows(f'TABLE "{case.name}-days"') == [(2, 8, "two")]
    assert sorted(re.search(r"(\w+): a null would erase a large value", reason)[1]
                  for reason, in case.rows("SELECT reason FROM set_aside_records")) == ["by_index", "moved", "new", "old", "unmoved"]
    assert database.rows(f'SELECT id, cardinality(old || new || moved || small) FROM "{case.name}-lists" ORDER BY id') == [
        (1, 301), (2, 300), (4, 300), (5, None)]


def test_a_record_that_is_out_of_order_gets_its_new_column(new_case, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY)")
    case = new_case({"in": 2}, **{"output.database": database.address, "output.table": "t", "output.create.columns": "true"})
    send(case, "in", [(1, {"__deleted": True}, {"timestamp": NOW_MS + 1}), (2, {}), (3, {}, {"partition": 1})])
    case.until_end()
    assert database.rows("TABLE t ORDER BY id") == [(1, True), (2, None), (3, None)]


def test_a_time_in_a_unique_index_does_not_lose_its_offset(new_case, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, at timestamp UNIQUE)")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t"})
    send(case, "in", [(1, {"at": "2026-12-24T08:00-04:00"})])
    case.until_end(77)
    assert f"output.table.types = {case.name}-in.at:local-timestamp-millis" in case.service.log()
    case.service.settings["output.table.types"] = "at:timestamp"
    case.until_end()
    assert database.rows("TABLE t") == [(1, "2026-12-24T12:00:00")]


def test_a_version_keeps_the_clock_that_stored_rows_have(new_case, database):
    """Release 0.8 dropped the offset. In UTC, the newer record would look older than its row."""
    database.run("CREATE TABLE t (id int PRIMARY KEY, at timestamp); INSERT INTO t VALUES (1, '2026-12-24 14:00')")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.version": "at"})
    send(case, "in", [(1, {"at": "2026-12-24T14:30+02:00"})])
    case.until_end(77)
    case.service.settings["output.table.types"] = re.search(r"output.table.types = ([^)]*)", case.service.log())[1]
    case.until_end()
    assert database.rows("TABLE t") == [(1, "2026-12-24T14:30:00")]
