"""A shared job whose topics a pattern finds (G12). crash/test_debezium_kills.py has the kills."""

import itertools
import random
import re
import shlex
import subprocess
import time

import pytest

from full import in_full_size
from manual import blocks
from recover import recover
from service import program
from shared_sql import POD, Crew, group_offsets, holders, lose_ledger
from sql_case import encoded

ALONE = {"group.share": "false", "group.leave.on.stop": "false"}
HOUR_MS = 3_600_000
WAYS = {"table": {"output.table": "t"}, "copy": {}, "sql": {"sql": "INSERT INTO output (value) SELECT value FROM batch"}}


class Scene:
    """The pattern matches every topic of the test, also the job's output and its dead letters."""

    def __init__(self, new_case, database, way, settings):
        self.database, self.way = database, way
        if way == "table":
            database.run("CREATE TABLE t (id int)")     # no key: a row that came twice shows
            settings = {"output.database": database.address, **settings}
        self.job = new_case({"out": 1, "error": 1}, **{**WAYS[way], **POD, "topics.refresh.interval.ms": 1000,
                                                       "on.bad.record": "set-aside", **settings})
        self.name, self.service, self.topics = self.job.name, self.job.service, self.job.topics
        self.service.settings["input.topics"] = f"^{self.name}-"

    def add(self, topic, *numbers):
        self.topics("create_topics", topics={f"{self.name}-{topic}": {"partitions": 2}})
        self.feed(topic, *numbers)

    def feed(self, topic, *numbers):
        for number in numbers:
            self.job.feed((None, {"id": number}), topic=topic, partition=number % 2)

    def ids(self):
        if self.way == "table":
            return [number for number, in self.database.rows("SELECT id FROM t ORDER BY 1")]
        return sorted(int(re.search(r"\d+", value)[0]) for _, value in self.job.read("out"))

    def await_ids(self, crew, last):
        crew.await_true(f"{last} records", lambda: len(self.ids()) >= last)
        assert self.ids() == list(range(1, last + 1)), crew.stories()


@pytest.fixture
def new_scene(new_case, database):
    return lambda way, **settings: Scene(new_case, database, way, settings)


@pytest.mark.parametrize("way", WAYS)
def test_topics_come_and_go(new_scene, topics, way):
    scene = new_scene(way)
    with Crew(scene.service, 2) as crew:
        crew.start()
        for member in crew.services:
            member.await_log("no topic matches")
        scene.add("a", 1, 2)
        scene.await_ids(crew, 2)
        crew.await_true("both have partitions", lambda: len(holders(topics, scene.service)) == 2)
        scene.add("b", 3, 4)
        scene.await_ids(crew, 4)
        topics("delete_topics", topics=[f"{scene.name}-a"])
        for member in crew.services:
            member.await_log(f"input '{scene.name}-a' isn't there")
        scene.feed("b", 5, 6)
        scene.await_ids(crew, 6)
        crew.stop()
        assert "no process is assigned to" not in crew.stories(100_000)

        # It comes while nobody runs, and no ledger is left.
        scene.add("c", 7, 8)
        lose_ledger(scene.service)
        scene.job.until_end()
        assert scene.ids() == list(range(1, 9))
    lose_ledger(scene.service)
    told = recover("status", scene.service.file).text
    assert re.findall(rf"{scene.name}-(\w+\[\d\])", told) == ["b[0]", "b[1]", "c[0]", "c[1]"], told
    checked = subprocess.run([program(), "--check=brokers", scene.service.file], capture_output=True, text=True, timeout=120)
    assert checked.returncode == 0, checked


def test_a_topic_goes_to_the_member_that_knows_it(new_scene, topics):
    """… even if that one has had no partition. When it stops, the other one goes on there."""
    scene = new_scene("table")
    topics("create_topics", topics={f"{scene.name}-a": {"partitions": 1}})
    with Crew(scene.service, 2) as crew:
        crew[0].settings["topics.refresh.interval.ms"] = HOUR_MS
        crew.start(0)
        crew[0].await_log("are this process' now")
        crew.start(1)
        crew[1].await_log("input.topics finds")
        scene.add("b", 1, 2)
        scene.await_ids(crew, 2)
        assert f"{scene.name}-b" not in crew[0].log()
        crew.stop()
        scene.feed("b", 3, 4)
        crew.start(0)
        scene.await_ids(crew, 4)
        crew.stop()


def test_the_last_topic_is_deleted_and_another_one_comes(new_scene, topics):
    scene = new_scene("table")
    scene.add("a", 1, 2)
    with Crew(scene.service, 1) as crew:
        crew.start()
        scene.await_ids(crew, 2)
        topics("delete_topics", topics=[f"{scene.name}-a"])
        scene.service.await_log("no topic matches")
        scene.add("b", 3, 4)
        scene.await_ids(crew, 4)
        crew.stop()


@in_full_size
@pytest.mark.parametrize("way", WAYS)
def test_topics_come_and_go_while_they_are_read(new_scene, topics, way):
    """A deletion meets members in a batch, in a takeover, or while they ask where a new topic begins."""
    scene = new_scene(way, **{"batch.interval.ms": 0})
    numbers, sent = itertools.count(), {}

    def feed_all():
        records = [(topic, next(numbers)) for topic in sent for _ in range(2)]
        topics("produce", records=[{"topic": f"{scene.name}-{topic}", "partition": number % 2, "key": None,
                                    "value": encoded({"id": number})} for topic, number in records])
        for topic, number in records:
            sent[topic].add(number)
    scene.add("stays")
    sent["stays"] = set()
    with Crew(scene.service, 3) as crew:
        for number, member in enumerate(crew.services):
            member.settings["topics.refresh.interval.ms"] = 1000 + 1500 * number
        crew.start()
        crew.await_true("it has begun", lambda: holders(topics, scene.service))
        for turn in range(14):
            scene.add(f"t{turn}")
            sent[f"t{turn}"] = set()
            for _ in range(random.randint(5, 40)):
                feed_all()
                time.sleep(0.05)
            if len(sent) > 3:
                gone = random.choice(list(sent)[1:])
                topics("delete_topics", topics=[f"{scene.name}-{gone}"])
                del sent[gone]
        feed_all()
        crew.await_true("what is left has arrived", lambda: set().union(*sent.values()) <= set(scene.ids()), pause_s=1)
        crew.stop()
    assert len(scene.ids()) == len(set(scene.ids()))


@pytest.mark.parametrize("way", ["table", "copy"])
def test_a_job_skips_old_records_alone_then_is_shared_and_goes_back(new_scene, topics, way):
    scene = new_scene(way, **{"group.leave.on.stop": "false"})
    scene.add("a", 98, 99)
    assert scene.service.run("--set", "auto.offset.reset=latest") == 78
    *options, _ = shlex.split(blocks("oncesink-availability.7", "Topic patterns")[0].split(" oncesinkd ")[1])
    assert scene.service.run(*options) == 0, scene.service.log_tail()
    assert set(group_offsets(topics, scene.service).values()) == {1}

    scene.feed("a", 1)
    scene.add("b", 2, 3)
    lose_ledger(scene.service)
    scene.job.until_end()
    assert scene.ids() == [1, 2, 3]

    scene.add("c", 4, 5)
    scene.service.settings.update(ALONE)
    scene.job.until_end()
    assert scene.ids() == [1, 2, 3, 4, 5]


def test_an_output_that_the_pattern_matches_must_be_excluded(new_scene):
    """Only the ledger of its writer would know that it is one."""
    scene = new_scene("sql", sql="INSERT INTO output (topic, value) SELECT 'NAME-own', value FROM batch",
                      **{"output.create.topics": "true"})
    scene.add("a")
    scene.job.until_end()
    scene.feed("a", 1)
    scene.job.until_end(77)
    assert "Add the topic to input.topics.exclude" in scene.service.log(), scene.service.log_tail()

    scene.service.settings["input.topics.exclude"] = f"{scene.name}-own"
    scene.job.until_end()
    assert len(scene.job.read("own")) == 1

    del scene.service.settings["input.topics.exclude"]     # now the ledger knows the topic
    scene.job.until_end(77)
    assert "Add the topic to input.topics.exclude" in scene.service.log(), scene.service.log_tail()
