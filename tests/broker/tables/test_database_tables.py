"""The rules of oncesink-tables(7) for tables of PostgreSQL.

Each test is one job with one set of settings. Its scenes have a topic and a table each. A scene's `later` records come in
a later batch of the same process, so a warning that is told for each batch is found twice.
"""

import base64
import dataclasses
import json
import re
import struct
import subprocess

import pytest

from service import program
from shared_sql import POD
from sql_case import encoded

LARGE = "__debezium_unavailable_value"
LONG = "ö" * 40     # PostgreSQL keeps 31 of them
DAY = {"type": "int32", "name": "io.debezium.time.Date"}
CENTS = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
TRUNCATE = {"op": "t", "before": None, "after": None}


def event(after, op="c", before=None):
    return {"op": op, "before": before, "after": after}


def logged(lsn, op, after=None, before=None, **source):
    """An event of PostgreSQL's connector."""
    return {**event(after, op, before), "source": {"connector": "postgresql", "ts_ms": 5, "lsn": lsn, **source}}


def typed(**fields):
    """NAME=(SCHEMA, VALUE), in Kafka Connect's envelope."""
    return {"schema": {"type": "struct", "fields": [{"field": name, **schema} for name, (schema, _) in fields.items()]},
            "payload": {name: value for name, (_, value) in fields.items()}}


def wkb(*points, is_ring=False, **extensions):
    """One of PostgreSQL's own shapes, as Debezium sends it."""
    head = struct.pack("<BIII", 1, 3, 1, len(points)) if is_ring else struct.pack("<BII", 1, 2, len(points))
    return {"wkb": base64.b64encode(head + b"".join(struct.pack("<dd", *point) for point in points)).decode(),
            "extensions": extensions}


@dataclasses.dataclass
class Scene:
    columns: str | None     # None: the table is missing
    records: list           # (KEY, VALUE), or (KEY, VALUE, PARTITION)
    rows: list
    later: list = dataclasses.field(default_factory=list)
    warnings: tuple = ()    # words of each; there is no other one of this table
    refused: tuple = ()     # words of each record that is set aside
    partitions: int = 1


def produce(case, lots):
    """{TOPIC: RECORDS}. Returns how many records these are."""
    records = [{"topic": f"{case.name}-{topic}", "key": encoded(key), "value": encoded(value), "partition": sum(partition)}
               for topic, lot in lots.items() for key, value, *partition in lot]
    if records:
        case.topics("produce", records=records)
    return len(records)


def as_expected(lines, expected):
    """The expected words in place of each line that has them."""
    return sorted(next((words for words in expected if words in line), line) for line in lines)


@pytest.fixture
def new_copy_job(new_case, database):
    """A job from the topics ….SCHEMA.TABLE to these tables."""
    def make(tables, **settings):
        return new_case({f"db.{table}": partitions for table, partitions in tables.items()}, **{
            "output.database": database.address, "output.table": "{schema}.{table}", "output.create.topics": "true",
            **settings})
    return make


@pytest.fixture(params=["alone", "shared"])
def play(new_copy_job, database, request):
    is_shared = request.param == "shared"

    def run(scenes, **settings):
        database.run("CREATE SCHEMA s;" + "".join(f"CREATE TABLE s.{name} ({scene.columns});"
                                                  for name, scene in scenes.items() if scene.columns))
        case = new_copy_job({f"s.{name}": scene.partitions for name, scene in scenes.items()},
                            **{"on.bad.record": "set-aside", **(POD if is_shared else {}), **settings})
        count = produce(case, {f"db.s.{name}": scene.records for name, scene in scenes.items()})
        settled = "SELECT sum(records) FROM batches WHERE state = 'settled'"
        case.service.start()
        case.await_rows(settled, [(count,)])
        count += produce(case, {f"db.s.{name}": scene.later for name, scene in scenes.items()})
        case.await_rows(settled, [(count,)])
        case.service.stop()
        warnings = [line for line in case.service.log().splitlines() if " warning: " in line and "set aside" not in line]
        aside = (database.rows("SELECT topic, reason FROM oncesink_set_aside") if is_shared
                 else case.rows("SELECT topic, reason FROM set_aside_records"))
        found = {name: (database.rows(f"SELECT * FROM s.{name} ORDER BY 1"),
                        as_expected([line for line in warnings if re.search(rf"\bs\.{name}\b", line)], scene.warnings),
                        as_expected([reason for topic, reason in aside if topic.endswith(f".{name}")], scene.refused))
                 for name, scene in scenes.items()}
        wrong = {name: found[name] for name, scene in scenes.items()
                 if found[name] != (scene.rows, sorted(scene.warnings), sorted(scene.refused))}
        assert not wrong, "\n".join(f"{name}: {result}" for name, result in wrong.items())
    return run


def again(columns, value, row, *warnings):
    """A scene with one record that comes in both batches."""
    return Scene(columns, [(None, value)], [row, row], later=[(None, value)], warnings=warnings)


def doubted(columns, value, words, key=None):
    """A scene whose only record has a value with two readings."""
    return Scene(columns, [(key, value)], [], refused=(words,))


def structured(name):
    return {"type": "struct", "name": f"io.debezium.time.Structured{name}"}


KEYS = {
    "by_default": Scene("id int GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, a int", [("7", {"id": 7, "a": 1})], [(7, 1)]),
    "always": Scene("id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a int", [("7", {"a": 1}), ("7", {"a": 2})], [(1, 1), (2, 2)]),
    "unique_index": Scene("n int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, id int UNIQUE, a int",
                          [({"id": n}, event({"id": n, "a": 1})) for n in (7, 8)], [(1, 7, 2)],
                          later=[({"id": 7}, event({"id": 7, "a": 2}, "u")), ({"id": 8}, event(None, "d", {"id": 8})), ({"id": 8}, None)]),
    "identity": Scene("id int PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY", [("1", {"n": 50}), ("2", event({"n": 60}))],
                      [(1, 1), (2, 60)]),
    "from_value": Scene("at int, device int, PRIMARY KEY (device, at)",
                        [({"device": 7}, {"at": 1}), ({"device": 7}, {"at": 2})], [(1, 7), (2, 7)]),
    "offset_alone": Scene("kafka_offset bigint PRIMARY KEY, a int", [(None, {"a": 1})], [(0, 1)], partitions=2,
                          later=[(None, {"a": 2}, 1)], refused=("duplicate key",)),
    "deferrable": Scene("id int PRIMARY KEY DEFERRABLE, a int", [("1", {"a": 1}), ("1", {"a": 2}), ("2", {"a": 1})],
                        [(1, 3), (3, 1)], later=[("1", {"a": 3}), ("2", None), ("3", {"a": 1})]),
    "soft": Scene("id int PRIMARY KEY, a int NOT NULL, kafka_deleted boolean",
                  [("1", {"a": 1}), ("2", {"a": 2}), ("2", None), ("3", {"a": 3}), ("3", {"a": 4}), ("3", None)],
                  [(1, 1, True), (2, 5, False), (3, 4, True)], later=[("1", None), ("2", {"a": 5}), ("9", None)]),
}
COLUMNS = {
    "nulls": again("a int DEFAULT 1, b int NOT NULL DEFAULT 2", {"a": None, "b": None}, (None, 2)),
    "needed": Scene("a int NOT NULL DEFAULT 1", [(None, event({"a": None}))], [], refused=('ALTER "a" DROP NOT NULL',)),
    "own": Scene("id int PRIMARY KEY, a int, b int DEFAULT abs(7)", [("1", {"a": 1, "b": 1})], [(1, None, 1), (2, None, 7)],
                 later=[("1", {}), ("2", {})]),
    "own_at_times": Scene("id int PRIMARY KEY, b int DEFAULT abs(7)", [("1", {"b": 1}), ("1", {}), ("2", {})], [(1, 1), (2, 7)]),
    "not_in_schema": Scene("id int PRIMARY KEY, a int, b int", [("1", {"a": 1, "b": 1}), ("2", {"b": 2})], [(1, 2, 1), (2, 3, None)],
                           later=[("1", typed(a=({"type": "int32"}, 2))), ("2", None), ("2", typed(a=({"type": "int32"}, 3)))]),
    "event_null": Scene("id int PRIMARY KEY, a int DEFAULT 1", [("1", event({"a": None})), ("2", event({}))], [(1, None), (2, 1)]),
    "loses": Scene("id int PRIMARY KEY, a int, note text", [("1", {"a": 1, "note": "x"}), ("2", {"a": 1, "note": "x"})],
                   [(1, 2, None), (2, 2, None)], later=[("1", {"a": 2}), ("2", {"a": 2})]),
    "long_names": Scene(f"{LONG} int PRIMARY KEY, x{LONG} int", [({LONG: 1}, {f"x{LONG}": 2})], [(1, 2)]),
}
TYPES = {
    "zone_converted": again("at timestamp", {"at": "2026-12-24T08:00-04:00"}, ("2026-12-24T12:00:00",)),
    "zone_in_key": doubted("at timestamp PRIMARY KEY", {}, "local-timestamp-millis", key={"at": "2026-12-24T08:00-04:00"}),
    "no_zone": doubted("at timestamptz", {"at": "2026-12-24 08:00:00"}, "options=-cTimeZone%3DUTC"),
    "seconds": doubted("at timestamp[]", {"at": [1798119900]}, "s.seconds.at:unix-seconds"),
    "number": doubted("took interval", {"took": 5}, "s.number.took:duration-seconds"),
    "day_first": doubted("day date", {"day": "04.03.2026"}, "options=-cDateStyle%3DDMY"),
    "today": doubted("day date", {"day": "today"}, "the time of writing"),
    "comma": doubted("price money", {"price": "1,50"}, "its comma"),
    "no_base64": doubted("raw bytea", {"raw": "hello"}, "s.no_base64.raw:string"),
    "json_text": again("doc jsonb", {"doc": '{"a":1}'}, ('{"a":1}',)),
    "structured": again("day date, at timestamptz, clock timetz, took interval, old jsonb", typed(
        day=(structured("Date"), {"year": 0, "month": 3, "day": 4}),
        at=(structured("ZonedTimestamp"), {"year": 2026, "month": 3, "day": 4, "hour": 1, "nanos": 5000, "offsetSeconds": -1800}),
        clock=(structured("ZonedTime"), {"hour": 1, "offsetSeconds": 3600}),
        took=(structured("Duration"), {"months": 1, "days": -2, "seconds": -1, "nanos": -500000000}),
        old=(structured("Time"), {"hour": 1})),
        ("0001-03-04 BC", "2026-03-04T01:30:00.000005+00:00", "01:00:00+01", "1 mon -2 days -00:00:01.5", {"hour": 1})),
    "utc": Scene("at timestamptz", [(None, typed(at=({"type": "int64", "name": "io.debezium.time.Timestamp"}, 1500)))],
                 [("1970-01-01T00:00:01.5+00:00",)]),
    "domains": Scene("day a_day, days a_day[], list days, prices price[], at moment, doc document",
                     [(None, typed(day=(DAY, 1), days=({"type": "array", "items": DAY}, [1, None]),
                                   list=({"type": "array", "items": DAY}, [2]), prices=({"type": "array", "items": CENTS}, ["B88="]),
                                   at=({"type": "int64"}, 1500), doc=({"type": "string"}, "x")))],
                     [("1970-01-02", ["1970-01-02", None], ["1970-01-03"], [19.99], "1970-01-01T00:00:01.5", "x")]),
    "too_long": Scene("id int PRIMARY KEY, code short, codes varchar(2)[]",
                      [("1", {"code": "abc"}), ("2", {"codes": ["abc"]}), ("3", {"code": "ab", "codes": ["ab"]})],
                      [(3, "ab", ["ab"])], refused=("value too long",) * 2),
    "interval_fields": Scene("id int PRIMARY KEY, days interval day, laps interval minute to second[]",
                             [("1", {"days": "3", "laps": ["01:30"]})], [(1, "3 days", ["00:01:30"])]),
    "cut_scale": again("price numeric(5, 1)", typed(price=(CENTS, "B88=")), (20.0,)),
    "cut_event": Scene("id int PRIMARY KEY, price numeric(5, 1)", [("1", event({"price": 1.5})), ("2", event({"price": 1.25}))], [(1, 1.5)],
                       refused=('ALTER TABLE s.cut_event ALTER "price" TYPE numeric',)),
    "shapes": Scene("id int PRIMARY KEY, b box, p polygon, o path, c path, s lseg, r circle, l line", [
        ("1", {"b": wkb((2.1, 3), (2.1, 0), (0, 0), (0, 3), (2.1, 3), is_ring=True),
               "p": wkb((0, 0), (1, 0), (1, 1), (0, 0), is_ring=True), "o": wkb((0, 0), (1, 1e-300), closed="false"),
               "c": wkb((0, 0), (1, 1), closed="true"), "s": wkb((0, 0), (1, 1)),
               "r": {"center": {"x": 1, "y": 1.5}, "radius": 2}, "l": {"a": 1, "b": 2, "c": 3}}),
        ("2", {"b": wkb((0, 0), (1, 1), is_ring=True)}), ("3", {"p": {"wkb": "AQMAAAABAAAA/////w=="}}), ("4", {"r": {}})],
        [(1, "(2.1,3),(0,0)", "((0,0),(1,0),(1,1))", "[(0,0),(1,1e-300)]", "((0,0),(1,1))", "[(0,0),(1,1)]", "<(1,1.5),2>",
          "{1,2,3}")], refused=("not the one that Debezium sends",) * 3),
    "pairs": Scene("prices jsonb", [(None, typed(prices=({"type": "map", "keys": DAY, "values": CENTS}, [[1, "B88="]])))],
                   [([["1970-01-02", 19.99]],)]),
    "own_type": Scene("day timestamp, doc jsonb, list text", [(None, {"day": "20261224", "doc": "7", "list": "[1]"})],
                      [("2026-12-24T00:00:00", "7", "[1]")]),
}
REPEATED = [("1", logged(20, "u", {"body": LARGE})), ("1", logged(30, "d", before={}))]
EVENTS = {
    "repeated": Scene("id int PRIMARY KEY, body text", [("1", logged(10, "c", {"body": "long"})), *REPEATED], [],
                      later=[REPEATED[0], ("2", logged(40, "u", {"body": LARGE}))], refused=("no old row",)),
    "large": Scene("id int PRIMARY KEY, n int, body text NOT NULL", [("1", event({"n": 1, "body": "long"}))], [(1, 2, "long")],
                   later=[(key, event({"n": 2, "body": LARGE}, "u")) for key in "12"], refused=("no old row",)),
    "own_column": Scene("id int PRIMARY KEY, n serial", [("1", event({}))], [(1, 1)], later=[("1", event({}, "u"))]),
    "truncated": Scene("id int PRIMARY KEY", [("1", {})], [(3,)], later=[("2", {}), (None, TRUNCATE), ("3", {})]),
    "spread": Scene("id int PRIMARY KEY", [("1", {}), (None, TRUNCATE)], [(1,)], partitions=2, refused=("several partitions",)),
    "flat": Scene("id int PRIMARY KEY", [("1", {"__deleted": "false"}), ("2", {}), ("2", {"__deleted": "true"})], [(1,)]),
    "flat_kept": Scene("id int PRIMARY KEY, __deleted boolean", [("1", {"__deleted": "true"})], [(1, True)]),
}


def test_the_default_settings(play, database):
    database.run(f"""ALTER DATABASE "{database.name}" SET TimeZone = 'Europe/Berlin';
        CREATE DOMAIN a_day AS date; CREATE DOMAIN days AS a_day[]; CREATE DOMAIN price AS numeric(12, 2);
        CREATE DOMAIN a_time AS timestamp; CREATE DOMAIN moment AS a_time; CREATE DOMAIN document AS jsonb;
        CREATE DOMAIN short AS varchar(2)""")
    play({**KEYS, **COLUMNS, **TYPES, **EVENTS})


def test_a_table_that_others_inherit_from_has_its_own_rows(new_copy_job, database):
    database.run("""CREATE TABLE base (id int PRIMARY KEY, a int, b int); CREATE TABLE heir () INHERITS (base);
                    INSERT INTO heir VALUES (1, 1, 1)""")
    tables = ("base", "heir")
    case = new_copy_job({f"public.{table}": 1 for table in tables}, **{"output.table.upsert": "merge"})
    produce(case, {"db.public.base": [(None, TRUNCATE), ("1", {"a": 2})],
                   **{f"db.public.{table}": [("5", {"id": 5})] for table in tables[1:]}})
    assert case.service.run("--until-end") == 0, case.service.log_tail()
    assert database.rows("SELECT tableoid::regclass, a FROM base WHERE id = 1 ORDER BY a") == [("heir", 1), ("base", 2)]


def test_a_merge_that_row_security_keeps_from_its_row_is_refused(new_copy_job, database, name):
    database.run(f"""CREATE ROLE "{name}" LOGIN PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO "{name}";
        CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1, 1, 1), (2, 1, 1);
        GRANT ALL ON t TO "{name}"; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
        CREATE POLICY sees ON t FOR SELECT USING (true); CREATE POLICY adds ON t FOR INSERT WITH CHECK (true);
        CREATE POLICY changes ON t FOR UPDATE USING (id = 2)""")
    case = new_copy_job({"public.t": 1}, **{"output.database": database.address_for(f"{name}:secret"),
                                            "output.table.upsert": "merge", "output.table.deletes": "ignore",
                                            "on.bad.record": "set-aside"})
    produce(case, {"db.public.t": [(key, {"a": 2}) for key in "123"]})
    assert case.service.run("--until-end") == 0, case.service.log_tail()
    assert database.rows("SELECT * FROM t ORDER BY 1") == [(1, 1, 1), (2, 2, 1), (3, 2, None)]
    assert case.rows('SELECT "offset" FROM set_aside_records') == [(0,)]


def test_a_policy_that_keeps_rows_from_deletes_stops_the_job(new_copy_job, database, name):
    writes = "CREATE POLICY s ON @ FOR SELECT USING (true); CREATE POLICY i ON @ FOR INSERT WITH CHECK (true);"
    policies = {"open": "CREATE POLICY p ON @ USING (true)", "lacking": writes, "some": "CREATE POLICY p ON @ USING (id > 0)",
                "others": f"{writes} CREATE POLICY d ON @ FOR DELETE TO pg_monitor USING (true)",
                "narrowed": "CREATE POLICY p ON @ USING (true); CREATE POLICY r ON @ AS RESTRICTIVE FOR DELETE USING (id > 0)"}
    database.run(f"""CREATE ROLE "{name}" LOGIN PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO "{name}";""" + "".join(
        f'CREATE TABLE @ (id int PRIMARY KEY); GRANT ALL ON @ TO "{name}"; ALTER TABLE @ ENABLE ROW LEVEL SECURITY; {sql};'
        .replace("@", f"t_{table}") for table, sql in policies.items()))
    case = new_copy_job({f"public.t_{table}": 1 for table in policies}, **{"output.database": database.address_for(f"{name}:secret")})
    produce(case, {f"db.public.t_{table}": [("1", {})] for table in policies})
    for table in policies:
        case.service.settings["input.topics"] = f"{case.name}-db.public.t_{table}"
        case.until_end(0 if table == "open" else 78)
        assert (f"t_{table} has row security" in case.service.log()) == (table != "open")


def test_a_full_table_gets_no_more_columns(new_copy_job, database):
    """A dropped column still counts."""
    database.run(f"CREATE TABLE t ({', '.join(f'c{n} boolean' for n in range(1599))}); ALTER TABLE t DROP c0")
    case = new_copy_job({"public.t": 1}, **{"output.create.columns": "true"})
    produce(case, {"db.public.t": [(None, {"c1": True, "last": 1, "more": 2})]})
    case.until_end(77)
    assert "output.table.exclude = public.t.$.more" in case.service.log()
    case.service.settings["output.table.exclude"] = "public.t.more"
    case.until_end()
    assert database.rows("SELECT last FROM t") == [(1,)]


@pytest.mark.parametrize("fields, line", [({"shopId": 2}, "rename = public.t.shopId:shopid"), ({"b": 2}, "exclude = public.t.$.b"),
                                          ({"xmin": 2, "oncesink_deletes": 3}, "exclude = public.t.$.xmin, public.t.$.oncesink_deletes")])
def test_a_field_without_a_column_stops_for_one_line(new_copy_job, database, fields, line):
    database.run("CREATE TABLE t (a int, shopid int)")
    case = new_copy_job({"public.t": 1}, **{"on.bad.record": "set-aside"})
    produce(case, {"db.public.t": [(None, {"a": 1, **fields})]})
    case.until_end(77)
    assert f"set: output.table.{line}" in case.service.log() and database.rows("TABLE t") == []
    setting, _, entries = line.partition(" = ")
    case.service.settings[f"output.table.{setting}"] = entries
    case.until_end()
    assert database.rows("TABLE t") == [(1, fields.get("shopId"))]


def test_a_batch_that_waits_for_a_migration_is_written_for_the_new_columns(new_copy_job, database, name):
    """The role may only insert, and only into some columns. A default makes the job use casts, and not COPY."""
    database.run(f"""CREATE ROLE "{name}" LOGIN PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO "{name}";
        CREATE TABLE t (price numeric(10, 2), x real DEFAULT 0); GRANT INSERT (price, x) ON t TO "{name}" """)
    case = new_copy_job({"public.t": 1}, **{"output.database": database.address_for(f"{name}:secret")})
    produce(case, {"db.public.t": [(None, {"price": 2})]})
    case.service.start()
    database.await_rows("SELECT count(*) FROM t", [(1,)])
    # The lock holds the job back after it has read the columns.
    with subprocess.Popen(database.psql(), stdin=subprocess.PIPE, text=True) as migration:
        locks = "SELECT count(*) > 0 FROM pg_locks WHERE relation = 'oncesink_job'::regclass AND "
        print("BEGIN; LOCK oncesink_job;", file=migration.stdin, flush=True)
        database.await_rows(locks + "mode = 'AccessExclusiveLock' AND granted", [(True,)])
        produce(case, {"db.public.t": [(None, {"price": 1.2345, "x": 0.123456789}), (None, {"price": 3})]})
        database.await_rows(locks + "NOT granted", [(True,)])
        print("ALTER TABLE t ALTER price TYPE numeric(12, 4), ALTER x TYPE float8; COMMIT;", file=migration.stdin)
    assert migration.returncode == 0
    database.await_rows("SELECT count(*) FROM t", [(3,)])
    assert database.rows("SELECT price, x FROM t ORDER BY 1") == [(1.2345, 0.123456789), (2, 0), (3, 0)]


def test_the_settings_say_what_a_value_with_two_readings_means(play, database):
    types = "at:unix-seconds, took:duration-seconds, raw:string, doc:json, local:local-timestamp-millis"
    value = {"at": 1798119900, "took": 5, "raw": "hi", "doc": "[1]", "day": "04.03.2026", "seen": "2026-12-24 08:00"}
    play({"meant": Scene("local timestamp PRIMARY KEY, at timestamp, took interval, raw bytea, doc jsonb, day date, seen timestamptz",
                         [({"local": "2026-12-24T08:00-04:00"}, value)],
                         [("2026-12-24T08:00:00", "2026-12-24T13:45:00", "00:00:05", "\\x6869", [1], "2026-03-04",
                           "2026-12-24T13:00:00+00:00")])},
         **{"output.table.types": types, "output.database": f"{database.address}?options=-cDateStyle%3DDMY%20-cTimeZone%3DEST5EDT"})


def test_debeziums_types_without_a_schema(play, database):
    database.run("CREATE DOMAIN price AS numeric(12, 2); CREATE DOMAIN prices AS price[]")
    play({"bare": Scene("price price, prices prices, days date[], doc jsonb, note text DEFAULT 'none'",
                        [(None, {"price": "1234", "prices": ["B88="], "days": [1], "doc": '{"a":1}', "note": None})],
                        [(-26588.24, [19.99], ["1970-01-02"], {"a": 1}, None)])}, **{"output.table.types": "debezium"})


def test_the_records_key_with_merge(play):
    play({
        "by_index": Scene("n serial PRIMARY KEY, mail text UNIQUE, a int, b int",
                          [({"mail": "x"}, {"a": 1, "b": 1}), ({"mail": "y"}, {"a": 1, "b": 1})], [(1, "x", 2, 1)],
                          later=[({"mail": "x"}, {"a": 2}), ({"mail": "y"}, None)]),
        "always": Scene("id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a int", [("7", {"id": 8, "a": 1})], [(7, 2)],
                        later=[("7", {"a": 2})]),
        "no_key": Scene("a int, b text", [(None, event({"a": 1, "b": None}))] * 3, [(1, None), (2, "x")],
                        later=[(None, event(None, "d", {"a": 1, "b": None})), (None, None),
                               (None, event({"a": 2, "b": "x"}, "u", {"a": 1, "b": None})),
                               (None, event(None, "d", {"a": 9, "b": None}))], refused=("no row that equals",)),
        "merged": Scene("id int PRIMARY KEY, shop text NOT NULL, news text DEFAULT 'yes', n int",
                        [("1", {"shop": "a", "news": "no", "n": 1}), ("2", {"shop": "b"}), ("2", {"n": 2})],
                        [(1, "a", None, 1), (2, "b", "yes", 2)], later=[("1", {"news": None}), ("3", {"n": 3})],
                        refused=('null value in column "shop"',)),
    }, **{"output.table.key": "key", "output.table.upsert": "merge"})


def test_the_values_key_with_a_version(play):
    def row(key, version, a):
        return "other", {"id": key, "v": version, "a": a}
    play({
        "versions": Scene("id int PRIMARY KEY, v int, a int", [row(1, 10, 1), row(1, 9, 2), row(2, 5, 1), row(3, 5, 1), row(4, 5, 1)],
                          [(1, 10, 1), (2, 5, 2), (3, 5, 1), (4, 1, 2)],
                          later=[row(2, 5, 2), row(3, 4, 2), (None, event(None, "d", {"id": 4})), row(4, 1, 2), row(5, None, 1)],
                          refused=("it is output.table.version",)),
        **{f"as_{kind}": Scene(f"id int PRIMARY KEY, v {kind}, a int", [row(1, "9", 1), row(1, "10", 2), row(1, "8", 3), row(2, "v9", 1), row(2, "v10", 2),
                               row(3, "2026-10-25T02:10:00.5+01:00", 1), row(3, "2026-10-25T02:50:00+02:00", 2), row(3, "2026-10-25T01:10:00Z", 3)],
                               [(1, "10", 2), (2, "v9", 1), (3, "2026-10-25T02:10:00.5+01:00", 1)], refused=("different lengths",)) for kind in ("text", "jsonb")},
        "as_time": Scene("id int PRIMARY KEY, v timestamptz, a int",
                         [row(1, "2026-10-25T02:50:00+02:00", 1), row(1, "2026-10-25T02:10:00+01:00", 2)],
                         [(1, "2026-10-25T01:10:00+00:00", 2)]),
        "by_index": Scene("id int UNIQUE, v int", [(None, {"id": 1, "v": 1}), ("1", None)], [(1, 2)],
                          later=[(None, {"id": 1, "v": 2}), ("1", None)]),
    }, **{"output.table.key": "value", "output.table.version": "v"})


def test_no_key_and_columns_on_request(play):
    play({
        "log": Scene("id serial PRIMARY KEY, a int", [("7", {"id": 9, "a": 1}), ("7", event({"a": 2}, "u"))], [(1, 1), (2, 2)]),
        "grows": Scene("a int", [(None, {"a": 1, "never": None})], [(1, None, None, None), (1, "x", 1.5, None), (2, None, None, "1970-01-02")],
                       later=[(None, {"a": 1, "b": "x", LONG: 1.5}), (None, typed(a=({"type": "int32"}, 2), day=(DAY, 1)))]),
    }, **{"output.table.key": "none", "output.create.columns": "true"})


ORIGIN = "kafka_partition integer, kafka_offset bigint, kafka_timestamp bigint"


def test_a_pattern_creates_schemas_and_tables_for_topics_that_come_later_too(new_copy_job, database, topics):
    case = new_copy_job({"sales.Users": 1, "sales.users": 1, f"sales.{'t' * 70}": 1},
                        **{"output.create.tables": "true", "output.table.key": "key", "topics.refresh.interval.ms": 1000})
    case.service.settings["input.topics"] = rf"^{case.name}-db\..*"
    produce(case, {"db.sales.Users": [({"id": 1}, None), ({"id": 7}, typed(id=({"type": "int32"}, 7), day=(DAY, 1), price=(CENTS, None)))],
                   "db.sales.users": [({"id": 1}, {"n": 1, "never": None, "doc": {}, "ok": True}), ({"id": 2}, {"n": 1.5, "s": "x"})],
                   f"db.sales.{'t' * 70}": [(None, {"a": 1})]})
    settled = "SELECT sum(records) FROM batches WHERE state = 'settled'"
    case.service.start()
    case.await_rows(settled, [(5,)])
    topics("create_topics", topics={f"{case.name}-db.Stock.order": {"partitions": 1}})
    produce(case, {"db.Stock.order": [("k", {"a": 1})]})
    case.await_rows(settled, [(6,)])
    case.service.stop()
    assert database.rows("""
        SELECT attrelid::regclass::text COLLATE "C", string_agg(attname || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum),
               (SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = attrelid AND contype = 'p')
        FROM pg_attribute JOIN pg_class ON oid = attrelid
        WHERE attnum > 0 AND relkind = 'r' AND relnamespace::regnamespace::text IN ('sales', '"Stock"')
        GROUP BY attrelid ORDER BY 1""") == [
        ('"Stock"."order"', f"a bigint, kafka_key text, {ORIGIN}", "PRIMARY KEY (kafka_key)"),
        ('sales."Users"', f"id integer, day date, price numeric, {ORIGIN}", "PRIMARY KEY (id)"),
        (f"sales.{'t' * 63}", "a bigint", None),
        ("sales.users", f"n numeric, doc jsonb, ok boolean, id bigint, {ORIGIN}, s text", "PRIMARY KEY (id)")]
    assert database.rows('SELECT id, day, price FROM sales."Users"') == [(7, "1970-01-02", None)]
    assert database.rows("SELECT id, n FROM sales.users ORDER BY id") == [(1, 1), (2, 1.5)]


def test_the_statement_for_a_missing_table_is_printed_and_works(new_copy_job, database):
    statement = ('CREATE TABLE IF NOT EXISTS "public"."t" ("id" integer, "day" date, "kafka_partition" integer, '
                 '"kafka_offset" bigint, "kafka_timestamp" bigint, PRIMARY KEY ("id"))')
    key, value = {"id": 7}, typed(id=({"type": "int32"}, 7), day=(DAY, 1))
    case = new_copy_job({"public.t": 1})
    produce(case, {"db.public.t": [(key, value)]})

    def tried(*more):
        return subprocess.run([program(), "--try", *more, case.service.file], capture_output=True, text=True, timeout=60,
                              input=json.dumps({"key": json.dumps(key), "payload": json.dumps(value)}) + "\n")
    assert case.service.run("--check=brokers") != 0 and statement in case.service.log(), case.service.log()
    assert case.service.run("--check=brokers", "-Xoutput.create.tables=true", "-Xoutput.table.key=key") == 0, case.service.log()
    assert f"will be created: {statement}" in case.service.log()
    refused, assumed = tried(), tried("-X", "output.create.tables=true")
    assert refused.returncode == 78 and statement in refused.stderr, refused
    assert f"the job would run: {statement}" in assumed.stderr, assumed
    assert json.loads(assumed.stdout)["is"].items() >= {"id": "7", "day": "1970-01-02"}.items()
    case.until_end(78)
    assert statement in case.service.log()
    assert database.rows("SELECT to_regclass('t')") == [(None,)]
    database.run(statement)
    case.until_end()
    assert database.rows("SELECT id, day FROM t") == [(7, "1970-01-02")]


def test_sql_with_deletes_is_checked_and_upserts_only_its_columns(new_case, database):
    database.run("CREATE TABLE t (id int, n int, shop text NOT NULL, cents int, PRIMARY KEY (id, n)); CREATE TABLE log (id int);"
                 "INSERT INTO t VALUES (1, 0, 'Oslo', 1), (2, 0, 'Bern', 2)")
    rows = "INSERT INTO db.{} SELECT {}, value IS NULL FROM batch;"
    case = new_case({"in": 1}, sql=rows.format("t (id, n, cents, oncesink_deletes)", "key, 0, value"),
                    **{"output.database": database.address, "output.create.topics": "true"})
    case.feed(("1", "5"), ("2", None))
    pipeline = case.service.folder / "pipeline.sql"
    right = pipeline.read_text()
    for table, values, words in (("t (id, n, cent, oncesink_deletes)", "key, 0, value", 'no column "cent"'),
                                 ("t (id, cents, oncesink_deletes)", "key, value", "no row could be found"),
                                 ("log (id, oncesink_deletes)", "key", "give the table a primary key")):
        pipeline.write_text(rows.format(table, values))
        case.until_end(78)
        assert words in case.service.log()
    pipeline.write_text(right)
    assert case.service.run(failpoint="database-before-commit:kill") == -9, case.service.log_tail()
    database.run("ALTER TABLE t RENAME cents TO cent")      # the staged rows must not go without it
    case.until_end(78)
    database.run("ALTER TABLE t RENAME cent TO cents")
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(1, 0, "Oslo", 5)]


def test_a_time_from_sql_with_two_readings_is_refused_until_the_option_is_pasted(new_case, database):
    database.run(f"""ALTER DATABASE "{database.name}" SET TimeZone = 'Europe/Berlin'; CREATE TABLE t (at timestamptz, days date[])""")
    case = new_case({"in": 1}, sql="INSERT INTO db.t (at, days) SELECT datetime(key, 'unixepoch'), json_array(value) FROM batch;",
                    **{"output.database": database.address, "output.create.topics": "true"})
    case.feed(("7200", "04.03.2026"))
    options = []
    for column in "at", "days":
        case.until_end(77)
        assert database.rows("SELECT * FROM t") == []
        options.append(re.findall(rf"\(column {column}: .* add to output.database: options=([-%\w]+)", case.service.log())[-1])
        case.service.settings["output.database"] = f"{database.address}?options={'%20'.join(options)}"
    case.until_end()
    assert database.rows("SELECT extract(epoch FROM at)::int, days::text FROM t") == [(7200, "{2026-03-04}")]


def test_batches_add_nothing_to_the_catalog(new_copy_job, database):
    """A table that is made and dropped for each batch would take numbers from the counter of objects."""
    def next_object():
        return int(database.run("CREATE TEMP TABLE mark (); SELECT 'mark'::regclass::oid"))
    database.run("CREATE TABLE t (id int PRIMARY KEY, a int)")
    case = new_copy_job({"public.t": 1}, **{"batch.max.records": 2, "batch.interval.ms": 0})
    produce(case, {"db.public.t": [(str(n % 3), {"a": n} if n % 5 else None) for n in range(100)]})
    first = next_object()
    case.until_end()
    assert case.service.one("SELECT count(*) FROM batches WHERE records > 0")[0] >= 50
    assert next_object() - first < 50
    assert database.rows("SELECT * FROM t ORDER BY id") == [(0, 99), (1, 97), (2, 98)]


SHOPS = [({"id": 1, "shop": n}, {"id": 1, "shop": n, "item": item}) for n, item in ((1, "tea"), (2, "jam"))]
DOUBTS = {
    "contradiction": ("id int PRIMARY KEY, item text", [("7", {"id": 1, "item": "tea"}), ("7", {"id": 2, "item": "jam"})], "key differs"),
    "serial": ("id serial PRIMARY KEY, item text", [("7", {"item": "tea"}), ("7", {"item": "jam"})], "the serial column id"),
    "surplus field": ("id int PRIMARY KEY, shop int, item text", SHOPS, "has the field shop"),
    "history": ("id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, item text",
                [({"id": 7}, event({"item": "tea"})), ({"id": 7}, event({"item": "jam"}, "u"))], "would become a new row"),
    "tombstone": ("id int, item text, PRIMARY KEY (id, item)",
                  [({"id": 7}, {"item": "tea"}), ({"id": 7}, {"item": "jam"}), ({"id": 7}, None)], "can delete no row"),
}


def stop_of(new_copy_job, database, columns, records, **settings):
    """Returns the case and its error. on.bad.record must not hide the fault."""
    database.run("CREATE SCHEMA s" + (f"; CREATE TABLE s.t ({columns})" if columns else ""))
    case = new_copy_job({"s.t": 1}, **{"on.bad.record": "set-aside", **settings})
    produce(case, {"db.s.t": records})
    assert case.service.run("--until-end") == 77
    return case, re.findall(r" error: (.*)", case.service.log())[0]


@pytest.mark.parametrize("doubt", DOUBTS)
def test_the_printed_line_keeps_each_row(new_copy_job, database, doubt):
    columns, records, words = DOUBTS[doubt]
    case, error = stop_of(new_copy_job, database, columns, records)
    assert words in error
    if setting := re.search(r"set: (\S+) = (\w+)$", error):
        case.service.settings[setting[1]] = setting[2]
    else:
        database.run(re.search(r"run: (.*\))", error)[1])
    case.until_end()
    assert database.rows("SELECT item FROM s.t ORDER BY 1") == [("jam",), ("tea",)]


@pytest.mark.parametrize("key, words", [({"ID": 1}, "has other capitals"),
                                        ({"id": 1, "__dbz__physicalTableIdentifier": "a"}, "key.enforce.uniqueness")])
def test_a_surplus_field_has_its_likely_cause_named(new_copy_job, database, key, words):
    row = dict(list(key.items())[:1])
    assert words in stop_of(new_copy_job, database, "id int PRIMARY KEY", [(key, event(row))], **{"output.table.key": "key"})[1]


def test_a_created_table_gets_a_primary_key_only_if_asked_and_then_orders_its_records(new_copy_job, database):
    case, error = stop_of(new_copy_job, database, None, [({"id": 1}, {"item": "tea"}), ({"id": 1}, {"item": "jam"})],
                          **{"output.create.tables": "true"})
    assert "only the latest record" in error
    case.service.settings["output.table.key"] = "key"
    case.until_end()
    assert database.rows("SELECT item, kafka_partition, kafka_offset, kafka_timestamp > 0 FROM s.t") == [("jam", 0, 1, True)]
