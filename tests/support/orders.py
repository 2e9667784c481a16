"""The orders of peer/Orders.java once more: what the tables must hold after any of them, and a job over them."""

import collections
import json
import pathlib
import time

from job import MARKERS_S, MODES
from service import SLOWNESS, Service

PARTITIONS = 3
SHOPS = 997
BAD_EVERY, BAD_AT = 100, 7

PIPELINE = """
CREATE TABLE IF NOT EXISTS revenue (shop TEXT PRIMARY KEY, cents INTEGER NOT NULL) STRICT;
INSERT INTO set_aside
SELECT topic, partition, offset, reason FROM (SELECT *, CASE
    WHEN value IS NULL                                THEN 'no value'
    WHEN NOT json_valid(value)                        THEN 'not JSON'
    WHEN json_type(value, '$.shop')  IS NOT 'text'    THEN 'shop: no text'
    WHEN json_type(value, '$.cents') IS NOT 'integer' THEN 'cents: no integer' END AS reason FROM batch)
WHERE reason IS NOT NULL;
INSERT INTO output (key, value) SELECT key, value FROM batch;
INSERT INTO revenue SELECT value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1
ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;
"""


def is_bad(number):
    return number % BAD_EVERY == BAD_AT


def cents(number):
    return 0 if is_bad(number) else number * 7919 % 10_000


def revenue(count):
    """{shop: cents} of the first orders."""
    sums = collections.Counter()
    for number in range(count):
        if not is_bad(number):
            sums[f"shop-{number % SHOPS:03d}"] += cents(number)
    return dict(sums)


class Prefixes:
    """What any prefix of the input gives: (cents, bad orders), by the partitions' next offsets."""

    def __init__(self, count):
        self.sums = []
        for partition in range(PARTITIONS):
            sums = [(0, 0)]
            for number in range(partition, count, PARTITIONS):
                before = sums[-1]
                sums.append((before[0] + cents(number), before[1] + is_bad(number)))
            self.sums.append(sums)

    def of(self, offsets):
        parts = [self.sums[partition][offset] for partition, offset in offsets.items()]
        return sum(part[0] for part in parts), sum(part[1] for part in parts)


class OrdersJob:
    """Its topics, and its service with a pipeline. `behind`: the job whose output it reads. `make`: else the topics are
    there."""

    def __init__(self, topics, folder, name, mode="idempotent", pipeline=PIPELINE, behind=None, make=True,
                 **settings):
        self.topics, self.mode, self.behind = topics, mode, behind
        self.input, self.output, self.error = f"{name}-in", f"{name}-out", f"{name}-error"
        if make:
            topics("create_topics", topics={topic: {"partitions": PARTITIONS}
                                            for topic in (self.input, self.output, self.error)})
        if behind:
            self.input = behind.output
        folder = pathlib.Path(folder) / name
        folder.mkdir(exist_ok=True)
        (folder / "pipeline.sql").write_text(pipeline)
        self.service = Service(folder, {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": self.input,
            "output.topic": self.output, "error.topic": self.error, "batch.interval.ms": 200,
            "pipeline.sql": "pipeline.sql", **MODES[mode], **settings})

    def feed(self, count, first=0):
        self.topics("feed_orders", topic=self.input, partitions=PARTITIONS, first=first, count=count)

    def settled(self):
        return self.service.one("SELECT ifnull(sum(records), 0) FROM batches WHERE state = 'settled'")[0]

    def check(self, count):
        """As Job.check: what a reader of committed records misses may come within a moment."""
        transactional = self.mode == "transactional"
        deadline = time.monotonic() + MARKERS_S * SLOWNESS
        while True:
            result = self.topics("check_orders", output=self.output, error=self.error, count=count,
                                 isolation="read_committed" if transactional else "read_uncommitted")
            if not result["missing"] or not transactional or time.monotonic() > deadline:
                return result
            time.sleep(0.2)

    def assert_complete(self, count, refused=()):
        """Topics and tables hold exactly what the first `count` orders give. `refused`: the ids of those whose rows a
        database refuses."""
        good = count - sum(map(is_bad, range(count)))
        bad = 0 if self.behind else count - good
        result = self.check(count)
        assert sorted(json.loads(row)["is"]["id"] for row in result.pop("rows", [])) == sorted(refused)
        assert result == {"output": good, "error": bad, "doubled": 0, "missing": 0, "wrong": 0}, (
            f"{result}\n{self.service.log_tail()}")
        assert dict(map(tuple, self.service.rows("SELECT shop, cents FROM revenue"))) == revenue(count)
        assert self.service.one("SELECT count(*) FROM set_aside_records")[0] == bad + len(refused)
