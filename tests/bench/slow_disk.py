#!/usr/bin/env python3
"""What a slow disk under the ledger costs a transactional copy.

    tests/bench/slow_disk.py [BUILD…] [--rounds N]

A BUILD is a folder with an oncesinkd; without one, build/release. Several run by turns. strace delays each sync of the
process, and not the broker's. A backlog is copied in batches of 48,000 records, and a batch's time is from the
settlement before it to its own. The first round isn't counted.
"""

import argparse
import itertools
import pathlib
import statistics
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

import service                      # noqa: E402
from kafka import Kafka             # noqa: E402
from measured import ROOT           # noqa: E402
from peer import Peer               # noqa: E402

PARTITIONS, BATCH, BATCHES = 3, 48_000, 13
DELAYS_MS = (0, 10, 40, 100)


def batch_times(topics: Any, folder: pathlib.Path, name: str, delay_ms: int) -> list[int]:
    topics("create_topics", topics={name: {"partitions": PARTITIONS}})
    job = service.Service(folder / name, {
        "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": "in", "output.topic": name,
        "delivery.mode": "transactional", "producer.compression.type": "lz4",
        "batch.interval.ms": 0, "batch.max.records": BATCH})
    assert job.run("--until-end", under=service.slow_syncs(delay_ms)) == 0, job.log_tail()
    ends = [row[0] for row in job.rows("SELECT settled_wall_ms FROM oncesink_batch ORDER BY batch")]
    assert len(ends) == BATCHES, ends
    job.close()
    topics("delete_topics", topics=[name])
    return [end - before for before, end in itertools.pairwise(ends)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("builds", nargs="*", type=pathlib.Path, default=[ROOT / "build" / "release"])
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    found: dict[tuple[int, pathlib.Path], list[int]] = {case: [] for case in itertools.product(DELAYS_MS, asked.builds)}
    peer = Peer().start()
    with Kafka() as kafka, tempfile.TemporaryDirectory() as folder:
        topics = peer.at(kafka.bootstrap)
        topics("create_topics", topics={"in": {"partitions": PARTITIONS}})
        topics("feed", topics={"in": list(range(PARTITIONS))}, count=BATCH * BATCHES, size=100, style="json")
        for number, (turn, (delay_ms, build)) in enumerate(itertools.product(range(1 + asked.rounds), found)):
            service.BUILD = build.resolve()
            times = batch_times(topics, pathlib.Path(folder), f"job-{number}", delay_ms)
            if turn > 0:
                found[delay_ms, build] += times
    peer.close()
    for (delay_ms, build), times in found.items():
        low, middle, high = statistics.quantiles(times)
        print(f"syncs {delay_ms:3} ms longer: a batch takes {middle:4.0f} ms (quartiles {low:.0f}, {high:.0f})  {build}")


if __name__ == "__main__":
    main()
