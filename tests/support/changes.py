"""Tables of PostgreSQL that notice how their rows are written, and random records for them.

Keys and values come from small sets, so that records meet each other. Some values are refused.
"""

import dataclasses
import json

from sql_case import encoded

UNAVAILABLE = "__debezium_unavailable_value"
TIME_MS = 1_700_000_000_000

# What the tables below need. `log` has what their triggers have seen.
COMMON = """
CREATE EXTENSION citext;
CREATE COLLATION blind (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN digit AS int CHECK (VALUE < 9);
CREATE TABLE log (name text, key int, nth bigint, what text);
CREATE FUNCTION note(text, int, text) RETURNS void LANGUAGE sql AS
    'INSERT INTO log SELECT $1, $2, count(*), $3 FROM log WHERE name = $1 AND key = $2';
CREATE FUNCTION note_row() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE total bigint;
BEGIN
    IF NEW.a = 9 THEN RAISE 'nine'; END IF;
    EXECUTE format('SELECT sum(a) FROM %I', TG_TABLE_NAME) INTO total;
    PERFORM note(TG_TABLE_NAME, 0, concat_ws(' ', TG_WHEN, TG_OP, OLD, NEW, total));
    RETURN coalesce(NEW, OLD);
END $$;
CREATE FUNCTION note_rows() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM note(TG_TABLE_NAME, id, concat_ws(' ', TG_OP, changed)) FROM changed;
    RETURN NULL;
END $$;
"""

NUMBERS = {"id": [1, 2, 3, 4, 5]}
FIELDS = {"a": range(10), "b": ["x", "y", "z", "tab\t\\", "7", "ö" * 5, "x" * 6]}


@dataclasses.dataclass
class Table:
    columns: str                # each table also has `n`, the number of the row's record
    keys: dict = dataclasses.field(default_factory=lambda: NUMBERS)     # {column: its values}
    fields: dict = dataclasses.field(default_factory=lambda: FIELDS)
    more: str = ""              # SQL behind the list of columns; @ is the table's name

    def create(self, name):
        return f"CREATE TABLE @ (n int, {self.columns}) {self.more};".replace("@", name)


def keyed_by(kind, *values):
    return Table(f"id {kind} PRIMARY KEY, a int, b text", {"id": values})


def with_child(action):
    """No topic fills the child."""
    return Table("id int PRIMARY KEY, a int, b text", {"id": range(1, 9)}, more=f""";
        CREATE TABLE @_child (id int, parent int REFERENCES @ ON UPDATE CASCADE ON DELETE {action});
        INSERT INTO @ (id) SELECT generate_series(1, 8);
        INSERT INTO @_child SELECT id, id FROM @ WHERE id > 2""")


def tree(action):
    """Within one statement a child may come before its parent. So records only delete the parents, 11 to 18."""
    return Table(f"id int PRIMARY KEY, a int REFERENCES @ ON UPDATE CASCADE ON DELETE {action}, b text",
                 fields={"a": [11, 12, 13, 14, 15, 16, 17, 18, 99], "b": FIELDS["b"]},
                 more="; INSERT INTO @ (id, a) SELECT id, CASE WHEN id > 16 THEN id - 2 END FROM generate_series(11, 18) id")


PLAIN = "id int PRIMARY KEY, a int, b text"
TABLES = {
    "plain": Table(PLAIN, fields={**FIELDS, "a": [*range(9), "no number"]}),
    "pair": Table("id int, shop text, a int, b text, PRIMARY KEY (shop, id)", {"id": [1, 2, 3], "shop": ["a", "a "]}),
    "uniq": Table("id int PRIMARY KEY, a int UNIQUE, b text"),
    "checked": Table("id int PRIMARY KEY, a int CHECK (a < 9), b text, CHECK (a > 2 OR b <> 'x')"),
    "required": Table("id int PRIMARY KEY, a int NOT NULL, b text"),
    "short": Table("id int PRIMARY KEY, a int, b varchar(5)"),
    "domained": Table("id int PRIMARY KEY, a digit, b text"),
    "made": Table(f"{PLAIN}, c int GENERATED ALWAYS AS (100 / a) STORED"),
    "defaults": Table("id int PRIMARY KEY, a int NOT NULL DEFAULT 42, b text DEFAULT 'none', c text DEFAULT 'c'"),
    "zeros": keyed_by("int", 1, "01", 2, "+2", 3),
    "decimals": keyed_by("numeric", "1", "1.0", "1.00", "2", "2.0", "3.5"),
    "nocase": keyed_by("citext", "a", "A", "b", "B", "c", "d"),
    "collated": keyed_by("text COLLATE blind", "a", "A", "b", "B", "c", "d"),
    "times": keyed_by("timestamptz", "2026-01-01T12:00:00Z", "2026-01-01T13:00:00+01:00", "2026-01-02T00:00:00Z",
                      "2026-01-03T00:00:00Z"),
    "tree_cascade": tree("CASCADE"),
    "tree_null": tree("SET NULL"),
    "cascades": with_child("CASCADE"),
    "nulls": with_child("SET NULL"),
    "restricts": with_child("RESTRICT"),
    "each_row": Table(PLAIN, more=""";
        CREATE TRIGGER b BEFORE UPDATE ON @ FOR EACH ROW EXECUTE FUNCTION note_row();
        CREATE TRIGGER a AFTER INSERT OR UPDATE OR DELETE ON @ FOR EACH ROW EXECUTE FUNCTION note_row()"""),
    "each_statement": Table(PLAIN, more="".join(
        f"; CREATE TRIGGER t_{op} AFTER {op} ON @ REFERENCING {age} TABLE AS changed EXECUTE FUNCTION note_rows()"
        for op, age in [("insert", "NEW"), ("update", "NEW"), ("delete", "OLD")])),
    "parted": Table(PLAIN, more="""PARTITION BY RANGE (id);
        CREATE TABLE @_low PARTITION OF @ (CHECK (a < 8)) FOR VALUES FROM (1) TO (3);
        CREATE TABLE @_high PARTITION OF @ FOR VALUES FROM (3) TO (5)"""),
    "deferring": Table("id int PRIMARY KEY DEFERRABLE, a int CHECK (a < 9), b text"),
    "soft": Table(f"{PLAIN}, kafka_deleted boolean, kafka_offset bigint"),
    "timed": Table(f"{PLAIN}, kafka_partition int, kafka_timestamp bigint"),
    "keyless": Table("a int CHECK (a < 9), b text", {}),
    "keyless_soft": Table("a int, b text, kafka_deleted boolean", {}),
}


class Records:
    """Draws the records of one table's topic, for the peer's `produce`."""

    def __init__(self, draw, topic, table):
        self.draw, self.topic, self.table = draw, topic, table
        self.all, self.rows = [], []
        # Some rounds have no odd records, so that long runs of them are written together.
        self.oddness = draw.choice([0, 0.1, 0.3])
        self.deletions = draw.choice([0.05, 0.2])

    def is_odd(self):
        return self.draw.random() < self.oddness

    def key(self):
        return {column: self.draw.choice(values) for column, values in self.table.keys.items()}

    def key_to_delete(self):
        is_parent = "REFERENCES @" in self.table.columns and self.draw.random() < 0.4
        return {"id": self.draw.randrange(11, 19)} if is_parent else self.key()

    def row(self, is_event):
        row = {"n": len(self.all)}
        for column, values in self.table.fields.items():
            if not self.is_odd():
                row[column] = self.draw.choice(values)
            elif self.draw.random() < 0.5:
                row[column] = None
        if is_event and self.is_odd():
            row["b"] = UNAVAILABLE
        return row

    def add(self, key, value, partition=0, timestamp=None, **headers):
        self.all.append({"topic": self.topic, "partition": partition, "key": encoded(key or None), "value": encoded(value),
                         "timestamp": timestamp or TIME_MS + len(self.all) + self.draw.randrange(5),
                         "headers": [[f"__debezium.{name}", encoded(json.dumps(text))] for name, text in headers.items()]})

    def add_event(self, key, op, before=None, after=None, **headers):
        self.add(key, {"before": before, "after": after, "op": op}, **headers)

    def add_plain(self):
        if self.draw.random() < self.deletions:
            self.add(self.key_to_delete(), None)
        else:
            self.add(self.key(), self.row(False))

    def add_without_key(self):
        """`before` is mostly a row that is there."""
        op = self.draw.choice("ccud") if self.rows else "c"
        before = None if op == "c" else self.draw.choice(self.rows[-4:])
        after = None if op == "d" else self.row(op == "u")
        self.add_event(None, op, before, after)
        self.rows += [after] if after else []

    def add_change(self):
        key = self.key()
        if self.is_odd() and self.draw.random() < 0.05:
            self.add_event(None, "t")
        elif not key:
            self.add_without_key()
        elif self.is_odd() and self.draw.random() < 0.4:
            new = self.key()
            self.add_event(key, "d", before=key, newkey=new)
            self.add(key, None, newkey=new)
            self.add_event(new, "c", after={**new, **self.row(True)}, oldkey=key)
        elif self.draw.random() < self.deletions:
            key = self.key_to_delete()
            self.add_event(key, "d", before=key)
        elif self.draw.random() < 0.5:
            self.add_plain()
        else:
            self.add_event(key, self.draw.choice("cu"), after={**key, **self.row(True)})
