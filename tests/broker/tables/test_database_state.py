"""A job that fills only a database has more state than its offsets (D5): the ways out keep it, or say what is lacking."""

import contextlib
import json
import re
import sqlite3

import pytest

from job import MODES
from recover import do, recover

ROWS = "INSERT INTO db.t (a) SELECT value ->> 'a' FROM batch;"
STRICT = "INSERT INTO set_aside SELECT topic, partition, offset, 'large' FROM batch WHERE value ->> 'a' >= 10;" + ROWS
SMALL = "a int CONSTRAINT small CHECK (a < 10)"     # without a key, a row that is written twice is there twice
UNSURE = "left out, as the database may have their rows"


class Story:
    """With STRICT the SQL sets values from 10 on aside. Without SQL the database refuses their rows."""

    def __init__(self, new_case, database, sql, **settings):
        database.run(f"CREATE TABLE t ({'a int' if sql else SMALL})")
        self.database, self.sql = database, sql
        self.case = new_case({"in": 1}, sql=sql, **{
            "output.database": database.address, "output.create.topics": "true", "recovery.settle.ms": 200,
            "on.bad.record": "set-aside", **({} if sql else {"output.table": "t"}), **settings})
        self.service, self.run = self.case.service, self.case.until_end
        self.backup = self.service.folder / "backup.db"
        self.errors = f"{self.case.name}-error"

    def add(self, *values, code=0):
        self.case.feed(*((None, {"a": value}) for value in values))
        self.run(code)

    def do(self, command, *arguments):
        return do(command, self.service.ledger, self.service.file, *arguments)

    def retry(self, *arguments):
        return recover("retry", self.service.file, *arguments, "--yes").text

    def mend(self):
        if self.sql:
            (self.service.folder / "pipeline.sql").write_text(ROWS)
        else:
            self.database.run("ALTER TABLE t DROP CONSTRAINT small")

    def back_up_ledger(self):
        with contextlib.closing(sqlite3.connect(self.backup)) as backup:
            self.service.connection().backup(backup)

    def lose_ledger(self):
        self.service.close_ledger()
        for file in self.service.folder.glob("ledger.db*"):
            file.unlink()

    def restore_ledger(self):
        self.lose_ledger()
        self.backup.rename(self.service.ledger)

    def table(self):
        self.run()
        return [a for a, in self.database.rows("SELECT a FROM t ORDER BY a")]


@pytest.mark.parametrize("then", ["nothing", "rebuild", "restart-from-beginning"])
def test_an_emptied_database_is_filled_from_where_the_job_began(new_case, database, then):
    """The job begins behind the record 0, or begins anew behind 1. The ledger's offsets of later days don't tell that."""
    story = Story(new_case, database, None, **{"auto.offset.reset": "latest", "ledger.keep.batches": 2, "batch.max.records": 1})
    story.add(0)
    database.back_up()
    story.add(1)
    if then == "rebuild":
        story.lose_ledger()
        story.do(then)
    elif then == "restart-from-beginning":
        assert "reads no record that its inputs have now" in story.do(then).text
    story.add(2, 3, 4, 5)
    database.restore()
    story.add(6, code=77)
    assert f"write them again: oncesink-recover rewind {story.service.file} --to-batch 1" in story.service.log()
    story.do("rewind", "--to-batch", 1)
    assert story.table() == list(range(2 if then == "restart-from-beginning" else 1, 7))


def test_the_tables_that_the_sql_reads_are_named_when_they_are_old_or_lost(new_case, database):
    story = Story(new_case, database, """CREATE TABLE known (a INTEGER) STRICT; CREATE TABLE unused (a INTEGER) STRICT;
        CREATE TEMP VIEW seen AS SELECT a FROM known;
        INSERT INTO db.t (a) SELECT a FROM batch JOIN seen ON a = value ->> 'a';""")

    def fill():
        assert story.service.run("--init") == 0, story.service.log_tail()
        with contextlib.closing(sqlite3.connect(story.service.ledger)) as ledger, ledger:
            ledger.execute("INSERT INTO known VALUES (1), (2)")

    fill()
    story.back_up_ledger()
    story.add(1)
    story.restore_ledger()
    assert "as old as this ledger: known." in story.do("reconcile").complaint
    story.lose_ledger()
    assert "lost with the ledger: known." in story.do("rebuild").complaint
    fill()
    story.add(2)
    assert story.table() == [1, 2]


@pytest.mark.parametrize("sql", [None, STRICT], ids=["rows", "records"])
def test_a_restored_ledger_does_not_retry_what_a_later_one_may_have(new_case, database, sql):
    """The backup wants 10 retried. The later ledger has retried 10 and 11, and nobody has 12."""
    story = Story(new_case, database, sql)
    story.add(1, 10, 11, 12)
    story.mend()
    story.do("retry", "--record", f"{story.case.name}-in[0]:1")
    story.back_up_ledger()
    story.do("retry", "--record", f"{story.case.name}-in[0]:2")
    story.run()
    story.restore_ledger()
    assert "batches up to 1 have set aside" in story.do("reconcile").complaint
    assert f"3: {UNSURE}" in story.retry() and f"3: {UNSURE}" in story.retry("--record", story.errors)
    assert story.table() == [1, 10, 11]
    story.do("retry", "--record", f"{story.case.name}-in[0]:3", "--assume", "missing")
    assert story.table() == [1, 10, 11, 12]


def test_a_restored_ledger_retries_all_if_no_later_one_has(new_case, database):
    story = Story(new_case, database, STRICT)
    story.add(10)
    story.back_up_ledger()
    story.add(11)
    story.restore_ledger()
    assert story.do("reconcile").complaint == ""
    story.mend()
    story.do("retry", "--record", story.errors)
    assert story.table() == [10, 11]


@pytest.mark.parametrize("before", ["retry", "rewind", "0.3"])
def test_a_rebuilt_ledger_retries_only_what_surely_waits(new_case, database, before):
    """10 gets its row by a retry, or by being read again. 11 is set aside afterwards."""
    story = Story(new_case, database, STRICT)
    database.back_up()
    story.add(10)
    story.mend()
    if before == "rewind":
        database.restore()
        story.do("rewind", "--to-batch", 1)
    else:
        story.do("retry")
    story.run()
    (story.service.folder / "pipeline.sql").write_text(STRICT)
    story.add(11)
    if before == "0.3":     # the row as that release wrote it
        database.run("UPDATE oncesink_job SET offsets = jsonb_build_array((offsets -> 0) - '{began,retried,reread}'::text[])")
    story.lose_ledger()
    story.do("rebuild")
    story.mend()
    assert f"1: {UNSURE}" in story.do("retry", "--record", story.errors).text
    assert story.table() == [10, 11]


@pytest.mark.parametrize("mode", MODES)
def test_a_database_that_lacks_only_a_retry_gets_it_again(new_case, database, mode):
    story = Story(new_case, database, None, **MODES[mode])
    story.add(1, 10)
    story.mend()
    database.back_up()
    story.do("retry")
    story.run()
    database.restore()
    story.run(77)
    story.do("rewind", "--to-batch", 2)
    assert story.table() == [1, 10]


# ---- D8, the unsent dead letters ----

def letters(story):
    return [value for _, value in story.case.read("error")]


def die_at(story, failpoint):
    assert story.service.run("--until-end", failpoint=f"{failpoint}:kill") == -9, story.service.log_tail()


def die_after_commit(story, *values):
    story.case.feed(*((None, {"a": value}) for value in values))
    die_at(story, "database-after-commit")
    assert letters(story) == []


@pytest.mark.parametrize("sql, mode", [(STRICT, "idempotent"), (None, "transactional")], ids=["records", "rows"])
def test_dead_letters_outlive_two_lost_ledgers(new_case, database, sql, mode):
    """The second ledger is lost just before it sends them. The SQL's count shows a run without records."""
    story = Story(new_case, database, sql and sql + "INSERT INTO db.t (a) SELECT -count(*) FROM batch;", **MODES[mode])
    die_after_commit(story, 1, 10, 2, 11)
    for _ in range(2):
        story.lose_ledger()
        story.do("rebuild")
        die_at(story, "database-after-commit")
    assert story.table() == [-2] * bool(sql) + [1, 2]
    assert [re.search(r'"a": ?"?(\d+)', letter)[1] for letter in letters(story)] == ["10", "11"]
    story.lose_ledger()     # Kafka has them now
    story.do("rebuild")
    story.run()
    assert len(letters(story)) == 2


def test_a_dead_letter_that_came_twice_is_retried_once(new_case, database):
    story = Story(new_case, database, STRICT)
    story.add(1)
    story.back_up_ledger()
    story.case.feed((None, {"a": 10}))
    die_at(story, "settle-after-commit")
    story.restore_ledger()
    story.do("reconcile")
    story.retry("--record", story.errors)
    story.run()
    assert letters(story) == ['{"a": 10}'] * 2
    story.mend()
    story.do("retry", "--record", story.errors)
    assert story.table() == [1, 10]


def test_a_backup_from_before_a_row_was_refused_is_stale(new_case, database):
    story = Story(new_case, database, None)
    story.case.feed((None, {"a": 1}), (None, {"a": 10}))
    die_at(story, "stage-after-commit")
    story.back_up_ledger()
    die_at(story, "database-after-commit")
    story.restore_ledger()
    story.run(77)
    story.do("reconcile")
    assert story.table() == [1] and len(letters(story)) == 1


def test_a_person_decides_about_unsent_dead_letters_that_can_not_be_sent(new_case, database):
    story = Story(new_case, database, STRICT)
    die_after_commit(story, 10, 1, 11)
    story.lose_ledger()
    story.do("rebuild")
    story.case.topics("delete_records", before={f"{story.case.name}-in": {"0": 1}})
    story.run(77)
    assert "that topic no longer has them" in story.service.log()
    assert story.service.run("--until-end", "-X", "on.data.loss=continue") == 0, story.service.log_tail()
    assert story.table() == [1] and letters(story) == ['{"a": 11}']


def test_a_job_is_not_shared_before_its_dead_letters_are_sent(new_case, database):
    story = Story(new_case, database, STRICT, **MODES["transactional"])
    die_after_commit(story, 1, 10)
    story.lose_ledger()
    story.do("rebuild")
    assert story.service.run("--until-end", "-X", "group.share=true", "-X", "ledger.path=member.db") == 77
    assert "Kafka may lack the dead letters" in story.service.log()
    assert story.table() == [1] and letters(story) == ['{"a": 10}']


def test_a_dead_letter_that_is_sent_again_lacks_excluded_fields(new_case, database):
    story = Story(new_case, database, None, **{"output.table.exclude": "card"})
    database.run("ALTER TABLE t ADD PRIMARY KEY (a), ADD note text")
    story.case.feed((None, {"a": 1}), (None, {"note": "no key", "card": "secret"}))
    die_at(story, "database-after-commit")
    story.lose_ledger()
    story.do("rebuild")
    assert story.table() == [1]
    assert [json.loads(letter) for letter in letters(story)] == [{"note": "no key"}]
