"""What differs in MySQL's events: no cascades, U+0000, and two spellings of a time. And units without a schema."""

import pytest

AT = {"field": "at", "type": "string", "name": "io.debezium.time.ZonedTimestamp"}
ROW = {"type": "struct", "optional": True, "fields": [AT, {"field": "n", "type": "int32"}]}
SCHEMA = {"type": "struct", "name": "p.shop.t.Envelope", "fields": [{"field": "before", **ROW}, {"field": "after", **ROW}]}
COPY = {"output.table": "t", "output.table.key": "key"}
REPLACE = {"output.table.nul": "replace"}


def event(before, after, connector="mysql"):
    op = "c" if before is None else "d" if after is None else "u"
    return {"op": op, "before": before, "after": after, "source": {"connector": connector}}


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
    case.until_end()
    log = case.service.log()
    assert "session_replication_role" not in log
    assert [log.count(words) for words in ("Keep the cascade", "disable it in the copy", "no events for cascades")] == [1, 1, 1]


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
    assert case.service.log().count("the column body gets U+FFFD") == 1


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


def reading(seconds, old, new, has_key=True):
    at = f"2026-01-01T10:00:{seconds}Z"
    rows = [None if n is None else {"at": at, "n": n} for n in (old, new)]
    return {"at": at} if has_key else None, {"schema": SCHEMA, "payload": event(*rows)}


@pytest.mark.parametrize("has_key", [True, False])
def test_in_sqlite_both_spellings_of_a_time_find_one_row(new_case, has_key):
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true"})
    case.feed(reading("00.12", None, 1, has_key), reading("10", None, 2, has_key))
    case.until_end()
    key, delete = reading("10.000", 2, None, has_key)
    case.feed((key, None if has_key else delete), reading("00.120", 1, 7, has_key))
    case.until_end()
    assert case.rows("SELECT * FROM t") == [("2026-01-01T10:00:00.120000Z", 7)]


def test_a_table_with_shorter_times_keeps_their_form_and_warns(new_case):
    case = new_case({"in": 1}, **{**COPY, "output.create.tables": "true"})
    key, value = reading("00.120", None, 1)
    case.feed((key, value["payload"]["after"]))
    case.until_end()
    case.feed(reading("00.120", 1, 7))
    case.until_end()
    assert case.rows("SELECT * FROM t") == [(key["at"], 7)]
    assert "a snapshot spells" in case.service.log()


def test_a_time_in_another_unit_than_its_column_tells_is_warned_of(new_job):
    case = new_job("id int PRIMARY KEY, ns timestamp, us timestamp, ms timestamp", **{"output.table.types": "debezium"})
    row = {"id": 1, "ns": 1798119900123456700, "us": 1798119900123456, "ms": 1798119900123}
    case.feed(({"id": 1}, event(None, row, "sqlserver")))
    case.until_end()
    assert [name for name in row if f"the column {name} takes" in case.service.log()] == ["ns", "ms"]
