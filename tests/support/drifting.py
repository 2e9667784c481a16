"""A small source and its copy, which drift apart at random, for crash/test_compare_load.py.

    tables = Tables(source, copy, draw, story)
    tables.change(DELETES)  # in the source, with events
    tables.damage()         # without events
    tables.wrong()          # Counter({"users": 2}), by the tests' own comparison

No damage makes the job refuse an event, and no event of change() makes the damage grow. Without a key, an event needs
its old row. So there, damage takes only rows with a negative id away, which never change in the source.
"""

import collections
import itertools
import json

from postgres_tables import LONG

IDS = 12
KEYS = {"users": ["id"], "documents": ["id"], "payments": [], "sales": ["id", "month"], "visits": []}
ROOTS = "sales", "visits"

DDL = """
CREATE TABLE users (id int PRIMARY KEY, n int, email text UNIQUE);
CREATE TABLE documents (id int PRIMARY KEY, n int, body text NOT NULL);
CREATE TABLE payments (id int, n int);
CREATE TABLE sales (id int, n int, month int, PRIMARY KEY (id, month)) PARTITION BY LIST (month);
CREATE TABLE visits (id int, n int, month int) PARTITION BY LIST (month);
CREATE TABLE sales_other PARTITION OF sales DEFAULT;
ALTER TABLE payments REPLICA IDENTITY FULL;
ALTER TABLE visits REPLICA IDENTITY FULL;
"""
PARTITIONS = """
CREATE TABLE sales_{month} PARTITION OF sales FOR VALUES IN ({month});
CREATE TABLE visits_{month} PARTITION OF visits FOR VALUES IN ({month});
ALTER TABLE visits_{month} REPLICA IDENTITY FULL;
"""
ROWS = f"""
INSERT INTO users SELECT id, 0, id FROM generate_series(1, {IDS}) id;
INSERT INTO documents SELECT id, 0, {LONG} FROM generate_series(1, {IDS}) id;
INSERT INTO payments SELECT id, 0 FROM generate_series(-5, {IDS}) id, generate_series(1, 2);
"""
ROWS_OF_MONTH = f"""
INSERT INTO sales SELECT id, 0, {{month}} FROM generate_series(1, {IDS}, 2) id;
INSERT INTO visits SELECT id, 0, {{month}} FROM generate_series(-5, {IDS}, 2) id, generate_series(1, 2);
"""


def one_row(table, where="id > 0"):
    """A condition for any one row, even if the table has an equal one."""
    return f"ctid = (SELECT ctid FROM {table} t WHERE {where} ORDER BY md5(t::text || {{new}}) LIMIT 1)"


# These leave no row in the source that would tell of them. The update's event has a placeholder for `body`.
DELETES = [
    *(f"DELETE FROM {table} WHERE {one_row(table)}" for table in ("users", "payments", "sales_{month}", "visits_{month}")),
    "UPDATE documents SET n = {new} WHERE id = {id}; DELETE FROM documents WHERE id = {id}",
]
CHANGES = [
    *DELETES,
    *(f"UPDATE {table} SET n = {{new}} WHERE {one_row(table)}"
      for table in ("users", "documents", "payments", "sales_{month}", "visits_{month}")),
    # A unique value goes from one row to another.
    "INSERT INTO users VALUES ({id}, 0, 'a{new}') ON CONFLICT (id) DO UPDATE SET email = 'a{new}'; "
    "UPDATE users SET email = 'b{new}' WHERE id = {id}; INSERT INTO users VALUES ({new}, 0, 'a{new}')",
    f"INSERT INTO documents VALUES ({{id}}, 0, {LONG}) ON CONFLICT DO NOTHING",
    "INSERT INTO payments VALUES ({id}, 0), ({id}, 0)",
    "INSERT INTO sales VALUES ({new}, 0, {month})",
    "INSERT INTO visits VALUES ({id}, 0, {month}), ({id}, 0, {month})",
    f"UPDATE sales SET id = {{new}}, month = {{other}} WHERE month = {{month}} AND {one_row('sales_{month}')}",
]
DAMAGED = {"users": "true", "payments": "id < 0", "sales_{month}": "true", "visits_{month}": "id < 0"}
DAMAGES = [
    *(f"DELETE FROM {table} WHERE {one_row(table, where)}" for table, where in DAMAGED.items()),
    *(f"UPDATE {table} SET n = {{new}} WHERE {one_row(table, where)}" for table, where in DAMAGED.items()),
    *(f"INSERT INTO {table} SELECT * FROM {table} WHERE {one_row(table)}" for table in ("payments", "visits_{month}")),
    f"UPDATE documents SET n = {{new}} WHERE {one_row('documents')}",
    f"UPDATE users SET email = 'wrong{{new}}' WHERE {one_row('users')}",
    "INSERT INTO users VALUES ({new}, 0)",
    "INSERT INTO sales VALUES ({new}, 0, {month})",
]


class Tables:
    def __init__(self, source, copy, draw, story):
        """story: a file that gets all SQL."""
        self.source, self.copy, self.draw, self.story = source, copy, draw, story
        self.numbers = itertools.count(IDS + 1)
        self.months = []    # whose partitions both sides have
        self.run(source, DDL + ROWS)
        self.run(copy, DDL)
        for _ in range(2):
            self.add_month(in_copy=True)

    def say(self, *lines):
        with self.story.open("a") as file:
            print(*lines, sep="\n", file=file)

    def run(self, database, sql):
        self.say(f"-- in the {'source' if database is self.source else 'copy'}\n{sql}")
        database.run(sql)

    def run_each(self, database, statements):
        draw = self.draw
        self.run(database, "".join(sql.format(id=draw.randint(1, IDS), new=next(self.numbers), month=draw.choice(self.months),
                                              other=draw.choice(self.months)) + ";\n" for sql in statements))

    def change(self, statements):
        self.run_each(self.source, statements)

    def damage(self):
        self.run_each(self.copy, self.draw.sample(DAMAGES, self.draw.choice([1, 3, 9])))

    def add_column(self):
        self.run(self.source, f"ALTER TABLE users ADD c{next(self.numbers)} int DEFAULT 1")

    def add_month(self, in_copy):
        """Without in_copy, the job creates loose tables for the new partitions."""
        month = next(self.numbers)
        if in_copy:
            self.run(self.copy, PARTITIONS.format(month=month))
            self.months.append(month)
        self.run(self.source, (PARTITIONS + ROWS_OF_MONTH).format(month=month))
        return month

    def attach(self, month):
        """Fails if repair has put the month's rows into the default partition."""
        self.run(self.copy, "".join(f"ALTER TABLE {root} ATTACH PARTITION {root}_{month} FOR VALUES IN ({month});"
                                    for root in ROOTS))
        self.months.append(month)

    def drop(self, database, month):
        self.run(database, f"DROP TABLE sales_{month}, visits_{month}")

    def drop_month(self):
        """Only in the source. A new month takes its place."""
        month = self.months.pop(0)
        self.drop(self.source, month)
        self.add_month(in_copy=True)
        return month

    def wrong(self):
        """{table or partition: how many of its rows are wrong}. Without a key, a changed row is missing and surplus."""
        query = " UNION ALL ".join(f"SELECT '{table}' AS name, tableoid::regclass, to_jsonb(t)::text FROM {table} t"
                                   for table in KEYS)
        source, copy = (collections.Counter(database.rows(query)) for database in (self.source, self.copy))
        rows = ((source - copy) + (copy - source)).elements()
        keys = {(name, *([json.loads(row)[column] for column in KEYS[table]] or [number]))
                for number, (table, partition, row) in enumerate(rows) for name in (table, partition)}
        return collections.Counter(name for name, *_ in keys)
