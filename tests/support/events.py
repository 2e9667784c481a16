"""Change events as Debezium's connector for PostgreSQL writes them, with Connect's schemas, for a source that is migrated."""

import itertools
import json

INT16, INT, BIGINT, TEXT = ({"type": name} for name in ("int16", "int32", "int64", "string"))
REAL, DOUBLE = {"type": "float"}, {"type": "double"}
DATE = {"type": "int32", "name": "io.debezium.time.Date"}
TIMESTAMP = {"type": "int64", "name": "io.debezium.time.MicroTimestamp"}
INSTANT = {"type": "string", "name": "io.debezium.time.ZonedTimestamp"}
CLOCK = itertools.count(1_700_000_000_000)


def decimal(precision, scale):
    return {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
            "parameters": {"scale": str(scale), "connect.decimal.precision": str(precision)}}


def enum(*labels):
    return {"type": "string", "name": "io.debezium.data.Enum", "parameters": {"allowed": ",".join(labels)}}


def required(schema):
    return {**schema, "optional": False}


def struct(fields):
    return {"type": "struct", "fields": [{"optional": True, **schema, "field": name} for name, schema in fields.items()]}


class Table:
    """The source's table at one time. Each event is later in the source than all that were made before it."""

    def __init__(self, key=("id",), **fields):
        self.key, self.fields = key, {"id": required(INT), **fields}

    def event(self, *values, op="c", snapshot="false", lsn=None, mysql=None):
        """(KEY, VALUE) for a row with these values. mysql: the source is MySQL's database of this name instead."""
        row, now = dict(zip(self.fields, values, strict=True)), next(CLOCK)
        source = {"connector": "postgresql", "ts_ms": now, "snapshot": snapshot, "db": "shop", "schema": "public",
                  "table": "t", "lsn": lsn or now}
        if mysql:
            source = {"connector": "mysql", "ts_ms": now, "snapshot": snapshot, "db": mysql, "table": "t", "server_id": 1,
                      "file": "log.000001", "pos": 4, "row": 0}
        key = {"schema": struct({name: self.fields[name] for name in self.key}), "payload": {name: row[name] for name in self.key}}
        images = {"before": row, "after": None} if op == "d" else {"before": None, "after": row}
        value = {"schema": struct({"before": struct(self.fields), "after": struct(self.fields)}),
                 "payload": {**images, "source": source, "op": op}}
        return compact(key) if self.key else None, compact(value)


def compact(value):
    """As JsonConverter writes it."""
    return json.dumps(value, separators=(",", ":"))
