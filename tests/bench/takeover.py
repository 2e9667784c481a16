#!/usr/bin/env python3
"""How long readers wait when one of two processes that share a job is killed, beside Kafka Streams.

    tests/bench/takeover.py [product|streams|streams-6s …] [--kills N]

product      group.share = true, as it comes (a session of 6 s)
streams      the same relay in Kafka Streams with exactly_once_v2, as it comes
streams-6s   with session.timeout.ms = 6000, heartbeat.interval.ms = 1000

600 records a second over 6 partitions. A kill comes at a random moment. Its time ends when a reader of committed
records has seen a new record in each output partition. The dead process starts again after that. Needs
`tools/setup bench`.
"""

import argparse
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from kafka import Kafka, classpath, die_with_parent    # noqa: E402
from peer import Peer, compiled                         # noqa: E402
from service import program                             # noqa: E402

PARTITIONS, RATE = 6, 600
SETTLED_S = 8           # so long all partitions must have had records without a gap of a second, before a kill
LATE_S = 1              # so long after a kill, what the dead process had committed may still arrive
WAIT_S_MAX = 180
SHORT = {"consumer.session.timeout.ms": 6000, "consumer.heartbeat.interval.ms": 1000}
SOURCES = pathlib.Path(__file__).resolve().parent / "streams"


def product(kafka, folder, name, number):
    file = folder / f"{name}-{number}.conf"
    file.write_text(f"job.name = {name}\nbootstrap.servers = {kafka.bootstrap}\nledger.path = {folder}/{name}-{number}.db\n"
                    f"input.topics = {name}-in\noutput.topic = {name}-out\nbatch.interval.ms = 100\n"
                    "delivery.mode = transactional\ngroup.share = true\n")
    return [str(program()), str(file)]


def streams(settings, main_class="StreamsRelay"):
    def command(kafka, folder, name, number):
        file = folder / f"{name}-{number}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in {
            "application.id": name, "bootstrap.servers": kafka.bootstrap, "state.dir": folder / f"{name}-{number}",
            "processing.guarantee": "exactly_once_v2", **settings}.items()))
        jars = classpath("kafka-streams", "bench")
        return ["java", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
                os.pathsep.join([str(compiled(SOURCES, jars)), jars]), main_class, str(file), f"{name}-in",
                f"{name}-out"]
    return command


WHO = {"product": product, "streams": streams({}), "streams-6s": streams(SHORT)}


class Readers:
    """When a reader of committed records last saw something in each partition."""

    def __init__(self, topics, name):
        self.topics, self.name = topics, name
        self.watching = topics.begin("watch", name=name, topics=[f"{name}-out"])
        self.seen = {partition: [] for partition in range(PARTITIONS)}

    def look(self):
        for place, arrivals in self.topics("arrivals", name=self.name).items():
            self.seen[int(place.split("/")[1])].extend(at for at, _ in arrivals)

    def await_steady(self):
        """All partitions have had records without a gap of a second."""
        deadline = time.monotonic() + WAIT_S_MAX
        while True:
            time.sleep(0.2)
            self.look()
            now = time.monotonic()
            moments = [[now - SETTLED_S, *(at for at in seen if at > now - SETTLED_S), now] for seen in self.seen.values()]
            if max(later - at for each in moments for at, later in zip(each, each[1:])) < 1:
                return
            assert now < deadline, "it doesn't get steady"

    def wait_after(self, moment):
        """Seconds until each partition has had a record of later than that."""
        while True:
            self.look()
            first = [next((at for at in seen if at > moment), None) for seen in self.seen.values()]
            if None not in first:
                return max(first) - moment
            assert time.monotonic() < moment + WAIT_S_MAX, f"nothing new: {first}"
            time.sleep(0.05)


def measure(kafka, topics, folder, name, command, kills, draw, style="mixed"):
    """Process 0 works before process 1 starts, and they are killed by turns. So a standby is never the victim."""
    topics("create_topics", topics={f"{name}-{end}": {"partitions": PARTITIONS} for end in ("in", "out")})
    readers = Readers(topics, name)
    feeding = topics.begin("feed", topics={f"{name}-in": list(range(PARTITIONS))}, count=10**9, rate=RATE, home=PARTITIONS,
                           style=style)
    log = (folder / f"{name}.log").open("wb")

    def start(number):
        return subprocess.Popen(command(kafka, folder, name, number), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                preexec_fn=die_with_parent)
    running = [start(0)]
    times = []
    try:
        readers.wait_after(time.monotonic())
        running.append(start(1))
        for kill in range(kills):
            readers.await_steady()
            time.sleep(draw.uniform(0, 1))
            victim = kill % 2
            running[victim].send_signal(signal.SIGKILL)
            killed = time.monotonic()
            running[victim].wait()
            times.append(readers.wait_after(killed + LATE_S) + LATE_S)
            print(f"{name}: {times[-1]:.1f} s", flush=True)
            running[victim] = start(victim)
    finally:
        for process in running:
            process.kill()
            process.wait()
        feeding.stop()
        readers.watching.stop()
    return times


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("who", nargs="*", choices=[*WHO, []], default=[])
    parser.add_argument("--kills", type=int, default=10)
    asked = parser.parse_args()
    peer = Peer().start()
    found = {}
    with Kafka() as kafka, tempfile.TemporaryDirectory() as folder:
        topics = peer.at(kafka.bootstrap)
        for name in asked.who or WHO:
            found[name] = measure(kafka, topics, pathlib.Path(folder), name, WHO[name], asked.kills, random.Random(1))
    peer.close()
    for name, times in found.items():
        print(f"{name:11} median {statistics.median(times):5.1f} s, {min(times):.1f} to {max(times):.1f}")


if __name__ == "__main__":
    main()
