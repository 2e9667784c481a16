"""Settings files that the last release has translated from a JDBC sink's, and the tables that it has filled with them.

`tests/releases/make_ledgers` keeps the files, as
RELEASE/translated/CASE.conf, and the tables, as CASE.json.
"""

import dataclasses
import json
import re
import subprocess

from registry import Registry
from release_ledgers import ARCHIVES
from release_values import CONNECT, INTEGER, TEXT, named, struct
from service import EXIT_S_MAX, program
from sql_case import encoded

CONFLUENT = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.user": "loader",
             "table.name.format": "t", "auto.create": "true", "auto.evolve": "true"}
UPSERTS = {**CONFLUENT, "insert.mode": "upsert", "pk.mode": "record_key"}
DEBEZIUM = {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": "loader",
            "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic"}
STRING_KEY = {"key.converter": "org.apache.kafka.connect.storage.StringConverter"}

ROW = struct(id=INTEGER, city=TEXT)
OSLO, BERN = {"id": 1, "city": "Oslo"}, {"id": 2, "city": "Bern"}
AVRO = {"type": "record", "name": "R", "fields": [{"name": "id", "type": "int"}, {"name": "tier", "type": "int", "default": 3}]}


def typed(schema, **payload):
    return {"schema": schema, "payload": payload}


def key(number):
    return typed(struct(id=INTEGER), id=number)


def event(op, before, after):
    source = {**struct(connector=TEXT), "name": "io.debezium.connector.postgresql.Source"}
    schema = {**struct(before=ROW, after=ROW, op=TEXT, source=source), "name": "shop.public.t.Envelope"}
    return key((before or after)["id"]), typed(schema, before=before, after=after, op=op, source={"connector": "postgresql"})


EVENTS = [event("c", None, OSLO), event("c", None, BERN), event("d", OSLO, None), (key(1), None)]


@dataclasses.dataclass
class Translation:
    sink: dict
    tables: str
    records: list


TRANSLATIONS = {
    "key-with-default": Translation(
        CONFLUENT, "CREATE TABLE t (id serial, at timestamptz DEFAULT '2000-01-01Z', n int, PRIMARY KEY (id, at))",
        [(None, typed(struct(id=INTEGER, at=named("int64", CONNECT + "Timestamp"), n=INTEGER), id=102, at=1772359200000, n=7))]),
    "json-text": Translation(CONFLUENT, "CREATE TABLE t (doc jsonb)", [(None, typed(struct(doc=TEXT), doc='{"a":1}'))]),
    "history": Translation(
        {**CONFLUENT, "transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState",
         "transforms.flat.delete.tombstone.handling.mode": "rewrite"}, "CREATE TABLE t (id int, city text, __deleted text)", EVENTS),
    "fields-and-schema": Translation(
        UPSERTS, "CREATE TABLE t (id int PRIMARY KEY, city text); INSERT INTO t VALUES (1, 'Oslo')",
        [(key(1), typed(ROW, id=1)), (key(2), typed(ROW, **BERN, card="1234"))]),
    "new-field-with-default": Translation(
        {**CONFLUENT, **STRING_KEY, "value.converter": "io.confluent.connect.avro.AvroConverter",
         "value.converter.schema.registry.url": "http://registry.invalid"},
        "CREATE TABLE t AS SELECT 1 AS id", [(None, "\0\0\0\0\1\x04\x0e")]),     # schema 1, id 2, tier 7
    "kafka-key": Translation(
        {**UPSERTS, "pk.mode": "kafka"},
        """CREATE TABLE t (kafka_topic text, kafka_partition int, kafka_offset bigint, __connect_offset bigint, id int, city text,
                           PRIMARY KEY (kafka_topic, kafka_partition, kafka_offset))""", [(None, typed(ROW, **OSLO))] * 2),
    "string-key": Translation(
        {**UPSERTS, **STRING_KEY, "pk.fields": "k"}, "CREATE TABLE t (k text PRIMARY KEY, id int, city text)",
        [("plain", typed(ROW, **OSLO)), ('{"k":"inner"}', typed(ROW, **BERN))]),
    "routed": Translation(
        {**DEBEZIUM, "transforms": "route", "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
         "transforms.route.regex": r"([^.]+)\.([^.]+)\.([^.]+)", "transforms.route.replacement": "$3"},
        "CREATE TABLE cities (id int PRIMARY KEY, city text)", EVENTS),
}


def kept(release, case, suffix):
    return ARCHIVES / release / "translated" / f"{case}.{suffix}"


def names(release, case):
    """Of the connector, and of its topic."""
    name = f"{case}-{release.replace('.', '-')}"
    return name, f"{name}.public.Cities"


def translate(release, case, folder):
    name, topic = names(release, case)
    (folder / "sink.json").write_text(json.dumps({
        "name": name, "topics": topic, "connection.url": "jdbc:postgresql://db.invalid/shop", **TRANSLATIONS[case].sink}))
    return subprocess.run([program(), "--from-connect", "sink.json"], cwd=folder, stdout=subprocess.PIPE, text=True).stdout


def run_translated(release, case, folder, topics, postgres):
    """Gives the kept file the servers' addresses, and deletes its TODO lines. Returns the tables' types and rows."""
    name, topic = names(release, case)
    database, records = postgres.create(name), TRANSLATIONS[case].records
    database.run(TRANSLATIONS[case].tables)
    topics("create_topics", topics={topic: {"partitions": 1}})
    topics("produce", records=[{"topic": topic, "partition": 0, "key": encoded(its_key), "value": encoded(value)}
                               for its_key, value in [(None, "the sink has read this"), *records]])
    topics("alter_group", group=f"connect-{name}", offsets={topic: {0: 1}})
    with Registry() as registry:
        registry.register(f"{topic}-value", AVRO)
        text = re.sub(r"(?m)^TODO.*", "", kept(release, case, "conf").read_text())
        text = re.sub(r"postgresql://\S+", database.address, text).replace("http://registry.invalid", registry.url)
        (folder / "sink.conf").write_text(f"{text}bootstrap.servers = {topics.bootstrap}\n")
        subprocess.run([program(), "--until-end", "sink.conf"], cwd=folder, timeout=EXIT_S_MAX, check=True)
    types = database.types()
    return {table: {"types": types[table], "rows": sorted(rows, key=json.dumps)}
            for table, rows in database.texts().items() if not table.startswith("public.oncesink_")}
