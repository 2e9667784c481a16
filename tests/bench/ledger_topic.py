#!/usr/bin/env python3
"""What ledger.topic costs, and how soon another machine goes on, beside Kafka Streams.

    tests/bench/ledger_topic.py [PART…] [--build BUILD] [--before BUILD] [--records N] [--rounds N] [--megabytes N N]
                                [--kills N] [--set NAME=VALUE]… [--folder DIR]

aggregate   Sums for 1,000 keys over a backlog, in a table and in a transactional output. By turns: without the setting,
            with it, and with it in pages of 1 KiB. The goals are 0.7 of the rate, and at most 16 MiB more memory.
streams     The same sums in Kafka Streams with exactly_once_v2, once as it comes and once tuned as in streams.py.
pages       Appended rows, and updates of random rows among a million, in large and in small batches. Each runs once
            with and without the setting, in pages of 4 KiB and of 1 KiB.
restore     A small and a large ledger are sent, and restored into empty folders. The goal is a proportional time:
            a megabyte of the large one may take a quarter longer.
takeover    The working process is killed, as in takeover.py. The goal is the session time-out and 5 s, for each kill.
            Two instances of Streams have the same time-out. They share the partitions, so half of these move.
before      Only with --before: the aggregate without the setting, beside an older build. It counts as slower if the whole
            95 % interval of the ratio is below 1. A proxy lists the kinds of requests, and none may be new.

A BUILD is a folder with an oncesinkd. The records are JSON orders in 3 partitions. Rates are measured as in streams.py:
from the process's start, and steady, between commits. Each run's sums are checked. The bytes of a topic are the size of
its log, with lz4; the broker compacts nothing meanwhile. Needs `tools/setup bench`. Exit 1 when a goal is missed.
"""

import argparse
import base64
import collections
import contextlib
import itertools
import os
import pathlib
import random
import re
import shutil
import sqlite3
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

import takeover                                         # noqa: E402
from figures import at_least, at_most, check, ratio_of_pairs    # noqa: E402
from kafka import Kafka                                 # noqa: E402
from measured import ROOT, measure                      # noqa: E402
from peer import Peer                                   # noqa: E402
from proxy import Proxy                                 # noqa: E402
from stage import PARTITIONS, Stage                     # noqa: E402
from streams import SETTINGS, Run, streams_command      # noqa: E402

Figures = dict[str, Any]
Checks = Iterator[dict[str, Any]]

RATIO_MIN, MORE_MIB_MAX = 0.7, 16
RESTORE_RATIO_MAX, RESTORES = 1.25, 3
SESSION_S, TAKEOVER_MORE_S = 6, 5
KEYS, ROWS = 1000, 1_000_000
PAGE_BYTES, SMALL_PAGE_BYTES = 4096, 1024
SMALL_BATCH = 500
RATES = {"records_per_s": "from the start", "steady_per_s": "steady"}

AGGREGATE = """CREATE TABLE IF NOT EXISTS sums (key BLOB PRIMARY KEY, cents INTEGER, changed INTEGER) WITHOUT ROWID;
INSERT INTO sums SELECT key, ifnull(sum(value ->> 'cents'), 0), 1 FROM batch GROUP BY key
ON CONFLICT DO UPDATE SET cents = cents + excluded.cents, changed = 1;
INSERT INTO output (key, value) SELECT key, CAST(cents AS TEXT) FROM sums WHERE changed;
UPDATE sums SET changed = 0 WHERE changed;
"""
APPENDED = """CREATE TABLE IF NOT EXISTS sums (id TEXT, shop TEXT, cents INTEGER);
INSERT INTO sums SELECT value ->> 'id', value ->> 'shop', value ->> 'cents' FROM batch;
"""
SCATTERED_TABLE = "CREATE TABLE IF NOT EXISTS sums (id INTEGER PRIMARY KEY, cents INTEGER, token TEXT);"
SCATTERED = f"""{SCATTERED_TABLE}
INSERT INTO sums SELECT abs(random() % {ROWS}), value ->> 'cents', hex(randomblob(8)) FROM batch WHERE true
ON CONFLICT DO UPDATE SET cents = cents + excluded.cents, token = excluded.token;
"""
NUMBERS = "WITH numbers (number) AS (VALUES (0) UNION ALL SELECT number + 1 FROM numbers LIMIT {})"
SCATTERED_ROWS = f"{SCATTERED_TABLE} {NUMBERS.format(ROWS)} INSERT INTO sums SELECT number, 0, hex(randomblob(8)) FROM numbers"
FILLER_ROWS_PER_MB = 8600
FILLER = ("CREATE TABLE filler AS " + NUMBERS +
          " SELECT number, hex(randomblob(24)) || ' was paid by card in the shop at the station, with thanks' FROM numbers")


# ── topics ──────────────────────────────────────────────────────────────────────────────────────

def new_topic(stage: Stage, what: str) -> str:
    name: str = stage.name(what)
    stage.topics("create_topics", topics={name: {"partitions": PARTITIONS}})
    return name


def feed(stage: Stage, topic: str, records: int) -> None:
    stage.topics("feed_orders", topic=topic, partitions=PARTITIONS, count=records, keys=KEYS)


def cents(records: int) -> int:
    """Of the first orders, as peer/Orders.java makes them."""
    cycles, rest = divmod(records, 10_000)
    return cycles * sum(range(10_000)) + sum(number * 7919 % 10_000 for number in range(rest))


def stored_mb(stage: Stage, topics: str) -> float:
    """`topics` is a pattern for the shell."""
    return float(sum(segment.stat().st_size for segment in stage.kafka.data.glob(f"{topics}-[0-9]/*.log")) / 1e6)


def assert_last_sums(stage: Stage, output: str, records: int) -> None:
    ends = {partition: each["stable"] for partition, each in stage.topics("ends", topics=[output])[output].items()}
    last = {record["key"]: int(base64.b64decode(record["value"]))
            for record in stage.topics("fetch", to={output: ends}, isolation="read_committed")["records"]}
    assert (len(last), sum(last.values())) == (KEYS, cents(records)), f"{output} has wrong sums"


# ── a job ───────────────────────────────────────────────────────────────────────────────────────

def job_command(stage: Stage, folder: pathlib.Path, sql: str, settings: dict[str, Any],
                build: pathlib.Path | None = None) -> list[str]:
    """The folder gets the job's files, and later its ledger."""
    folder.mkdir(exist_ok=True)
    (folder / "job.sql").write_text(sql)
    settings = {"bootstrap.servers": stage.kafka.bootstrap, "ledger.path": folder / "ledger.db",
                "pipeline.sql": folder / "job.sql", "delivery.mode": "transactional", **settings, **stage.settings}
    (folder / "job.conf").write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))
    return [str((build or stage.how.build).resolve() / "oncesinkd"), str(folder / "job.conf")]


class Job:
    """Has a new ledger, and runs to the end of its input. Its output topic has its name."""

    def __init__(self, stage: Stage, sql: str, source: str, has_topic: bool, page_bytes: int = PAGE_BYTES,
                 settings: dict[str, Any] | None = None, build: pathlib.Path | None = None) -> None:
        self.stage, self.sql, self.source, self.has_topic = stage, sql, source, has_topic
        self.name = new_topic(stage, "job")
        self.topic, self.folder = f"{self.name}-ledger", stage.folder / self.name
        self.command = job_command(stage, self.folder, sql, {
            "job.name": self.name, "input.topics": source, "output.topic": self.name, "batch.interval.ms": 0,
            **({"ledger.topic": self.topic} if has_topic else {}), **(settings or {})}, build)
        measure([*self.command, "--init"], self.folder)
        if page_bytes != PAGE_BYTES:
            self.edit(f"PRAGMA journal_mode = DELETE; PRAGMA page_size = {page_bytes}; VACUUM")
        self.page_bytes = page_bytes

    def edit(self, sql: str) -> None:
        with contextlib.closing(sqlite3.connect(self.folder / "ledger.db")) as ledger:
            ledger.executescript(sql)

    def ask(self, sql: str) -> Any:
        with contextlib.closing(sqlite3.connect(self.folder / "ledger.db")) as ledger:
            return ledger.execute(sql).fetchone()[0]

    def start_idle(self) -> Figures:
        """While the input is empty, a run only sends the ledger, or restores it."""
        return dict(measure([*self.command, "--until-end"], self.folder))

    def run(self, records: int) -> Figures:
        before_mb = stored_mb(self.stage, self.topic)
        found = Run(self.stage, self.source, self.name, records).go([*self.command, "--until-end"], ends_itself=True)
        assert self.ask("SELECT sum(cents) FROM sums") == cents(records), f"{self.name} has wrong sums"
        assert self.ask("PRAGMA page_size") == self.page_bytes
        if self.sql == AGGREGATE:
            assert_last_sums(self.stage, self.name, records)
        found |= {"sent_mb": stored_mb(self.stage, self.topic) - before_mb,
                  "batches": self.ask("SELECT max(batch) FROM oncesink_batch")}
        self.remove()
        return dict(found)

    def remove(self) -> None:
        self.stage.topics("delete_topics", topics=[self.name, *([self.topic] if self.has_topic else [])])
        shutil.rmtree(self.folder)


# ── figures ─────────────────────────────────────────────────────────────────────────────────────

def spread(values: list[float], form: str) -> str:
    median, least, most = (form.format(each(values)) for each in (statistics.median, min, max))
    return median if len(values) == 1 else f"{median} ({least} to {most})"


def summary(what: str, runs: list[Figures]) -> dict[str, Any]:
    forms = {"steady_per_s": ("{:,.0f}", "/s steady"), "records_per_s": ("{:,.0f}", "/s from the start"),
             "peak_mib": ("{:.1f}", " MiB"), "sent_mb": ("{:.1f}", " MB sent"), "batches": ("{:.0f}", " batches")}
    return dict(check(what, ", ".join(spread([run[key] for run in runs], form) + unit for key, (form, unit) in forms.items()
                                      if all(run.get(key) for run in runs))))


def rate_ratio(upper: list[Figures], lower: list[Figures], key: str) -> Figures:
    assert all(run[key] for run in upper + lower), "too few commits for a steady rate: raise --records"
    ratio = ratio_of_pairs([run[key] for run in upper], [run[key] for run in lower])
    return {**ratio, "brackets": f" ({ratio['least']:.2f} to {ratio['most']:.2f})"}


def by_turns(stage: Stage, jobs: dict[str, Callable[[], Job]]) -> dict[str, list[Figures]]:
    """The first round warms the broker up, and doesn't count. Every other round has the reverse order."""
    runs: dict[str, list[Figures]] = {name: [] for name in jobs}
    for turn in range(stage.how.rounds + 1):
        for name in jobs if turn % 2 else reversed(jobs):
            runs[name].append(jobs[name]().run(stage.how.records))
    return {name: each[1:] for name, each in runs.items()}


# ── the parts ───────────────────────────────────────────────────────────────────────────────────

def part_aggregate(stage: Stage, backlog: str) -> Checks:
    runs = by_turns(stage, {"without the setting": lambda: Job(stage, AGGREGATE, backlog, False),
                            "with it": lambda: Job(stage, AGGREGATE, backlog, True),
                            "with it, pages of 1 KiB": lambda: Job(stage, AGGREGATE, backlog, True, SMALL_PAGE_BYTES)})
    yield from itertools.starmap(summary, runs.items())
    without, with_it, small = runs.values()
    for key, words in RATES.items():
        ratio = rate_ratio(with_it, without, key)
        yield at_least(f"with ÷ without, {words}", ratio["median"], RATIO_MIN, more=ratio["brackets"])
    more = [one["peak_mib"] - other["peak_mib"] for one, other in zip(with_it, without)]
    yield check("more peak memory, MiB", spread(more, "{:.1f}"), f"≤ {MORE_MIB_MAX}", statistics.median(more) <= MORE_MIB_MAX)
    yield check("1 KiB ÷ 4 KiB, steady", spread(rate_ratio(small, with_it, "steady_per_s")["pairs"], "{:.2f}"))


def part_streams(stage: Stage, backlog: str) -> Checks:
    for variant in "defaults", SETTINGS:
        output = new_topic(stage, "streams")
        command = streams_command(stage, backlog, output, variant, "StreamsSums", {"producer.compression.type": "lz4"})
        found = Run(stage, backlog, output, stage.how.records).go(command, ends_itself=False)
        assert_last_sums(stage, output, stage.how.records)
        yield summary(variant, [{**found, "sent_mb": stored_mb(stage, f"{output}-*-changelog")}])


def part_pages(stage: Stage, backlog: str) -> Checks:
    variants = list(itertools.product((PAGE_BYTES, SMALL_PAGE_BYTES), (False, True)))

    def title(what: str, page_bytes: int, has_topic: bool) -> str:
        return f"{what}, {page_bytes // 1024} KiB, {'with' if has_topic else 'without'}"

    for page_bytes, has_topic in variants:
        yield summary(title("appended", page_bytes, has_topic),
                      [Job(stage, APPENDED, backlog, has_topic, page_bytes).run(stage.how.records)])
    for what, records, settings in (("scattered", stage.how.records // 6, {}),
                                    (f"scattered by {SMALL_BATCH}", stage.how.records // 60, {"batch.max.records": SMALL_BATCH})):
        source = new_topic(stage, "orders")
        jobs = [Job(stage, SCATTERED, source, has_topic, page_bytes, settings) for page_bytes, has_topic in variants]
        for job in jobs:
            job.edit(SCATTERED_ROWS)
            job.start_idle()
        feed(stage, source, records)
        yield check(f"{what}: the input", f"{records:,} records, {stored_mb(stage, source):.1f} MB")
        for job in jobs:
            yield summary(title(what, job.page_bytes, job.has_topic), [job.run(records)])


def part_restore(stage: Stage, _backlog: str) -> Checks:
    ms_per_mb = []
    for megabytes in stage.how.megabytes:
        job = Job(stage, AGGREGATE, new_topic(stage, "empty"), True)
        rows = megabytes * FILLER_ROWS_PER_MB
        job.edit("PRAGMA journal_mode = OFF; " + FILLER.format(rows))
        size_mb = (job.folder / "ledger.db").stat().st_size / 1e6
        first = job.start_idle()
        yield check(f"{size_mb:.0f} MB, the first send", f"{first['wall_s']:.1f} s from start to exit, "
                    f"{first['peak_mib']:.0f} MiB, {stored_mb(stage, job.topic):.0f} MB sent")
        times_ms, runs = [], []
        for _ in range(RESTORES):
            for file in job.folder.glob("ledger.db*"):
                file.unlink()
            runs.append(job.start_idle())
            (took_ms,) = re.findall(r"the ledger is restored .* in (\d+) ms", (job.folder / "run.log").read_text())
            times_ms.append(float(took_ms))
            assert job.ask("SELECT count(*) FROM filler") == rows
        yield check(f"{size_mb:.0f} MB, restored", f"{spread(times_ms, '{:,.0f}')} ms, "
                    f"{spread([run['wall_s'] for run in runs], '{:.1f}')} s from start to exit, "
                    f"{max(run['peak_mib'] for run in runs):.0f} MiB")
        ms_per_mb.append(statistics.median(times_ms) / size_mb)
        job.remove()
    yield at_most("time for a megabyte, large ÷ small", ms_per_mb[1] / ms_per_mb[0], RESTORE_RATIO_MAX)


def part_takeover(stage: Stage, _backlog: str) -> Checks:
    def product(_kafka: Kafka, folder: pathlib.Path, name: str, number: int) -> list[str]:
        return job_command(stage, folder / f"{name}-{number}", AGGREGATE, {
            "job.name": name, "input.topics": f"{name}-in", "output.topic": f"{name}-out", "batch.interval.ms": 100,
            "ledger.topic": f"{name}-ledger"})

    for name, command in ("standby", product), ("streams", takeover.streams(takeover.SHORT, "StreamsSums")):
        times = takeover.measure(stage.kafka, stage.topics, stage.folder, name, command, stage.how.kills, random.Random(1), "json")
        assert min(times) > SESSION_S / 2, f"a killed process had no work: {times}"
        limit_s = SESSION_S + TAKEOVER_MORE_S
        goal = (f"≤ {limit_s}", max(times) <= limit_s) if name == "standby" else ()
        yield check(f"{name}, s after the kill", spread(times, "{:.1f}"), *goal)


def count_requests(stage: Stage, source: str, records: int, build: pathlib.Path) -> collections.Counter[str]:
    with Proxy([stage.kafka]) as proxy:
        Job(stage, AGGREGATE, source, False, settings={"bootstrap.servers": stage.kafka.proxied_bootstrap},
            build=build).run(records)
        return collections.Counter(getattr(request.api, "name", str(request.api)) for request in proxy.seen())


def part_before(stage: Stage, backlog: str) -> Checks:
    runs = by_turns(stage, {"the older build": lambda: Job(stage, AGGREGATE, backlog, False, build=stage.how.before),
                            "this build": lambda: Job(stage, AGGREGATE, backlog, False)})
    yield from itertools.starmap(summary, runs.items())
    old, new = runs.values()
    for key, words in RATES.items():
        ratio = rate_ratio(new, old, key)
        least, most = ratio["interval"]
        yield check(f"this ÷ the older, {words}", f"{ratio['median']:.2f}, 95 % in {least:.2f} to {most:.2f}",
                    "not below 1", most >= 1)
    source, records = new_topic(stage, "orders"), stage.how.records // 10
    feed(stage, source, records)
    then, now = (count_requests(stage, source, records, build) for build in (stage.how.before, stage.how.build))
    yield check("requests, older and this", ", ".join(f"{api} {then[api]} and {now[api]}" for api in sorted(then | now)))
    added = sorted(set(now) - set(then))
    yield check("new kinds of requests", ", ".join(added) or "none", "none", not added)


PARTS = {"aggregate": part_aggregate, "streams": part_streams, "pages": part_pages, "restore": part_restore,
         "takeover": part_takeover, "before": part_before}
WITHOUT_BACKLOG = {"restore", "takeover"}


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("parts", nargs="*", choices=[*PARTS, []], default=[])
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release")
    parser.add_argument("--before", type=pathlib.Path)
    parser.add_argument("--records", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--megabytes", type=int, nargs=2, default=[100, 1000])
    parser.add_argument("--kills", type=int, default=3)
    parser.add_argument("--set", action="append", default=[])
    parser.add_argument("--folder", default="/var/tmp")
    parser.set_defaults(preset="release")       # Stage asks for it
    asked = parser.parse_args()
    if "before" in asked.parts and not asked.before:
        parser.error("the part 'before' needs --before BUILD")
    asked.parts = asked.parts or [part for part in PARTS if part != "before" or asked.before]
    return asked


def main() -> int:
    asked = options()
    missed = False
    with (Kafka(proxied=True, log_cleaner_backoff_ms=86_400_000) as kafka, contextlib.closing(Peer().start()) as peer,
          tempfile.TemporaryDirectory(dir=asked.folder) as folder):
        stage = Stage(asked, kafka, peer.at(kafka.bootstrap), pathlib.Path(folder).resolve())
        backlog = new_topic(stage, "orders")
        if set(asked.parts) - WITHOUT_BACKLOG:
            feed(stage, backlog, asked.records)
            print(f"the backlog: {asked.records:,} records, {stored_mb(stage, backlog):.0f} MB")
        for part in asked.parts:
            print(f"{part}, at a load of {os.getloadavg()[0]:.1f}", flush=True)
            for line in PARTS[part](stage, backlog):
                verdict = f"; goal {line['goal']}: {'met' if line['ok'] else 'MISSED'}" if line["goal"] else ""
                print(f"  {line['what']:36} {line['text']}{verdict}", flush=True)
                missed |= line["ok"] is False
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
