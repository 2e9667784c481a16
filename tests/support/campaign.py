"""What the random campaigns share: crash/test_random_sql.py and crash/test_random_modes.py.
crash/test_random_debezium.py takes only the seed, the minutes and the folder.

A campaign is a series of *lives*. A life is a job with topics of its own, from its first start until all that was sent
is compared with all that is there. Everything in it is drawn from its seed, which is in the name of its folder:

    class Copies(Life):
        def judge(self, record, sent): ...      # one record that lies in an output
        def episode(self): ...                  # from one start to the next end

    run_lives(Copies, topics, "copies", seed, minutes)

The folder has the story (what was done, and when), the settings, logs and ledgers, and what was sent and found. It
stays when the life has failed.
"""

import base64
import collections
import random
import re
import shlex
import shutil
import sqlite3
import subprocess
import time

from full import FULL, campaign_s
from kafka import java
from recover import recover
from service import BUILD, EXIT_S_MAX, SLOWNESS, program

FOLDER = BUILD.parent / "campaigns"
SHORT_S = 25                    # a life in CI, without its end
LONG_S = 120
STILL_S_MAX = 100 * SLOWNESS
HELD_S = 8 * SLOWNESS           # without a record, until somebody looks whether a topic is paused
WORK_S_MAX = 45 * SLOWNESS      # a missing topic is waited for for 30 s
REFUSALS_MAX = 8                # one after the other, without a record that arrives
SHOWN_MAX = 12
TOOLS = {"kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
         "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand"}
ADVICE = re.compile(r"(oncesink-recover|oncesinkd|kafka-topics\.sh|kafka-configs\.sh) [^;()]+?(?=\. |[;()]|$)")

Sent = collections.namedtuple("Sent", "number topic partition offset key value headers timestamp start")


def text(data):
    return None if data is None else base64.b64encode(data).decode()


def data(word):
    return None if word is None else base64.b64decode(word)


class Life:
    def __init__(self, topics, name, seed):
        self.topics, self.seed = topics, seed
        self.name = f"{name}-{seed}"
        self.random = random.Random(f"{name} {seed}")
        self.folder = FOLDER / self.name
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        self.story = (self.folder / "story.txt").open("w", buffering=1)
        self.began = time.monotonic()
        self.counts = collections.Counter()
        self.services = []
        self.open = []                  # of them, those that were started and not ended yet
        self.inputs = {}                # topic: partitions
        self.reading = set()            # of these, those that the job reads now
        self.sent = {}                  # number: Sent
        self.awaited = {}               # (role, number): input topic
        self.found = {}                 # (role, number): where
        self.latest = {}                # (output partition, input partition): the last number
        self.positions = {}             # topic: {partition: next offset}
        self.committed = False          # a transaction may have been aborted
        self.faults = []
        self.refusals = 0               # since a record has arrived
        self.partitions_of_deleted = {}

    def say(self, *words):
        print(f"{time.strftime('%H:%M:%S')} {time.monotonic() - self.began:6.1f}", *words, file=self.story)

    # the inputs

    def make(self, topics, **configs):
        """{topic: partitions}"""
        self.say(f"made: {topics} {configs or ''}")
        self.topics("create_topics", topics={topic: {"partitions": partitions, "configs": configs}
                                             for topic, partitions in topics.items()})

    def make_inputs(self, topics):
        self.make(topics)
        self.inputs |= topics
        self.counts["inputs made"] += len(topics)

    def add_partitions(self, topic):
        self.inputs[topic] += self.random.randint(1, 2)
        self.say(f"{topic} gets {self.inputs[topic]} partitions")
        self.topics("add_partitions", topic=topic, count=self.inputs[topic])
        self.counts["partitions added"] += 1

    def delete_input(self, topic):
        """One of which everything has arrived."""
        self.say(f"{topic} is deleted")
        self.topics("delete_topics", topics=[topic])
        self.partitions_of_deleted[topic] = self.inputs.pop(topic)
        self.counts["inputs deleted"] += 1

    def drained(self):
        """Inputs of which everything has arrived."""
        return sorted(set(self.inputs) - set(self.awaited.values()))

    def send(self, records):
        """[(topic, partition, key, value, headers)]; each gets a number, by which it is known everywhere."""
        wanted = []
        for topic, partition, key, value, headers in records:
            number = len(self.sent)
            self.sent[number] = Sent(number, topic, partition, None, key, value,
                                     [["n", b"%d" % number], *headers], 1_700_000_000_000 + number,
                                     self.counts["starts"])
            wanted.append({"topic": topic, "partition": partition, "key": text(key), "value": text(value),
                           "headers": [[name, text(each)] for name, each in self.sent[number].headers],
                           "timestamp": self.sent[number].timestamp})
        offsets = self.topics("produce", records=wanted)["offsets"]
        for number, offset in zip(range(len(self.sent) - len(offsets), len(self.sent)), offsets):
            self.sent[number] = self.sent[number]._replace(offset=offset)
        self.say(f"sent {len(records)} to {dict(collections.Counter(record[0] for record in records))}")
        return range(len(self.sent) - len(records), len(self.sent))

    # what is there

    def fault(self, *words):
        self.say("FAULT", *words)
        self.faults.append(" ".join(map(str, words)))

    def fail(self, *words):
        self.fault(*words)
        self.judge_so_far()

    def outputs(self):
        """Those of the job's topics that are no inputs."""
        return [topic for topic in self.topics("list_topics")["topics"]
                if topic.startswith(self.name) and topic not in self.inputs]

    def look(self):
        """Judges what is new in the outputs. Returns how much that was."""
        end = "stable" if self.committed else "high"
        ends = {topic: {partition: each[end] for partition, each in partitions.items()}
                for topic, partitions in self.topics("ends", topics=self.outputs()).items()}
        found = self.topics("fetch", to=ends, isolation="read_committed" if self.committed else "read_uncommitted",
                            **{"from": self.positions})["records"]
        self.positions = {topic: {partition: max(offset, self.positions.get(topic, {}).get(partition, 0))
                                  for partition, offset in partitions.items()} for topic, partitions in ends.items()}
        for record in found:
            record["key"], record["value"] = data(record["key"]), data(record["value"])
            record["headers"] = [[name, data(each)] for name, each in record["headers"]]
            record["place"] = f"{record['topic']}[{record['partition']}]@{record['offset']}"
            self.take(record)
        if found:
            self.refusals = 0
        return len(found)

    def take(self, record):
        """The number is in a header, which SQL may leave out, or in the value."""
        headers = dict(map(tuple, record["headers"]))
        number = headers.get("n") or (re.findall(rb'"n":(\d+)', record["value"] or b"") or [b"-1"])[0]
        sent = self.sent.get(int(number))
        if sent is None:
            self.fault("a record that nobody has sent:", record)
        else:
            self.judge(record, sent)

    def arrived(self, role, number, record):
        """Each record once in each role that it has."""
        if (role, number) in self.found:
            self.fault(f"doubled: {role} {number} at {record['place']} and {self.found[role, number]}:",
                       self.where(record, self.sent.get(number)))
        self.found[role, number] = record["place"]
        self.awaited.pop((role, number), None)

    def in_order(self, record, sent):
        way = record["topic"], record["partition"], sent.topic, sent.partition
        if self.latest.get(way, -1) > sent.number:
            self.fault(f"out of order: {sent.number} behind {self.latest[way]}:", self.where(record, sent))
        self.latest[way] = max(self.latest.get(way, -1), sent.number)

    def same(self, record, sent, *parts):
        """Unchanged, but for the header that the job adds."""
        for part in parts:
            is_, was = record[part], getattr(sent, part)
            if part == "headers":
                is_ = [each for each in is_ if each[0] != "oncesink"]
            if is_ != was:
                self.fault(f"changed: the {part} of {self.where(record, sent)} was {was}, is {is_}")

    @staticmethod
    def where(record, sent):
        provenance = dict(map(tuple, record["headers"])).get("oncesink")
        return f"{sent and (sent.topic, sent.partition, sent.offset)} is at {record['place']} by {provenance}"

    def missing(self):
        return [each for each, topic in self.awaited.items() if topic in self.reading]

    def await_all(self):
        """Until everything is there that was sent to the topics that are read. False: no process runs any more, or a
        topic is paused until a person does something."""
        moved = time.monotonic()
        while True:
            moved = time.monotonic() if self.look() else moved
            if not self.missing():
                return True
            if not any(service.running() for service in self.services):
                return self.look() > 0 and not self.missing()
            if time.monotonic() > moved + HELD_S and any(self.held(service) for service in self.services):
                return False
            if time.monotonic() > moved + STILL_S_MAX:
                self.fail(f"nothing more comes for {STILL_S_MAX} s, and {len(self.missing())} are missing")
            time.sleep(0.1)

    def judge_so_far(self):
        """Ends the life when something is wrong."""
        if not self.faults:
            return
        missing = [(each, self.sent[each[1]][1:4] if each[1] in self.sent else "") for each in self.missing()]
        with (self.folder / "sent.txt").open("w") as file:
            file.writelines(f"{each}\n" for each in self.sent.values())
        with (self.folder / "found.txt").open("w") as file:
            file.writelines(f"{each} {place}\n" for each, place in self.found.items())
        raise AssertionError("\n".join([
            f"{len(self.faults)} faults, {len(missing)} missing; the folder is {self.folder}", *self.faults[:SHOWN_MAX],
            *(f"missing: {each}" for each in missing[:SHOWN_MAX])]))

    # the processes

    def start(self, service, *arguments, **how):
        words = {name: value for name, value in how.items() if value}
        self.counts["starts"] += 1
        self.say(f"start {self.counts['starts']} of {service.folder.name} {' '.join(arguments)} {words or ''}",
                 {name: value for name, value in service.settings.items() if name not in (
                     "job.name", "ledger.path", "bootstrap.servers")})
        self.committed |= service.settings["delivery.mode"] == "transactional"
        service.start(*arguments, ready=False, **how)
        self.open = [*(each for each in self.open if each is not service), service]

    def held(self, service):
        """What the job has said of paused topics, of which records are missing."""
        missing = {self.awaited[each] for each in self.missing()}
        return [line for line, topic in re.findall(r"^(.* input '(\S+)' is paused, and the others go on; .*)$",
                                                   service.log(), re.MULTILINE) if topic in missing]

    def await_work(self, words=" ready"):
        """Until a process says so, or ends."""
        deadline = time.monotonic() + WORK_S_MAX
        while any(service.running() and words not in service.log() for service in self.services):
            if time.monotonic() > deadline:
                self.say(f"no '{words}' within {WORK_S_MAX} s")
                break
            time.sleep(0.05)

    def end(self, service, how, follows=True):
        """Returns the exit code. When a person has to decide (77), that is done, unless it isn't to be followed."""
        ends = {"kill": service.process.kill, "stop": service.terminate, "itself": lambda: None}
        running = service.running()
        ends[how]()
        code = service.wait(EXIT_S_MAX + 40 * SLOWNESS)     # topics are waited for, and SQL takes its time
        self.say(f"{how} {service.folder.name}: exit {code}")
        self.counts["kills" if code == -9 else "stops" if running and code != 77 else "ends"] += 1
        self.open = [each for each in self.open if each is not service]
        if code == 77:
            if follows:
                self.follow(service, service.log().splitlines()[-1])
            return code
        if code not in (-9, -15, 0, 75):
            self.fault(f"exit {code}: {service.log_tail(1500)}")
        self.judge_so_far()
        return code

    def follow(self, service, message):
        """Does literally what it says."""
        self.say("refused:", message)
        self.refusals += 1
        if self.refusals > REFUSALS_MAX:
            self.fail("a refusal whose way out leads nowhere:", message)
        for reason, way in self.ways_out().items():
            if reason in message:
                self.counts[f"refused: {reason}"] += 1
                way(service, message)
                return
        advice = ADVICE.search(message)
        if not advice:
            self.fail("a refusal without a way out:", message)
        words = shlex.split(advice[0])
        self.counts[f"refused: {' '.join(words[:2])}"] += 1
        self.call(service, words)

    def ways_out(self):
        """{words of a message: what a person does who reads them}, where the message has no command."""
        return {}

    def call(self, service, words):
        """A command as a message prints it. What oncesink-recover would do is shown first."""
        if words[0] == "oncesinkd":
            self.start(service, *words[1:-1])
            self.end(service, "itself")
            return
        command = java("128m", TOOLS[words[0]]) if words[0] in TOOLS else [program(words[0])]
        calls = [words[1:]]
        if words[0] == "oncesink-recover":
            words = [word for word in words if word != "--yes"]
            calls = [words[1:], [*words[1:], "--yes"]]
        for arguments in calls:
            done = subprocess.run([*command, *arguments], capture_output=True, text=True, cwd=service.folder,
                                  timeout=120 * SLOWNESS)
            self.say(f"{' '.join([words[0], *arguments])}: exit {done.returncode}\n{done.stdout}{done.stderr}")
            if done.returncode not in (0, 75):
                self.fail(f"{' '.join([words[0], *arguments])}: exit {done.returncode}: {done.stdout}{done.stderr}")

    def verify(self):
        """Each ledger is sound, and has noticed nothing that is there twice."""
        for service in filter(self.uuid, self.services):
            answer = recover("verify", service.ledger)
            doubled = [row["text"] for row in service.rows("SELECT text FROM events WHERE kind = 'double'")]
            if answer.code != 0 or doubled:
                self.fault(f"{service.folder.name}: {answer} {doubled}")
        self.judge_so_far()

    @staticmethod
    def uuid(service):
        """Of its ledger; None if it was killed before there was one."""
        try:
            return service.one("SELECT uuid FROM oncesink_ledger")["uuid"]
        except sqlite3.OperationalError:
            return None

    def close(self, keep):
        for service in self.services:
            service.close()
        self.story.close()
        if not keep:
            topics = [topic for topic in self.topics("list_topics")["topics"] if topic.startswith(self.name)]
            self.topics("delete_topics", topics=topics)
            shutil.rmtree(self.folder)


def run_lives(life_class, topics, name, seed):
    """One short life, or long ones until the minutes are over. Each prints the seed that draws it again. Returns all
    their counts."""
    counts, until = collections.Counter(), time.monotonic() + campaign_s()
    while True:
        print(f"{name}: ONCESINK_SEED={seed}", flush=True)
        life, trouble = life_class(topics, name, seed), None
        try:
            life.run(LONG_S if FULL else SHORT_S)
            life.verify()
        except BaseException as what:
            trouble = what
            life.say("ended by", repr(what))
            raise
        finally:
            counts.update(life.counts, lives=1, records=len(life.sent))
            life.close(keep=trouble is not None)
            print(f"{name} {seed}: {'FAILED, ' if trouble else ''}{dict(life.counts)}", flush=True)
        if not FULL or time.monotonic() > until:
            return counts
        seed += 1
