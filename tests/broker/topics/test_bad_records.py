"""on.bad.record=set-aside: what the output topic's settings speak against is set aside without being sent, as the
broker would have decided. Each record has one line in the log.

That kills change nothing is shown by crash/test_failpoints.py."""

import base64
import os
import re
import time

import pytest

AHEAD, OLD = "message.timestamp.after.max.ms", "message.timestamp.before.max.ms"
HOUR_MS = 3_600_000
COUNT, MANY = 1500, 30
ASIDE = re.compile(r"record '(\S+)'\[(\d+)\] offset (\d+) is refused and put aside for '\S+'\[\d+\]: (.*)")


def large(content=os.urandom(30_000)):
    return {"value": base64.b64encode(content).decode()}


def at(hours):
    return {"timestamp": int(time.time() * 1000) + hours * HOUR_MS}


# name → (the bad record's part, configs of input and output, what the settings say, what the broker says)
KINDS = {
    "large": (large, {}, {"max.message.bytes": 10_000},
              r"it has 30\d\d\d bytes that lz4 can't shrink enough, and max.message.bytes is 10000", "size too large"),
    "no key": (lambda: {"key": None}, {}, {"cleanup.policy": "compact"},
               r"it has no key, and cleanup.policy is compact", "failed to validate record"),
    "ahead": (lambda: at(24), {AHEAD: 240 * HOUR_MS}, {AHEAD: HOUR_MS},
              rf"its timestamp is 86\d\d\d s ahead, and {AHEAD} is 3600000", "Invalid timestamp"),
    "old": (lambda: at(-48), {}, {OLD: 24 * HOUR_MS},
            rf"its timestamp is 172\d\d\d s old, and {OLD} is 86400000", "Invalid timestamp"),
}


@pytest.fixture
def new_case(new_job, topics):
    def make(inputs=None, outputs=None, **settings):
        job = new_job(configs={"in": inputs or {}, "out": outputs or {}},
                      settings={"on.bad.record": "set-aside", **settings})
        error = job.service.settings["error.topic"] = f"{job.name}-error"
        topics("create_topics", topics={error: {"partitions": 2, "configs": {AHEAD: 240 * HOUR_MS}}})
        return job
    return make


def feed_bad(job, *parts):
    """[topic, partition, offset] of each."""
    topic = f"{job.name}-in"
    records = [{"topic": topic, "partition": 1, "key": "aw==", "value": "dg==", "headers": [["was", None]], **part}
               for part in parts]
    return [[topic, 1, offset] for offset in job.topics("produce", records=records)["offsets"]]


def set_aside(job):
    """{(topic, partition, offset): reason} by the log, in which nothing else is worth a warning."""
    lines = [line for line in job.service.log().splitlines() if re.search("warning|error|fatal", line, re.I)
             and "is compacted, and has records" not in line]
    found = [ASIDE.search(line) for line in lines]
    assert all(found), [line for line, match in zip(lines, found) if not match]
    reasons = {(each[1], int(each[2]), int(each[3])): each[4] for each in found}
    assert len(reasons) == len(found), lines
    return reasons


@pytest.mark.parametrize("judge, kind", [*(("settings", kind) for kind in KINDS), ("broker", "large")])
def test_bad_records_have_a_line_each(new_case, judge, kind):
    part, inputs, outputs, told, refused = KINDS[kind]
    job = new_case(inputs, outputs)
    job.feed(COUNT, style="plain")
    bad = feed_bad(job, *(part() for _ in range(MANY)))
    job.feed(COUNT, first=COUNT, style="plain")
    without = "settings" if judge == "broker" else None
    assert job.service.run("--until-end", without=without) == 0, job.service.log_tail()
    reasons = set_aside(job)
    assert sorted(map(list, reasons)) == sorted(bad)
    by_broker = sum(refused in reason for reason in reasons.values())
    by_settings = sum(re.search(f"can't take it: {told}$", reason) is not None for reason in reasons.values())
    # The broker is asked about the first timestamp: this machine's clock may be wrong.
    wanted = MANY if judge == "broker" else 1 if "timestamp" in told else 0
    assert (by_broker, by_settings) == (wanted, MANY - wanted), reasons
    job.assert_exactly_once(2 * COUNT, absent=bad)
    assert job.tally_errors(f"{job.name}-error") == MANY


@pytest.mark.parametrize("codec", ["lz4", "zstd"])
def test_a_large_record_is_sent_if_it_may_become_small_enough(new_case, codec):
    job = new_case(outputs={"max.message.bytes": 10_000}, **{"producer.compression.type": codec})
    job.feed(COUNT)
    small, bad = feed_bad(job, large(b"x" * 30_000), large())
    assert small[2] + 1 == bad[2]
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert [list(record) for record in set_aside(job)] == [bad]
    job.assert_exactly_once(COUNT + 1, absent=[bad])


def test_a_topic_that_is_told_to_take_more_or_less_does(new_case, topics):
    job = new_case(outputs={"max.message.bytes": 10_000})
    output = f"{job.name}-out"
    job.service.start()
    absent = feed_bad(job, large())
    job.service.await_log(f"offset {absent[0][2]} is refused")
    topics("alter_configs", topic=output, configs={"max.message.bytes": 1_000_000})
    time.sleep(1.1)     # the settings may be a second old
    feed_bad(job, large())
    job.await_relayed(1)
    topics("alter_configs", topic=output, configs={"max.message.bytes": 10_000})
    absent += feed_bad(job, large())
    job.service.await_log(f"offset {absent[1][2]} is refused .*size too large")
    time.sleep(1.1)
    absent += feed_bad(job, large())
    job.service.await_log(f"offset {absent[2][2]} is refused .*can't take it")
    job.service.stop()
    job.assert_exactly_once(1, absent=absent)


@pytest.mark.parametrize("create", [False, True])
def test_the_error_topic_is_looked_for_at_the_start(new_job, topics, create):
    job = new_job(settings={"on.bad.record": "set-aside", "output.create.topics": str(create).lower()})
    error = f"{job.name}-in_error"
    job.feed(30)
    job.service.start(ready=False)
    if not create:
        job.service.await_log(f"the dead-letter topic '{error}' isn't there: create it .* --create --topic {error} "
                              "--partitions 3.*; waiting for it")
        assert not job.tally()["records"]
        topics("create_topics", topics={error: {"partitions": 1}})
    job.await_relayed(30)
    assert len(topics("ends", topics=[error])[error]) == (3 if create else 1)
    job.service.stop()
    job.assert_exactly_once(30)
