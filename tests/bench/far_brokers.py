#!/usr/bin/env python3
"""Rate, memory and latency with a broker that is far away, beside the transactional loop of franz-go.

    tests/bench/far_brokers.py rate|latency [JOB …] [--delays MS …] [--partitions N …] [--set NAME=VALUE …]

mirror, transactional   a mirror, idempotent or transactional
sql                     SQL that passes every record
postgres                rows for a PostgreSQL nearby
franz                   franz/, with a transaction for each poll

A proxy holds the broker's answers to the job for the delay. With a delay of 0 there is none: on a busy machine, the
proxy alone takes milliseconds. Records are JSON of 400 bytes, with lz4.

rate      A backlog, timed from the job's start to its exit. The jobs take turns, after a warm-up. The CPU
          times of job, broker and proxy, and the idle time in the middle of the run, show what holds the rate.
latency   500 records a second, from the broker's append until a read_committed consumer has the copy, or PostgreSQL
          commits the row. That consumer has no delay. The first third of the records isn't counted.

Exit 1 when a figure that was measured misses its threshold.
"""

import argparse
import collections
import contextlib
import itertools
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator, Iterator
from typing import Any, NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from distance import Distance                           # noqa: E402
from figures import percentile, ratio_of_pairs          # noqa: E402
from kafka import Kafka, cache_dir, die_with_parent     # noqa: E402
from measured import ROOT, cpu_s, measure, status_kib   # noqa: E402
from peer import Peer                                   # noqa: E402
from postgres import Postgres                           # noqa: E402

JOBS = ["franz", "mirror", "transactional", "sql", "postgres"]
PASS_ALL = "INSERT INTO output (key, value, timestamp) SELECT key, value, timestamp FROM batch;"
ROW_LATENCY = "extract(epoch FROM pg_xact_commit_timestamp(xmin) - kafka_timestamp) * 1000"
RECORDS_PER_S = 500
MIRRORS = ("mirror", "transactional")
FRANZ_RATIOS = {2: 1.3, 20: 1.0}    # by the delay in ms
NEARBY_MIB_MAX = 64

Figures = dict[str, float]


class Case(NamedTuple):
    job: str
    partitions: int
    delay_ms: int

    def __str__(self) -> str:
        return f"{self.job}, {self.partitions} partitions, {self.delay_ms} ms"


def written_mib(pid: int) -> float:
    return int(re.findall(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text(), re.M)[0]) / 2**20


def idle_percent(samples: list[list[int]]) -> float:
    """Of one core, in the middle half of a run. A sample is the first line of /proc/stat."""
    ticks = [after - before for before, after in zip(samples[len(samples) // 4], samples[3 * len(samples) // 4])]
    return 100 * (os.cpu_count() or 1) * (ticks[3] + ticks[4]) / max(sum(ticks[:8]), 1)


class Bench:
    def __init__(self, asked: argparse.Namespace, kafka: Any, far: Any, topics: Any, database: Any) -> None:
        self.asked, self.kafka, self.far, self.topics, self.database = asked, kafka, far, topics, database
        self.names = (f"far{number}" for number in itertools.count())
        self.backlogs: dict[int, str] = {}
        self.build = asked.build

    def new_topic(self, partitions: int, timestamps: str = "CreateTime") -> str:
        name = next(self.names)
        self.topics("create_topics", topics={name: {"partitions": partitions, "configs": {"message.timestamp.type": timestamps}}})
        return name

    def feed(self, topic: str, partitions: int, count: int, rate: int = 0) -> None:
        self.topics("feed", topics={topic: list(range(partitions))}, count=count, rate=rate, size=400, style="json", codec="lz4")

    @contextlib.contextmanager
    def job(self, case: Case, source: str, count: int, *options: str) -> Generator[tuple[list[str], str, pathlib.Path]]:
        """Its command, its new output, and its folder."""
        self.far.round_trip_s = case.delay_ms / 1000
        bootstrap = self.kafka.proxied_bootstrap if case.delay_ms else self.kafka.bootstrap
        output = self.new_topic(case.partitions)
        self.database.run(f"CREATE TABLE {output} (id bigint, items text, kafka_timestamp timestamptz); CHECKPOINT")
        with tempfile.TemporaryDirectory(dir=self.asked.folder) as name:
            pathlib.Path(name, "all.sql").write_text(PASS_ALL)
            own = {"transactional": [f"output.topic={output}", "delivery.mode=transactional"],
                   "sql": [f"output.topic={output}", "pipeline.sql=all.sql"],
                   "postgres": [f"output.table={output}", f"output.database={self.database.address}"]}
            pathlib.Path(name, "job.conf").write_text("\n".join([
                f"job.name={output}", f"bootstrap.servers={bootstrap}", f"input.topics={source}",
                "batch.interval.ms=0", *own.get(case.job, [f"output.topic={output}"])]))
            command = [str(self.build.resolve() / "oncesinkd"), *(f"--set={each}" for each in self.asked.set), *options, "job.conf"]
            if case.job == "franz":
                command = [str(cache_dir() / "franz_loop"), bootstrap, source, output, str(count), "0"]
            yield command, output, pathlib.Path(name)
        self.database.run(f"DROP TABLE {output}")
        self.topics("delete_topics", topics=[output])

    def arrived(self, case: Case, output: str) -> int:
        if case.job == "postgres":
            return int(self.database.rows(f"SELECT count(*) FROM {output}")[0][0])
        if case.job in ("mirror", "sql"):   # no offset is a transaction's marker
            return sum(end["high"] for end in self.topics("ends", topics=[output])[output].values())
        found = self.topics("tally", name=output, topics=[output], isolation="read_committed", any=True)
        self.topics("tally", name=output, close=True)
        return int(found["records"])

    def rate(self, case: Case) -> Figures:
        count = self.asked.records
        if case.partitions not in self.backlogs:
            self.backlogs[case.partitions] = self.new_topic(case.partitions)
            self.feed(self.backlogs[case.partitions], case.partitions, count)
        with self.job(case, self.backlogs[case.partitions], count, "--until-end") as (command, output, folder):
            before_s, proxy_before_s = cpu_s(self.kafka.process.pid), time.process_time()
            samples: list[list[int]] = []
            run = measure(command, folder, lambda: samples.append([*map(int, pathlib.Path("/proc/stat").read_text().split()[1:9])]))
            broker_s, proxy_s = cpu_s(self.kafka.process.pid) - before_s, time.process_time() - proxy_before_s
            assert self.arrived(case, output) == count
        return {"k/s": count / run["wall_s"] / 1000, "MiB": run["peak_mib"], "% CPU": 100 * run["cpu_s"] / run["wall_s"],
                "% broker": 100 * broker_s / run["wall_s"], "% proxy": 100 * proxy_s / run["wall_s"],
                "% idle": idle_percent(samples)}

    def latency(self, case: Case) -> Figures:
        third = self.asked.seconds * RECORDS_PER_S // 3
        source = self.new_topic(case.partitions, "LogAppendTime")
        with (self.job(case, source, sys.maxsize) as (command, output, folder), (folder / "run.log").open("wb") as log,
              subprocess.Popen(command, cwd=folder, stderr=log, preexec_fn=die_with_parent) as job):
            try:
                reading = None if case.job == "postgres" else self.topics.begin("latencies", topics=[output], count=3 * third)
                began = time.monotonic()
                self.feed(source, case.partitions, 3 * third, RECORDS_PER_S)
                assert job.poll() is None, (folder / "run.log").read_text()
                took_s = time.monotonic() - began
                cost = {"MiB": (status_kib(job.pid, "VmHWM") or 0) / 1024, "% CPU": 100 * cpu_s(job.pid) / took_s,
                        "MiB/s written": written_mib(job.pid) / took_s}
                if reading:
                    found = reading.result()["ms"]
                else:
                    self.database.await_rows(f"SELECT count(*) FROM {output}", [(3 * third,)])
                    found = [ms for ms, in self.database.rows(f"SELECT {ROW_LATENCY} FROM {output} ORDER BY id")]
            finally:
                job.kill()
        self.topics("delete_topics", topics=[source])
        return {"median ms": statistics.median(found[third:]), "p99 ms": percentile(found[third:], 0.99), **cost}


def judge(asked: argparse.Namespace, runs: dict[Case, list[Figures]]) -> Iterator[tuple[str, bool]]:
    """Each threshold whose cases have run, and whether it is met."""
    def ratio(key: str, upper: Case, lower: Case, least: float) -> Iterator[tuple[str, bool]]:
        if upper in runs and lower in runs:
            found = ratio_of_pairs(*([run[key] for run in runs[case]] for case in (upper, lower)))
            yield (f"{key} of {upper} ÷ {lower}: {found['median']:.2f} ({found['least']:.2f} to {found['most']:.2f}), "
                   f"at least {least}", found["median"] >= least)

    if asked.what == "latency" and not asked.set:
        yield from ratio("median ms", Case("mirror", 3, 20), Case("mirror", 60, 20), 0.5)
    if asked.what == "rate" and not asked.set:
        for case in runs:
            franz, nearby = case._replace(job="franz"), case._replace(delay_ms=0)
            peak = max(run["MiB"] for run in runs[case])
            if case.job in MIRRORS and case.delay_ms in FRANZ_RATIOS and case.partitions >= 12 and franz in runs:
                yield from ratio("k/s", case, franz, FRANZ_RATIOS[case.delay_ms])
                most = statistics.median(run["MiB"] for run in runs[franz]) / 3
                yield f"MiB of {case}: {peak:.0f}, at most {most:.0f}", peak <= most
            if case.delay_ms == 20 and case.job in ("postgres", "sql"):
                yield from ratio("k/s", case, nearby, 0.7)
            if case.job != "franz" and case == nearby and case.partitions <= 3:
                yield f"MiB of {case}: {peak:.0f}, at most {NEARBY_MIB_MAX}", peak <= NEARBY_MIB_MAX


def line(case: Case, rounds: list[Figures]) -> str:
    return f"{case!s:36}" + "".join(f" {statistics.median(each[key] for each in rounds):8.1f} {key}" for key in rounds[0])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("what", choices=["rate", "latency"])
    parser.add_argument("jobs", nargs="*", choices=[*JOBS, []], default=[])
    parser.add_argument("--delays", nargs="+", type=int, default=[0, 2, 20])
    parser.add_argument("--partitions", nargs="+", type=int, default=[3, 12, 60])
    parser.add_argument("--set", nargs="+", default=[])
    parser.add_argument("--records", type=int, default=3_000_000, help="of a backlog")
    parser.add_argument("--seconds", type=int, default=9, help="of a run for the latency")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--folder", default="/var/tmp", help="for the ledgers")
    asked = parser.parse_args()
    cases = [Case(job, partitions, delay_ms) for partitions in asked.partitions for delay_ms in asked.delays
             for job in asked.jobs or JOBS]
    runs = collections.defaultdict(list)
    with (Kafka(memory="1g", proxied=True) as kafka, Distance(kafka.proxied_port, 0, kafka.proxy_port) as far,
          Postgres(track_commit_timestamp="on") as server, contextlib.closing(Peer().start()) as peer):
        run = getattr(Bench(asked, kafka, far, peer.at(kafka.bootstrap), server.create("shop")), asked.what)
        for job in "mirror", "transactional", "sql":    # the broker's code gets compiled
            run(Case(job, max(asked.partitions), 0))
        for case in cases * asked.rounds:
            runs[case].append(run(case))
            print(line(case, runs[case][-1:]), file=sys.stderr)
    for case, rounds in runs.items():
        print(line(case, rounds))
    verdicts = list(judge(asked, runs))
    for text, is_met in verdicts:
        print(f"{text}: {'met' if is_met else 'MISSED'}")
    return int(not all(is_met for _, is_met in verdicts))


if __name__ == "__main__":
    sys.exit(main())
