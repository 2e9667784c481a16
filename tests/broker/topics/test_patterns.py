"""Inputs that regular expressions find, and outputs that are made like them, on a real Kafka."""

import contextlib
import pathlib
import re
import sqlite3
import time

import pytest

from full import in_full_size
from recover import recover
from service import wait_until
from shared_sql import POD, lose_ledger

COUNT = 100     # records at a time
TOPICS = 300    # of one job,
MADE = 30       # … and so many outputs that it makes


@pytest.fixture
def job(new_job):
    """Reads only what comes from its first start on; what a pattern finds later, from its beginning."""
    job = new_job(inputs={"in.a": 1}, outputs={"in.a_out": 1}, route="{topic}_out", settings={
        "auto.offset.reset": "latest", "output.create.topics": "true", "topics.refresh.interval.ms": 1000})
    job.service.settings["input.topics"] = f"^{job.name}-in\\."
    return job


def add_topic(job, topic, count=COUNT):
    """A topic that is full when the pattern finds it."""
    topic = f"{job.name}-{topic}"
    job.topics("create_topics", topics={topic: {"partitions": 2}})
    job.inputs[topic], job.outputs[f"{topic}_out"], job.routes[topic] = 2, 2, f"{topic}_out"
    job.topics("feed", topics={topic: [0, 1]}, count=count, seed=3)
    return topic


def sizes(job):
    """{output: records}, of those that are there."""
    there = {output for output in job.outputs if job.service.rows(
        "SELECT 1 FROM oncesink_output WHERE topic = ?", output)}
    return {output[len(job.name) + 1:]: sum(each["high"] for each in ends.values())
            for output, ends in job.topics("ends", topics=sorted(there)).items()}


def await_sizes(job, wanted):
    deadline = time.monotonic() + 120
    while sizes(job) != wanted:
        assert job.service.running() and time.monotonic() < deadline, (sizes(job), job.service.log_tail())
        time.sleep(0.05)


def test_new_topics_are_found_and_read_from_their_beginning(job, topics):
    job.feed(COUNT)
    job.service.start()
    job.service.await_log("input.topics finds")
    time.sleep(1)
    job.feed(COUNT, first=COUNT)
    await_sizes(job, {"in.a_out": COUNT})
    b = add_topic(job, "in.b")
    add_topic(job, "other")
    await_sizes(job, {"in.a_out": COUNT, "in.b_out": COUNT})
    topics("delete_topics", topics=[b])
    job.service.await_log(f"input '{b}' isn't there")
    job.feed(COUNT, first=2 * COUNT, topics={f"{job.name}-in.a": [0]})
    await_sizes(job, {"in.a_out": 2 * COUNT, "in.b_out": COUNT})
    job.service.stop()


@pytest.mark.parametrize("moment", ["before", "after"])
def test_a_kill_between_a_topic_and_its_first_batch_leaves_nothing_out(job, moment):
    job.inputs.clear()
    job.outputs.clear()
    job.routes.clear()
    job.topics("delete_topics", topics=[f"{job.name}-in.a"])
    job.service.start()
    job.service.await_log("no topic matches")
    job.service.kill()
    add_topic(job, "in.b")
    assert job.service.run(failpoint=f"first-input-{moment}-commit:kill") == -9
    job.service.start()
    job.await_relayed(COUNT)
    job.service.stop()
    job.assert_exactly_once(COUNT)


def test_an_output_is_made_like_its_input_and_grows_with_it(job, topics):
    source = f"{job.name}-in.like"
    job.service.settings["auto.offset.reset"] = "earliest"
    configs = {"cleanup.policy": "compact", "max.message.bytes": "5000"}
    topics("create_topics", topics={source: {"partitions": 2, "configs": configs}})
    job.outputs[f"{source}_out"], job.routes[source] = 2, f"{source}_out"
    job.service.start()
    job.service.await_log(f"the topic '{source}_out' was created, with 2 partitions, .*cleanup.policy=compact, "
                          "max.message.bytes=6000")
    topics("feed", topics={source: [0, 1]}, count=COUNT, style="plain")
    job.await_relayed(COUNT)
    topics("add_partitions", topic=source, count=3)
    topics("feed", topics={source: [0, 2]}, count=COUNT, first=COUNT, style="plain")
    job.await_relayed(2 * COUNT)
    job.service.stop()
    assert "replacing the producer" not in job.service.log()
    job.assert_exactly_once(2 * COUNT, counts={f"{source}_out": [3]})


def with_default_outputs(new_case, names, **settings):
    """Each topic has one record, whose value is the topic's name."""
    case = new_case(dict.fromkeys(names, 2), **{"output.topic": "{topic}_out", "error.topic": "{topic}_error",
                                                "output.create.topics": "true", **settings})
    case.service.settings["input.topics"] = f"^{case.name}-"
    for name in names:
        case.feed((None, name), topic=name, partition=1)
    return case


def inputs_of(case):
    return [topic.removeprefix(f"{case.name}-") for topic, in case.rows("SELECT DISTINCT topic FROM oncesink_input ORDER BY 1")]


def warned_of(case):
    return sorted(re.findall(rf"matches '{case.name}-(\w+)', which isn't read", case.service.log()))


def run_without(case, paused):
    """Runs to the end. If a table would lack topics, that works only once they are excluded. The names of the first warnings."""
    case.until_end(77 if paused else 0)
    names = warned_of(case)
    if paused:
        assert "is paused: it is named like an output" in case.service.log()
        case.service.settings["input.topics.exclude"] = ",".join(f"{case.name}-{name}" for name in paused)
        case.until_end()
    return names


KEEP = "CREATE TABLE IF NOT EXISTS seen (name TEXT); INSERT INTO seen SELECT value FROM batch"
TABLES = ["job_error", "opt", "opt_out", "sync", "sync_error"]


@pytest.mark.parametrize("policy, skipped", [("stop", []), ("set-aside", ["sync_error"])])
def test_a_name_like_an_outputs_is_read_unless_the_job_writes_there(new_case, policy, skipped):
    case = with_default_outputs(new_case, TABLES, **{"output.table": "{topic}", "on.bad.record": policy})
    assert run_without(case, skipped) == skipped
    assert inputs_of(case) == [name for name in TABLES if name not in skipped]


@pytest.mark.parametrize("settings", [{"sql": KEEP}, {"output.table": "t"}], ids=["SQL", "one table"])
def test_a_name_like_the_output_of_another_input_stays_out_of_that_inputs_table(new_case, settings):
    case = with_default_outputs(new_case, TABLES, **settings)
    assert run_without(case, [] if "sql" in settings else ["opt_out", "sync_error"]) == ["opt_out", "sync_error"]
    assert inputs_of(case) == ["job_error", "opt", "sync"]


def test_a_table_that_would_lack_such_a_topic_shows_it_as_paused(new_case):
    case = with_default_outputs(new_case, ["sync", "sync_error"], **{
        "output.table": "t", "metrics.file": "m.prom", "topics.refresh.interval.ms": 1000})
    metrics = case.service.folder / "m.prom"
    for count in 1, 0:
        case.service.start()
        case.service.await_log("input.topics finds")
        metrics.unlink(missing_ok=True)
        wait_until(lambda: metrics.exists() and re.search(rf"^oncesink_missing_inputs\S+ {count}$", metrics.read_text(), re.M))
        case.service.stop()
        case.service.settings["input.topics.exclude"] = f"{case.name}-sync_error"


def test_a_member_with_a_new_ledger_mixes_such_topics_only_if_the_job_has_done_so_before(new_case):
    case = with_default_outputs(new_case, ["new", "new_error", "old", "old_error"], **POD)
    pattern = case.service.settings["input.topics"]
    for more in f",{case.name}-old_error", "":
        case.service.settings |= {"input.topics": pattern + more, "output.topic": f"{case.name}-all"}
        case.until_end()
        assert (inputs_of(case), warned_of(case)) == (["new", "old", "old_error"], ["new_error"])
        lose_ledger(case.service)


@pytest.mark.parametrize("settings", [POD, {}], ids=["shared", "rebuilt"])
def test_without_ledger_and_group_the_database_tells_which_of_such_topics_were_read(new_case, database, settings):
    database.run("CREATE TABLE t (kafka_value text)")
    case = with_default_outputs(new_case, ["new", "new_out", "old", "old_out"],
                                **{"output.table": "t", "output.database": database.address, **settings})
    pattern = case.service.settings["input.topics"]
    case.service.settings["input.topics"] += f",{case.name}-old_out"
    case.service.settings["input.topics.exclude"] = f"{case.name}-new_out"      # else the job waits for a decision
    case.until_end()
    lose_ledger(case.service)
    case.service.settings |= {"input.topics": pattern, "group.id": f"{case.name}-empty"}
    if not settings:
        assert recover("rebuild", case.service.file, "--yes").code == 0
    case.feed((None, "later"), topic="old_out")
    case.until_end()
    assert sorted(database.rows("TABLE t")) == [("later",), ("new",), ("old",), ("old_out",)]


@pytest.mark.parametrize("policy, warnings", [("stop", 0), ("set-aside", 1)])
def test_a_named_dead_letter_topic_of_a_found_input_is_read_with_a_warning(new_case, policy, warnings):
    case = with_default_outputs(new_case, ["sync", "sync_error"], sql=KEEP,
                                **{"on.bad.record": policy, "topics.refresh.interval.ms": 1000})
    case.service.settings["input.topics"] += f",{case.name}-sync_error"
    case.service.start()
    case.await_rows("SELECT name FROM seen ORDER BY 1", [("sync",), ("sync_error",)])
    case.topics("create_topics", topics={f"{case.name}-later": {"partitions": 1}})
    case.service.await_log("-later'")
    case.service.stop()
    assert case.service.log().count("reads what it writes") == warnings


def test_a_job_that_has_skipped_each_name_like_an_outputs_asks_once_before_it_reads_one(new_case):
    case = with_default_outputs(new_case, [*TABLES, "log_out"], sql=KEEP)
    with contextlib.closing(sqlite3.connect(case.service.ledger)) as ledger, ledger:
        for step in sorted((pathlib.Path(__file__).parents[3] / "schema").glob("*.sql"))[:22]:
            ledger.executescript(step.read_text())
        ledger.executescript(f"PRAGMA application_id = {0x4f4e4345}; PRAGMA user_version = 22; PRAGMA journal_mode = WAL")
        ledger.execute("INSERT INTO oncesink_ledger (id, uuid, job, created_wall_ms) VALUES (1, ?, ?, 1)",
                       [32 * "a", case.service.settings["job.name"]])
    assert case.service.run("--until-end") == 77
    assert f"The topics are: '{case.name}-job_error', '{case.name}-log_out'\n" in case.service.log()
    assert inputs_of(case) == []
    case.service.settings["input.topics"] += f",{case.name}-job_error"
    case.service.settings["input.topics.exclude"] = f"{case.name}-log_out"
    case.until_end()
    assert inputs_of(case) == ["job_error", "opt", "sync"]
    case.topics("create_topics", topics={f"{case.name}-later_out": {"partitions": 1}})
    case.feed((None, "later_out"), topic="later_out")
    case.until_end()
    assert inputs_of(case) == ["job_error", "later_out", "opt", "sync"]


def test_an_input_stays_when_a_topic_appears_whose_output_it_could_be(new_case):
    case = with_default_outputs(new_case, ["job_error"], **POD, **{"output.topic": "all-of-them"})
    case.until_end()
    case.topics("create_topics", topics={f"{case.name}-job": {"partitions": 1}})
    lose_ledger(case.service)
    case.until_end()
    assert (inputs_of(case), warned_of(case)) == (["job", "job_error"], [])


def test_an_input_that_went_while_the_job_was_stopped_is_named(new_case, topics):
    case = with_default_outputs(new_case, ["gone", "stays"], sql=KEEP)
    case.until_end()
    topics("delete_topics", topics=[f"{case.name}-gone"])
    case.until_end()
    assert warned_of(case) == ["gone"]


def test_a_member_with_a_new_ledger_knows_the_outputs_of_a_deleted_input(new_case, topics):
    case = with_default_outputs(new_case, ["gone", "opt_out"], **POD)
    topics("create_topics", topics={f"{case.name}-later_out": {"partitions": 1}})
    case.until_end()
    topics("delete_topics", topics=[f"{case.name}-gone"])
    lose_ledger(case.service)
    case.until_end()
    assert case.rows("SELECT DISTINCT topic FROM oncesink_input") == [(f"{case.name}-opt_out",)]
    assert case.read("opt_out_out") == [(None, "opt_out")] and not warned_of(case)

    lose_ledger(case.service)
    case.service.settings["job.name"] += "-another"
    case.until_end()
    assert "gone_out" in warned_of(case)


@in_full_size
def test_hundreds_of_topics_are_copied_by_one_job_that_is_killed(new_job):
    """Some outputs are made first. The kill leaves a batch in doubt that goes to all of them."""
    count = 10 * TOPICS
    job = new_job(inputs={f"in.{number}": 1 for number in range(TOPICS)},
                  outputs={f"in.{number}_out": 1 for number in range(MADE, TOPICS)},
                  route="{topic}_out", settings={"output.create.topics": "true"})
    job.outputs = dict.fromkeys(job.routes.values(), 1)
    job.service.settings["input.topics"] = f"^{job.name}-in\\."
    job.feed(count, style="plain")
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    assert job.service.in_doubt()["planned"] == count
    assert "the settings of" not in job.service.log()   # ... aren't known, so the outputs get the brokers' defaults
    job.service.start()
    job.feed(count, first=count, style="plain")
    job.await_relayed(2 * count)
    job.service.stop()
    job.assert_exactly_once(2 * count)
