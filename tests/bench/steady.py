#!/usr/bin/env python3
"""What a job costs while it keeps up: CPU, requests and latency, beside franz-go, Kafka Streams and an older build.

    tests/bench/steady.py [JOB …] [--rates N …] [--before BUILD] [--interval MS] [--delay MS] [--backlog]

The jobs are those of far_brokers.py, and:

sqlite    rows for a table of the ledger
shared    a mirror with group.share, and one member
streams   Kafka Streams' mirror with exactly_once_v2 and its defaults

Records are JSON of 400 bytes, in 12 partitions. A proxy counts the job's requests. It also slows them down, which saves a
job that fetches all the time some CPU time: compare that with --direct. The job first gets records until
it has caught up. Then CPU time, requests and latency count for --seconds. Latency is as in far_brokers.py; a table of
the ledger has none. With --before, each of our jobs also runs with that build, by turns.

A new broker compiles its code for minutes, and takes the processors from the job meanwhile. With an interval of 0,
that decides the latency: use --warm-up 180.

A rate of 0 is an idle job. With --set backpressure.enabled=true, the figures include the rate that back-pressure allows.
--backlog runs far_brokers.py's `rate` instead, with --until-end. These three count as worse than before if the whole
95 % interval of their ratio says so.

Exit 1 when a figure that was measured misses its threshold.
"""

import argparse
import collections
import contextlib
import itertools
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import time
import types
from collections.abc import Iterable, Iterator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

import far_brokers                                  # noqa: E402
from distance import Distance                       # noqa: E402
from far_brokers import ROW_LATENCY, Figures        # noqa: E402
from figures import percentile, ratio_of_pairs      # noqa: E402
from kafka import Kafka, die_with_parent            # noqa: E402
from measured import ROOT, status_kib               # noqa: E402
from peer import Peer                               # noqa: E402
from postgres import Postgres                       # noqa: E402
from streams import streams_command                 # noqa: E402

PEERS = ["franz", "streams"]
JOBS = ["mirror", "transactional", "shared", "sql", "sqlite", "postgres", *PEERS]
PARTITIONS = 12
WARM_UP_S = collections.defaultdict(lambda: 4, franz=6, shared=6, streams=20)
LENGTH_BYTES = 4
BACKPRESSURE = "backpressure.enabled=true"


class Case(NamedTuple):
    job: str
    rate: int
    is_before: bool = False

    def __str__(self) -> str:
        return self.job + " before" * self.is_before + f", {self.rate}/s" * (self.rate > 0)


class Counter(Distance):
    count = 0

    def requests(self, sent: Iterable[bytes]) -> Iterator[bytes]:
        """Each of Kafka's requests begins with its length."""
        rest = bytearray()
        for piece in sent:
            rest += piece
            while len(rest) >= (size := LENGTH_BYTES + int.from_bytes(rest[:LENGTH_BYTES], "big")):
                del rest[:size]
                self.count += 1
            yield piece


def exact_cpu_s(pid: int) -> float:
    """A hundredth of a second, the unit of /proc/PID/stat, is too coarse here. This is the process' CPU clock."""
    return time.clock_gettime((~pid << 3) | 2)


def allowed_rate(folder: pathlib.Path) -> float:
    path, = folder.glob("*.db")
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as ledger:
        return float(statistics.median(rate for rate, in ledger.execute("SELECT rate FROM oncesink_batch WHERE rate IS NOT NULL")))


class Bench(far_brokers.Bench):
    def feed(self, topic: str, partitions: int, count: int, rate: int = 0) -> None:
        self.topics("feed", topics={topic: list(range(partitions))}, count=count, rate=rate, size=400, style="json", codec=self.asked.codec)

    def load(self, topic: str, rate: int, seconds: int) -> None:
        if rate:
            self.feed(topic, PARTITIONS, seconds * rate, rate)
        else:
            time.sleep(seconds)

    def command(self, case: Case, command: list[str], source: str, output: str, folder: pathlib.Path) -> list[str]:
        if case.job == "streams":
            stage = types.SimpleNamespace(folder=folder, kafka=types.SimpleNamespace(bootstrap=self.kafka.proxied_bootstrap))
            return list(streams_command(stage, source, output, "defaults"))
        if case.job == "franz":
            return command
        settings = folder / "job.conf"
        text = settings.read_text().replace("batch.interval.ms=0", f"batch.interval.ms={self.asked.interval}")
        if case.job == "sqlite":
            text = text.replace("output.topic=", "output.create.tables=true\noutput.table=")
        settings.write_text(text + "\ndelivery.mode=transactional\ngroup.share=true" * (case.job == "shared"))
        return command

    def run(self, case: Case) -> Figures:
        self.build = self.asked.before if case.is_before else self.asked.build
        return self.rate(far_brokers.Case(case.job, PARTITIONS, self.asked.delay)) if self.asked.backlog else self.steady(case)

    def steady(self, case: Case) -> Figures:
        source = self.new_topic(PARTITIONS, "LogAppendTime")
        early, counted = WARM_UP_S[case.job] * case.rate, self.asked.seconds * case.rate
        with (self.job(far_brokers.Case(case.job, PARTITIONS, self.asked.delay), source, sys.maxsize) as (command, output, folder),
              (folder / "run.log").open("wb") as log,
              subprocess.Popen(self.command(case, command, source, output, folder), cwd=folder, stdout=log, stderr=log,
                               preexec_fn=die_with_parent) as job):
            try:
                has_topic = case.job not in ("postgres", "sqlite")
                reading = self.topics.begin("latencies", topics=[output], count=early + counted) if has_topic and counted else None
                self.load(source, case.rate, WARM_UP_S[case.job])
                before = time.monotonic(), exact_cpu_s(job.pid), self.far.count
                self.load(source, case.rate, self.asked.seconds)
                assert job.poll() is None, (folder / "run.log").read_text()
                took_s = time.monotonic() - before[0]
                figures = {"% CPU": 100 * (exact_cpu_s(job.pid) - before[1]) / took_s, "requests/s": (self.far.count - before[2]) / took_s,
                           "MiB": (status_kib(job.pid, "VmHWM") or 0) / 1024}
                if BACKPRESSURE in self.asked.set:
                    figures["allowed/s"] = allowed_rate(folder)
                found = reading.result()["ms"] if reading else []
                if case.job == "postgres":
                    self.database.await_rows(f"SELECT count(*) FROM {output}", [(early + counted,)])
                    found = [ms for ms, in self.database.rows(f"SELECT {ROW_LATENCY} FROM {output} ORDER BY kafka_timestamp")]
            finally:
                job.kill()
        self.topics("delete_topics", topics=[source])
        if found:   # Kafka's times are whole milliseconds, so the median is interpolated
            figures |= {"median ms": statistics.median_grouped(map(round, found[early:])), "p99 ms": percentile(found[early:], 0.99)}
        return figures


def judge(asked: argparse.Namespace, runs: dict[Case, list[Figures]]) -> Iterator[tuple[str, bool]]:
    """Each threshold whose cases have run, and whether it is met."""
    def cpu(upper: Case, lower: Case, most: float) -> Iterator[tuple[str, bool]]:
        if upper in runs and lower in runs:
            found = ratio_of_pairs(*([run["% CPU"] for run in runs[case]] for case in (upper, lower)))
            yield (f"CPU of {upper} ÷ {lower}: {found['median']:.2f} ({found['least']:.2f} to {found['most']:.2f}), "
                   f"at most {most:.2f}", found["median"] <= most)

    def no_worse(key: str, before: Case, *, is_cost: bool) -> tuple[str, bool]:
        found = ratio_of_pairs(*([run[key] for run in runs[case]] for case in (before._replace(is_before=False), before)))
        least, most = found["interval"]
        return f"{key} ÷ {before}: {found['median']:.2f} ({least:.2f} to {most:.2f}), no worse", least <= 1 if is_cost else most >= 1

    for case in (case for case in runs if case.is_before):
        if asked.backlog:
            yield no_worse("k/s", case, is_cost=False)
        elif case.rate == 0:
            yield no_worse("% CPU", case, is_cost=True)
        elif BACKPRESSURE in asked.set:
            yield no_worse("allowed/s", case, is_cost=False)
    if asked.interval == 1000 and asked.delay == 0 and not asked.backlog and not asked.set:
        for job in "mirror", "postgres":
            yield from cpu(Case(job, 2000), Case(job, 2000, is_before=True), 1 / 3)
            yield from cpu(Case(job, 2000), Case("franz", 2000), 1)
    if asked.interval == 0 and asked.delay == 100:
        yield from cpu(Case("mirror", 100), Case("sql", 100), 2)
    for case, rounds in runs.items():
        if case.is_before and "median ms" in rounds[0]:
            grown = [now["median ms"] - old["median ms"] for now, old in zip(runs[Case(case.job, case.rate)], rounds, strict=True)]
            yield (f"median latency since {case}: {statistics.median(grown):+.1f} ms ({min(grown):+.1f} to {max(grown):+.1f}), "
                   f"at most +{asked.interval // 10}", round(statistics.median(grown)) <= asked.interval // 10)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("jobs", nargs="*", choices=[*JOBS, []], default=[])
    parser.add_argument("--rates", nargs="+", type=int, default=[100, 2000, 20_000], help="records a second")
    parser.add_argument("--interval", type=int, default=1000, help="batch.interval.ms")
    parser.add_argument("--delay", type=int, default=0, help="of the broker's answers, in ms")
    parser.add_argument("--codec", default="none", help="of the input")
    parser.add_argument("--direct", action="store_true", help="without the proxy, so no request is counted")
    parser.add_argument("--backlog", action="store_true", help="instead of steady load")
    parser.add_argument("--records", type=int, default=1_000_000, help="of the backlog")
    parser.add_argument("--set", nargs="+", default=[])
    parser.add_argument("--seconds", type=int, default=15)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warm-up", type=int, default=30, help="seconds of runs that don't count")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--before", type=pathlib.Path, help="an older build")
    parser.add_argument("--folder", default="/var/tmp", help="for the ledgers")
    asked = parser.parse_args()
    cases = [Case(job, rate, is_before) for rate in ([0] if asked.backlog else asked.rates) for job in asked.jobs or JOBS
             for is_before in (False, True)[:1 + (asked.before is not None and job not in PEERS)]]
    runs = collections.defaultdict(list)
    with (Kafka(memory="1g", proxied=True) as kafka, Counter(kafka.proxied_port, 0, kafka.proxy_port) as far,
          Postgres(track_commit_timestamp="on") as server, contextlib.closing(Peer().start()) as peer):
        if asked.direct:
            kafka = types.SimpleNamespace(proxied_bootstrap=kafka.bootstrap, bootstrap=kafka.bootstrap, process=kafka.process)
        bench = Bench(asked, kafka, far, peer.at(kafka.bootstrap), server.create("shop"))
        warm_at = time.monotonic() + asked.warm_up
        for case in itertools.takewhile(lambda _: time.monotonic() < warm_at, itertools.cycle(cases)):
            bench.run(case)
        for turn in range(asked.rounds):            # the broker still gets faster, so no build is always the first
            for case in reversed(cases) if turn % 2 else cases:
                runs[case].append(bench.run(case))
    for case, rounds in runs.items():
        print(f"{case!s:30}", *(f"{statistics.median(each[key] for each in rounds):9.2f} {key}" for key in rounds[0]))
    verdicts = list(judge(asked, runs))
    for text, is_met in verdicts:
        print(f"{text}: {'met' if is_met else 'MISSED'}")
    return int(not all(is_met for _, is_met in verdicts))


if __name__ == "__main__":
    sys.exit(main())
