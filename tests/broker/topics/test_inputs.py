"""What an input log can hold and what can happen to it: transactions, compaction, new partitions,
retention, another topic of the same name."""

import re
import socket
import struct
import time

import pytest

from job_status import LISTEN, await_told, get
from proxy import Api, answer, delay


@pytest.mark.parametrize("isolation", ["read_committed", "read_uncommitted"])
def test_aborted_data_and_markers_at_a_ranges_end(new_job, topics, isolation):
    job = new_job(settings={"isolation.level": isolation, "batch.interval.ms": 50})
    wanted = 0
    for turn in range(5):       # each turn ends in a marker; the aborted ones come in between
        fed = job.feed(120, first=120 * turn, transaction=20, abort_every=2)
        assert fed["aborted"] > 0
        wanted += 120 + (fed["aborted"] if isolation == "read_uncommitted" else 0)
        if turn == 2:
            job.service.start()
    job.await_relayed(wanted)
    job.service.stop()
    job.assert_exactly_once(wanted, isolation_in=isolation)


def test_a_range_of_nothing_but_aborted_data_is_passed(new_job, topics):
    job = new_job(inputs={"in": 1}, outputs={"out": 1})
    job.feed(10, transaction=10, abort_every=1)
    job.service.start()
    job.await_relayed(10)
    stranger = topics.begin("stranger", topics=[f"{job.name}-in"], rate=100)
    time.sleep(1)
    stranger.stop()
    stranger.result()
    wanted = topics("check", routes=job.routes)["in"]
    job.await_relayed(wanted)
    ends = topics("ends", topics=[f"{job.name}-in"])[f"{job.name}-in"]["0"]
    deadline = time.monotonic() + 120
    while topics("group_offsets", group=job.name)[f"{job.name}-in"]["0"]["offset"] \
            < ends["stable"]:
        assert time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.1)
    job.service.stop()
    job.assert_exactly_once(wanted)


def test_an_open_transaction_holds_up_what_is_behind_it_and_no_more(new_job, topics):
    job = new_job(inputs={"in": 1}, outputs={"out": 1})
    topic = f"{job.name}-in"
    job.feed(100)
    stranger = topics.begin("stranger", topics=[f"{job.name}-out"], open=[topic], rate=50)
    deadline = time.monotonic() + 120
    while topics("ends", topics=[topic])[topic]["0"]["high"] == 100:
        assert time.monotonic() < deadline
        time.sleep(0.05)
    job.feed(100, first=100)
    job.service.settings.update({"batch.interval.ms": 12000, "http.listen": LISTEN})
    job.service.start(clock_speed=60)       # for the look once a minute
    job.await_relayed(100)
    job.service.await_log(f"input '{topic}'.0.: a transaction is open at offset 100, and 1.. offsets wait for its end"
                          f".* abort --topic {topic} --partition 0 --start-offset 100", 60)
    assert job.tally()["records"] == 100
    behind = topics("ends", topics=[topic])[topic]["0"]["high"] - 100
    assert behind > 100
    await_told(job.service, "1 input partitions wait for the end of an open transaction", ready=True)
    while job.service.one("SELECT lag FROM lag")[0] != behind \
            or f" {behind} records behind; " not in get(job.service, "/readyz")[1]:
        assert time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.05)
    stranger.stop()
    stranger.result()
    job.await_relayed(200)
    job.service.stop()
    job.assert_exactly_once(200)


def test_a_log_that_begins_exactly_where_the_job_goes_on(new_job, topics):
    """Nothing is left of what was read before to compare leader epochs with; and nothing is lost."""
    job = new_job()
    job.feed(300)
    job.service.start()
    job.await_relayed(300)
    job.service.stop()
    before = {topic: {partition: each["high"] for partition, each in ends.items()}
              for topic, ends in topics("ends", topics=list(job.inputs)).items()}
    topics("delete_records", before=before)
    job.feed(300, first=300)
    job.service.start()
    job.await_relayed(600)
    job.service.stop()
    assert not job.service.rows("SELECT * FROM events WHERE kind = 'gap'")


def test_a_compacted_input_with_holes(new_job, topics):
    job = new_job(configs={"in": {"cleanup.policy": "compact", "segment.ms": 200,
                                  "min.cleanable.dirty.ratio": 0.01}})
    topic = f"{job.name}-in"
    job.feed(6000, style="plain")
    time.sleep(0.3)
    job.feed(300, first=6000, style="plain")
    time.sleep(0.3)
    job.feed(3, first=6300, style="plain")
    ends = {topic: {partition: each["high"] for partition, each
                    in topics("ends", topics=[topic])[topic].items()}}
    left = 6303
    deadline = time.monotonic() + 120
    while left > 4000:
        assert time.monotonic() < deadline, f"the broker compacts nothing: {left} records left"
        time.sleep(0.3)
        left = len(topics("fetch", to=ends)["records"])
    time.sleep(1)               # every partition's turn
    wanted = topics("check", routes=job.routes)["in"]
    job.service.start()
    job.await_relayed(wanted)
    job.service.stop()
    job.assert_exactly_once(wanted)


def test_partitions_added_to_the_input_are_picked_up_while_running(new_job, topics):
    job = new_job(inputs={"in": 2}, outputs={"out": 4})
    topic = f"{job.name}-in"
    job.feed(200)
    job.service.start()
    job.await_relayed(200)
    topics("add_partitions", topic=topic, count=4)
    job.feed(400, first=200, topics={topic: [0, 1, 2, 3]})
    job.await_relayed(600)
    job.service.stop()
    job.assert_exactly_once(600)


def test_a_topic_that_is_added_begins_where_the_settings_say(new_job, topics):
    """But partitions that are added to a topic begin at their beginning."""
    job = new_job(inputs={"a": 1, "b": 1}, outputs={"out": 2}, settings={"auto.offset.reset": "latest"})
    a, b = job.inputs
    job.feed(100)               # before the job knows the topics

    def start(topic_list, known):
        job.service.settings["input.topics"] = ",".join(topic_list)
        job.service.start()
        deadline = time.monotonic() + 120
        while job.service.one("SELECT count(*) FROM lag")[0] < known:
            assert time.monotonic() < deadline, job.service.log_tail()
            time.sleep(0.05)

    start([a], 1)
    job.feed(50, first=100, topics={a: [0]})
    job.await_relayed(50)
    job.service.stop()
    job.feed(50, first=200, topics={a: [0], b: [0]})
    start([a, b], 2)
    job.feed(50, first=300, topics={a: [0], b: [0]})
    topics("add_partitions", topic=b, count=2)
    job.feed(30, first=400, topics={b: [1]})
    wanted = 50 + 25 + 50 + 30
    job.await_relayed(wanted)
    time.sleep(1)
    assert job.tally()["records"] == wanted, job.tally()
    job.service.stop()


def test_a_topic_that_is_gone_holds_up_no_other(new_job, topics):
    job = new_job(inputs={"a": 2, "b": 2}, outputs={"out": 2}, settings={
        "metrics.file": "m.prom", "http.listen": LISTEN})
    metrics = job.service.folder / "m.prom"
    gone, there = job.inputs
    job.feed(200)
    job.service.start()
    job.await_relayed(200)
    assert re.search(r"^oncesink_missing_inputs\S+ 0$", metrics.read_text(), re.M)
    topics("delete_topics", topics=[gone])
    job.service.await_log(f"input '{gone}' isn't there: the job goes on without it", 20)
    await_told(job.service, f"input '{gone}' isn't there", ready=True)
    job.feed(100, first=200, topics={there: [0, 1]})
    job.await_relayed(300, timeout_s=120)
    deadline = time.monotonic() + 120
    while not re.search(r"^oncesink_missing_inputs\S+ 1$", metrics.read_text(), re.M):
        assert time.monotonic() < deadline, metrics.read_text()
        time.sleep(0.1)
    job.service.stop()
    job.feed(100, first=300, topics={there: [0, 1]})
    job.service.start()
    job.await_relayed(400, timeout_s=120)
    assert "settings have changed" not in job.service.log()

    # Another topic of that name is another matter.
    topics("create_topics", topics={gone: {"partitions": 2}})
    job.service.await_log(f"input '{gone}' is paused.*oncesink-recover forget {job.service.file} --input {gone}", 30)
    job.service.stop()


def test_a_mistyped_topic_is_named_with_the_one_that_is_there(proxied, peer, new_job):
    """Also where the list of all topics takes a while."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap),
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "http.listen": LISTEN})
    proxy.add(delay(answer_s=0.3), api=Api.METADATA, times=None)
    topic, = job.inputs
    job.service.settings["input.topics"] = f"{topic}s"
    job.service.start()
    job.service.await_log(f"the input topic '{topic}s' isn't there: .* --create --topic {topic}s\\);"
                          f" there is a topic '{topic}'")
    await_told(job.service, f"the input topic '{topic}s' isn't there", ready=False)
    job.service.stop()


def test_partitions_added_to_the_output_are_used_from_a_later_plan_on(new_job, topics):
    job = new_job(inputs={"in": 4}, outputs={"out": 2})
    output = f"{job.name}-out"
    job.feed(400)
    job.service.start()
    job.await_relayed(400)
    topics("add_partitions", topic=output, count=4)
    fed = 400
    deadline = time.monotonic() + 120
    while topics("ends", topics=[output])[output]["3"]["high"] == 0:
        assert time.monotonic() < deadline, "nothing reaches the new partition"
        job.feed(100, first=fed)
        fed += 100
        job.await_relayed(fed)
    job.service.stop()
    job.assert_exactly_once(fed, counts={output: [2, 4]})


def lost_by_retention(job, topics):
    """Relays a part, then deletes records that the job hasn't read. Returns what is left."""
    topic = f"{job.name}-in"
    job.feed(300)
    job.service.start()
    job.await_relayed(300)
    job.service.stop()
    job.feed(300, first=300)
    topics("delete_records", before={topic: {1: 150}})     # next offset of the job: 100
    return topic


def test_retention_past_our_offset_stops_the_job(new_job, topics):
    job = new_job()
    topic = lost_by_retention(job, topics)
    assert job.service.run() == 77
    log = job.service.log()
    assert topic in log and "100" in log and "150" in log and "on.data.loss" in log, log
    assert 300 <= job.tally()["records"] <= 500      # of the other two partitions as may be
    assert any("100" in str(tuple(row)) for row in job.service.rows("SELECT * FROM events"))


def test_retention_past_our_offset_is_recorded_and_passed_when_told(new_job, topics):
    job = new_job(settings={"on.data.loss": "continue"})
    topic = lost_by_retention(job, topics)
    job.service.start()
    job.await_relayed(550)
    job.service.stop()
    found = [tuple(row) for row in job.service.rows("SELECT * FROM events")]
    assert any(topic in str(row) and "100 to 149" in str(row) for row in found), found
    result = job.check()
    # The first 100 of partition 1 were relayed before they were deleted: no input names them now.
    assert (result["in"], result["out"], result["unexpected"]) == (450, 550, 100), result
    assert result["missing"] == result["doubled"] == result["out_of_order"] == 0, result


@pytest.mark.parametrize("running", [False, True], ids=["stopped", "running"])
def test_an_input_topic_made_anew_stops_the_job(new_job, topics, running):
    job = new_job(inputs={"in": 1}, outputs={"out": 1})
    topic = f"{job.name}-in"
    job.feed(300)
    job.service.start()
    job.await_relayed(300)
    if not running:
        job.service.stop()
    topics("delete_topics", topics=[topic])
    if not running:
        job.service.start()
        job.service.await_log(f"--create --topic {topic} --partitions 1\\)")
        job.service.stop()
    topics("create_topics", topics={topic: {"partitions": 1}})
    if running:     # it looks before each batch, so one that is under way may have records of both topics
        assert job.service.wait(120) == 77, job.service.log_tail()
    job.feed(400, first=1000)
    assert job.service.run() == 77, job.service.log_tail()
    assert topic in job.service.log()
    assert job.tally()["records"] == 300


def test_a_backlog_in_one_partition_with_a_trickle_in_the_others(new_job, topics):
    """The trickle's partitions are left while the backlog is read, and taken up again and again."""
    job = new_job(settings={"batch.interval.ms": 50, "batch.max.records": 10_000,
                            "log.level": "debug"})
    topic = f"{job.name}-in"
    topics("feed", topics={topic: [2]}, count=150_000, style="plain")
    trickle = topics.begin("feed", topics={topic: [0, 1]}, count=1500, first=200_000, rate=300,
                           style="plain")
    job.service.start()
    trickle.result()
    job.await_relayed(151_500)
    assert job.service.log().count("and is left") >= 5
    job.service.stop()
    job.assert_exactly_once(151_500)


# ---- brokers without topic ids: Metadata up to version 9 ----

METADATA_WITHOUT_IDS = 9


def api_versions(port):
    """[(api, lowest version, highest version)] of the broker."""
    body = struct.pack(">hhih", Api.API_VERSIONS, 0, 1, 1) + b"x"
    with socket.create_connection(("127.0.0.1", port), 5) as connection:
        connection.sendall(struct.pack(">i", len(body)) + body)
        size, = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))
        data = connection.recv(size, socket.MSG_WAITALL)[4:]
    count, = struct.unpack_from(">i", data, 2)
    return [struct.unpack_from(">hhh", data, 6 + 6 * i) for i in range(count)]


def test_topic_ids_are_learnt_after_a_broker_upgrade(new_job, peer, proxied):
    kafka, proxy = proxied
    apis = [(api, low, min(high, METADATA_WITHOUT_IDS) if api == Api.METADATA else high)
            for api, low, high in api_versions(kafka.port)]

    def old_versions(request):
        if request.version < 3:
            return (struct.pack(">hi", 0, len(apis))
                    + b"".join(struct.pack(">hhh", *row) for row in apis))
        size = len(apis) + 1
        count = bytes([size]) if size < 128 else bytes([size & 0x7f | 0x80, size >> 7])
        return (struct.pack(">h", 0) + count
                + b"".join(struct.pack(">hhhB", *row, 0) for row in apis) + struct.pack(">iB", 0, 0))

    job = new_job(at=peer.at(kafka.bootstrap),
                  settings={"bootstrap.servers": kafka.proxied_bootstrap})
    proxy.add(answer(old_versions), api=Api.API_VERSIONS, times=None)
    job.feed(300)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert job.service.one("SELECT max(topic_id) FROM oncesink_input")[0] == ""
    job.service.close_ledger()
    proxy.clear()
    job.feed(300, first=300)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert job.service.one("SELECT min(length(topic_id)) FROM oncesink_input")[0] > 0
    job.assert_exactly_once(600)
