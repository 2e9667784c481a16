"""What the job asks a schema registry, and what it makes of the answers. With --try, so without a broker."""

import contextlib
import json
import sqlite3
import subprocess

import pytest

from registry import Registry
from service import Service, program

ORDER = "\0\0\0\0\1\x0e\x18"        # id 1, then 7 and 12 in Avro
SEEN = {"id": 7, "cents": 12}
MISSING = 404, {"error_code": 40403, "message": "Schema not found"}
PRICE = [{"name": "Money", "subject": "money", "version": 1}]


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


def answer(schema, **more):
    return 200, {"schema": json.dumps(schema), **more}


ORDERS = record("Order", id="long", cents="long")
CLICKS = record("Click", x="long", y="long")
PRICED = record("Order", id="long", price="Money")
MONEY = record("Money", cents="long")


@pytest.fixture
def registry():
    with Registry() as running:
        yield running


class Trial:
    def __init__(self, folder, registry):
        self.job = Service(folder, {
            "job.name": "trial", "bootstrap.servers": "127.0.0.1:1", "input.topics": "in,other", "output.topic": "out",
            "pipeline.sql": "pipeline.sql", "value.format": "registry", "schema.registry.url": registry.url})
        (folder / "pipeline.sql").write_text("INSERT INTO output (value) SELECT value FROM batch;")
        self.said = ""

    def run(self, *records, option="--try"):
        """The values that are sent; None if it fails. A record is a line of the sample, or its value."""
        lines = [each if isinstance(each, dict) else {"topic": "in", "payload": each} for each in records]
        self.job._write_settings()
        done = subprocess.run([program(), option, self.job.file], cwd=self.job.folder, capture_output=True, text=True,
                              input="".join(json.dumps(line) + "\n" for line in lines), timeout=120)
        self.said, self.code = done.stderr, done.returncode
        rows = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
        return None if done.returncode else [json.loads(row["payload"]) for row in rows if "payload" in row]

    def keep(self, answers):
        """Puts answers into a new ledger, by their questions."""
        assert self.run(option="--init") == [], self.said
        with contextlib.closing(sqlite3.connect(self.job.ledger)) as ledger, ledger:
            for path, (_, said) in answers.items():
                ledger.execute("INSERT INTO oncesink_schema VALUES (?, ?, ?, 1)",
                               (self.job.settings["schema.registry.url"], path, json.dumps(said)))


@pytest.fixture
def trial(tmp_path, registry):
    return Trial(tmp_path, registry)


def test_an_id_means_the_schema_in_the_context_of_the_records_subject(trial, registry):
    """Its references are in that context, too."""
    registry.register("other-value", CLICKS)
    registry.register("money", record("Money", euros="long"))
    registry.register(":.eu:money", MONEY)
    registry.answers["/schemas/ids/1?subject=in-value"] = answer(PRICED, subject=":.eu:in-value", references=PRICE)
    assert trial.run(ORDER, {"topic": "other", "payload": ORDER}) == [
        {"id": 7, "price": {"cents": 12}}, {"x": 7, "y": 12}], trial.said
    del registry.subjects[":.eu:money"]
    assert trial.run(ORDER) is None and "money" in trial.said, "the default context's schema isn't the record's"


@pytest.mark.parametrize("refusal", [MISSING, (403, {"error_code": 40301})])
def test_a_registry_that_refuses_the_subject_is_asked_without_it(trial, registry, refusal):
    registry.register("shop.Order", ORDERS)
    registry.answers["/schemas/ids/1?subject=in-value"] = refusal
    assert trial.run(ORDER) == [SEEN], trial.said


def test_the_last_header_names_the_schema(trial, registry):
    registry.register("in-value", CLICKS)
    registry.register("in-value", ORDERS)
    headers = ["__value_schema_id", "\0\0\0\0\1", "__value_schema_id", "\0\0\0\0\2"]
    assert trial.run({"topic": "in", "headers": headers, "payload": ORDER[5:]}) == [SEEN], trial.said


def test_a_reference_that_was_deleted_is_read(trial, registry):
    registry.register("in-value", PRICED, references=PRICE)
    registry.answers["/subjects/money/versions/1?deleted=true"] = answer(MONEY)
    assert trial.run(ORDER) == [{"id": 7, "price": {"cents": 12}}], trial.said


@pytest.mark.parametrize("page", [None, (200, b"<html>Please log in</html>")])
def test_a_wrong_address_is_not_the_fault_of_a_record(trial, registry, page):
    registry.answers["/v1/schemas/types"] = page
    trial.job.settings["schema.registry.url"] += "/v1"
    assert trial.run(ORDER) is None and trial.code == 78 and "Check schema.registry.url" in trial.said, trial.said


def test_a_missing_libcurl_is_named(trial, tmp_path, monkeypatch):
    (tmp_path / "libcurl.so.4").touch()
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    assert trial.run(ORDER) is None and trial.code == 78, trial.said
    assert "this needs libcurl: install the Debian package libcurl4" in trial.said


def test_nobody_is_asked_for_the_password_of_a_key(trial, registry, tmp_path):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-subj", "/CN=job", "-passout", "pass:secret",
                    "-keyout", tmp_path / "key", "-out", tmp_path / "crt"], check=True, capture_output=True)
    trial.job.settings.update({"schema.registry.url": registry.url.replace("http:", "https:"),
                               "schema.registry.ssl.certificate.location": tmp_path / "crt",
                               "schema.registry.ssl.key.location": tmp_path / "key"})
    assert trial.run(ORDER) is None and trial.code == 78, trial.said
    assert "private key" in trial.said and "pass phrase" not in trial.said, trial.said


def test_an_old_registry_is_one_though_it_knows_neither_types_nor_guids(trial, registry):
    unknown = 404, {"error_code": 404, "message": "HTTP 404 Not Found"}
    registry.answers = {"/schemas/types": unknown, "/schemas/guids/61616161-6161-6161-6161-616161616161": unknown}
    assert trial.run("\1" + 20 * "a") is None and "doesn't have schemas/guids" in trial.said, trial.said


def test_kept_answers_serve_while_the_registry_is_away(trial, registry):
    trial.keep({"schemas/ids/1?subject=in-value": answer(PRICED, references=PRICE),
                "schemas/ids/1?subject=in-value reference Money": answer(MONEY)})
    registry.pause()
    assert trial.run(ORDER) == [{"id": 7, "price": {"cents": 12}}], trial.said


def test_kept_answers_are_compared(trial, registry):
    trial.keep({"schemas/ids/1?subject=in-value": answer(ORDERS), "schemas/ids/2?subject=in-value": (200, "a proxy's page")})
    assert trial.run(ORDER) == [SEEN] and "that the ledger has kept" in trial.said, trial.said
    registry.register("in-value", json.dumps(ORDERS, indent=2, sort_keys=True))
    registry.register("in-value", CLICKS)
    assert trial.run(ORDER, ORDER.replace("\1", "\2")) == [SEEN, {"x": 7, "y": 12}], trial.said
    registry.answers["/schemas/ids/1?subject=in-value"] = answer(CLICKS)
    assert trial.run(ORDER) is None and "may have been recreated" in trial.said, trial.said


@pytest.mark.parametrize("rules, rule, is_written, is_named", [
    ("domainRules", {"kind": "TRANSFORM", "mode": "WRITEREAD"}, False, True),
    ("encodingRules", {"kind": "TRANSFORM", "mode": "WRITEREAD"}, False, True),
    ("domainRules", {"kind": "CONDITION", "mode": "WRITE"}, False, True),
    ("domainRules", {"kind": "TRANSFORM", "mode": "WRITEREAD", "disabled": True}, True, False),
    ("domainRules", {"kind": "TRANSFORM", "mode": "READ"}, True, False)])
def test_nothing_is_written_without_a_rule_that_would_change_or_check_it(trial, registry, rules, rule, is_written, is_named):
    registry.register("out-value", ORDERS, ruleSet={rules: [{"name": "hide", **rule}]})
    trial.job.settings |= {"value.format": "plain", "output.value.format": "registry"}
    assert trial.run(json.dumps(SEEN)) == ([SEEN] if is_written else None), trial.said
    assert ("'hide'" in trial.said) == is_named, trial.said


@pytest.mark.parametrize("rules, expected", [("domainRules", [SEEN]), ("encodingRules", None)])
def test_a_rule_for_readers_is_named(trial, registry, rules, expected):
    registry.register("in-value", ORDERS, ruleSet={rules: [{"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD"}]})
    assert trial.run(ORDER) == expected and "'hide'" in trial.said, trial.said


def test_each_limit_is_named(trial, registry):
    def refer(*names):
        return [{"name": str(name), "subject": str(name), "version": 1} for name in names]

    registry.answers["/schemas/ids/1"] = answer(ORDERS, references=refer(0))
    for depth in range(101):
        registry.answers[f"/subjects/{depth}/versions/1"] = answer("long", references=refer(depth + 1))
    assert trial.run(ORDER) is None and "more than 100 deep" in trial.said, trial.said
    for depth in range(5):
        registry.answers[f"/subjects/{depth}/versions/1"][1]["padding"] = (15 << 20) * " "
    assert trial.run(ORDER) is None and "larger than 64 MiB" in trial.said, trial.said
    registry.answers["/schemas/ids/1"] = answer(ORDERS, padding=(16 << 20) * " ")
    assert trial.run(ORDER) is None and "schema 1: " in trial.said and "larger than 16 MiB" in trial.said, trial.said
    registry.answers["/schemas/ids/1"] = answer(ORDERS, references=[{"name": "Money"}])
    assert trial.run(ORDER) is None and "without name, subject or version" in trial.said, trial.said


def test_a_table_gets_encrypted_fields_only_if_the_settings_say_which_are_left_out(trial, registry):
    registry.register("in-value", ORDERS, ruleSet={"domainRules": [{"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD"}]})
    del trial.job.settings["pipeline.sql"]
    trial.job.settings |= {"output.table": "t", "output.create.tables": "true"}
    assert trial.run(ORDER) is None and "set: output.table.exclude =" in trial.said, trial.said
    for excluded in "cents", "":
        trial.job.settings["output.table.exclude"] = excluded
        assert trial.run(ORDER) is not None, trial.said
