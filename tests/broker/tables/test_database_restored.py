"""A database or a ledger that was restored from a backup is noticed (D3, the progress check).

Each way out that the log names works.
"""

import contextlib
import re
import shlex
import sqlite3

import pytest

from full import FULL
from job import MODES
from recover import do, follow, recover

TO_TOPIC_TOO = """INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch;
                  INSERT INTO output (value) SELECT value ->> 'a' FROM batch;"""


class Story:
    """Record 1 is in both backups, 2 and 3 came after them, each in a batch of its own."""

    def __init__(self, new_case, database, mode, sql=None):
        database.run("CREATE TABLE t (a int)")
        self.database = database
        self.case = new_case({"in": 1}, sql=sql, **{"output.database": database.address, "output.create.topics": "true",
                                                    "recovery.settle.ms": 200, **({} if sql else {"output.table": "t"}),
                                                    **MODES[mode]})
        self.service = self.case.service
        self.backup = self.service.folder / "backup.db"
        self.add(1)
        database.back_up()
        with contextlib.closing(sqlite3.connect(self.backup)) as backup:
            self.service.connection().backup(backup)
        self.add(2)
        self.add(3)

    def add(self, number, code=0):
        self.case.feed((None, {"a": number}))
        self.case.until_end(code)

    def lose_ledger(self):
        self.service.close_ledger()
        for file in self.service.folder.glob("ledger.db*"):
            file.unlink()

    def restore_ledger(self):
        self.lose_ledger()
        self.backup.rename(self.service.ledger)

    def assert_goes_on_to(self, *numbers):
        """… and 5, which comes now."""
        self.case.until_end()
        self.add(5)
        assert self.database.rows("SELECT a FROM t ORDER BY a") == [(number,) for number in (*numbers, 5)]
        assert recover("verify", self.service.ledger).code == 0


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("staged", [False, True] if FULL else [True])
def test_a_restored_database_is_filled_again(new_case, database, mode, staged):
    story = Story(new_case, database, mode)
    story.case.feed((None, {"a": 4}))
    if staged:
        assert story.service.run(failpoint="database-after-commit:kill") == -9
    database.restore()
    story.case.until_end(77)
    assert "lacks the rows of the batches 2 to 3" in story.service.log()
    audit = recover("audit", story.service.file)
    assert audit.code == 2 and "with 0 records (topics only" in audit.text, audit
    command, file, *arguments = shlex.split(re.search(r"oncesink-recover (rewind \S+ --to-batch \d+)", story.service.log())[1])
    do(command, story.service.ledger, file, *arguments)
    story.assert_goes_on_to(1, 2, 3, 4)


@pytest.mark.parametrize("mode", MODES)
def test_a_job_with_more_outputs_goes_on_without_what_the_database_has_lost(new_case, database, mode):
    story = Story(new_case, database, mode, sql=TO_TOPIC_TOO)
    database.restore()
    story.add(4, code=77)
    assert "rewind" not in story.service.log()
    assert recover("rewind", story.service.file, "--to-batch", 2, "--yes").code == 77
    follow(story.service, "accept-loss")
    story.assert_goes_on_to(1, 4)
    assert [value for _, value in story.case.read("out")] == list("12345")


def test_audit_misses_the_batches_that_were_given_up_until_they_are_written_again(new_case, database):
    story = Story(new_case, database, "idempotent")
    database.restore()
    do("accept-loss", story.service.ledger, story.service.file)
    story.add(4)
    audit = recover("audit", story.service.file)
    assert audit.code == 2 and "accept-loss" in audit.text and "2 differ, the first is batch 2" in audit.text, audit
    assert "has the rows" not in audit.text
    assert recover("audit", story.service.file, "--from-batch", 4).code == 0
    do("rewind", story.service.ledger, story.service.file, "--to-batch", 2)
    story.assert_goes_on_to(1, 2, 3, 4, 4)
    assert recover("audit", story.service.file).code == 0


def test_each_way_back_names_the_records_that_have_expired(new_case, database, topics):
    story = Story(new_case, database, "idempotent")
    database.restore()
    topics("delete_records", before={topic: {0: 1} for topic in story.case.inputs})
    assert "has lost" not in repr(recover("reconcile", story.service.file))
    topics("delete_records", before={topic: {0: 3} for topic in story.case.inputs})
    assert "can't go back" in recover("rewind", story.service.file, "--to-batch", 2).text
    for said in recover("mend", story.service.file), do("reconcile", story.service.ledger, story.service.file):
        assert re.search("from offset 1 to 2, .* accept-loss", said.complaint), said
    do("accept-loss", story.service.ledger, story.service.file)
    story.assert_goes_on_to(1)


def test_rewind_warns_of_duplicates_in_a_table_that_was_restored_without_the_jobs_row(new_case, database):
    story = Story(new_case, database, "idempotent")
    database.run("DROP TABLE oncesink_job")
    assert "without a primary key" in recover("rewind", story.service.file, "--to-batch", 1).text


def test_mend_says_of_a_restored_database_what_the_log_says(new_case, database):
    story = Story(new_case, database, "idempotent")
    database.restore()
    story.add(4, code=77)
    said = recover("mend", story.service.file, "--yes")
    assert said.code == 77 and re.search("lacks the rows .* --to-batch 2", story.service.log())[0] in said.text, said
    assert f"oncesink-recover reconcile {story.service.file}" in said.text
    do("reconcile", story.service.ledger, story.service.file)
    story.assert_goes_on_to(1, 2, 3, 4)


def test_a_table_with_a_new_oid_has_changed_only_if_its_columns_have(new_case, database):
    """A restore from a dump gives each table a new oid."""
    story = Story(new_case, database, "idempotent")
    for column, has_changed in ("a int", False), ("a bigint", True):
        database.run(f"DROP TABLE t; CREATE TABLE t ({column})")
        story.add(4)
        assert ("the columns of the table t have changed" in story.service.log()) == has_changed
        assert "the table t was restored or recreated" in story.service.log()


def test_a_database_that_is_restored_under_a_running_job_stops_it(new_case, database):
    story = Story(new_case, database, "idempotent")
    story.case.feed((None, {"a": 4}))
    story.service.start()
    story.case.await_rows("SELECT batch FROM oncesink_database", [(4,)])
    database.restore()
    story.case.feed((None, {"a": 5}))
    assert story.service.wait() == 77 and "lacks the rows of the batches 2 to 4" in story.service.log()
    assert database.rows("SELECT a FROM t") == [(1,)]


@pytest.mark.parametrize("mode", MODES)
def test_a_restored_ledger_goes_on_where_the_database_is(new_case, database, mode):
    story = Story(new_case, database, mode)
    story.restore_ledger()
    story.add(4, code=77)
    follow(story.service, "reconcile")
    story.assert_goes_on_to(1, 2, 3, 4)


def test_a_restored_ledger_of_a_job_with_more_outputs_says_what_comes_twice(new_case, database):
    story = Story(new_case, database, "idempotent", sql=TO_TOPIC_TOO)
    story.restore_ledger()
    story.add(4, code=77)
    assert "second time" in follow(story.service, "reconcile").text
    story.assert_goes_on_to(1, 2, 2, 3, 3, 4)


@pytest.mark.parametrize("mode", MODES)
def test_a_lost_ledger_is_rebuilt_from_the_database(new_case, database, mode):
    story = Story(new_case, database, mode)
    story.lose_ledger()
    story.add(4, code=77)
    story.lose_ledger()     # the one that this start has made
    assert f"oncesink-recover rebuild {story.service.file}" in recover("mend", story.service.file).text
    follow(story.service, "rebuild")
    story.assert_goes_on_to(1, 2, 3, 4)


def test_going_back_names_the_retried_records_that_it_does_not_bring_again(new_case, database):
    rows = "INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch;"
    story = Story(new_case, database, "idempotent",
                  sql="INSERT INTO set_aside SELECT topic, partition, offset, 'first' FROM batch WHERE offset = 0;" + rows)
    (story.service.folder / "pipeline.sql").write_text(rows)
    assert recover("retry", story.service.file, "--yes").code == 0
    story.add(4)
    database.restore()
    advice = do("reconcile", story.service.ledger, story.service.file).complaint
    retried = recover(*shlex.split(re.search(r"oncesink-recover (retry .*)", advice)[1]), "--yes")
    assert retried.code == 0, retried
    story.assert_goes_on_to(1, 2, 3, 4)


def test_a_job_begins_anew_with_an_emptied_table(new_case, database):
    story = Story(new_case, database, "idempotent")
    database.run("TRUNCATE t")
    do("restart-from-beginning", story.service.ledger, story.service.file)
    story.assert_goes_on_to(1, 2, 3)
