"""A drawn job: its records, its table, its settings, and the rows that the records mean.

A *trap* is something that the job can't know, so it must refuse. Each trap leaves a Doubt, which tells how to
recognise the refusal, and which of the message's lines is meant. The model parses no record and no setting.
"""

import dataclasses
import decimal

from drawn_values import (BYTES, CENTS, DAY_FIRST, DOCUMENT, INTEGER, MONTH_FIRST, NO_ZONE, SPELLINGS, TEXT,
                          Spelling, draw_meaning, to_json)

WAVE = 8    # records; the job runs to the end after each of two waves
SECRET = "4417secret0093"
BYTE_ORDER_MARK = "\ufeff"
NOTHING = object()      # the record omits the field


@dataclasses.dataclass
class Field:
    name: str
    spelling: Spelling
    records: range = range(2 * WAVE)    # those that have it
    is_typed: bool = False              # by output.table.types
    is_kept: bool = True
    column: str | None = ""             # its name in the user's table: "" is the field's, None is none
    definition: str = ""                # of that column, if it isn't the usual one
    default: str | None = None
    fixed: dict = dataclasses.field(default_factory=dict)   # meanings by offset


@dataclasses.dataclass
class Doubt:
    rule: int
    sign: str           # a regular expression for the message
    line: str           # how the line that is meant begins
    offset: int         # of the first record that can't be written
    instead: tuple = ()     # (what the line has, what is meant), if the message offers that in words
    is_of_value: bool = False   # on.bad.record serves it


@dataclasses.dataclass
class Record:
    offset: int
    key: tuple
    meanings: dict | None   # None: a delete
    is_bad: bool = False


class DrawnJob:
    def __init__(self, draw, trap):
        """`trap`: one of TRAPS, which others may join; None gives a job that must not stop."""
        self.draw = draw
        self.draw_kind()
        while trap and not TRAPS[trap](self):
            self.draw_kind()
        self.traps = [trap] if trap else []
        for other in draw.sample(list(TRAPS), 4 if trap else 0):
            if TRAPS[other](self) and not any({other, each} <= group for each in self.traps for group in APART) and other != trap:
                self.traps.append(other)
        self.settings = {"output.table": "t", "on.bad.record": draw.choice(["stop", "stop", "keep", "set-aside"]),
                         "batch.max.records": draw.choice([0, 0, 5])}
        self.found_by, self.key_fields, self.primary_key = "key", ["id"], "id"
        self.id_type, self.has_text_key, self.value_has_id = "bigint", False, self.is_event or draw.random() < 0.6
        self.doubts, self.statements, self.other_ids, self.bad_offsets = [], [], {}, []
        self.fields = []
        self.draw_fields()
        self.draw_settings()
        for each in self.traps:
            getattr(self, f"trap_{each}")()
        self.add_lists()
        self.records = list(self.draw_records())

    def draw_kind(self):
        self.is_postgres = self.draw.random() < 0.55
        self.shape = self.draw.choice(["plain", "plain", "plain", "schema", "schema", "event", "event", "bare event"])
        self.is_event, self.has_schema = self.shape.endswith("event"), self.shape in ("schema", "event")
        self.is_users = self.shape == "bare event" or self.draw.random() < 0.55

    def add(self, name, spelling, **how):
        self.fields.append(Field(name, spelling, **how))
        return self.fields[-1]

    def spellings(self):
        if self.shape == "plain":
            return [each for each in SPELLINGS if each.is_plain]
        return [each for each in SPELLINGS if each.schema]

    def draw_fields(self):
        draw = self.draw
        for number, spelling in enumerate(draw.sample(self.spellings(), 6)):
            field = self.add(f"f{number}", spelling, is_kept=draw.random() < 0.9)
            # The user's own column of SQLite may round a number without a type.
            needs_type = self.is_users and (spelling.needs_type if self.is_postgres else spelling.kind == "long decimal")
            field.is_typed = self.shape == "plain" and field.is_kept and (draw.random() < 0.4 or needs_type)
        if self.is_users:
            self.add("note", TEXT, default="none")
        self.hides_pin = any(each.spelling is DOCUMENT and each.is_kept for each in self.fields) and draw.random() < 0.5
        if draw.random() < 0.4 or {"renamed_secret", "lost_exclusion"} & {*self.traps}:
            self.add("card", TEXT, is_kept=False, column=None, fixed=dict.fromkeys(range(2 * WAVE), SECRET))
        self.excluded = [each.name for each in self.fields if not each.is_kept]

    def draw_settings(self):
        draw = self.draw
        if not self.is_users:
            self.settings |= {"output.create.tables": "true", "output.create.columns": "true"}
            self.add("late", draw.choice([TEXT, INTEGER]), records=range(WAVE, 2 * WAVE))
        if draw.random() < 0.4 or not (self.is_users or self.is_event):
            self.settings["output.table.key"] = "key"
        self.types = ["debezium"] if self.shape == "bare event" else []
        if draw.random() < 0.2:
            self.settings["output.table.deletes"] = "ignore"
        # A retried record that a later one has merged with stays set aside.
        if draw.random() < 0.3 and (not self.traps or self.settings["on.bad.record"] == "stop"):
            self.settings["output.table.upsert"] = "merge"
        if draw.random() < 0.5:
            self.add("lastName", TEXT, column="last_name")
            by_rule = draw.random() < 0.5 and not {"no_column", "near_name"} & {*self.traps}
            self.settings |= {"output.table.names": "snake"} if by_rule else {"output.table.rename": "lastName:last_name"}

    def add_lists(self):
        def entry(name):
            return self.draw.choice(["", "t."]) + name

        self.types += [f"{entry(each.name)}:{each.spelling.type}" for each in self.fields if each.is_typed]
        paths = [f"$.{each.name}.pin" for each in self.fields if each.spelling is DOCUMENT and self.hides_pin]
        lists = {"output.table.types": self.types, "output.table.exclude": [*map(entry, self.excluded), *paths]}
        if not paths and not {"no_column", "renamed_secret", "lost_exclusion"} & {*self.traps} and self.draw.random() < 0.3:
            del lists["output.table.exclude"]
            lists["output.table.include"] = ["id", "shop", "n", *(entry(each.name) for each in self.fields if each.is_kept)]
        self.settings |= {name: ", ".join(entries) for name, entries in lists.items() if entries}

    def doubt(self, *arguments, **how):
        self.doubts.append(Doubt(*arguments, **how))

    # Rule 1: a value arrives with its meaning.

    def trap_unit(self):
        for name in self.draw.sample(["since", "until"], self.draw.choice([1, 2])):
            spelling = self.draw.choice([each for each in SPELLINGS if each.needs_type])
            self.add(name, spelling)
            self.doubt(1, f"{name}: a number without a unit", "output.table.types", 0,
                       instead=(r"[a-z-]+$", spelling.type), is_of_value=True)

    def trap_day_or_month(self):
        spelling = self.add("born", self.draw.choice([DAY_FIRST, MONTH_FIRST])).spelling
        self.doubt(1, "born: the day or the month", "options=", 0,
                   instead=("DMY$", "DMY" if spelling is DAY_FIRST else "MDY"), is_of_value=True)

    def trap_no_zone(self):
        self.add("seen", NO_ZONE)
        self.statements.append("""ALTER DATABASE :"DBNAME" SET TimeZone = 'Asia/Tokyo';""")
        self.doubt(1, "seen: a time without a zone", "options=", 0, is_of_value=True)

    def trap_no_base64(self):
        self.add("letter", Spelling("bytes", "bytea", write=bytes.decode), fixed=dict.fromkeys(range(2 * WAVE), b"Dear Ada,"))
        self.doubt(1, "letter: the column is for bytes", "output.table.types", 0, is_of_value=True)

    def trap_no_schema(self):
        self.add("price", CENTS)
        self.types.remove("debezium")
        self.doubt(1, "Debezium's (time|decimal) has no schema", "output.table.types", 0)

    def trap_guess(self):
        """The first wave has numbers, so the job guesses bigint."""
        self.add("zip", Spelling("digits", "text"), fixed={
            offset: 1000 + offset if offset < WAVE else f"0{offset}" for offset in range(2 * WAVE)})
        self.doubt(1, "zip: the column's type may be guessed", "ALTER TABLE", WAVE, is_of_value=True)

    def trap_bytes_as_text(self):
        self.add("photo", Spelling("base64", "text", schema=BYTES.schema), fixed=dict.fromkeys(range(2 * WAVE), "AAH/"))
        self.doubt(1, "photo: the field has bytes", "output.table.types", 0)

    # Rule 2: each field has a column, or is named as left out.

    def trap_no_column(self):
        line = self.draw.choice(["output.table.exclude", "output.create.columns", *["ALTER TABLE"] * self.is_postgres])
        if self.shape == "bare event":      # nothing tells the column's type
            line = "output.table.exclude"
        first = self.draw.choice([0, WAVE])
        for name in self.draw.sample(["coupon", "Gift Wrap"], self.draw.choice([1, 2])):
            self.add(name, self.draw.choice([TEXT, INTEGER]), records=range(first, 2 * WAVE), column=None,
                     is_kept=line != "output.table.exclude")
        self.doubt(2, "no column for these fields: .*(coupon|Gift Wrap)", line, first)

    def trap_near_name(self):
        self.add("firstName", TEXT, column="first_name")
        self.doubt(2, "firstName", "output.table.rename", 0)

    # Rule 3: write what the record says.

    def trap_rounding(self):
        self.add("total", CENTS, definition="numeric(14,1)")
        self.doubt(3, "total", "ALTER TABLE", 0, is_of_value=True)

    def trap_null(self):
        offset = self.draw.choice([0, WAVE])
        self.add("state", TEXT, definition="text NOT NULL DEFAULT 'new'",
                 fixed={each: None if each == offset else "paid" for each in range(2 * WAVE)})
        self.doubt(3, "state", "ALTER TABLE", offset, is_of_value=True)

    # Rule 4: never guess which row.

    def find_by(self, meant, sign, offset=0):
        self.settings.pop("output.table.key", None)
        self.found_by = meant
        self.doubt(4, sign, f"output.table.key = {meant}", offset)

    def trap_other_key(self):
        first = self.draw.choice([0, WAVE])
        self.value_has_id = True
        self.other_ids = {offset: self.draw.randint(7, 9) for offset in range(first, 2 * WAVE)}
        self.find_by(self.draw.choice(["key", "value"]), "key differs from its value's field", first)

    def trap_unasked_key(self):
        self.settings.pop("output.table.upsert", None)     # it would ask for a key
        self.find_by("key", "would keep only the latest record of each key")

    def trap_serial(self):
        self.id_type, self.has_text_key, self.value_has_id = "bigserial", True, False
        self.find_by(self.draw.choice(["key", "none"]), "the serial column id would get the record's key")

    def trap_no_key(self):
        self.primary_key = None
        self.find_by("none", "an update or a delete would become a new row", 2 * WAVE)

    def trap_wider_key(self):
        self.settings.pop("output.table.key", None)
        self.key_fields = ["id", "shop"]
        self.doubt(4, "key has the field shop, which the table's key lacks", "ALTER TABLE", 0)

    # Rule 5: don't begin where the result is known to be wrong.

    def trap_dropped_table(self):
        self.doubt(5, "the table .* doesn't exist, but", "CREATE" if self.is_postgres else "sqlite3", WAVE)

    def trap_trigger(self):
        self.statements += ["CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = -1; RETURN NEW; END';",
                            "CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION stamp();"]
        self.doubt(5, "has a row trigger", "ALTER TABLE", 0)

    # Rule 6: excluded means nowhere.

    def trap_renamed_secret(self):
        card = next(each for each in self.fields if each.name == "card")
        card.records = range(WAVE)
        self.fields = [each for each in self.fields if each.name != "late"]
        self.add("card_no", TEXT, records=range(WAVE, 2 * WAVE), is_kept=False, column=None, fixed=card.fixed)
        self.doubt(6, "has lost the excluded field card", "output.table.exclude", WAVE)

    def trap_lost_exclusion(self):
        self.doubt(6, "to keep fields out of the tables", "output.table.exclude", WAVE)

    def trap_bad_record(self):
        """No line cures it."""
        self.bad_offsets = [self.draw.randrange(1, WAVE), self.draw.randrange(WAVE + 1, 2 * WAVE)]

    # The records.

    def draw_value(self, field, offset):
        """The first record of a wave has all values, so that each trap works, and each guess has a value."""
        if offset in field.fixed:
            return field.fixed[offset]
        if offset % WAVE and self.draw.random() < 0.25:
            return self.draw.choice([None, NOTHING]) if self.shape == "plain" else None
        return draw_meaning(self.draw, field.spelling)

    def draw_records(self):
        present = set()
        for offset in range(2 * WAVE):
            key = tuple(self.draw.randint(1, 6 // len(self.key_fields)) for _ in self.key_fields)
            if offset % WAVE and key in present and self.found_by == "key" and self.draw.random() < 0.3 \
                    and offset not in self.bad_offsets:
                present.remove(key)
                yield Record(offset, key, None)
                continue
            values = {each.name: self.draw_value(each, offset) for each in self.fields if offset in each.records}
            values = {name: value for name, value in values.items() if value is not NOTHING}
            if offset in self.bad_offsets:
                yield Record(offset, (100 + offset,) * len(key), values, is_bad=True)
                continue
            present.add(key)
            yield Record(offset, key, values)

    def is_update(self, record):
        earlier = [each for each in self.records[:record.offset] if each.key == record.key]
        return bool(earlier) and earlier[-1].meanings is not None

    def struct(self, names, fields=()):
        return {"type": "struct", "optional": True, "fields": [
            *({"field": name, "type": "int64", "optional": name == "n"} for name in names),
            *({**(each.spelling.schema or {}), "field": each.name, "optional": True} for each in fields)]}

    def spell(self, record):
        """(key, value) for Kafka."""
        key = dict(zip(self.key_fields, record.key, strict=True))
        fields = [each for each in self.fields if record.offset in each.records]
        own = {**(key if self.value_has_id else {}), "n": "many" if record.is_bad else record.offset}
        if record.offset in self.other_ids:
            own["id"] = self.other_ids[record.offset]
        schema, value = self.struct(own, fields), None
        if record.meanings is not None:
            value = own | {each.name: None if record.meanings[each.name] is None else each.spelling.write(record.meanings[each.name])
                           for each in fields if each.name in record.meanings}
        if self.is_event:
            schema = {"type": "struct", "fields": [{**schema, "field": each} for each in ("before", "after")]}
            value = {"op": "d" if value is None else "u" if self.is_update(record) else "c", "after": value,
                     "before": None if value else {**dict.fromkeys(["n", *(each.name for each in fields)]), **key},
                     "source": {"connector": "postgresql", "db": "shop", "schema": "public", "table": "t",
                                "ts_ms": 1 + record.offset, "lsn": 1 + record.offset}}
        if self.has_schema:
            key, value = {"schema": self.struct(key), "payload": key}, value and {"schema": schema, "payload": value}
        text = value and self.draw.choice([*[""] * 7, BYTE_ORDER_MARK]) + to_json(value)
        if record.is_bad and (record.offset % 2 or not self.refuses_types()):
            text = text[:-1]
        return str(record.key[0]) if self.has_text_key else to_json(key), text

    # The table.

    def refuses_types(self):
        """The ledger's table for Debezium's types isn't STRICT, and a created one may have the type ANY."""
        return self.is_users and (self.is_postgres or self.shape != "bare event")

    def knows_type(self, field):
        """If nothing tells a field's type, its value means only the number or the string that it is."""
        return self.shape != "plain" or field.is_typed or (self.is_postgres and self.is_users and field.column is not None)

    def ledger_type(self, field):
        kind = field.spelling.kind
        if self.shape == "bare event":
            return {"decimal": "DECIMAL(14,2)", "bytes": "BLOB", "document": "TEXT"}.get(
                kind, "TEXT" if field.spelling.column == "timestamptz" else field.spelling.column)
        if kind in ("integer", "boolean"):
            return "INTEGER"
        if kind.endswith("decimal") or not self.knows_type(field):
            return "ANY"
        return "BLOB" if kind == "bytes" else "TEXT"

    def ddl(self):
        """The column `own` has no field. A new row gets its default, and an upsert leaves it alone."""
        integer = "bigint" if self.is_postgres else "INTEGER"
        columns = [f"{name} {self.id_type if self.is_postgres else integer}" for name in self.key_fields]
        columns += [f"n {integer}", "own text DEFAULT (lower('NEW'))"]
        for field in self.fields:
            if field.column is not None:
                definition = field.definition or (field.spelling.column if self.is_postgres else self.ledger_type(field))
                columns.append(f"{field.column or field.name} {definition}" + (f" DEFAULT '{field.default}'" if field.default else ""))
        columns += [f"PRIMARY KEY ({self.primary_key})"] if self.primary_key else []
        strict = " STRICT" if not self.is_postgres and self.refuses_types() else ""
        return " ".join([f"CREATE TABLE IF NOT EXISTS t ({', '.join(columns)}){strict};", *self.statements])

    # The model.

    def stored_kind(self, field):
        kind = field.spelling.kind
        if self.knows_type(field) or kind == "document":
            return kind
        is_number = isinstance(field.spelling.write(self.records[field.records[0]].meanings[field.name]), decimal.Decimal)
        return "decimal" if is_number else "as it is"

    def row_of(self, record, old):
        """`old`: the row that it replaces, or None."""
        row = {**dict(zip(self.key_fields, record.key, strict=True)), "n": record.offset}
        if self.found_by == "value":
            row["id"] = self.other_ids.get(record.offset, row["id"])
        if self.found_by == "none" and not self.value_has_id:
            del row["id"]
        for field in self.fields:
            column = field.column or field.name
            if old and field.name not in record.meanings and "output.table.upsert" in self.settings:
                row |= {column: old[column]} if column in old else {}
                continue
            meaning = record.meanings.get(field.name, field.default)
            if meaning is None or not field.is_kept:
                continue
            if field.spelling is DOCUMENT and self.hides_pin:
                meaning = {"city": meaning["city"]}
            row[column] = meaning if self.knows_type(field) else field.spelling.write(meaning)
        return row

    def rows_after(self, count, left_out=(), is_second_wave=False):
        """The rows after so many records, without their NULLs."""
        rows = {}
        for record in self.records[:min(count, WAVE)]:
            self.apply(record, rows, left_out)
        if is_second_wave and "dropped_table" in self.traps:
            rows = {}
        if is_second_wave and self.is_users:    # the test writes this between the waves
            rows = {key: row | {"own": "changed"} for key, row in rows.items()}
        for record in self.records[WAVE:count]:
            self.apply(record, rows, left_out)
        return sorted(rows.values(), key=lambda row: row["n"])

    def apply(self, record, rows, left_out):
        if record.is_bad or record.offset in left_out:
            return
        if record.meanings is None:
            if "output.table.deletes" not in self.settings:
                rows.pop(record.key, None)
            return
        key = {"key": record.key, "value": self.other_ids.get(record.offset, record.key[0]), "none": record.offset}[self.found_by]
        rows[key] = self.row_of(record, rows.get(key)) | ({"own": rows.get(key, {}).get("own", "new")} if self.is_users else {})


def own_postgres(job, *shapes):
    return job.is_postgres and job.is_users and job.shape in shapes


# Each trap, and the jobs that it fits.
TRAPS = {
    "unit": lambda job: own_postgres(job, "plain"),
    "day_or_month": lambda job: own_postgres(job, "plain"),
    "no_zone": lambda job: own_postgres(job, "plain"),
    "no_base64": lambda job: own_postgres(job, "plain"),
    "no_schema": lambda job: job.shape == "bare event",
    "guess": lambda job: job.is_postgres and not job.is_users and job.shape == "plain",
    "bytes_as_text": lambda job: job.is_users and job.has_schema,
    "no_column": lambda job: job.is_users,
    "near_name": lambda job: job.is_users,
    "rounding": lambda job: own_postgres(job, "event"),
    "null": lambda job: own_postgres(job, "event"),
    "other_key": lambda job: job.is_users and not job.is_event,
    "unasked_key": lambda job: not job.is_users and not job.is_event,
    "serial": lambda job: own_postgres(job, "plain"),
    "no_key": lambda job: job.is_users and job.is_event,
    "wider_key": lambda job: own_postgres(job, "plain", "schema", "event"),
    "dropped_table": lambda job: not job.is_users,
    "trigger": lambda job: own_postgres(job, "event", "bare event"),
    "renamed_secret": lambda job: job.is_event,
    "lost_exclusion": lambda job: True,
    "bad_record": lambda job: True,
}
# A job has at most one trap of each group.
APART = [{"other_key", "unasked_key", "serial", "no_key", "wider_key"}, {"no_column", "near_name"},
         {"no_column", "renamed_secret"}, {"guess", "dropped_table"}]
