"""Avro, Protobuf and JSON Schema (value.format, output.value.format): what SQL sees of records that Confluent's own
serializers have written, and what its deserializers read of those that the job writes."""

import json
import re
import shutil
import ssl
import subprocess
import time

import pytest

import format_fixtures
from debezium import Apicurio
from full import in_full_size
from provider import openssl
from registry import Registry
from serializers import Serializers
from service import SLOWNESS, program

confluent, new_job, registry = format_fixtures.confluent, format_fixtures.new_job, format_fixtures.registry

TABLE = """
CREATE TABLE IF NOT EXISTS seen (offset INTEGER PRIMARY KEY, key TEXT, value TEXT) STRICT;
INSERT INTO seen SELECT offset, key, value FROM batch;
"""
COPY = TABLE + "INSERT INTO output (key, value, headers) SELECT key, value, headers FROM batch;"

# In each format: the schema, a record for the serializer, what SQL sees of it, and a later schema with one more field.
JSON = {"kind": "json", "schema": {"type": "object", "title": "Order", "properties": {
    "shop": {"type": "string"}, "cents": {"type": "integer"}}}}
JSON_LATER = {"kind": "json", "schema": {"type": "object", "title": "Order", "properties": {
    "shop": {"type": "string"}, "cents": {"type": "integer"}, "coupon": {"type": "string"}}}}
JSON_ORDER = {"shop": "Oslo", "cents": 9007199254740993}

AVRO_FIELDS = [
    {"name": "shop", "type": "string"},
    {"name": "cents", "type": "long"},
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "ratio", "type": "double"},
    {"name": "paid", "type": "boolean"},
    {"name": "kind", "type": {"type": "enum", "name": "Kind", "symbols": ["WEB", "PHONE"]}},
    {"name": "note", "type": ["null", "string"], "default": None},
    {"name": "lines", "type": {"type": "array", "items": {"type": "record", "name": "Line", "fields": [
        {"name": "sku", "type": "string"}, {"name": "count", "type": "int"}]}}},
    {"name": "tags", "type": {"type": "map", "values": "long"}},
    {"name": "delivery", "type": ["null", {"type": "record", "name": "Post", "fields": [
        {"name": "street", "type": "string"}]}, {"type": "record", "name": "Pickup", "fields": [
            {"name": "counter", "type": "int"}]}]},
    {"name": "photo", "type": "bytes"}]
AVRO = {"kind": "avro", "schema": {"type": "record", "name": "Order", "fields": AVRO_FIELDS}}
AVRO_LATER = {"kind": "avro", "schema": {"type": "record", "name": "Order", "fields": [
    *AVRO_FIELDS, {"name": "coupon", "type": "string", "default": "none"}]}}
AVRO_SHORT = {"kind": "avro", "schema": {"type": "record", "name": "Order", "fields": AVRO_FIELDS[:2]}}
AVRO_ORDER = {
    "shop": "Malmö", "cents": 9007199254740993, "amount": {"$decimal": "12.50"},
    "at": {"$time": "2026-03-01T10:00:00.250000+00:00"}, "day": {"$date": "2026-03-01"}, "ratio": 0.1, "paid": True,
    "kind": "PHONE", "note": None, "lines": [{"sku": "tea", "count": 2}, {"sku": "hat", "count": 1}],
    "tags": {"weight": 300}, "delivery": {"counter": 7}, "photo": {"$bytes": "00ff"}}
AVRO_SEEN = {**AVRO_ORDER, "amount": 12.5, "at": "2026-03-01T10:00:00.250Z", "day": "2026-03-01", "photo": "AP8="}

PROTO_TEXT = """syntax = "proto3";
package shop;
message Order {
  string shop = 1;
  int64 cents = 2;
  repeated Line lines = 3;
  map<string, int64> tags = 4;
  oneof delivery { string street = 5; int32 counter = 6; }
  Kind kind = 7;
  bytes photo = 8;
  message Line { string sku = 1; int32 count = 2; }
  enum Kind { WEB = 0; PHONE = 1; }%s
}
"""


def proto_field(name, number, kind, label="LABEL_OPTIONAL", **more):
    return {"name": name, "number": number, "type": f"TYPE_{kind}", "label": label, **more}


def proto(*fields, text=""):
    """The same as PROTO_TEXT, as protoc makes it."""
    return {"kind": "protobuf", "schema": PROTO_TEXT % text, "message": "shop.Order", "file": {
        "name": "shop.proto", "package": "shop", "syntax": "proto3", "messageType": [{
            "name": "Order", "oneofDecl": [{"name": "delivery"}], "field": [
                proto_field("shop", 1, "STRING"), proto_field("cents", 2, "INT64"),
                proto_field("lines", 3, "MESSAGE", "LABEL_REPEATED", typeName=".shop.Order.Line"),
                proto_field("tags", 4, "MESSAGE", "LABEL_REPEATED", typeName=".shop.Order.TagsEntry"),
                proto_field("street", 5, "STRING", oneofIndex=0), proto_field("counter", 6, "INT32", oneofIndex=0),
                proto_field("kind", 7, "ENUM", typeName=".shop.Order.Kind"), proto_field("photo", 8, "BYTES"), *fields],
            "nestedType": [
                {"name": "Line", "field": [proto_field("sku", 1, "STRING"), proto_field("count", 2, "INT32")]},
                {"name": "TagsEntry", "options": {"mapEntry": True}, "field": [
                    proto_field("key", 1, "STRING"), proto_field("value", 2, "INT64")]}],
            "enumType": [{"name": "Kind", "value": [{"name": "WEB", "number": 0}, {"name": "PHONE", "number": 1}]}]}]}}


PROTO = proto()
PROTO_LATER = proto(proto_field("coupon", 9, "STRING"), text="\n  string coupon = 9;")
PROTO_ORDER = {"shop": "Oslo", "cents": "9007199254740993", "lines": [{"sku": "tea", "count": 2}],
               "tags": {"weight": "300"}, "counter": 7, "photo": "AP8="}
PROTO_SEEN = {**PROTO_ORDER, "cents": 9007199254740993, "tags": {"weight": 300}, "kind": "WEB"}

# The second message inside another: in the descriptor, a map's entry is the first.
PAID = {"kind": "protobuf", "message": "shop.Event.Paid", "schema": """syntax = "proto3"; package shop;
    message Event {
      map<string, string> tags = 1;
      message Paid { int64 cents = 1; }
      message Refund { int64 lost = 1; }
    }""", "file": {"name": "event.proto", "package": "shop", "syntax": "proto3", "messageType": [{
        "name": "Event",
        "field": [proto_field("tags", 1, "MESSAGE", "LABEL_REPEATED", typeName=".shop.Event.TagsEntry")],
        "nestedType": [
            {"name": "TagsEntry", "options": {"mapEntry": True}, "field": [
                proto_field("key", 1, "STRING"), proto_field("value", 2, "STRING")]},
            {"name": "Paid", "field": [proto_field("cents", 1, "INT64")]},
            {"name": "Refund", "field": [proto_field("lost", 1, "INT64")]}]}]}}

PRICED = {"kind": "protobuf", "message": "shop.Priced", "imports": [{
    "name": "money.proto", "package": "shop", "syntax": "proto3",
    "messageType": [{"name": "Money", "field": [proto_field("cents", 1, "INT32")]}]}], "file": {
        "name": "priced.proto", "package": "shop", "syntax": "proto3", "dependency": ["money.proto"],
        "messageType": [{"name": "Priced", "field": [
            proto_field("shop", 1, "STRING"), proto_field("price", 2, "MESSAGE", typeName=".shop.Money")]}]}}

FORMATS = {"json": (JSON, JSON_ORDER, JSON_ORDER, JSON_LATER),
           "avro": (AVRO, AVRO_ORDER, AVRO_SEEN, AVRO_LATER),
           "protobuf": (PROTO, PROTO_ORDER, PROTO_SEEN, PROTO_LATER)}


def seen(service):
    return [json.loads(value) for value, in service.rows("SELECT value FROM seen ORDER BY offset")]


def await_seen(service, count):
    deadline = time.monotonic() + 60 * SLOWNESS
    while service.one("SELECT count(*) FROM sqlite_schema WHERE name = 'seen'")[0] == 0 or len(seen(service)) < count:
        assert service.running() and time.monotonic() < deadline, service.log_tail()
        time.sleep(0.05)


@pytest.mark.parametrize("kind", FORMATS)
def test_sql_reads_and_writes_what_confluents_serializers_do(new_job, confluent, registry, kind):
    """The schema gets a field while the job runs. What SQL sends on unchanged keeps its schema, and what it changes
    gets the latest one."""
    schema, order, expected, later = FORMATS[kind]
    job = new_job(COPY + "INSERT INTO output (value) SELECT json_set(value, '$.coupon', 'x' || offset) FROM batch;",
                  **{"output.value.format": "registry"})
    confluent.register(job.output, later)
    confluent.write(job.input, schema, [{"value": order}])
    job.start()
    await_seen(job, 1)
    confluent.write(job.input, later, [{"value": {**order, "coupon": "spring"}}])
    await_seen(job, 2)
    job.stop()
    assert seen(job) == [expected, {**expected, "coupon": "spring"}]
    sent = confluent.read(job.output, 4, value=later)
    assert [record["value"].get("coupon") for record in sent] == [None, "x0", "spring", "x1"]
    for record in sent:
        record["value"].pop("coupon", None)
        assert record["value"] == order
    assert job.rows("SELECT path FROM oncesink_schema ORDER BY 1")


@in_full_size
def test_a_real_registry_serves_each_format(new_job, topics):
    """Apicurio answers with a Protobuf descriptor as it was registered. The first record of each output is the
    serializer's own, and has registered the schema. That comes first, as Apicurio gives a schema the type of the first
    subject that has it."""
    priced = {"shop": "Oslo", "price": {"cents": 12}}
    cases = {"avro": (AVRO, AVRO_ORDER, AVRO_SEEN), "json": (JSON, JSON_ORDER, JSON_ORDER),
             "protobuf": (PROTO, PROTO_ORDER, PROTO_SEEN), "references": (PRICED, priced, priced)}
    with Apicurio() as real, Serializers(topics.bootstrap, real.confluent_url) as confluent:
        job = new_job(TABLE + """INSERT INTO output (topic, value)
                                 SELECT key, json_set(value, '$.shop', 'Bergen') FROM batch WHERE key IS NOT NULL;""",
                      **{"schema.registry.url": real.confluent_url, "output.value.format": "registry",
                         "on.bad.record": "set-aside"})
        topics("create_topics", topics={f"{job.output}-{name}": {"partitions": 1} for name in cases})
        for name, (schema, order, _) in cases.items():
            confluent.write(f"{job.output}-{name}", schema, [{"value": order}])
            confluent.write(job.input, schema, [{"key": f"{job.output}-{name}", "value": order}])
        for topic in (job.output, job.input):
            confluent.write(topic, PAID, [{"value": {"cents": 7}}])
        confluent.write(job.input, None, [{"value": "\0\0\0\0c{}"}])
        assert job.run("--until-end") == 0, job.log_tail()
        assert seen(job) == [expected for _, _, expected in cases.values()] + [{"cents": 7}]
        assert "schema 99" in job.one("SELECT reason FROM set_aside_records")[0]
        for name, (schema, order, _) in cases.items():
            sent = confluent.read(f"{job.output}-{name}", 2, value=schema)
            assert [record["value"] for record in sent] == [order, {**order, "shop": "Bergen"}]
        job.settings["schema.registry.url"] = real.url
        assert job.run("--until-end") == 78 and "doesn't answer as a schema registry" in job.log(), job.log_tail()


def test_a_nested_message_is_counted_as_its_serializer_did(new_job, confluent, registry):
    """Also while the registry is away."""
    job = new_job(TABLE)
    for count in (1, 2):
        confluent.write(job.input, PAID, [{"value": {"cents": 7}}])
        if count == 2:
            registry.pause()
        assert job.run("--until-end") == 0, job.log_tail()
        assert seen(job) == count * [{"cents": 7}]


def test_an_id_that_is_given_out_again_stops_the_job(new_job, confluent, registry):
    """The command in its message lets it go on."""
    job = new_job(TABLE)
    for fields in (["id", "cents"], ["cents", "id"]):
        registry.forget()
        registry.register(f"{job.input}-value", {"type": "record", "name": "Order", "fields": [
            {"name": name, "type": "long"} for name in fields]})
        data = "".join(chr(2 * {"id": 7, "cents": 12}[name]) for name in fields)
        confluent.write(job.input, None, [{"value": "\0\0\0\0\1" + data}])
        code = job.run("--until-end")
    assert code == 77 and len(seen(job)) == 1, job.log_tail()
    subprocess.run(re.search('sqlite3 .*"', job.log())[0], shell=True, check=True, timeout=60)
    assert job.run("--until-end") == 0, job.log_tail()
    assert seen(job) == 2 * [{"id": 7, "cents": 12}]


def test_a_schema_that_was_not_understood_is_not_kept(new_job, confluent, registry):
    job = new_job(TABLE)
    confluent.write(job.input, JSON, [{"value": JSON_ORDER}])
    registry.answers["/schemas/ids/1"] = 200, {"schema": "no schema"}
    assert job.run("--until-end") == 77, job.log_tail()
    assert job.rows("SELECT path FROM oncesink_schema") == []
    registry.answers.clear()
    assert job.run("--until-end") == 0, job.log_tail()


def test_a_renewed_password_and_certificate_are_read_after_a_refusal(new_job, topics, tmp_path):
    def renew(name):
        """A certificate for 127.0.0.1 that is its own authority."""
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", tmp_path / "key", "-out",
                tmp_path / name)
        tls.load_cert_chain(tmp_path / name, tmp_path / "key")

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    password, authority = tmp_path / "password", tmp_path / "authority"
    renew("old")
    shutil.copy(tmp_path / "old", authority)
    password.write_text("old-secret")
    with Registry(login="job:old-secret", tls=tls) as locked, Serializers(topics.bootstrap, locked) as plain:
        job = new_job(TABLE, **{"schema.registry.url": locked.url, "schema.registry.ssl.ca.location": authority,
                                "basic.auth.user.info": f"job:${{file:{password}}}"})
        locked.register(f"{job.input}-value", JSON["schema"], "JSON")
        job.start()
        renew("new")
        locked.user_info = "job:new-secret"
        plain.write(job.input, None, [{"value": "\0\0\0\0\1{}"}])
        job.await_log("certificate.*; trying again")
        asked = len(locked.asked)
        shutil.copy(tmp_path / "new", authority)
        while len(locked.asked) == asked:       # with the old password
            assert job.running() and time.monotonic() - job.began < 120 * SLOWNESS, job.log_tail()
            time.sleep(0.05)
        password.write_text("new-secret")
        await_seen(job, 1)
        assert "-secret" not in job.log()
        job.stop()


def test_keys_and_ids_in_headers(new_job, confluent):
    """A key that is one text is that text, and goes back as one."""
    key = {"kind": "avro", "schema": {"type": "string"}}
    job = new_job(TABLE + """
        INSERT INTO output (key, value, headers) SELECT key, value, headers FROM batch;
        INSERT INTO output (key, value) SELECT key, value FROM batch;
        INSERT INTO output (key, value, headers) SELECT key, json_set(value, '$.cents', 1), headers FROM batch;
        """, **{"key.format": "registry", "output.value.format": "registry", "output.key.format": "registry"})
    confluent.register(job.output, JSON, key=key)
    confluent.write(job.input, JSON, [{"key": "a \"b\"", "value": JSON_ORDER}], key=key, in_header=True)
    assert job.run("--until-end") == 0, job.log_tail()
    assert job.one("SELECT key FROM seen")[0] == 'a "b"'
    sent = confluent.read(job.output, 3, value=JSON, key=key)
    ids = ["__key_schema_id", "__value_schema_id"]
    assert [record["headers"] for record in sent] == [ids, [], ids[:1]]
    assert [record["key"] for record in sent] == ['a "b"'] * 3
    assert [record["value"]["cents"] for record in sent] == [JSON_ORDER["cents"]] * 2 + [1]


def test_a_record_that_cannot_be_read_is_set_aside_with_its_bytes(new_job, confluent):
    job = new_job(COPY, **{"on.bad.record": "set-aside"})
    confluent.write(job.input, None, [{"value": "\0\0\0\0c{}"}, {"value": "text"}])
    confluent.write(job.input, JSON, [{"value": JSON_ORDER}])
    assert job.run("--until-end") == 0, job.log_tail()
    assert seen(job) == [JSON_ORDER]
    assert [record["value"] for record in confluent.read(job.output, 1)] == [JSON_ORDER]
    assert [record["value"] for record in confluent.read(job.error, 2)] == ["\0\0\0\0c{}", "text"]
    reasons = [reason for reason, in job.rows("SELECT reason FROM set_aside_records ORDER BY offset")]
    assert "schema 99" in reasons[0] and "doesn't begin with the id" in reasons[1], reasons


@in_full_size
def test_a_registry_that_is_away_is_waited_for_and_told(new_job, confluent, registry):
    """Schemas that are known need none, not even at a start."""
    job = new_job(TABLE)
    confluent.write(job.input, JSON, [{"value": JSON_ORDER}])
    assert job.run("--until-end") == 0, job.log_tail()
    confluent.write(job.input, JSON, [{"value": JSON_ORDER}])
    registry.pause()
    assert job.run("--until-end") == 0, job.log_tail()
    assert len(seen(job)) == 2
    registry.go_on()
    confluent.write(job.input, AVRO, [{"value": AVRO_ORDER}])
    registry.pause()
    job.start()
    job.await_log("the schema registry: .*; trying again", 60)
    status = subprocess.run([program(), "--status", str(job.file)], capture_output=True, text=True, timeout=60)
    assert "schema registry" in status.stdout, status
    job.stop()
    registry.go_on()
    job.start()
    await_seen(job, 3)
    job.stop()


def check(job):
    job._write_settings()
    return subprocess.run([program(), "--check=brokers", str(job.file)], capture_output=True, text=True, timeout=120,
                          cwd=job.folder)


def test_a_refused_log_in_ends_the_start(new_job):
    with Registry(login="job:secret") as locked:
        job = new_job(COPY, **{"schema.registry.url": locked.url, "basic.auth.user.info": "job:wrong-one",
                               "output.value.format": "registry"})
        assert job.run() == 78
        assert "refuses the credentials" in job.log() and "401" in job.log() and "wrong-one" not in job.log()
        said = check(job)
        assert said.returncode == 77 and "! the schema registry" in said.stdout, said
        job.settings["basic.auth.user.info"] = "job:secret"
        said = check(job)
        assert said.returncode == 0 and f"'{job.output}-value' has no schema" in said.stdout, said
        assert job.run("--until-end") == 0, job.log_tail()


def test_a_value_that_does_not_fit_its_schema_is_a_bad_record(new_job, confluent):
    """Without any schema, a person must register one."""
    other = {"type": "record", "name": "Order", "fields": [{"name": "shop", "type": "string"},
                                                          {"name": "cents", "type": "int"}]}
    job = new_job("INSERT INTO output (value) SELECT value FROM batch;",
                  **{"value.format": "plain", "output.value.format": "registry", "on.bad.record": "set-aside"})
    orders = [{"shop": "Oslo", "cents": 1}, {"shop": "Oslo", "cents": "x"}, {"shop": "Oslo", "price": 1}]
    confluent.write(job.input, None, [{"value": order} for order in orders])
    assert job.run("--until-end") == 77
    assert f"'{job.output}-value' has no schema" in job.log(), job.log_tail()
    confluent.register(job.output, {"kind": "avro", "schema": other})
    assert job.run("--until-end") == 0, job.log_tail()
    assert [record["value"] for record in confluent.read(job.output, 1, value=AVRO, whole=True)] == orders[:1]
    reasons = [reason for reason, in job.rows("SELECT reason FROM set_aside_records ORDER BY offset")]
    assert len(reasons) == 2 and "cents" in reasons[0] and "pipeline.sql:1" in reasons[0], reasons


def test_a_new_schema_in_a_backlog(new_job, confluent):
    """The next batch is read while one is delivered, and nobody can wait for a schema then."""
    job = new_job(TABLE, **{"batch.max.bytes": "100KiB", "batch.interval.ms": 0})
    orders = [{"shop": "Oslo", "cents": number} for number in range(1500)]
    for schema in (JSON, JSON_LATER, AVRO_SHORT):
        confluent.write(job.input, schema, [{"value": order} for order in orders])
    assert job.run("--until-end") == 0, job.log_tail()
    assert seen(job) == 3 * orders
    assert job.one("SELECT count(*) FROM batches WHERE limited_by = 'memory'")[0] > 3


@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
@pytest.mark.parametrize("old", range(2100, 4000, 500))
def test_a_new_schema_in_the_last_records_that_are_read_ahead(new_job, confluent, mode, old):
    """A batch that sends little is delivered after a few takes of the next one. Each of them may be the last."""
    job = new_job(TABLE + "INSERT INTO output (value) SELECT value FROM batch LIMIT 1;",
                  **{"batch.max.records": 2000, "batch.interval.ms": 0, "delivery.mode": mode})
    orders = [{"shop": "Oslo", "cents": number} for number in range(old + 10)]
    confluent.write(job.input, JSON, [{"value": order} for order in orders[:old]])
    confluent.write(job.input, AVRO_SHORT, [{"value": order} for order in orders[old:]])
    assert job.run("--until-end") == 0, job.log_tail()
    assert job.one("SELECT count(*) FROM seen WHERE NOT json_valid(value)")[0] == 0
    assert seen(job) == orders
