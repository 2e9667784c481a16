"""--append makes one row of each record. The reader here knows only the manual's rule, in
oncesink-tables(7), "Reading a record back". ONCESINK_SEED=N repeats a random run."""

import json
import random
import re
import signal
from decimal import Decimal

import pytest

from full import SOAK
from registry import Registry
from seed import new_seed
from table_line import Line

PARTS = ("kafka_topic", "kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_key", "kafka_raw", "kafka_schema")


def parse(text):
    """Numbers keep all digits, and differ from booleans. An object keeps members of one name."""
    def number(digits):
        return "number", Decimal(digits)
    return json.loads(text, parse_int=number, parse_float=number,
                      object_pairs_hook=lambda pairs: ("object", sorted(pairs, key=lambda pair: pair[0])))


class AppendedLine(Line):
    def rows(self):
        order = "ORDER BY kafka_partition, kafka_offset"
        if self.database:
            return [dict(parse(line)[1]) for line in self.database.run(f"SELECT to_jsonb(t.*) FROM t {order}").split("\n")[:-1]]
        return self.ledger(f"SELECT * FROM t {order}")

    def bytes_of(self, cell):
        if not isinstance(cell, str):
            return cell
        return bytes.fromhex(cell[2:]) if self.database else cell.encode()

    def field_of(self, cell):
        if self.database:
            return cell
        if isinstance(cell, str):
            return parse(cell) if cell[:1] + cell[-1:] in ("{}", "[]") else cell
        return parse(repr(cell))

    def read_back(self):
        """Compares all rows with the records. Returns for each row whether it has needed kafka_raw."""
        rows = self.rows()
        for row, (key, value) in zip(rows, self.sent[0] + self.sent[1], strict=True):
            assert self.bytes_of(row["kafka_key"]) == key
            if row["kafka_raw"] is not None:
                assert self.bytes_of(row["kafka_raw"]) == value
            elif fields := sorted((name, self.field_of(cell)) for name, cell in row.items() if name not in PARTS and cell is not None):
                text = value.decode("utf-8-sig", errors="surrogateescape")       # a null field may have any name
                assert fields == [(name, field) for name, field in parse(text)[1] if field is not None]
            else:
                assert value is None
        return [row["kafka_raw"] is not None for row in rows]


@pytest.fixture(params=["sqlite", "postgres"])
def line(request, kafka, topics, name, tmp_path):
    return AppendedLine(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))


ODD_NAMES = [b"", b" ", b"N0", b"a.b", b'q\\"\'', b"b\\\\s", b"%s", b"$1", b"?", b"line\\n", "größe".encode(), b"n0\\u0000", b"\xff",
             b"\\ud800", b"x" * 63, b"x" * 64, b"x" * 65, "é".encode() * 40, b"select", b"xmin", b"rowid", b"oid", b"t", b"op",
             b"after", b"schema", b"payload", b"__deleted", b"kafka_raw", b"KAFKA_KEY", b"kafka_offset", b"kafka_value",
             b"kafka_deleted", b"kafka_schema", b"kafka_headers"]
ODD_FIELDS = [b"null", b"-0", b"1.0", b"1E2", b"1e400", b"1e-400", b"5e-324", b"1e999999", b"0e999999", b"9223372036854775807",
              b"9223372036854775808", b"-9223372036854775809", b"9007199254740993.0", b"0.10000000000000001", b"7" * 2000,
              b"0." + b"3" * 30, b'""', b'"007"', b'"true"', b'"NaN"', b'"[1]"', b'"{x}"', b'"\\\\N"', b'"\\t\\r\\n\\\\."',
              b'"a\\u0000b"', b'"\xc3("', b'"\\udc00"', b'"\\ud83d\\ude00"', b'"__debezium_unavailable_value"', b"[]", b"{}",
              b'{"a":1,"a":2}', b'{"\\u0000":1}', b"[" * 150 + b"]" * 150]
ODD_VALUES = [None, b"", b"{}", b"null", b"7", b'"text"', b"[{}]", b"1,Oslo,2.5", b'{"n0":1', b'{"n0":1}\n{"n0":2}', b'{"n0":1}\0x',
              b'\xef\xbb\xbf{"n0":1}', b'{"n0":NaN}', b"\\x41", b"QUJD", b'{"schema":null,"payload":null}',
              b'{"schema":{"type":"struct","fields":[{"field":"n0","type":"int16"}]},"payload":{"n0":1}}',
              b'{"op":"u","before":{"n0":1},"after":{"n0":2}}', b'{"op":"d","before":{"n0":1},"after":null}',
              b'{"op":"t","before":null,"after":null}']


def draw_field(draw, kind):
    if draw.random() < 0.15:
        return draw.choice(ODD_FIELDS)
    if draw.random() < 0.05:
        kind = draw.choice("nsbo")
    if kind == "o":
        return draw.choice([b"[%s,null]", b'{"z":1,"a":%s}']) % draw_field(draw, draw.choice("nsbo"))
    return json.dumps(draw.choice({"n": [draw.randrange(100), draw.getrandbits(63), draw.random() * 10 ** draw.randint(-30, 30)],
                                   "s": ["tea", "Köln", "12"], "b": [True, False]}[kind])).encode()


def draw_record(draw, names):
    """Fields of one name mostly have one type. A larger `names` brings new fields."""
    key = draw.choice([None, b"", b"007", b"QUJD", b'{"user": 7}', b"\0\0\0\0\7", draw.randbytes(8)])
    if draw.random() < 0.15:
        return key, draw.choice([*ODD_VALUES, b"\1" + draw.randbytes(20)])
    fields = [b'"%s":%s' % (draw.choice(ODD_NAMES) if draw.random() < 0.1 else f"{kind}{draw.randrange(names)}".encode(),
                            draw_field(draw, kind)) for kind in draw.choices("nsbo", k=draw.randint(1, 3))]
    return key, b"{%s}" % b",".join(fields)


def test_random_records_are_read_back_after_kills(line):
    seed = new_seed()
    print(f"ONCESINK_SEED={seed}")
    draw = random.Random(seed)
    places = ["stage-before-commit", "stage-after-commit", "settle-before-commit"]
    places += ["database-after-rows", "database-after-commit"] if line.database else []
    for run in range(20 if SOAK else 4):
        for partition in 0, 1:
            line.send(*(draw_record(draw, 2 + run) for _ in range(400)), partition=partition)
        line.run("--append", f"-Xbatch.max.records={draw.choice([2, 7, 50, 200])}", code=-signal.SIGKILL,
                 ONCESINK_FAILPOINT=f"{draw.choice(places)}:kill@{draw.randint(1, 3)}")
    line.run("--append")
    needs_raw = line.read_back()
    print(f"{needs_raw.count(True)} of {len(needs_raw)} rows need kafka_raw")
    assert needs_raw.count(False) > len(needs_raw) / 5


def test_usual_records_need_only_their_columns(line):
    line.send((b'{"user":7}', b'{"price":12,"name":"tea"}'), (b'{"user":7}', None),
              (b"k", b'{"price":0.30000000000000004,"name":"[a] b","late":{"a":[1]},"ok":true,"never":null}'))
    assert "warning: t" not in line.run("--append", "-Xbatch.max.records=1")
    line.send((None, b'{"price":1e999999}'))
    assert "price: the column can't keep a value as it is" in line.run("--append")
    assert line.read_back() == [False, False, not line.database, True]


def test_a_null_field_needs_no_valid_name(line):
    line.send((None, b'{"\\ud800":null,"a":1}'), (None, b'{"\xff":null,"a":1}'), (None, b'{"\xff":2,"a":1}'))
    line.run("--append")
    assert line.read_back()[1:] == [False, True]


def test_a_record_may_be_wider_than_a_row(line):
    line.send((None, json.dumps({f"f{n}": "x" * 20 for n in range(2100)}).encode()))
    line.run("--append")
    assert line.read_back() == [True]


def test_excluded_fields_stay_out_of_kafka_raw_and_a_retry_gets_them(line):
    line.send((None, b'{"a":"x"}'), (None, b"pin=1"), (None, b'[{"pin":1}]'))
    line.run("--append", "-Xoutput.table.exclude=pin")
    assert [row["kafka_raw"] for row in line.rows()] == [None]
    line.call("oncesink-recover", "retry", "--append", "--yes", "-Xoutput.table.exclude=")
    line.run("--append", "-Xoutput.table.exclude=")
    assert line.read_back() == [False, True, True]


def test_a_table_gets_the_rules_later_but_does_not_lose_them_by_mistake(line):
    line.send((None, b'{"a":1,"s":"x","kafka_raw":"a field"}'))
    line.run()
    line.execute(re.findall("ALTER TABLE .*;", line.run("--append", code=78))[0])
    line.execute("DELETE FROM t")
    line.sent[0].clear()
    assert "needs the columns" in line.run("--append", "-Xoutput.create.columns=false", code=78)
    line.send((b"\xff", b'{"a":1.5}'), (None, b'{"s":1}'), (None, b'{"a":2,"s":"y"}'))
    line.run("--append")
    assert line.read_back() == [bool(line.database), True, False]
    assert "with --append" in line.run(code=78)


def test_a_key_of_fields_is_refused(line):
    line.send((b'{"id":1}', b'{"id":1}'))
    assert "can't go with" in line.run("--append", "-Xoutput.table.key=key", code=78)
    line.run("-Xoutput.table.key=key")
    assert "unique key with the column id" in line.run("--append", code=78)
    line.run()


def test_avro_stops_the_job_until_its_format_is_set(line):
    with Registry() as registry:
        schema = registry.register("a", {"type": "record", "name": "r", "fields": [
            {"name": "n", "type": "int"}, {"name": "s", "type": "string"}]})
        line.send(*((b"k", b"\0" + schema.to_bytes(4, "big") + b"\x0e\x02" + letter) for letter in (b"a", b"\0")))
        assert "value.format = registry" in line.run("--append", code=77)
        line.run("--append", "-Xvalue.format=registry", f"-Xschema.registry.url={registry.url}")
    line.sent[0] = [(b"k", b'{"n":7,"s":"a"}'), (b"k", b'{"n":7,"s":"\\u0000"}')]
    assert line.read_back() == [False, True]


def test_bytes_are_stored_if_the_format_says_so(line):
    line.send((None, bytes(8)))
    line.run("--append", "-Xvalue.format=plain")
    assert line.read_back() == [True]


def test_try_shows_the_rows(line):
    shown = line.call("oncesinkd", "--append", "--try", text='{"key":"k","payload":"GET /"}\n')
    assert (b"GET /".hex() if line.database else '"kafka_raw":"GET /"') in shown


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_a_shared_job_is_checked_and_appends(line):
    line.send((b"\0", b"text"), (None, b'{"a":1}'))
    assert '"kafka_raw" bytea, "a" numeric' in line.call("oncesinkd", "--append", "--check=brokers")
    line.run("--append", "-Xgroup.share=true", "-Xdelivery.mode=transactional")
    assert line.read_back() == [True, False]


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_narrow_columns_lose_nothing(line):
    line.execute("CREATE TABLE t (i smallint, d numeric(3,1), r real, v varchar(2), kafka_partition int, kafka_offset bigint, "
                 "PRIMARY KEY (kafka_partition, kafka_offset))")
    misfits = [b'"i":40000', b'"i":"1"', b'"d":1.25', b'"d":99.99', b'"r":1e39', b'"r":16777217', b'"v":"abc"']
    line.send(*((None, b"{%s}" % fields) for fields in ['"i":7.0,"d":99.9,"r":0.1,"v":"äö"'.encode(), *misfits]))
    line.run("--append")
    assert line.read_back() == [False] + [True] * len(misfits)


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_types_that_json_lacks_lose_nothing(line):
    line.execute("CREATE TABLE t (a int, at timestamptz, u uuid, l numeric(3,1)[], c char(3), m money)")
    fields = [b'"at":"now"', b'"at":1798119900123', b'"u":"%s"' % (b"A" * 32), b'"l":[1.25]', b'"c":"a"', b'"m":1.234']
    line.send(*((None, b"{%s}" % field) for field in [b'"a":1,"at":null', *fields]))
    line.run("--append")
    assert line.read_back() == [False] + [True] * len(fields)


@pytest.mark.parametrize("line", ["sqlite"], indirect=True)
def test_without_append_one_string_leaves_numbers_numbers(line):
    line.send((None, b'{"ms":"-"}'), (None, b'{"ms":9}'))
    line.run()
    assert line.ledger("SELECT ms FROM t") == [{"ms": "-"}, {"ms": 9}]
