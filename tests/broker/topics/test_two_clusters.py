"""Outputs on another cluster, under their inputs' names: two real Kafkas."""

import base64
import shlex
import subprocess
import time

import pytest

import prometheus_text
from fidelity import assert_a_circle_is_noticed, assert_every_shape_arrives, fidelity_job
from full import in_full_size
from job import noise
from job_status import LISTEN, await_told, get
from kafka import Kafka, free_ports
from manual import blocks
from recover import do, recover, refused
from service import program, wait_until

COUNT = 600         # a batch


@pytest.fixture(scope="module")
def berlin():
    with Kafka(cluster_id="QmVybGluQmVybGluQmVybA") as running:
        yield running


@pytest.fixture
def job(new_job, peer, berlin):
    return new_job(inputs={"orders": 3}, outputs={"orders": 3}, route="{topic}",
                   outputs_at=peer.at(berlin.bootstrap), settings={
                       "batch.max.records": COUNT, "on.bad.record": "set-aside",
                       "output.create.topics": "true"})


def die_in_mid_delivery(job, delivered):
    """Leaves a batch in doubt of which nothing, a part or all was delivered."""
    before = job.tally()["records"]
    if delivered == "part":
        job.service.start(delay_us=3000)
        while job.tally()["records"] == before:
            assert job.service.running(), job.service.log_tail()
        job.service.kill()
    else:
        step = {"nothing": "plan-after-commit", "all": "deliver-last-acked"}[delivered]
        assert job.service.run(failpoint=f"{step}:kill") == -9
    assert job.service.in_doubt()
    there = job.tally()["records"] - before
    assert {"nothing": there == 0, "part": 0 < there < COUNT, "all": there == COUNT}[delivered], there


def test_a_copy_under_the_same_name_outlives_kills_and_a_replaced_cluster(job, topics, berlin):
    orders, = job.inputs
    errors = f"{orders}_error"
    for run, delivered in enumerate(("nothing", "part", "all")):
        job.feed(COUNT, first=run * COUNT)
        die_in_mid_delivery(job, delivered)
        job.service.start()
        job.await_relayed((run + 1) * COUNT)
        job.service.stop()

    # Each cluster has its own: the outputs' settings and error topic, the inputs' group.
    job.outputs_at("alter_configs", topic=orders,
                   configs={"max.message.bytes": 10_000})
    topics("produce", records=[{"topic": orders, "partition": 1, "value": noise(15_000)}])
    assert job.service.run("--until-end") == 0
    job.assert_exactly_once(3 * COUNT, absent=[[orders, 1, COUNT]])
    assert job.tally_errors(errors) == 1
    assert topics("group_offsets", group=job.name)
    assert not job.outputs_at("group_offsets", group=job.name)
    assert job.service.run("--check=brokers") == 0, job.service.log_tail()
    assert recover("audit", job.service.file).code == 0

    # The job runs, and another cluster takes the address.
    job.service.start()
    berlin.replace("QW5kZXJlQW5kZXJlQW5kZQ")
    assert job.service.wait() == 77 and "another cluster than before" in job.service.log()
    job.outputs_at("create_topics", topics={orders: {"partitions": 3}, errors: {"partitions": 3}})
    assert job.service.run() == 77 and "another cluster than before" in job.service.log()
    assert "another cluster than before" in refused("audit", job.service.file)
    assert not job.service.rows("SELECT * FROM oncesink_loss")
    do("accept-loss", job.service.ledger, job.service.file)
    job.feed(COUNT, first=3 * COUNT)
    assert job.service.run("--until-end") == 0
    assert sum(job.output_ends().values()) == COUNT


@in_full_size
def test_where_an_idle_output_ends_is_asked_of_its_own_cluster(job):
    """After four minutes (R6). Somebody else writes to the copy, so it ends elsewhere than its input."""
    orders, = job.inputs
    job.feed(30)
    assert job.service.run("--until-end") == 0
    foreign = [{"topic": orders, "partition": partition, "value": "QUFB"} for partition in (0, 1, 2)]
    job.outputs_at("produce", records=foreign * 2)
    job.service.settings["log.level"] = "debug"
    job.service.start(clock_speed=60)       # the watch for late writes would refresh the places
    job.service.await_log("places of . output partitions were old", 270)
    job.feed(30, first=30)
    job.await_relayed(60)
    job.service.stop()
    ends = [[*place, end] for place, end in sorted(job.output_ends().items())]
    assert [[*row] for row in job.service.rows(
        "SELECT topic, partition, next_offset FROM oncesink_output WHERE topic = ? ORDER BY 1, 2", orders)] == ends


def test_the_lag_grows_while_the_outputs_are_away(job, berlin):
    def told():
        """Metrics and view: what keeps the job from its work, and how far it is behind."""
        metrics = prometheus_text.parse(get(job.service, "/metrics")[1])
        return (prometheus_text.value(metrics, "oncesink_held_up"),
                sum(value for (name, _), value in metrics.items() if name == "oncesink_input_lag"),
                job.service.one("SELECT sum(lag) FROM lag")[0])

    job.service.settings["http.listen"] = LISTEN
    job.feed(30)
    job.service.start(clock_speed=10)
    job.await_relayed(30)
    berlin.kill()
    await_told(job.service, "held up: ", ready=False)       # before the records come: no plan has seen them
    job.feed(240, first=30)
    wait_until(lambda: told() == (1, 240, 240))
    berlin.start()
    job.await_relayed(270)
    wait_until(lambda: told() == (0, 0, 0))
    job.service.stop()
    job.assert_exactly_once(270)


def test_a_command_tells_which_cluster_it_waits_for(job):
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    away = f"127.0.0.1:{free_ports(1)[0]}"
    with subprocess.Popen([program("oncesink-recover"), "translate", "--group", "readers", job.service.file,
                           "--set", f"output.bootstrap.servers={away}"], stderr=subprocess.PIPE, text=True) as command:
        first = command.stderr.readline()
        command.kill()
    assert away in first and first.endswith("; trying again for up to 60 s\n"), first


def test_two_jobs_that_copy_in_a_circle_between_clusters_are_noticed(new_job, topics, peer, berlin):
    there = new_job(inputs={"orders": 3}, outputs={"orders": 3}, route="{topic}",
                    outputs_at=peer.at(berlin.bootstrap))
    orders, = there.inputs
    back = new_job()
    back.service.settings.update({
        "input.topics": orders, "output.topic": "{topic}",
        "bootstrap.servers": berlin.bootstrap, "output.bootstrap.servers": topics.bootstrap})
    assert_a_circle_is_noticed(there, back, orders)


def test_a_mirror_that_is_turned_round_is_refused_and_the_manual_leads_back(new_job, topics, peer, berlin):
    paris, berlin = topics, peer.at(berlin.bootstrap)
    forth = new_job(inputs={"orders": 1}, outputs={"orders": 1}, route="{topic}", outputs_at=berlin)
    orders, = forth.inputs
    back = new_job()
    back.service.settings.update({"input.topics": orders, "output.topic": "{topic}",
                                  "bootstrap.servers": berlin.bootstrap, "output.bootstrap.servers": paris.bootstrap})
    failover_s = int(time.time()) - 60

    def write(at, key, after_s):
        at("produce", records=[{"topic": orders, "partition": 0, "key": base64.b64encode(key).decode(), "value": None,
                                "timestamp": (failover_s + after_s) * 1000}])

    def keys(at):
        end = at("ends", topics=[orders])[orders]["0"]["high"]
        return b"".join(base64.b64decode(record["key"]) for record in at("fetch", to={orders: {"0": end}})["records"])

    write(paris, b"a", -2)
    assert forth.service.run("--until-end") == 0, forth.service.log_tail()
    write(paris, b"b", -1)
    write(berlin, b"c", 1)
    assert back.service.run("--until-end") == 77, back.service.log_tail()
    assert "Failback without a prefix" in back.service.log()
    assert keys(paris) == b"ab"

    recipe, again = blocks("oncesink-mirror.7", "Failback without a prefix")
    when = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(failover_s))
    for line in (again + recipe).replace("$FAILOVER", when).splitlines():
        program, *words, file = shlex.split(line)
        service = {"paris-to-berlin.conf": forth, "berlin-to-paris.conf": back}[file].service
        code = service.run(*words) if program == "oncesinkd" else recover(words[0], service.file, *words[1:]).code
        assert code == 0, (line, service.log_tail())
    write(paris, b"d", 2)
    assert forth.service.run("--until-end") == 0, forth.service.log_tail()
    assert (keys(paris), keys(berlin)) == (b"abcd", b"acd")


def test_a_copy_with_the_name_of_an_error_topic_is_not_taken_for_one(new_job, peer, berlin):
    both = {"orders": 1, "orders_error": 1}
    job = new_job(inputs=both, outputs=both, route="{topic}", outputs_at=peer.at(berlin.bootstrap))
    job.feed(COUNT)
    assert job.service.run("--until-end", failpoint="deliver-last-acked:kill") == -9, job.service.log_tail()
    for file in job.service.folder.glob("ledger.db*"):
        file.unlink()
    assert recover("rebuild", job.service.file, "--yes").code == 0
    assert job.service.rows("SELECT * FROM set_aside_records") == []


def test_every_shape_of_record_arrives_on_the_other_cluster(new_job, peer, berlin):
    assert_every_shape_arrives(fidelity_job(new_job, outputs_at=peer.at(berlin.bootstrap)))


# ── consumers that move to the copy ─────────────────────────────────────────────────────────────

GAPS = {"cleanup.policy": "compact,delete", "segment.ms": 200, "min.cleanable.dirty.ratio": 0.01}
CASES = range(8)    # a partition each
START, MIDDLE, END, NO_OFFSET, ASIDE, ASIDE_LAST, INPUT_CUT, OUTPUT_CUT = CASES


def read(at, topic):
    """{partition: [(offset, input offset, key)]} as a reader gets them; copies have the second by their headers."""
    ends = {partition: each["stable"] for partition, each in at("ends", topics=[topic])[topic].items()}
    found = {partition: [] for partition in CASES}
    for record in at("fetch", to={topic: ends}, isolation="read_committed")["records"]:
        header = dict(record["headers"]).get("oncesink")
        offset = int(base64.b64decode(header).split(b"/")[-2]) if header else record["offset"]
        found[record["partition"]].append((record["offset"], offset, record["key"]))
    return found


def test_consumers_that_move_to_the_copy_miss_and_repeat_nothing(new_job, peer, berlin):
    job = new_job(inputs={"moved": len(CASES)}, outputs={"moved": len(CASES)}, route="{topic}",
                  outputs_at=peer.at(berlin.bootstrap), configs={"moved": GAPS},
                  settings={"on.bad.record": "set-aside", "output.create.topics": "true"})
    here, there = job.topics, job.outputs_at
    topic, = job.inputs
    group = f"{job.name}-billing"
    command = "translate", job.service.file, "--group", group

    def put(partition, *sizes):
        return here("produce", records=[{"topic": topic, "partition": partition, "key": f"key{size:05}",
                                         "value": noise(3 * size)} for size in sizes])["offsets"]

    def move(at, offsets):
        at("alter_group", group=group, offsets={topic: offsets})

    def ends():
        return {int(partition): each["high"] for partition, each in here("ends", topics=[topic])[topic].items()}

    # Both logs get gaps: markers and aborted records, compaction, records that are set aside.
    there("alter_configs", topic=topic, configs={"max.message.bytes": 10_000})
    for first in (0, 4000):
        job.feed(4000, first=first, style="plain", transaction=400, abort_every=3)
        assert job.service.run("--until-end") == 0, job.service.log_tail()
    aside = put(ASIDE, 1, 5000, 5001, 2)[1]
    aside_last = put(ASIDE_LAST, 1, 5000, 5001)[1]
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    wait_until(lambda: all(len(copies) <= copies[-1][0] for copies in read(there, topic).values()))
    here("delete_records", before={topic: {INPUT_CUT: 600}})
    there("delete_records", before={topic: {OUTPUT_CUT: 300}})

    offsets = {START: 0, MIDDLE: 777, END: ends()[END], ASIDE: aside, ASIDE_LAST: aside_last, INPUT_CUT: 333,
               OUTPUT_CUT: 888}
    move(here, offsets)
    done = do(command[0], job.service.ledger, *command[1:])
    assert f"{topic}[{NO_OFFSET}]: the group has no offset" in done.text, done
    moved = {int(partition): each["offset"]
             for partition, each in there("group_offsets", group=group)[topic].items()}
    assert moved.keys() == offsets.keys()
    was, copied, got = read(here, topic), read(there, topic), {}
    for partition, offset in offsets.items():
        got[partition] = [copy for at, copy, _ in copied[partition] if at >= moved[partition]]
        assert got[partition] == [copy for _, copy, _ in copied[partition] if copy >= offset], partition
        # Compaction leaves the last record of each key.
        last = {key: at for at, _, key in was[partition] if partition < ASIDE or at < aside_last}
        assert {at for at in last.values() if at >= offset} <= set(got[partition]), partition
    assert len(got[MIDDLE]) > 100 and not got[END] and not got[ASIDE_LAST] and len(got[ASIDE]) == 1
    assert min(got[INPUT_CUT]) < 600

    # Once more changes nothing. Then none of the offsets fits.
    assert "nothing has to be decided" in recover(*command, "--yes").text
    put(END, 1)
    move(there, {MIDDLE: moved[MIDDLE] + 1})
    move(here, {START: 10**9, END: ends()[END], OUTPUT_CUT: 0, ASIDE: -1})
    shown = recover(*command)
    assert shown.code == 77 and "4 of 6 partitions" in shown.complaint, shown
    for partition, why in ((START, "the topic ends at"), (MIDDLE, "has gone on"), (END, "isn't copied yet"),
                           (OUTPUT_CUT, "doesn't have it")):
        assert any(line.startswith(f"{topic}[{partition}] ") and why in line
                   for line in shown.text.splitlines()), shown.text
    reading = there.begin("join_group", group=group, topics=[topic], commit=True)
    wait_until(lambda: "has consumers" in recover(*command, "--yes").complaint)
    reading.stop()
    reading.result()


def test_the_group_of_input_start_is_on_the_inputs_cluster(job, topics):
    orders, = job.inputs
    job.feed(COUNT)
    for cluster, offset in (topics, 10), (job.outputs_at, 0):
        cluster("alter_group", group=f"before-{job.name}", offsets={orders: {0: offset}})
    job.service.settings["input.start"] = f"group:before-{job.name}"
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT - 10, absent=[[orders, 0, offset] for offset in range(10)])
