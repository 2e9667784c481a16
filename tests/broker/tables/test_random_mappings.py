"""Random tables with hostile names go through a random mapping, into the ledger and into PostgreSQL. Both must equal a
model, `compare` must agree, and `repair` must restore the same rows.

The model parses no setting: it draws what becomes of each field, and then writes the settings for that.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. ONCESINK_SOAK=1: 40 rounds.
"""

import contextlib
import json
import random
import re
import sqlite3

import pytest

from comparing import quoted
from full import SOAK
from seed import new_seed
from service import Service

ROUNDS = 40 if SOAK else 4
CHANGES = 15    # of each table, before and after it gets a new field
LARGE = "__debezium_unavailable_value"
CASES = ["exact", "lower", "snake"]
MODES = [("apply", "replace"), ("mark", "replace"), ("ignore", "replace"), ("apply", "ignore")]     # deletes, upsert
TABLES = [("OrderLines", "orderlines", "order_lines"), ("User", "user", "user"), ("a-b",) * 3, ("Lines", "lines", "lines")]
KEYS = [("Id", "id", "id"), ("shopNo", "shopno", "shop_no"), ("it's\"Key", "it's\"key", "it's\"key")]
FIELDS = [
    ("firstName", "firstname", "first_name"), ("Name", "name", "name"), ("HTTPServer", "httpserver", "http_server"),
    ("line2Text", "line2text", "line2_text"), ("ÜberGröße", "Übergröße", "Über_größe"), ("SELECT", "select", "select"),
    ("geo.Lat", "geo.lat", "geo.lat"), ("aB" * 25, "ab" * 25, "a_b" * 25),
    ('x"); DROP TABLE gate; --', *['x"); drop table gate; --'] * 2),
    *((name,) * 3 for name in ["a b", "o'clock", "%s%n", "$1", "?", "ns:tag", "a,b", "back\\slash", "two\nlines", "tab\tbed",
                               "/*", "[0]", "t", "s", "c1", "excluded", "rowid", "7", "名前", "{table}", "a=b"]),
]
COLUMNS = ["NewName", "order", 'say "x" twice', "l'été", "100%d", "a.b", "$2", "x; --"]


def can_be_listed(field):
    return not re.search(r"[,*\\\n\t]", field)


def in_order(rows):
    return sorted(json.dumps(row, sort_keys=True, ensure_ascii=False) for row in rows)


class Table:
    """A table of the source, its events, and the rows that its copy must have."""

    def __init__(self, mapping, spellings):
        self.mapping, self.draw, self.name = mapping, mapping.draw, spellings[0]
        self.copy_name = mapping.prefix + spellings[mapping.case]
        keys, fields = self.draw.sample(KEYS, self.draw.choice([1, 2])), self.draw.sample(FIELDS, 9)
        self.keys, self.fields = [each[0] for each in keys], [each[0] for each in fields]
        self.columns = {each[0]: each[mapping.case] for each in keys + fields}
        self.new_field = self.fields.pop()
        self.left_out, self.is_users = set(), self.draw.random() < 0.4
        self.source, self.copy = {}, {}     # by the key

    def row_image(self, key):
        return {**dict(zip(self.keys, key, strict=True)),
                **{field: self.draw.choice([None, *[f"v{self.draw.randrange(1000)}"] * 3]) for field in self.fields}}

    def change(self):
        """Returns (key, op, before, after)."""
        key = tuple(self.draw.randint(1, 6 // len(self.keys)) for _ in self.keys)
        old = self.source.pop(key, None)
        if old and self.draw.random() < 0.4:
            if self.mapping.deletes == "apply":
                del self.copy[key]
            return key, "d", old, None
        row = self.source[key] = self.row_image(key)
        unchanged = [field for field in self.fields if old and old.get(field) and self.draw.random() < 0.1]
        row.update({field: old[field] for field in unchanged})
        if key not in self.copy or self.mapping.upsert != "ignore":
            self.copy[key] = row
        return key, "u" if old else "c", None, {**row, **dict.fromkeys(unchanged, LARGE)}

    def records(self, database, first):
        def struct(fields):
            return {"type": "struct", "optional": True, "fields": [
                {"field": each, "type": "int32" if each in self.keys else "string", "optional": each not in self.keys} for each in fields]}
        schema = {"type": "struct", "fields": [{**struct(self.keys + self.fields), "field": each} for each in ("before", "after")]}
        for position in range(first, first + CHANGES):
            key, op, before, after = self.change()
            key = {"schema": struct(self.keys), "payload": dict(zip(self.keys, key, strict=True))}
            yield key, {"schema": schema, "payload": {"op": op, "before": before, "after": after, "source": {
                "connector": "postgresql", "db": database, "schema": "public", "table": self.name, "ts_ms": position, "lsn": position}}}
            if op == "d":
                yield key, None

    def ddl(self, name, column_of, own=()):
        columns = [f"{quoted(column_of(field))} {'int' if field in self.keys else 'text'}" + " DEFAULT 'own'" * (field in own)
                   for field in self.keys + self.fields]
        return f"CREATE TABLE {quoted(name)} ({', '.join(columns)}, PRIMARY KEY ({', '.join(quoted(column_of(each)) for each in self.keys)}));\n"

    def source_sql(self):
        return (f"DROP TABLE IF EXISTS {quoted(self.name)}; {self.ddl(self.name, str)} INSERT INTO {quoted(self.name)} SELECT * FROM "
                f"json_populate_recordset(NULL::{quoted(self.name)}, $rows${json.dumps(list(self.source.values()))}$rows$);")

    def expected(self, is_ledger):
        """The user's own table has columns for the excluded fields, which keep their default."""
        for key, image in self.copy.items():
            row = {field: image.get(field) for field in self.keys + self.fields if field not in self.left_out}
            row.update({field: "own" for field in self.left_out - {self.new_field} if self.is_users})
            row = {self.columns[field][:None if is_ledger else 63]: value for field, value in row.items()}
            if self.mapping.deletes == "mark":
                row[self.mapping.mark] = key not in self.source
            yield row


class Mapping:
    def __init__(self, draw, name, mode):
        self.draw, self.name, (self.deletes, self.upsert) = draw, name, mode
        self.case, self.prefix = draw.randrange(3), draw.choice(["", "Copy_"])
        self.mark = draw.choice(["kafka_deleted", "__deleted", 'Is "gone" now'])
        self.tables = [Table(self, each) for each in TABLES]
        self.lists = {"rename": [], "exclude": [], "include": [], "key.fields": []}
        self.key = draw.choice(["key", "value"])
        self.draw_left_out(draw.choice([[], ["exclude"], ["include"], ["exclude", "include"]]))
        self.draw_renames()
        if self.key == "value" or draw.random() < 0.5:
            self.lists["key.fields"] = [self.entry(table, field) for table in self.tables for field in table.keys]

    def entry(self, table, field):
        return f"{self.draw.choice([table.name, table.copy_name, f'public.{table.name}', f'{self.name}.public.{table.name}'])}.{field}"

    def entries(self, fields, share):
        """Draws (entry, field, its tables). The entries for all tables come first."""
        pairs = [(table, field) for field, _, _ in fields for table in self.tables if field in table.columns and can_be_listed(field)]
        for field in dict.fromkeys(field for _, field in pairs):
            if self.draw.random() < share:
                yield field, field, [table for table, each in pairs if each == field]
        for table, field in pairs:
            if self.draw.random() < share:
                yield self.entry(table, field), field, [table]

    def draw_left_out(self, lists):
        if "include" in lists:
            for table in self.tables:
                table.left_out = {*table.fields, table.new_field}
            for entry, field, tables in self.entries(FIELDS + KEYS, 0.5):
                self.lists["include"].append(entry)
                for table in tables:
                    table.left_out.discard(field)
        for entry, field, tables in self.entries(FIELDS, 0.15 * ("exclude" in lists)):
            self.lists["exclude"].append(entry)
            for table in tables:
                table.left_out.add(field)

    def draw_renames(self):
        """A field may get the column that another one has given up."""
        given_up = []
        for entry, field, tables in self.entries(FIELDS + KEYS, self.draw.choice([0, 0.2, 0.2])):
            column = self.draw.choice(COLUMNS + given_up)
            if can_be_listed(column) and ":" not in column and all(column not in table.columns.values() for table in tables):
                self.lists["rename"].append(f"{entry}:{column}")
                for table in tables:
                    given_up.append(table.columns[field])
                    table.columns[field] = column

    def settings(self):
        own = {"names": CASES[self.case], "key": self.key, "deletes": self.deletes,
               "upsert": self.upsert if self.upsert == "ignore" else self.draw.choice(["replace", "merge"]),
               "deleted.column": self.deletes == "mark" and self.mark != "kafka_deleted" and self.mark,
               **{name: ", ".join(self.draw.sample(entries, len(entries))) for name, entries in self.lists.items()}}
        return {"output.table": self.prefix + "{table}", "output.create.tables": "true", "output.create.columns": "true",
                "batch.max.records": self.draw.choice([10, 0]), **{f"output.table.{name}": value for name, value in own.items() if value}}

    def assert_copied(self, rows_of, is_ledger):
        for table in self.tables:
            rows = rows_of(quoted(table.copy_name))
            for row in rows:
                if self.mark in row:
                    row[self.mark] = {"true": True, "false": False, 1: True, 0: False}[row[self.mark]]
            assert in_order(rows) == in_order(table.expected(is_ledger)), (table.name, is_ledger)


@pytest.fixture(params=range(ROUNDS))
def mapping(request, name):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    return Mapping(random.Random(seed + request.param), name, MODES[request.param % len(MODES)])


@pytest.fixture
def in_ledger(drift, tmp_path, name):
    service = Service(tmp_path / "ledger", {**{setting: value for setting, value in drift.service.settings.items()
                                               if not setting.endswith((".database", ".path"))}, "job.name": f"{name}-ledger"})
    yield service
    service.close()


def test_mapped_tables_equal_the_model_and_compare_agrees(mapping, drift, in_ledger):
    def rows_in_postgres(table):
        return [row for row, in drift.copy.rows(f"SELECT to_jsonb(whole) FROM {table} whole")]

    settings = mapping.settings()
    ddl = "".join(table.ddl(table.copy_name, table.columns.get, table.left_out) for table in mapping.tables if table.is_users)
    print(*(f"{name} = {value}" for name, value in settings.items()), ddl, sep="\n")
    drift.set(**settings, **({"source.database": None} if mapping.upsert == "ignore" else {}))
    drift.copy.run(ddl)
    in_ledger.settings.update(settings)
    assert in_ledger.run("--init") == 0, in_ledger.log_tail()
    with contextlib.closing(sqlite3.connect(in_ledger.ledger)) as ledger:
        ledger.executescript(ddl)
    for has_new_field in False, True:
        for table in mapping.tables:
            table.fields += [table.new_field] * has_new_field
            drift.produce(table.name, list(table.records(drift.source.name, 1 + has_new_field * CHANGES)))
        drift.run_job()
        mapping.assert_copied(rows_in_postgres, is_ledger=False)
        assert in_ledger.run("--until-end") == 0, in_ledger.log_tail()
        mapping.assert_copied(lambda table: list(map(dict, in_ledger.rows(f"SELECT * FROM {table}"))), is_ledger=True)
        in_ledger.close_ledger()
    if mapping.upsert == "ignore":
        return
    drift.source.run("".join(table.source_sql() for table in mapping.tables))
    drift.ask("compare", "--strict", code=0)

    # One row of each table goes, and one value of another row changes.
    damage = []
    for table in mapping.tables:
        name, fields = quoted(table.copy_name), [each for each in table.fields if each not in table.left_out]
        statements = [f"DELETE FROM {name}"]
        if fields:
            statements.append(f"UPDATE {name} SET {quoted(table.columns[mapping.draw.choice(fields)])} = 'wrong'")
        damage += [f"{statement} WHERE ({', '.join(quoted(table.columns[each]) for each in table.keys)}) = ({', '.join(map(str, key))});"
                   for statement, key in zip(statements, table.source, strict=False)]
    drift.copy.run("".join(damage))
    assert sum(table["missing"] + table["differ"] for table in drift.ask("compare", code=2).values()) == len(damage)
    drift.ask("repair", "--yes", "--force", code=0)
    mapping.assert_copied(rows_in_postgres, is_ledger=False)
