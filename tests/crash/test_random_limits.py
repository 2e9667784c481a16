"""A limited job meets compaction, retention, jumps and kills, and gets other limits at each start.

No batch may have more records than its limits allow. Each record arrives once and in order, unless it was skipped, or
deleted before the job had read it. Each such deleted record is named by an event.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. ONCESINK_SOAK=1: 60 rounds instead of 6.
"""

import collections
import random
import re
import time

import pytest

from full import SOAK
from gaps import COMPACTED, compact, produce, values
from job import MODES
from rate_rules import await_settled, settled
from recover import recover
from seed import new_seed
from service import wait_until

ROUNDS = 60 if SOAK else 6
BATCHES_A_SECOND = 10


class Story:
    def __init__(self, job, draw):
        self.job, self.service, self.draw = job, job.service, draw
        self.archive, self.live = job.inputs
        self.places = [(topic, partition) for topic in job.inputs for partition in range(2)]
        self.written, self.deleted, self.skipped = ({place: set() for place in self.places} for _ in range(3))
        self.limits = {}    # by the first batch that they hold for
        for partition in range(2):
            compact(job.topics, self.archive, partition, draw.choices([0, 3, 100, 101, 900], [70, 10, 1, 2, 2], k=400))
        for partition, found in values(job.topics, self.archive).items():
            self.written[self.archive, partition] = {int(value.split("/")[2]) for value in found}

    def next_offset(self, place):
        return self.service.one("SELECT next_offset FROM oncesink_input WHERE topic = ? AND partition = ?", *place)[0]

    def feed(self):
        for place in self.places:
            first = max(self.written[place], default=-1) + 1
            offsets = range(first, first + self.draw.randint(100, 600))
            produce(self.job.topics, *place, [f"at {offset}" for offset in offsets])
            self.written[place].update(offsets)

    def limit(self, caps, backpressure, records_max):
        self.service.settings |= {
            "rate.max.per.partition": ",".join(f"{topic}={cap}" for topic, cap in caps.items()),
            "backpressure.enabled": str(backpressure).lower(), "batch.max.records": records_max}
        planned = self.service.one("SELECT batch FROM oncesink_ledger")[0] if self.limits else 0
        self.limits[planned + 1] = caps, backpressure, records_max

    def run_some_batches(self, number):
        caps = {self.archive: self.draw.choice([100, 300])}
        if self.draw.random() < 0.7:
            caps[self.live] = self.draw.choice([200, 600])
        self.limit(caps, number % 2 == 0, self.draw.choice([0, 0, 70]))
        self.feed()
        self.service.start(delay_us=1000)
        await_settled(self.service, settled(self.service) + 3)

    def draw_offsets(self):
        """A partition with lag, and some of its next offsets."""
        self.feed()
        place = self.draw.choice(self.places)
        first = self.next_offset(place)
        return place, range(first, min(first + self.draw.choice([30, 400, 2000]), max(self.written[place])))

    def delete(self):
        (topic, partition), offsets = self.draw_offsets()
        # A staged batch has moved the next offset, and may still need its records.
        first = self.service.one("SELECT min(from_offset) FROM oncesink_batch_range, oncesink_ledger l WHERE"
                                 " oncesink_batch_range.batch > l.settled AND topic = ? AND partition = ?", topic, partition)[0]
        self.deleted[topic, partition].update(range(min(offsets.start, offsets.stop if first is None else first), offsets.stop))
        self.job.topics("delete_records", before={topic: {partition: offsets.stop}})

    def jump(self):
        (topic, partition), offsets = self.draw_offsets()
        target = max(offsets.stop, max(self.deleted[topic, partition], default=0) + 1)
        done = recover("skip", self.service.file, "--to", f"{topic}[{partition}]={target}", "--reason", "flood", "--yes")
        assert done.code == 0, done
        self.skipped[topic, partition].update(range(offsets.start, target))

    def kill(self):
        time.sleep(self.draw.random() / BATCHES_A_SECOND)
        self.service.kill()

    def assert_records(self):
        """Returns {place: the offsets that have arrived}."""
        output, = self.job.outputs
        wait_until(lambda: len(values(self.job.topics, output)[0]) >= self.service.one("SELECT outputs FROM totals")[0])
        arrived, named = collections.defaultdict(list), collections.defaultdict(set)
        for value in values(self.job.topics, output)[0]:
            topic, partition, offset = value.split("/")
            arrived[topic, int(partition)].append(int(offset))
        for text, in self.service.rows("SELECT text FROM events WHERE text LIKE '% lost to retention'"):
            topic, partition, first, last = re.match(r"input '(.+)'\[(\d)\]: offsets (\d+) to (\d+)", text).groups()
            named[topic, int(partition)].update(range(int(first), int(last) + 1))
        for place in self.places:
            wanted = self.written[place] - self.skipped[place]
            assert arrived[place] == sorted(wanted.intersection(arrived[place])), place
            assert wanted.difference(arrived[place]) <= self.deleted[place] & named[place], place
        assert named, "no record was lost"
        return arrived

    def assert_limits(self, arrived):
        gaps_passed = 0
        for batch, rate in self.service.rows("SELECT batch, rate FROM batches"):
            caps, backpressure, records_max = self.limits[max(first for first in self.limits if first <= batch)]
            records = 0
            for topic, partition, first, until in self.service.rows(
                    "SELECT topic, partition, from_offset, until_offset FROM oncesink_batch_range WHERE batch = ?", batch):
                taken = sum(first <= offset < until for offset in arrived[topic, partition])
                records += taken
                if topic in caps:
                    assert taken <= caps[topic] / BATCHES_A_SECOND, (batch, topic, partition)
                    gaps_passed += until - first > caps[topic] / BATCHES_A_SECOND
            assert not records_max or records <= records_max, batch
            # Each partition gives its minimum of one record.
            assert not backpressure or records <= rate / BATCHES_A_SECOND + len(self.places), batch
        assert gaps_passed, "no range was extended over a gap"


@pytest.mark.parametrize("kind", [*MODES, "sql"])
def test_limits_hold_and_each_record_arrives_once(new_job, tmp_path, kind):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    sql = tmp_path / "copy.sql"
    sql.write_text("INSERT INTO output (value) SELECT value || '' FROM batch;")
    job = new_job(inputs={"archive": 2, "live": 2}, outputs={"out": 1}, configs={"archive": COMPACTED}, settings={
        "batch.interval.ms": 1000 // BATCHES_A_SECOND, "backpressure.initial.rate": 700, "on.data.loss": "continue",
        **MODES.get(kind, {"pipeline.sql": sql})})
    story = Story(job, random.Random(seed))
    endings = ROUNDS // 6 * [(story.kill,), (story.kill, story.delete), (story.delete, story.kill),
                             (job.service.stop, story.jump), (job.service.stop, story.delete, story.jump),
                             (job.service.stop, story.jump, story.delete)]
    story.draw.shuffle(endings)
    for number, ending in enumerate(endings):
        story.run_some_batches(number)
        for step in ending:
            step()
    story.limit({story.archive: 4000}, False, 0)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    story.assert_limits(story.assert_records())
