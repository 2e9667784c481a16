"""oncesink-routes(7), for plain records: each type of event gets a table, and no value names a table that isn't the job's."""

import hashlib
import hmac
import json
import random

import pytest

from registry import Registry
from seed import new_seed
from serializers import Serializers
from table_line import Line

BY_TYPE = "-Xoutput.table.route=$.type"
CREATE = "-Xoutput.table.route.others=create"
SKIP = "-Xoutput.table.route.others=skip"
STOP = "-Xon.bad.record=stop"


def listing(values):
    return f"-Xoutput.table.route.values={values}"


class RoutedLine(Line):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.name_tables("{route}")

    def name_tables(self, pattern):
        self.flags[self.flags.index("--table") + 1] = pattern

    def send_json(self, *values, key=None):
        self.send(*((key, json.dumps(value).encode()) for value in values))

    def query(self, sql):
        return self.database.rows(sql) if self.database else [tuple(row.values()) for row in self.ledger(sql)]

    def tables(self, column="n"):
        """Each table of the user's, with the sorted values of that column."""
        names = self.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'" if self.database
                           else "SELECT name FROM sqlite_schema WHERE type = 'table'")
        return {name: sorted(value for value, in self.query(f'SELECT "{column}" FROM "{name}"'))
                for name, in names if not name.startswith(("oncesink_", "sqlite_"))}

    def reasons(self):
        return [row["reason"] for row in self.ledger('SELECT reason FROM set_aside_records ORDER BY "offset"')]

    def counts(self):
        return {row["name"]: int(row["value"]) for row in self.ledger("SELECT * FROM oncesink_state WHERE kind = 'routed'")}


@pytest.fixture(params=["sqlite", "postgres"])
def line(request, kafka, topics, name, tmp_path):
    return RoutedLine(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))


@pytest.fixture(scope="module")
def confluent(kafka):
    with Registry() as registry, Serializers(kafka.bootstrap, registry) as running:
        yield running


def events(*types, first=0):
    return [{"type": kind, "n": first + number} for number, kind in enumerate(types)]


# ── which table ──


def test_each_record_is_in_the_one_table_of_its_type(line):
    draw, expected = random.Random(new_seed()), {}
    for run in range(3):
        kinds = [f"Kind{draw.randrange(5 + 10 * run)}.seen" for _ in range(200)]
        for event in events(*kinds, first=200 * run):
            expected.setdefault(event["type"].lower().replace(".", "_"), []).append(event["n"])
        line.send_json(*(event | {event["type"]: 1} for event in events(*kinds, first=200 * run)))
        line.run("--append", BY_TYPE, CREATE, "-Xbatch.max.records=30")
    assert line.tables() == expected
    assert line.counts() == {name: len(numbers) for name, numbers in expected.items()}


def test_listed_values_may_share_a_table_and_the_others_are_counted(line):
    line.send_json(*events("a", "urn:b", "c.d", 7, "e", None), {"n": 6})
    line.send((b"k", None), (None, b"{no JSON"))
    assert line.run("--append", BY_TYPE, listing("a:one, urn:b:one, c.d, 7:seven"), SKIP).count("leaves records") == 1
    assert line.tables() == {"one": [0, 1], "c_d": [2], "seven": [3]}
    assert line.counts() == {"one": 2, "c_d": 1, "seven": 1, "": 4}
    assert line.reasons() == ["value: no JSON object, so it has no route"]


def test_without_a_place_for_the_route_the_list_is_a_filter(line):
    line.name_tables("t")
    line.send(*((None, b'{"n":%d}' % n, ("kind", b"other"), ("kind", kind)) for n, kind in enumerate([b"a", b"b", b"c"])))
    line.run("-Xoutput.table.route=header:kind", listing("a, c"), SKIP)
    assert line.tables() == {"t": [0, 2]}


def test_a_value_that_is_not_listed_waits_until_it_is(line):
    line.send_json(*events("a", "b", "a"))
    assert "route: 'b' isn't listed" in line.run(BY_TYPE, listing("a"), STOP, code=77)
    line.run(BY_TYPE, listing("a, b"), STOP)
    assert line.tables() == {"a": [0, 2], "b": [1]}


def test_a_nested_route_and_entries_of_one_table_work_together(line):
    line.send_json(*({"meta": {"type": kind}, "n": n, "pin": 5, "old": 6} for n, kind in enumerate("ab")))
    line.run("-Xoutput.table.route=$.meta.type", listing("a, b"), "-Xoutput.table.exclude=a.pin", "-Xoutput.table.rename=b.old:new")
    assert line.query("SELECT pin, new FROM b") == [(5, 6)] and line.query("SELECT old FROM a") == [(6,)]
    assert len(line.query("SELECT * FROM a")[0]) == 3


def test_a_dead_letter_without_a_route_lacks_the_excluded_fields_of_each_table(line):
    line.send_json({"card": "4417secret", "n": 1})
    line.run(BY_TYPE, listing("orders"), "-Xoutput.table.exclude=orders.$.card")
    assert len(line.reasons()) == 1 and b"4417secret" not in (line.folder / f"{line.name}.db").read_bytes()


# ── bad routes ──


def test_no_value_names_a_table_that_is_not_the_job_s(line):
    line.run(BY_TYPE, CREATE)
    line.execute("CREATE TABLE users (n int PRIMARY KEY); CREATE VIEW seen AS SELECT 1 AS n; CREATE INDEX by_n ON users (n)")
    taken = ["users", "Users", "seen", "by_n", "oncesink_job", "OncesinkOffset", "sqlite_master", "pg_class", "FINE",
             *(["users_pkey"] if line.database else ["batch", "output", "set_aside_records"])]
    ill = ["", "a" * 64, "a" * 100_000, 'x"; DROP TABLE users; --', "../x", "größe", "a\0b", "a\nb", "{topic}", 7, True, None, [], {}]
    line.send_json(*events("fine", *taken, *ill, "order", "fine"))
    said = line.run("--append", BY_TYPE, CREATE)
    last = len(taken) + len(ill) + 2
    assert line.tables() == {"users": [], "fine": [0, last], "order": [last - 1]}
    assert len(line.reasons()) == len(taken) + len(ill) and all(reason.startswith("route: ") for reason in line.reasons())
    assert "\0" not in said and max(map(len, line.reasons())) < 400

    line.send_json(*events("users", "Fine", "fine", first=100))     # a new process knows what the job has created
    line.run("--append", BY_TYPE, CREATE)
    assert line.tables() == {"users": [], "fine": [0, last, 102], "order": [last - 1]}


def test_a_value_names_no_table_of_a_listed_one(line):
    line.send_json(*events("orders", "order.placed"))
    line.run("--append", BY_TYPE, CREATE, listing("order.placed:orders"))
    assert line.tables() == {"orders": [1]} and "names the table of another value" in line.reasons()[0]


def test_values_name_at_most_200_tables(line):
    line.send_json(*events(*(f"t{number}" for number in range(202)), "t0"))
    line.run("--append", BY_TYPE, CREATE)
    assert len(line.tables()) == 200 and line.tables()["t0"] == [0, 202] and len(line.reasons()) == 2


# ── keys ──


def test_a_key_may_have_several_types_and_its_tombstone_reaches_them_all(line):
    for key in b"1", b"2":
        line.send_json(*events("a", "b", "a"), key=key)
    line.run(BY_TYPE, CREATE, "-Xoutput.table.key=key")
    assert line.tables() == {"a": [2, 2], "b": [1, 1]}
    line.send((b"1", None))
    line.run(BY_TYPE, CREATE, "-Xoutput.table.key=key")
    assert line.tables("kafka_key") == {"a": ["2"], "b": ["2"]}


@pytest.mark.parametrize("keys", [({"id": 1}, {"id": "abc"}), ({"order_id": 1}, {"user_id": 1})], ids=["types", "names"])
def test_a_tombstone_passes_the_tables_that_cannot_have_its_key(line, keys):
    words = BY_TYPE, listing("a, b"), "-Xoutput.table.key=key", STOP
    for key, event in zip(keys, events("a", "b")):
        line.send_json(event, key=json.dumps(key).encode())
    line.send((json.dumps(keys[1]).encode(), None))
    line.run(*words)
    assert line.tables() == {"a": [0], "b": []}
    line.send((b'{"other": 1}', None))
    line.run(*words, code=77)


def test_a_later_record_of_another_type_does_not_outdate_a_retry(line):
    line.send_json(*events("a", "b"), key=b"1")
    line.run(BY_TYPE, listing("b"), "-Xoutput.table.key=key")
    words = BY_TYPE, listing("a, b"), "-Xoutput.table.key=key"
    line.run(*words)
    line.call("oncesink-recover", "retry", "--yes", *words)
    line.run(*words)
    assert line.tables() == {"a": [0], "b": [1]}


# ── other settings ──


def test_a_new_value_begins_at_the_offsets_and_a_new_name_needs_the_table_renamed(line):
    line.send_json(*events("a", "b"))
    line.run(BY_TYPE, listing("a"), SKIP)
    line.send_json(*events("a", "b", first=2))
    assert "the route 'b' of" in line.run(BY_TYPE, listing("a, b"), SKIP)
    assert 'RENAME TO "c"' in line.run(BY_TYPE, listing("a:c, b"), SKIP, code=78)
    line.execute("ALTER TABLE a RENAME TO c")
    line.send_json(*events("a", first=4))
    line.run(BY_TYPE, listing("a:c, b"), SKIP)
    assert line.tables() == {"c": [0, 2, 4], "b": [3]}


def test_created_tables_keep_their_names(line):
    line.send_json(*events("a"))
    line.run(BY_TYPE, CREATE)
    line.name_tables("new_{route}")
    assert "set: output.table = {route}" in line.run(BY_TYPE, CREATE, code=78)


def test_no_rows_stay_behind_when_a_value_enters_or_leaves_the_list(line):
    line.send_json(*events("a", "b"))
    line.run(BY_TYPE, CREATE, listing("b:bee"))
    assert 'RENAME TO "c"' in line.run(BY_TYPE, CREATE, listing("a:c, b:bee"), code=78)
    assert "Keep b:bee in" in line.run(BY_TYPE, CREATE, code=78)
    line.execute("ALTER TABLE a RENAME TO c")
    line.send_json(*events("a", first=2))
    line.run(BY_TYPE, CREATE, listing("a:c, b:bee"))
    assert line.tables() == {"c": [0, 2], "bee": [1]}


def test_try_and_check_show_each_table_and_change_nothing(line):
    line.send_json(*events("a", "b"))
    sample = "".join(json.dumps({"payload": json.dumps(event)}) + "\n" for event in events("a", "b"))
    shown = line.call("oncesinkd", "--try", "--append", BY_TYPE, CREATE, text=sample)
    assert [json.loads(each)["table"][-1] for each in shown.splitlines() if each.startswith("{")] == ["a", "b"]
    checked = line.call("oncesinkd", "--check=brokers", "--append", BY_TYPE, CREATE)
    assert "records: 2" in checked and (not line.database or checked.count("will be created: CREATE TABLE") == 2)
    assert line.tables() == {}


@pytest.mark.parametrize("line", ["sqlite"], indirect=True)
def test_settings_that_cannot_work_are_refused_with_their_cause(line):
    for words, cause in [([], "need output.table.route"), (["-Xoutput.table.route=type", CREATE], "takes a path such as $.type"),
                         ([BY_TYPE], "needs output.table.route.values"), ([BY_TYPE, listing("a, a")], "comes twice"),
                         ([BY_TYPE, listing('"a", "b"')], "has quotes"), ([BY_TYPE, listing("a:b.c")], "Write VALUE:NAME"),
                         ([BY_TYPE, CREATE, "-Xoutput.create.tables=false"], "output.create.tables = true"),
                         ([BY_TYPE, CREATE, "-Xoutput.table.hash=type", "-Xoutput.table.hash.secret=s"], "take type off"),
                         ([BY_TYPE, CREATE, "-Xoutput.table.hash=pin"], "needs a secret"),
                         ([BY_TYPE, CREATE, "-Xoutput.table.hash=pin", f"-Xoutput.table.hash.secret={__file__}"], "Write ${file:PATH}")]:
        line.send_json(*events("a"))
        assert cause in line.run(*words, code=78)
    line.name_tables("{route}.events")
    assert "not in that of its schema" in line.run(BY_TYPE, CREATE, code=78)


# ── schemas ──


def record(name, **fields):
    return {"type": "record", "name": name, "namespace": "shop", "fields": [{"name": each, "type": kind} for each, kind in fields.items()]}


def message(name, **fields):
    text = " ".join(f"{kind} {field} = {number + 1};" for number, (field, kind) in enumerate(fields.items()))
    described = [{"name": field, "number": number + 1, "label": "LABEL_OPTIONAL", "type": f"TYPE_{kind.upper()}"}
                 for number, (field, kind) in enumerate(fields.items())]
    return {"kind": "protobuf", "schema": f'syntax = "proto3"; package shop; message {name} {{ {text} }}', "message": f"shop.{name}",
            "file": {"name": f"{name}.proto", "package": "shop", "syntax": "proto3", "messageType": [{"name": name, "field": described}]}}


PLACED, SEEN = record("OrderPlaced", n="long", price="double", email="long"), record("PageSeen", n="long", photo="bytes")
FORMATS = {"avro": [{"kind": "avro", "schema": PLACED}, {"kind": "avro", "schema": SEEN}],
           "union": [{"kind": "avro", "schema": [PLACED, SEEN]}] * 2,
           "protobuf": [message("OrderPlaced", n="int64", price="double", email="int64"), message("PageSeen", n="int64", photo="bytes")]}


@pytest.mark.parametrize("rules", ["append", "default"])
@pytest.mark.parametrize("form", FORMATS)
def test_each_type_of_a_schema_gets_a_table_with_its_types(line, confluent, form, rules):
    for schema, value in zip(FORMATS[form], [{"n": 1, "price": 2.0, "email": 77}, {"n": 2, "photo": "/w==" if form == "protobuf" else {"$bytes": "ff"}}]):
        line.send(*((None, data) for data in confluent.encode(schema, [value])))
    line.run("-Xvalue.format=registry", f"-Xschema.registry.url={confluent.registry.url}", "-Xoutput.table.route=schema", CREATE,
             f"-Xoutput.table.rules={rules}", "-Xoutput.table.hash=email", "-Xoutput.table.hash.secret=s")
    assert line.tables() == {"shop_order_placed": [1], "shop_page_seen": [2]}
    type_of = "pg_typeof({0})::text AS {0}".format if line.database else "typeof({0}) AS {0}".format
    assert line.query(f"SELECT {type_of('n')}, {type_of('price')}, email FROM shop_order_placed") == [
        (*(("bigint", "double precision") if line.database else ("integer", "real")), hmac.new(b"s", b"77", hashlib.sha256).hexdigest())]
    assert line.query(f"SELECT {type_of('photo')} FROM shop_page_seen") == [("bytea" if line.database else "blob",)]


def test_a_number_in_quotes_gets_the_column_of_its_given_type(line):
    line.send_json({"type": "a", "n": "19.90"}, {"type": "a", "n": "5"})
    line.run("--append", BY_TYPE, CREATE, "-Xoutput.table.types=n:decimal")
    assert [float(each) for each in line.tables()["a"]] == [5, 19.9]


# ── hashes ──


def test_a_hashed_value_is_nowhere_and_a_retry_hashes_it_once(line):
    clear, secret = "4417@example.org", "made-up-pepper"
    words = BY_TYPE, "-Xoutput.table.hash=$.user.email, kafka_key", f"-Xoutput.table.hash.secret={secret}", "--append"
    line.send_json(*(event | {"user": {"email": clear}} for event in events("a", "b")), key=clear.encode())
    line.send((clear.encode(), json.dumps({"type": "a", "user": {"email": clear}}).encode()[:-1]))
    said = line.run(*words, listing("a")) + line.run(*words, listing("a, b"))
    said += line.call("oncesink-recover", "retry", "--yes", *words, listing("a, b")) + line.run(*words, listing("a, b"))
    hashed = hmac.new(secret.encode(), clear.encode(), hashlib.sha256).hexdigest()
    for table in "ab":
        key = "convert_from(kafka_key, 'UTF8')" if line.database else "kafka_key"
        assert line.query(f"""SELECT "user" ->> 'email' AS email, {key} AS key FROM {table}""") == [(hashed, hashed)]
    stored = b"".join(file.read_bytes() for file in line.folder.iterdir()).decode(errors="replace")
    assert not any(each in said + stored for each in (clear, secret))


def test_another_secret_or_a_lost_list_stops_the_job(line):
    words = BY_TYPE, CREATE, "-Xoutput.table.key=key"
    line.send_json({"type": "a", "n": 1, "pin": 1}, key=b'{"n":1}')
    line.run(*words, "-Xoutput.table.hash=pin", "-Xoutput.table.hash.secret=one")
    assert "another output.table.hash.secret" in line.run(*words, "-Xoutput.table.hash=pin", "-Xoutput.table.hash.secret=two", code=78)
    assert "set output.table.hash = pin" in line.run(*words, code=78)
    assert "for its key" in line.run(*words, "-Xoutput.table.hash=pin, n", "-Xoutput.table.hash.secret=one", code=78)
    line.run(*words, "-Xoutput.table.hash=pin, note", "-Xoutput.table.hash.secret=one")
    line.run(*words, "-Xoutput.table.hash=")
    assert "another output.table.hash.secret" in line.run(*words, "-Xoutput.table.hash=pin", "-Xoutput.table.hash.secret=two", code=78)


def test_a_table_that_leaves_the_list_keeps_its_secret(line):
    line.send_json({"type": "a", "n": 1})
    line.run(BY_TYPE, listing("a"), "-Xoutput.table.hash=n", "-Xoutput.table.hash.secret=one")
    assert "the table a was filled while the job ran with another" in line.run(BY_TYPE, listing("b"), "-Xoutput.table.hash=n", "-Xoutput.table.hash.secret=two", code=78)


@pytest.mark.parametrize("key, entry, table", [({"Email": "a"}, "email", None), ({"userId": "a"}, "userid", None),
                                               ({"u": {"email": "a"}}, "$.u.email", None),
                                               ({"Email": "a"}, "email", "(kafka_key text PRIMARY KEY, type text, n int)")])
def test_no_spelling_begins_to_hash_a_stored_key(line, key, entry, table):
    words = BY_TYPE, listing("a"), "-Xoutput.table.key=key", "-Xoutput.table.names=snake", "-Xoutput.table.hash.secret=s"
    line.run(*words)
    if table:
        line.execute(f"CREATE TABLE a {table}")
    line.send_json(*events("a"), key=json.dumps(key).encode())
    line.run(*words)
    line.run(*words, "-Xoutput.table.hash=pin")
    assert "for its key" in line.run(*words, f"-Xoutput.table.hash=pin, {entry}", code=78)
