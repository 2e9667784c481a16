"""Logs with gaps, for the tests of the rate limits."""

import base64
import time

from service import wait_until

COMPACTED = {"cleanup.policy": "compact,delete", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def values(topics, topic):
    """{partition: [the committed values, as texts]}"""
    ends = topics("ends", topics=[topic])[topic]
    found = {int(partition): [] for partition in ends}
    for record in topics("fetch", to={topic: {partition: each["high"] for partition, each in ends.items()}},
                         isolation="read_committed")["records"]:
        found[record["partition"]].append(base64.b64decode(record["value"]).decode())
    return found


def produce(topics, topic, partition, keys):
    """One record for each key, with the value TOPIC/PARTITION/OFFSET. They have one timestamp, so in a COMPACTED
    topic each call begins one segment."""
    first = topics("ends", topics=[topic])[topic][str(partition)]["high"]
    now_ms = int(time.time() * 1000)
    topics("produce", records=[{"topic": topic, "partition": partition, "key": encoded(key), "timestamp": now_ms,
                                "value": encoded(f"{topic}/{partition}/{offset}")}
                               for offset, key in enumerate(keys, first)])


def compact(topics, topic, partition, gaps):
    """Leaves one record behind each of the gaps, which are numbers of offsets, and one more at the end."""
    produce(topics, topic, partition, [str(number) for number, gap in enumerate(gaps) for _ in range(gap + 1)])
    time.sleep(0.01)
    produce(topics, topic, partition, ["last"])
    wait_until(lambda: len(values(topics, topic)[partition]) == len(gaps) + 1)
