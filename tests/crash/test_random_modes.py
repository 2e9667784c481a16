"""Plain copies whose settings are others at each start: the delivery mode, whether one process or up to three do the
job, the partitioner, the outputs, the error topic, and the inputs.

Meanwhile inputs are made, deleted and get partitions, outputs refuse records, and processes are killed, stopped, paused
and end at failpoints. Changes that need a step in between are made as the manuals say. Now and then the step is
forgotten, as people do. Then the job may refuse to start, and what its message says has to help.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. CI: three short lives. Outside CI they
last two minutes. With ONCESINK_SOAK=1 more follow, for 30 minutes or for ONCESINK_MINUTES.
"""

import re
import shlex
import signal
import time

import pytest

from campaign import ADVICE, Life, run_lives
from parallel import SideBySide
from recover import recover
from seed import new_seed
from service import SLOWNESS, Service, failpoints

LIVES = 3                       # side by side
PROCESSES = 3
FORGETS_CHANCE = 0.3
LARGE, LARGEST = 6000, 4000     # records that a small output refuses
INPUTS_MAX, PARTITIONS_MAX = 5, 5
STEP_S_MAX = 90 * SLOWNESS
ALONE = {"group.share": "false"}
SHARED = {"group.share": "true", "delivery.mode": "transactional"}


def murmur2(data):
    """As Java's producer has it."""
    m, mask = 0x5bd1e995, 0xffffffff
    h = 0x9747b28c ^ len(data)
    whole = len(data) & ~3
    for at in range(0, whole, 4):
        k = int.from_bytes(data[at:at + 4], "little") * m & mask
        k = (k ^ k >> 24) * m & mask
        h = h * m & mask ^ k
    if len(data) > whole:
        h = (h ^ int.from_bytes(data[whole:], "little")) * m & mask
    h = (h ^ h >> 13) * m & mask
    return (h ^ h >> 15) & 0x7fffffff


class Copies(Life):
    def __init__(self, topics, name, seed):
        super().__init__(topics, name, seed)
        self.makes_outputs = self.random.random() < 0.5
        self.small, self.error = f"{self.name}-small", f"{self.name}-error"
        self.steps = [name for name in failpoints() if not name.startswith("stage-")]
        self.services = [Service(self.folder / f"process{number}", {
            "job.name": self.name, "bootstrap.servers": topics.bootstrap, "log.level": "debug",
            "output.create.topics": str(self.makes_outputs).lower(), "delivery.mode": "idempotent", **ALONE})
            for number in range(PROCESSES)]
        self.owner = self.services[0]   # whose ledger knows where the job is; None: the group knows
        self.ways = [None]              # of each start: output.topic, output.partitioner
        self.sizes = {}                 # outputs: partitions
        self.make({self.small: 2}, **{"max.message.bytes": LARGEST})
        self.make({self.error: 2})
        self.new_inputs(2)

    # what changes

    def new_inputs(self, count=1):
        first = self.counts["inputs made"]
        inputs = {f"{self.name}-in{number}": self.random.randint(1, 3) for number in range(first, first + count)}
        if not self.makes_outputs:
            self.make({f"{topic}_{kind}": self.random.randint(1, 3)
                       for topic in inputs for kind in ("x", "y", "error")})
        self.make_inputs(inputs)

    def feed(self, count):
        draw, records = self.random, []
        places = [(topic, partition) for topic, partitions in sorted(self.inputs.items())
                  for partition in range(partitions)]
        places = draw.sample(places, draw.randint(1, len(places)))
        for number in range(len(self.sent), len(self.sent) + count):
            value = draw.choice([None, b"", b"%d" % number, b"v" * 300, b"v" * 300])
            records.append((*draw.choice(places), draw.choice([None, b"", b"k%d" % (number % 50), b"%d" % number]),
                            draw.randbytes(LARGE) if draw.random() < 0.005 else value,
                            [["more", None], ["more", b"\0\xff"]][:draw.randint(0, 2)]))
        for number in self.send(records):
            self.awaited["copy", number] = self.sent[number].topic

    def act(self):
        draw = self.random
        kind = draw.choices(["feed", "wait", "hup", "input", "grow", "delete"], [8, 6, 1, 1, 1, 1])[0]
        if kind == "feed":
            self.feed(draw.choice([1, 20, 200, 1000]))
        elif kind == "wait":
            time.sleep(draw.uniform(0, 1))
        elif kind == "hup":
            for service in self.services:
                if service.running() and " ready" in service.log():
                    service.signal(signal.SIGHUP)
        elif kind == "input" and len(self.inputs) < INPUTS_MAX:
            self.new_inputs()
        elif kind == "grow" and min(self.inputs.values()) < PARTITIONS_MAX:
            self.add_partitions(min(self.inputs, key=self.inputs.get))
        elif kind == "delete" and len(self.inputs) > 2:
            self.look()
            if topics := [topic for topic in self.drained() if topic in self.reading]:
                self.delete_input(draw.choice(topics))

    def choose_settings(self, how, everything=False):
        """For all processes. how: ALONE or SHARED, with a delivery mode."""
        draw = self.random
        names = sorted(self.inputs)
        if len(names) > 1 and draw.random() < 0.2 and not everything:
            names.remove(draw.choice(names))
        self.reading = set(names)
        if how["group.share"] == "false" and draw.random() < 0.3:
            names, self.reading = [f"^{self.name}-in[0-9]+$"], set(self.inputs)
        draw.shuffle(names)
        settings = {
            "input.topics": ",".join(names),
            "output.topic": draw.choice(["{topic}_x", "{topic}_y", self.small]),
            "output.partitioner": draw.choice(["same", "key"]),
            "error.topic": draw.choice(["{topic}_error", self.error]),
            "on.bad.record": "set-aside",
            "batch.interval.ms": draw.choice([0, 50, 300]),
            "batch.max.records": draw.choice([0, 100, 1000]),
            "memory.max.bytes": draw.choice([4 << 20, 48 << 20]),
            "session.timeout.ms": draw.choice([2000, 6000]), "heartbeat.interval.ms": 300, **how}
        for service in self.services:
            service.settings |= settings

    def start(self, service, *arguments, **how):
        super().start(service, *arguments, **how)
        self.ways.append((service.settings["output.topic"], service.settings["output.partitioner"]))

    # one process, several, and the steps between

    def run(self, seconds):
        self.feed(300)
        until = time.monotonic() + seconds
        while time.monotonic() < until or not (self.counts["kills"] and self.counts["stops"]):
            if self.random.random() < 0.4:
                self.share()
            else:
                self.alone(self.random.choice(["idempotent", "transactional"]))
            if self.random.random() < 0.3:
                self.compare()
        self.compare(everything=True)

    def how_now(self):
        return {**ALONE, "delivery.mode": self.owner.settings["delivery.mode"]} if self.owner else SHARED

    def alone(self, mode):
        if self.owner is None and self.random.random() > FORGETS_CHANCE:
            self.one_takes_all(self.random.choice(self.services))
        self.owner = self.owner or self.random.choice(self.services)
        for _ in range(self.random.randint(1, 3)):
            self.choose_settings({**ALONE, "delivery.mode": mode})
            self.run_process(self.owner)

    def run_process(self, service):
        draw = self.random
        how = draw.choice(["kill", "kill", "stop", "failpoint", "failpoint"])
        self.start(service, failpoint=self.draw_failpoint() if how == "failpoint" else None,
                   delay_us=draw.choice([None, None, 300]))
        if draw.random() < 0.7:
            self.await_work()
        for _ in range(draw.randint(1, 6)):
            self.act()
        self.end(service, "kill" if how == "kill" else "stop")

    def draw_failpoint(self):
        draw = self.random
        return f"{draw.choice(self.steps)}:{draw.choice(['kill', 'kill', 'term', 'pause'])}@{draw.randint(1, 4)}"

    def share(self):
        if self.owner and self.random.random() > FORGETS_CHANCE:
            self.prepare_to_share()
        self.owner = None
        self.choose_settings(SHARED)
        draw = self.random
        for service in draw.sample(self.services, draw.randint(1, PROCESSES)):
            self.start(service, failpoint=self.draw_failpoint() if draw.random() < 0.3 else None)
        for _ in range(draw.randint(2, 12)):
            self.act()
            if draw.random() < 0.3:
                self.strike(draw.choice(self.services))
        self.end_all(draw.choice(["kill", "stop", "stop"]))

    def strike(self, service):
        """What happens to one of several."""
        draw = self.random
        if not service.running():
            if service not in self.open:    # else it has ended by itself, and a person has to look
                self.start(service)
        elif (how := draw.choice(["kill", "stop", "pause"])) == "pause":
            pause_s = draw.choice([0.5, 3, 7])
            self.say(f"{service.folder.name} stands still for {pause_s} s")
            service.signal(signal.SIGSTOP)
            time.sleep(pause_s)
            service.signal(signal.SIGCONT)
        elif self.end(service, how, follows=False) == 77:
            self.open.append(service)

    def end_all(self, how):
        """What a message says is done for one process, while the others are stopped."""
        refused = [service for service in self.open
                   if self.end(service, how if service.running() else "itself", follows=False) == 77]
        if refused:
            self.follow(refused[0], refused[0].log().splitlines()[-1])

    def compare(self, everything=False):
        """All that was sent has arrived, or arrives now."""
        complete = False
        while not complete:
            self.choose_settings(self.how_now(), everything)
            for service in [self.owner] if self.owner else self.services:
                self.start(service)
            complete = self.await_all()
            held = [(service, message) for service in self.services for message in self.held(service)]
            self.end_all("stop")
            if held and not complete:
                self.follow(*held[-1])
        self.look()
        self.judge_so_far()
        self.counts["comparisons"] += 1

    # the steps in oncesink-availability(7), *Changing a job*

    def prepare_to_share(self):
        """From one process to several, 1 and 2: with transactions, until it copies, and stopped in order."""
        service = self.owner
        if service.settings["delivery.mode"] == "idempotent" or service.process.returncode != 0:
            self.run_until_it_copies({**ALONE, "delivery.mode": "transactional"})

    def run_until_it_copies(self, how):
        deadline = time.monotonic() + STEP_S_MAX
        while True:
            service = self.owner        # a message may have named another ledger
            self.choose_settings(how, everything=True)
            self.start(service)
            self.feed(10)
            copies = self.await_all()
            held = self.held(service)
            if self.end(service, "stop" if copies or held else "itself") == 0 and copies:
                return
            if held:
                self.follow(service, held[-1])
            if time.monotonic() > deadline:
                self.fail(f"it doesn't copy within {STEP_S_MAX} s: {service.log_tail()}")

    def one_takes_all(self, service):
        """From several processes back to one, 1 and 2: one of them runs until it has all partitions."""
        deadline = time.monotonic() + STEP_S_MAX
        self.choose_settings(SHARED, everything=True)
        self.start(service)
        while service.running():
            status = recover("status", service.file)
            ledgers = re.findall(r"^\S+\[\d+\] +(\S+)", status.text, re.M)
            uuid = re.search(r"uuid (\w+)", status.text)
            if uuid and len(ledgers) == sum(self.inputs.values()) and set(ledgers) == {uuid[1][:12]}:
                break
            if time.monotonic() > deadline:
                self.fail(f"one process alone doesn't get all partitions within {STEP_S_MAX} s: {status}")
            time.sleep(0.2)
        if self.end(service, "stop") != 77:
            self.owner = service

    def ways_out(self):
        return {"fix the name in input.topics": lambda service, message: None,     # the next start has other names
                "To return to a single process": lambda service, message: self.one_takes_all(service),
                "create it again with the same number of partitions": self.create_again,
                "use that ledger": self.use_that_ledger,
                "run it once alone with that ledger": self.finish_alone}

    def create_again(self, service, message):
        self.make({topic: partitions for topic, partitions in self.partitions_of_deleted.items() if f"'{topic}'[" in message})

    def named(self, message):
        """The process with the ledger that the message names."""
        named, = (service for service in filter(self.uuid, self.services)
                  if re.search(rf"ledger \(?{self.uuid(service)[:12]}", message))
        return named

    def use_that_ledger(self, service, message):
        self.owner = self.named(message)

    def finish_alone(self, service, message):
        """The command is for the process whose ledger the message names."""
        self.call(self.named(message), shlex.split(ADVICE.search(message)[0]))

    # what must be there

    def judge(self, record, sent):
        self.arrived("copy", sent.number, record)
        self.same(record, sent, "key", "value", "timestamp")
        if record["topic"] == self.error or record["topic"].endswith("_error"):
            if len(sent.value or b"") < LARGE:
                self.fault("a good record was set aside:", self.where(record, sent), record["headers"])
            return
        self.same(record, sent, "headers")
        self.in_order(record, sent)
        if not any(self.leads_to(way, record, sent) for way in self.ways[max(1, sent.start):]):
            self.fault("no settings since lead there:", self.where(record, sent))

    def leads_to(self, way, record, sent):
        """A job that makes its outputs lets them grow."""
        output, partitioner = way
        count = len(self.positions[record["topic"]])
        number = murmur2(sent.key) if partitioner == "key" and sent.key is not None else sent.partition
        return output.replace("{topic}", sent.topic) == record["topic"] and any(
            number % size == record["partition"] for size in (range(1, count + 1) if self.makes_outputs else [count]))


@pytest.fixture(scope="module")
def lives(request, topics):
    seed = new_seed()
    side_by_side = SideBySide(request, "test_copies_under_changing_settings", "number",
                              lambda number: run_lives(Copies, topics, f"copies-{number}", seed))
    yield side_by_side
    side_by_side.close()


@pytest.mark.parametrize("number", range(1, LIVES + 1))
def test_copies_under_changing_settings(lives, number):
    counts = lives.result(number)
    print(f"\n{number}: {dict(counts)}")
