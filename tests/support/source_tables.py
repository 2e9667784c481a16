"""What postgres_tables.py and mysql_tables.py share: a table of a source, with its life as SQL."""

import collections

# name    SCHEMA.TABLE
# before  runs before Debezium's snapshot, and `after` when the snapshot is complete
# follow  is what the owner of the copy does, between the snapshot's records and the later ones
Table = collections.namedtuple("Table", "name ddl before after follow", defaults=[""])

FIRST_IDS = 1, 101      # of a type's rows from the snapshot, and of those from the log


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def type_table(schema, name, kind, values):
    """Each value, and a NULL where the type allows it, comes once from the snapshot and once from the log."""
    values = values if kind.endswith("NOT NULL") else [*values, "NULL"]
    inserts = [f"INSERT INTO t_{name} VALUES " + ", ".join(f"({id}, {value})" for id, value in enumerate(values, first)) + ";"
               for first in FIRST_IDS]
    return Table(f"{schema}.t_{name}", f"CREATE TABLE t_{name} (id int PRIMARY KEY, v {kind});", *inserts)


def script(tables, part):
    """The SQL of one field of all these tables."""
    return "".join(f"{sql}\n" for table in tables if (sql := getattr(table, part)))
