"""Rows that PostgreSQL refuses can be skipped and retried: each is written once, whatever dies meanwhile."""

import json
import time

import pytest

from changes import UNAVAILABLE
from job import MODES
from recover import do, follow, recover, refused
from sql_case import encoded

SET_ASIDE = {"on.bad.record": "set-aside"}
SMALL = "a int CONSTRAINT small CHECK (a < 10)"     # without a key, a row that is written twice is there twice
MEND = "ALTER TABLE t DROP CONSTRAINT small"
SQL = """CREATE TABLE IF NOT EXISTS seen (a INTEGER) STRICT;
         INSERT INTO seen SELECT value ->> 'a' FROM batch;
         INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch;"""
BOTH = pytest.mark.parametrize("sql", [None, SQL], ids=["table", "sql"])


class Story:
    """A job that fills the table t. Its input has a record {"a": …} for each of the values."""

    def __init__(self, new_case, database, table, values, sql, settings):
        database.run(f"CREATE TABLE t {table}")
        self.database = database
        self.case = new_case({"in": 1}, sql=sql, **{
            "output.database": database.address, "output.create.topics": "true", "recovery.settle.ms": 200,
            **({} if sql else {"output.table": "t"}), **settings})
        self.service, self.run = self.case.service, self.case.until_end
        other = "b" if "b text" in table else "__op"     # which needs no column
        self.case.feed(*((str(value), {"a": value, other: "new"}) for value in values))

    def die(self, moment):
        assert self.service.run("--until-end", failpoint=f"{moment}:kill") == -9, self.service.log_tail()

    def do(self, command, *arguments):
        return do(command, self.service.ledger, self.service.file, *arguments).text

    def lose_input(self, before):
        self.case.topics("delete_records", before={f"{self.case.name}-in": {0: before}})

    def table(self):
        return [a for a, in self.database.rows("SELECT a FROM t ORDER BY a")]

    def aside(self):
        return sorted(json.loads(value)["is"]["a"] for value, in self.case.rows("SELECT value FROM set_aside_records"))


@pytest.fixture
def new_story(new_case, database):
    return lambda values, sql=None, table=f"({SMALL})", **settings: Story(new_case, database, table, values, sql, settings)


@BOTH
def test_the_command_in_the_message_skips_one_row_and_a_retry_brings_it_back(new_story, database, sql):
    story = new_story([1, 10, 2, 11], sql)
    story.run(77)
    assert ("--row 1:1 " if sql else "-in[0]:1' ") in story.service.log()
    assert "no row 4 of batch 1" in refused("skip", story.service.file, "--row", "1:4", "--reason", "x", code=64)
    if sql:
        assert "--row" in refused("skip", story.service.file, "--record", f"{story.case.name}-in[0]:1", "--reason", "x", code=64)
    follow(story.service, "skip")
    story.run(77)
    follow(story.service, "skip")
    story.run()
    assert (story.table(), story.aside()) == ([1, 2], ["10", "11"])

    database.run(f"{MEND}; ALTER TABLE t ADD CHECK (a < 11)")
    assert "retries 2 refused rows" in story.do("retry")
    story.run()     # what is refused again doesn't stop the job
    assert (story.table(), story.aside()) == ([1, 2, 10], ["11"])
    first, second, again = story.case.read("error")
    assert again == second and again[0] is None and json.loads(first[1])["is"] == {"a": "10"}
    if sql:
        assert story.case.rows("SELECT count(*) FROM seen") == [(4,)]
    status = recover("status", story.service.ledger, "--json").json()["database"]
    assert (status["rows"], status["refused"]) == (3, 3)
    assert recover("verify", story.service.ledger).code == 0
    assert recover("audit", story.service.file).code == 0


@pytest.mark.parametrize("sql,mode", [(None, "idempotent"), (SQL, "transactional")], ids=["table", "sql"])
def test_a_retried_row_is_written_once_through_kills(new_story, database, sql, mode):
    story = new_story([1, 10, 11], sql, **SET_ASIDE, **MODES[mode])
    story.run()
    story.lose_input(3)
    database.run(f"{MEND}; ALTER TABLE t ADD CONSTRAINT small CHECK (a < 11)")
    story.do("retry")
    for moment in ["stage-before-commit", "stage-after-commit", "database-after-rows", "database-before-commit",
                   "database-after-commit", "settle-before-commit"]:
        story.die(moment)
    story.run()
    assert (story.table(), story.aside(), len(story.case.read("error"))) == ([1, 10], ["11"], 3)
    database.run(f"{MEND}; ALTER TABLE t ADD __op text")
    story.do("retry")
    story.run()
    assert database.rows("SELECT * FROM t ORDER BY a") == [(1, None), (10, None), (11, None if sql else "new")]
    assert story.aside() == []


def test_after_a_restart_the_record_is_read_again_or_else_the_row_is_kept(new_story, database):
    story = new_story([10, 1, 11], **SET_ASIDE)
    story.die("stage-after-commit")
    story.lose_input(1)
    story.run()
    assert story.case.rows("SELECT offset FROM set_aside_records") == [(0,), (2,)]
    database.run(f"{MEND}; ALTER TABLE t ADD __op text")
    story.do("retry")
    story.run()
    assert database.rows("SELECT * FROM t ORDER BY a") == [(1, None), (10, None), (11, "new")]


@BOTH
def test_all_rows_come_back_when_their_partition_is_there(new_story, database, sql):
    story = new_story(range(200), sql, table="(a int PRIMARY KEY) PARTITION BY RANGE (a)", **SET_ASIDE)
    story.run()
    assert (story.table(), len(story.aside())) == ([], 200)
    database.run("CREATE TABLE t_all PARTITION OF t DEFAULT")
    story.do("retry")
    story.run()
    assert (story.table(), story.aside()) == (list(range(200)), [])


def test_a_record_is_retried_by_the_type_that_its_column_has_then(new_story, database):
    story = new_story(["text", [1, 2]], table="(a int)", **SET_ASIDE)
    story.run()
    database.run("ALTER TABLE t ALTER a TYPE jsonb USING NULL")
    story.do("retry", "--record", f"{story.case.name}-in[0]:0")
    story.run()
    assert (story.table(), story.aside()) == (["text"], ["[1,2]"])


def test_the_error_topic_names_rows_of_the_sql(new_story, database):
    story = new_story([10, 10, 11], SQL, **SET_ASIDE)
    story.run()
    database.run(MEND)
    errors = f"{story.case.name}-error"
    assert "retries 1 refused row," in story.do("retry", "--record", f"{errors}[0]:1")
    story.run()
    assert (story.table(), story.aside()) == ([10], ["10", "11"])
    said = story.do("retry", "--record", errors)
    assert "retries 2 refused rows" in said and "1: left out, as they went through" in said, said
    story.run()
    assert (story.table(), story.aside()) == ([10, 10, 11], [])


def test_a_row_whose_column_is_gone_is_refused_again_and_the_job_goes_on(new_story, database):
    story = new_story([10], SQL, table=f"({SMALL}, b text)", **SET_ASIDE)
    story.run()
    database.run("ALTER TABLE t DROP a")
    (story.service.folder / "pipeline.sql").write_text("INSERT INTO db.t (b) SELECT value ->> 'b' FROM batch;")
    story.case.feed((None, {"b": "next"}))
    story.do("retry")
    story.run()
    assert (database.rows("SELECT * FROM t"), story.aside()) == ([("next",)], ["10"])
    assert "column" in story.case.rows("SELECT reason FROM set_aside_records")[0][0]


def test_a_restored_database_gets_each_retried_row_once(new_story, database):
    """10 was refused before the backup. 11 comes again from the input, so it must not be retried, too."""
    story = new_story([10], **SET_ASIDE)
    story.run()
    database.back_up()
    story.case.feed((None, {"a": 11}))
    story.run()
    database.run(MEND)
    story.do("retry")
    story.run()
    database.restore()
    database.run(MEND)
    story.do("rewind", "--to-batch", 2)
    assert "No record is left" in recover("retry", story.service.file, "--record", f"{story.case.name}-error").text
    story.run()
    assert (story.table(), story.aside()) == ([10, 11], [])


def send_in_one_millisecond(story, *records):
    """RECORDS: (ID, VALUE), or with a dict of headers."""
    now = int(time.time() * 1000)
    story.case.topics("produce", records=[
        {"topic": f"{story.case.name}-in", "partition": 0, "timestamp": now, "key": encoded({"id": key}), "value": encoded(value),
         "headers": [[name, encoded(text)] for each in headers for name, text in each.items()]}
        for key, value, *headers in records])


@pytest.mark.parametrize("as_rows,more", [
    (False, ""), (True, ""), (False, "PARTITION BY RANGE (id); CREATE TABLE t_all PARTITION OF t DEFAULT")],
    ids=["records", "rows", "partitioned"])
def test_a_retry_replaces_a_row_of_its_millisecond_only_if_it_has_written_it(new_story, database, as_rows, more):
    story = new_story([], table=f"(id int PRIMARY KEY, {SMALL}, kafka_timestamp bigint) {more}", **SET_ASIDE)
    send_in_one_millisecond(story, *((key, {"a": a}) for key, a in [(1, 10), (1, 11), (1, 1), (2, 20), (2, 21)]))
    if as_rows:
        story.die("stage-after-commit")
        story.lose_input(5)
    story.run()
    database.run(MEND)
    story.do("retry")
    story.run()
    assert (story.table(), story.aside()) == ([1, 21], [])


@pytest.mark.parametrize("column, settings", [("kafka_timestamp bigint", {}), ("b int", {"output.table.version": "a"})],
                         ids=["timestamp", "version"])
def test_a_retried_record_replaces_what_earlier_ones_of_its_millisecond_have_left(new_story, database, column, settings):
    story = new_story([], table=f"(id int PRIMARY KEY, {SMALL}, kafka_deleted boolean, {column})", **SET_ASIDE, **settings)
    send_in_one_millisecond(story, (1, {"a": 1}), (1, None), (1, {"a": 10}))
    story.run()
    database.run(MEND)
    story.do("retry")
    story.run()
    assert (story.table(), story.aside()) == ([10], [])


def test_a_write_that_is_retried_as_a_row_spares_a_marked_row(new_story, database):
    story = new_story([], table=f"(id int PRIMARY KEY, {SMALL}, kafka_deleted boolean)", **SET_ASIDE)
    send_in_one_millisecond(story, (1, {"a": 10}), (2, {"a": 20}))
    story.die("stage-after-commit")
    story.lose_input(2)
    story.run()
    database.run(f"{MEND}; INSERT INTO t VALUES (1, 1, true), (2, 2, false)")
    story.do("retry")
    story.run()
    assert database.rows("TABLE t ORDER BY id") == [(1, 1, True), (2, 20, False)]


def test_a_delete_that_is_retried_as_a_row_spares_a_newer_version(new_story, database):
    story = new_story([], table="(id int PRIMARY KEY, a int)", **SET_ASIDE, **{"output.table.version": "a"})
    database.run("INSERT INTO t VALUES (1, 1); CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (1)")
    send_in_one_millisecond(story, (1, None), (1, {"a": 2}))
    story.die("stage-after-commit")
    story.lose_input(2)
    story.run()
    database.run("DROP TABLE child")
    answer = story.do("retry")
    assert "brings a deleted row back" in answer and "they were added later" in " ".join(answer.split())
    story.run()
    assert story.table() == [2]
    assert "delete: it isn't retried" in story.case.rows("SELECT reason FROM set_aside_records")[0][0]


@pytest.mark.parametrize("old, new", [({"exclude": ""}, {"exclude": "b"}), ({}, {"deletes": "mark", "deleted.column": "gone"}), ({"rename": "b:c"}, {})],
                         ids=["exclude", "mark", "rename"])
def test_a_row_without_its_record_is_retried_only_with_its_own_mapping(new_story, database, old, new):
    old, new = ({f"output.table.{name}": value for name, value in each.items()} for each in (old, new))
    story = new_story([10], table=f"(id int PRIMARY KEY, {SMALL}, b text, c text, gone boolean)", **SET_ASIDE)
    database.run("INSERT INTO t VALUES (1, 1); CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (1)")
    story.case.feed(("1", None))
    plain = story.service.settings
    story.service.settings = {**plain, **old}
    story.die("stage-after-commit")
    story.lose_input(2)
    story.service.settings = {**plain, **new}
    story.run()
    log = story.service.log()
    database.run(f"{MEND}; DROP TABLE child")
    for mapping, expected, reasons in [(new, [1], 2), (new, [1], 2), (old, [10], 0)]:
        story.service.settings = {**plain, **mapping}
        story.do("retry")
        story.run()
        assert story.table() == expected
        assert story.case.rows("SELECT count(*) FROM set_aside_records WHERE reason LIKE '%another mapping%'") == [(reasons,)]
    assert log.count("was computed before the output.table settings changed") == 1


@pytest.mark.parametrize("has_record", [True, False], ids=["record", "row"])
def test_a_staged_retry_loses_no_column_that_was_renamed(new_story, database, has_record):
    story = new_story([10], table=f"({SMALL}, b text)", **SET_ASIDE)
    if not has_record:
        story.die("stage-after-commit")
        story.lose_input(1)
    story.run()
    database.run(MEND)
    story.do("retry")
    story.die("stage-after-commit")
    database.run("ALTER TABLE t RENAME b TO c")
    story.run(77 if has_record else 0)      # a row is set aside again
    assert story.table() == [] and ('IF NOT EXISTS "b"' if has_record else 'its column "b" back') in story.service.log()
    database.run("ALTER TABLE t RENAME c TO b")
    if not has_record:
        story.do("retry")
    story.run()
    assert database.rows("TABLE t") == [(10, "new")]


def test_a_retried_change_of_a_key_revives_only_its_own_copy(new_story, database):
    def change(old, new):
        return [(old, {"op": "d", "before": {"id": old}, "after": None}, {"__debezium.newkey": {"id": new}}),
                (new, {"op": "c", "before": None, "after": {"id": new, "body": UNAVAILABLE}}, {"__debezium.oldkey": {"id": old}})]

    story = new_story([], table="(id int PRIMARY KEY, body text, kafka_deleted boolean, kafka_timestamp bigint)", **SET_ASIDE)
    database.run("""INSERT INTO t VALUES (1, 'one', false, 0), (3, 'three', false, 0), (4, 'later', true, 9e15);
                    ALTER TABLE t ADD CONSTRAINT small CHECK (kafka_timestamp IN (0, 9e15))""")
    send_in_one_millisecond(story, *change(1, 2), *change(3, 4))
    story.run()
    assert story.case.rows("SELECT count(*) FROM set_aside_records") == [(4,)]
    database.run(MEND)
    story.do("retry")
    story.run()
    assert database.rows("SELECT id, body, kafka_deleted::int FROM t ORDER BY id") == [
        (1, "one", 1), (2, "one", 0), (3, "three", 1), (4, "later", 1)]
