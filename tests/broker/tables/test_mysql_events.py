"""What differs in MySQL's events: no cascades, U+0000, and two spellings of a time. And units without a schema."""

import contextlib
import re
import sqlite3

import pytest

AT = {"field": "at", "type": "string", "name": "io.debezium.time.ZonedTimestamp"}
N = {"field": "n", "type": "int32"}
COPY = {"output.table": "t", "output.table.key": "key"}
REPLACE = {"output.table.nul": "replace"}


def event(before, after, connector="mysql"):
    op = "c" if before is None else "d" if after is None else "u"
    return {"op": op, "before": before, "after": after, "source": {"connector": connector}}


def typed(fields, payload):
    row = {"type": "struct", "optional": True, "fields": fields}
    rows = [{"field": "before", **row}, {"field": "after", **row}]
    return {"schema": {"type": "struct", "name": "p.shop.t.Envelope", "fields": rows}, "payload": payload}


@pytest.fixture
def new_job(new_case, database):
    def make(columns, **settings):
        database.run(f"CREATE TABLE t ({columns})")
        return new_case({"in": 1}, **{"output.database": database.address, **COPY, **settings})
    return make


@pytest.mark.parametrize("connector", ["mysql", "mariadb"])
def test_no_warning_turns_off_the_cascade_that_the_copy_needs(new_case, database, connector):
    case = new_case({"orders": 1, "lines": 1}, **{"output.database": database.address, **COPY, "output.table": "{topic}"})
    database.run(f"""CREATE TABLE "{case.name}-orders" (id int PRIMARY KEY);
        CREATE TABLE "{case.name}-lines" (id int PRIMARY KEY REFERENCES "{case.name}-orders" ON DELETE CASCADE);
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
        CREATE TRIGGER f BEFORE INSERT ON "{case.name}-lines" FOR EACH ROW EXECUTE FUNCTION f()""")
    for topic in ("orders", "lines"):
        case.feed(({"id": 1}, event(None, {"id": 1}, connector)), topic=topic)
    case.until_end(78)
    refusal = case.service.log()
    database.run(refusal.partition("Run: ")[2].splitlines()[0])
    case.until_end()
    log = case.service.log()
    assert "session_replication_role" not in refusal + log
    assert [log.count(words) for words in ("Keep the cascade", "no events for cascades")] == [1, 1]


def test_replacing_nul_helps_the_batch_that_has_stopped_the_job(new_job, database):
    text = "\0a\t\\\0\\000 \\u0000 \\\\u0000\0"
    case = new_job("id int PRIMARY KEY, body text, document jsonb, list text[], bytes bytea")
    case.feed(*(({"id": n}, {"body": text, "document": {text: text}, "list": [text], "bytes": "AAE="}) for n in (1, 2)))
    case.until_end(77)
    assert "output.table.nul = replace" in case.service.log()
    case.service.settings.update(REPLACE)
    case.until_end()
    text = text.replace("\0", "\ufffd")
    assert database.rows("SELECT body, document ->> body, list[1], encode(bytes, 'hex') FROM t") == [(text, text, text, "0001")] * 2


def test_nul_in_a_key_is_never_replaced(new_job):
    case = new_job("id text PRIMARY KEY, body text", **REPLACE)
    case.feed(({"id": "a\0"}, {"body": "\0"}))
    case.until_end(77)
    assert "never replaces in a key" in case.service.log()


def test_without_a_key_old_values_with_nul_find_their_row(new_job, database):
    case = new_job("body text, document jsonb, rest text", **REPLACE)
    a, b, c = ({"body": f"{name}\0", "document": ["\0"], "rest": ""} for name in "abc")
    case.feed(*((None, event(*change)) for change in [(None, a), (None, b), (a, c), (b, None)]))
    case.until_end()
    assert database.rows("SELECT body FROM t") == [("c\ufffd",)]


def test_the_escape_of_nul_stays_where_postgres_takes_it(new_job, database):
    database.run("CREATE DOMAIN dj AS json; CREATE DOMAIN db AS jsonb")
    types = ["json", "json[]", "dj", "dj[]", "jsonb", "jsonb[]", "db", "db[]"]
    case = new_job("n int, " + ", ".join(f"c{i} {name}" for i, name in enumerate(types)), **REPLACE)
    database.run(r"""INSERT INTO t (n, c0) VALUES (1, '["\u0000"]')""")
    row = {f"c{i}": [{"a": "\0"}] for i in range(len(types))}
    old = {**dict.fromkeys(row), "n": 1, "c0": ["\0"]}
    case.feed((None, event(old, None)), (None, event(None, {"n": 2, **row})))
    case.until_end()
    [texts] = database.rows(f"SELECT {', '.join(name + '::text' for name in row)} FROM t")
    assert [name for name, text in zip(types, texts, strict=True) if "u0000" in text] == types[:4]


def test_the_document_null_in_an_array_is_not_sql_null(new_job, database):
    documents = {"type": "array", "items": {"type": "string", "name": "io.debezium.data.Json"}}
    items = ['{"a": "\\\\\\""}', "null", None, '"null"']
    case = new_job("n int PRIMARY KEY, a json[], b jsonb[]")
    case.feed(({"n": 1}, typed([N, {"field": "a", **documents}, {"field": "b", **documents}],
                               event(None, {"n": 1, "a": items, "b": items}, "postgresql"))))
    case.until_end()
    assert database.rows("SELECT a::text[], b::text[] FROM t") == [(items, items)]


@pytest.mark.parametrize("is_one_batch", [False, True])
def test_the_advice_for_a_boolean_that_a_snapshot_sends_as_a_number_works(new_job, database, is_one_batch):
    def flag(n, kind, value):
        payload = event(None, {"n": n, "flag": value})
        payload["source"]["ts_ms"] = n
        return {"n": n}, typed([N, {"field": "flag", "type": kind}], payload)

    case = new_job("n int PRIMARY KEY, flag boolean DEFAULT false")
    case.feed(flag(1, "boolean", True))
    if not is_one_batch:
        case.until_end()
    case.feed(flag(2, "int16", 2))
    case.until_end(77)
    database.run(re.findall("ALTER TABLE .*", case.service.log())[0])
    case.feed(flag(3, "boolean", False))
    case.until_end()
    assert database.rows("SELECT flag::text FROM t ORDER BY n") == [("1",), ("2",), ("0",)]
    assert "TYPE boolean" not in case.service.log()


def reading(seconds, old, new, has_key=True, connector="mysql"):
    at = f"2026-01-01T10:00:{seconds}Z"
    rows = [None if n is None else {"at": at, "n": n} for n in (old, new)]
    return {"at": at} if has_key else None, typed([AT, N], event(*rows, connector))


@pytest.mark.parametrize("has_key", [True, False])
def test_in_sqlite_both_spellings_of_a_time_find_one_row(new_case, has_key):
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true"})
    case.feed(reading("00.12", None, 1, has_key), reading("10", None, 2, has_key))
    case.until_end()
    key, delete = reading("10.000", 2, None, has_key)
    case.feed((key, None if has_key else delete), reading("00.120", 1, 7, has_key))
    case.until_end()
    assert case.rows("SELECT * FROM t") == [("2026-01-01T10:00:00.120000Z", 7)]


def test_all_times_of_a_created_table_have_one_spelling_also_in_later_columns(new_case):
    at = "2026-01-01T10:00:00.12Z"
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true", "output.create.columns": "true"})
    case.feed(({"n": 1}, typed([{**N, "field": "first"}, N], event(None, {"first": 1, "n": 1}))))
    case.until_end()
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as ledger:
        ledger.executescript("ALTER TABLE t DROP first; VACUUM")
    fields = [N, AT, {"field": "note", "type": "string"}]
    case.feed(({"n": 1}, typed(fields, event(None, {"n": 1, "at": at, "note": at}))))
    case.until_end()
    assert case.rows("SELECT at, note FROM t") == [("2026-01-01T10:00:00.120000Z", at)]


def test_times_from_postgres_stay_as_they_come(new_case):
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true"})
    case.feed(reading("00.120", None, 1, connector="postgresql"))
    case.until_end()
    assert case.rows("SELECT at FROM t") == [("2026-01-01T10:00:00.120Z",)]


@pytest.mark.parametrize("has_schemas", [True, False])
def test_a_table_without_the_mark_keeps_its_keys_and_each_spelling_finds_them(new_case, has_schemas):
    """Two changes of one new key come in one batch. The key 00.102 is only similar."""
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true"})
    case.until_end()
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as ledger, ledger:
        ledger.execute("CREATE TABLE t (at TEXT PRIMARY KEY, n INTEGER) STRICT")
        ledger.executemany("INSERT INTO t VALUES (?, 0)", [(f"2026-01-01T10:00:{seconds}Z",) for seconds in ("00.102", "00.12", "01.500", "02")])
    events = [reading("00.120", 0, 1), reading("01.5", None, 2), reading("02.000000", 0, None), reading("03.4", None, 3),
              reading("03.400", 3, 4), reading("04.100", None, 5)]
    case.feed(*((key, value if has_schemas else value["payload"]) for key, value in events))
    case.until_end()
    assert case.rows("SELECT substr(at, 18), n FROM t ORDER BY n") == [("00.102Z", 0), ("00.12Z", 1), ("01.500Z", 2), ("03.4Z", 4), ("04.100Z", 5)]
    assert case.rows("SELECT text FROM oncesink_event WHERE warning NOT NULL") == []


def test_a_time_in_another_unit_than_its_column_tells_needs_an_entry(new_job, database):
    case = new_job("id int PRIMARY KEY, ns timestamp, us timestamp, ms timestamp", **{"output.table.types": "debezium"})
    row = {"id": 1, "ns": 1798119900123456700, "us": 1798119900123456, "ms": 1798119900123}
    case.feed(({"id": 1}, event(None, row, "sqlserver")))
    for entry in "ns:local-timestamp-nanos", "ms:local-timestamp-millis":
        case.until_end(77)
        assert f"{entry[:2]}: the job took the unit from the column's precision" in case.service.log()
        case.service.settings["output.table.types"] += f", {entry}"
    case.until_end()
    assert database.rows("SELECT ns, us, ms FROM t") == [tuple(f"2026-12-24T13:45:00.{each}" for each in (123457, 123456, 123))]


def test_the_advice_for_a_negative_scale_works(new_case, database):
    def insert(schema, value):
        return {"n": 1}, typed([N, {"field": "v", **schema}], event(None, {"n": 1, "v": value}, "postgresql"))

    case = new_case({"in": 1}, **{"output.database": database.address, **COPY, "output.create.tables": "true"})
    case.feed(insert({"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2046"}}, "AA=="))
    case.until_end(77)
    assert "output.table.exclude until the job has read the older events, and then take a new snapshot" in case.service.log()
    case.service.settings["output.table.exclude"] = "v"
    case.until_end()
    case.service.settings["output.table.exclude"] = ""
    case.feed(insert({"type": "string"}, "1200"))
    case.until_end()
    assert database.rows("SELECT v, pg_typeof(v)::text FROM t") == [(1200, "numeric")]
