"""oncesink-tables(7), "Excluded fields": a marker in excluded values is found nowhere."""

import json
import socket
import urllib.request

import pytest

from recover import recover
from shared_sql import POD

MARKER = "4417marker0093"
TABLE = "CREATE TABLE t (id int PRIMARY KEY, cents int CHECK (cents > 0), buyer text)"
LISTS = {"exclude": "card, $.buyer.cards[*].no", "include": "cents"}
AVRO = {"type": "record", "name": "r", "fields": [{"name": "cents", "type": "int"}, {"name": "card", "type": "string"}]}


def row(number, cents):
    return {"id": number, "cents": cents, "card": MARKER, "buyer": {"cards": [{"no": MARKER}]}}


def event(number, cents):
    return {"op": "u", "before": row(number, 1), "after": row(number, cents)}


class Job:
    def __init__(self, new_case, database, where, table=TABLE, **settings):
        self.database = None if where == "ledger" else database
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        if self.database:
            database.run(table)
        self.case = new_case({"in": 1}, sql=None if self.database else table + " STRICT;", **{
            "output.table": "t", "output.table.key": "key", "on.bad.record": "set-aside", "output.create.topics": "true",
            "http.listen": self.address, "recovery.settle.ms": 200, **(POD if where == "shared" else {}),
            **({"output.database": database.address} if self.database else {}), **settings})
        self.service, self.rows = self.case.service, (self.database or self.case).rows

    def retry(self):
        assert recover("retry", self.service.file, "--yes").code == 0
        self.case.until_end()

    def leaks(self):
        """The places that have the marker. Each run begins a new log, so ask after each."""
        places = {file.name: file.read_bytes() for file in self.service.ledger.parent.iterdir() if file.is_file()}
        places |= {"log": self.service.log(), "dead letters": self.case.read("error")}
        for (name,) in self.database.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") if self.database else []:
            places[name] = self.database.rows(f"SELECT x::text FROM {name} x")
        return [name for name, content in places.items() if MARKER in str(content) or MARKER.encode().hex() in str(content)]


@pytest.mark.parametrize(("where", "kind"), [("ledger", "exclude"), ("ledger", "include"), ("alone", "exclude"), ("shared", "exclude")])
def test_an_excluded_value_is_nowhere_after_bad_records_and_a_retry(new_case, database, where, kind):
    job = Job(new_case, database, where, **{f"output.table.{kind}": LISTS[kind]})
    job.case.feed(
        ("1", row(1, 5)), ("2", row(2, "five")), ("3", row(3, -1)), ("4", event(4, -1)),
        ("5", {"schema": None, "payload": event(5, -1)}), ("6", json.dumps(row(6, 1))[:-1]), ("7", [row(7, 1)]),
        ("10", row(10, 5)))
    job.service.start()
    (job.database or job.case).await_rows("SELECT count(*) FROM t WHERE id = 10", [(1,)])
    with urllib.request.urlopen(f"http://{job.address}/", timeout=30) as page:
        assert MARKER not in page.read().decode()
    job.service.stop()
    job.case.until_end()
    assert job.leaks() == [] and len(job.case.read("error")) >= 5
    job.retry()
    assert job.leaks() == []


def test_a_dead_letter_has_the_other_fields_also_after_a_kill(new_case):
    job = Job(new_case, None, "ledger", **{"output.table.exclude": LISTS["exclude"]})
    job.case.feed(("2", row(2, "five")), ("x", f'{{"card":"{MARKER}"'), (MARKER, {"card": MARKER}),
                  ("y", {"buyer": [{"Card": MARKER}]}))
    assert job.service.run("--until-end", failpoint="stage-after-commit") != 0
    job.case.until_end()
    assert job.case.read("error") == [
        ("2", '{"id":2,"cents":"five","buyer":{"cards":[{}]}}'), (None, None), (None, "{}"), ("y", '{"buyer":[{}]}')]
    assert job.leaks() == []


def test_a_retry_reads_avro_from_its_topic_again(new_case, database, tmp_path):
    schema = tmp_path / "value.avsc"
    schema.write_text(json.dumps(AVRO))
    job = Job(new_case, database, "alone", **{"output.table.exclude": "card", "value.format": f"avro:{schema}"})
    card = chr(2 * len(MARKER)) + MARKER
    job.case.feed(("1", "\x01" + card), ("2", "\x02" + card[:-1] + "\0" + MARKER))
    job.case.until_end()
    assert job.leaks() == [] and job.rows("TABLE t") == []
    database.run("ALTER TABLE t DROP CONSTRAINT t_cents_check")
    job.retry()
    assert job.leaks() == [] and job.rows("SELECT id, cents FROM t") == [(1, -1)]


def test_a_retry_without_the_originals_takes_stored_json_and_tells_of_the_rest(new_case, database):
    job = Job(new_case, database, "alone", **{"output.table.exclude": LISTS["exclude"]})
    job.case.feed(("1", row(1, -1)), ("x", "{" + MARKER))
    job.case.until_end()
    job.case.topics("delete_records", before={f"{job.case.name}-in": {"0": 2}})
    database.run("ALTER TABLE t DROP CONSTRAINT t_cents_check")
    job.retry()
    assert job.rows("SELECT id, cents FROM t") == [(1, -1)] and job.leaks() == []
    assert "offset 1 can't be read, and is set aside: its topic no longer has it" in job.service.log()
