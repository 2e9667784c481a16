#!/usr/bin/env python3
"""Copying a topic from one Kafka cluster to another, beside MirrorMaker 2.

    tests/bench/mirror.py [product|mm2|mm2-tuned|mm2-once|mm2-once-tuned …] [--rounds N] [--records N] [--json FILE]

product         as it comes: exactly once
mm2             MirrorMaker 2 as it comes: at least once, offsets stored once a minute
mm2-tuned       with three tasks, larger requests, offsets stored once a second
mm2-once        as it comes, with exactly.once.source.support: a transaction for each poll
mm2-once-tuned  both, with a transaction a second

Each run starts a process that copies into a topic that isn't there yet. What a reader of committed records sees counts.

First, each is killed once with SIGKILL when it has copied half of a smaller topic, and started again at once. That copy
is compared with its input, record by record. Meanwhile the brokers compile their code. Then come the rounds, by turns,
of which the table has medians. Speed and CPU are those from the first record to the last one, or to the end of
COPY_S_MAX. Needs `tools/setup bench`.
"""

import argparse
import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from kafka import Kafka, classpath, die_with_parent     # noqa: E402
from known_settings import CONSUMER, PRODUCER, assert_known     # noqa: E402
from measured import cpu_s, status_kib                  # noqa: E402
from peer import Peer                                   # noqa: E402
from service import program                             # noqa: E402

PARTITIONS = 3
KILL_SHARE = 5          # the topic for the kills is smaller by this factor
LOOK_S = 0.05
QUIET_S = 3             # so long nothing has come when a copy is whole
ARRIVES_S = 0.2         # so long a dead process' records may still arrive
COPY_S_MAX = 20
RUN_S_MAX = 150         # of one process

# What bin/connect-mirror-maker.sh gives the JVM.
JVM = ["-Xms256m", "-Xmx2g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
       "-XX:+ExplicitGCInvokesConcurrent"]

# FROM and TO stand for the clusters' names.
ONE_BROKER = {name: 1 for name in (
    "replication.factor", "checkpoints.topic.replication.factor", "heartbeats.topic.replication.factor",
    "offset-syncs.topic.replication.factor", "offset.storage.replication.factor", "status.storage.replication.factor",
    "config.storage.replication.factor")}
TUNED = {
    "tasks.max": PARTITIONS,
    "FROM.consumer.max.poll.records": 10_000,
    "FROM.consumer.max.partition.fetch.bytes": 4_194_304,
    "TO.producer.batch.size": 262_144,
    "TO.producer.buffer.memory": 67_108_864,
    "TO.offset.flush.interval.ms": 1000,
    "TO.scheduled.rebalance.max.delay.ms": 0,       # else tasks may wait 5 minutes for a worker that is gone
    "FROM->TO.offset.lag.max": 10_000,
    "TO->FROM.emit.heartbeats.enabled": "false",    # else it starts a worker for that direction, too
    "plugin.discovery": "service_load", "TO.plugin.discovery": "service_load",
}
ONCE = {    # as Kafka's documentation has it
    "TO.exactly.once.source.support": "enabled",
    "dedicated.mode.enable.internal.rest": "true",
    "listeners": "http://127.0.0.1:0",
    "FROM.consumer.isolation.level": "read_committed",
}
ONCE_TUNED = {
    "FROM->TO.transaction.boundary": "interval",
    "FROM->TO.transaction.boundary.interval.ms": 1000,
    "TO.producer.transaction.timeout.ms": 10_000,   # after a kill it waits until this is over
}
READERS = {"org.apache.kafka.connect.mirror.MirrorSourceConfig": "(FROM->TO.)?",
           "org.apache.kafka.connect.mirror.MirrorCheckpointConfig": "",
           "org.apache.kafka.connect.mirror.MirrorHeartbeatConfig": "(TO->FROM.)?",
           "org.apache.kafka.connect.runtime.SourceConnectorConfig": "(FROM->TO.)?",
           "org.apache.kafka.connect.runtime.distributed.DistributedConfig": "(TO.)?",
           "org.apache.kafka.connect.mirror.MirrorMakerConfig": "",
           "org.apache.kafka.connect.runtime.rest.RestServerConfig": "",
           CONSUMER: "FROM.consumer.", PRODUCER: "TO.producer."}


def product(clusters, folder, name, topic):
    source, target = clusters
    file = folder / f"{name}.conf"
    file.write_text(f"job.name = {name}\nledger.path = {folder}/{name}.db\n"
                    f"bootstrap.servers = {source.bootstrap}\noutput.bootstrap.servers = {target.bootstrap}\n"
                    f"input.topics = {topic}\noutput.topic = {name}.{{topic}}\noutput.create.topics = true\n")
    return [program(), str(file)]


def mirror_maker(*settings):
    """The source cluster's name is the run's, so each run has its own output and its own internal topics."""
    def command(clusters, folder, name, topic):
        source, target = clusters
        file = folder / f"{name}.properties"
        lines = {"clusters": "FROM, TO", "FROM.bootstrap.servers": source.bootstrap,
                 "TO.bootstrap.servers": target.bootstrap, "FROM->TO.enabled": "true", "FROM->TO.topics": topic,
                 **ONE_BROKER}
        for each in settings:
            lines.update(each)
        text = "".join(f"{key} = {value}\n" for key, value in lines.items())
        file.write_text(text.replace("FROM", name).replace("TO", f"{name}-copy"))
        return ["java", *JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp", classpath("connect-mirror", "bench"), "org.apache.kafka.connect.mirror.MirrorMaker", str(file)]
    return command


WHO = {"product": product, "mm2": mirror_maker(), "mm2-tuned": mirror_maker(TUNED), "mm2-once": mirror_maker(ONCE),
       "mm2-once-tuned": mirror_maker(TUNED, ONCE, ONCE_TUNED)}


class TooLate(Exception):
    pass


class Copy:
    """One copy of a topic, by one process after another."""

    def __init__(self, topics, folder, name, command, topic, records):
        self.source, self.target = topics
        self.folder, self.command, self.topic, self.records = folder, command, topic, records
        self.log = folder / f"{name}.log"
        self.output = f"{name}.{topic}"

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        with self.log.open("ab") as log:
            self.began = time.monotonic()
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.folder, preexec_fn=die_with_parent)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def look(self):
        """Seconds since the start, and how far a reader of committed records gets. (Transactions' marks count, too.)"""
        asked = self.target.begin("ends", topics=[self.output])     # answered once the topic is there
        while not asked.done():
            self.check()
            time.sleep(LOOK_S / 10)
        self.check()
        return time.monotonic() - self.began, sum(end["stable"] for end in asked.result()[self.output].values())

    def check(self):
        if self.process.poll() not in (None, -signal.SIGKILL):
            raise RuntimeError(f"{self.output}: exit {self.process.returncode}\n{self.said()}")
        if time.monotonic() > self.began + RUN_S_MAX:
            raise TooLate(f"{self.output}: not done after {RUN_S_MAX} s\n{self.said()}")

    def said(self):
        return self.log.read_text(errors="replace")[-4000:]

    def await_more(self, than):
        """(seconds since the start, end, CPU seconds)"""
        while True:
            at_s, end = self.look()
            if end > than:
                return at_s, end, cpu_s(self.process.pid)
            time.sleep(LOOK_S)

    def await_end(self, copy_s_max=RUN_S_MAX):
        """Until nothing comes any more, or for so long. Returns when something came first, and when last, each as
        await_more() does."""
        first = last = self.await_more(0)
        while last[0] < first[0] + copy_s_max:
            at_s, end = self.look()
            if end > last[1]:
                last = at_s, end, cpu_s(self.process.pid)
            elif end >= self.records and at_s > last[0] + QUIET_S:
                break
            time.sleep(LOOK_S)
        return first, last


def speed(copy):
    (first_s, first, first_cpu), (last_s, last, last_cpu) = copy.await_end(COPY_S_MAX)
    assert last > first, "too few records to see a speed"
    return {"records_per_s": (last - first) / (last_s - first_s),
            "cpu_us": 1e6 * (last_cpu - first_cpu) / (last - first),
            "peak_mib": status_kib(copy.process.pid, "VmHWM") / 1024, "first_s": first_s}


def kill(copy):
    copy.await_more(copy.records // 2)
    copy.kill()
    time.sleep(ARRIVES_S)
    _, before = copy.look()
    copy.start()
    back_s, *_ = copy.await_more(before)
    copy.await_end()
    copy.kill()
    # Only the product's records say where they come from.
    provenance = "headers" if copy.command[0] == program() else "none"
    found = copy.source("check", routes={copy.topic: copy.output}, outputs_at=copy.target.bootstrap,
                        provenance=provenance, isolation_out="read_committed")
    return {"back_s": back_s, "doubled": found["doubled"], "lost": found["missing"]}


COLUMNS = {"records_per_s": ("records/s", "{:,.0f}"), "cpu_us": ("CPU, µs a record", "{:.2f}"),
           "peak_mib": ("peak, MiB", "{:,.0f}"), "first_s": ("first record after, s", "{:.1f}"),
           "back_s": ("after a kill, s", "{:.1f}"), "doubled": ("doubled", "{:,}"), "lost": ("lost", "{:,}")}


def table(found):
    """Medians of what each one's runs have in common."""
    rows = [["", *(words for words, _ in COLUMNS.values())]]
    for who, runs in found.items():
        values = {key: [run[key] for run in runs if key in run] for key in COLUMNS}
        rows.append([who, *(form.format(statistics.median_low(values[key])) if values[key] else "-"
                            for key, (_, form) in COLUMNS.items())])
    widths = [max(map(len, column)) for column in zip(*rows)]
    return "\n".join("  ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]) for row in rows)


def measure(clusters, topics, folder, asked):
    """{WHO: [figures of a run]}"""
    inputs = {"speed": asked.records, "kill": asked.records // KILL_SHARE}
    for topic, records in inputs.items():
        topics[0]("create_topics", topics={topic: {"partitions": PARTITIONS}})
        topics[0]("feed", topics={topic: list(range(PARTITIONS))}, count=records, size=asked.size, style="plain")
    found = {who: [] for who in asked.who or WHO}
    for turn, run in enumerate([kill] + asked.rounds * [speed]):
        for who in found:
            name, topic = f"{who}-{turn}", run.__name__
            command = WHO[who](clusters, folder, name, topic)
            with Copy(topics, folder, name, command, topic, inputs[topic]) as copy:
                try:
                    found[who].append(run(copy))
                except TooLate as trouble:      # the others go on
                    print(trouble, file=sys.stderr, flush=True)
                    continue
            topics[1]("delete_topics", topics=[copy.output])
            print(f"{name}:", ", ".join(f"{key} {value:,.6g}" for key, value in found[who][-1].items()), flush=True)
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("who", nargs="*", choices=[*WHO, []], default=[])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--records", type=int, default=3_000_000)
    parser.add_argument("--size", type=int, default=100)
    parser.add_argument("--json", type=pathlib.Path)
    asked = parser.parse_args()
    if asked.who != ["product"]:
        assert_known({**ONE_BROKER, **TUNED, **ONCE, **ONCE_TUNED}, classpath("connect-mirror", "bench"), READERS)
    peer = Peer().start()
    with (Kafka() as source, Kafka(cluster_id="QmVybGluQmVybGluQmVybA") as target,
          tempfile.TemporaryDirectory() as folder):
        topics = peer.at(source.bootstrap), peer.at(target.bootstrap)
        found = measure((source, target), topics, pathlib.Path(folder), asked)
    peer.close()
    print(f"\n{asked.records:,} records of {asked.size} B, {asked.rounds} rounds\n{table(found)}")
    if asked.json:
        whole = {"records": asked.records, "size": asked.size, "runs": found}
        asked.json.write_text(json.dumps(whole, indent=1) + "\n")


if __name__ == "__main__":
    main()
