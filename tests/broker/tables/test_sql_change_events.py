"""Change events that SQL writes to PostgreSQL."""

import base64

import pytest

LARGE = "__debezium_unavailable_value"
UUID = "6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e5"
COLUMNS = {     # name: its type, the SQL's operator, a value, and Debezium's placeholder
    "body": ("text NOT NULL DEFAULT ''", "->>", LARGE + "!", LARGE),
    "doc": ("jsonb", "->>", '{"a": 1}', LARGE),
    "quoted": ("jsonb", "->", {"a": 1}, LARGE),
    "raw": ("bytea", "->>", "AAE=", base64.b64encode(LARGE.encode()).decode()),
    "tags": ("text[]", "->", ["a"], [LARGE]),
    "numbers": ("int[]", "->", [95] * len(LARGE), list(LARGE.encode())),
    "tokens": ("uuid[]", "->", [UUID], ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]),
}


def job(new_case, database, sql, size=0):
    return new_case({"in": 1}, sql=sql, **{"output.database": database.address, "output.create.topics": "true",
                                           "batch.max.records": size})


@pytest.mark.parametrize("size", [1, 0])
def test_a_placeholder_keeps_the_old_value(new_case, database, size):
    names = ", ".join(COLUMNS)
    database.run("CREATE TABLE t (id int PRIMARY KEY, n int" + "".join(f", {name} {each[0]}" for name, each in COLUMNS.items()) + ")")
    values = ", ".join(f"value {each[1]} '{name}'" for name, each in COLUMNS.items())
    case = job(new_case, database, f"INSERT INTO db.t (id, n, {names}) SELECT key, offset, {values} FROM batch", size)
    whole, unchanged = ({name: each[which] for name, each in COLUMNS.items()} for which in (2, 3))
    case.feed(("1", whole), ("2", whole), ("2", unchanged), ("2", unchanged))
    case.until_end()
    first, second = database.rows(f"SELECT n, {names} FROM t ORDER BY id")
    assert second == (3, *first[1:]) and "Debezium's placeholder" not in case.service.log()


def test_typed_value_has_the_placeholder_as_it_comes(new_case, database):
    document, day = {"type": "string", "name": "io.debezium.data.Json"}, {"type": "int32", "name": "io.debezium.time.Date"}
    schema = {"type": "struct", "fields": [{"field": "doc", **document}, {"field": "docs", "type": "array", "items": document},
                                           {"field": "days", "type": "array", "items": day}]}
    whole = {"doc": '{"a": 1}', "docs": ["2"], "days": [1]}
    unchanged = {"doc": LARGE, "docs": [LARGE], "days": list(LARGE.encode())}
    database.run("CREATE TABLE t (id int PRIMARY KEY, doc jsonb, quoted jsonb, docs jsonb[], days date[], after jsonb)")
    case = job(new_case, database, "INSERT INTO db.t (id, doc, quoted, docs, days, after) SELECT key, typed_value ->> 'doc', "
               "typed_value -> 'doc', typed_value -> 'docs', typed_value -> 'days', typed_value FROM batch_changes")
    case.feed(*(("1", {"schema": schema, "payload": row}) for row in (whole, unchanged)))
    case.until_end()
    assert database.rows("SELECT doc, quoted, docs, days::text, after FROM t") == [({"a": 1}, {"a": 1}, [2], "{1970-01-02}", unchanged)]


def test_a_new_row_gets_the_placeholder_with_one_warning(new_case, database):
    database.run("CREATE TABLE history (at int PRIMARY KEY, body text DEFAULT '')")
    case = job(new_case, database, "INSERT INTO db.history (at, body) SELECT offset, value FROM batch", 1)
    case.feed(("1", LARGE), ("1", LARGE))
    case.until_end()
    assert database.rows("SELECT body FROM history") == [(LARGE,)] * 2
    assert case.service.log().count("the column body gets Debezium's placeholder") == 1


def test_a_null_becomes_the_default_only_in_a_needed_column(new_case, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, a int DEFAULT 1, b int DEFAULT 2, c int NOT NULL DEFAULT 3)")
    case = job(new_case, database, "INSERT INTO db.t (id, a, b, c, oncesink_deletes) "
                                   "SELECT key, NULL, value, NULL, value IS NULL FROM batch", 1)
    case.feed(("1", "5"), ("2", "6"), ("2", None))
    case.until_end()
    assert database.rows("SELECT * FROM t") == [(1, None, 5, 3)]
