"""Each type of field in each type of column, as a value, as the primary key, and as a part of it.

A release fills the tables (`tests/releases/make_ledgers`), and sets aside what doesn't fit. Then today's program gets the
other records again, as a second lot. Each row must be found by its key, and must keep its value. The exceptions are the lines
`RELEASE values FIELD,... PLACE COLUMN,...: reason` of tests/releases/changes.
"""

import itertools
import pathlib
import uuid

from release_ledgers import ARCHIVES
from release_tables import dump_of
from service import Service
from sql_case import encoded


def named(kind, name, **more):
    return {"type": kind, "name": name, **more}


def struct(**members):
    return {"type": "struct", "fields": [{"field": name, "optional": True, **schema} for name, schema in members.items()]}


CONNECT, DEBEZIUM = "org.apache.kafka.connect.data.", "io.debezium."
DECIMAL = named("bytes", CONNECT + "Decimal", parameters={"scale": "2"})
DATE = named("int32", DEBEZIUM + "time.Date")
TEXT, INTEGER, DOUBLE, BYTES = ({"type": kind} for kind in ("string", "int32", "double", "bytes"))
WKB = "AQEAAAAAAAAAAAD4PwAAAAAAAADA"

# Connect's schema, and a value. No two are equal, since they become keys of one table.
FIELDS = {
    "boolean": ({"type": "boolean"}, True),
    "integer": (INTEGER, 7),
    "long": ({"type": "int64"}, 1798119900001),
    "double": (DOUBLE, 2.5),
    "whole-double": (DOUBLE, 3.0),
    "string": (TEXT, "t\\ab é"),
    "digits": (TEXT, "00815"),
    "hex": (TEXT, "cafe0102"),
    "bytes": (BYTES, "AAH/"),
    "decimal": (DECIMAL, "B88="),
    "variable-decimal": ({**struct(scale=INTEGER, value=BYTES), "name": DEBEZIUM + "data.VariableScaleDecimal"},
                         {"scale": 1, "value": "B18="}),
    "date": (DATE, 20811),
    "connect-date": (named("int32", CONNECT + "Date"), 20812),
    "time": (named("int32", DEBEZIUM + "time.Time"), 123456),
    "micro-time": (named("int64", DEBEZIUM + "time.MicroTime"), 49500123456),
    "zoned-time": (named("string", DEBEZIUM + "time.ZonedTime"), "13:45:01Z"),
    "timestamp": (named("int64", DEBEZIUM + "time.Timestamp"), 1798219900123),
    "micro-timestamp": (named("int64", DEBEZIUM + "time.MicroTimestamp"), 1798319900123456),
    "nano-timestamp": (named("int64", DEBEZIUM + "time.NanoTimestamp"), 1798419900123456789),
    "zoned-timestamp": (named("string", DEBEZIUM + "time.ZonedTimestamp"), "2026-12-20T13:45:00.5Z"),
    "duration": (named("int64", DEBEZIUM + "time.MicroDuration"), 90000000),
    "interval": (named("string", DEBEZIUM + "time.Interval"), "P1Y2M3DT4H5M6S"),
    "json": (named("string", DEBEZIUM + "data.Json"), '{"a": [1, "x"]}'),
    "uuid": (named("string", DEBEZIUM + "data.Uuid"), "0f8fad5b-d9cb-469f-a165-70867728950e"),
    "bits": (named("bytes", DEBEZIUM + "data.Bits", parameters={"length": "10"}), "AwI="),
    "point": ({**struct(x=DOUBLE, y=DOUBLE), "name": DEBEZIUM + "data.geometry.Point"}, {"x": 1.5, "y": -2.0}),
    "geometry": ({**struct(wkb=BYTES, srid=INTEGER), "name": DEBEZIUM + "data.geometry.Geometry"}, {"wkb": WKB, "srid": 4326}),
    "vector": (named("array", DEBEZIUM + "data.DoubleVector", items=DOUBLE), [0.5, 1.5]),
    "integers": ({"type": "array", "items": INTEGER}, [1, 2]),
    "decimals": ({"type": "array", "items": DECIMAL}, ["B28="]),
    "dates": ({"type": "array", "items": DATE}, [20813]),
    "map": ({"type": "map", "keys": TEXT, "values": TEXT}, {"k": "v"}),
    "struct": (struct(price=DECIMAL, day=DATE), {"price": "B38=", "day": 20814}),
}
COLUMNS = {
    "postgres": ["text", "boolean", "bigint", "float8", "numeric", "bytea", "jsonb", "date", "time", "timestamp", "timestamptz",
                 "interval", "varbit", "uuid", "text[]", "bigint[]", "bytea[]", "jsonb[]"],
    "ledger": ["untyped", "TEXT", "INTEGER", "REAL", "NUMERIC", "BLOB", "DATE", "TIME", "DATETIME",
               "strict-TEXT", "strict-INTEGER", "strict-REAL", "strict-BLOB", "strict-ANY"],
}
PRIMARY_KEYS = {"value": ["field"], "key": ["v"], "part": ["field", "v"]}


def connect_record(field, names, **row):
    schemas = {"field": TEXT, "lot": INTEGER, "v": FIELDS[field][0]}
    row |= {"field": field, "v": FIELDS[field][1]}
    return encoded({"schema": struct(**{name: schemas[name] for name in names}), "payload": {name: row[name] for name in names}})


class ValuesJob:
    """Has a topic and a table for each type of column and each primary key."""

    def __init__(self, place, folder, topics, postgres):
        self.topics, self.database = topics, None
        self.tables = {f"{place}_{role}_{column}".replace("[]", "s").replace("-", "_").lower(): (role, column)
                       for column in COLUMNS[place] for role in PRIMARY_KEYS}
        self.service = Service(pathlib.Path(folder) / place, {
            "job.name": place, "bootstrap.servers": topics.bootstrap, "input.topics": ",".join(self.tables),
            "output.table": "{topic}", "on.bad.record": "set-aside", "error.topic": f"{place}-error", "batch.interval.ms": 200})
        self.dump = self.service.folder / "database.sql"
        tables = "".join(self.statement(table) for table in self.tables)
        if place == "postgres":
            self.database = postgres.create(f"values-{uuid.uuid4().hex}")
            self.database.run(self.dump.read_text(encoding="utf-8") if self.dump.exists() else tables)
            self.service.settings["output.database"] = self.database.address
        else:
            (self.service.folder / "pipeline.sql").write_text(tables)
            self.service.settings["pipeline.sql"] = "pipeline.sql"

    def statement(self, table):
        role, column = self.tables[table]
        kind = column.removeprefix("strict-").removeprefix("untyped")
        return (f"CREATE TABLE IF NOT EXISTS {table} (field TEXT, lot INTEGER, v {kind}, PRIMARY KEY ({', '.join(PRIMARY_KEYS[role])}))"
                f"{' STRICT' * column.startswith('strict-')};\n")

    def fill(self, lot, pairs):
        """pairs: (table, field). Bytes for a column of text need an entry, which holds for all of the table's records."""
        self.run(lot, [pair for pair in pairs if pair[1] != "bytes"])
        self.service.settings["output.table.types"] = ", ".join(
            f"{table}.v:string" for table, (_, column) in self.tables.items() if column.lower().removeprefix("strict-") == "text")
        self.run(lot, [pair for pair in pairs if pair[1] == "bytes"])

    def run(self, lot, pairs):
        self.topics("produce", records=[
            {"topic": table, "partition": 0, "key": connect_record(field, PRIMARY_KEYS[self.tables[table][0]]),
             "value": connect_record(field, ["field", "lot", "v"], lot=lot)}
            for table, field in pairs])
        assert self.service.run("--until-end", timeout_s=600) == 0, self.service.log_tail()

    def stored(self):
        """{(table, primary key): (field, lot, value as a text)}"""
        text, ask = ("v::text", self.database.rows) if self.database else ("quote(v)", self.service.rows)
        rows = ask(" UNION ALL ".join(f"SELECT '{table}' AS name, field, lot, {text} AS v FROM {table}" for table in self.tables))
        return {(table, tuple({"field": field, "v": value}[name] for name in PRIMARY_KEYS[self.tables[table][0]])): (field, lot, value)
                for table, field, lot, value in rows}


def fill_values(place, folder, topics, postgres):
    """What make_ledgers does. Returns the job's service."""
    job = ValuesJob(place, folder, topics, postgres)
    topics("create_topics", topics={topic: {"partitions": 1} for topic in (*job.tables, f"{place}-error")})
    job.fill(1, [*itertools.product(job.tables, FIELDS)])
    if job.database:
        job.dump.write_text(dump_of(job.database), encoding="utf-8")
    job.service.close()
    return job.service


def changes_on_purpose(release, place):
    """{(field, column)}"""
    heads = [line.partition(":")[0].split() for line in (ARCHIVES / "changes").read_text().splitlines()]
    return {pair for head in heads if head[:2] == [release, "values"] and head[3] == place
            for pair in itertools.product(head[2].split(","), head[4].split(","))}
