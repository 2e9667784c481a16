"""Random tables of a source in PostgreSQL, and random transactions on them, for crash/test_random_debezium.py.

    tables = draw_tables(draw, 10, key_has_table=True)
    source.run(source_ddl(tables))
    source.run(draw_transactions(draw, tables, 100))

There is no model of the rows. The statements are drawn blindly from few keys, and PostgreSQL refuses some of them.

Left out is what the guide lists under "What Debezium loses": the types of LOST, generated columns, deferrable keys, and
a REPLICA IDENTITY USING INDEX that lacks the primary key's columns. There are no schema changes.
"""

from postgres_tables import COMMON, TYPES
from source_tables import literal

LOST = {"numeric_nan", "timetz_zone", "int_matrix", "varbit"}
KEYS_MAX = {1: 16, 2: 4, 3: 3}      # the values of one column, by the number of the key's columns
UNIQUES_MAX = 24
SHARD_STEP = 100                    # between the keys of two shards, where they must differ
SHARD_FIELD = "__dbz__physicalTableIdentifier"      # which the router adds to the key

# type: its value for a number
KEY_TYPES = {
    "integer": "{}",
    "bigint": "9007199254740993 + {}",
    "text": """'ø "{}'""",
    "uuid": "md5('{}')::uuid",
    "date": "date '1969-12-28' + {}",
    "timestamp": "timestamp '2026-12-24' + {} * interval '1.001001 s'",
    "numeric(10,2)": "{} * 1.25 - 5",
    "bytea": "int4send({})",
}
# type: a value of more than 2 kB for a number. PostgreSQL stores it out of line.
LARGE_TYPES = {
    "text": "repeat('{} ', 800)",
    "bytea": "convert_to(repeat('{} ', 800), 'UTF8')",
    "jsonb": "jsonb_build_object('a', repeat('{} ', 800))",
    "text[]": "ARRAY[repeat('{} ', 800)]",
    "integer[]": "array_fill({}, ARRAY[700])",
    "real[]": "array_fill({}::real, ARRAY[700])",
}

ATTEMPT = """CREATE PROCEDURE attempt(statement text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE statement;
EXCEPTION WHEN unique_violation OR foreign_key_violation THEN
END $$;
"""


class RandomTable:
    """One topic, and one table of the copy. In the source it is one table, or two shards that a router unites.

    Its columns: k0… are the primary key, u is unique, c0… have any type, big0… are large, and p0… refer to a parent."""

    def __init__(self, draw, name, earlier, key_has_table):
        self.name, self.key_has_table = name, key_has_table
        self.shards = [f"{name}_a", f"{name}_b"] if draw.random() < 0.2 else [name]
        self.is_routed = len(self.shards) > 1
        self.partitions = draw.choice([1, 1, 3])
        self.key = {f"k{n}": draw.choice(list(KEY_TYPES)) for n in range(draw.choice([0, 1, 1, 1, 2, 3]))}
        self.identity = draw.choice(["DEFAULT"] * 4 + ["FULL"] * 2 + ["INDEX"] if self.key else
                                    ["DEFAULT", "FULL", "FULL", "FULL", "INDEX"])
        self.is_append_only = not self.key and self.identity == "DEFAULT"     # PostgreSQL refuses other changes
        self.has_unique = self.identity == "INDEX" or draw.random() < 0.25
        self.small = {f"c{n}": TYPES[draw.choice(sorted(TYPES.keys() - LOST))] for n in range(draw.randint(1, 4))}
        self.large = {f"big{n}": draw.choice(list(LARGE_TYPES)) for n in range(draw.choice([0, 0, 1, 1, 2]))}
        self.is_truncated = draw.random() < 0.3
        self.changes_keys = bool(self.key) and draw.random() < 0.6
        parents = [table for table in earlier if table.key and not table.is_routed]
        may_refer = parents and not self.is_routed and not self.is_append_only
        self.parent = draw.choice(parents) if may_refer and draw.random() < 0.35 else None
        self.on_delete = draw.choice(["CASCADE", "SET NULL", "NO ACTION"])
        self.references = {f"p{n}": kind for n, kind in enumerate(self.parent.key.values())} if self.parent else {}

    def ddl(self, name, more_key=None):
        """more_key: a text column that joins the primary key."""
        columns = {**self.key, **({"u": "integer NOT NULL UNIQUE"} if self.has_unique else {}),
                   **{column: kind for column, (kind, _) in self.small.items()}, **self.large, **self.references}
        key = list(self.key)
        if more_key:
            columns[f'"{more_key}"'] = "text"
            if key or self.has_unique:      # without a primary key, Debezium takes a unique column
                key = [*(key or ["u"]), f'"{more_key}"']
        parts = [f"{column} {kind}" for column, kind in columns.items()]
        if key:
            parts.append(f"PRIMARY KEY ({', '.join(key)})")
        if self.parent:
            parts.append(f"FOREIGN KEY ({', '.join(self.references)}) REFERENCES {self.parent.name} "
                         f"ON UPDATE CASCADE ON DELETE {self.on_delete}")
        identity = self.identity
        if identity == "INDEX":
            parts += [f"CONSTRAINT {name}_identity UNIQUE ({', '.join(['u', *self.key])})"] if self.key else []
            identity = f"USING INDEX {name}_{'identity' if self.key else 'u_key'}"
        return (f"CREATE TABLE {name} ({', '.join(parts)});\nALTER TABLE {name} REPLICA IDENTITY {identity}"
                + "".join(f", ALTER {column} SET STORAGE EXTERNAL" for column in self.large) + ";\n")

    def draw_key(self, draw, shard):
        first = 0 if self.key_has_table else SHARD_STEP * self.shards.index(shard)
        return {column: KEY_TYPES[kind].format(first + draw.randrange(KEYS_MAX[len(self.key)]))
                for column, kind in self.key.items()}

    def draw_values(self, draw, shard):
        """{column: SQL} of all columns but the key's."""
        values = {column: draw.choice([*map(literal, texts), "NULL"]) for column, (_, texts) in self.small.items()}
        for column, kind in self.large.items():
            values[column] = LARGE_TYPES[kind].format(draw.randrange(1000, 9999)) if draw.random() < 0.8 else "NULL"
        if self.has_unique:
            values["u"] = str(SHARD_STEP * self.shards.index(shard) + draw.randrange(UNIQUES_MAX))
        if self.parent:
            row = some_rows(draw, self.parent.name, 1)
            values |= {column: f"(SELECT {key} FROM {self.parent.name} WHERE {row})"
                       for column, key in zip(self.references, self.parent.key, strict=True)}
        return values

    def draw_statements(self, draw, only_inserts):
        shard = draw.choice(self.shards)
        key, values = self.draw_key(draw, shard), self.draw_values(draw, shard)
        insert = f"INSERT INTO {shard} ({', '.join(key | values)}) VALUES ({', '.join((key | values).values())})"
        rows = some_rows(draw, shard, draw.choice([1, 1, 1, 4]))

        def update(cells):
            return f"UPDATE {shard} SET {', '.join(f'{column} = {cells[column]}' for column in cells)} WHERE {rows}"
        choices = [(30, [insert])]
        if self.is_truncated and not only_inserts:
            choices.append((2, [f"TRUNCATE {shard} CASCADE"]))
        if not self.is_append_only and not only_inserts:
            changed = draw.sample(sorted(values), draw.randint(1, min(2, len(values))))
            choices += [(35, [update({column: values[column] for column in changed})]),
                        (8, [f"DELETE FROM {shard} WHERE {rows}"])]
            if key:
                choices.append((8, [f"DELETE FROM {shard} WHERE ({', '.join(key)}) = ({', '.join(key.values())})", insert]))
            if self.changes_keys:
                column = draw.choice(list(key))
                choices.append((25, [update({column: key[column]})]))
        return draw.choices([statements for _, statements in choices], [weight for weight, _ in choices])[0]


def some_rows(draw, table, count):
    """A condition. The same seed picks the same rows."""
    return f"ctid IN (SELECT ctid FROM {table} t ORDER BY md5(t::text || '{draw.randrange(10**6)}') LIMIT {count})"


def draw_tables(draw, count, key_has_table):
    """key_has_table: the router adds SHARD_FIELD to the key, so two shards may have the same keys."""
    tables = []
    for number in range(count):
        tables.append(RandomTable(draw, f"t{number}", tables, key_has_table))
    return tables


def source_ddl(tables):
    return COMMON + ATTEMPT + "".join(table.ddl(shard) for table in tables for shard in table.shards)


def copy_ddl(tables):
    """The source's own, with one table for all shards."""
    return COMMON + "".join(table.ddl(table.name, SHARD_FIELD if table.is_routed and table.key_has_table else None)
                            for table in tables)


def draw_transactions(draw, tables, count, only_inserts=False):
    lines = []
    for _ in range(count):
        statements = [each for _ in range(draw.randint(1, 5))
                      for each in draw.choice(tables).draw_statements(draw, only_inserts)]
        lines += ["BEGIN;", *(f"CALL attempt($${each}$$);" for each in statements),
                  "ROLLBACK;" if draw.random() < 0.05 else "COMMIT;"]
    return "".join(f"{line}\n" for line in lines)
