"""A job jumps over a backlog (I7, the jump): exactly the announced records are missing, wherever the command is killed."""

import json
import re
import shlex
import time

import pytest

from recover import content, copy_of, do, ends, put_away, put_back, recover, refused
from service import wait_until
from sql_case import encoded

MODES = ["idempotent", "transactional"]
SQL = """CREATE TABLE t (a INTEGER) STRICT; INSERT INTO t SELECT value ->> 'a' FROM batch;
         INSERT INTO output (value) SELECT value FROM batch;"""
TO_END = ("--to-end", "--reason", "a test's flood")


class Story:
    """A job that has delivered record 0. A record's value is its offset in partition 0 of the topic `in`."""

    def __init__(self, new_case, mode="idempotent", database=None, inputs=None, **how):
        if database:
            database.run("CREATE TABLE t (a int)")
            how |= {"output.database": database.address, "output.table": "t"}
        self.case = new_case(inputs or {"in": 1}, **{"delivery.mode": mode, "output.create.topics": "true",
                                                     "recovery.settle.ms": 100, **how})
        self.database, self.service, self.run = database, self.case.service, self.case.until_end
        self.topic, self.file, self.end = f"{self.case.name}-in", self.service.file, 0
        self.add(1)
        self.run()

    def add(self, count):
        values = list(range(self.end, self.end + count))
        self.case.feed(*((None, {"a": value}) for value in values))
        self.end += count
        return values

    def do(self, command, *arguments):
        return do(command, self.service.ledger, self.file, *arguments)

    def to(self, offset):
        return "--to", f"{self.topic}[0]={offset}", "--reason", "flood"

    def kill(self, step, *arguments):
        killed = recover("skip", self.file, *arguments, "--yes", failpoint=f"skip-{step}:kill")
        assert killed.code == -9, killed

    def delivered(self):
        self.run()
        if self.database:
            return [a for a, in self.database.rows("SELECT a FROM t ORDER BY a")]
        return [json.loads(value)["a"] for _, value in self.case.read("out")]

    def skipped(self):
        audit = recover("audit", self.file, "--json")
        assert audit.code == 0, audit
        return [(each["from"], each["until"]) for each in audit.json()["skipped"]]


def run_printed(text, *more):
    command, = re.findall(r"oncesink-recover (.*)", text)
    done = recover(*shlex.split(command), *more)
    assert done.code == 0 and "done: " in done.text, done


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", ["mirror", "sql", "database"])
def test_repeating_finishes_a_jump_that_was_killed_at_any_step(new_case, database, kind, mode):
    story = Story(new_case, mode, database if kind == "database" else None, sql=SQL if kind == "sql" else None)
    wanted, ranges = [0], []
    for step in ["after-marks", *(["row-locked"] if story.database else []), "before-commit", "after-commit"]:
        first, _, last = story.add(3)
        story.kill(step, *story.to(last))
        again = recover("skip", story.file, *story.to(last), "--yes", "--json")
        assert again.code == 0 and again.json()["nothing"] == (step == "after-commit"), again
        wanted.append(last)
        ranges.append((first, last))
        assert story.delivered() == wanted
    assert story.skipped() == ranges
    assert recover("verify", story.service.ledger).code == 0
    if kind == "sql":
        assert story.case.rows("SELECT a FROM t") == [(a,) for a in wanted]


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", ["mirror", "database"])
def test_a_start_before_the_repeat_skips_nothing(new_case, database, kind, mode):
    story = Story(new_case, mode, database if kind == "database" else None)
    for step in ("after-marks", "before-commit"):
        story.add(2)
        story.kill(step, *TO_END)
        if mode == "transactional":
            story.run(77)
            story.do("reconcile")
        assert story.delivered() == list(range(story.end))
    assert story.skipped() == []


def test_another_jump_replaces_one_that_was_killed(new_case, database):
    story = Story(new_case, "transactional", database, inputs={"in": 2})
    row = "SELECT stamp, offsets #- '{0,offset}' FROM oncesink_job"
    before = database.rows(row)
    story.add(3)
    story.case.feed((None, {"a": 100}), partition=1)
    story.kill("before-commit", *TO_END)
    story.run(77)
    assert re.search("oncesink-recover repair .* --delete", story.do("skip", *story.to(3)).text)
    assert database.rows(row) == before
    assert story.delivered() == [0, 3, 100]


@pytest.mark.parametrize("kind", ["mirror", "database"])
def test_a_rebuilt_ledger_goes_on_after_the_jump(new_case, database, topics, kind):
    """The second topic is new to the job's row."""
    story = Story(new_case, database=database if kind == "database" else None)
    topics("create_topics", topics={f"{story.case.name}-added": {"partitions": 1}})
    story.service.settings["input.topics"] += f",{story.case.name}-added"
    assert "has no offset" in refused("skip", story.file, *TO_END, f"-Xinput.topics={story.service.settings['input.topics']}")
    story.run()
    story.add(3)
    story.case.feed((None, {"a": 100}), topic="added")
    story.do("skip", *TO_END)
    put_away(story.service)
    story.do("rebuild")
    story.add(1)
    assert story.delivered() == [0, 4]


def test_the_previews_command_spares_later_records_and_other_topics(new_case):
    story = Story(new_case, inputs={"in": 1, "other": 1})
    story.add(3)
    story.case.feed((None, {"a": 100}), topic="other")
    shown = recover("skip", story.file, *TO_END, "--input", story.topic, "--json").json()
    assert shown["skipped"] == [{"topic": story.topic, "partition": 0, "from": 1, "until": 4}]
    assert "Up to 3 records" in shown["text"]
    story.add(1)
    run_printed(shown["text"])
    assert sorted(story.delivered()) == [0, 4, 100]
    assert f"{story.topic}[0] offsets 1 to 3 were skipped after batch 1: a test's flood" in recover("audit", story.file).text
    assert "a test's flood" in recover("status", story.service.ledger).text


@pytest.mark.parametrize("sql, code", [(None, 0), (SQL, 77)], ids=["mirror", "sql"])
def test_a_rewind_that_points_forwards_prints_only_the_jump(new_case, sql, code):
    story = Story(new_case, sql=sql)
    story.add(4)
    for target in (story.to(3)[:2], ("--to-time", "2999-01-01T00:00:00Z")):
        answer = recover("rewind", story.file, *target, "--yes")
        assert answer.code == code, answer
        run_printed(answer.text + answer.complaint, "--yes")
    assert story.skipped() == [(1, 3), (3, 5)]
    assert "oncesink-recover skip" not in repr(recover("rewind", story.file, *story.to(0)[:2]))
    assert "twice" in refused("skip", story.file, *story.to(1)[:2], *story.to(2), code=64)


def test_replay_leaves_the_skipped_records_out_and_rewind_reads_them(new_case, topics):
    story = Story(new_case)
    story.add(4)
    story.do("skip", *story.to(4))
    story.run()
    story.add(1)
    story.do("skip", *TO_END)
    topics("delete_topics", topics=[f"{story.case.name}-out"])
    topics("create_topics", topics={f"{story.case.name}-out": {"partitions": 1}})
    story.do("replay")
    assert story.delivered() == [0, 4]
    assert story.skipped() == [(1, 4), (5, 6)]
    assert "offsets 3 to 3, which were skipped: flood" in story.do("rewind", *story.to(3)[:2]).text
    assert story.delivered() == [0, 4, 3, 4, 5]
    assert story.skipped() == [(1, 3)]


def test_translate_names_the_skipped_records_that_a_group_has_not_read(new_case, topics):
    story = Story(new_case)
    story.add(4)
    assert "is in the future" in recover("skip", story.file, "--to-time=2999-01-01T00:00:00Z", "--reason=typo").text
    story.do("skip", *story.to(4))
    story.run()
    group = f"{story.case.name}-readers"
    topics("alter_group", group=group, offsets={f"{story.case.name}-in": {0: 0}})
    assert "offsets 1 to 3, which were skipped: flood" in recover("translate", story.file, "--group", group).text


def test_a_target_must_be_ahead_and_within_the_stable_log(new_case, topics):
    story = Story(new_case)
    story.add(4)
    before = content(story.service.ledger)
    assert "doesn't read" in refused("skip", story.file, *TO_END, "--input", "typo", "--yes", code=64)
    assert "doesn't read" in refused("skip", story.file, *story.to(2), "--to", "typo[0]=2", "--yes", code=64)
    assert "ends at offset 5" in refused("skip", story.file, *story.to(6), "--yes", code=64)
    assert "at offset 1 already" in recover("skip", story.file, *story.to(0), "--yes").text
    assert "No record" in recover("skip", story.file, "--to-time", "2001-01-01T00:00:00Z", "--reason", "x", "--yes").text
    assert content(story.service.ledger) == before
    topics("delete_records", before={story.topic: {0: 3}})
    assert "from offset 1 to 3" in story.do("skip", *story.to(2)).text
    stranger = topics.begin("stranger", topics=[f"{story.case.name}-out"], open=[story.topic], rate=50)
    try:
        wait_until(lambda: ends(topics, story.topic)[0] > 5)
        assert "open transaction at offset 5" in refused("skip", story.file, *story.to(6), "--yes", code=75)
        assert "from offset 3 to 5" in story.do("skip", *TO_END).text
    finally:
        stranger.stop()
        stranger.result()


@pytest.mark.parametrize("kind, witness", [("mirror", "group has offsets"), ("database", "the database")])
def test_only_the_newest_ledger_of_a_settled_lone_job_jumps(new_case, database, kind, witness):
    story = Story(new_case, "transactional", database if kind == "database" else None)
    backup = copy_of(story.service)
    story.add(3)
    assert "--reset-offsets" in refused("skip", story.file, *TO_END, "-Xgroup.share=true", "--yes")
    assert story.service.run("--until-end", failpoint="transaction-after-commit:kill") == -9
    assert "is in doubt" in refused("skip", story.file, *TO_END, "--yes")
    put_back(story.service, backup)
    complaint = refused("skip", story.file, *story.to(2), "--yes")
    assert "is stale" in complaint and witness in complaint


def test_a_members_ledger_does_not_jump_alone(new_case):
    story = Story(new_case, "transactional", **{"group.share": "true"})
    story.add(1)
    assert "have shared this job" in refused("skip", story.file, *TO_END, "-Xgroup.share=false", "--yes")


def test_a_table_in_the_ledger_goes_on_at_the_first_record_of_a_time(new_case, topics):
    story = Story(new_case, **{"output.table": "t", "output.create.tables": "true"})
    then = int(time.time()) + 60
    topics("produce", records=[{"topic": story.topic, "partition": 0, "value": encoded({"a": a}), "timestamp": then * 1000 + ms}
                               for a, ms in ((1, -1), (2, 0), (3, -1))])
    story.do("skip", "--to-time", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(then)), "--reason", "flood")
    story.run()
    assert story.case.rows("SELECT a FROM t ORDER BY a") == [(0,), (2,), (3,)]
