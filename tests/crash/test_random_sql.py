"""A job with SQL whose world changes all the time. It keeps tables, has several outputs, sets records aside, and sends
one record of each id to an output of its own.

While a batch waits for its SQL, inputs are made, deleted, found by a pattern and get partitions, and rows name outputs
that were never named before. The settings differ at each start. Each run ends by a kill, a stop or a failpoint. In the
end topics, error topics and tables hold exactly what a model in Python computes from what was sent.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. CI: a short life in each delivery mode, and
in both by turns. Outside CI they last two minutes. With ONCESINK_SOAK=1 more follow, for 30 minutes or for
ONCESINK_MINUTES.
"""

import collections
import contextlib
import json
import signal
import sqlite3
import time

import pytest

from campaign import Life, run_lives
from job import MODES
from parallel import SideBySide
from seed import new_seed
from service import Service, failpoints

CASES = [*MODES, "both"]
STEPS = [name for name in failpoints() if not name.startswith(("takeover-", "sharing-", "recover-deliver"))]
WAITS_CHANCE = 0.05
SHOPS = 7
BAD_EVERY = 23
INPUTS_MAX, PARTITIONS_MAX, OUTPUTS_MAX = 7, 5, 20

PIPELINE = """
CREATE TABLE IF NOT EXISTS first (id INTEGER PRIMARY KEY, n INTEGER) STRICT;
CREATE TABLE IF NOT EXISTS shop (name TEXT PRIMARY KEY, orders INTEGER, cents INTEGER) STRICT;
CREATE TABLE IF NOT EXISTS place (topic TEXT, partition INTEGER, orders INTEGER, PRIMARY KEY (topic, partition)) STRICT;

INSERT INTO set_aside SELECT topic, partition, offset, 'no order' FROM batch WHERE json_valid(value) IS NOT 1;

INSERT INTO place SELECT topic, partition, count(*) FROM batch GROUP BY 1, 2
ON CONFLICT DO UPDATE SET orders = orders + excluded.orders;

INSERT INTO first SELECT value ->> 'id', value ->> 'n' FROM batch WHERE true ON CONFLICT DO NOTHING;

INSERT INTO output (topic, key, value, headers, timestamp)
SELECT value ->> 'to', key, value, headers, timestamp FROM batch;

INSERT INTO output (topic, key, value)
SELECT '{unique}', topic || '/' || partition || '/' || offset, value FROM batch
WHERE value ->> 'n' = (SELECT n FROM first WHERE id = value ->> 'id');

INSERT INTO shop SELECT value ->> 'shop', count(*), sum(value ->> 'cents') FROM batch
WHERE value ->> 'n' = (SELECT n FROM first WHERE id = value ->> 'id')
GROUP BY 1 ON CONFLICT DO UPDATE SET orders = orders + excluded.orders, cents = cents + excluded.cents;
"""


class Orders(Life):
    def __init__(self, topics, name, seed):
        super().__init__(topics, name, seed)
        mode = name.split("-")[-1]
        self.modes = [mode] if mode in MODES else list(MODES)
        self.makes_outputs = self.random.random() < 0.5
        self.unique, self.error = f"{self.name}-unique", f"{self.name}-error"
        self.late = f"{self.name}-late"     # the settings name it before it is there
        self.targets, self.deleted = [], []
        self.grown = {}                     # partitions that an input had when it was deleted
        self.uniques = {}                   # id: the number of its first order
        self.orders = {}                    # number: what was ordered, or None if it is no order
        self.service = Service(self.folder / "job", {
            "job.name": self.name, "bootstrap.servers": topics.bootstrap, "pipeline.sql": "pipeline.sql",
            "output.create.topics": str(self.makes_outputs).lower(), "on.bad.record": "set-aside",
            "topics.refresh.interval.ms": 1000, "error.topic": self.error, "log.level": "debug"})
        self.services = [self.service]
        (self.service.folder / "pipeline.sql").write_text(PIPELINE.format(unique=self.unique))
        if not self.makes_outputs:
            self.make({self.unique: 2, self.error: 2})
        self.make_inputs({f"{self.name}-{letter}": self.random.randint(1, 3) for letter in "amz"})
        self.name_output()

    # what changes

    def name_output(self):
        """Rows name one more from now on."""
        self.targets.append(f"{self.name}-to{len(self.targets)}")
        if not self.makes_outputs:
            self.make({self.targets[-1]: self.random.randint(1, 3)})

    def found_by_pattern(self, topic):
        return topic[len(self.name) + 1] in "bp"

    def new_input(self):
        """The settings have named it for long, or a pattern finds it, or it was there before."""
        names = [self.name + f"-{self.random.choice('bp')}{self.counts['inputs made']}"]
        if self.late in self.reading and self.late not in self.inputs:
            names = [self.late]
        self.make_input(self.random.choice([*names, *self.deleted[-1:]]))

    def make_input(self, topic):
        if topic in self.deleted:
            self.deleted.remove(topic)
        self.make_inputs({topic: max(self.random.randint(1, 3), self.grown.get(topic, 0))})

    def call(self, service, words):
        """`forget --input TOPIC` asks for the topic, which may have been deleted once more."""
        if words[-1] in self.deleted:
            self.make_input(words[-1])
        super().call(service, words)

    def delete(self):
        """An input of which everything has arrived."""
        self.look()
        topics = [topic for topic in self.drained() if topic in self.reading]
        if topics and len(self.inputs) > 2:
            topic = self.random.choice(topics)
            self.grown[topic] = self.inputs[topic]
            self.delete_input(topic)
            self.deleted.append(topic)

    def feed(self, count):
        draw, records = self.random, []
        places = [(topic, partition) for topic, partitions in sorted(self.inputs.items())
                  for partition in range(partitions)]
        places = draw.sample(places, draw.randint(1, len(places)))
        for number in range(len(self.sent), len(self.sent) + count):
            order = {"n": number, "id": draw.randrange(number + 1) if draw.random() < 0.2 else number,
                     "to": draw.choice(self.targets[-3:]), "note": "x" * draw.choice([0, 0, 40, 400])}
            order |= {"shop": f"s{order['id'] % SHOPS}", "cents": order["id"] * 7919 % 1000}
            value = json.dumps(order, separators=(",", ":")).encode()
            if number % BAD_EVERY == 5:
                order, value = None, draw.choice([None, value[:-1]])
            self.orders[number] = order
            records.append((*draw.choice(places), draw.choice([None, b"k%d" % (number % 50)]), value,
                            [["more", b"\0\xff"]] * draw.randint(0, 1)))
        for number in self.send(records):
            self.awaited["copy" if self.orders[number] else "error", number] = self.sent[number].topic

    def act(self):
        draw = self.random
        kind = draw.choices(["feed", "wait", "hold", "hup", "change"], [7, 3, 4, 2, 4])[0]
        if kind == "feed":
            self.feed(draw.choice([1, 20, 200, 600]))
        elif kind == "wait":
            time.sleep(draw.uniform(0, 1))
        elif kind == "hold" and self.service.ledger.exists():
            self.hold_up()
        elif kind == "hup" and self.service.running() and " ready" in self.service.log():
            self.say("SIGHUP")
            self.service.signal(signal.SIGHUP)
        elif kind == "change":
            self.change()

    def change(self):
        kind = self.random.choice(["input", "grow", "delete", "delete", "output"])
        if kind == "input" and len(self.inputs) < INPUTS_MAX:
            self.new_input()
        elif kind == "grow" and min(self.inputs.values()) < PARTITIONS_MAX:
            self.add_partitions(min(self.inputs, key=self.inputs.get))
        elif kind == "delete":
            self.delete()
        elif kind == "output" and len(self.targets) < OUTPUTS_MAX:
            self.name_output()

    def hold_up(self):
        """Somebody writes into the ledger. So a batch is read, and its SQL waits while other things happen."""
        with contextlib.closing(sqlite3.connect(self.service.ledger, timeout=30, isolation_level=None)) as ledger:
            ledger.execute("BEGIN IMMEDIATE")
            self.say("the ledger is held")
            if self.random.random() < 0.5 and len(self.targets) < OUTPUTS_MAX:
                self.name_output()
            self.feed(20)
            time.sleep(self.random.uniform(0, 0.5))
            for _ in range(self.random.randint(1, 3)):
                self.change()
        self.say("the ledger is free")

    def choose_settings(self, everything=False, waits=False):
        """everything: all inputs are read. waits: also one that isn't there."""
        draw = self.random
        names = [topic for topic in sorted(self.inputs) if not self.found_by_pattern(topic)]
        patterns = [f"^{self.name}-[bp]"] if everything or draw.random() < 0.8 or not names else []
        if len(names) > 1 and draw.random() < 0.2 and not everything:
            names.remove(draw.choice(names))
        self.reading = {topic for topic in self.inputs
                        if topic in names or (patterns and self.found_by_pattern(topic))}
        if waits:
            names.append(self.late)
            self.reading.add(self.late)
        draw.shuffle(names)
        self.service.settings |= {
            "delivery.mode": draw.choice(self.modes),
            "input.topics": ",".join([*names, *patterns]),
            "output.topic": draw.choice(self.targets),
            "batch.interval.ms": draw.choice([0, 50, 300]),
            "batch.max.records": draw.choice([0, 30, 500]),
            "batch.max.bytes": draw.choice([20_000, 1_000_000]),
            "speculation.enabled": draw.choice(["true", "false"]),
        }

    # the life

    def run(self, seconds):
        self.feed(300)
        until = time.monotonic() + seconds
        while time.monotonic() < until or not (self.counts["kills"] and self.counts["stops"]):
            if self.random.random() < 0.15:
                self.compare()
            else:
                self.episode()
        self.compare(everything=True)
        self.compare_tables()

    def episode(self):
        draw = self.random
        how = draw.choice(["kill", "kill", "stop", "failpoint", "failpoint"])
        waits = self.late not in self.inputs and self.late not in self.deleted and draw.random() < WAITS_CHANCE
        self.choose_settings(waits=waits)
        failpoint = f"{draw.choice(STEPS)}:{draw.choice(['kill', 'kill', 'term', 'pause'])}@{draw.randint(1, 4)}"
        self.start(self.service, failpoint=failpoint if how == "failpoint" else None,
                   delay_us=draw.choice([None, None, 300]))
        if waits or draw.random() < 0.7:
            self.await_work("is paused" if waits else " ready")
        for _ in range(draw.randint(1, 8)):
            self.act()
        self.end(self.service, "kill" if how == "kill" else "stop")

    def compare(self, everything=False):
        """All that was sent has arrived, or arrives now."""
        while True:
            self.choose_settings(everything)
            self.start(self.service)
            complete = self.await_all()
            held = self.held(self.service)
            if self.end(self.service, "stop" if complete or held else "itself") == 0 and complete:
                break
            if held:
                self.follow(self.service, held[-1])
        self.look()
        self.judge_so_far()
        self.counts["comparisons"] += 1

    # what must be there

    def judge(self, record, sent):
        order = self.orders[sent.number]
        if record["topic"] == self.error:
            self.arrived("error", sent.number, record)
            self.same(record, sent, "key", "value", "timestamp")
            if order:
                self.fault("a good order was set aside:", self.where(record, sent), record["headers"])
        elif order is None:
            self.fault("it is no order:", self.where(record, sent))
        elif record["topic"] == self.unique:
            self.arrived("unique", order["id"], record)
            self.uniques[order["id"]] = sent.number
            self.in_order(record, sent)
            self.same(record, sent, "value")
            place = f"{sent.topic}/{sent.partition}/{sent.offset}".encode()
            if record["key"] != place:
                self.fault(f"the SQL was told another place, {record['key']}:", self.where(record, sent))
        else:
            self.arrived("copy", sent.number, record)
            self.in_order(record, sent)
            self.same(record, sent, "key", "value", "headers", "timestamp")
            if record["topic"] != order["to"]:
                self.fault("it isn't where the SQL has sent it:", self.where(record, sent))
            if ("unique", order["id"]) not in self.found:
                self.awaited["unique", order["id"]] = sent.topic

    def compare_tables(self):
        """With what all orders give, in whatever order they were read."""
        good = {number: order for number, order in self.orders.items() if order}
        shops = {}
        for order in {order["id"]: order for order in good.values()}.values():
            orders, cents = shops.get(order["shop"], (0, 0))
            shops[order["shop"]] = orders + 1, cents + order["cents"]
        bad = {(sent.topic, sent.partition, sent.offset) for sent in self.sent.values() if sent.number not in good}
        for what, query, wanted in [
                ("shop", "SELECT name, orders, cents FROM shop", {(name, *sums) for name, sums in shops.items()}),
                ("first", "SELECT id, n FROM first", set(self.uniques.items())),
                ("place", "SELECT topic, partition, orders FROM place", {(*place, count) for place, count in
                 collections.Counter(self.sent[number][1:3] for number in good).items()}),
                ("set_aside_records", "SELECT topic, partition, offset FROM set_aside_records", bad)]:
            found = set(map(tuple, self.service.rows(query)))
            if found != wanted:
                self.fault(f"table {what}: too much {sorted(found - wanted)[:5]}, missing {sorted(wanted - found)[:5]}")
        self.service.close_ledger()
        self.judge_so_far()


@pytest.fixture(scope="module")
def lives(request, topics):
    seed = new_seed()
    side_by_side = SideBySide(request, "test_sql_in_a_changing_world", "mode",
                              lambda mode: run_lives(Orders, topics, f"sql-{mode}", seed))
    yield side_by_side
    side_by_side.close()


@pytest.mark.parametrize("mode", CASES)
def test_sql_in_a_changing_world(lives, mode):
    counts = lives.result(mode)
    print(f"\n{mode}: {dict(counts)}")
