"""T10, the skipped marker, on one broker. These tests bring about what a skipped marker leaves, by other means.
In crash/test_skipped_markers.py the brokers do skip it."""

import contextlib
import signal
import sqlite3
import time

import pytest

from full import FULL, in_full_size
from markers import COMMITTED, HANGING, LOST, UNSURE, advised_aborts, kafka_transactions, start_until_commit
from members import SHARED
from recover import finish, follow, recover, refuse_to_run, refused, run_to_end
from service import wait_until
from shared_sql import POD, Crew, lose_ledger, set_offsets

MAY_BE_COMMITTED = "Its producer may have committed it"
MODE = {"delivery.mode": "transactional", "producer.transaction.timeout.ms": 300_000}


def make(new_job, settings=None, partitions=1):
    """It has copied 100 records."""
    job = new_job(inputs={"in": partitions}, outputs={"out": partitions}, settings={**MODE, **(settings or {})})
    job.output, = job.outputs
    job.feed(100)
    job.service.start()
    job.service.await_log("batch 1 settled")
    job.service.stop()
    return job


def ends(job, partition=0):
    return job.topics("ends", topics=[job.output])[job.output][str(partition)]


def abort(job, partition):
    kafka_transactions(f"--bootstrap-server {job.topics.bootstrap} abort --topic {job.output} "
                       f"--partition {partition} --start-offset {ends(job, partition)['stable']}")


def lose_commit(job, *arguments, partitions=(0,)):
    """The output gets an abort marker, and then the job commits."""
    start_until_commit(job.service, *arguments)
    for partition in partitions:
        abort(job, partition)
    job.service.signal(signal.SIGCONT)


def leave_hanging(job):
    """The next start has another transactional.id, and has forgotten the last. So it ends nothing."""
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    forget_id(job.service)


def forget_id(service):
    other = service.settings["transactional.id"] = f"{service.settings['job.name']}-other"
    with contextlib.closing(sqlite3.connect(service.ledger)) as ledger, ledger:
        ledger.execute("UPDATE oncesink_setting SET value = ? WHERE name = 'transactional.id'", [other])


def abort_as_advised(job, count):
    wait_until(lambda: len(advised_aborts(job.service)) == count, 60)
    for arguments in advised_aborts(job.service):
        kafka_transactions(arguments)


def test_aborted_records_of_a_committed_batch_stop_the_job_and_replay_sends_them(new_job):
    job = make(new_job, partitions=3)
    job.feed(300, first=100)
    lose_commit(job, "--until-end", partitions=(0, 2))
    assert job.service.wait() == 0
    job.feed(30, first=400)
    for _ in range(2):
        refuse_to_run(job, LOST)
    assert job.tally()["records"] == 200
    assert "200 records were sent again" in follow(job.service, "replay").text
    finish(job, 430)
    assert recover("audit", job.service.file).code == 0


def test_the_same_for_a_slice_of_the_batch_in_doubt(new_job):
    job = make(new_job, {"request.timeout.ms": 4000})      # slices of a second
    job.feed(4000, first=100)
    start_until_commit(job.service, nth=2, delay_us=1000)
    high = ends(job)["high"]
    abort(job, 0)
    job.service.signal(signal.SIGCONT)
    wait_until(lambda: job.service.one("SELECT committed_offset FROM oncesink_output")[0] == high)
    job.service.kill()
    assert job.service.in_doubt()
    refuse_to_run(job, LOST, f"up to offset {high - 1},")
    follow(job.service, "replay")
    finish(job, 4100)


def test_a_sql_pipeline_finds_the_loss_before_it_writes_to_that_output(new_orders):
    job = new_orders(**MODE, mode="transactional")
    job.feed(60)
    lose_commit(job, "--until-end")
    assert job.service.wait() == 0
    before = ends(job)["high"]
    job.feed(60, first=60)
    refuse_to_run(job, LOST)
    assert ends(job)["high"] <= before + 1      # the commit's marker
    follow(job.service, "accept-loss")
    run_to_end(job)
    assert job.settled() == 120


def test_idempotent_mode_finds_it_too_and_replay_fills_a_hole(new_job, topics):
    """At first another producer's transaction hides the loss."""
    job = make(new_job)
    job.feed(50, first=100)
    other = new_job()
    stranger = topics.begin("stranger", topics=list(other.outputs), open=[job.output], rate=50)
    try:
        wait_until(lambda: any(other.output_ends().values()))
        first = ends(job)["high"]
        start_until_commit(job.service, "--until-end")
        kafka_transactions(f"--bootstrap-server {topics.bootstrap} abort --topic {job.output} --partition 0 "
                           f"--start-offset {first}")
        job.service.signal(signal.SIGCONT)
        assert job.service.wait() == 0
        job.service.settings["delivery.mode"] = "idempotent"
        job.feed(10, first=150)
        run_to_end(job)
    finally:
        stranger.stop()
        stranger.result()
    wait_until(lambda: ends(job)["stable"] > first)
    refuse_to_run(job, LOST)
    assert "50 records were sent again" in follow(job.service, "replay").text
    found = job.check()
    assert (found["out"], found["missing"], found["doubled"]) == (160, 0, 0), found


@pytest.mark.parametrize("policy, again", [("delete", 0), ("compact", 3000)])
def test_a_member_finds_its_loss_after_another_has_gone_on(new_members, policy, again):
    """A compacted output must get the other's newer records again, also if replay is killed before them."""
    job = new_members(count=2, partitions=1, settings={"group.leave.on.stop": "true"},
                      configs={"out": {"cleanup.policy": policy}})
    job.output, = job.outputs
    job.feed(10_000, style="plain")
    lose_commit(job)
    job.stop(0)
    job.feed(3000, first=10_000, style="plain")
    job.start(1)
    job.await_committed(3000)
    job.stop(1)
    assert job.service.run() == 77 and LOST in job.service.log(), job.service.log_tail()
    if policy == "delete":      # the newer ones may as well be of a batch that this ledger hasn't settled
        assert "can't find in the inputs" in refused("replay", job.service.file, "--yes")
    for failpoint, code in (("transaction-after-commit:kill", -9), (None, 0)):
        assert recover("replay", job.service.file, "--yes", "--accept-loss", failpoint=failpoint).code == code
    found = job.check()
    assert (found["missing"], found["doubled"]) == (0, again), found


@in_full_size
def test_a_second_replay_still_knows_what_the_other_member_has_copied(new_members):
    job = new_members(count=2, partitions=1, settings={"group.leave.on.stop": "true"})
    job.output, = job.outputs
    for first in (0, 60):
        job.feed(50, first=first)
        lose_commit(job)
        job.stop(0)
        job.feed(10, first=first + 50)
        job.start(1)
        job.await_committed(first + 10)
        job.stop(1)
        assert job.service.run() == 77, job.service.log_tail()
        done = recover("replay", job.service.file, "--yes", "--accept-loss")
        assert "\n50 records were sent again" in done.text and "may duplicate" not in done.text, done
    found = job.check()
    assert (found["out"], found["missing"], found["doubled"]) == (120, 0, 0), found


def test_a_loss_that_replay_cannot_mend_can_be_accepted(new_job):
    job = make(new_job, {"output.provenance": "none"})
    job.feed(50, first=100)
    lose_commit(job)
    job.service.stop()
    assert job.service.run() == 77 and LOST in job.service.log(), job.service.log_tail()
    assert "recover replay" not in job.service.log()
    assert "accept-loss" in refused("replay", job.service.file, "--yes")
    assert "up to offset 150:" in follow(job.service, "accept-loss").text
    job.feed(10, first=150)
    job.service.start()
    job.service.await_log("batch 3 settled")


@pytest.mark.parametrize("settings", [{}, SHARED], ids=["alone", "shared"])
def test_nothing_is_sent_until_hanging_transactions_are_aborted(new_job, settings):
    job = make(new_job, settings, partitions=2)
    job.feed(50, first=100)
    leave_hanging(job)
    job.service.start()
    job.service.await_log(HANGING)
    job.service.await_log("waiting for the abort")
    time.sleep(2)
    assert job.tally_raw()["records"] == 150
    abort_as_advised(job, 2)
    job.await_relayed(150)
    job.assert_exactly_once(150)


def test_the_same_for_a_sql_pipeline_and_its_dead_letters(new_orders):
    job = new_orders(**MODE, mode="transactional")
    job.feed(10)
    leave_hanging(job)
    opened = job.topics("ends", topics=[job.output, job.error])
    job.service.start("--until-end")
    abort_as_advised(job, sum(each["high"] > 0 for topic in opened.values() for each in topic.values()))
    assert job.service.wait() == 0 and f"--topic {job.error} " in job.service.log(), job.service.log_tail()
    job.assert_complete(10)


@in_full_size
def test_the_job_stops_if_nobody_aborts_it(new_job):
    job = make(new_job)
    job.feed(50, first=100)
    leave_hanging(job)
    job.service.settings["producer.transaction.timeout.ms"] = 4000
    refuse_to_run(job)
    abort_as_advised(job, 1)
    finish(job, 150)


def test_without_headers_the_job_warns_and_goes_on(new_job):
    job = make(new_job, {"output.provenance": "none"})
    job.feed(50, first=100)
    leave_hanging(job)
    run_to_end(job)
    assert UNSURE in job.service.log() and "between offsets 101 and 150" in job.service.log(), job.service.log_tail()


def test_nobody_is_told_to_abort_a_hanging_transaction_that_the_group_has(new_job):
    job = make(new_job)
    job.feed(50, first=100)
    leave_hanging(job)
    source, = job.inputs
    ledger, start, mode = job.topics("group_offsets", group=job.name)[source]["0"]["metadata"].split("/")[:3]
    job.topics("alter_group", group=job.name, offsets={source: {0: 150}}, metadata=f"{ledger}/{start}/{mode}/2/1/1/50")
    run_to_end(job)
    assert COMMITTED in job.service.log() and not advised_aborts(job.service), job.service.log_tail()
    assert job.service.one("SELECT committed_offset FROM oncesink_output")[0] == 151
    job.feed(20, first=150)     # the new id's abort marker doesn't end it
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    run_to_end(job)
    assert not advised_aborts(job.service), job.service.log_tail()


def test_a_partition_that_cannot_be_read_hides_no_other(new_job, topics):
    job = make(new_job, partitions=2)
    job.feed(50, first=100)
    leave_hanging(job)
    topics("delete_records", before={job.output: {0: 60}})
    job.service.start()
    job.service.await_log(r"\[1\] " + HANGING, 30)
    assert "aren't checked" not in job.service.log(), job.service.log_tail()


def test_deleted_records_and_the_open_transaction_of_another_producer_hold_nothing_up(new_job, topics):
    job = make(new_job)
    topics("delete_records", before={job.output: {0: 100}})
    stranger = topics.begin("stranger", topics=[job.output], open=[job.output], rate=50)
    try:
        wait_until(lambda: ends(job)["high"] > 105)
        job.feed(50, first=100)
        assert job.service.run(failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
        for _ in range(2):
            run_to_end(job)
            assert f"output '{job.output}'" not in job.service.log(), job.service.log_tail()
    finally:
        stranger.stop()
        stranger.result()


# ── shared SQL, whose records name no input offset ──

def make_shared_sql(new_case, partitions=1, **settings):
    job = new_case({"in": partitions}, sql="INSERT INTO output (value) SELECT value FROM batch;",
                   **{**MODE, **POD, "session.timeout.ms": 2000, "heartbeat.interval.ms": 200, **settings})
    job.output = f"{job.name}-out"
    job.topics("create_topics", topics={job.output: {"partitions": 1}, f"{job.name}-error": {"partitions": 1}})
    job.feed((None, "first"))
    job.until_end()
    return job


def values(job):
    return [value for _, value in job.read("out")]


@pytest.mark.parametrize("ledger", ["kept", "lost"])
def test_shared_sql_sends_nothing_until_an_aborted_transaction_that_hangs_is_ended(new_case, ledger):
    job = make_shared_sql(new_case)
    job.feed((None, "second"))
    leave_hanging(job)
    high = ends(job)["high"]
    for _ in range(2):      # the first start leaves the marks as they are
        if ledger == "lost":
            lose_ledger(job.service)
        job.service.close()
        job.service.start("--until-end")
        job.service.await_log(HANGING)
        assert "records may be committed" not in job.service.log() and MAY_BE_COMMITTED not in job.service.log()
        assert ends(job)["high"] == high, job.service.log_tail()
    abort_as_advised(job, 1)
    assert job.service.wait() == 0, job.service.log_tail()
    wait_until(lambda: ends(job)["stable"] == ends(job)["high"])
    assert values(job) == ["first", "second"]


def test_a_member_without_headers_stops_at_a_transaction_that_does_not_end(new_case):
    job = make_shared_sql(new_case, **{"output.provenance": "none"})
    job.feed((None, "second"))
    leave_hanging(job)
    before = ends(job)
    job.service.settings["producer.transaction.timeout.ms"] = 4000
    job.until_end(77)
    assert MAY_BE_COMMITTED in job.service.log() and f"--start-offset {before['stable']}" in job.service.log(), job.service.log_tail()
    assert ends(job) == before
    abort(job, 0)
    job.until_end()
    wait_until(lambda: ends(job)["stable"] == ends(job)["high"])
    assert values(job) == ["first", "second"]


def test_and_goes_on_by_itself_when_the_transaction_ends(new_case, topics):
    job = make_shared_sql(new_case, **{"output.provenance": "none"})
    stranger = topics.begin("stranger", topics=[job.output], open=[job.output], rate=50)
    try:
        wait_until(lambda: ends(job)["high"] > ends(job)["stable"] >= 2)
        job.feed((None, "second"))
        job.service.start("--until-end", ready=False)
        job.service.await_log("nothing is sent until the transaction")
    finally:
        stranger.stop()
        stranger.result()
    assert job.service.wait() == 0 and "batch 2 settled" in job.service.log(), job.service.log_tail()


def commit_in_group(job):
    """Gives the group the marks that the commit of the hanging transaction would have left. A record follows."""
    source, = job.inputs
    words = job.topics("group_offsets", group=job.name)[source]["0"]["metadata"].split("/")
    words[3] = str(int(words[3]) + 1)
    set_offsets(job.topics, job.service, {source: {"0": 2}}, metadata="/".join(words))
    job.feed((None, "third"))


def test_shared_sql_goes_on_if_the_marks_have_its_hanging_transaction(new_case):
    job = make_shared_sql(new_case)
    job.feed((None, "second"))
    leave_hanging(job)
    commit_in_group(job)
    job.until_end()
    assert COMMITTED in job.service.log() and not advised_aborts(job.service), job.service.log_tail()


@in_full_size
def test_a_new_pod_stops_at_a_committed_transaction_that_hangs_and_says_to_save_its_records(new_case):
    job = make_shared_sql(new_case)
    job.feed((None, "second"))
    leave_hanging(job)
    commit_in_group(job)
    lose_ledger(job.service)
    job.service.settings["producer.transaction.timeout.ms"] = 4000
    job.until_end(77)
    assert "its records may be committed" in job.service.log(), job.service.log_tail()
    abort_as_advised(job, 1)
    lose_ledger(job.service)
    job.until_end()
    wait_until(lambda: ends(job)["stable"] == ends(job)["high"])
    assert values(job) == ["first", "third"]


@pytest.mark.parametrize("hangs", [False, True] if FULL else [False])
def test_a_member_sends_nothing_while_the_transaction_of_another_hides_its_own(new_case, hangs):
    """The other is frozen, and keeps its partition. If nothing hangs, no person is needed."""
    job = make_shared_sql(new_case, partitions=2)
    with Crew(job.service, 2) as crew:
        ours, other = crew
        other.settings.update({"session.timeout.ms": 300_000, "max.poll.interval.ms": 300_000})
        ours.start(failpoint="deliver-last-acked:kill")
        ours.await_log("2 input partitions are this process' now")
        other.start(failpoint="deliver-last-acked:stop")
        other.await_log("1 input partitions are this process' now")
        marks, = job.topics("group_offsets", group=job.name).values()
        uuid = other.one("SELECT uuid FROM oncesink_ledger")["uuid"]
        theirs = int(marks["1"]["metadata"].startswith(uuid))
        high = ends(job)["high"]
        job.feed((None, "theirs"), partition=theirs)
        wait_until(lambda: ends(job)["high"] == high + 1)
        job.feed((None, "ours"), partition=1 - theirs)
        assert ours.wait() == -9
        if hangs:
            forget_id(ours)
        ours.start()
        for offset in (high, high + 1) if hangs else ():
            ours.await_log(f"--start-offset {offset}")
            assert ends(job)["high"] == offset + 2 and ends(job)["stable"] == offset, crew.stories()
            abort(job, 0)
        wait_until(lambda: ends(job)["stable"] >= high + 2)
        if hangs:
            return      # the other wasn't fenced, and would commit what is aborted now
        other.signal(signal.SIGCONT)
        crew.await_true("all has arrived", lambda: ends(job)["stable"] == ends(job)["high"] and len(values(job)) >= 3)
        assert sorted(values(job)) == ["first", "ours", "theirs"] and not advised_aborts(ours), crew.stories()
