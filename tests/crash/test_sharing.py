"""Several processes share a job (rules G1 to G9): whichever of them die, stand still, stop or come, every record is
there once and in order, as a reader of committed records sees it; and the others go on in time. One thing happens at a
time here; test_sharing_storm.py has everything together.
"""

import random
import re
import shutil
import struct
import threading
import time

import pytest

from cluster import Cluster
from full import FULL, in_full_size
from job import MODES
from job_status import LISTEN, await_not_told, await_told
from members import SESSION_S, SHARED, WAIT_S_MAX
from peer import PeerError
from proxy import Api, alter, delay, hold
from recover import recover
from service import SLOWNESS
from small_disk import SmallDisk
from trouble import Trouble, await_true, make_internal_topics
from wire import Error, body_of, fence

QUICK = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 200}
RATE = 600                              # records a second, of all input partitions
# Until others have gone on with a dead member's partitions. They hear of its end with their next heartbeat.
# A session and a heartbeat, on a machine that has nothing else to do; without a takeover it would be a minute and more.
TAKEOVER_S_MAX = ORPHAN_S_MAX = 40 * SLOWNESS
RESTART_S_MAX = SESSION_S * SLOWNESS    # when a member is back in time, nobody waits for its session's end


def test_a_killed_members_partitions_go_on(new_members):
    """Its offsets are pending when it dies, and its transaction holds up the readers."""
    members = new_members()
    members.feed_on(RATE)
    members.start()
    members.await_shares({0, 1, 2})     # a death during a rebalance would hold up the partitions that move, too
    members.stop(0)
    members[0].start(failpoint="transaction-before-commit:kill@10")
    assert members[0].wait() == -9
    killed = time.monotonic()
    theirs = [partition for partition, numbers in members.writers(killed - 1).items() if numbers[-1] == 0]
    assert theirs, members.writers(killed - 1)
    took_s = members.await_output(theirs, killed + 0.1)
    silences = members.silences(killed)
    print(f"\nothers went on after {took_s:.1f} s; silences {silences}")
    assert took_s < TAKEOVER_S_MAX, members.stories()
    assert all(silence < RESTART_S_MAX for partition, silence in silences.items() if partition not in theirs), silences
    members.finish()


def test_a_member_that_leaves_the_group_when_it_stops_is_followed_at_once(new_members):
    """The others would wait for it for a minute."""
    members = new_members(count=2, partitions=2, settings={"group.leave.on.stop": "true", "session.timeout.ms": "1m"})
    members.feed_on(RATE)
    members.start()
    members.await_shares({0, 1})
    members.stop(0)
    members.await_shares({1}, timeout_s=120)
    members.finish()


def test_a_member_dies_while_it_takes_over(new_members):
    members = new_members(count=1, partitions=2)
    members.feed(500)
    members.sent = 500
    for step in "takeover-before-claim", "takeover-after-claim":
        assert members[0].run(failpoint=f"{step}:kill") == -9, members.stories()
    members.start()
    members.finish()


def test_one_process_goes_on_alone_behind_what_others_have_written(new_members):
    """It has never looked at their output: it wrote elsewhere as long as it shared the job."""
    members = new_members(count=2, partitions=2)
    output, elsewhere = members.service.settings["output.topic"], f"{members.name}-elsewhere"
    members.topics("create_topics", topics={elsewhere: {"partitions": 2}})
    members.feed(500)
    assert members[1].run("--until-end") == 0, members.stories()
    members[0].settings["output.topic"] = elsewhere
    members.start(0)
    members[0].await_log("2 input partitions are this process' now", WAIT_S_MAX)
    members.stop(0)
    members[0].settings |= {"group.share": "false", "delivery.mode": "idempotent"}
    assert members[0].run("--until-end") == 0, members.stories()
    members.feed(500, first=500)
    members[0].settings["output.topic"] = output
    assert members[0].run("--until-end") == 0, members.stories()
    members.assert_exactly_once(1000)


def test_who_hasnt_taken_a_partition_over_doesnt_have_it(new_members):
    """One process goes on alone when `status` shows it at all partitions: its ledger must know them by then."""
    members = new_members(count=1, partitions=2)
    members[0].start(failpoint="takeover-before-claim:hang")
    members[0].await_log("gives this process 2 input partitions", WAIT_S_MAX)
    status = recover("status", members[0].file)
    assert len(re.findall(r"^\S+\[\d] +nobody ", status.text, re.MULTILINE)) == 2, status


@in_full_size
def test_a_member_that_stands_still_comes_back(new_members):
    """For less than a session nothing moves. After a longer time it finds that others have gone on."""
    members = new_members()
    members.feed_on(RATE)
    members.start()
    theirs = members.await_shares({0, 1, 2})[0]
    for pause_s in [SESSION_S / 2, 1.5 * SESSION_S, 70]:
        paused = time.monotonic()
        members.pause(0)
        time.sleep(pause_s)
        members.resume(0)
        resumed = time.monotonic()
        print(f"\n{pause_s} s: silences {members.silences(paused)}, writers {members.writers(paused + 0.5)}")
        if pause_s < SESSION_S:
            members.await_output(theirs)
            assert all(members.writers(paused)[partition] == [0] for partition in theirs), members.stories()
        else:
            silences = members.silences(paused, resumed)
            assert max(silences.values()) < TAKEOVER_S_MAX, f"{silences}\n{members.stories()}"
            theirs = members.await_shares({0, 1, 2})[0]
    members.finish()


@pytest.mark.parametrize("moment", ["asked-back", *(["released"] if FULL else [])])
def test_a_member_that_dies_when_it_gives_a_partition_back_leaves_no_orphan(new_members, moment):
    """It comes back in time, and Kafka gives it the rest of its share; nobody gets what it had to give."""
    members = new_members(count=2, partitions=4)
    members.feed_on(RATE)
    members[0].start(failpoint=f"sharing-{moment}:kill")
    members.await_output()
    members.start(1)
    assert members[0].wait() == -9
    back = time.monotonic()
    members.start(0)
    took_s = members.await_output(since=back)
    print(f"\nall partitions have somebody after {took_s:.1f} s")
    assert took_s < ORPHAN_S_MAX, members.stories()
    members.finish()


def test_partitions_that_the_job_no_longer_reads_are_no_orphans(new_job):
    """Their marks name the member that had them last."""
    job = new_job(inputs={"in": 1, "old": 1}, settings={**SHARED, **QUICK})
    job.feed(100)
    job.service.start()
    job.await_committed(100)
    job.service.stop()
    time.sleep(2.5)     # after that Kafka gives it nothing of the old topic
    job.service.settings["input.topics"] = f"{job.name}-in"
    job.service.start(clock_speed=10)
    job.service.await_log("this process' now")
    time.sleep(1)
    job.service.stop()
    assert "no process is assigned to" not in job.service.log(), job.service.log_tail()


@in_full_size
def test_a_member_that_stood_by_keeps_to_the_caps(new_members):
    """What it could have read meanwhile doesn't add up."""
    rate = 100
    members = new_members(count=2, partitions=1, settings={
        "rate.max.per.partition": rate, "batch.interval.ms": 0})
    members.start(0)
    members[0].await_log("this process' now")
    members.start(1)
    time.sleep(5)
    members[0].kill()
    members.topics("feed", topics=members.all_inputs(), count=1000, seed=3)
    members[1].await_log("batch 1 settled")
    planned = members[1].one("SELECT planned FROM oncesink_batch WHERE batch = 1")["planned"]
    assert planned < 3 * rate, members.stories()


@in_full_size
def test_odd_answers_and_late_copies_when_a_member_is_ended(new_members, proxied, peer):
    """The other one ends the dead member's transaction: refused, then with a copy that comes when it is back."""
    kafka, proxy = proxied
    members = new_members(at=peer.at(kafka.bootstrap), count=2, partitions=2, settings={
        **QUICK, "bootstrap.servers": kafka.proxied_bootstrap})
    members.feed_on(RATE)
    members.start()
    members.await_shares({0, 1})
    uuid = members[0].one("SELECT uuid FROM oncesink_ledger")["uuid"]

    def is_its_id(request):
        return body_of(request).text().endswith(uuid)

    refused = struct.pack(">h", Error.PRODUCER_FENCED)
    proxy.add(alter(lambda body: body[:5] + refused + body[7:]), Api.INIT_PRODUCER_ID, members.name, when=is_its_id)
    late = proxy.add(hold(), Api.INIT_PRODUCER_ID, members.name, when=is_its_id)
    members[0].kill()
    members[1].await_log("trying again", 120)
    members.await_output()
    held = late.await_held()
    members.start(0)
    members.await_shares({0, 1})
    held.release()
    members.await_output()
    members.finish()


def test_one_of_three_is_enough_and_all_can_die(new_members):
    members = new_members()
    members.feed_on(RATE)
    members.start()
    members.await_shares({0, 1, 2})
    killed = time.monotonic()
    members[1].kill()
    members[2].kill()
    took_s = members.await_output(since=killed + 0.1)
    print(f"\none had everything after {took_s:.1f} s")
    assert took_s < TAKEOVER_S_MAX, members.stories()
    members.start(1, 2)
    members.await_shares({0, 1, 2})
    for service in members.services:
        service.kill()
    members.start()
    members.await_shares({0, 1, 2})
    members.finish()


def test_a_batch_that_the_ledger_never_heard_of_isnt_counted_in_the_next(new_members, kafka):
    """The mark names it, and the next one has its number. The producer is replaced before that has a mark."""
    members = new_members(count=1, partitions=1)
    members.topics("feed", topics=members.all_inputs(), count=300, seed=3)
    assert members[0].run(failpoint="transaction-after-commit:kill") == -9
    members.topics("feed", topics=members.all_inputs(), count=100, seed=4)
    members.start(0, delay_us=10000)
    members[0].await_log("this process' now")
    uuid = members[0].one("SELECT uuid FROM oncesink_ledger")["uuid"]
    fence(kafka.bootstrap, f"{members.name}-{uuid}")
    members.finish(400)
    assert members[0].one("SELECT total_records FROM oncesink_ledger")["total_records"] == 100


def test_a_batch_that_was_begun_alone_is_left_to_those_who_share_the_job_now(new_members):
    """Its process can't finish it, and must not stay shut out."""
    members = new_members(count=2, partitions=2)
    members.topics("feed", topics=members.all_inputs(), count=600, seed=3)
    alone = members[0]
    alone.settings["group.share"] = "false"
    assert alone.run(failpoint="deliver-middle:kill") == -9 and alone.in_doubt()
    alone.close_ledger()
    members.start(1)
    members.await_committed(600)
    assert alone.run("--until-end") == 77 and "several processes share this job" in alone.log(), alone.log_tail()
    alone.settings["group.share"] = "true"
    members.start(0)
    alone.await_log("the group gives this process")
    members.topics("feed", topics=members.all_inputs(), count=200, seed=4)
    members.finish(800)


@pytest.mark.parametrize("mode", MODES)
def test_a_member_that_was_killed_before_it_noted_its_batch_goes_on_alone(new_members, mode):
    """Its ledger doesn't know the batch; other members have written to the same output."""
    members = new_members(count=2, partitions=2)
    members.feed(300)
    assert members[1].run("--until-end") == 0, members.stories()
    members.feed(300, first=300)
    assert members[0].run(failpoint="transaction-after-commit:kill") == -9, members.stories()
    members.feed(300, first=600)
    members[0].settings |= {"group.share": "false", **MODES[mode]}
    assert members[0].run("--until-end") == 0, members.stories()
    assert recover("verify", members[0].ledger).code == 0
    members.assert_exactly_once(900)


def test_a_partition_moves_in_the_middle_of_a_long_batch(new_members):
    """The batch ends early, and nothing of it is sent again (G8)."""
    members = new_members(count=2, partitions=4, settings={"metrics.file": "m.prom"})
    members.topics("feed", topics=members.all_inputs(), count=4000, seed=3)
    members.start(0, delay_us=5000)     # so the batch would take 20 s
    members[0].await_log("the group gives this process")
    time.sleep(1)
    began = time.monotonic()
    members.start(1)
    while 1 not in sum(members.writers(began).values(), []):
        assert time.monotonic() < began + 15 * SLOWNESS, members.stories()
        time.sleep(0.05)
    metrics = members[0].folder / "m.prom"
    await_true("it tells no lag of what it has given away", lambda: metrics.read_text().count("input_lag{") == 2)

    def lags():
        return [each["lag"] for each in recover("status", members[0].ledger, "--json").json()["lag"]]
    await_true("nor does its status", lambda: lags().count(None) == 2)
    assert "records in 2 partitions" in recover("status", members[0].ledger).text
    members.finish(4000)
    assert not any(lags())
    raw = members.tally_raw()["records"]
    assert raw == 4000, f"{raw - 4000} records were thrown away\n{members.stories()}"


def test_partitions_are_added(new_members, topics):
    """While one member has nothing to do."""
    members = new_members(count=3, partitions=2)
    members.feed_on(RATE)
    members.start(0, 1)
    members.await_shares({0, 1})
    members.start(2)
    time.sleep(1)       # it knows the topics then
    for name in [*members.outputs, *members.inputs]:
        topics("add_partitions", topic=name, count=4)
    new = {name: [2, 3] for name in members.inputs}
    topics("feed", topics=new, count=1000, seed=4)
    # If it gets an old partition, it learns of the new ones only with its next metadata.
    await_true("it knows of them", lambda: "input partitions are new" in members[2].log())
    members.end_feed()
    members.finish(members.sent + 1000, counts={name: [2, 4] for name in members.outputs})


def test_what_is_added_while_the_members_restart_is_read(new_members, topics):
    """They are back within a session, so Kafka leaves each what it had, and asks nobody about the rest."""
    members = new_members(count=2, partitions=2)
    members.feed(400)
    members.start()
    members.await_committed(400)
    members.stop()
    source, = members.inputs
    added = f"{members.name}-added"
    topics("create_topics", topics={added: {"partitions": 1}})
    for name in [*members.outputs, source]:
        topics("add_partitions", topic=name, count=3)
    members.routes[added] = members.routes[source]
    for service in members.services:
        service.settings["input.topics"] = f"{source},{added}"
    members.start()
    topics("feed", topics={source: [2], added: [0]}, count=200, seed=4)
    members.finish(600, counts={name: [2, 3] for name in members.outputs})


@in_full_size
def test_a_member_that_has_left_in_vain_soon_stays(new_members, proxied, peer):
    """A consumer has one of the two partitions. The group's answer says that nobody has it, whoever leaves."""
    kafka, proxy = proxied
    members = new_members(at=peer.at(kafka.bootstrap), count=1, partitions=2, settings={
        "bootstrap.servers": kafka.proxied_bootstrap})
    source, = members.inputs
    asked = proxy.add(alter(lambda body: body.replace(source.encode(), b"?" * len(source))), Api.DESCRIBE_GROUPS,
                      members.name, times=None)
    members.start(clock_speed=10)       # it looks 0.3 s after a change, and then every 6 s
    members[0].await_log("this process' now", 120 * SLOWNESS)
    consumer = members.topics.begin("join_group", group=members.name, topics=[source])
    members[0].await_log("no process is assigned to 1 input partitions: leaving", 120 * SLOWNESS)
    members[0].await_log("even after a rebalance", 120 * SLOWNESS)
    time.sleep(5)
    assert len(asked.hits) > 2 and members[0].log().count("no process is assigned to") == 2, members.stories()
    proxy.remove(asked)
    consumer.stop()
    members.feed(100)
    members.finish(100)


def test_a_consumer_of_somebody_else_is_named_and_what_it_leaves_is_read(new_members, topics):
    """Java's consumer knows the members' way to share partitions out, and gets some."""
    members = new_members(count=1, partitions=4, settings={"http.listen": LISTEN})
    members.feed_on(RATE)
    members.start(clock_speed=20)       # a minute takes 3 s
    members.await_output()
    joining = {"group": members.name, "topics": list(members.inputs)}
    stranger = topics.begin("join_group", **joining)
    members[0].await_log(r"(?s)'consumer-.* at 127.0.0.1 has joined .* not part of the job.* the 2 input partitions"
                         "(.*not part of the job){2}", 60 * SLOWNESS)
    await_told(members[0], "have 2 input partitions", ready=True)
    assert recover("status", members[0].file).text.count("a stranger   127.0.0.1") == 2
    stranger.stop()
    members.await_output()
    await_not_told(members[0], "input partitions")

    # One that commits offsets. The job can't know that no person did it.
    stranger = topics.begin("join_group", **joining, commit=True)
    await_true("it has committed", lambda: any(not each["metadata"] for each in topics(
        "group_offsets", group=members.name)[joining["topics"][0]].values()))
    members.end_feed()
    stranger.stop()
    assert members[0].wait() == 77, members.stories()
    command = f"oncesink-recover reconcile {members[0].file}"
    assert re.search(rf"{command} --to-last-copied --yes.* {command} --yes.*'\[\d\] 0 \(the job was at [1-9]\d+ or "
                     r"further\), '.*'\[\d\] 0 \(the job was at", members[0].log()), members.stories()


def is_altered(topics, **how):
    """A group's offsets can be set when it has no members."""
    try:
        topics("alter_group", **how)
        return True
    except PeerError as refusal:
        assert "UnknownMemberId" in str(refusal) or "GroupSubscribedToTopic" in str(refusal), refusal
        return False


def test_offsets_that_somebody_has_moved_stop_the_members(new_members, topics):
    members = new_members(count=2, partitions=2)
    members.feed_on(RATE)
    members.start()
    members.await_shares({0, 1})
    members.end_feed()
    members.await_committed(members.sent)
    members.stop()
    source, = members.inputs
    there = topics("group_offsets", group=members.name)[source]
    erased = {source: {partition: each["offset"] for partition, each in there.items()}}
    await_true("the members' places in the group end", lambda: is_altered(
        topics, group=members.name, offsets=erased))
    for service in members.services:
        assert service.run() == 77, members.stories()
        assert f"'{source}'[" in service.log() and "oncesink-recover reconcile" in service.log()
    members.assert_exactly_once(members.sent)
    settings = members[1].folder / "oncesink.conf"
    assert "kafka-consumer-groups" in recover("rewind", settings, "--to", f"{source}[0]=1").complaint
    command, = re.findall(r"oncesink-recover reconcile \S+ --yes", members[1].log())
    assert str(settings) in command
    answer = recover("reconcile", settings, "--yes")
    assert answer.code == 0 and f"{source}[1]: somebody has set its offset" in answer.text, answer
    members.feed_on(RATE)
    members.start(0)
    members.await_output()
    members.end_feed()
    members.await_committed(members.sent)
    members.stop()

    # Or has deleted one. A process that has never read the partition finds its last copy.
    await_true("the member's place in the group ends", lambda: is_altered(
        topics, group=members.name, offsets={source: {"0": -1}}))
    members[1].close_ledger()
    for path in members[1].folder.glob("ledger.db*"):
        path.unlink()
    members.start(1)
    members[1].await_log(rf"no offset for 1 of its input partitions .'{source}'\[0\].*: going on", WAIT_S_MAX)
    members.finish(members.sent)


def test_a_copied_ledger_ends_the_older_process(new_members):
    """The older one has time to commit between the copy's reading of the offsets and its claim."""
    members = new_members(count=2)
    members.feed_on(RATE)
    members.start(0)
    members.await_shares({0})
    members.stop(0)
    shutil.copy(members[0].ledger, members[1].ledger)
    members.start(0)
    members.await_output()
    members.start(1, failpoint="takeover-before-claim:pause")
    assert members[0].wait() == 77, members.stories()
    assert "delete the ledger" in members[0].log()
    for path in members[0].folder.glob("ledger.db*"):
        path.unlink()
    members[0].close_ledger()
    members.start(0)
    members.await_shares({0, 1})
    members.finish()


def test_a_member_whose_disk_is_full_lets_others_go_on(new_members):
    members = new_members(count=2, partitions=2)
    full, disk = members[0], SmallDisk(members[0])
    full.start(under=disk.under)
    members.start(1)
    members.feed_on(RATE)
    members.await_output()
    disk.fill()
    full.await_log("disk is full", TAKEOVER_S_MAX)
    took_s = members.await_output()
    print(f"\nthe other one had everything after {took_s:.1f} s")
    assert took_s < TAKEOVER_S_MAX, members.stories()
    disk.free()
    freed = time.monotonic()
    await_true("it gets a part again", lambda: any(
        numbers[-1:] not in ([], [1]) for numbers in members.writers(freed).values()))
    members.finish()


def test_a_process_that_doesnt_share_has_to_end(new_members, proxied, peer):
    """An old version, or old settings. When a member shuts it out, it goes on with a new producer. The member's claim
    comes later than what that one commits."""
    kafka, proxy = proxied
    members = new_members(at=peer.at(kafka.bootstrap), count=2, partitions=2, settings={
        "bootstrap.servers": kafka.proxied_bootstrap})
    alone = members[0]
    alone.settings["group.share"] = "false"
    members.feed_on(RATE)
    members.start(0)
    members.await_output()
    gate = threading.Event()
    claim = proxy.add(delay(gate=gate), Api.OFFSET_COMMIT, members.name)
    members.start(1)
    claim.await_hits()
    members.await_output()
    gate.set()
    assert alone.wait() == 77, members.stories()
    members.await_shares({1})
    assert alone.run() == 77 and "group.share = true" in alone.log(), members.stories()
    members.finish()


@in_full_size
def test_brokers_stop(new_members, peer):
    """Each of three is away for some seconds, so the group's coordinator, too."""
    with Cluster() as cluster:
        topics = peer.at(cluster.bootstrap)
        make_internal_topics(topics)
        members = new_members(at=topics)
        trouble = Trouble(cluster, topics, random.Random(1))
        names = [*members.inputs, *members.outputs]
        members.feed_on(RATE)
        members.start()
        members.await_shares({0, 1, 2})
        for node in cluster.nodes:
            trouble.await_in_sync(names)
            began = time.monotonic()
            node.stop()
            members.await_output()
            time.sleep(3)
            node.start()
            members.await_output()
            print(f"\nsilences {members.silences(began)}")
        members.finish()
        members.close()
