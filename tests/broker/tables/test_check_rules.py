"""--check=brokers prints each line that a job of tables will need, and changes nothing. With these lines, the job finishes."""

import concurrent.futures
import json
import os
import re
import shutil
import subprocess

import pytest

from events import INT, TEXT, Table
from release_tables import undo_upgrade
from service import program
from table_line import Line

EVERYWHERE = pytest.mark.parametrize("line", ["sqlite", "postgres"], indirect=True)
IN_POSTGRES = pytest.mark.parametrize("line", ["postgres"], indirect=True)
KEYED = "-Xoutput.table.key=key"


@pytest.fixture
def line(request, kafka, topics, name, tmp_path):
    return Line(kafka, topics, name, tmp_path, None if request.param == "sqlite" else request.getfixturevalue("database"))


def send(line, key, **fields):
    line.send((json.dumps({"id": key}).encode(), json.dumps({"id": key, **fields}).encode()))


def send_event(line, source, *values, **how):
    line.send(tuple(part.encode() for part in source.event(*values, **how)))


def check(line, *words, code):
    return line.call("oncesinkd", "--check=brokers", *words, code=code)


def settings(said):
    return re.findall(r"^output\.\S+ = .*", said, re.M)


def assert_needs_nothing(line):
    assert not re.search(r"^ +[!?] |^output\.|^options", check(line, code=0), re.M)


def create(line, sql):
    if not line.database:
        line.run()
    line.execute(sql)


def several(line, *names):
    """Each name gets a topic, which fills the table of that name."""
    inputs = [f"{line.name}.{name}" for name in names]
    line.topics("create_topics", topics={topic: {"partitions": 1} for topic in inputs})
    line.flags[line.flags.index("-t") + 1] = ",".join(inputs)
    line.flags[line.flags.index("--table") + 1] = "{table}"
    line.flags += [KEYED, "-Xoutput.create.columns=false"]
    prefix = line.name

    def to(name):
        other = Line.__new__(Line)
        other.topics, other.name, other.sent = line.topics, f"{prefix}.{name}", [[]]
        return other
    return map(to, names)


@EVERYWHERE
def test_the_fields_of_all_tables_share_one_line(line):
    a, b = several(line, "a", "b")
    line.flags.append("-Xoutput.table.exclude=pin")
    create(line, "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY)")
    send(a, 1, pin="hush")
    line.run()
    assert_needs_nothing(line)
    send(a, 2, pin="hush", x=1)
    send(b, 1, y=1, z=1)
    before = line.ledger("SELECT * FROM oncesink_state"), line.ledger("SELECT * FROM oncesink_event")
    said = check(line, code=77)
    assert settings(said) == ["output.table.exclude = pin, a.$.x, b.$.y, b.$.z"] and "hush" not in said
    assert before == (line.ledger("SELECT * FROM oncesink_state"), line.ledger("SELECT * FROM oncesink_event"))
    line.flags[-1] = f"-X{settings(said)[0]}"
    assert_needs_nothing(line)
    line.run()
    assert_needs_nothing(line)

    del line.flags[-1]
    assert settings(check(line, code=77)) == ["output.table.exclude = pin, a.$.x, b.$.y, b.$.z"]


@IN_POSTGRES
@pytest.mark.parametrize("policy", ["stop", "keep"])
def test_no_value_with_two_readings_hides_another(line, policy):
    many = [f"a_time_with_a_long_name_{i}" for i in range(12)]     # their line is longer than a row's fault
    line.flags += ["-Xoutput.create.columns=false", f"-Xon.bad.record={policy}"]
    line.execute(f"CREATE TABLE t (id int PRIMARY KEY, day date, {', '.join(f'{each} timestamptz' for each in many)})")
    send(line, 1, day="04.03.2026", note="n", **dict.fromkeys(many, 1_800_000_000))
    said = check(line, code=77)
    assert sorted(settings(said)) == ["output.table.exclude = t.$.note",
                                      "output.table.types = " + ", ".join(f"{line.name}.{each}:unix-seconds" for each in many)]
    options, = re.findall(r"^options=.*", said, re.M)
    line.flags += [f"-Xoutput.database={line.database.address}?{options}", *(f"-X{each}" for each in settings(said))]
    assert_needs_nothing(line)
    line.run()
    assert line.database.rows(f"SELECT day, extract(year FROM {many[-1]}) FROM t") == [("2026-03-04", 2027)]


@EVERYWHERE
def test_a_primary_key_is_not_created_unasked(line):
    send(line, 1, v=1)
    send(line, 1, v=2)
    said = check(line, code=77)
    assert "would keep only the latest record of each key" in said and settings(said) == ["output.table.rules = append"]
    tried = line.call("oncesinkd", "--try", text=json.dumps({"key": '{"id":1}', "payload": '{"id":1}'}))
    assert "unless the topic is compacted, the job will stop" in tried
    line.flags.append(KEYED)
    assert_needs_nothing(line)
    line.flags[-1] = f"-X{settings(said)[0]}"
    assert_needs_nothing(line)
    line.run()
    assert len((line.database.rows if line.database else line.ledger)("SELECT * FROM t")) == 2


@IN_POSTGRES
def test_a_new_shared_job_needs_no_line(line):
    line.flags += [KEYED, "-Xgroup.share=true", "-Xdelivery.mode=transactional"]
    send(line, 1, v=1)
    assert_needs_nothing(line)
    assert line.database.types() == {}


@EVERYWHERE
def test_a_table_that_is_gone_is_found(line):
    line.flags.append(KEYED)
    send(line, 1, v=1)
    line.run()
    line.execute("DROP TABLE t")
    command, = re.findall(r"the job has already written .* run: (.*)", check(line, code=77))
    if line.database:
        line.execute(command)
    else:
        subprocess.run(command, shell=True, check=True)
    assert_needs_nothing(line)


@IN_POSTGRES
@pytest.mark.parametrize("way", ["statements", "option"])
def test_triggers_get_a_statement_each_behind_mysql_and_one_option_behind_postgres(line, way):
    a, b, c = several(line, "a", "b", "c")
    line.execute("CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (LIKE a INCLUDING ALL); CREATE TABLE c (LIKE a INCLUDING ALL)")
    for topic in a, b, c:
        send_event(topic, Table(v=INT), 1, 1, **({} if way == "option" else {"mysql": "shop"}))
    line.run()
    line.execute("""CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
        CREATE TRIGGER f BEFORE INSERT ON a FOR EACH ROW EXECUTE FUNCTION f();
        CREATE TRIGGER f BEFORE INSERT ON b FOR EACH ROW EXECUTE FUNCTION f()""")
    said = check(line, code=77)
    statements = re.findall(r"Run: (.*)", said)
    if way == "option":
        assert not statements
        line.flags.append(f"-Xoutput.database={line.database.address}?" + re.search("^options=.*", said, re.M)[0])
        assert_needs_nothing(line)
        line.flags.pop()
        statements = re.findall(r"in: (.*;) Otherwise", said)
    assert len(statements) == 2
    line.execute("".join(statements))
    assert_needs_nothing(line)
    line.execute("ALTER TABLE c ADD FOREIGN KEY (v) REFERENCES a ON DELETE CASCADE")
    assert ("\noptions=-csession_replication_role%3Dreplica\n" in check(line, code=77 if way == "option" else 0)) == (way == "option")


@IN_POSTGRES
def test_a_child_before_its_parent_gets_the_option_and_is_not_set_aside(line):
    parent, child = several(line, "parent", "child")
    line.execute("CREATE TABLE parent (id int PRIMARY KEY, v int); CREATE TABLE child (id int PRIMARY KEY, v int REFERENCES parent)")
    send_event(child, Table(v=INT), 1, 7)
    line.flags.append("-Xon.bad.record=stop")
    for _ in "first", "again":
        log = line.run(code=77)
        assert "skip" not in log and "on.bad.record" not in log
    line.flags.append(f"-Xoutput.database={line.database.address}?" + re.search("options=.*", log)[0])
    line.run()
    assert line.database.rows("TABLE child") == [(1, 7)]


@pytest.mark.parametrize("line", ["sqlite", "postgres"], indirect=True)
def test_a_name_of_underscores_is_not_nearly_that_of_another_table(line):
    line.flags[line.flags.index("--table") + 1] = "__"
    line.flags.append(KEYED)
    send(line, 1, v=1)
    assert_needs_nothing(line)
    line.flags[line.flags.index("--table") + 1] = "___"
    create(line, "CREATE TABLE _ (id int)")
    line.run()


@pytest.mark.parametrize("line, flags", [("sqlite", []), ("postgres", []),
                                         ("postgres", ["-Xgroup.share=true", "-Xdelivery.mode=transactional"])], indirect=["line"])
def test_a_record_that_is_set_aside_needs_no_line(line, flags):
    line.flags += ["-Xoutput.create.columns=false", *flags, "-Xon.bad.record=stop"]
    create(line, "CREATE TABLE t (id int PRIMARY KEY, day date)")
    line.send((None, b"no JSON"))
    send(line, 1, day=20000)
    send(line, 2, day="2026-03-04")
    assert "newest records would be bad records" in check(line, code=77)
    line.flags[-1] = "-Xon.bad.record=keep"
    line.run()
    assert_needs_nothing(line)


@EVERYWHERE
def test_events_from_before_a_migration_need_no_line(line):
    line.flags.append(KEYED)
    send_event(line, Table(v=INT, old=TEXT), 1, 1, "o")
    send_event(line, Table(v=INT), 2, 2)
    line.run()
    line.execute("ALTER TABLE t DROP COLUMN old")
    line.flags.append("-Xoutput.create.columns=false")
    assert_needs_nothing(line)


def test_an_older_job_that_writes_meanwhile_has_no_stale_ledger(new_case, database):
    """The check reads a copy of an older ledger. While it waits for the database, the file gets a later batch."""
    database.run("CREATE TABLE t (id int)")
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t"})
    for number in 1, 2:
        job.feed((None, {"id": number}))
        job.until_end()
        undo_upgrade(job.service, "")
        shutil.copy(job.service.ledger, job.service.folder / f"after-{number}")
    os.replace(job.service.folder / "after-1", job.service.ledger)
    assert job.service.run("--check=brokers") == 77 and "the ledger is stale" in job.service.log()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with database.holding("LOCK oncesink_job"):
            code = pool.submit(job.service.run, "--check=brokers")
            database.await_rows("SELECT count(*) FROM pg_locks WHERE relation = 'oncesink_job'::regclass AND NOT granted", [(1,)])
            os.replace(job.service.folder / "after-2", job.service.ledger)
        assert code.result() == 0, job.service.log()


def test_the_copy_of_an_older_ledger_fills_no_disk_and_leaves_no_file(new_case, tmp_path):
    def check_with(size):
        script = f'mount -t tmpfs -o size={size} tmpfs "$SQLITE_TMPDIR" && "$@"; echo "code $? files $(ls -A "$SQLITE_TMPDIR")."'
        return subprocess.run(["unshare", "--mount", "--map-root-user", "sh", "-c", script, "sh", program(), "--check=brokers", job.service.file],
                              env={**os.environ, "SQLITE_TMPDIR": str(small)}, cwd=job.service.folder,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120).stdout

    small = tmp_path / "small"
    small.mkdir()
    job = new_case({"in": 1}, **{"output.table": "t"})
    job.feed((None, {"id": 1}))
    job.until_end()
    undo_upgrade(job.service, "CREATE TABLE large AS SELECT zeroblob(10000000)")
    said = check_with("8m")
    assert f"MiB in {small}: it has less" in said and "SQLITE_TMPDIR" in said and said.endswith("code 1 files .\n"), said
    said = check_with("14m")     # room for one copy at a time
    assert said.endswith("code 0 files .\n"), said
