"""oncesink-tables(7), "Excluded fields": a marker in excluded values is found nowhere."""

import base64
import json
import re
import socket
import urllib.request

import pytest

from events import INT, TEXT, Table, compact
from recover import follow, recover
from shared_sql import POD

MARKER, NUMBER = "4417marker0093", 4417009312345678
COLUMNS = "id int PRIMARY KEY, cents int CONSTRAINT paid CHECK (cents > 0), buyer text"
LISTS = {"exclude": "card, $.buyer.cards[*].no", "include": "cents"}
PAGES = ["", "data.json", "minutes.json", "metrics"]
MARK = "\ufeff"     # a byte order mark
BOTH = pytest.mark.parametrize("where", ["ledger", "alone"])


def spellings(data):
    """As it is, in hex, and in base64 after 0, 1 or 2 other bytes."""
    return [data, data.hex().encode(), *(base64.b64encode(bytes(shift) + data)[4:-4] for shift in range(3))]


SPELLINGS = [*spellings(MARKER.encode()), *spellings(str(NUMBER).encode())]


def row(number, cents):
    return {"id": number, "cents": cents, "card": MARKER, "buyer": {"cards": [{"no": MARKER}]}}


def event(number, cents):
    return {"op": "u", "before": row(number, 1), "after": row(number, cents)}


def forms(number, cents):
    """Records of the next seven keys, each with its row in another form."""
    in_string = json.dumps(row(0, 0)["buyer"])
    values = [row(number, cents), event(number + 1, cents), {"schema": None, "payload": event(number + 2, cents)},
              MARK + json.dumps(row(number + 3, cents)), row(number + 4, cents) | {"buyer": in_string},
              row(number + 5, cents) | {"buyer": MARK + in_string},
              event(number + 6, cents) | {"after": MARK + json.dumps(row(number + 6, cents))}]
    return [(str(number + index), value) for index, value in enumerate(values)]


UNREADABLE = [("90", json.dumps(row(90, 1))[:-1]), ("91", [row(91, 1)]), ("92", row(92, 1) | {"buyer": '{"cards":[{"no":"' + MARKER})]


class Job:
    """Fills the table t from the topic NAME-t. `where`: "ledger"; or PostgreSQL, "alone" or "shared"."""

    def __init__(self, new_case, database, where, columns=COLUMNS, tables=("t",), **settings):
        self.database = None if where == "ledger" else database
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        sql = "".join(f"CREATE TABLE {table} ({columns}){'' if self.database else ' STRICT'};" for table in tables if columns)
        if self.database:
            database.run(sql)
        self.case = new_case(dict.fromkeys(tables, 1), sql=None if self.database else sql, **{
            "output.table": "{1}", "output.table.match": ".*-([^-]*)", "output.table.key": "key", "on.bad.record": "set-aside",
            "output.create.topics": "true", "log.level": "debug", "http.listen": self.address, "recovery.settle.ms": 200,
            **(POD if where == "shared" else {}), **({"output.database": database.address} if self.database else {}), **settings})
        self.case.topics("create_topics", topics={f"{self.case.name}-error": {"partitions": 1}})
        self.service, self.rows = self.case.service, (self.database or self.case).rows
        self.await_rows = (self.database or self.case).await_rows

    def feed(self, *records):
        self.case.feed(*records, topic="t")

    def retry(self):
        assert recover("retry", self.service.file, "--yes").code == 0
        self.case.until_end()

    def places(self):
        """The log of all runs is beside the ledger. The ledger has the events, and a WAL until the job ends in order."""
        self.service.close_ledger()
        for file in self.service.folder.iterdir():
            yield file.name, file.read_bytes()
        topic = f"{self.case.name}-error"
        ends = {number: each["high"] for number, each in self.case.topics("ends", topics=[topic])[topic].items()}
        yield "dead letters", json.dumps(self.case.topics("fetch", isolation="read_uncommitted", to={topic: ends})).encode()
        for page in PAGES if self.service.running() else []:
            with urllib.request.urlopen(f"http://{self.address}/{page}", timeout=30) as answer:
                yield f"/{page}", answer.read()
        for name, rows in self.database.texts().items() if self.database else []:
            yield name, json.dumps(rows).encode()

    def leaks(self):
        return {name for name, content in self.places() if any(each in content for each in SPELLINGS)}


@BOTH
def test_without_an_exclusion_the_search_finds_the_marker(new_case, database, where):
    job = Job(new_case, database, where, columns=COLUMNS + ", card text")
    job.feed(("1", row(1, -1)), ("2", row(2, 5)))
    job.service.start()
    job.await_rows("SELECT id FROM t", [(2,)])
    job.service.kill()
    assert "ledger.db-wal" in job.leaks()
    job.case.until_end()
    assert job.leaks() >= {"ledger.db", "dead letters", *(["public.t"] if job.database else [])}


@pytest.mark.parametrize(("where", "kind"), [("ledger", "exclude"), ("ledger", "include"), ("alone", "exclude"), ("alone", "include"),
                                             ("shared", "exclude")])
def test_an_excluded_value_is_nowhere_after_bad_records_and_a_retry(new_case, database, where, kind):
    job = Job(new_case, database, where, **{f"output.table.{kind}": LISTS[kind]})
    job.feed(*forms(10, "five"), *forms(20, -1), *UNREADABLE[:2 if kind == "include" else 3], *forms(30, 5),
             (MARK + json.dumps({"id": 93, "buyer": row(0, 0)["buyer"]})[:-1], row(93, 1)))
    job.service.start()
    job.await_rows("SELECT id FROM t ORDER BY id", [(number,) for number in range(30, 37)])
    assert job.leaks() == set()
    job.service.stop()
    job.case.until_end()
    letters = len(job.case.read("error"))
    assert job.leaks() == set() and letters == (17 if kind == "include" else 18)

    logged = len(job.service.log_path.read_text())
    assert recover("retry", job.service.file, "--yes").code == 0
    assert job.service.run("--until-end", failpoint="database-before-commit:kill" if job.database else "stage-after-commit:kill") == -9
    assert job.leaks() == set()
    job.case.until_end()
    assert job.leaks() == set() and "set aside" in job.service.log_path.read_text()[logged:]
    assert len(job.case.read("error")) == letters * (1 if where == "shared" else 2)


@BOTH
def test_an_excluded_value_is_nowhere_while_its_topic_is_paused_and_after_a_skip(new_case, database, where):
    job = Job(new_case, database, where, tables=("t", "other"), **{"output.table.exclude": LISTS["exclude"], "on.bad.record": "stop"})
    for record in ("1", event(1, -1)), UNREADABLE[0]:
        job.feed(record)
        job.service.start()
        job.service.await_log("is paused, and the others go on")
        assert job.leaks() == set()
        job.service.stop()
        assert MARKER not in follow(job.service, "skip").text
        job.case.until_end()
    assert job.leaks() == set() and len(job.case.read("error")) == 2
    assert job.case.rows("SELECT count(*) FROM events WHERE kind = 'refusal'") == [(2,)]


@BOTH
def test_an_excluded_value_is_in_no_created_or_appended_column(new_case, database, where):
    job = Job(new_case, database, where, columns=None, **{
        "output.table.exclude": LISTS["exclude"], "output.table.rules": "append", "output.table.key": "auto",
        "output.create.tables": "true", "output.create.columns": "true"})
    job.feed(*forms(10, 5)[:4], *UNREADABLE)
    job.case.until_end()
    job.retry()
    assert job.leaks() == set() and job.rows("SELECT id FROM t ORDER BY id") == [(10,), (11,), (12,), (13,)]


@BOTH
def test_an_appended_value_that_misses_its_column_is_in_kafka_raw_without_the_excluded_fields(new_case, database, where):
    job = Job(new_case, database, where, columns=None, **{
        "output.table.exclude": LISTS["exclude"], "output.table.rules": "append", "output.table.key": "auto",
        "output.create.tables": "true", "output.create.columns": "true"})
    for number, cents in enumerate(["five", 1776 if job.database else "[draft]"]):
        job.feed((str(number), row(number, cents)))
        job.case.until_end()
    raw = "convert_from(kafka_raw, 'UTF8')" if job.database else "kafka_raw"
    assert [json.loads(each) for each, in job.rows(f"SELECT {raw} FROM t WHERE id = 1")] == [
        {"id": 1, "cents": cents, "buyer": {"cards": [{}]}}]
    assert job.leaks() == set()


@BOTH
def test_a_path_leads_into_json_however_often_it_is_encoded(new_case, database, where):
    job = Job(new_case, database, where, **{"output.table.exclude": LISTS["exclude"]})
    whole, rest, buyers = row(0, 0)["buyer"], {"cards": [{}]}, []
    for number in range(4):
        whole, rest = compact(whole), compact(rest)
        buyers.append((rest,))
        job.feed((str(number), row(number, 5) | {"buyer": whole}), ("9", row(9, "five") | {"buyer": whole}))
    buyers.append((compact(compact({"cards": [{}]})),))
    job.feed(("4", row(4, 5) | {"buyer": compact(compact(row(0, 0)["buyer"])).replace('\\"', "\\u0022")}),
             ("9", {"cents": "five", "__note": compact(row(0, 0)) + "\0"}))
    quotations = ['"{name}" is missing', '"Ada"', '"Bob" wrote {\\"hi\\"}']
    job.feed(*((str(5 + index), row(5 + index, 5) | {"buyer": each}) for index, each in enumerate(quotations)))
    job.feed(*(("8", row(8, 5) | {"buyer": each}) for each in (whole[:-1], whole + "x", "{}\0" + compact(row(0, 0)["buyer"]))))
    job.case.until_end()
    assert job.rows("SELECT buyer FROM t ORDER BY id") == buyers + [(each,) for each in quotations]
    assert job.leaks() == set() and len(job.case.read("error")) == 8


def test_a_new_entry_holds_for_a_retry_that_is_staged(new_case, database):
    job = Job(new_case, database, "alone", columns=COLUMNS + ", card text")
    job.feed(("1", row(1, -1)), ("2", row(2, -2)))
    job.case.until_end()
    database.run("ALTER TABLE t DROP CONSTRAINT paid")
    assert recover("retry", job.service.file, "--yes").code == 0
    assert job.service.run("--until-end", failpoint="database-before-commit:kill") == -9
    job.service.settings["output.table.exclude"] = LISTS["exclude"]
    job.case.until_end()
    assert job.rows("SELECT id, cents FROM t ORDER BY id") == [(1, -1), (2, -2)] and "public.t" not in job.leaks()
    assert job.case.rows("SELECT count(*) FROM set_aside_records") == [(0,)]


def test_a_dead_letter_lacks_the_default_of_an_excluded_field(new_case):
    job = Job(new_case, None, "ledger", **{"output.table.exclude": LISTS["exclude"]})
    table = Table(cents=TEXT | {"default": "kept"}, card=TEXT | {"default": MARKER},
                  buyer=TEXT | {"default": json.dumps(row(0, 0)["buyer"])})
    job.feed(table.event(1, "five", MARKER, None))
    job.case.until_end()
    assert job.leaks() == set() and re.findall('"default":"(.*?)"', job.case.read("error")[0][1]) == ["kept"] * 2


def test_a_dead_letter_lacks_the_source_s_statement_and_a_key_that_equals_a_nested_value(new_case):
    job = Job(new_case, None, "ledger", **{"output.table.exclude": LISTS["exclude"]})
    job.feed(("1", event(1, "five") | {"source": {"connector": "mysql", "query": f"UPDATE t SET card = '{MARKER}'"}}),
             *((key, {"cents": "five", "buyer": row(0, 0)["buyer"]}) for key in (MARKER, f'"{MARKER}"')))
    job.case.until_end()
    assert job.leaks() == set() and len(job.case.read("error")) == 3


def test_a_pasted_line_drops_no_nested_field_and_no_earlier_line(new_case):
    job = Job(new_case, None, "ledger", columns="id int PRIMARY KEY, t text")
    job.feed(("1", {"card": MARKER, "t": {"card": "kept"}}))
    assert job.service.run("--until-end") == 77
    line = re.search(r"output.table.exclude = (.*)", job.service.log())[1]
    job.service.settings["output.table.exclude"] = line
    job.case.until_end()
    assert job.rows("SELECT t FROM t") == [('{"card":"kept"}',)]
    job.service.settings["output.table.exclude"] = "t.$.note"
    assert job.service.run("--until-end") == 78 and f"set: output.table.exclude = t.$.note, {line}" in job.service.log()


SALES = Table(cents=INT, card=TEXT)


def event_of(name, table=SALES, card=MARKER, op="r"):
    """Each snapshot's row is of the same snapshot."""
    key, value = table.event(*(card if each == "card" else 1 for each in table.fields), op=op,
                             **({"snapshot": "true", "lsn": 7} if op == "r" else {}))
    value = json.loads(value)
    value["payload"]["source"]["table"] = name
    return key, compact(value)


@pytest.mark.parametrize(("tables", "table", "op"), [
    (("sales", "sales_2026"), SALES, "r"), (("sales_eu",), SALES, "r"),
    (("sales", "deals"), SALES, "c"), (("sales", "deals"), Table(cents=INT, card=TEXT, more=INT), "u")],
    ids=["partition", "partition_alone", "renamed", "renamed_and_altered"])
def test_a_partition_or_a_renamed_table_waits_for_its_own_entry(new_case, tables, table, op):
    job = Job(new_case, None, "ledger", columns=None, tables=[f"db.{each}" for each in tables], **{
        "output.table.match": r".*\.(.*)", "output.table.exclude": "sales.card", "output.create.tables": "true"})
    if "sales" in tables:
        job.case.feed(event_of("sales"), topic="db.sales")
        job.case.until_end()
    job.case.feed(event_of(tables[-1], table, op=op), topic=f"db.{tables[-1]}")
    assert job.service.run("--until-end") == 77 and job.leaks() == set()
    job.service.settings["output.table.exclude"] = re.findall("set: output.table.exclude = (.*)", job.service.log())[-1]
    job.case.until_end()
    assert job.leaks() == set() and job.rows(f"SELECT id FROM {tables[-1]}") == [(1,)]


def test_a_delete_that_comes_first_hides_no_renamed_column(new_case):
    job = Job(new_case, None, "ledger", columns=None, **{
        "output.table.exclude": "card", "output.create.tables": "true", "output.create.columns": "true"})
    renamed = Table(cents=INT, pan=TEXT)
    job.feed(SALES.event(1, 1, MARKER), renamed.event(1, 1, None, op="d"), renamed.event(2, 1, MARKER))
    job.case.until_end(77)
    assert "and gained pan" in job.service.log() and job.leaks() == set()


def test_other_tables_keep_a_field_that_one_table_excludes(new_case):
    others = {"refunds": (SALES, "r"), "sales_staff": (Table(card=TEXT, age=INT), "r"), "later": (Table(card=TEXT, age=INT), "c")}
    job = Job(new_case, None, "ledger", columns=None, tables=[f"db.{each}" for each in ("sales", *others)], **{
        "output.table.match": r".*\.(.*)", "output.table.exclude": "sales.card", "output.create.tables": "true"})
    job.case.feed(event_of("sales"), topic="db.sales")
    for name, (table, op) in others.items():
        job.case.feed(event_of(name, table, "open", op), topic=f"db.{name}")
    job.case.until_end()
    assert job.leaks() == set() and [job.rows(f"SELECT card FROM {name}") for name in others] == [[("open",)]] * 3


def test_a_table_without_the_excluded_field_is_no_partition_though_it_comes_first(new_case):
    job = Job(new_case, None, "ledger", columns=None, tables=["db.sales", "db.sales_roles", "db.sales2"], **{
        "output.table.match": r".*\.(.*)", "output.table.exclude": "sales.card", "output.create.tables": "true"})
    for name in "sales_roles", "sales2":
        job.case.feed(event_of(name, Table(cents=INT)), topic=f"db.{name}")
    job.case.until_end()
    assert job.rows("SELECT cents FROM sales_roles UNION ALL SELECT cents FROM sales2") == [(1,), (1,)]


def test_a_partition_waits_for_a_new_entry_also_if_only_deletes_come(new_case):
    job = Job(new_case, None, "ledger", columns=None, tables=["db.sales_2026"], **{
        "output.table.match": r".*\.(.*)", "output.create.tables": "true"})
    job.case.feed(event_of("sales_2026"), topic="db.sales_2026")
    job.case.until_end()
    job.service.settings["output.table.exclude"] = "sales.card"
    job.case.feed(*[event_of("sales_2026", op="d")] * 2, topic="db.sales_2026")
    job.case.until_end(77)
    assert "may be a partition of" in job.service.log()


def test_a_dead_letter_has_the_other_fields_also_after_a_kill(new_case):
    job = Job(new_case, None, "ledger", **{"output.table.exclude": LISTS["exclude"], "output.table.key": "value"})
    job.feed(("2", row(2, "five")), ("x", f'{{"card":"{MARKER}"'), (MARKER, {"card": MARKER}),
             ("y", {"buyer": [{"Card": MARKER}]}), (MARK + json.dumps({"card": MARKER, "shop": 1}), MARK + json.dumps({"card": MARKER})))
    assert job.service.run("--until-end", failpoint="stage-after-commit") != 0
    job.case.until_end()
    assert job.case.read("error") == [
        ("2", '{"id":2,"cents":"five","buyer":{"cards":[{}]}}'), (None, None), (None, "{}"), ("y", '{"buyer":[{}]}'), ('{"shop":1}', "{}")]
    assert job.leaks() == set()


def avro_long(number):
    rest, data = (number << 1) ^ (number >> 63), b""
    while rest > 127:
        rest, data = rest >> 7, data + bytes([rest & 127 | 128])
    return data + bytes([rest])


@BOTH
def test_no_fault_of_avro_quotes_a_value_and_a_retry_reads_the_topic_again(new_case, database, where, tmp_path):
    schema = tmp_path / "value.avsc"
    schema.write_text(json.dumps({"type": "record", "name": "r", "fields": [
        {"name": "cents", "type": "int"}, {"name": "pin", "type": "int"}, {"name": "card", "type": ["null", "string"]},
        {"name": "friends", "type": {"type": "map", "values": "boolean"}}]}))
    job = Job(new_case, database, where, **{"output.table.exclude": "pin, card, friends", "value.format": f"avro:{schema}"})
    text, number = avro_long(len(MARKER)) + MARKER.encode(), avro_long(NUMBER)
    values = [b"\1\0\2" + text + b"\0",         # whole, with -1 cents
              b"\2\0\2" + text + b"\0" + text,  # too long
              b"\2" + number,                   # for an int
              b"\2\0" + number,                 # for the branch of a union
              b"\2\0\2" + number,               # for the size of a string
              b"\2\0\0\2" + text + b"\7"]       # the key of a map, whose value is no boolean
    job.case.topics("produce", records=[{"topic": f"{job.case.name}-t", "partition": 0, "key": base64.b64encode(b"1").decode(),
                                         "value": base64.b64encode(value).decode()} for value in values])
    job.case.until_end()
    assert job.leaks() == set() and job.rows("SELECT id FROM t") == [] and len(job.case.read("error")) == len(values)
    if job.database:
        database.run("ALTER TABLE t DROP CONSTRAINT paid")
    job.retry()
    assert job.leaks() == set() and job.rows("SELECT id, cents FROM t") == ([(1, -1)] if job.database else [])


@pytest.mark.parametrize("tells_age", [True, False])
def test_a_retry_without_the_originals_takes_stored_json_and_tells_of_the_rest(new_case, database, tells_age):
    """The topic may have lost a later record of the key, too. Only the table's kafka_ columns protect that one's row."""
    job = Job(new_case, database, "alone", columns=COLUMNS + ", kafka_partition int, kafka_offset bigint" * tells_age,
              **{"output.table.exclude": LISTS["exclude"]})
    job.feed(("1", row(1, -1)), ("x", "{" + MARKER))
    job.case.until_end()
    job.case.topics("delete_records", before={f"{job.case.name}-t": {"0": 2}})
    database.run("ALTER TABLE t DROP CONSTRAINT paid")
    job.retry()
    assert job.rows("SELECT id, cents FROM t") == [(1, -1)] * tells_age and job.leaks() == set()
    assert "offset 1 can't be read, and is set aside: its topic no longer has it" in job.service.log()
    assert job.case.rows("SELECT offset FROM set_aside_records WHERE reason LIKE '%may undo later ones%'") == [(0,)] * (not tells_age)
