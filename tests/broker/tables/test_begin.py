"""A job doesn't begin to fill a table whose rows would be wrong. After what its message advises, it finishes."""

import json
import re
import subprocess

import pytest

from events import INT, Table
from table_line import Line

SOURCE = Table(v=INT)
KEYED = "-Xoutput.table.key=key"
EVERYWHERE = pytest.mark.parametrize("line", ["sqlite", "postgres"], indirect=True)
IN_POSTGRES = pytest.mark.parametrize("line", ["postgres"], indirect=True)
ZERO = "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.v = 0; RETURN new; END';"


@pytest.fixture
def line(request, kafka, topics, name, tmp_path):
    line = Line(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))
    line.flags.append(KEYED)
    return line


def send(line, *values, **how):
    line.send(tuple(part.encode() for part in SOURCE.event(*values, **how)))


def rows(line, table="t"):
    sql = f"SELECT id, v FROM {table} ORDER BY id"
    return line.database.rows(sql) if line.database else [tuple(row.values()) for row in line.ledger(sql)]


def paste(line, log):
    command = re.findall(r"[Rr]un: (.*)", log)[-1]
    if line.database:
        line.execute(command)
    else:
        subprocess.run(command, shell=True, check=True)


@EVERYWHERE
def test_a_renamed_table_is_not_created_again_and_misses_no_delete(line):
    send(line, 1, 1)
    send(line, 2, 2)
    line.run()
    line.execute("ALTER TABLE t RENAME TO people")
    send(line, 1, 1, op="d")
    assert "the table t doesn't exist, but the job has already written" in line.run(code=78)
    line.flags[line.flags.index("--table") + 1] = "people"
    line.run()
    assert rows(line, "people") == [(2, 2)]


@EVERYWHERE
def test_another_table_is_filled_from_the_middle_only_if_the_user_creates_it(line):
    send(line, 1, 1)
    line.run()
    line.flags[line.flags.index("--table") + 1] = "u"
    send(line, 2, 2)
    paste(line, line.run(code=78))
    line.run()
    assert (rows(line), rows(line, "u")) == ([(1, 1)], [(2, 2)])


@EVERYWHERE
def test_a_dropped_table_is_filled_again_from_the_beginning(line):
    send(line, 1, 1)
    line.run()
    line.execute("DROP TABLE t")
    send(line, 2, 2)
    line.run(code=78)
    line.call("oncesink-recover", "restart-from-beginning", "--yes")
    line.run()
    assert rows(line) == [(1, 1), (2, 2)]


@EVERYWHERE
def test_a_table_is_created_after_its_first_record_was_skipped(line):
    line.send((None, b"no JSON"))
    send(line, 1, 1)
    line.run("-Xbatch.max.records=1", "-Xon.bad.record=stop", code=77)
    line.call("oncesink-recover", "skip", "--to", f"{line.name}[0]=1", "--reason", "no JSON", "--yes")
    line.run()
    assert rows(line) == [(1, 1)]


@EVERYWHERE
def test_no_table_is_created_beside_one_of_nearly_its_name(line):
    line.run()
    line.execute('CREATE TABLE "T_" (id int)')
    send(line, 1, 1)
    log = line.run(code=78)
    assert "but the table T_ does" in log
    paste(line, log)
    line.run()
    assert rows(line) == [(1, 1)]


@EVERYWHERE
@pytest.mark.parametrize("has_snapshot", [False, True])
def test_a_new_copy_needs_a_snapshot_if_events_have_expired(line, has_snapshot):
    send(line, 1, 1)
    send(line, 2, 2)
    line.topics("delete_records", before={line.name: {0: 1}})
    if has_snapshot:
        send(line, 1, 1, op="r", snapshot="true")
    else:
        assert "Then set: input.start = earliest" in line.run(code=78)
        line.flags.append("-Xinput.start=earliest")
    line.run()
    assert rows(line) == [(1, 1)] * has_snapshot + [(2, 2)]


@IN_POSTGRES
@pytest.mark.parametrize("way, value", [("DISABLE", 7), ("ENABLE ALWAYS", 0), ("replica", 7)])
def test_a_trigger_fires_for_change_events_only_if_it_is_meant(line, way, value):
    line.execute(f"""CREATE TABLE t (id int PRIMARY KEY, v int); {ZERO}
                     CREATE TRIGGER "F" BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()""")
    line.send((b'{"id":1}', b'{"id":1,"v":7}'))
    line.run()
    send(line, 2, 7)
    log = line.run(code=78)
    assert rows(line) == [(1, 0)]
    if way == "replica":
        line.flags.append(f"-Xoutput.database={line.database.address}?" + re.search("options=.*", log)[0])
    else:
        line.execute(re.search("in: (.*;) Otherwise", log)[1].replace("DISABLE", way))
    line.run()
    assert rows(line) == [(1, 0), (2, value)]


@IN_POSTGRES
@pytest.mark.parametrize("policies", ["", "CREATE POLICY p ON t USING (id > 5)",
                                      "CREATE POLICY p ON t USING (true); CREATE POLICY r ON t AS RESTRICTIVE FOR DELETE USING (id > 5)"])
def test_row_security_hides_no_row_from_a_delete(line, policies):
    line.execute(f"""CREATE ROLE "{line.name}" LOGIN PASSWORD 'p'; GRANT CREATE ON SCHEMA public TO "{line.name}";
        CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1); GRANT ALL ON t TO "{line.name}";
        ALTER TABLE t ENABLE ROW LEVEL SECURITY; {policies}""")
    line.flags.append(f"-Xoutput.database={line.database.address_for(f'{line.name}:p')}")
    send(line, 1, 1, op="d")
    send(line, 2, 2)
    paste(line, line.run(code=78))
    line.run()
    assert rows(line) == [(2, 2)]


@IN_POSTGRES
@pytest.mark.parametrize("way, count", [("paste", 2), ("empty", 1)])
def test_a_second_job_doubles_rows_only_if_it_is_meant(line, way, count):
    line.flags.append("-Xoutput.table.key=none")
    line.send((None, b'{"id":1,"v":1}'))
    line.run()
    line.flags.append(f"-Xjob.name={line.name}-again")
    log = line.run(code=78)
    assert f"rows would be written twice: job '{line.name}' is at offset 1" in log
    if way == "paste":
        paste(line, log)
    else:
        line.execute("TRUNCATE t")
    line.run()
    assert rows(line) == [(1, 1)] * count


def test_a_partition_and_its_whole_table_are_not_both_filled(new_case, database):
    case = new_case({"db.public.whole": 1, "db.public.part": 1}, **{"output.database": database.address, "output.table": "{table}"})
    database.run("CREATE TABLE whole (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF whole DEFAULT")
    for table in "whole", "part":
        case.feed((None, {"id": 1}), topic=f"db.public.{table}")
    case.until_end(78)
    assert f"add {case.name}-db.public.whole to input.topics.exclude" in case.service.log()
    case.service.settings["input.topics"] = f"{case.name}-db.public.part"
    case.until_end()
    assert database.rows("TABLE whole") == [(1,)]


@pytest.mark.parametrize("action, left", [("CASCADE", []), ("SET NULL", [(None,)])])
def test_a_cascade_of_the_ledger_needs_a_trigger(new_case, action, left):
    case = new_case({"in": 1}, **{"output.table": "t", "output.table.key": "key"}, sql=f"""
        CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE TABLE child (parent INT REFERENCES t ON DELETE {action});""")
    case.feed(({"id": 1}, {"id": 1}), ({"id": 1}, None))
    case.until_end(78)
    subprocess.run(["sqlite3", case.service.ledger, "INSERT INTO child VALUES (1)"], check=True)
    with (case.service.folder / "pipeline.sql").open("a") as sql:
        sql.write(re.search("Add this to pipeline.sql: (.*)", case.service.log())[1])
    case.until_end()
    assert case.rows("SELECT parent FROM child") == left


@EVERYWHERE
@pytest.mark.parametrize("pin", ["text", "text DEFAULT '***'", "text DEFAULT 0", "real DEFAULT 0", "numeric(10,2) DEFAULT 0"])
def test_an_update_without_a_key_stops_only_if_an_excluded_column_has_values(line, pin):
    def update(old):
        event = {"op": "u", "before": {"id": 1, "v": old, "pin": "x"}, "after": {"id": 1, "v": old + 1, "pin": "x"}, "source": {}}
        line.send((None, json.dumps(event).encode()))

    line.run()
    line.execute(f"CREATE TABLE t (id int, v int, pin {pin}); INSERT INTO t (id, v) VALUES (1, 1)")
    line.flags.append("-Xoutput.table.exclude=pin")
    update(1)
    update(2)
    line.run("-Xbatch.max.records=1")
    assert rows(line) == [(1, 3)]
    line.execute("UPDATE t SET pin = '7'")
    update(3)
    assert "in the excluded column pin" in line.call("oncesinkd", "--check=brokers", code=77)
    line.execute(re.findall(r"Run: (.*)", line.run(code=77))[-1])
    line.run()
    assert rows(line) == [(1, 4)]
