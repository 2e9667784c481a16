"""Tables of events: what --append makes of Avro, Protobuf, change events and headers. The rules are in
oncesink-tables(7), "Types of events". Confluent's serializers write the records. ONCESINK_SEED=N repeats a random run."""

import collections
import contextlib
import itertools
import json
import pathlib
import random
import re
import sqlite3
import uuid
from decimal import Decimal

import pytest

from events import TEXT, Table
from full import SOAK
import manual
from manual import blocks
from registry import Registry
from seed import new_seed
from serializers import Serializers
from table_line import Line, encoded


class EventLine(Line):
    def __init__(self, confluent, *arguments):
        super().__init__(*arguments)
        self.confluent = confluent
        self.formats = ["-Xvalue.format=registry", f"-Xschema.registry.url={confluent.registry.url}"]

    def write(self, schema, *values):
        self.send(*((None, data) for data in self.confluent.encode(schema, values)))

    def send_json(self, *values):
        self.send(*((None, json.dumps(value).encode()) for value in values))

    def send_events(self, *events):
        self.send(*((key and key.encode(), value and value.encode()) for key, value in events))

    def warnings(self, *words):
        """Runs the job. Leaves out the warning of an address on the command line. Notices of what no column gets count."""
        return re.findall(r"^\S+ (?:warning: (?!--set output.database)|notice: (?=.*(?:kafka_raw has|can't take all|records' headers)))(.*)",
                          self.run(*words), re.M)

    def append(self, *words):
        return self.warnings("--append", *self.formats, *words)

    def use_sql(self, sql):
        (self.folder / "job.sql").write_text(sql)
        (self.folder / "job.conf").write_text("pipeline.sql = job.sql\n")
        at = self.flags.index("--table")
        self.flags[at:] = [*self.flags[at + 2:], "job.conf"]

    def rows(self, columns="*"):
        query = f"SELECT {columns} FROM t ORDER BY kafka_offset"
        if not self.database:
            return self.ledger(query)
        return [json.loads(row, parse_float=Decimal) for row in
                self.database.run(f"SELECT row_to_json(r) FROM ({query}) r").split("\n")[:-1]]

    def column(self, expression):
        return [row["cell"] for row in self.rows(f"{expression} AS cell")]


@pytest.fixture(scope="module")
def confluent(kafka):
    with Registry() as registry, Serializers(kafka.bootstrap, registry) as running:
        yield running


@pytest.fixture(params=["sqlite", "postgres"])
def line(request, confluent, kafka, topics, name, tmp_path):
    return EventLine(confluent, kafka, topics, name, tmp_path,
                     None if request.param == "sqlite" else request.getfixturevalue("database"))


only_sqlite = pytest.mark.parametrize("line", ["sqlite"], indirect=True)


def having(words, warnings):
    return [warning for warning in warnings if words in warning]


def statements(warnings):
    return re.findall(r"run: (ALTER TABLE .*)", "\n".join(warnings))


# ── schemas: both formats are described in Avro's notation ──────────────────────────────────────

def record(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def array(kind):
    return {"type": "array", "items": kind}


def name_of(kind):
    return kind if isinstance(kind, str) else kind.get("name", kind["type"])


def avro(schema):
    return {"kind": "avro", "schema": schema}


def protobuf(message, *others, **more):
    """A file of the package `shop`: `others`, and then `message`, which is sent. A union is a oneof with the fields F, F_1, F_2.
    A field's number depends only on its place."""
    file = {"name": "shop.proto", "package": "shop", "syntax": "proto3", "messageType": [], "enumType": []}
    texts = {}

    def declare(kind):
        if isinstance(kind, str) or kind["name"] in texts:
            return
        if kind["type"] == "enum":
            values = [{"name": f"{kind['name']}_{symbol}", "number": n} for n, symbol in enumerate(kind["symbols"])]
            file["enumType"].append({"name": kind["name"], "value": values})
            texts[kind["name"]] = "enum %s { %s}" % (kind["name"], "".join("%(name)s = %(number)d; " % each for each in values))
            return
        described, lines = {"name": kind["name"], "field": [], "oneofDecl": []}, []
        for place, field in enumerate(kind["fields"]):
            if isinstance(field["type"], list):
                members = [add(described, member_name(field["name"], n), 10 * place + n + 1, branch, oneofIndex=len(described["oneofDecl"]))
                           for n, branch in enumerate(each for each in field["type"] if each != "null")]
                described["oneofDecl"].append({"name": f"{field['name']}_is"})
                lines.append(f"oneof {field['name']}_is {{ {' '.join(members)} }}")
            else:
                lines.append(add(described, field["name"], 10 * place + 1, field["type"]))
        file["messageType"].append(described)
        texts[kind["name"]] = f"message {kind['name']} {{ {' '.join(lines)} }}"

    def add(described, name, number, kind, **how):
        is_list = name_of(kind) == "array"
        kind = kind["items"] if is_list else kind
        declare(kind)
        how |= {"type": f"TYPE_{kind.upper()}"} if isinstance(kind, str) else {
            "type": "TYPE_ENUM" if kind["type"] == "enum" else "TYPE_MESSAGE", "typeName": f".shop.{kind['name']}"}
        described["field"].append({"name": name, "number": number, "label": "LABEL_REPEATED" if is_list else "LABEL_OPTIONAL", **how})
        return f"{'repeated ' * is_list}{name_of(kind)} {name} = {number};"

    for each in *others, message:
        declare(each)
    return {"kind": "protobuf", "schema": "\n".join(['syntax = "proto3"; package shop;', *texts.values()]), "file": file,
            "message": f"shop.{message['name']}", **more}


def member_name(field, n):
    return f"{field}_{n}" if n else field


def branch(name, value):
    return {"$branch": [name, value]}


# ── the random test ─────────────────────────────────────────────────────────────────────────────

# The values of one type differ little, and look like values of other types: "QUJD" is the base64 of "ABC".
SMALL, LARGE = [1, 0, 2**31 - 1], [1, 0, 2**53, 2**53 + 1, 2**63 - 1]
VALUES = {
    **dict.fromkeys(["int", "int32", "sint32", "sfixed32"], [*SMALL, -1]),
    **dict.fromkeys(["long", "int64", "sint64"], [*LARGE, -2**63]),
    **dict.fromkeys(["uint32", "fixed32"], [*SMALL, 2**32 - 1]),
    **dict.fromkeys(["boolean", "bool"], [True, False]),
    "uint64": [*LARGE, 2**64 - 2, 2**64 - 1],
    "float": [1.0, 0.0, 0.1, 1.5, 2.0**24, float("nan"), float("inf")],
    "double": [1.0, 0.0, 0.1, 0.10000000000000002, 1.5, 2.0**24 + 1, 2.0**53, 1e300, float("nan"), float("-inf")],
    "string": ["ABC", "QUJD", "ABC ", "", "1", "1.0", "true", "null", "A", "NaN", '{"a":1}', '["ABC"]', "[1]", "[]", "\\x414243", "A\0"],
    "bytes": [b"ABC", b"QUJD", b"", b"1", b"A\0", b"\xff", b"\xfe"],
}
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": 2}
AMOUNTS = ["1.00", "1.01", "12345678901234567890.01", "12345678901234567890.02"]
ENUM = {"type": "enum", "name": "@Grade", "symbols": ["A", "QUJD"]}


def box(kind, name="Box"):
    return record(f"@{name}", a=kind)


# The types that a field has in its life, one for each run. "@" makes a name unique.
AVRO_LIVES = [
    ["int", "long", "double"], ["int", "float", "double"], ["float", "double"], ["string", "bytes", "string"], ["bytes", "string"],
    ["boolean", ["null", "boolean"]], [MONEY], [ENUM], [array("int"), array("long"), array("double")], [array("string"), array("bytes")],
    [box("int"), box("double")], [box("string"), box("bytes")], ["int", ["null", "int"], ["null", "long", "string"]],
    ["string", ["string", array("string"), box("int")]], [["long", "double", "string"]], [["boolean", "long"]],
    ["string", ["long", "bytes"]], [box("string"), ["long", box("bytes")]], [["long", "string"], ["long", "bytes"]], [["long", box("bytes")], ["long", box("string")]],
    [[box("int"), record("@Other", b="int"), array("int")]]]
ALIKE_LIVES = [[[box("int", "Paid"), box("int", "Cancelled")]], ["string", ["string", "bytes"]], [["null", "string", ENUM]],
               [[box("int"), {"type": "map", "values": "int"}]]]
PROTOBUF_LIVES = [
    ["int32", "int64", "uint64"], ["uint64", "uint32", "int32"], ["bool", "int32"], ["int64", "bool"], ["sint32", "sint64"],
    ["fixed32", "sfixed32"], ["float"], ["double"], ["string", "bytes", "string"], ["bytes", "string"], [ENUM, "int32"], ["int32", ENUM],
    ["string", array("string")], [array("string"), "string"], [array("int32"), array("uint64")], ["bytes", box("int32")],
    [box("int32"), "bytes"], [box("string"), box("bytes")], ["string", ["null", "string", "string", "int32"]],
    [["null", box("int32", "Paid"), box("int32", "Cancelled")]]]


def values_of(kind, is_protobuf):
    """[(what the library gets, what that means)]. Two meanings are equal only where the formats or the manual say so:
    a number has no type, a string is its bytes, and NaN is "NaN"."""
    if isinstance(kind, list):
        return [(branch(name_of(each), value), ("bytes", meant) if each == "bytes" and "string" in kind else meant)
                for each in kind for value, meant in values_of(each, is_protobuf)]
    if kind == "null":
        return [(None, None)]
    if kind == MONEY:
        return [({"$decimal": amount}, Decimal(amount)) for amount in AMOUNTS]
    if isinstance(kind, str):
        return [scalar(value, is_protobuf) for value in VALUES[kind]]
    if kind["type"] == "enum":
        return [(n if is_protobuf else symbol, (kind["name"], symbol)) for n, symbol in enumerate(kind["symbols"])]
    if kind["type"] == "array":
        return [([], ("array",))] + [([value], ("array", meant)) for value, meant in values_of(kind["items"], is_protobuf)]
    field, inner = ("a", kind["values"]) if kind["type"] == "map" else kind["fields"][0].values()
    return [({field: value}, (name_of(kind), meant)) for value, meant in values_of(inner, is_protobuf)]


def scalar(value, is_protobuf):
    if isinstance(value, bytes):
        return encoded(value) if is_protobuf else {"$bytes": value.hex()}, value
    if isinstance(value, str):
        return value, value.encode()
    text = json.dumps(value)
    if isinstance(value, bool):
        return value, text
    return (value, Decimal(text)) if Decimal(text).is_finite() else (text if is_protobuf else value, text.encode())


# `fields`: the meaning of each that isn't null. `kinds`: of the fields whose schema gives them one type.
Event = collections.namedtuple("Event", "name fields kinds data")


def events_of(confluent, types, name, form):
    """Each event differs from the type's first one in one field. `types`, {name: {field: type}}, share a file or a union."""
    is_protobuf = form == "protobuf"
    prefix = "" if is_protobuf else "shop."
    records = {each: record(prefix + each, **{field: json.loads(json.dumps(kind).replace("@", f"{prefix}{each}_{field}_"))
                                              for field, kind in fields.items()}) for each, fields in types.items()}

    def choices(field, kind):
        if is_protobuf and isinstance(kind, list):
            return [({}, {})] + [choice for n, each in enumerate(kind[1:]) for choice in choices(member_name(field, n), each)]
        return [({field: value}, {} if meant is None else {field: meant}) for value, meant in values_of(kind, is_protobuf)]

    lists = [choices(field["name"], field["type"]) for field in records[name]["fields"]]
    picks = [[choice if each is varied else each[0] for each in lists] for varied in lists for choice in varied]
    values, meanings = ([dict(collections.ChainMap(*(choice[part] for choice in pick))) for pick in picks] for part in (0, 1))
    if form == "union":
        data = confluent.encode(avro(list(records.values())), [branch(prefix + name, value) for value in values])
    else:
        data = confluent.encode(protobuf(records[name], *records.values()) if is_protobuf else avro(records[name]), values)
    kinds = {field: json.dumps(kind) for field, kind in types[name].items() if not isinstance(kind, list)}
    return [Event(f"shop.{name}", meant, kinds, each) for meant, each in zip(meanings, data)]


def draw_types(draw, lives, alike_lives):
    """{a type's name: {field: life}}. A twin has the fields of another type, and a rival has one's name for another life."""
    types = {f"Event{n}": {f"f{n}": life} for n, life in enumerate(lives + alike_lives)}
    types |= {f"Twin{name}": types[name] for name in draw.sample(list(types), 4)}
    types |= {f"Rival{n}": {"shared": draw.choice(lives)} for n in range(3)}
    types |= {f"RivalOf{n}": {f"f{n}": draw.choice(lives)} for n in draw.sample(range(len(lives)), 2)}
    return types | ({"Both": dict(zip("gh", draw.sample(alike_lives, 2)))} if alike_lives else {})


def draw_events(draw, confluent, types, forms, run):
    """Some producers are a version behind or ahead. A field that may be null comes and goes."""
    note, events = ["null", "sint32" if "protobuf" in forms else "int"], []
    for version, names in (run, list(types)), (abs(run + draw.choice([-1, 1])), draw.sample(list(types), len(types) // 4)):
        now = {name: {field: life[min(version, len(life) - 1)] for field, life in lives.items()} |
               ({f"note{draw.randrange(2)}": note} if draw.random() < 0.2 else {}) for name, lives in types.items()}
        events += [event for name in names for event in events_of(confluent, now, name, draw.choice(forms))]
    draw.shuffle(events)
    return events


def is_excused(line, one, other):
    """May two events give equal rows? Each difference needs the manual."""
    def is_told(field, *pair):
        # "With a schema, true and false come back as 1 and 0."
        return not line.database and field in one.kinds and field in other.kinds and set(pair) in ({"true", 1}, {"false", 0})

    differences = [(field, one.fields.get(field), other.fields.get(field)) for field in one.fields | other.fields
                   if one.fields.get(field) != other.fields.get(field)]
    return one.name == other.name and all(is_told(*each) for each in differences)


def faults_of_equal_rows(line, events, rows):
    groups = collections.defaultdict(dict)
    for event, row in zip(events, rows, strict=True):
        cells = tuple((name, cell) for name, cell in row.items() if name not in ("kafka_offset", "kafka_timestamp"))
        groups[repr(cells) if line.database else cells][repr((event.name, event.fields))] = event
    return [f"equal rows: {one.name} {one.fields}, and {other.name} {other.fields}" for group in groups.values()
            for one, other in itertools.combinations(group.values(), 2) if not is_excused(line, one, other)]


def is_number(cell, number):
    """A decimal of SQLite is a text, and a column may have its own spelling."""
    return re.fullmatch(r"[-+.\deE]+", str(cell)) and Decimal(str(cell)) == number


def faults_of_columns(events, rows, warnings):
    """Of one run. A column is emptied if it lacks most values of a type. Where the schema gives no single type, it must
    lack five more than it has. No statement helps bytes that aren't text."""
    faults, lacks = [], collections.Counter()
    for event, row in zip(events, rows, strict=True):
        if row.get("kafka_schema") != event.name:
            faults.append(f"{event.name} has the kafka_schema {row.get('kafka_schema')}")
        for field, meant in event.fields.items():
            cell = row.get(field)
            if cell is None and not (row["kafka_raw"] and having(f": {field}: ", warnings)):
                faults.append(f"{field} has lost {meant} in silence")
            if isinstance(meant, Decimal) and not row["kafka_raw"] and not is_number(cell, meant):
                faults.append(f"{field} has {cell} for {meant}")
            if cell is not None or not re.search(r"\\x(00|f)", repr(meant)):
                lacks[field, event.kinds.get(field)] += 1 if cell is None else -1
                lacks[field, "all"] += 1 if cell is None else -1
    return faults + [f"{field} is emptied by {kind} without a statement" for (field, kind), surplus in lacks.items()
                     if kind and surplus >= (5 if kind == "all" else 1) and not having(f'"{field}"', statements(warnings))]


@pytest.mark.parametrize("turn", range(20 if SOAK else 1))
@pytest.mark.parametrize("forms, lives, alike_lives", [
    pytest.param(["record"], AVRO_LIVES, [], id="records"), pytest.param(["union"], AVRO_LIVES, [], id="unions"),
    pytest.param(["record", "union"], AVRO_LIVES, ALIKE_LIVES, id="alike"), pytest.param(["protobuf"], PROTOBUF_LIVES, [], id="protobuf")])
def test_random_events_that_differ_give_different_rows(line, forms, lives, alike_lives, turn):
    seed = new_seed()
    print(f"ONCESINK_SEED={seed}")
    draw = random.Random(f"{seed} {forms} {turn}")
    types, events, faults = draw_types(draw, lives, alike_lives), [], []
    for run, size in enumerate(draw.sample([draw.randint(5, 9), draw.randint(20, 60), 1000], 3)):
        new = draw_events(draw, line.confluent, types, forms, run)
        line.send(*((None, event.data) for event in new))
        said = line.append(f"-Xbatch.max.records={size}")
        rows = line.rows()
        assert len(rows) == len(events) + len(new)
        faults += faults_of_columns(new, rows[len(events):], said)
        events += new
    faults += faults_of_equal_rows(line, events, rows)
    assert not faults, "\n".join(dict.fromkeys(faults))
    needs_raw = [row["kafka_raw"] is not None for row in rows]
    print(f"{needs_raw.count(True)} of {len(rows)} rows need kafka_raw")
    assert needs_raw.count(False) > len(rows) / 2


# ── an event's type ─────────────────────────────────────────────────────────────────────────────

DEPOSITED, WITHDRAWN = (record(name, cents="long") for name in ("bank.Deposited", "bank.Withdrawn"))
PAID, REFUNDED = (record(name, cents="int64") for name in ("Paid", "Refunded"))
CENTS = {"cents": 50}
NAMED = [("bank.Deposited", avro(DEPOSITED), CENTS), ("bank.Withdrawn", avro(WITHDRAWN), CENTS),
         *((name, avro([DEPOSITED, WITHDRAWN]), branch(name, CENTS)) for name in ("bank.Deposited", "bank.Withdrawn")),
         ("shop.Paid", protobuf(PAID), CENTS), ("shop.Refunded", protobuf(REFUNDED, PAID), CENTS),
         ("Lent", {"kind": "json", "schema": {"title": "Lent", "type": "object"}}, CENTS),
         ("urn:owed", {"kind": "json", "schema": {"$id": "urn:owed", "type": "object"}}, CENTS),
         ("#/definitions/Due", {"kind": "json", "schema": {"$ref": "#/definitions/Due", "definitions": {"Due": {"type": "object"}}}}, CENTS),
         ("Fee", {"kind": "json", "schema": {"$ref": "#/definitions/a", "definitions": {"a": {"title": "Fee", "type": "object"}}}}, CENTS),
         (None, None, None)]


def send_named(line):
    """Returns the names. The last record is a tombstone."""
    line.send(*((b"k", schema and line.confluent.encode(schema, [value])[0]) for _, schema, value in NAMED))
    return [name for name, _, _ in NAMED]


def test_a_row_names_the_type_of_its_event(line):
    names = send_named(line)
    assert line.append() == []
    assert line.rows("kafka_schema, cents, kafka_raw") == [{"kafka_schema": name, "cents": name and 50, "kafka_raw": None} for name in names]


def test_a_json_schema_without_a_name_is_named_by_its_id(line):
    for event in "paid", "refunded":
        line.write({"kind": "json", "schema": {"description": event, "type": "object"}}, CENTS)
    assert line.append() == []
    paid, refunded = map(int, line.column("kafka_schema"))
    assert paid != refunded


def test_kafka_schema_comes_with_the_first_value_that_has_a_type(line):
    line.send_json(CENTS)
    line.run("--append")
    assert "kafka_schema" not in line.rows()[0]
    line.send_json({"schema": {"type": "struct", "name": "bank.Lent", "fields": [{"field": "cents", "type": "int64"}]}, "payload": CENTS},
                   {"kafka_schema": "bank.Forged"})
    line.run("--append")
    assert line.column("kafka_schema") == [None, "bank.Lent", None]


@only_sqlite
def test_sql_gets_the_type_of_an_event(line):
    line.use_sql("CREATE TABLE IF NOT EXISTS t (kafka_offset, name);"
                 "INSERT INTO t SELECT offset, value_schema(topic, partition, offset) FROM batch;")
    names = send_named(line)
    line.run(*line.formats)
    send_named(line)
    line.run()
    assert line.column("name") == names + [None] * len(names)


@only_sqlite
@pytest.mark.parametrize("job", ["append", "table", "sql"])
def test_an_unknown_field_of_protobuf_is_kept_only_by_append(line, job):
    old, new = (protobuf(record("Ride", meters="int32", **more), bare=True) for more in ({}, {"city": "string"}))
    (line.folder / "ride.proto").write_text(old["schema"])
    if job == "sql":
        line.use_sql("CREATE TABLE IF NOT EXISTS t (meters); INSERT INTO t SELECT value ->> 'meters' FROM batch;")
    words = ["-Xvalue.format=protobuf:ride.proto", "-Xbatch.max.records=2"] + ["--append"] * (job == "append")

    def write(schema, *values):     # without the index of the message, too
        line.send(*((None, data[1:]) for data in line.confluent.encode(schema, values)))
    write(new, {"meters": 7})
    assert line.warnings(*words) == []
    write(new, *[{"meters": 8, "city": "Bergen"}] * 5)
    assert line.warnings(*words) == []
    kept = [row.get("@unknown") for row in line.ledger("SELECT * FROM t")]
    assert kept == [None] + [encoded(b"\x5a\x06Bergen") if job == "append" else None] * 5
    assert line.ledger("SELECT sum(meters) AS sum FROM t") == [{"sum": 47}]


@only_sqlite
def test_an_outdated_proto_file_loses_no_value_in_silence(line):
    """Each field has a change that Protobuf allows. The first record fits both schemas."""
    box = record("Box", a="int32")
    lives = {"a": ("int32", "int64", -5, 2**32 + 1), "b": ("uint32", "uint64", 2**32 - 1, 2**32), "c": ("sint32", "sint64", -2**31, 2**31),
             "d": ("bool", "int32", 1, 2), "e": ("int32", "uint32", 2**31 - 1, 2**31), "f": (array("int32"), array("int64"), [-1, 2], [1, 2**32]),
             "g": ("string", array("string"), ["x"], ["x", "y"]), "h": (box, array(box), [{"a": 1}], [{"a": 1}, {"a": 2}])}
    old, new = (protobuf(record("Ride", **{name: life[n] for name, life in lives.items()}), bare=True) for n in (0, 1))
    (line.folder / "ride.proto").write_text(old["schema"])
    fitting = {name: life[2] for name, life in lives.items()}
    for data in line.confluent.encode(new, [fitting, *(fitting | {name: life[3]} for name, life in lives.items())]):
        line.send((None, data[1 + 1:]))     # behind the index of the file's second message
    line.run("--append", "-Xvalue.format=protobuf:ride.proto#shop.Ride", "-Xon.bad.record=keep")
    assert line.column("kafka_offset") == [0]
    assert re.findall(r"the field '(\w)' of shop.Ride", str(line.ledger("SELECT reason FROM oncesink_set_aside ORDER BY offset")).replace("\\", "")) == list(lives)


@pytest.mark.parametrize("rules", [["--append"], []], ids=["append", "table"])
def test_unset_fields_of_protobuf_are_no_empty_columns(line, rules):
    ride = record("Ride", meters="int32", end=record("Place", city="string"), payment=["null", "string", "int32"])
    line.write(protobuf(ride), {"meters": 1, "end": {"city": "Oslo"}, "payment": "cash"}, {"payment_1": 7})
    line.run(*rules, *line.formats)
    line.write(protobuf(ride), *[{"meters": 2}] * 1200)
    assert line.warnings(*rules, *line.formats) == []


@only_sqlite
def test_a_later_format_leaves_the_written_rows(line):
    framed, = line.confluent.encode(avro(DEPOSITED), [CENTS])
    line.send((framed, framed))
    line.run("--append", "-Xvalue.format=plain")
    assert line.append("-Xkey.format=registry") == []
    assert line.rows("kafka_key, kafka_raw") == [{"kafka_key": framed, "kafka_raw": framed}]


# ── types that serve their values ───────────────────────────────────────────────────────────────

@pytest.mark.parametrize("schema, prices", [
    (avro(record("Sale", price=MONEY)), [{"$decimal": price} for price in ("9.50", "80.00", "1200.00")]),
    (protobuf(record("Sale", price="uint64")), [9, 80, 1200])], ids=["decimal", "uint64"])
def test_amounts_compare_as_numbers(line, schema, prices):
    line.write(schema, *({"price": price} for price in prices))
    assert line.append("-Xbatch.max.records=1") == []
    assert line.column("price > 100") == [False, False, True]


def test_a_few_odd_values_empty_no_column(line):
    usual = {"name": "tea", "ms": 9, "ok": True, "tags": ["a"]}
    line.send_json({"name": 7, "ms": "-", "ok": "?", "tags": 0}, *[usual] * 20, {"name": False, "ms": [], "ok": 2, "tags": "none"})
    assert statements(line.warnings("--append")) == []
    assert line.rows(", ".join(usual))[1:-1] == [usual | ({} if line.database else {"tags": '["a"]'})] * 20
    assert line.column("ms + 1")[1] == 10


def test_the_printed_statement_and_the_manual_fill_a_column_again(line):
    old, new = (avro(record("shop.Sale", price=kind)) for kind in ("int", "double"))
    line.write(old, {"price": 7})
    line.append()
    for price in 1.5, 2.5:      # each process says it
        line.write(new, {"price": price})
        statement, = statements(line.append())
    assert line.column("price") == [7, None, None]
    line.execute(statement)
    line.execute(blocks("oncesink-tables.7", "When a field's type changes")[0].split("\n\n")[0 if line.database else 1])
    line.write(new, {"price": 3.5})
    assert line.append() == []
    assert line.column("price") == [7, 1.5, 2.5, 3.5]


@only_sqlite
def test_the_manual_has_the_way_out_if_a_view_stops_the_printed_statement(line):
    for kind, price in ("int", 7), ("double", 1.5):
        line.write(avro(record("shop.Sale", price=kind)), {"price": price})
        said = line.append()
    statement, = statements(said)
    line.execute("CREATE VIEW prices AS SELECT price FROM t")
    with pytest.raises(sqlite3.OperationalError, match="error in view"):
        line.execute(statement)
    undo, = re.findall("`(ALTER TABLE t DROP COLUMN .*?)`", manual.text("oncesink-tables.7"))
    line.execute(f"DROP VIEW prices; {undo}; {statement}")
    assert line.column("price") == [7, None] and "oncesink_new" not in line.rows()[0]


def test_a_row_tells_which_strings_inside_its_json_are_bytes(line):
    """The field `note` has a column of its own, which shows its bytes."""
    abc = {"$bytes": "414243"}
    line.write(avro(record("shop.Sale", note="bytes", box=record("Box", a="string"))), {"note": abc, "box": {"a": "QUJD"}})
    assert line.append() == [] and "kafka_base64" not in line.rows()[0]
    for kind, value in ("bytes", abc), ("string", "QUJD"):
        line.write(avro(record("shop.Sale", box=record("Box", a=kind, all=array(kind)))), {"box": {"a": value, "all": [value]}})
    line.write(avro(record("shop.Sale", pay=[record("Cash", c="long"), record("Card", s="bytes")])), {"pay": branch("shop.Card", {"s": abc})})
    assert line.append() == []
    assert line.column("kafka_base64") == [None, "$.box.a, $.box.all[*]", None, "$.pay.s"]


@pytest.mark.parametrize("first, value, later", [
    pytest.param(array("bytes"), [], [(array("string"), [text]) for text in ("ABC", "QUJD", "\\x414243")], id="array_of_bytes"),
    pytest.param(array("int"), [], [(array("double"), [float(text)]) for text in ("1.5", "nan", "inf")], id="array_of_integers"),
    pytest.param(record("Box", a="int"), {"a": 1}, [("string", "QUJD"), ("bytes", {"$bytes": "414243"})], id="column_of_json")])
def test_values_stay_apart_in_a_column_for_another_type(line, first, value, later):
    """The random test draws these only with some seeds."""
    for kind, given in (first, value), *later:
        line.write(avro(record("shop.Sale", f=kind)), {"f": given})
    line.append("-Xbatch.max.records=1")
    assert len({repr(row) for row in line.rows("f, kafka_raw")}) == 1 + len(later)


@pytest.mark.parametrize("kind, exact, others", [
    ({"type": "number"}, 2**53, [2**53 + 1, 10**30 + 1]),
    ({"type": "array", "items": {"type": "number"}}, [0.1, 2**53], [[0.1, 2**53 + 1]]),
    ({"type": "string", "format": "date-time"}, "2017-01-01T00:00:00.123456000+01:00",
     ["now", "2016-12-31T23:59:60Z", "2017-01-01T00:00:00", "2017-01-01", "2017-01-01T00:00:00.0000001Z"]),
    ({"type": "string", "format": "date"}, "2017-01-01", ["today", "2017-01-01T10:00:00Z"]),
    ({"type": "string", "format": "time"}, "03:04:05.5+01:00", ["now", "allballs", "03:04:05"])],
    ids=["number", "numbers", "time", "day", "time_of_day"])
@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_a_value_that_json_schema_has_not_checked_is_kept(line, kind, exact, others):
    schema = {"kind": "json", "schema": {"title": "Sale", "type": "object", "properties": {"f": kind}}}
    line.write(schema, {"f": exact})
    assert line.append() == []
    line.write(schema, *({"f": value} for value in others))
    assert having("kafka_raw has the whole value", line.append())
    assert line.column("convert_from(kafka_raw, 'UTF8')::jsonb -> 'f'") == [None, *json.loads(json.dumps(others), parse_float=Decimal)]
    assert line.column("f")[1] is None or others[0] not in ("now", "today")


MILLIS, DAY = {"type": "long", "logicalType": "timestamp-millis"}, {"type": "int", "logicalType": "date"}


def change_type(line, first, value, later, given):
    """The later type's value goes to kafka_raw. After the printed statement it comes again, as the third row."""
    for kind, each in (first, value), (later, given):
        line.write(avro(record("shop.Sale", f=kind)), {"f": each})
        said = line.append()
    assert line.column("f")[1] is None and line.column("kafka_raw")[1] is not None
    statement, = statements(said)
    line.execute(statement)
    line.write(avro(record("shop.Sale", f=later)), {"f": given})
    line.append()


@pytest.mark.parametrize(("first", "value", "later", "given"), [
    (MILLIS, 1798155900000, "long", 12), ("long", 7, MILLIS, 1798155900000), (DAY, 20811, MILLIS, 1798155900000),
    (MILLIS, 1798155900000, "string", "now"), (MILLIS, 1798155900000, "string", "01/02/2026"),
    ({"type": "string", "logicalType": "uuid"}, "0190c1de-7a3b-4c5d-8e9f-a1b2c3d4e5f6", "string", "order-7")],
    ids=["number_as_time", "time_as_number", "time_as_day", "now", "local_day", "no_uuid"])
def test_a_column_gives_no_value_another_meaning(line, first, value, later, given):
    if not line.database and first != "long":
        pytest.skip("SQLite has these as texts")
    change_type(line, first, value, later, given)
    assert str(line.column("f")[2]).startswith("2026-12-24" if later is MILLIS else str(given))


@pytest.mark.parametrize(("first", "value", "later", "given", "shown"), [
    ("bytes", {"$bytes": "31"}, MONEY, {"$decimal": "0.49"}, "0.49"), ("bytes", {"$bytes": "31"}, DAY, 20811, "2026-12-24"),
    ("bytes", {"$bytes": "31"}, "int", 1, "1"), ("bytes", {"$bytes": "31"}, record("Box", a="int"), {"a": 1}, '"a"'),
    (array("bytes"), [{"$bytes": "31"}], array("int"), [1], "1"),
    (array("bytes"), [{"$bytes": "31"}], array(["bytes", "int"]), [branch("int", 1)], "1")],
    ids=["decimal", "day", "integer", "record", "integers", "unions"])
def test_a_column_of_bytes_takes_no_other_type(line, first, value, later, given, shown):
    if not line.database and first != "bytes":
        pytest.skip("SQLite has arrays as texts")
    change_type(line, first, value, later, given)
    assert shown in line.column("CAST(f AS text)")[2] and not isinstance(line.column("f")[2], bytes)
    assert first != "bytes" or line.column("CAST(f AS text)")[0] == "1"


def test_a_column_of_bytes_takes_no_number_of_a_union(line):
    line.write(avro(record("shop.Sale", f="bytes")), {"f": {"$bytes": "31"}})
    line.append()
    line.write(avro(record("shop.Sale", f=["bytes", "int"])), {"f": branch("int", 7)})
    assert any("f: the column can't keep a value" in warning for warning in line.append())
    assert line.column("f")[1] is None and line.column("kafka_raw")[1] is not None


def test_a_delete_leaves_the_source_s_own_columns_empty(line):
    table = Table(("id",), source=TEXT, ts_ms=TEXT)
    line.send_events(table.event(2, "web", "4"))
    line.run("--append")
    line.send_events(table.event(2, "web", "4", op="d"))
    assert line.warnings("--append") == []
    assert line.rows("op, id, source, ts_ms")[1] == {"op": "d", "id": 2, "source": None, "ts_ms": None}


def test_a_delete_s_key_gets_no_type_that_the_inserts_lack(line):
    key = json.dumps({"schema": {"type": "struct", "fields": [{"field": "day", "type": "int32", "name": "io.debezium.time.Date"}]},
                      "payload": {"day": 19723}})
    row, source = {"day": 19723}, {"connector": "postgresql"}
    line.send_events((key, json.dumps({"before": None, "after": row, "source": source, "op": "c"})),
                     (key, json.dumps({"before": row, "after": None, "source": source, "op": "d"})))
    line.run("--append")
    assert line.rows("op, day") == [{"op": op, "day": 19723} for op in "cd"]


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_comments_on_the_columns_change_no_row(line):
    table = Table(name=TEXT)
    line.send_events(*(table.event(1, "Ada", op=op) for op in "cd"))
    line.run("--append")
    line.execute("".join(f"COMMENT ON COLUMN t.{column} IS 'See the catalogue';" for column in line.rows()[0]))
    line.send_events(*(table.event(2, "Bo", op=op) for op in "cd"))
    line.run("--append")
    assert line.column("id") == [1, 1, 2, 2]


def test_with_an_exclusion_a_column_is_widened_too(line):
    for kind, price in ("int", 7), ("double", 1.5):
        line.write(avro(record("shop.Sale", price=kind, card="string")), {"price": price, "card": "made-up"})
        line.append("-Xoutput.alter.columns=true", "-Xoutput.table.exclude=card")
    assert line.column("price") == [7, 1.5]


def test_a_field_that_hides_the_op_is_warned_of(line):
    event = {"before": None, "after": {"id": 2, "op": "d"}, "source": {"connector": "postgresql"}, "op": "c"}
    line.send_events(('{"id":2}', json.dumps(event)))
    assert any("hides the event's op" in each for each in line.warnings("--append"))


def test_a_column_of_integers_is_widened_by_a_setting(line):
    for kind, price in ("int", 7), ("double", 1.5):
        line.write(avro(record("shop.Sale", price=kind)), {"price": price})
        assert statements(line.append("-Xoutput.alter.columns=true")) == []
    assert line.column("price") == [7, 1.5]


def test_five_values_without_a_schema_bring_the_statement(line):
    line.send_json({"code": 1})
    line.run("--append")
    line.send_json(*[{"code": "A"}] * 5)
    for statement in statements(line.warnings("--append")):     # SQLite's column takes any value
        line.execute(statement)
    line.send_json({"code": "B"})
    assert line.warnings("--append") == []
    assert line.column("code")[-1] == "B"


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_the_five_values_count_though_other_columns_are_added(line):
    line.send_json({"code": 1}, *[value for n in range(5) for value in ({"code": "A"}, {f"other{n}": 1})])
    assert having('"code" TYPE text', statements(line.warnings("--append", "-Xbatch.max.records=1")))


# ── change events ───────────────────────────────────────────────────────────────────────────────

@pytest.mark.parametrize("key, ops, kept", [(("id",), "cud", None), (("id",), "dc", None), ((), "dc", "Bo")],
                         ids=["last", "first", "without_key"])
def test_a_delete_has_its_id(line, key, ops, kept):
    events = [Table(key, name=TEXT).event(2, "Bo", op=op) for op in ops]
    line.send_events(*events, (events[0][0], None))
    assert line.warnings("--append", "-Xbatch.max.records=1") == []
    assert line.rows("op, id, name") == [{"op": op, "id": 2, "name": kept if op == "d" else "Bo"} for op in ops] + [
        {"op": None, "id": None, "name": None}]


@pytest.mark.parametrize("setting", ["exclude=card", "include=id,name"])
def test_change_events_become_rows_without_an_excluded_field(line, setting):
    tables = [Table(key, name=TEXT, card=TEXT) for key in (("id",), ())]
    line.send_events(*(table.event(2, "Bo", "made-up-4711", op=op) for table in tables for op in "cud"))
    log = line.run("--append", f"-Xoutput.table.{setting}")
    assert [tuple(row.values()) for row in line.rows("op, id, name, kafka_raw")] == [
        (op, 2, None if n == 2 else "Bo", None) for n, op in enumerate("cudcud")]
    stored = [log.encode(), *(file.read_bytes() for file in line.folder.iterdir())]
    stored += [json.dumps(line.database.texts()).encode()] if line.database else []
    assert not any(secret in each for each in stored for secret in (b"made-up-4711", b"made-up-4711".hex().encode()))


def test_a_delete_does_not_bring_an_excluded_field_of_its_key(line):
    line.send_events(Table(("id", "mail"), mail=TEXT).event(2, "bo@example.org", op="d"))
    assert "mail, which is in the keys" in line.run("--append", "-Xoutput.table.exclude=mail", code=77)


# ── headers ─────────────────────────────────────────────────────────────────────────────────────

HEADERS = [("ce_type", b"Paid"), ("tag", b"a"), ("trace", b"\0\1"), ("tag", b"b"), ("empty", None)]


@pytest.mark.parametrize("rules", [["--append"], ["-Xoutput.table.key=key"]], ids=["append", "upsert"])
def test_headers_are_stored_as_the_manual_shows(line, rules):
    """The first run creates the table without them."""
    for n, setting in enumerate(["ignore", "store"]):
        line.send((b'{"id":%d}' % n, b'{"id":%d}' % n, *HEADERS), *[(b'{"id":2}', b'{"id":2}')] * n)
        assert line.warnings(*rules, f"-Xoutput.table.headers={setting}") == []
    cells = (line.database.rows if line.database else line.ledger)("SELECT kafka_headers, kafka_headers ->> 'ce_type' AS type FROM t ORDER BY id")
    cells = cells if line.database else [(text and json.loads(text), kind) for text, kind in map(dict.values, cells)]
    assert cells == [(None, None), (json.loads(blocks("oncesink-tables.7", "Headers")[0]), "Paid"), (None, None)]


def test_headers_are_left_out_with_one_warning(line):
    line.send((None, b'{"a":1}', ("oncesink", b"1")))
    assert line.warnings("--append") == []
    line.send(*[(None, b'{"a":1}', ("token", b"made-up-4711"))] * 3)
    warning, = line.warnings("--append", "-Xbatch.max.records=1")
    assert "token" in warning and "output.table.headers = store" in warning and "made-up" not in warning
    assert "kafka_headers" not in line.rows()[0]


# ── tables of earlier releases ──────────────────────────────────────────────────────────────────

# The columns that release 0.7 has created, in SQLite and in PostgreSQL.
OLD_COLUMNS = {"kafka_topic": ("TEXT", "text"), "kafka_partition": ("INTEGER", "integer"), "kafka_offset": ("INTEGER", "bigint"),
               "kafka_timestamp": ("INTEGER", "bigint"), "kafka_key": ("ANY", "bytea"), "kafka_raw": ("ANY", "bytea"),
               "id": ("INTEGER", "integer"), "ratio": ("ANY", "real"), "note": ("TEXT", "text")}
STEPS_OF_0_8 = sorted((pathlib.Path(__file__).resolve().parents[3] / "schema").glob("0*.sql"))[:28]


def create_old_table(line, has_comment=False, **more):
    """The table and its ledger. `has_comment`: the comment that release 0.8 gave its own tables."""
    columns = {name: kinds[bool(line.database)] for name, kinds in OLD_COLUMNS.items()} | more
    declared = ", ".join(f'"{name}" {kind}' for name, kind in columns.items())
    cached = {"name": "t", "database": True, "columns": [{"name": name, "type": kind} for name, kind in columns.items()], "keys": []}
    with contextlib.closing(sqlite3.connect(line.folder / f"{line.name}.db", isolation_level=None)) as ledger:
        ledger.executescript("PRAGMA synchronous = OFF;" + "".join(step.read_text() for step in STEPS_OF_0_8))
        ledger.execute("INSERT INTO oncesink_ledger (id, uuid, job, created_wall_ms) VALUES (1, ?, ?, 1)", [uuid.uuid4().hex, line.name])
        ledger.execute("INSERT INTO oncesink_setting VALUES ('output.table.rules', 'append'), ('value.format', 'registry')")
        if line.database:
            ledger.execute("INSERT INTO oncesink_schema VALUES ('postgresql', 't', ?, 1)",
                           [json.dumps(cached | ({"of_0_8": True} if has_comment else {}), separators=(",", ":"))])
        ledger.executescript("PRAGMA application_id = 0x4f4e4345; PRAGMA user_version = 28")
    comment = "/* oncesink: rules of 0.8 */" if has_comment else ""
    line.execute(f'CREATE TABLE "t" ({declared}{comment}){"" if line.database else " STRICT"}')


def test_a_table_of_0_7_goes_on_with_types_and_the_ids_of_deletes(line):
    create_old_table(line)
    line.write(avro(record("a.Made", id="int", note="string")), {"id": 1, "note": "x"})
    line.append()
    line.send_events(*(Table(note=TEXT).event(3, "y", op=op) for op in "cd"))
    line.run("--append")
    assert [tuple(row.values()) for row in line.rows("id, note, op")] == [(1, "x", None), (3, "y", "c"), (3, None, "d")]
    assert line.column("kafka_schema")[0] == "a.Made"


WITH_OWN_SCHEMA = avro(record("a.Made", id="int", kafka_schema="string")), {"id": 1, "kafka_schema": "mine"}


def test_a_table_of_0_7_keeps_its_field_kafka_schema(line):
    create_old_table(line, kafka_schema="text")
    line.write(avro(record("a.Made", id="int")), {"id": 0})
    line.write(*WITH_OWN_SCHEMA)
    line.append()
    assert line.column("kafka_schema") == [None, "mine"]


def test_a_table_of_0_7_keeps_the_bytes_of_a_union_as_base64(line):
    create_old_table(line, raw="text")
    line.write(avro([record("a.Made", id="int", raw="bytes"), record("a.Sold", id="int")]),
               branch("a.Made", {"id": 1, "raw": {"$bytes": b"abcd".hex()}}))
    line.append()
    assert line.column("raw") == ["YWJjZA=="]


def test_a_column_kafka_schema_that_takes_no_name_is_an_ordinary_one(line):
    create_old_table(line, has_comment=True, kafka_schema="integer")
    line.write(avro(record("a.Made", id="int", kafka_schema="int")), {"id": 1, "kafka_schema": 7})
    line.append()
    assert line.column("kafka_schema") == [7]


def test_a_table_of_0_8_keeps_a_field_kafka_schema_in_kafka_raw(line):
    create_old_table(line, has_comment=True, kafka_schema="text")
    line.write(*WITH_OWN_SCHEMA)
    assert having("isn't for a field", line.append())
    assert line.column("kafka_schema") == ["a.Made"] and line.column("kafka_raw") != [None]


def test_a_new_column_kafka_schema_lets_a_table_tell_the_types(line):
    made, sold = (avro(record(name, id="int", ratio="float", note="string")) for name in ("a.Made", "a.Sold"))
    value = {"id": 1, "ratio": 0.5, "note": "x"}
    create_old_table(line)
    line.flags.append("-Xoutput.create.columns=false")
    line.write(made, value, value)
    assert line.append() == []
    line.write(sold, value, value, value)
    assert line.append() == [] and "kafka_schema" not in line.rows()[0]
    line.execute("ALTER TABLE t ADD COLUMN kafka_schema text")
    line.write(made, value)
    line.write(sold, value)
    assert line.append() == []
    assert line.column("kafka_schema") == [None] * 5 + ["a.Made", "a.Sold"]
