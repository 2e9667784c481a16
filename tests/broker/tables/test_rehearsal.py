"""oncesinkd --check=rows. The tests write the old sink's tables themselves; test_jdbc_sink.py has a real sink."""

import concurrent.futures
import subprocess

import pytest

from manual import blocks
from service import program
from shared_sql import POD
from sql_case import encoded

ORDERS = """CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, at timestamptz, note varchar(5));
            INSERT INTO t VALUES (1, 11, '2026-03-01 10:00Z', 'new'), (2, 20, '2026-03-01 10:00Z', 'new');"""
WAITING_LOOKUPS = """SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
                     AND wait_event_type = 'Lock' AND query LIKE 'WITH oncesink_rows%'"""


def order(number, n, **fields):
    return {"id": number}, {"id": number, "n": n, "at": "2026-03-01T10:00:00Z", "note": "new", **fields}


RECORDS = [order(1, 10), order(2, 20), order(3, 30), order(1, 11), ({"id": 3}, None)]


@pytest.fixture
def taker(new_case, database):
    """The old sink has written the records of each partition into the tables."""
    def make(tables, *partitions):
        database.run(tables)
        job = new_case({"in": len(partitions)}, **{"output.database": database.address, "output.table": "t"})
        job.service.settings["input.start"] = f"group:connect-{job.name}"
        for number, records in enumerate(partitions):
            job.feed(*records, partition=number)
        job.topics("alter_group", group=f"connect-{job.name}",
                   offsets={f"{job.name}-in": dict(enumerate(map(len, partitions)))})
        return job
    return make


def rehearse(job, code, *settings, check="rows"):
    given = {**job.service.settings, **dict(each.split("=", 1) for each in settings)}
    job.service.file.write_text("".join(f"{name} = {value}\n" for name, value in given.items()))
    done = subprocess.run([program(), f"--check={check}", job.service.file], capture_output=True, text=True,
                          timeout=120, cwd=job.service.folder)
    print(done.stdout, done.stderr)
    assert done.returncode == code
    return done.stdout + done.stderr


def test_a_right_table_has_no_finding_and_is_only_read(taker, database):
    job = taker(ORDERS, RECORDS)
    before = database.texts()
    with database.holding("LOCK t IN EXCLUSIVE MODE"):
        said = rehearse(job, 0)
    assert "records: 5; rows equal: 2, deleted: 1, different: 0" in said and "constraints, triggers" in said
    assert database.texts() == before and not list(job.service.folder.glob("*.db*"))


@pytest.mark.parametrize("change, settings, finding", [
    pytest.param("UPDATE t SET at = at + '1h'", [], "the column at differs (2)", id="time zone"),
    pytest.param("", ["output.table=u", "output.create.tables=true"], "the table is missing", id="no table"),
    pytest.param("CREATE TABLE u (LIKE t INCLUDING ALL)", ["output.table=u"], "a row is missing (2)", id="wrong table"),
    pytest.param("", ["output.table.key=value", "output.table.key.fields=n"], "a row is missing (2)", id="wrong key"),
    pytest.param("", ["output.table.key=none"], "no row equals the job's: the nearest differs in n (1)", id="no key"),
    pytest.param("UPDATE t SET note = '***'", [], "id = 1: the job has 'new', the table '***'", id="MaskField"),
    pytest.param("ALTER TABLE t ADD shop text; UPDATE t SET shop = 'a'", ["output.table.upsert=merge"],
                 "leave the filled column shop NULL (2)", id="InsertField"),
    pytest.param("ALTER TABLE t DROP note", ["output.create.columns=true"], "add the column note (4)", id="ReplaceField"),
    pytest.param("INSERT INTO t VALUES (3)", [], "the job would have deleted (1)", id="deletes"),
    pytest.param("", ["output.table.deletes=ignore"], "a row is missing (1)", id="no deletes"),
    pytest.param("ALTER TABLE t ADD kafka_deleted bool DEFAULT false", [], "a row is missing (1)", id="soft deletes"),
    pytest.param("", ["output.table.upsert=ignore"], "the column n differs (1)", id="no updates"),
    pytest.param("ALTER TABLE t ALTER note TYPE varchar(2) USING 'ne'", [], "note refuses a value (2)", id="cut"),
    pytest.param("ALTER TABLE t ALTER id SET DEFAULT 1", ["output.table.key=none"],
                 "drop the field for the column id (4)", id="generated key"),
    pytest.param("", ["input.start=earliest"], "no row was checked", id="no records"),
])
def test_it_finds(taker, change, settings, finding):
    assert finding in rehearse(taker(ORDERS + change, RECORDS), 77, *settings)


@pytest.mark.parametrize("settings", [{}, POD], ids=["alone", "shared"])
def test_a_second_try_is_told_that_the_first_is_ahead(taker, settings):
    job = taker(ORDERS + "CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u TABLE t", RECORDS)
    job.service.settings |= {"input.start.takeover": "true", **settings}
    job.feed(order(4, 40))
    job.until_end()
    assert "written twice" not in job.service.log() + rehearse(job, 0)
    again = f"{job.name}-again"
    job.service.settings |= {"job.name": again, "group.id": again, "ledger.path": job.service.folder / "again.db"}
    told = f"job '{job.name}' is at offset 6"
    assert told in " ".join(rehearse(job, 77).split())
    rehearse(job, 0, "output.table=u")
    job.until_end()     # with a key, no row comes twice
    job.topics("alter_group", group=f"connect-{job.name}", offsets={f"{job.name}-in": {0: 6}})
    rehearse(job, 0)


def test_an_ignored_delete_of_an_older_row_is_named(taker):
    job = taker(ORDERS, [order(1, 11), RECORDS[-1]])
    assert "whether the old sink ignores deletes" in rehearse(job, 0, "output.table.deletes=ignore")


def test_the_guide_shows_what_it_prints(taker):
    job = taker("""CREATE TABLE orders (id int PRIMARY KEY, paid timestamp); INSERT INTO orders
                   SELECT n, CASE WHEN n % 4 > 0 THEN timestamp '2026-03-01 11:00' END FROM generate_series(1, 300) n""",
                [({"id": n}, {"id": n, "paid": 1772359200000 if n % 4 else None}) for n in range(1, 301)])
    said = rehearse(job, 77, "output.table=orders").replace(f"{job.name}-in", "orders")
    assert blocks("oncesink-jdbc.7", "Rehearse")[1] in said


def test_a_row_that_changes_during_the_lookup_does_not_count(taker, database, new_case):
    job = taker(ORDERS, RECORDS)
    member = new_case({"in": 1}, **POD, **{"group.id": f"connect-{job.name}", "output.create.topics": "true"})
    member.service.start()
    member.service.await_log("are this process' now")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with database.holding("LOCK t IN ACCESS EXCLUSIVE MODE", then="UPDATE t SET n = 21 WHERE id = 2; INSERT INTO t VALUES (3)"):
            said = pool.submit(rehearse, job, 0)
            database.await_rows(WAITING_LOOKUPS, [(1,)])
            job.feed(order(2, 21), order(3, 31))
        assert "rows equal: 1," in said.result() and "later records change (2)" in said.result()
    job.feed(order(1, 12))
    said = rehearse(job, 77)
    assert "no row was checked" in said and "stop the old sink first" in said


def test_busy_keys_are_judged_at_the_offsets_of_a_stopped_sink(taker, database):
    job = taker(ORDERS, RECORDS)
    job.feed(order(1, 12), order(2, 21), order(3, 31))
    said = rehearse(job, 0)
    assert "rows equal: 2, deleted: 1," in said and "later records" not in said and "killed" not in said
    database.run("UPDATE t SET n = 12 WHERE id = 1")
    said = rehearse(job, 77)
    assert "the column n differs" in said and "was killed" in said


def test_a_row_that_a_killed_sink_may_have_written_is_no_fault(taker, database):
    job = taker(ORDERS, RECORDS)
    job.feed(order(1, 12))
    database.run("UPDATE t SET n = 12 WHERE id = 1")
    said = rehearse(job, 0)
    assert "later records change (1)" in said and "was killed" in said


def test_a_sink_that_stops_during_the_lookup_may_have_written_up_to_its_new_offsets(taker, database, topics):
    job = taker(ORDERS, RECORDS)
    job.feed(order(2, 21), order(1, 12))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with database.holding("LOCK t IN ACCESS EXCLUSIVE MODE", then="UPDATE t SET n = 21 WHERE id = 2"):
            said = pool.submit(rehearse, job, 0)
            database.await_rows(WAITING_LOOKUPS, [(1,)])
            topics("alter_group", group=f"connect-{job.name}", offsets={f"{job.name}-in": {0: 6}})
        assert "rows equal: 1," in said.result() and "later records change (1)" in said.result()


def test_rows_that_the_job_itself_has_changed_do_not_count(taker):
    job = taker(ORDERS, RECORDS)
    job.feed(order(2, 21))
    job.until_end()
    assert "later records change (1)" in rehearse(job, 0)


def test_without_a_key_the_nearest_rows_name_the_columns(taker):
    job = taker("""CREATE TABLE t (sensor int, degrees float8, at timestamp, note text);
                   INSERT INTO t SELECT n, (n + 0.1)::real, ('2026-03-01 10:00:' || n)::timestamp FROM generate_series(0, 19) n;
                   UPDATE t SET degrees = 7.1, at = at + '1h', note = 'a' WHERE sensor = 7""",
                [(None, {"sensor": n, "degrees": n + 0.1, "at": f"2026-03-01T10:00:{n:02}"}) for n in range(20)]
                + [(None, {"sensor": 50, "degrees": 50, "at": "2026-03-02T10:00:00"})])
    said = rehearse(job, 77)
    assert "the nearest differs in degrees (19)" in said and "no row equals the job's (1)" in said
    assert "offset 0; degrees: the job has '0.1', the table '0.10000000149011612'\n" in said
    assert "the nearest differs in at, note (1)" in said
    said = rehearse(job, 77, "output.table.exclude=pin")
    assert "differs in degrees" in said and "0.100" not in said


def test_a_slow_search_for_the_nearest_row_leaves_the_finding_and_the_next_table(taker, database, topics):
    """Only that search makes a text of the row that lies outside the sample's bounds."""
    job = taker("", [(None, {"n": 1, "mood": "quick"})])
    database.run(f"""CREATE TYPE mood AS ENUM ('quick', 'slow');
                     CREATE FUNCTION mood_text(mood) RETURNS text LANGUAGE sql
                         RETURN (SELECT concat($1) FROM pg_sleep(CASE $1 WHEN 'slow' THEN 60 ELSE 0 END));
                     CREATE CAST (mood AS text) WITH FUNCTION mood_text;
                     CREATE TABLE "{job.name}-in" AS SELECT 2 AS n, 'slow'::mood AS mood;
                     CREATE TABLE "{job.name}-next" AS SELECT 1 AS n""")
    topics("create_topics", topics={f"{job.name}-next": {"partitions": 1}})
    topics("produce", records=[{"topic": f"{job.name}-next", "partition": 0, "value": encoded({"n": 1})}])
    said = rehearse(job, 77, f"input.topics={job.name}-in,{job.name}-next", "output.table={topic}", "input.start=latest",
                    f"output.database={database.address}?options=-cstatement_timeout%3D3000")
    assert "no row equals the job's (1)" in said and "rows equal: 1," in said


def test_without_a_key_each_record_needs_a_row_and_texts_stay_data(taker, database):
    name, text = "a'; \"b", "'); DROP TABLE t; \\ \"\n\x1b"
    job = taker(f'''CREATE TABLE t (id serial, "a'; ""b" text, price numeric(5,2), doc jsonb, tags int[], spot point);
                    INSERT INTO t SELECT n, $${text}$$, 1.01, '{{"a":1}}', '{{1,2}}' FROM generate_series(1, 2) n''',
                [(None, {name: text, "price": 1.005, "doc": {"a": 1}, "tags": [1, 2]})] * 2)
    said = rehearse(job, 0)
    assert "rows equal: 2," in said and "kept values of id (2)\n" in said
    database.run("UPDATE t SET spot = '(1,1)' WHERE id = 1")
    assert "no row equals the job's (1)" in rehearse(job, 77)


def test_values_are_converted_as_the_job_converts_them(taker, database):
    values = [("timestamptz", 1772359200123), ("timestamp(0)", "2026-03-01T10:00:00.7"), ("date", "2026-03-01"),
              ("jsonb", "12"), ("json", {"a": [1]}), ("jsonb[]", [{"a": 1}]), ("text[]", ["a,b", None]), ("bool", 1),
              ("int", 7.0), ("real", 0.1), ("bytea", "AAE="), ("char(3)", "a"), ("interval day", "3"), ("text", "")]
    columns = ", ".join(f"c{n} {kind}" for n, (kind, _) in enumerate(values))
    job = taker(f"CREATE TABLE t (kafka_key bytea PRIMARY KEY, {columns})",
                [("k", {f"c{n}": value for n, (_, value) in enumerate(values)})])
    job.service.settings["input.start"] = "earliest"
    job.until_end()
    assert "rows equal: 1," in rehearse(job, 0, "input.start=latest")


def test_the_sample_is_the_last_200_records_of_all_partitions(taker):
    job = taker("CREATE TABLE t AS SELECT generate_series(103, 302) n",
                [(None, {"n": n}) for n in range(300)], [(None, {"n": n}) for n in range(300, 303)])
    job.feed((None, {"n": -1}))
    assert "records: 200; rows equal: 200," in rehearse(job, 0)


def test_a_null_is_not_the_default_nor_the_value_that_a_merge_keeps(taker):
    job = taker("CREATE TABLE t (id int PRIMARY KEY, a int DEFAULT 3, b int); INSERT INTO t VALUES (1, NULL, NULL)",
                [({"id": 1}, {"b": 5}), ({"id": 1}, {"a": None})])
    assert "rows equal: 1," in rehearse(job, 0)
    assert "the job has '5', the table NULL" in rehearse(job, 77, "output.table.upsert=merge")


def test_no_excluded_value_is_printed(taker):
    job = taker(ORDERS + "ALTER TABLE t ADD pin text; UPDATE t SET pin = 'hush', note = 'hush'", [order(1, 11, pin="hush")])
    said = rehearse(job, 77, "output.table.exclude=pin")
    assert "filled column pin" in said and "note differs" in said and "hush" not in said


def test_what_proves_nothing_is_no_success(taker, database, name):
    job = taker(ORDERS + f"CREATE ROLE {name} LOGIN PASSWORD 'p'; GRANT INSERT ON t TO {name}", RECORDS[-1:])
    assert "no row was checked" in rehearse(job, 77)
    assert "may not SELECT" in rehearse(job, 77, f"output.database={database.address_for(name + ':p')}")
    with database.holding("LOCK t IN ACCESS EXCLUSIVE MODE"):
        assert "statement timeout" in rehearse(job, 75, f"output.database={database.address}?options=-cstatement_timeout%3D500")


def test_the_last_line_tells_of_a_table_that_was_not_checked(taker, database, topics):
    job = taker(ORDERS, RECORDS)
    database.run(f'ALTER TABLE t RENAME TO "{job.name}-in"')
    topics("create_topics", topics={f"{job.name}-empty": {"partitions": 1}})
    said = rehearse(job, 0, f"input.topics={job.name}-in,{job.name}-empty", "output.table={topic}", "output.create.tables=true")
    assert "not checked: no record was read" in said
    assert "# incomplete: no row was checked in 1 of 2 tables" in said and "# good" not in said


def test_both_checks_tell_of_records_in_another_format(taker):
    job = taker("CREATE TABLE t AS SELECT 1 AS id", [(None, "\0\0\0\0\1\2")])
    assert "! a bad record: value: begins with a schema registry's id" in rehearse(job, 77)
    assert "? 1 of the 1 newest records would be bad" in rehearse(job, 0, check="brokers")
    assert "! 1 of the 1 newest records would be bad" in rehearse(job, 77, "input.start.takeover=true", check="brokers")
