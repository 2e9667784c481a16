"""The kinds of warning in src/table/def/warning.c are those of the manual. A real job says each, and it reaches the metric,
`status` and the page.

Each cause has a topic and a table, named after its kind; "@" stands for that name. A cause comes twice, in two batches of
one process.
"""

import base64
import dataclasses
import html
import re
import subprocess

import pytest

import manual
from changes import UNAVAILABLE
from events import INT, TEXT, Table, required
from job_status import LISTEN, address, get
from recover import recover
from service import wait_until
from shared_sql import POD

KINDS = re.findall(r'\[WARN_\w+\] = "([^"]+)"', (manual.TOP / "src/table/def/warning.c").read_text())


@dataclasses.dataclass
class Cause:
    words: str                  # a regular expression for the message
    columns: str
    records: list
    again: list | None = None   # the second time; None: the same records
    before: tuple = ()          # records of an earlier batch
    sql: str = ""               # runs after the table's creation
    beside: str = ""            # a further topic, which gets the same records


def event(after, **source):
    """Debezium's insert, without a schema."""
    return {"op": "c", "before": None, "after": after, "source": {"connector": "postgresql", "ts_ms": 5, **source}}


ID, ONE = "id int PRIMARY KEY", {"id": 1}
MAILS, NARROW = Table(mail=required(TEXT)), Table(v=INT)
OLD = NARROW.event(1, 1)        # earlier in the source than all other events
BINLOG = {"connector": "mysql", "file": "bin.01", "snapshot": "false"}
SWAPPED = {"schema": {"type": "struct", "fields": [{"field": "a", "type": "bytes"}]},
           "payload": {"a": base64.b64encode(bytes.fromhex("1026babaccccd780956456b8c6560245")).decode()}}

BY_DEFAULT = {
    "drift": Cause("@.*new fields are required", f"{ID}, v int, w int", [Table(v=INT, w=required(INT)).event(2, 2, 2)], before=(OLD,)),
    "zero-key": Cause("@: a delete's key has zero", f"{ID}, v int", [NARROW.event(0, 5, op="d")]),
    "update-without-row": Cause("@: an update has found no row", f"{ID}, mail text", [MAILS.event(1, "a", op="u")], [MAILS.event(2, "b", op="u")]),
    "cascade": Cause('a delete in parent cascades to "?@', ID, [(ONE, event(ONE, connector="mysql"))], beside="parent",
                     sql=f'CREATE TABLE parent ({ID}); ALTER TABLE "@" ADD FOREIGN KEY (id) REFERENCES parent ON DELETE CASCADE'),
    "placeholder": Cause("@: .*placeholder for a large value in a new row", "a text", [(None, event({"a": UNAVAILABLE}))]),
    "swapped-uuid": Cause("@: .*swapped parts", "a uuid", [(None, SWAPPED)]),
}
OF_COPIES = {
    "repeated-events": Cause("@: Debezium seems to repeat", "id int", [(None, event(ONE, pos=pos, **BINLOG)) for pos in (9, 4)]),
}


def test_the_manual_says_of_at_most_ten_kinds_what_the_source_withholds():
    table = re.search(r"^\| message \| kind \|.*\n(?:\|.*\n)+", manual.text("oncesink-troubleshooting.7"), re.M)[0]
    names, _, *rows = ([cell.strip(" `") for cell in row.split("|")[1:-1]] for row in table.splitlines())
    assert names[2].endswith("withholds")
    assert [kind for _, kind, withheld, fix in rows if withheld and fix] == KINDS
    assert len(KINDS) == len(re.findall(r"^\s+WARN_\w+,", (manual.TOP / "src/table/def/warning.h").read_text(), re.M)) <= 10
    assert sorted(KINDS) == sorted(BY_DEFAULT | OF_COPIES)


@pytest.mark.parametrize("settings, causes", [
    ({}, BY_DEFAULT), (POD, BY_DEFAULT), ({"output.table.key": "key"}, OF_COPIES)], ids=["defaults", "shared", "copy"])
def test_a_job_warns_once_and_counts(new_case, database, settings, causes):
    tables = {kind.replace("-", "_"): cause for kind, cause in causes.items()}
    topics = {f"db.public.{name}": cause for own, cause in tables.items() for name in (cause.beside, own) if name}
    database.run("".join(f'CREATE TABLE "@" ({cause.columns}); {cause.sql};'.replace("@", name) for name, cause in tables.items()))
    case = new_case(dict.fromkeys(topics, 1), **settings, **{
        "output.database": database.address, "output.table": "{table}", "http.listen": LISTEN})
    service, fed = case.service, 0
    service.start()
    for records_of in lambda cause: cause.before, lambda cause: cause.records, lambda cause: cause.again or cause.records:
        for topic, cause in topics.items():
            if records := records_of(cause):
                case.feed(*records, topic=topic)
                fed += len(records)
        case.await_rows("SELECT total(max(next_offset, 0)) FROM lag WHERE NOT EXISTS (SELECT 1 FROM in_doubt)", [(fed,)])

    counted = r'^oncesink_copy_warnings_total\{.*kind="(.*)"\} (\d+)$'
    wait_until(lambda: re.findall(counted, get(service, "/metrics")[1], re.M) == [(kind, str(int(kind in causes))) for kind in KINDS])
    listed = {each["kind"]: each for each in recover("status", service.ledger, "--json").json()["warnings"]}
    assert listed.keys() == causes.keys()
    for kind, cause in causes.items():
        words = cause.words.replace("@", rf"\b{kind.replace('-', '_')}\b")
        assert len(re.findall(f" warning: .*{words}", service.log())) == 1, service.log()
        assert listed[kind]["count"] == 1 and re.search(words, listed[kind]["text"])
    service.stop()


def test_the_page_shows_that_rows_may_be_wrong(new_case, database, tmp_path):
    def section():
        page = subprocess.run(["chromium-headless-shell", "--no-sandbox", f"--user-data-dir={tmp_path / 'browser'}",
                               "--virtual-time-budget=2000", "--dump-dom", f"http://{address(case.service)}/"],
                              capture_output=True, text=True, timeout=60, check=True).stdout
        return re.search(r'<section id="warned"(.*?)>(.*?)</section>', page, re.S).groups()

    database.run('CREATE TABLE t ("<b>" text)')
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "http.listen": LISTEN})
    case.service.start()
    assert "hidden" in section()[0]
    case.feed((None, event({"<b>": UNAVAILABLE})))
    wait_until(lambda: "placeholder" in get(case.service, "/data.json")[1])
    attributes, content = section()
    shown = html.unescape(re.sub(r"(\s*<[^>]*>\s*)+", "\n", content))
    assert attributes == "" and re.search(
        r"^\nRows may be wrong\n.*\n[-0-9: ]+\nplaceholder\n1\nt: the column <b> gets", shown, re.S), shown
