"""A real job says each warning of src/table/def/warning.c. If rows may be wrong, it reaches the metric, `status` and the page.

A Job is one set of settings. Each of its causes has a topic and a table, named after the warning; "@" stands for that name.
A cause comes twice, in two batches of one process. A new warning needs a Cause in a job whose settings suit it.
"""

import base64
import contextlib
import dataclasses
import html
import json
import re
import sqlite3
import subprocess
import time

import pytest

from changes import UNAVAILABLE
from events import INSTANT, INT, TEXT, Table, required, struct
from job_status import LISTEN, address, get
from manual import TOP
from recover import recover
from service import SLOWNESS, wait_until
from shared_sql import POD
from sql_case import encoded

ROWS = {found[1]: found.groups()[1:] for found in re.finditer(
    r'\[WARN_(\w+)\]\s*=\s*\{\s*"([^"]+)",\s*WARNING_(\w+)_METRIC,\s*WARNING_(\w+)\s*\}', (TOP / "src/table/def/warning.c").read_text())}

BYTES_A = {"type": "struct", "fields": [{"field": "a", "type": "bytes"}]}



@dataclasses.dataclass
class Cause:
    words: str                  # a regular expression for the message
    columns: str | None         # None: the table is missing
    records: list               # (KEY, VALUE), or (KEY, VALUE, HEADERS); bytes stay as they are
    again: list | None = None   # the second time; None: the same records
    before: tuple = ()          # records of an earlier batch
    sql: str = ""               # runs after the table's creation
    then: str = ""              # runs after the earlier batch
    beside: str = ""            # a further topic, which gets the same records
    partitions: int = 1


@dataclasses.dataclass
class Job:
    settings: dict
    causes: dict
    in_ledger: bool = False
    earlier: dict | None = None     # another process gets the earlier batch, with these settings changed; None removes one
    files: dict = dataclasses.field(default_factory=dict)


def table(**settings):
    return {f"output.table.{name.replace('_', '.')}": value for name, value in settings.items()}


def value(**fields):
    return [(None, fields)]


def event(op, after, before=None, **source):
    """Debezium's, without a schema."""
    return {"op": op, "before": before, "after": after, "source": {"connector": "postgresql", "ts_ms": 5, **source}}


def typed(**fields):
    """NAME=(SCHEMA, VALUE), in Kafka Connect's envelope."""
    return [(None, {"schema": struct({name: each[0] for name, each in fields.items()}),
                    "payload": {name: each[1] for name, each in fields.items()}})]


ID, ONE = "id int PRIMARY KEY", {"id": 1}
LONG = "x" * 63
CREATE = {"output.create.tables": "true", "output.create.columns": "true"}
MAILS = Table(mail=required(TEXT))
NARROW = Table(v=INT)
OLD = NARROW.event(1, 1)        # earlier in the source than all other events
BINLOG = {"connector": "mysql", "file": "bin.01", "snapshot": "false"}
AVRO = json.dumps([{"type": "record", "name": name, "fields": [{"name": "a", "type": kind}]} for name, kind in {
    "Paid": "string", "Sent": "string"}.items()])
PAID = b"\0\2x"
PROTO = """syntax = "proto3";
message Envelope { Row after = 1; Source source = 2; string op = 3; }
message Row { int32 a = 1; }
message Source { string connector = 1; }"""
ENVELOPE = b"\x0a\2\x08\1" b"\x12\x0c\x0a\x0apostgresql" b"\x1a\1c"

DEFAULTS = Job({}, {
    "DRIFT": Cause("@.*new fields are required", f"{ID}, v int, w int", [Table(v=INT, w=required(INT)).event(2, 2, 2)], before=[OLD]),
    "ZERO_KEY": Cause("@: a delete's key has zero", f"{ID}, v int", [NARROW.event(0, 5, op="d")]),
    "UPDATE_WITHOUT_ROW": Cause("@: an update has found no row", f"{ID}, mail text", [MAILS.event(1, "a", op="u")], [MAILS.event(2, "b", op="u")]),
    "CASCADE": Cause("a delete in parent cascades to \"?@", ID, [(ONE, event("c", ONE) | {"source": {"connector": "mysql"}})], beside="parent",
                     sql=f"CREATE TABLE parent ({ID}); ALTER TABLE @ ADD FOREIGN KEY (id) REFERENCES parent ON DELETE CASCADE"),
    "PLACEHOLDER": Cause("@: .*placeholder for a large value, as each record", "a text", [(None, event("c", {"a": UNAVAILABLE}))]),
    "SWAPPED_UUID": Cause("@: .*swapped parts", "a uuid",
                          value(schema=BYTES_A, payload={"a": base64.b64encode(bytes.fromhex("1026babaccccd780956456b8c6560245")).decode()})),
})

JOBS = {
    "defaults": DEFAULTS,
    "shared": dataclasses.replace(DEFAULTS, settings=POD),
    "copy": Job(table(key="key", exclude="reset_column.own", rename="mixed_fields.a:b",
                      nul="replace"), {
        "REPEATED_EVENTS": Cause("@: Debezium seems to repeat", "id int", [(None, event("c", ONE, pos=pos, **BINLOG)) for pos in (9, 4)]),
        "RESET_COLUMN": Cause("@: .*the default in the excluded column own", "id int, own int", [(None, event("u", ONE, ONE))],
                              before=[(None, event("c", ONE))]),
    }),
    "creating": Job(CREATE | {"output.alter.columns": "true"}, earlier={}, causes={
    }),
    "version": Job(table(key="key", version="v", types="debezium", include="text_version.v, nothing"), {
    }),
    "ignoring": Job(table(upsert="ignore", include="duplicates_stay.a"), {
    }),
    "no match": Job(table(match="other-(.*)") | {"output.table": "{1}"} | CREATE, {
    }),
    "SQLite": Job(CREATE, in_ledger=True, earlier={}, causes={
        "TIME_SPELLING": Cause("@: .*another spelling of that time", "id int, at text PRIMARY KEY",
                               [Table(key=("at",), at=required(INSTANT)).event(1, "2026-12-24T10:00:00.120Z", mysql="shop")]),
    }),
    "Avro": Job(table(rules="append") | CREATE | {"value.format": "avro:a.avsc"}, files={"a.avsc": AVRO}, causes={
    }),
    "Avro that evolves": Job(table(rules="append") | CREATE | {"value.format": "avro:bytes.avsc"}, earlier={"value.format": "avro:string.avsc"}, files={
        f"{kind}.avsc": json.dumps({"type": "record", "name": "Paid", "fields": [{"name": "a", "type": {"type": "map", "values": kind}}]})
        for kind in ("string", "bytes")}, causes={
        "STRING_OR_BYTES": Cause("@: the field a of Paid has bytes in one version", None, [(None, b"\0")], before=[(None, b"\0")]),
    }),
    "Protobuf": Job({"value.format": "protobuf:a.proto"}, files={"a.proto": PROTO}, causes={
    }),
    "SQL": Job({"output.table": None, "pipeline.sql": "a.sql", "value.format": "protobuf:a.proto"}, files={"a.proto": PROTO, "a.sql": """
            INSERT INTO db.sql_null_as_default (id, a, oncesink_deletes) SELECT offset, NULL, false FROM batch WHERE topic GLOB '*default';
            INSERT INTO db.missing_zone (a) SELECT '2026-12-24 08:00' FROM batch WHERE topic GLOB '*zone';
            INSERT INTO db.sql_placeholder (id, a) SELECT offset, key FROM batch WHERE topic GLOB '*placeholder';"""}, causes={
        "MISSING_ZONE": Cause("@: .*which has no zone", "a timestamptz", [(None, ENVELOPE)]),
        "SQL_PLACEHOLDER": Cause("@: .*placeholder for a large value, as no row", f"{ID}, a text", [(UNAVAILABLE, ENVELOPE)]),
    }),

    # These have no further record: the warning of a start must not wait for one.
    "other settings": Job(CREATE | {"key.format": "string"}, earlier={"key.format": None}, causes={
        "KEY_FORMAT": Cause("filled without key.format = string", None, [], before=[("k", {"a": 1})]),
    }),

    "router": Job(CREATE | {"output.table": "{1}", "output.table.match": r".*\.(joined_topics).*"}, causes={
    }),
}


class Run:
    """Plays a Job. Its process still runs afterwards."""

    def __init__(self, job, new_case, database):
        self.job, self.database = job, database
        self.causes = {warning.lower(): cause for warning, cause in job.causes.items()}
        self.ends = {}      # of the topics that have records
        self.case = new_case({f"db.public.{name}": cause.partitions
                              for own, cause in self.causes.items() for name in (own, cause.beside) if name})
        service = self.case.service
        for name, text in job.files.items():
            (service.folder / name).write_text(text)
        service.settings |= {"output.table": "{table}", "on.bad.record": "keep", "http.listen": LISTEN, "recovery.settle.ms": 200}
        self.change({"error.topic": None, **job.settings})
        self.prepare()
        self.play()

    def change(self, settings):
        changed = self.case.service.settings | {name: text and str(text).replace("NAME", self.case.name) for name, text in settings.items()}
        self.case.service.settings = {name: text for name, text in changed.items() if text is not None}

    def execute(self, sql):
        if self.job.in_ledger:
            with contextlib.closing(sqlite3.connect(self.case.service.ledger)) as ledger:
                ledger.executescript(sql)
        else:
            self.database.run(f"SET ROLE {self.database.name}; {sql}")

    def prepare(self):
        """The job's role is no superuser, so row security holds for it."""
        sql = "".join((f"CREATE TABLE @ ({cause.columns});" * bool(cause.columns) + f"{cause.sql};").replace("@", name)
                      for name, cause in self.causes.items())
        role = self.database.name
        if not self.job.in_ledger:
            self.database.run(f"""CREATE ROLE {role} LOGIN PASSWORD 'p'; GRANT ALL ON SCHEMA public TO {role};
                                  ALTER ROLE {role} SET TimeZone = 'Europe/Berlin'""")
            self.change({"output.database": self.database.address_for(f"{role}:p")})
            self.execute(sql)
        elif sql.strip(";"):
            assert self.case.service.run("--init") == 0, self.case.service.log()
            self.execute(sql)

    def feed(self, records_of):
        def as_sent(part):
            return base64.b64encode(part).decode() if isinstance(part, bytes) else encoded(part)

        records = [{"topic": f"{self.case.name}-db.public.{name}", "partition": 0, "key": as_sent(key), "value": as_sent(data),
                    "headers": [[header, as_sent(text)] for each in headers for header, text in each.items()]}
                   for own, cause in self.causes.items() for name in (cause.beside, own) if name for key, data, *headers in records_of(cause)]
        if records:
            offsets = self.case.topics("produce", records=records)["offsets"]
            self.ends |= {record["topic"]: offset + 1 for record, offset in zip(records, offsets, strict=True)}

    def await_all(self):
        self.case.await_rows("SELECT topic, next_offset FROM lag WHERE next_offset > 0 AND NOT EXISTS (SELECT 1 FROM in_doubt) ORDER BY 1",
                             sorted(self.ends.items()))

    def play(self):
        service, settings = self.case.service, self.case.service.settings
        self.feed(lambda cause: cause.before)
        if self.job.earlier is None:
            service.start()
            self.await_all()
        else:
            self.change(self.job.earlier)
            self.case.until_end()
            service.settings = settings
        if then := "".join(f"{cause.then};".replace("@", name) for name, cause in self.causes.items() if cause.then):
            self.execute(then)
        self.feed(lambda cause: cause.records)
        if not service.running():
            service.start()
        self.await_all()
        self.feed(lambda cause: cause.again or cause.records)
        self.await_all()

    def faults(self):
        """{WARNING: what is wrong}"""
        service, faults = self.case.service, {}
        log = re.findall(r" warning: (.*)", service.log())
        events = self.case.rows("SELECT warning, text FROM oncesink_event WHERE warning NOT NULL")
        counters = {(metric.upper(), kind): int(count) for metric, kind, count in re.findall(
            r'^oncesink_(copy|table)_warnings_total\{.*kind="(.*)"\} (\d+)$', get(service, "/metrics")[1], re.M)}
        listed = {each["kind"]: each["count"] for each in recover("status", service.ledger, "--json").json()["warnings"]}
        for warning, cause in self.job.causes.items():
            (kind, metric, repeat), words = ROWS[warning], cause.words.replace("@", rf"\b{warning.lower()}\b")
            said = sum(bool(re.search(words, line)) for line in log)
            count = sum(name == kind for name, _ in events)
            # Several warnings share a kind, so the counter alone can't show that this one has counted.
            found = ([name for name, text in events if re.search(words, text)],
                     {family: number for (family, name), number in counters.items() if name == kind}, listed.get(kind))
            expected = ([], {}, None) if metric == "NO" else ([kind] * said, {metric: count}, count)
            if said == 0 or (said > 1 and repeat != "EACH_TIME"):
                faults[warning] = f"the log has it {said} times"
            elif found != expected:
                faults[warning] = f"events, counters and status are {found}, not {expected}"
        return faults

    def assert_warned(self):
        """The metrics and a start's events may come a little later than the log."""
        deadline = time.monotonic() + 10 * SLOWNESS
        while (faults := self.faults()) and time.monotonic() < deadline:
            time.sleep(0.2)
        assert not faults, "\n".join([*map(": ".join, faults.items()), self.case.service.log()])


def test_each_warning_has_a_cause():
    assert list(ROWS) == re.findall(r"^\s+WARN_(\w+),", (TOP / "src/table/def/warning.h").read_text(), re.M)
    assert set(ROWS) == {warning for job in JOBS.values() for warning in job.causes}


@pytest.mark.parametrize("job", JOBS)
def test_a_job_warns_once_and_counts_if_rows_may_be_wrong(new_case, database, job):
    run = Run(JOBS[job], new_case, database)
    run.assert_warned()
    run.case.service.stop()


def test_the_page_shows_that_rows_may_be_wrong(new_case, tmp_path):
    def section():
        page = subprocess.run(["chromium-headless-shell", "--no-sandbox", f"--user-data-dir={tmp_path / 'browser'}",
                               "--virtual-time-budget=2000", "--dump-dom", f"http://{address(case.service)}/"],
                              capture_output=True, text=True, timeout=60, check=True).stdout
        return re.search(r'<section id="warned"(.*?)>(.*?)</section>', page, re.S).groups()

    case = new_case({"in": 1}, **CREATE, **{"output.table": "t", "http.listen": LISTEN})
    case.service.start()
    assert "hidden" in section()[0]
    case.feed(*[(None, event("c", {"<b>": text})) for text in ("x", UNAVAILABLE)])
    wait_until(lambda: "placeholder" in get(case.service, "/data.json")[1])
    attributes, content = section()
    shown = html.unescape(re.sub(r"(\s*<[^>]*>\s*)+", "\n", content))
    assert attributes == "" and re.search(
        r"^\nRows may be wrong\n.*\n[-0-9: ]+\nplaceholder\n1\nt: the column <b> gets", shown, re.S), shown
