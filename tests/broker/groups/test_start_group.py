"""input.start = group:NAME (I6): each kind of job goes on where a connector has stopped."""

import concurrent.futures
import json
import re
import shlex
import struct
import subprocess

import pytest

from full import FULL, in_full_size
from proxy import Api, answer
from recover import recover
from service import program, wait_until
from shared_sql import POD, Crew, group_offsets, holders, lose_ledger, set_offsets
from sql_case import Case, encoded

SEND = {"sql": "INSERT INTO output (value) SELECT value FROM batch;"}
KINDS = {
    "idempotent": {},
    "transactional": {"delivery.mode": "transactional"},
    "sql": SEND,
    "ledger": {"sql": "CREATE TABLE IF NOT EXISTS t (n); INSERT INTO t SELECT value ->> 'n' FROM batch;"},
    "database": {"output.table": "t"},
    "shared": POD,
    "shared_sql": {**POD, **SEND},
    "shared_database": {**POD, "output.table": "t"},
}
ALL = [0, 1, 2, 10, 11, 12, 20, 21, 22]     # partition and offset
REST = [2, 20, 21, 22]                      # the connector has read a part, all, and nothing


@pytest.fixture
def taker(new_case, topics, database):
    def make(kind):
        settings = {**KINDS[kind], "output.create.topics": "true", "recovery.settle.ms": 100}
        if "database" in kind:
            database.run("CREATE TABLE t (n int)")
            settings["output.database"] = database.address
        job = new_case({"in": 3}, **settings)
        job.topic, job.connector = f"{job.name}-in", f"connect-{job.name}"
        job.service.settings["input.start"] = f"group:{job.connector}"
        for partition in range(3):
            job.feed(*[(None, {"n": n}) for n in ALL if n // 10 == partition], partition=partition)
        commit(job, {0: 2, 1: 3})

        def written():
            if "database" in kind or kind == "ledger":
                return [row[0] for row in (job if kind == "ledger" else database).rows("SELECT n FROM t ORDER BY n")]
            return sorted(json.loads(value)["n"] for _, value in job.read("out"))
        job.written = written
        return job
    return make


def commit(job, offsets, group=None):
    job.topics("alter_group", group=group or job.connector, offsets={job.topic: offsets})


def check(job):
    return subprocess.run([program(), "--check=brokers", job.service.file], capture_output=True, text=True, timeout=120)


def assert_refused(job, words):
    job.until_end(77)
    assert words in job.service.log()
    checked = check(job)
    assert checked.returncode == 77 and words in " ".join(checked.stdout.split()), checked


def do(job, command, *arguments):
    done = recover(command, job.service.file, *arguments, "--yes")
    assert done.code == 0, done
    return done.text


def forget(job):
    set_offsets(job.topics, job.service, {job.topic: dict.fromkeys(range(3), -1)})


@pytest.mark.parametrize("kind", KINDS)
def test_a_killed_first_start_stores_all_offsets_or_none(taker, topics, kind):
    job = taker(kind)
    before = "transaction-before-commit" if kind in ("shared", "shared_sql") else "first-input-before-commit"
    after = "takeover-before-claim" if "shared" in kind else "first-input-after-commit"
    if "shared" in kind:    # nobody may wait for the killed transaction
        job.service.settings["transaction.timeout.ms"] = 900000
    commit(job, {0: 1})
    assert job.service.run(failpoint=f"{before}:kill") == -9, job.service.log_tail()
    assert "the job begins at its offsets" in check(job).stdout
    commit(job, {0: 2})
    theirs = topics("group_offsets", group=job.connector)
    assert job.service.run(failpoint=f"{after}:kill") == -9, job.service.log_tail()
    assert topics("group_offsets", group=job.connector) == theirs
    topics("delete_group", group=job.connector)
    assert "no longer counts" in check(job).stdout
    job.until_end()
    assert job.written() == REST
    assert not topics("group_offsets", group=job.connector)


@pytest.mark.parametrize("kind", ["shared", "shared_sql", "shared_database"])
def test_two_members_begin_at_once_and_a_later_topic_at_its_start(taker, topics, kind):
    job = taker(kind)
    job.service.settings["input.topics"] = f"^{job.topic}.*"
    with Crew(job.service, 2) as crew:
        crew.start(failpoint="transaction-before-commit:pause")
        crew.await_true("both have read", lambda: len(holders(topics, job.service)) == 2
                        and sum(group_offsets(topics, job.service).values()) == len(ALL))
        crew.stop()
    assert job.written() == REST
    topics("create_topics", topics={f"{job.topic}2": {"partitions": 1}})
    job.feed((None, {"n": 30}), topic="in2")
    topics("alter_group", group=job.connector, offsets={f"{job.topic}2": {0: 1}})
    lose_ledger(job.service)
    job.until_end()
    assert job.written() == [*REST, 30]
    assert "both read the records between" in job.service.log()


@pytest.mark.parametrize("kind", ["idempotent", "shared", "shared_database"])
def test_a_group_that_cannot_tell_is_refused(taker, new_case, topics, kind):
    job = taker(kind)
    settings = job.service.settings
    for start, words in ((f"group:{job.name}", "the job's own group"), ("group:", "must have a name")):
        settings["input.start"] = start
        job.until_end(78)
        assert words in job.service.log()
    other = new_case({"in": 1}, **POD, **{"input.topics": job.topic, "output.create.topics": "true"})
    settings["input.start"] = f"group:{other.name}"
    assert_refused(job, "has no offset of the job's inputs")
    other.service.start()
    other.service.await_log("are this process' now")
    assert_refused(job, "has members")
    settings["input.start"] = f"group:{job.connector}"
    topics("delete_records", before={job.topic: {0: 2}})
    for offset in 1, 4:
        commit(job, {0: offset})
        assert_refused(job, "outside the log (2 to 3)")
        assert offset == 4 or "only a commit marker" in job.service.log()
    commit(job, {0: 2})
    job.until_end()
    assert job.written() == REST


def test_the_first_start_leaves_no_input_for_later(taker, topics):
    job = taker("idempotent")
    job.service.settings.update({"input.topics": f"^{job.topic}2?$", "output.topic": "{topic}-out",
                                 "output.create.topics": "false"})
    topics("create_topics", topics={f"{job.topic}{end}": {"partitions": 3} for end in ("2", "-out")})
    assert job.service.run() == 77 and f"'{job.topic}2' can't be read now" in job.service.log()


@pytest.mark.parametrize("kind", ["idempotent", "database", "transactional"])
def test_a_connector_that_went_on_before_the_first_batch_stops_the_job(taker, kind):
    job = taker(kind)
    commit(job, {0: 1})
    assert job.service.run(failpoint="plan-before-commit:kill" if kind != "database" else "stage-before-commit:kill") == -9
    assert group_offsets(job.topics, job.service)
    commit(job, {0: 2})
    assert_refused(job, "has not processed any records yet")
    lose_ledger(job.service)
    assert check(job).returncode == 0
    job.until_end()
    assert job.written() == REST
    assert sum(group_offsets(job.topics, job.service).values()) == len(ALL), job.service.log_tail()


@pytest.mark.parametrize("advice", ["group", "earliest"])
def test_foreign_offsets_in_the_own_group_stop_a_new_job(taker, advice):
    job = taker("database")
    settings = job.service.settings
    del settings["input.start"]
    settings["group.id"] = job.connector
    assert_refused(job, f"input.start = group:{job.connector}")
    settings.update({"group.id": job.name, "input.start": f"group:{job.connector}"} if advice == "group"
                    else {"input.start": "earliest"})
    job.until_end()
    assert job.written() == (REST if advice == "group" else ALL)


@pytest.mark.parametrize("kind", ["idempotent", "database"])
def test_rebuild_keeps_the_beginning_and_a_restart_does_not(taker, kind):
    job = taker(kind)
    job.until_end()
    assert recover("audit", job.service.file).code == 0
    lose_ledger(job.service)
    if kind == "database":
        forget(job)
    do(job, "rebuild")
    job.until_end()
    assert job.written() == REST
    assert "not at the offsets of group" in do(job, "restart-from-beginning")
    job.until_end()
    assert job.written() == sorted(REST + ALL)


@pytest.mark.parametrize("partitioner", ["same", "key"])
def test_rebuild_without_marks_does_not_guess_the_beginning(taker, partitioner):
    job = taker("idempotent")
    job.service.settings["output.partitioner"] = partitioner
    if partitioner == "key":
        commit(job, {1: 2})     # then the outputs tell of each partition
    job.until_end()
    lose_ledger(job.service)
    forget(job)
    refused = recover("rebuild", job.service.file, "--yes")
    assert refused.code == 77 and "can't be proved" in refused.complaint, refused


@pytest.mark.parametrize("start, partitioner", [("group", "same"), ("latest", "same"), ("latest", "key"), ("time", "key")])
def test_rebuild_after_a_first_batch_sends_nothing_from_before_the_beginning(taker, start, partitioner):
    job = taker("idempotent")
    commit(job, dict.fromkeys(range(3), 3))
    job.service.settings["output.partitioner"] = partitioner
    if start != "group":
        job.service.settings["input.start"] = "latest" if start == "latest" else "2200-01-01T00:00:00Z"
    job.until_end()
    for partition in range(3):
        job.feed((None, {"n": 100 + partition}), partition=partition)
    job.until_end()
    lose_ledger(job.service)
    forget(job)
    rebuilt = recover("rebuild", job.service.file, "--yes")
    assert rebuilt.code == (77 if partitioner == "key" else 0), rebuilt
    if partitioner == "key":
        assert "input.start = earliest" in rebuilt.complaint
        job.service.file.write_text(job.service.file.read_text().replace(job.service.settings["input.start"], "earliest"))
        do(job, "rebuild")
    job.until_end()
    assert [n for n in job.written() if n >= 100 or partitioner == "same"] == [100, 101, 102]


def test_a_shared_copy_whose_group_has_forgotten_goes_on_after_its_copies(taker):
    job = taker("shared")
    job.until_end()
    lose_ledger(job.service)
    forget(job)
    job.until_end()
    assert job.written() == REST


def test_reconcile_gives_shared_sql_with_a_used_output_the_connectors_offsets(taker, topics):
    job = taker("shared_sql")
    topics("create_topics", topics={f"{job.name}-out": {"partitions": 1}})
    job.feed((None, {"n": -1}), topic="out")
    job.until_end(77)
    do(job, "reconcile")
    job.until_end()
    assert job.written() == [-1, *REST]


def test_reconcile_gives_an_empty_database_the_connectors_offsets(taker):
    job = taker("shared_database")
    commit(job, {0: 1}, group=job.name)
    job.until_end(77)
    do(job, "reconcile", "--to-last-copied")
    job.until_end()
    assert job.written() == REST


def test_a_run_to_the_end_gives_the_group_what_the_database_has(taker, topics):
    """The way back to a connector takes the offsets from there."""
    job = taker("database")
    assert job.service.run(failpoint="database-after-commit:kill") == -9
    job.until_end()
    assert job.written() == REST and list(group_offsets(topics, job.service).values()) == [3, 3, 3]


def way_back(job, *arguments):
    done = recover("offsets", job.service.file, "--connect", *arguments)
    assert done.code == 0, done
    return {each["partition"]["kafka_partition"]: each["offset"]["kafka_offset"]
            for each in json.loads(done.text)["offsets"] if each["partition"]["kafka_topic"] == job.topic}


def test_the_way_back_counts_a_batch_in_doubt_if_the_database_has_it(taker):
    job = taker("database")
    for step, offsets in ("before", {0: 2, 1: 3, 2: 0}), ("after", {0: 3, 1: 3, 2: 3}):
        assert job.service.run(failpoint=f"database-{step}-commit:kill") == -9
        assert way_back(job) == offsets


@pytest.mark.parametrize("kind", ["database", "shared_database"])
def test_the_way_back_needs_a_stopped_job_and_the_same_topic(taker, topics, kind):
    job = taker(kind)
    job.service.settings["on.bad.record"] = "keep"
    job.feed((None, {"n": "no number"}), partition=0)
    job.until_end()
    assert way_back(job) == {0: 4, 1: 3, 2: 3}
    assert "wait for a retry: 1" in recover("offsets", job.service.file, "--connect").complaint
    job.feed((None, {"n": 4}), partition=0)
    job.service.start()
    wait_until(lambda: 4 in job.written())
    assert recover("offsets", job.service.file, "--connect").code == 75
    job.service.stop()
    topics("delete_topics", topics=[job.topic])
    topics("create_topics", topics={job.topic: {"partitions": 3}})
    refused = recover("offsets", job.service.file, "--connect")
    assert (refused.code, refused.text) == (77, "") and "recreated" in refused.complaint


def await_lock_wait(database):
    database.await_rows("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'", [(1,)])


@pytest.mark.parametrize("kind", ["database", "shared_database"] if FULL else ["database"])
def test_the_way_back_waits_for_a_commit_that_is_under_way(taker, database, kind):
    job = taker(kind)
    job.until_end()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with database.holding(f"UPDATE {'oncesink_offset' if 'shared' in kind else 'oncesink_job'} SET job = job"):
            offsets = pool.submit(way_back, job)
            await_lock_wait(database)
        assert offsets.result() == {0: 3, 1: 3, 2: 3}


# I8, the second writer

TAKEOVER = {"input.start.takeover": "true"}


def skip_as_advised(job):
    do(job, "skip", *shlex.split(re.findall(r"--to .* --reason takeover", job.service.log())[-1]))


def become_new_job(job):
    lose_ledger(job.service)
    job.service.settings.update(dict.fromkeys(("job.name", "group.id"), f"{job.name}-2"))


@pytest.mark.parametrize("kind", ["database", "shared_database"])
def test_a_member_of_the_connectors_group_stops_the_job_and_a_missing_group_does_not(taker, new_case, topics, kind):
    job = taker(kind)
    job.service.settings.update(TAKEOVER)
    job.until_end()
    topics("delete_group", group=job.connector)
    job.until_end()
    other = new_case({"in": 1}, **POD, **{"group.id": job.connector, "output.create.topics": "true"})
    other.service.start()
    other.service.await_log("are this process' now")
    job.feed((None, {"n": 3}), partition=0)
    job.until_end(77)
    assert "has members" in job.service.log() and job.written() == REST
    # The member has committed nothing, but may have written.
    assert "shared" in kind or f"written offsets 2 to 2 of '{job.topic}'[0], 0 to 2 of '{job.topic}'[2]. " in job.service.log()


def test_the_log_names_the_offsets_of_each_of_many_partitions(new_case, database):
    database.run("CREATE TABLE t (n int)")
    job = new_case({"in": 20}, **TAKEOVER, **{"output.database": database.address, "output.table": "t"})
    job.topic, job.connector = f"{job.name}-in", f"connect-{job.name}"
    job.service.settings["input.start"] = f"group:{job.connector}"
    job.topics("produce", records=[{"topic": job.topic, "partition": n, "value": encoded({"n": n})} for n in range(20)])
    for offset, code in (0, 0), (1, 77):
        commit(job, dict.fromkeys(range(20), offset))
        job.until_end(code)
    assert all(f"0 to 0 of '{job.topic}'[{n}]" in job.service.log() for n in range(20)), job.service.log()


@pytest.mark.parametrize("kind", ["database", "shared_database"])
def test_a_batch_that_has_waited_long_is_not_committed_after_the_connector_has_written_it(taker, database, topics, kind):
    job = taker(kind)
    job.service.settings.update(TAKEOVER)
    clock = job.service.folder / "ahead"
    clock.touch()
    with database.holding("LOCK t IN SHARE MODE"):
        job.service.start(environment={"ONCESINK_CLOCK_JUMP": str(clock)})
        await_lock_wait(database)
        commit(job, {2: 2})
        theirs = topics("group_offsets", group=job.connector)
        clock.write_text("70000")
    assert job.service.wait() == 77 and not job.written()
    assert f"ahead of the job by offsets 0 to 1 of '{job.topic}'[2]" in job.service.log()
    assert topics("group_offsets", group=job.connector) == theirs


@in_full_size
def test_a_group_that_does_not_answer_stops_nothing(proxied, peer, database, tmp_path, name):
    kafka, proxy = proxied
    database.run("CREATE TABLE t (n int)")
    job = Case(peer.at(kafka.bootstrap), tmp_path, name, {"in": 1}, **TAKEOVER, **{
        "bootstrap.servers": kafka.proxied_bootstrap, "input.start": f"group:connect-{name}",
        "output.database": database.address, "output.table": "t"})
    job.topics("alter_group", group=f"connect-{name}", offsets={f"{name}-in": {0: 0}})
    job.until_end()
    job.feed((None, {"n": 1}))
    no_coordinator = struct.pack(">ihhihi", 0, 15, -1, -1, 0, -1)       # COORDINATOR_NOT_AVAILABLE
    proxy.add(answer(lambda _: no_coordinator), Api.FIND_COORDINATOR, times=None,
              when=lambda request: f"connect-{name}".encode() in request.frame)
    job.until_end()
    assert "cannot look for a second writer" in job.service.log() and database.rows("SELECT n FROM t") == [(1,)]


@pytest.mark.parametrize("way", ["skip", "new job"])
def test_the_stop_names_what_both_have_written_and_its_ways_on_work(taker, way):
    job = taker("database")
    job.service.settings.update(TAKEOVER)
    job.until_end()
    commit(job, {2: 2})
    assert_refused(job, f"may have written offsets 0 to 1 of '{job.topic}'[2]")
    job.feed((None, {"n": 3}), (None, {"n": 4}), partition=0)
    commit(job, {0: 4})
    assert_refused(job, "Give it the offsets")
    if way == "skip":
        skip_as_advised(job)
        del job.service.settings["input.start.takeover"]
    else:
        commit(job, way_back(job))
        become_new_job(job)
    job.until_end()
    assert job.written() == sorted([*REST, 4])


@pytest.mark.parametrize("way", ["new job", "no setting", "new ledger"])
def test_a_staged_batch_is_not_delivered_after_the_connector_has_written_it(taker, way):
    job = taker("database")
    settings = job.service.settings
    settings.update({} if way == "new ledger" else TAKEOVER)
    assert job.service.run(failpoint="database-before-commit:kill") == -9
    commit(job, {2: 2})
    assert_refused(job, "has not processed any records yet" if way == "new ledger" else "remove input.start.takeover and input.start")
    assert not job.written() and "--to" not in job.service.log()
    if way == "new job":
        become_new_job(job)
    elif way == "new ledger":
        lose_ledger(job.service)
    else:
        del settings["input.start.takeover"], settings["input.start"]
    job.until_end()
    assert job.written() == (REST if way == "no setting" else [2, 22])


def test_without_the_setting_a_first_batch_that_the_database_has_is_finished(taker):
    job = taker("database")
    assert job.service.run(failpoint="database-after-commit:kill") == -9
    commit(job, {2: 2})
    job.until_end()
    assert job.written() == REST


def test_a_shared_job_stops_behind_the_connector(taker):
    job = taker("shared_database")
    job.service.settings.update(TAKEOVER)
    job.until_end()
    job.feed((None, {"n": 3}), (None, {"n": 4}), partition=0)
    commit(job, {0: 4})
    offsets = way_back(job)
    job.until_end(77)
    assert "ahead of the job by offsets 3 to 3" in job.service.log()
    commit(job, offsets)
    become_new_job(job)
    job.until_end()
    assert job.written() == sorted([*REST, 4])


@pytest.mark.parametrize("takeover", [True, False])
def test_a_later_topic_that_the_connector_has_read_is_noticed(taker, topics, takeover):
    job = taker("database")
    job.service.settings.update({"input.topics": f"^{job.topic}.*", **(TAKEOVER if takeover else {})})
    job.until_end()
    topics("create_topics", topics={f"{job.topic}2": {"partitions": 1}})
    job.feed((None, {"n": 30}), (None, {"n": 31}), topic="in2")
    topics("alter_group", group=job.connector, offsets={f"{job.topic}2": {0: 1}})
    if takeover:
        job.until_end(77)
        skip_as_advised(job)
    job.until_end()
    assert job.written() == REST + ([31] if takeover else [30, 31])
    assert ("both read the records between" in job.service.log()) != takeover


@pytest.mark.parametrize("kind", ["database", "shared_database"])
def test_no_table_is_created_for_a_topic_that_the_connector_has_read(taker, database, kind):
    job = taker(kind)
    job.service.settings.update({**TAKEOVER, "output.table": "other", "output.create.tables": "true"})
    job.until_end(77)
    checked = check(job)
    assert checked.returncode == 77 and "has already read the topic" in " ".join(checked.stdout.split())
    assert "has already read the topic" in job.service.log()
    assert not database.rows("SELECT 1 FROM pg_tables WHERE tablename = 'other'")
    job.service.settings["output.table"] = "t"
    job.until_end()
    assert job.written() == REST
