#!/usr/bin/env python3
"""The commands of oncesink-recover, the formats and routes, each at two sizes a factor of ten apart.

    tests/bench/growth.py [PART…] [--build DIR] [--folder DIR]

A part is named after what grows in it:

records, batches, partitions   of a mirror. Each command runs after the accident that it is for.
bad                            records that SQLite or PostgreSQL refuses, and their retry
rows                           of a copy in PostgreSQL, for compare and repair
formats                        records of each format, into both databases, appended and by key
fields, schemas                of these records
routed, routes                 records for 20 routes; routes for the same number of records

Each program runs once at each size, and is timed from start to exit. Exit 1 when a case needs more than 15 times as long
at the large size, and more than a second.
"""

import argparse
import base64
import contextlib
import itertools
import json
import pathlib
import random
import sqlite3
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

import events                                               # noqa: E402
from debezium import LOGICAL                                # noqa: E402
from kafka import Kafka, die_with_parent                    # noqa: E402
from measured import ROOT, measure                          # noqa: E402
from peer import At, Peer                                   # noqa: E402
from postgres import Database, Postgres, postgres_program   # noqa: E402
from registry import Registry                               # noqa: E402

FACTOR, RATIO_MAX, NOISE_S = 10, 15, 1
PARTITIONS, SENT_AT_ONCE, VALUES = 3, 20_000, 200
type Record = tuple[bytes, bytes | None]


# ── the same fields in each format ──

def varint(number: int) -> bytes:
    return bytes([number & 127 | 128]) + varint(number >> 7) if number > 127 else bytes([number])


def avro_bytes(data: bytes) -> bytes:
    return varint(2 * len(data)) + data


def proto_bytes(data: bytes) -> bytes:
    return varint(len(data)) + data


class Field(NamedTuple):
    """A type, or a value. A value of Protobuf has its wire type first."""
    connect: Any
    avro: Any
    proto: Any


TYPES = [Field({"type": "int64"}, "long", "int64"),
         Field({"type": "string"}, ["null", "string"], "string"),
         Field({"type": "double"}, "double", "double"),
         Field({"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"},
               {"type": "long", "logicalType": "timestamp-millis"}, "google.protobuf.Timestamp"),
         Field(events.decimal(12, 2), {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2}, "bytes"),
         Field({"type": "array", "items": {"type": "string"}}, {"type": "array", "items": "string"}, "repeated string"),
         Field({"type": "map", "keys": {"type": "string"}, "values": {"type": "int64"}}, {"type": "map", "values": "long"},
               "map<string, int64>")]


def draw_field(draw: random.Random, index: int) -> Field:
    number, real = draw.getrandbits(30), draw.gauss(0, 1000)
    word = " ".join(draw.choices(["Łódź", "tea", 'a "b"', "東京", "shipping", "line\n"], k=2))
    text, ms, cents = word.encode(), 1_700_000_000_000 + number, number.to_bytes(4)
    return [Field(number, varint(2 * number), (0, varint(number))),
            Field(word, b"\2" + avro_bytes(text), (2, proto_bytes(text))),
            Field(real, struct.pack("<d", real), (1, struct.pack("<d", real))),
            Field(ms, varint(2 * ms), (2, proto_bytes(b"\x08" + varint(ms // 1000) + b"\x10" + varint(ms % 1000 * 10**6)))),
            Field(base64.b64encode(cents).decode(), avro_bytes(cents), (2, proto_bytes(cents))),
            Field([word], b"\2" + avro_bytes(text) + b"\0", (2, proto_bytes(text))),
            Field({word: number}, b"\2" + avro_bytes(text) + varint(2 * number) + b"\0",
                  (2, proto_bytes(b"\x0a" + proto_bytes(text) + b"\x10" + varint(number))))][index % len(TYPES)]


def make_schemas(fields: int, version: int) -> Field:
    types = dict(zip((f"field_{at}" for at in range(fields)), itertools.cycle(TYPES)))
    avro = {"type": "record", "name": "Event", "doc": str(version),
            "fields": [{"name": name, "type": each.avro} for name, each in types.items()]}
    proto = "".join(f"{each.proto} {name} = {at};" for at, (name, each) in enumerate(types.items(), 1))
    return Field({**events.struct({name: each.connect for name, each in types.items()}), "version": version + 1}, json.dumps(avro),
                 f'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Event {{ {proto} }} // {version}')


def encode(form: str, row: list[Field], schemas: Field, registry: Registry) -> bytes:
    plain = {f"field_{at}": each.connect for at, each in enumerate(row)}
    avro = b"".join(each.avro for each in row)
    proto = b"".join(varint(at << 3 | each.proto[0]) + each.proto[1] for at, each in enumerate(row, 1))

    def framing(schema: str, kind: str) -> bytes:
        number: int = registry.register("events-value", schema, kind)
        registry.answers[f"/schemas/ids/{number}"] = 200, registry.schemas[number - 1]      # a text, and no descriptor
        return number.to_bytes(5)

    match form:
        case "JSON":
            return json.dumps(plain).encode()
        case "JSON with schema":
            return json.dumps({"schema": schemas.connect, "payload": plain}, separators=(",", ":")).encode()
        case "JSON Schema":
            return framing(json.dumps({"type": "object", "title": "Event", "description": str(schemas.connect["version"])}),
                           "JSON") + json.dumps(plain).encode()
        case "Avro":
            return framing(schemas.avro, "AVRO") + avro
        case "Protobuf":
            return framing(schemas.proto, "PROTOBUF") + b"\0" + proto
    return {"Avro file": avro, "Protobuf file": proto, "long": int(row[0].connect).to_bytes(8), "text": repr(plain)[1:].encode()}[form]


FORMATS = {"JSON": "plain", "JSON with schema": "plain", "JSON Schema": "registry", "Avro": "registry", "Protobuf": "registry",
           "Avro file": "avro:event.avsc", "Protobuf file": "protobuf:event.proto", "long": "long", "text": "plain"}
MAIN_FORMATS = ["JSON", "JSON with schema", "Avro", "Protobuf"]
WAYS = {"appended": {"output.table.rules": "append"}, "by key": {"output.table.key": "key"}}


class Bench:
    """One part at one size. It has one job at a time."""

    def __init__(self, topics: At, server: Postgres, build: pathlib.Path, folder: pathlib.Path) -> None:
        self.topics, self.server, self.build, self.folder = topics, server, build, folder
        self.figures: dict[str, dict[str, float]] = {}
        self.names = (f"{folder.name}-{number}" for number in itertools.count())
        self.database, self.draw = server.create(folder.name), random.Random(1)

    def new_topic(self, partitions: int = PARTITIONS) -> str:
        name = next(self.names)
        self.topics("create_topics", topics={name: {"partitions": partitions}})
        return name

    def recreate(self, topic: str, partitions: int) -> None:
        self.topics("delete_topics", topics=[topic])
        self.topics("create_topics", topics={topic: {"partitions": partitions}})

    def produce(self, topic: str, records: Iterable[Record]) -> None:
        for chunk in itertools.batched(records, SENT_AT_ONCE):
            self.topics("produce", records=[{"topic": topic, "partition": sum(key) % PARTITIONS, "key": base64.b64encode(key).decode(),
                                             "value": value and base64.b64encode(value).decode()} for key, value in chunk])

    def new_job(self, topic: str, settings: dict[str, Any]) -> None:
        settings = {"job.name": next(self.names), "bootstrap.servers": self.topics.bootstrap, "input.topics": topic,
                    "ledger.path": "job.db", **settings}
        self.remove_ledger()
        (self.folder / "job.conf").write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))

    def remove_ledger(self) -> None:
        for file in self.folder.glob("job.db*"):
            file.unlink()

    def run_job(self, case: str = "", code: int = 0) -> None:
        found = measure([str(self.build / "oncesinkd"), "--until-end", "job.conf"], self.folder, code=code)
        if case:
            self.figures[case] = found

    def recover(self, command: str, note: str = "", code: int = 0, proof: str = "done: ") -> None:
        """`proof` is in the answer of a command that has done its work."""
        name, *options = command.split()
        self.figures[f"{name} {note}"] = measure([str(self.build / "oncesink-recover"), name, "job.conf", *options], self.folder, code=code)
        said = (self.folder / "run.log").read_text()
        assert proof in said, said[-3000:]

    def new_table_job(self, topic: str, where: str, settings: dict[str, Any]) -> Database | None:
        database = self.database if where == "PostgreSQL" else None
        if database:
            database.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        self.new_job(topic, {"output.table": "t", "output.create.tables": "true", "output.create.columns": "true",
                             **({"output.database": database.address} if database else {}), **settings})
        return database

    def count_rows(self, database: Database | None, tables: Iterable[str] = ("t",)) -> int:
        query = "SELECT " + " + ".join(f"(SELECT count(*) FROM {table})" for table in tables)
        if database:
            return int(database.run(query))
        with contextlib.closing(sqlite3.connect(self.folder / "job.db")) as ledger:
            return int(ledger.execute(query).fetchone()[0])

    def mirror(self, records: int, partitions: int = PARTITIONS, batch: int = 1_000_000) -> None:
        source, copy = self.new_topic(partitions), self.new_topic(partitions)
        self.new_job(source, {"output.topic": copy, "batch.max.records": batch})

        def feed(count: int) -> None:
            self.topics("feed", topics={source: list(range(partitions))}, count=count, size=200, style="json", codec="lz4")

        def everywhere(topic: str, offset: int) -> dict[str, dict[int, int]]:
            return {topic: dict.fromkeys(range(partitions), offset)}

        feed(records // 10)
        self.run_job()
        self.recover("backup old.db", proof="old.db")
        feed(records - records // 10)
        self.run_job("the job")
        self.recover("backup new.db", proof="new.db")
        self.recover("status", proof="settled")
        self.recover("verify", proof="sound")
        self.recover("mend", proof="")
        self.recover("audit", proof="all are there")
        self.topics("alter_group", group=copy, offsets=everywhere(source, records // partitions // 3))
        self.recover(f"translate --group {copy} --yes")
        self.remove_ledger()
        self.recover("rebuild", proof="--yes")
        (self.folder / "old.db").rename(self.folder / "job.db")
        self.recover("reconcile --yes")
        self.recreate(copy, partitions)
        self.recover("replay --yes")
        self.recover("rewind --to-time 2020-01-01T00:00Z --yes")
        self.topics("delete_records", before=everywhere(source, 10))
        self.recover("accept-loss --yes")
        self.recover("skip --to-end --reason bench --yes", "a backlog")
        self.recreate(source, partitions)
        self.recover(f"forget --input {source} --yes")
        self.recover("restart-from-beginning --yes")
        # A record that the output refuses leaves its batch in doubt.
        self.recreate(copy, partitions)
        self.new_job(source, {"output.topic": copy})
        self.topics("alter_configs", topic=copy, configs={"max.message.bytes": "100000"})
        feed(records // 2)
        large = base64.b64encode(self.draw.randbytes(200_000)).decode()
        offset, = self.topics("produce", records=[{"topic": source, "partition": 0, "key": None, "value": large}])["offsets"]
        self.run_job(code=77)
        self.recover("mend", "in doubt", code=77, proof="skip")
        self.recover(f"skip --record {source}[0]:{offset} --reason bench --yes", "a record")
        self.topics("delete_records", before=everywhere(copy, -1))
        self.recover("resolve --assume missing --yes")

    def bad(self, records: int) -> None:
        topic = self.new_topic()
        self.produce(topic, ((b'{"id":%d}' % at, b'{"id":%d,"cents":%s}' % (at, b'"none"' if at % 2 else b"5")) for at in range(2 * records)))
        for where, key in itertools.product(("SQLite", "PostgreSQL"), ("key", "none")):
            errors, note = self.new_topic(), f"{where}, {'by key' if key == 'key' else 'appended'}"
            database = self.new_table_job(topic, where, {"on.bad.record": "set-aside", "error.topic": errors, "output.table.key": key,
                                                         **({} if where == "PostgreSQL" else {"pipeline.sql": "t.sql"})})
            table = f"CREATE TABLE t (id int {'PRIMARY KEY' if key == 'key' else ''}, cents int)"
            (self.folder / "t.sql").write_text(f"{table} STRICT")
            if database:
                database.run(table)
            self.run_job(f"the job {note}")
            self.recover("status", note, proof="set aside")
            self.recover("audit", note, proof="all are there")
            self.recover(f"retry --record {errors}", f"--record {note}", proof="The next start")
            self.recover("retry --yes", note)
            self.run_job(f"the job that retries {note}")
            assert self.count_rows(database) == records
            self.recover("verify", note, proof="sound")
            if database:
                self.recover("offsets --connect", note, proof="offsets")
                self.recover("rewind --to-batch 1 --yes", note)
            self.recover("restart-from-beginning --yes", note)

    def rows(self, rows: int) -> None:
        """pg_recvlogical stands for Debezium: compare wants an active slot."""
        topic, source = self.new_topic(), self.server.create(next(self.names))
        copy = self.new_table_job(topic, "PostgreSQL", {"output.table": "public.t", "output.table.key": "key",
                                                        "source.database": source.address, "source.exclude.columns": ""})
        assert copy
        for database, wrong in (source, "false"), (copy, "i % 10 = 0"):
            database.run(f"""CREATE TABLE t (id int PRIMARY KEY, note text);
                             INSERT INTO t SELECT i, md5(i::text || ({wrong})) FROM generate_series(1, {rows}) i; ANALYZE t""")
        key, value = events.Table(note=events.TEXT).event(1, "", lsn=int(source.run("SELECT pg_current_wal_lsn() - '0/0'")))
        self.produce(topic, [(key.encode(), value.replace("shop", source.name).encode())])
        self.run_job()
        slot = source.name.replace("-", "_")
        source.run(f"SELECT pg_create_logical_replication_slot('{slot}', 'test_decoding')")
        with subprocess.Popen([postgres_program("pg_recvlogical"), "--start", f"--slot={slot}", "--file=/dev/null",
                               f"--dbname={source.address}"], preexec_fn=die_with_parent) as reader:
            try:
                source.await_rows(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{slot}'", [(True,)])
                self.recover("compare --wait 0", "a tenth differs", code=2, proof="differ")
                self.recover("repair --wait 0 --yes", proof="")
                self.recover("compare --wait 0", "equal", proof="equal")
            finally:
                reader.kill()

    def formats(self, forms: Iterable[str], records: int, fields: int = 14, versions: int = 1) -> None:
        schemas = [make_schemas(fields, version) for version in range(versions)]
        rows = [[draw_field(self.draw, at) for at in range(fields)] for _ in range(VALUES)]
        keys = [b"user-%d" % self.draw.randrange(records) for _ in range(records)]
        (self.folder / "event.avsc").write_text(schemas[0].avro)
        (self.folder / "event.proto").write_text(schemas[0].proto)
        with Registry() as registry:
            for form in forms:
                topic = self.new_topic()
                values = [encode(form, row, each, registry) for row, each in zip(rows, itertools.cycle(schemas))]
                self.produce(topic, zip(keys, itertools.cycle(values)))
                for where, way in itertools.product(("SQLite", "PostgreSQL"), ["appended"] if form in ("long", "text") else WAYS):
                    database = self.new_table_job(topic, where, {"value.format": FORMATS[form], **WAYS[way], **(
                        {"schema.registry.url": registry.url} if FORMATS[form] == "registry" else {})})
                    self.run_job(f"{form}, {where}, {way}")
                    assert self.count_rows(database) == (records if way == "appended" else len(set(keys)))

    def routes(self, records: int, routes: int) -> None:
        """By key, each twentieth record is a tombstone, which concerns all tables."""
        for way, settings in WAYS.items():
            topic, sent, rows = self.new_topic(), list[Record](), dict[int, set[int]]()
            for at in range(records):
                key, route = self.draw.randrange(records) if way == "by key" else at, self.draw.randrange(routes)
                value = {"type": f"type_{route}", **{f"field_{route}_{i}": draw_field(self.draw, i).connect for i in range(3)}}
                is_delete = way == "by key" and at % 20 == 19
                sent.append((b'{"id":%d}' % key, None if is_delete else json.dumps(value).encode()))
                rows[key] = set() if is_delete else rows.get(key, set()) | {route}
            self.produce(topic, sent)
            for where in "SQLite", "PostgreSQL":
                database = self.new_table_job(topic, where, {"output.table": "{route}", "output.table.route": "$.type",
                                                             "output.table.route.others": "create", **settings})
                self.run_job(f"{where}, {way}")
                assert self.count_rows(database, (f"type_{route}" for route in range(routes))) == sum(map(len, rows.values()))


# The small size, and what runs at a size.
PARTS: dict[str, tuple[int, Callable[[Bench, int], None]]] = {
    "records": (40_000, Bench.mirror),
    "batches": (100, lambda bench, size: bench.mirror(30 * size, batch=30)),
    "partitions": (20, lambda bench, size: bench.mirror(200 * size, partitions=size)),
    "bad": (1000, Bench.bad),
    "rows": (10_000, Bench.rows),
    "formats": (4000, lambda bench, size: bench.formats(FORMATS, size)),
    "fields": (35, lambda bench, size: bench.formats(MAIN_FORMATS, 1000, fields=size)),
    "schemas": (20, lambda bench, size: bench.formats(MAIN_FORMATS[1:], 10_000, versions=size)),
    "routed": (10_000, lambda bench, size: bench.routes(size, 20)),
    "routes": (20, lambda bench, size: bench.routes(30_000, size)),
}


def run_part(part: str, topics: At, server: Postgres, build: pathlib.Path, parent: str) -> bool:
    """False when a case grows faster than its size."""
    (size, run), found, is_met = PARTS[part], [], True
    for each in size, size * FACTOR:
        with tempfile.TemporaryDirectory(dir=parent) as folder:
            bench = Bench(topics, server, build.resolve(), pathlib.Path(folder))
            run(bench, each)
            found.append(bench.figures)
    print(f"\n{f'{part}: {size:,} and {size * FACTOR:,}':46} {'seconds':>13} {'CPU seconds':>13} {'peak MiB':>9} ratio")
    for case, small in found[0].items():
        large = found[1][case]
        ratio = large["wall_s"] / small["wall_s"]
        is_faster = ratio > RATIO_MAX and large["wall_s"] > NOISE_S
        is_met &= not is_faster
        print(f"{case:46} {small['wall_s']:6.2f} {large['wall_s']:6.2f} {small['cpu_s']:6.2f} {large['cpu_s']:6.2f} "
              f"{small['peak_mib']:4.0f} {large['peak_mib']:4.0f} {ratio:5.1f}{'  MISSED' * is_faster}", flush=True)
    return is_met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("parts", nargs="*", choices=PARTS)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--folder", default="/var/tmp")
    asked = parser.parse_args()
    with Kafka() as kafka, Postgres(**LOGICAL, autovacuum="off") as server, contextlib.closing(Peer().start()) as peer:
        return int(not all([run_part(part, peer.at(kafka.bootstrap), server, asked.build, asked.folder) for part in asked.parts or PARTS]))


if __name__ == "__main__":
    sys.exit(main())
