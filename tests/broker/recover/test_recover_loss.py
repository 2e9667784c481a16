"""An output loses records that Kafka had acknowledged, or an input loses some before the job has read them: the
job stops, prints its ways out, and whoever follows them to the letter gets what the manual promises."""

import contextlib
import signal
import sqlite3
import subprocess
import time

import pytest

from cluster import Cluster
from full import in_full_size
from job import Job, noise
from kafka import java
from members import Members
from proxy import Api, delay
from recover import (copy_of, do, ends, finish, follow, kill_in_mid_batch, put_away, put_back, recover, refuse_to_run,
                     refused, run_to_end)
from service import wait_until

MODES = pytest.mark.parametrize("mode", ["idempotent", "transactional"])


def make(new_job, mode, **how):
    return new_job(**{"inputs": {"in": 2}, "outputs": {"out": 2}, "settings": {"delivery.mode": mode}, **how})


def make_with_two_outputs(new_job, **how):
    return make(new_job, "transactional", inputs={"a": 1, "b": 1}, outputs={"a-copy": 1, "b-copy": 1},
                route="{topic}-copy", **how)


def create_again(topics, topic, partitions=2):
    topics("delete_topics", topics=[topic])
    topics("create_topics", topics={topic: {"partitions": partitions}})


def fetch_all(topics, topic):
    return topics("fetch", to={topic: ends(topics, topic)})["records"]


def assert_found(job, missing):
    result = job.check()
    assert result["missing"] == missing, result
    assert result["doubled"] == result["out_of_order"] == 0, result
    job.service.close_ledger()
    assert recover("verify", job.service.ledger).code == 0


@MODES
def test_the_job_goes_on_without_what_was_lost(new_job, topics, mode):
    job = make(new_job, mode)
    job.feed(300)
    run_to_end(job)
    create_again(topics, f"{job.name}-out")
    job.feed(100, first=300)
    refuse_to_run(job, "has lost records", "oncesink-recover replay")
    refuse_to_run(job, "has lost records")      # no later start goes on by itself
    done = follow(job.service, "accept-loss")
    assert f"{job.name}-out[1] was recreated" in done.text, done
    run_to_end(job)
    assert_found(job, missing=300)


def test_an_output_made_anew_under_an_idle_job_stops_it(new_job, topics):
    """Others have filled it since. Its log is longer than the old one was: only the topic's id tells."""
    job = make(new_job, "idempotent")
    output, = job.outputs
    job.feed(300)
    job.service.start()
    job.await_relayed(300)
    wait_until(lambda: not job.service.in_doubt())
    time.sleep(1)   # just after a batch, the job isn't idle yet, and relies on the ids that it has
    job.service.signal(signal.SIGSTOP)
    create_again(topics, output)
    topics("feed", topics={output: [0, 1]}, count=1000, seed=5)
    job.feed(100, first=300)
    job.service.signal(signal.SIGCONT)
    assert job.service.wait() == 77, job.service.log_tail()
    assert f"output '{output}'[0] has lost records" in job.service.log()
    assert not job.service.in_doubt()       # nothing was sent to it


@MODES
def test_but_not_one_that_has_had_no_record(new_job, topics, mode):
    job = make(new_job, mode)
    job.service.start()
    time.sleep(1)
    create_again(topics, f"{job.name}-out")
    for first in (0, 100):
        job.feed(100, first=first)
        job.await_relayed(first + 100)
    job.service.signal(signal.SIGTERM)
    assert job.service.wait() == 0, job.service.log_tail()
    run_to_end(job)
    assert_found(job, missing=0)


@MODES
def test_a_batch_in_doubt_is_finished_in_the_new_topic(new_job, topics, mode):
    job = make(new_job, mode)
    job.feed(300)
    run_to_end(job)
    job.feed(3000, first=300)
    kill_in_mid_batch(job, 600)
    create_again(topics, f"{job.name}-out")
    refuse_to_run(job, "has lost records")
    follow(job.service, "accept-loss")
    run_to_end(job)
    assert_found(job, missing=300)


def test_mend_advises_to_add_the_partitions_that_a_batch_in_doubt_needs(new_job, topics):
    """To create the topic again would delete what replay has sent."""
    job = make(new_job, "idempotent", inputs={"in": 4}, outputs={"out": 4})
    output, = job.outputs
    job.feed(40)
    run_to_end(job)
    job.feed(100, first=40)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, output, partitions=2)
    assert recover("replay", job.service.file, "--yes").code == 0
    advice = f"--alter --topic {output} --partitions 4"
    refuse_to_run(job, advice)
    mended = recover("mend", job.service.file, "--yes")
    assert mended.code == 77 and advice in mended.text, mended
    topics("add_partitions", topic=output, count=4)
    run_to_end(job)
    result = job.check()
    assert result["missing"] == result["doubled"] == 0, result


def feed_partition(job, topics, partition, value):
    topics("produce", records=[{"topic": f"{job.name}-in", "partition": partition, "value": value}])


def values_of(job, topics):
    output, = job.outputs
    found = topics("fetch", to={output: ends(topics, output)}, isolation="read_committed")
    return sorted(record["value"] for record in found["records"])


def lose_the_only_partition_with_records(job, topics):
    feed_partition(job, topics, 1, "aaaa")
    run_to_end(job)
    create_again(topics, *job.outputs, partitions=1)
    feed_partition(job, topics, 1, "bbbb")


@MODES
@pytest.mark.parametrize("command", ["replay", "accept-loss", "restart-from-beginning"])
def test_a_partition_that_the_new_topic_lacks_is_a_loss(new_job, topics, mode, command):
    job = make(new_job, mode)
    lose_the_only_partition_with_records(job, topics)
    refuse_to_run(job, "[1] has lost records")
    assert "older records" not in do(command, job.service.ledger, job.service.file).text
    run_to_end(job)
    assert values_of(job, topics) == (["bbbb"] if command == "accept-loss" else ["aaaa", "bbbb"])


@pytest.mark.parametrize("partitions", [1, 2])
def test_rewind_decides_no_loss(new_job, topics, partitions):
    """What lies before its target would stay lost in silence."""
    job = make(new_job, "idempotent")
    for value in ("aaaa", "bbbb"):
        feed_partition(job, topics, 1, value)
    run_to_end(job)
    create_again(topics, *job.outputs, partitions=partitions)
    assert recover("rewind", job.service.file, "--to", f"{job.name}-in[1]=1", "--yes").code == 0
    refuse_to_run(job, "[1] has lost records")
    assert recover("replay", job.service.file, "--yes").code == 0
    run_to_end(job)
    assert values_of(job, topics) == ["aaaa", "bbbb"]


def test_a_job_that_has_missed_that_loss_goes_on_and_replay_warns(new_job, topics):
    """The ledger is as 0.6 leaves it."""
    job = make(new_job, "idempotent")
    lose_the_only_partition_with_records(job, topics)
    for place in (0, 1):
        with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
            ledger.execute("UPDATE oncesink_output SET next_offset = ? WHERE partition = 1", (place,))
        run_to_end(job)
    assert "older records aren't sent" in recover("replay", job.service.file).text
    assert "[1] offset 0 of batch 1 isn't in the outputs" in recover("audit", job.service.file).text


@pytest.mark.parametrize("as_0_6", [False, True])
def test_a_partition_that_is_added_after_replay_is_no_second_loss(new_job, topics, as_0_6):
    job = make(new_job, "transactional")
    output, = job.outputs
    feed_partition(job, topics, 0, "aaaa")
    run_to_end(job)
    feed_partition(job, topics, 1, "bbbb")
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, output, partitions=1)
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        old_id, = ledger.execute("SELECT topic_id FROM oncesink_output WHERE partition = 1").fetchall()
        assert recover("replay", job.service.file, "--yes").code == 0
        if as_0_6:
            ledger.execute("UPDATE oncesink_output SET topic_id = ? WHERE partition = 1", old_id)
    topics("add_partitions", topic=output, count=2)
    run_to_end(job)
    assert ("may have lost records" in job.service.log()) == as_0_6
    assert values_of(job, topics) == ["aaaa", "bbbb"]


@pytest.mark.parametrize("command, there", [("replay", 2), ("accept-loss", 0)])
def test_audit_counts_what_replay_has_sent_of_the_batch_in_doubt(new_job, topics, command, there):
    job = make(new_job, "transactional")
    feed_partition(job, topics, 1, "aaaa")
    run_to_end(job)
    feed_partition(job, topics, 1, "bbbb")
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, *job.outputs)
    assert recover(command, job.service.file, "--yes").code == 0
    run_to_end(job)
    found = recover("audit", job.service.file, "--json").json()
    assert (len(values_of(job, topics)), found["there"], found["different"]) == (there, there, 2 - there)


def test_audit_from_a_replayed_batch_reads_all_of_it(new_job, topics):
    """Its copies name the batch before it, and are more than audit's first step back."""
    job = make(new_job, "transactional")
    job.feed(100)
    run_to_end(job)
    job.feed(30_000, first=100)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, *job.outputs)
    assert recover("replay", job.service.file, "--yes").code == 0
    run_to_end(job)
    found = recover("audit", job.service.file, "--from-batch", "2", "--json").json()
    assert (found["batches"], found["there"], found["records"]) == (1, 1, 30_000)


def test_replay_tells_the_way_out_of_a_rewind_that_a_backup_lacks(new_job, topics):
    """To the older ledger, it looks like an input that was recreated."""
    job = make(new_job, "idempotent")
    for value in ("aaaa", "bbbb"):
        feed_partition(job, topics, 1, value)
    run_to_end(job)
    backup = copy_of(job.service)
    feed_partition(job, topics, 1, "cccc")
    run_to_end(job)
    assert recover("rewind", job.service.file, "--to", f"{job.name}-in[1]=1", "--yes").code == 0
    create_again(topics, *job.outputs)
    put_back(job.service, backup)
    assert recover("reconcile", job.service.file, "--yes").code == 0
    assert "rewind --to sends that" in recover("replay", job.service.file, "--yes").text
    assert recover("rewind", job.service.file, "--to", f"{job.name}-in[1]=0", "--yes").code == 0
    run_to_end(job)
    assert values_of(job, topics) == ["aaaa", "bbbb", "cccc"]


def test_replay_tells_how_to_create_a_missing_output(new_job, topics):
    job = make(new_job, "idempotent")
    output, = job.outputs
    job.feed(40)
    run_to_end(job)
    create_again(topics, output)
    refuse_to_run(job, "has lost records")
    topics("delete_topics", topics=[output])
    assert f"--create --topic {output} --partitions 2" in refused("replay", job.service.file, "--yes")
    topics("create_topics", topics={output: {"partitions": 2}})
    follow(job.service, "replay")
    finish(job, 40)


def test_replay_fills_a_new_topic_with_more_partitions_and_the_next_one_too(new_job, topics):
    job = make(new_job, "idempotent", partitioner="key")
    job.feed(300)
    run_to_end(job)
    for partitions in (3, 5):
        create_again(topics, *job.outputs, partitions=partitions)
        refuse_to_run(job, "has lost records")
        assert "300 records were sent again" in follow(job.service, "replay").text
    finish(job, 300)


def take_turn(members, number, count):
    """Only this member copies so many new records."""
    members.feed(count, first=members.sent)
    members.sent += count
    members.start(number)
    members.await_committed(members.sent)
    members.stop(number)


def test_replay_sends_nothing_that_another_member_has_sent_again(new_members, topics):
    """Both ledgers have passed the first 100 records."""
    members = new_members(count=2, partitions=1, settings={"group.leave.on.stop": "true"})
    for number in range(2):
        take_turn(members, number, 100)
    create_again(topics, *members.outputs, partitions=1)
    first = recover("replay", members[0].file, "--yes")
    assert "100 records were sent again" in first.text and "offsets 100 to 199 may still be" in first.text, first
    second = recover("replay", members[1].file, "--yes")
    assert second.code == 0 and "may duplicate" not in second.text, second
    members.assert_exactly_once(200)


def test_nor_does_it_after_the_input_was_created_again(new_members, topics):
    members = new_members(count=2, partitions=1, settings={"group.leave.on.stop": "true"})
    take_turn(members, 0, 200)
    create_again(topics, *members.inputs, partitions=1)
    refuse_to_run(members, "forget")
    follow(members[0], "forget")
    for number in (1, 0):
        take_turn(members, number, 50)
    create_again(topics, *members.outputs, partitions=1)
    for number in (1, 0):
        done = recover("replay", members[number].file, "--yes")
        assert "\n50 records were sent again" in done.text and "may duplicate" not in done.text, done
    members.assert_exactly_once(100)


@pytest.mark.parametrize("count", [1, 2])
def test_replay_sends_what_a_killed_member_has_committed_but_not_noted(new_members, topics, count):
    members = new_members(count=count, partitions=1, settings={"group.leave.on.stop": "true"})
    take_turn(members, 0, 60)
    members.feed(60, first=60)
    members.sent = 120
    assert members[0].run(failpoint="transaction-after-commit:kill") == -9
    if count == 2:
        take_turn(members, 1, 10)
    create_again(topics, *members.outputs, partitions=1)
    for number in range(count):
        done = recover("replay", members[number].file, "--yes")
        assert done.code == 0 and ("may still be" in done.text) == (number < count - 1), done
    members.feed(10, first=members.sent)
    run_to_end(members)
    members.assert_exactly_once(members.sent + 10)


def test_replay_warns_of_what_it_cannot_make_right(new_job, topics):
    job = make(new_job, "idempotent", inputs={"in": 2, "more": 2})
    first, second = job.inputs
    output, = job.outputs
    job.feed(100)
    run_to_end(job)
    put_away(job.service)
    assert recover("rebuild", job.service.file, "--yes").code == 0
    job.feed(100, first=100)
    run_to_end(job)
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: {"partitions": 2, "configs": {"cleanup.policy": "compact"}}})

    def shown(*settings):
        return recover("replay", job.service.file, *(f"-X{setting}" for setting in settings)).text

    text = shown()
    assert f"{first}[0] begins at offset 25 in this ledger" in text and "was once" not in text, text
    assert text.count("an older value of it may win") == 1, text
    text = shown(f"input.topics={first}")
    assert f"'{second}' was once copied to '{output}'" in text and "may win" not in text, text
    assert f"'{first}' was once copied with another" in shown("output.partitioner=key")


def test_after_replay_a_compacted_output_without_the_batch_in_doubt_needs_no_decision(new_job, topics):
    job = make(new_job, "idempotent")
    output, = job.outputs
    job.feed(50, style="plain")
    run_to_end(job)
    job.feed(250, first=50, style="plain")
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: {"partitions": 2, "configs": {"cleanup.policy": "compact"}}})
    done = recover("replay", job.service.file, "--yes")
    assert "done: start the service" in done.text and "in this ledger" not in done.text, done
    finish(job, 300)


def test_replay_waits_for_no_records_past_the_end_of_an_input(new_job, topics):
    """The ledger is ahead of the input, as after a truncation."""
    job = make(new_job, "idempotent")
    job.feed(100)
    run_to_end(job)
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        ledger.execute("UPDATE oncesink_input SET next_offset = 60")
    create_again(topics, *job.outputs)
    assert "offsets 50 to 59 can't be sent" in refused("replay", job.service.file, "--yes")
    assert "100 records were sent again" in recover("replay", job.service.file, "--yes", "--accept-loss").text


@pytest.mark.parametrize("count", [40, 160])
def test_replay_takes_no_records_of_a_new_input_topic_for_the_lost_ones(new_job, topics, count):
    job = make(new_job, "transactional")
    job.feed(100)
    run_to_end(job)
    for topic in (*job.inputs, *job.outputs):
        create_again(topics, topic)
    job.feed(count, first=100)
    assert "the input was recreated" in refused("replay", job.service.file, "--yes")
    assert recover("forget", job.service.file, "--input", *job.inputs, "--yes").code == 0
    assert "What was copied before that isn't sent again" in recover("replay", job.service.file, "--yes").text
    finish(job, count)


def test_records_that_somebody_deleted_are_no_loss(new_job, topics):
    job = make(new_job, "idempotent")
    job.feed(300)
    run_to_end(job)
    topics("delete_records", before={f"{job.name}-out": {0: -1, 1: 100}})
    job.feed(100, first=300)
    run_to_end(job)
    answer = recover("accept-loss", job.service.file, "--json")
    assert answer.code == 0 and answer.json()["nothing"], answer


@MODES
def test_a_loss_of_input_records_is_accepted_once(new_job, topics, mode):
    """A kill in the middle of the gap's batch changes nothing, and the next loss stops the job again."""
    job = make(new_job, mode)
    topic = f"{job.name}-in"
    job.feed(200)
    run_to_end(job)
    job.feed(400, first=200)
    topics("delete_records", before={topic: {1: 150}})     # the job needs 100 next
    refuse_to_run(job, f"'{topic}'[1]: offset 100 is needed next, but the log begins at 150: lost to retention",
                  "on.data.loss=continue")
    done = follow(job.service, "accept-loss")
    assert f"{topic}[1] has lost its records from offset 100 to 149. The job goes on without" in done.text, done
    assert recover("accept-loss", job.service.file, "--json").json()["nothing"]
    assert job.service.run("--until-end", failpoint="deliver-middle:kill") == -9
    run_to_end(job)
    gaps = job.service.rows("SELECT text FROM events WHERE kind = 'gap'")
    assert gaps and all(f"'{topic}'[1]: offsets 100 to 149 lost to retention" in gap[0] for gap in gaps), gaps
    assert_found(job, missing=0)
    assert job.tally()["records"] == 550
    job.feed(200, first=600)
    topics("delete_records", before={topic: {1: 301}})
    refuse_to_run(job, "offset 300 is needed next, but the log begins at 301: lost to retention")


@MODES
def test_what_was_lost_is_sent_again(new_job, topics, mode):
    job = make(new_job, mode, partitioner="key")
    job.feed(300)
    run_to_end(job)
    create_again(topics, f"{job.name}-out")
    job.feed(100, first=300)
    refuse_to_run(job, "has lost records")
    follow(job.service, "replay")
    finish(job, 400)


@MODES
def test_before_a_batch_in_doubt_is_finished_the_rest_is_sent_again(new_job, topics, mode):
    job = make(new_job, mode)
    job.feed(300)
    run_to_end(job)
    job.feed(3000, first=300)
    kill_in_mid_batch(job, 600)
    create_again(topics, f"{job.name}-out")
    refuse_to_run(job, "has lost records")
    job.feed(100, first=3300)       # the next batch finds no further loss
    follow(job.service, "replay")
    finish(job, 3400)


@MODES
def test_a_second_loss_after_replay_is_noticed_with_a_batch_in_doubt(new_job, topics, mode):
    job = make(new_job, mode)
    job.feed(40)
    run_to_end(job)
    job.feed(100, first=40)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    for _ in range(2):
        create_again(topics, *job.outputs)
        refuse_to_run(job, "has lost records")
        shown = recover("accept-loss", job.service.file).text
        assert ("batch 2 has committed" in shown) == (mode == "transactional"), shown
        follow(job.service, "replay")
    finish(job, 140)


@pytest.mark.parametrize("command", ["accept-loss", "replay"])
def test_the_batch_in_doubt_is_not_sent_again_below_the_cut(new_job, command):
    """The loss is the one that the job stores if an unclean election takes only the batch's newest records."""
    job = make(new_job, "idempotent", inputs={"in": 1}, outputs={"out": 1})
    job.feed(300)
    run_to_end(job)
    job.feed(3000, first=300)
    kill_in_mid_batch(job, 600)
    end, = job.output_ends().values()
    job.service.close_ledger()
    with contextlib.closing(sqlite3.connect(job.service.ledger)) as ledger, ledger:
        assert ledger.execute("SELECT next_offset FROM oncesink_output").fetchone()[0] < end
        ledger.execute("INSERT INTO oncesink_loss (topic, partition, known_offset, found_offset, wall_ms) "
                       "VALUES (?, 0, ?, ?, 0)", (*job.outputs, end + 20, end))
    refuse_to_run(job, "has lost records")
    follow(job.service, command)
    finish(job, 3300)


@pytest.mark.parametrize("start", ["earliest", "latest"])
def test_the_loss_of_a_first_batch_that_only_the_mark_knows_stops_the_job(new_job, topics, start):
    job = make(new_job, "transactional")
    job.service.settings["auto.offset.reset"] = start
    run_to_end(job)
    job.feed(100)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, *job.outputs)
    refuse_to_run(job, "has lost records")
    advice = refused("replay", job.service.file, "--yes")
    assert "With auto.offset.reset set to earliest or a time, restart-from-beginning" in advice
    job.service.file.write_text(job.service.file.read_text().replace("latest", "earliest"))
    assert recover("restart-from-beginning", job.service.file, "--yes").code == 0
    finish(job, 100)


@pytest.mark.parametrize("command, missing", [("accept-loss", 50), ("replay", 0)])
def test_so_does_that_of_the_first_records_of_an_output(new_job, topics, command, missing):
    job = make_with_two_outputs(new_job)
    first, second = job.inputs
    job.feed(50, topics={first: [0]})
    run_to_end(job)
    job.feed(50, first=50, topics={second: [0]})
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, f"{second}-copy", partitions=1)
    refuse_to_run(job, f"'{second}-copy'[0] has lost records")
    follow(job.service, command)
    run_to_end(job)
    assert [len(fetch_all(topics, f"{topic}-copy")) for topic in job.inputs] == [50, 50 - missing]


def test_so_does_that_of_a_pipelines_first_batch(new_case, topics):
    case = new_case({"in": 1}, sql="INSERT INTO output (value) SELECT value FROM batch;",
                    **{"delivery.mode": "transactional"})
    topics("create_topics", topics={f"{case.name}-out": {"partitions": 1}})
    case.feed(("a", "1"))
    assert case.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, f"{case.name}-out", partitions=1)
    refuse_to_run(case, "has lost records")


def test_records_in_one_new_topic_dont_hide_the_loss_of_another(new_job, topics):
    job = make_with_two_outputs(new_job)
    first, second = job.outputs
    job.feed(100)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    sent = fetch_all(topics, first)
    for output in job.outputs:
        create_again(topics, output, partitions=1)
    topics("produce", records=sent)
    refuse_to_run(job, f"'{second}'[0] has lost records", f"'{first}' was recreated, and may have lost")


@pytest.mark.parametrize("its_range_has", ["a marker", "a bad record"])
def test_an_output_to_which_the_batch_has_committed_nothing_stops_no_job(new_job, topics, its_range_has):
    job = make_with_two_outputs(new_job, configs={"b-copy": {"max.message.bytes": "2000"}})
    job.service.settings.update({"on.bad.record": "set-aside", "error.topic": f"{job.name}-error"})
    topics("create_topics", topics={f"{job.name}-error": {"partitions": 1}})
    first, second = job.inputs
    job.feed(50, topics={first: [0]})
    if its_range_has == "a marker":
        job.feed(1, first=50, topics={second: [0]}, transaction=1)
        wait_until(lambda: topics("ends", topics=[second])[second]["0"]["high"] == 2)
        topics("delete_records", before={second: {0: 1}})
    else:
        topics("produce", records=[{"topic": second, "partition": 0, "key": None, "value": noise(5000)}])
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    create_again(topics, f"{second}-copy", partitions=1)
    run_to_end(job)
    assert f"'{second}-copy' was recreated" in job.service.log()
    assert job.tally()["records"] == 50


def test_an_output_that_was_created_again_before_the_first_commit_has_lost_nothing(new_job, topics):
    job = make(new_job, "transactional")
    job.feed(100)
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    create_again(topics, *job.outputs)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    run_to_end(job)
    assert "recreated" not in job.service.log()
    finish(job, 100)


def test_a_new_topic_with_records_may_have_the_first_batch_so_the_job_only_warns(new_job, topics):
    job = make(new_job, "transactional")
    output, = job.outputs
    job.feed(100)
    assert job.service.run(failpoint="settle-before-commit:kill") == -9
    sent = fetch_all(topics, output)
    create_again(topics, output)
    topics("produce", records=sent)
    run_to_end(job)
    assert job.service.log().count(f"'{output}' was recreated, and may have lost records of batch 1") == 1
    finish(job, 100)


@MODES
def test_a_restored_backup_hides_no_loss(new_job, topics, mode):
    job = make(new_job, mode)
    job.feed(40)
    run_to_end(job)
    backup = copy_of(job.service)
    job.feed(40, first=40)
    run_to_end(job)
    create_again(topics, *job.outputs)
    put_back(job.service, backup)
    assert "the ledger is stale" in refused("replay", job.service.file, "--yes")
    assert recover("reconcile", job.service.file, "--yes").code == 0
    refuse_to_run(job, "has lost records")
    follow(job.service, "replay")
    finish(job, 80)


def test_a_restored_backup_hides_no_loss_of_a_job_without_headers(new_job, topics):
    job = make(new_job, "transactional")
    job.service.settings["output.provenance"] = "none"
    job.feed(40)
    run_to_end(job)
    backup = copy_of(job.service)
    job.feed(40, first=40)
    run_to_end(job)
    create_again(topics, *job.outputs)
    put_back(job.service, backup)
    assert recover("reconcile", job.service.file, "--yes").code == 0
    refuse_to_run(job, "has lost records")


@pytest.mark.parametrize("mode, provenance, has_expired", [
    ("idempotent", "headers", False), ("idempotent", "headers", True), ("transactional", "none", False)])
def test_a_restored_backup_doesnt_bring_back_a_loss_that_was_decided(new_job, topics, mode, provenance, has_expired):
    """The marks have today's id."""
    job = make(new_job, mode)
    job.service.settings["output.provenance"] = provenance
    job.feed(40)
    run_to_end(job)
    backup = copy_of(job.service)
    create_again(topics, *job.outputs)
    assert recover("accept-loss", job.service.file, "--yes").code == 0
    job.feed(40, first=40, topics={topic: [0] for topic in job.inputs})
    run_to_end(job)
    if has_expired:
        topics("delete_records", before={topic: {0: 40} for topic in job.outputs})
    put_back(job.service, backup)
    done = recover("reconcile", job.service.file, "--yes")
    assert done.code == 0, done
    run_to_end(job)
    assert not done.complaint, done


def test_nor_does_it_if_headers_were_turned_on_since(new_job, topics):
    job = make(new_job, "transactional")
    job.service.settings["output.provenance"] = "none"
    job.feed(40)
    run_to_end(job)
    backup = copy_of(job.service)
    create_again(topics, *job.outputs)
    assert recover("accept-loss", job.service.file, "--yes").code == 0
    job.feed(40, first=40)
    run_to_end(job)
    put_back(job.service, backup)
    job.service.settings["output.provenance"] = "headers"
    refuse_to_run(job)
    done = recover("reconcile", job.service.file, "--yes")
    assert done.code == 0 and not done.complaint, done
    run_to_end(job)


@pytest.mark.parametrize("partitioner", ["same", "key"])
@pytest.mark.parametrize("change", [None, "partitions", "headers"])
def test_replay_warns_of_copies_that_it_cannot_leave_out(new_job, topics, partitioner, change):
    job = make(new_job, "idempotent", inputs={"in": 3}, partitioner=partitioner)
    output, = job.outputs
    job.feed(90)
    run_to_end(job)
    some = [record for record in fetch_all(topics, output) if record["partition"] == 0]
    create_again(topics, output, partitions=3 if change == "partitions" else 2)
    topics("produce", records=[{**record, "headers": []} if change == "headers" else record for record in some])
    shown = recover("replay", job.service.file)
    assert shown.code == 0 and shown.text.count("may duplicate them") == (1 if change else 0), shown


@pytest.mark.parametrize("command", ["rebuild", "mend"])
def test_a_rebuild_names_an_output_that_has_none_of_the_copies(new_job, topics, command):
    job = make(new_job, "idempotent")
    output, = job.outputs
    job.feed(40)
    run_to_end(job)
    put_away(job.service)
    assert "isn't proved" not in repr(recover(command, job.service.file))
    create_again(topics, output)
    done = recover(command, job.service.file, "--yes")
    assert done.complaint.count(f"'{output}' isn't proved") == 1 and "up to 40 records are lost" in done.text, done
    assert done.code == (77 if command == "mend" else 0), done


def test_a_partition_that_was_empty_has_lost_nothing(new_job, topics):
    """The topic was deleted and made anew, and the job writes to another of its partitions since."""
    job = make(new_job, "idempotent")
    topic, = job.inputs
    job.feed(300, topics={topic: [0]})
    run_to_end(job)
    create_again(topics, f"{job.name}-out")
    job.feed(100, first=300, topics={topic: [0]})
    refuse_to_run(job, "has lost records")
    follow(job.service, "replay")
    job.service.start()
    for first in 400, 500:
        job.feed(100, first=first, topics={topic: [1]})
        job.await_relayed(first + 100)
    job.service.stop()
    job.assert_exactly_once(600)


def test_sending_again_goes_on_where_it_was_killed(new_job, topics):
    job = make(new_job, "idempotent")
    job.feed(35_000)
    run_to_end(job)
    create_again(topics, f"{job.name}-out")
    refuse_to_run(job, "has lost records")
    for failpoint in ("transaction-after-commit:kill", "transaction-before-commit:kill@2"):
        killed = recover("replay", job.service.file, "--yes", failpoint=failpoint)
        assert killed.code == -9, killed
    done = follow(job.service, "replay")
    assert "15,000 records were sent again" in done.text and "older records" not in done.text, done
    job.isolation = "read_committed"    # others see what the killed call had begun
    finish(job, 35_000)


def test_what_the_input_has_no_more_is_named(new_job, topics):
    job = make(new_job, "idempotent")
    job.feed(300)
    run_to_end(job)
    create_again(topics, f"{job.name}-out")
    topics("delete_records", before={f"{job.name}-in": {0: 100}})
    refuse_to_run(job, "has lost records")
    complaint = refused("replay", job.service.file, "--yes")
    assert f"{job.name}-in[0] offsets 0 to 99 can't be sent" in complaint and "--accept-loss" in complaint
    done = recover("replay", job.service.file, "--yes", "--accept-loss")
    assert done.code == 0 and "200 records were sent again" in done.text, done
    run_to_end(job)


def create_unclean(cluster, topic):
    subprocess.run(java("128m", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap,
                        "--create", "--topic", topic, "--replica-assignment", "1:2",
                        "--config", "unclean.leader.election.enable=true",
                        "--config", "min.insync.replicas=1"), check=True, capture_output=True)


@in_full_size
def test_what_an_unclean_election_took_is_sent_again(peer, tmp_path):
    """The follower is behind when the leader is killed: it becomes the leader without the last records."""
    with Cluster() as cluster:
        topics = peer.at(cluster.bootstrap)
        first, second, _ = cluster.nodes
        job = Job(topics, tmp_path, "unclean", inputs={"in": 1}, outputs={"unused": 1})
        output = job.service.settings["output.topic"] = "unclean-out"
        create_unclean(cluster, output)
        job.outputs, job.routes = {output: 1}, {"unclean-in": output}
        try:
            job.feed(100)
            run_to_end(job)
            second.kill()
            wait_until(lambda: topics("leaders", topics=[output])[output]["0"]["in_sync"] == 1)
            job.feed(50, first=100)
            run_to_end(job)
            first.kill()
            second.start()
            wait_until(lambda: topics("ends", topics=[output])[output]["0"]["high"] == 100)
            job.feed(20, first=150)
            refuse_to_run(job, "has lost records")
            done = follow(job.service, "replay")
            assert "50 records were sent again" in done.text, done
            finish(job, 170)
        finally:
            job.close()


@in_full_size
@pytest.mark.parametrize("old, left", [(80, 50), (80, 0), (200, 0)])
def test_copies_from_a_former_input_topic_hide_no_loss_from_a_new_ledger(peer, tmp_path, old, left):
    """Of the new topic's 100 records the election leaves `left`. Another ledger has copied the old topic's."""
    with Cluster() as cluster:
        topics = peer.at(cluster.bootstrap)
        first, second, _ = cluster.nodes
        output = "unclean"
        create_unclean(cluster, output)
        members = Members(topics, tmp_path, "former", count=2, partitions=1,
                          settings={"group.leave.on.stop": "true", "output.topic": output})
        members.outputs = {output: 1}
        try:
            take_turn(members, 0, old)
            create_again(topics, *members.inputs, partitions=1)
            refuse_to_run(members, "forget")
            follow(members[0], "forget")
            take_turn(members, 1, left)
            ends = members.output_ends()
            second.kill()
            wait_until(lambda: topics("leaders", topics=[output])[output]["0"]["in_sync"] == 1)
            take_turn(members, 1, 100 - left)
            first.kill()
            second.start()
            wait_until(lambda: members.output_ends() == ends)
            first.start()
            done = recover("replay", members[1].file, "--yes")
            assert f"{100 - left} records were sent again" in done.text, done
            assert "it was recreated, or truncated" in done.text, done
        finally:
            members.close()


@MODES
def test_what_a_running_job_lost_in_mid_batch_is_sent_again(new_job, topics, mode):
    """Records of the batch that were sent after the loss stay where they are; those before it come behind them."""
    job = make(new_job, mode)
    job.feed(300)
    run_to_end(job)
    job.feed(30_000, first=300, size=20, style="plain")
    job.service.start(delay_us=200)
    wait_until(lambda: sum(job.output_ends().values()) > 2000)
    out = f"{job.name}-out"
    topics("delete_topics", topics=[out])
    job.service.await_log(f"the output topic '{out}' isn't there: create it .*; waiting for it for 30 s", 10)
    topics("create_topics", topics={out: {"partitions": 2}})
    assert job.service.wait(120) == 77, job.service.log_tail()
    follow(job.service, "replay")
    run_to_end(job)
    result = job.check()
    assert result["missing"] == result["doubled"] == 0 and result["out"] == 30_300, result


@pytest.mark.parametrize("policy, again", [("delete", 80), ("compact", 90)])
def test_what_the_batch_has_sent_after_the_loss_stays_last_in_a_compacted_output(new_job, topics, policy, again):
    job = make(new_job, "idempotent", inputs={"in": 1}, outputs={"out": 1})
    output, = job.outputs
    job.feed(50, style="plain")
    run_to_end(job)
    job.feed(50, first=50, style="plain")
    assert job.service.run(failpoint="deliver-last-acked:kill") == -9
    sent = fetch_all(topics, output)
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: {"partitions": 1, "configs": {"cleanup.policy": policy}}})
    topics("produce", records=sent[80:90])
    refuse_to_run(job, "has lost records")
    assert ("--assume missing" in follow(job.service, "replay").text) == (policy == "compact")
    if policy == "compact":     # the marker of replay's transaction looks like a compacted record
        refuse_to_run(job, "resolve")
        assert "gives up 10 offsets, and at most 1 records" in recover("resolve", job.service.file).text
        assert recover("resolve", job.service.file, "--assume", "missing", "--yes").code == 0
    run_to_end(job)
    found, wanted = fetch_all(topics, output), sent[80:90] + sent[:again] + sent[90:]
    assert [record["value"] for record in found] == [record["value"] for record in wanted]


@MODES
def test_records_on_their_way_to_a_topic_that_is_gone_come_back(proxied, peer, new_job, mode):
    """The producer hears that the topic is gone while it waits for the answer to records. Without the patch only a
    transactional one keeps them; the patch changes their way in both modes."""
    kafka, proxy = proxied
    topics = peer.at(kafka.bootstrap)
    job = make(new_job, mode, at=topics)
    job.service.settings["bootstrap.servers"] = kafka.proxied_bootstrap
    job.feed(30_000, size=20, style="plain")
    job.service.start(delay_us=200)
    wait_until(lambda: sum(job.output_ends().values()) > 1000)
    slow = proxy.add(delay(answer_s=0.01), api=Api.PRODUCE, client=job.name, times=None)
    line = slow.await_hits().connection
    proxy.add(delay(answer_s=1.5), api=Api.METADATA, when=lambda request: request.connection == line)
    out = f"{job.name}-out"
    topics("delete_topics", topics=[out])
    job.service.await_log(f"the output topic '{out}' isn't there", 60)
    proxy.remove(slow)
    topics("create_topics", topics={out: {"partitions": 2}})
    assert job.service.wait(120) == 77, job.service.log_tail()
    assert "still in queue or transit" not in job.service.log()
