"""A record's key doesn't fit the table that the job has created, or would create. Each printed line works when it is pasted."""

import json
import re
import shlex

import pytest

from events import INT, TEXT, Table, compact, required
from table_line import Line

KEYED = "-Xoutput.table.key=key"
EVERYWHERE = pytest.mark.parametrize("line", ["sqlite", "postgres"], indirect=True)


@pytest.fixture
def line(request, kafka, topics, name, tmp_path):
    return Line(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))


def send(line, source, *values, before=None, **how):
    key, value = source.event(*values, **how)
    event = json.loads(value)
    if before:
        event["payload"]["before"] = dict(zip(source.fields, before, strict=True))
    line.send((key.encode(), compact(event).encode()), *[(key.encode(), None)] * (how.get("op") == "d"))


def rows(line, columns):
    sql = f"SELECT {columns} FROM t ORDER BY 1"
    return line.database.rows(sql) if line.database else [tuple(row.values()) for row in line.ledger(sql)]


def paste(line, log):
    line.execute(re.findall(r"[Rr]un: (.*)", log)[-1])


@EVERYWHERE
@pytest.mark.parametrize("is_late", [False, True])
def test_a_tombstone_with_a_plain_key_gets_a_table_with_a_key(line, is_late):
    line.send((b"u1", b'{"a":1}'), (b"u1", b'{"a":2}'), (b"u2", b'{"a":3}'), (b"u2", b'{"a":4}'))
    if is_late:
        line.run()
    line.send((b"u1", None))
    assert "set output.table.key = key" in line.run(code=77)
    line.flags.append(KEYED)
    if is_late:
        statement, command = re.findall(r"this one: (.*) Then run: (.*)", line.run(code=77))[-1]
        line.execute(statement)
        assert "restart-from-beginning" in shlex.split(command)
        line.call("oncesink-recover", "restart-from-beginning", "--yes")
    line.run()
    assert rows(line, "kafka_key, a") == [("u2", 4)]


@EVERYWHERE
@pytest.mark.parametrize("flags, has_table", [([KEYED], True), ([KEYED], False), ([], True)])
def test_a_renamed_key_column_is_renamed_in_the_copy(line, flags, has_table):
    old, new = Table(v=INT), Table(key=("pk",))
    new.fields = {"pk": required(INT), "v": INT}
    line.flags += flags
    send(line, old, 1, 1)
    if has_table:
        line.run()
    send(line, old, 2, 2)
    send(line, new, 1, 5, op="u")
    send(line, new, 3, 3)
    said = line.call("oncesinkd", "--check=brokers", code=77)
    assert "in place of an old one" in said and "ALTER" not in said  # the second event needs the old name
    log = line.run(code=77)
    assert ("DROP COLUMN" in log) != has_table
    paste(line, log)
    line.run()
    assert rows(line, "pk, v") == [(1, 5), (2, 2), (3, 3)]


@pytest.mark.parametrize("key", [("email",), ("id", "email")])
@pytest.mark.parametrize("line, is_late", [("sqlite", False), ("postgres", False), ("postgres", True)], indirect=["line"])
def test_rows_with_null_in_a_unique_key_are_all_copied(line, key, is_late):
    source = Table(key=key, email=TEXT, v=INT)
    line.flags.append(KEYED)
    send(line, source, 1, "a", 1, op="r")
    if is_late:
        line.run()
    for v in 2, 3, 4:
        send(line, source, 1, None, v)
    if is_late:
        paste(line, line.run(code=77))
    line.call("oncesinkd", "--check=brokers")
    line.run()
    assert rows(line, "v, email") == [(1, "a"), (2, None), (3, None), (4, None)]
    send(line, source, 1, None, 5, op="u", before=(1, None, 2))
    send(line, source, 1, "a", 6, op="u")
    send(line, source, 1, None, 3, op="d")
    send(line, source, 1, "b", 3)
    send(line, source, 1, "b", 3, op="d")
    send(line, source, 1, None, 7)
    line.run()
    assert rows(line, "v, email") == [(4, None), (5, None), (6, "a"), (7, None)]
