"""A job does what its settings say, but warns if its table then gets less or more than a user would expect."""


import pytest

from table_line import Line


@pytest.fixture
def line(request, kafka, topics, name, tmp_path):
    return Line(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
@pytest.mark.parametrize("rules, stops", [("--append", True), ("-Xoutput.table.key=none", True), ("-Xoutput.table.key=key", False)])
def test_a_second_job_stops_if_it_would_double_the_rows(line, rules, stops):
    line.send((b'{"id":1}', b'{"id":1}'))
    line.run(rules)
    line.flags.append(f"-Xjob.name={line.name}-again")
    assert (f"rows would be written twice: job '{line.name}' is at offset 1" in line.run(rules, code=78 * stops)) == stops
    line.flags[-1] += "-elsewhere"
    line.flags[line.flags.index("--table") + 1] = "u"
    line.run(rules)


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
@pytest.mark.parametrize("columns, has_sql, rows", [
    ("n int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, id int", False, 2), ("id serial PRIMARY KEY", False, 1),
    ("n serial PRIMARY KEY, id int", True, 2), ("id serial PRIMARY KEY", True, 1), ("id int", True, 2)])
def test_a_second_job_stops_if_its_rows_lack_the_tables_key(line, columns, has_sql, rows):
    line.execute(f"CREATE TABLE t ({columns})")
    if has_sql:
        (line.folder / "t.sql").write_text("INSERT INTO db.t (id) SELECT value ->> 'id' FROM batch;")
        (line.folder / "t.conf").write_text("pipeline.sql = t.sql\n")
        at = line.flags.index("--table")
        line.flags[at:at + 2] = ["t.conf"]
    line.send((b"1", b'{"id":1}'))
    line.run()
    line.flags.append(f"-Xjob.name={line.name}-again")
    assert ("rows would be written twice" in line.run(code=78 if rows == 2 else 0)) == (rows == 2)
    assert line.database.rows("SELECT count(*) FROM t") == [(1,)]


@pytest.mark.parametrize("line", ["sqlite"], indirect=True)
def test_a_restart_names_a_topic_that_is_no_longer_read(line, topics):
    line.send((None, b'{"a":1}'))
    line.run("--append")
    assert "isn't read now" not in line.call("oncesink-recover", "restart-from-beginning", "--append")
    topics("create_topics", topics={f"{line.name}-new": {"partitions": 1}})
    line.flags[line.flags.index("-t") + 1] += "-new"
    said = line.call("oncesink-recover", "restart-from-beginning", "--append")
    assert f"{line.name}[0] isn't read now, but also goes from offset 1 to 0" in said and "a second time" in said


@pytest.mark.parametrize("line", ["sqlite"], indirect=True)
@pytest.mark.parametrize("year, warns", [(2020, False), (2262, True)])
def test_a_start_in_the_future_is_warned_of(line, year, warns):
    assert ("input.start is in the future" in line.run(f"-Xinput.start={year}-01-01T00:00:00Z")) == warns
