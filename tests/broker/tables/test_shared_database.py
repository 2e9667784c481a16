"""A shared job that fills PostgreSQL (M1 to M9): one thing at a time. crash/test_shared_kills.py has them together."""

import json
import re
import shlex
import subprocess
import urllib.request

import pytest

from full import FULL, in_full_size
from kafka import free_ports
from manual import blocks
from recover import recover
from service import program
from shared_sql import POD, Crew, group_offsets, lose_ledger, set_offsets
from sql_case import encoded

TABLE = "CREATE TABLE t (id int, n int CONSTRAINT small CHECK (n < 100))"   # no key: a row that came twice shows
SQL = """INSERT INTO set_aside SELECT topic, partition, offset, 'not JSON' FROM batch WHERE NOT json_valid(value);
         INSERT INTO db.t (id, n) SELECT value ->> 'id', value ->> 'n' FROM batch;"""
WAYS = {"table": {"output.table": "t"}, "sql": {"sql": SQL}}
ENTRIES = "SELECT partition, record_offset, state FROM oncesink_set_aside ORDER BY 1, 2"
OFFSETS = "SELECT partition, next_offset FROM oncesink_offset ORDER BY 1"


@pytest.fixture
def new_job(new_case, database):
    def make(way="table", table=TABLE, **settings):
        if table:
            database.run(table)
        return new_case({"in": 2}, **{**WAYS[way], **POD, "output.database": database.address,
                                      "on.bad.record": "set-aside", "output.create.topics": "true", **settings})
    return make


def feed(job, *numbers, partition=0):
    """The table refuses numbers from 100 on."""
    job.feed(*[(None, {"id": number, "n": number}) for number in numbers], partition=partition)


def ids(database):
    return [row[0] for row in database.rows("SELECT id FROM t ORDER BY 1")]


def letters(job):
    """Of a refused row its id, else the record's value."""
    return sorted((str(json.loads(value)["is"]["id"]) if value.startswith("{") else value) for _, value in job.read("error"))


def run_anew(job, code=0):
    """As a new pod."""
    lose_ledger(job.service)
    job.until_end(code)


def do(job, *arguments):
    shown = recover(arguments[0], job.service.file, *arguments[1:])
    assert shown.code == 0 and "--yes" in shown.text, shown
    done = recover(arguments[0], job.service.file, *arguments[1:], "--yes")
    assert done.code == 0 and "done: " in done.text, done
    return done.text


def do_as_logged(job, pattern):
    """The command in the message with which the job has stopped."""
    found = re.search(rf"oncesink-recover ({pattern})", job.service.log())
    assert found, job.service.log_tail()
    command, _, *options = shlex.split(found[1])
    return do(job, command, *options)


def check(job):
    return subprocess.run([program(), "--check=brokers", job.service.file], capture_output=True, text=True, timeout=120)


@pytest.mark.parametrize("way", WAYS)
def test_dead_letters_are_those_of_a_job_that_runs_alone(new_job, database, topics, way):
    def letters_of(job):
        job.feed(("a", {"id": 1, "n": 1}), ("b", "no JSON"), (None, {"id": 100, "n": 100}), ("", ""))
        job.until_end()
        error = f"{job.name}-error"
        ends = {number: each["high"] for number, each in topics("ends", topics=[error])[error].items()}
        found = topics("fetch", isolation="read_committed", to={error: ends})["records"]
        assert job.rows("SELECT total_set_aside FROM oncesink_ledger") == [(3,)]
        assert job.rows("SELECT total_rows, total_refused FROM oncesink_database") == [(1, 1)]
        return [(key, value.replace(job.name, "")) for key, value in job.read("error")], [
            (record["partition"], [name for name, _ in record["headers"]]) for record in found]

    shared = new_job(way)
    assert letters_of(shared) == letters_of(new_job(way, table=None, **{"group.share": "false",
                                                                         "group.leave.on.stop": "false"}))
    assert ids(database) == [1, 1] and " ms: 3 set aside," in recover("status", shared.service.file).text
    assert database.rows(ENTRIES) == [(0, 1, "kept"), (0, 2, "kept"), (0, 3, "kept")]
    assert database.rows("SELECT encode(key, 'escape') k, encode(value, 'escape') v FROM oncesink_set_aside "
                         "WHERE record_offset <> 2 ORDER BY id") == [("b", "no JSON"), ("", "")]
    assert group_offsets(topics, shared.service) == {(f"{shared.name}-in", 0): 4, (f"{shared.name}-in", 1): 0}


@pytest.mark.parametrize("moment", ["database-before-commit", "database-after-commit", "deliver-last-acked",
                                    "settle-before-commit"])
def test_a_kill_that_loses_the_ledger_leaves_rows_and_dead_letters_once(new_job, database, moment):
    job = new_job()
    feed(job, 1, 100, 2)
    feed(job, 101, 3, partition=1)
    assert job.service.run(failpoint=f"{moment}:kill") == -9, job.service.log_tail()
    run_anew(job)
    assert ids(database) == [1, 2, 3] and letters(job) == ["100", "101"]
    assert database.rows(ENTRIES) == [(0, 1, "kept"), (1, 0, "kept")]


def test_a_batch_that_meets_another_owner_is_given_up(new_job, database):
    job = new_job()
    feed(job, 1)
    with Crew(job.service, 1) as crew, subprocess.Popen(database.psql(), stdin=subprocess.PIPE, text=True) as taker:
        crew.start()
        database.await_rows("SELECT id FROM t", [(1,)])
        taker.stdin.write("BEGIN; UPDATE oncesink_offset SET owner = 'other';\n")
        taker.stdin.flush()
        database.await_rows("SELECT count(*) FROM oncesink_offset WHERE xmax::text <> '0'", [(2,)])
        feed(job, 2, 100)
        database.await_rows("SELECT count(*) FROM pg_locks WHERE NOT granted", [(1,)])
        taker.communicate("COMMIT;\n")
        job.service.await_log("another owner or offset .*the batch is given up")
        database.await_rows(ENTRIES, [(0, 2, "kept")])
        crew.stop()
    assert ids(database) == [1, 2] and letters(job) == ["100"]


@pytest.mark.parametrize("way", WAYS if FULL else ["table"])
def test_a_retry_is_done_while_the_job_runs(new_job, database, way):
    port, = free_ports(1)
    job = new_job(way, **{"http.listen": f"127.0.0.1:{port}"})

    def shows(path, text):
        return lambda: text in urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}", timeout=10).read().decode()
    feed(job, 1, 100, 300)
    feed(job, 101, partition=1)
    with Crew(job.service, 1) as crew:
        job.service.start()
        crew.await_true("set aside", lambda: re.search("refused", job.service.log()))
        database.await_rows(ENTRIES, [(0, 1, "kept"), (0, 2, "kept"), (1, 0, "kept")])
        crew.await_true("the metric", shows("metrics", f'oncesink_set_aside_waiting_records{{job_name="{job.name}"}} 3\n'))
        crew.await_true("the page", shows("readyz", "3 wait in oncesink_set_aside"))
        assert "3 wait in oncesink_set_aside" in recover("status", job.service.file).text

        database.run("ALTER TABLE t DROP CONSTRAINT small, ADD CHECK (n < 200)")
        assert recover("retry", job.service.file, "--record", f"{job.name}-in[0]:0").code == 64
        assert "retries 1 of" in do(job, "retry", "--record", f"{job.name}-in[1]:0")
        database.await_rows("SELECT id FROM t ORDER BY 1", [(1,), (101,)])
        assert "retries 2 of" in do(job, "retry")
        database.await_rows(ENTRIES, [(0, 2, "kept")])
        crew.await_true("the metric", shows("metrics", f'oncesink_set_aside_waiting_records{{job_name="{job.name}"}} 1\n'))
        crew.stop()
    assert ids(database) == [1, 100, 101] and letters(job) == ["100", "101", "300"]

    # What has failed again can be retried again, also through a kill, and from a machine without a ledger.
    database.run("ALTER TABLE t DROP CONSTRAINT t_n_check")
    lose_ledger(job.service)
    assert "1 wait in" in recover("status", job.service.file).text
    do(job, "retry")
    assert job.service.run(failpoint="database-after-commit:kill") == -9, job.service.log_tail()
    run_anew(job)
    assert ids(database) == [1, 100, 101, 300] and database.rows(ENTRIES) == []


@pytest.mark.parametrize("way", WAYS)
def test_skip_needs_no_ledger(new_job, database, way):
    job = new_job(way, **{"on.bad.record": "stop"})
    feed(job, 1, 100, 2)
    job.until_end(77)
    assert ids(database) == []
    lose_ledger(job.service)
    do_as_logged(job, r"skip \S+ --record \S+ --reason \w+")
    run_anew(job)
    assert ids(database) == [1, 2] and letters(job) == ["100"]
    assert database.rows(ENTRIES) == [(0, 1, "kept")]
    assert recover("skip", job.service.file, "--record", f"{job.name}-in[0]:1", "--reason", "late").code == 64


def test_each_skip_lets_one_row_of_sql_that_sorts_go(new_job, database):
    """Records keep coming, so the SQL has read another one last at each start."""
    job = new_job("sql", sql="INSERT INTO db.t (id, n) SELECT value ->> 'id', value ->> 'n' FROM batch ORDER BY value",
                  **{"on.bad.record": "stop"})
    feed(job, 1, 100, 101)
    for number, refused in (2, 100), (3, 101):
        run_anew(job, 77)
        assert f'"id":"{refused}"' in job.service.log().replace(" ", ""), job.service.log_tail()
        do_as_logged(job, r"skip \S+ --record \S+ --reason \w+")
        feed(job, number)
    run_anew(job)
    assert ids(database) == [1, 2, 3] and letters(job) == ["100", "101"]


def test_a_restored_database_is_filled_again(new_job, database):
    job = new_job()
    feed(job, 1)
    job.until_end()
    database.back_up()
    feed(job, 2, 100)
    with Crew(job.service, 1) as crew:
        crew.start()
        database.await_rows(ENTRIES, [(0, 2, "kept")])
        database.restore()
        job.service.await_log("The database was restored")    # no record comes: the poll finds it
        database.await_rows(ENTRIES, [(0, 2, "kept")])
        crew.stop()
    assert ids(database) == [1, 2] and letters(job) == ["100", "100"]


def test_a_group_that_forgets_its_offsets_gets_the_databases(new_job, database, topics):
    job = new_job()
    feed(job, 1, 100)
    job.until_end()
    feed(job, 101, 2)
    assert job.service.run(failpoint="database-after-commit:kill") == -9, job.service.log_tail()
    set_offsets(topics, job.service, {f"{job.name}-in": {"0": -1, "1": -1}})
    run_anew(job)
    assert ids(database) == [1, 2] and letters(job) == ["100", "101"]
    assert group_offsets(topics, job.service)[f"{job.name}-in", 0] == 4


@pytest.mark.parametrize("options, rows, entries", [(["--to-last-copied"], [1, 2, 3], 1), ([], [1, 2, 2, 3], 1)])
def test_offsets_that_somebody_has_set_stop_the_job(new_job, database, topics, options, rows, entries):
    job = new_job()
    feed(job, 1, 100, 2)
    job.until_end()
    set_offsets(topics, job.service, {f"{job.name}-in": {"0": 1}})
    feed(job, 3)
    run_anew(job, 77)
    lose_ledger(job.service)
    assert recover("mend", job.service.file).code == 77
    do(job, "reconcile", *options)
    run_anew(job)
    assert ids(database) == rows and len(database.rows(ENTRIES)) == entries


@pytest.mark.parametrize("options, rows", [(" --to-last-copied", [1, 2]), ("", [2])])
def test_another_database_stops_the_job(new_job, postgres, name, options, rows):
    job = new_job()
    feed(job, 1)
    job.until_end()
    other = postgres.create(f"{name}-other")
    other.run(TABLE)
    job.service.settings["output.database"] = other.address
    feed(job, 2)
    run_anew(job, 77)
    assert "may be another database" in job.service.log() and "may be another database" in check(job).stdout
    assert ids(other) == [] and other.rows("SELECT * FROM oncesink_job") == []
    do_as_logged(job, rf"reconcile \S+{options}(?= --yes)")
    run_anew(job)
    assert ids(other) == rows


def test_an_input_that_was_made_anew_stops_the_job(new_job, database, topics):
    job = new_job()
    feed(job, 1, 100, 2)
    job.until_end()
    topics("delete_topics", topics=list(job.inputs))
    topics("create_topics", topics={f"{job.name}-in": {"partitions": 2}})
    feed(job, 3, 4, 5, 6)
    run_anew(job, 77)
    assert "recreated" in check(job).stdout
    lose_ledger(job.service)
    do_as_logged(job, r"forget \S+ --input \S+")
    run_anew(job)
    assert "still the topic" in recover("forget", job.service.file, "--input", f"{job.name}-in", "--yes").text
    assert ids(database) == [1, 2, 3, 4, 5, 6] and database.rows(ENTRIES) == [(0, 1, "kept")]


def test_a_new_topic_begins_by_the_setting_and_a_new_partition_at_its_start(new_job, database, topics):
    job = new_job(**{"auto.offset.reset": "latest"})
    feed(job, 1)
    job.until_end()
    assert database.rows(OFFSETS) == [(0, 1), (1, 0)]
    topics("add_partitions", topic=f"{job.name}-in", count=3)
    feed(job, 2)
    feed(job, 3, partition=2)
    run_anew(job)
    assert ids(database) == [2, 3]


def test_a_job_goes_from_alone_to_shared_and_back(new_job, database, topics):
    alone = {"group.share": "false", "group.leave.on.stop": "false"}
    job = new_job(**alone)
    service = job.service
    feed(job, 1)
    job.until_end()
    assert database.rows("SELECT to_regclass('oncesink_offset') a, to_regclass('oncesink_set_aside') b") == [(None, None)]

    # A batch that only the database has: neither this ledger nor a new one shares the job.
    feed(job, 2, 100)
    assert service.run(failpoint="database-after-commit:kill") == -9, service.log_tail()
    with Crew(service, 2) as crew:
        job.until_end(77)
        assert crew[1].run("--until-end") == 77 and "Finish that batch" in crew[1].log(), crew.stories()
        assert service.run("--until-end", "--set", "group.share=false", "--set", "group.leave.on.stop=false") == 0

        feed(job, 3, 101, partition=1)
        assert crew[1].run("--until-end") == 0, crew.stories()
        assert database.rows(OFFSETS) == [(0, 3), (1, 2)]
        service.settings.update(alone)
        job.until_end(77)
        assert "several processes share" in recover("reconcile", service.file, "--yes").complaint

        # Back, with a ledger that has had no batch. One that only the database has comes first.
        lose_ledger(service)
        service.settings.update(POD)
        feed(job, 4, 102)
        assert service.run(failpoint="database-after-commit:kill") == -9, service.log_tail()
        service.settings.update(alone)
        job.until_end(77)
        assert "disagree about the progress" in service.log(), service.log_tail()
        lose_ledger(service)
        service.settings.update(POD)
        job.until_end()
        service.settings.update({**alone, "delivery.mode": "idempotent"})
        feed(job, 5, partition=1)
        job.until_end()
        assert database.rows(OFFSETS) == [] and "2 records wait in oncesink_set_aside" in service.log()

    # The job's row is one from which a lost ledger is made again.
    lose_ledger(service)
    assert recover("rebuild", service.file, "--yes").code == 0
    feed(job, 6)
    job.until_end()
    assert ids(database) == [1, 2, 3, 4, 5, 6] and letters(job) == ["100", "101", "102"]


def test_members_create_one_table_and_its_columns_together(new_case, database):
    job = new_case({"in": 3}, **{"output.table": "made.t", "output.database": database.address,
                                 "output.create.tables": "true", "output.create.columns": "true"})
    with Crew(job.service, 3) as crew:
        crew.start()
        crew.await_true("each has a partition", lambda: database.rows("SELECT to_regclass('oncesink_offset')") != [(None,)]
                        and database.rows("SELECT count(DISTINCT owner) FROM oncesink_offset") == [(3,)])
        for turn in range(5):
            job.topics("produce", records=[
                {"topic": f"{job.name}-in", "partition": partition, "key": None,
                 "value": encoded({"id": 3 * turn + partition, f"all{turn}": 1, f"own{turn}_{partition}": "x"})}
                for partition in range(3)])
            database.await_rows("SELECT sum(next_offset) FROM oncesink_offset", [(3 * turn + 3,)])
        crew.stop()
    rows = database.texts()["made.t"]
    assert sorted((int(row["id"]), sorted(name for name, value in row.items() if value and name != "id")) for row in rows) == [
        (3 * turn + partition, [f"all{turn}", f"own{turn}_{partition}"]) for turn in range(5) for partition in range(3)]


def test_the_manuals_tables_and_grants_are_enough(new_job, database, name):
    role = f"loader_{name}"
    job = new_job(**{"output.database": database.address_for(f"{role}:secret")})
    database.run(f"CREATE ROLE {role} LOGIN PASSWORD 'secret'; GRANT INSERT ON t TO {role};"
                 + blocks("oncesink-postgres.7", "Permissions")[0].split("GRANT")[0]
                 + f"GRANT SELECT, INSERT, UPDATE, DELETE ON oncesink_job TO {role}")
    feed(job, 1, 100)
    job.until_end(77)
    assert "oncesink-availability(7), In PostgreSQL" in job.service.log() and check(job).returncode == 77
    database.run(blocks("oncesink-availability.7", "In PostgreSQL")[0].replace("loader", role))
    checked = check(job)
    assert checked.returncode == 0, checked
    job.until_end()
    do(job, "retry")
    job.until_end()
    assert ids(database) == [1] and database.rows(ENTRIES) == [(0, 1, "kept")] and letters(job) == ["100"]


@in_full_size
@pytest.mark.parametrize("each, pause_s, records", [("ROW", 0.1, 64), ("STATEMENT", 7, 1)])
def test_a_table_that_is_slower_than_the_groups_patience_is_filled(new_job, database, each, pause_s, records):
    """The trigger's notices wake the job up, and each used to make it warn."""
    job = new_job(table=f"""{TABLE};
        CREATE FUNCTION work() RETURNS trigger LANGUAGE plpgsql AS
            'BEGIN PERFORM pg_sleep({pause_s}); RAISE NOTICE ''done''; RETURN NEW; END';
        CREATE TRIGGER work BEFORE INSERT ON t FOR EACH {each} EXECUTE FUNCTION work()""", **{"max.poll.interval.ms": 6000})
    feed(job, *range(records))
    with Crew(job.service, 1) as crew:
        crew.start()
        crew.await_true("the rows", lambda: len(ids(database)) >= records or "taken away" in job.service.log())
        crew.stop()
    log = job.service.log()
    assert ids(database) == list(range(records)) and "taken away" not in log, log
    assert "takes too long" in log and log.count("PostgreSQL doesn't answer") == 1, log


@in_full_size
def test_a_locked_table_holds_the_job_up_and_no_longer(new_job, database):
    job = new_job()
    feed(job, 1)
    with Crew(job.service, 1) as crew, subprocess.Popen(database.psql(), stdin=subprocess.PIPE, text=True) as locker:
        crew.start()
        database.await_rows("SELECT id FROM t", [(1,)])
        locker.stdin.write("BEGIN; LOCK t IN SHARE MODE;\n")
        locker.stdin.flush()
        database.await_rows("SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass AND mode = 'ShareLock'", [(1,)])
        feed(job, 2)
        crew.await_true("status tells it", lambda: re.search(
            "batches are given up: .*lock timeout", recover("status", job.service.file).text), pause_s=1)
        locker.stdin.close()
        database.await_rows("SELECT id FROM t ORDER BY 1", [(1,), (2,)])
        crew.stop()
