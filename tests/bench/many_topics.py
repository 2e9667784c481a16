"""A thousand topics with ten partitions each, which a pattern finds, copied to another cluster under the same names.

The job makes the outputs at its first start. Measured are the time until its first plan, with and without outputs to
be made, the time until all that was there is copied, its plans, its memory, and what it takes while nothing comes.
"""

import statistics
import time

from figures import at_most, check
from kafka import Kafka
from measured import status_kib
from service_times import NO_INDEX, await_settled, plans, quiet, spread
from thousand_topics import BROKER, COPY_S_MAX, PARTITIONS, START_S_MAX, TOPICS, count, new_job

WIDTH = TOPICS * PARTITIONS
FIRST, RATE, BATCHES = 20 * WIDTH, WIDTH, 20
PLAN_MS_MAX, BESIDE_MIB_MAX, IDLE_SHARE_MAX = 100, 64, 0.01
MEMORY_MIB = 48                 # memory.max.bytes, as it comes
WATCHED_S = 190                 # so long after a recovery the job asks where its outputs end, for late writes


def start(job):
    """Seconds to its first plan."""
    job.service.start()
    job.service.await_log(r"batch \d+: \d+ partitions to be read", START_S_MAX)
    return time.monotonic() - job.service.began


def measure(stage, job):
    job.feed(FIRST, style="plain")
    found = {"first_start_s": start(job)}
    await_settled(job, FIRST, COPY_S_MAX)
    found["copied_s"] = time.monotonic() - job.service.began
    job.feed(RATE * BATCHES, first=FIRST, style="plain", rate=RATE)
    await_settled(job, FIRST + RATE * BATCHES, COPY_S_MAX)
    found["peak_mib"] = status_kib(job.service.pid, "VmHWM") / 1024
    waited, made, written = plans(job, WIDTH)
    batches = job.service.rows("SELECT processing_ms FROM batches ORDER BY batch")
    found.update(waited_ms=waited, made_ms=made, written_ms=written, batch_ms=[row[0] for row in batches[1:]])
    time.sleep(max(0, job.service.began + found["first_start_s"] + WATCHED_S - time.monotonic()))
    found["idle"] = quiet(job, stage.how.idle_s)
    job.service.stop()
    job.feed(RATE, first=FIRST + RATE * BATCHES, style="plain")
    found["next_start_s"] = start(job)
    await_settled(job, FIRST + RATE * (BATCHES + 1), COPY_S_MAX)
    job.service.stop()
    assert count(job) == FIRST + RATE * (BATCHES + 1)
    return found


def run(stage):
    broker = {**BROKER, "log_index_interval_bytes": NO_INDEX["index.interval.bytes"]}
    with Kafka(**broker) as here, Kafka(cluster_id="QmVybGluQmVybGluQmVybA", **broker) as there:
        peer = stage.topics.peer
        job = new_job(peer.at(here.bootstrap), peer.at(there.bootstrap), stage.folder, stage.name("many"), {
            "batch.interval.ms": 1000, "log.level": "debug", "memory.max.bytes": MEMORY_MIB << 20, **stage.settings})
        try:
            found = measure(stage, job)
        finally:
            job.close()
    took = [sum(parts) for parts in zip(found["made_ms"], found["written_ms"])]
    return {"about": f"{TOPICS:,} topics with {PARTITIONS} partitions each, to another cluster", **found,
            "checks": [check("start to first plan, s", f"{found['first_start_s']:.1f} with outputs to be made, "
                                                       f"{found['next_start_s']:.1f} without"),
                       check("start to all copied, s", f"{found['copied_s']:.1f} ({FIRST:,} records)"),
                       check("a batch p50, s", f"{statistics.median(found['batch_ms']) / 1000:.1f} "
                                               f"({len(found['batch_ms'])} batches at {RATE:,} records/s)"),
                       at_most("plan made and written p50, ms", statistics.median(took), PLAN_MS_MAX, "{:.1f}",
                               f" ({spread(took, '{:.1f}')}; {len(took)} plans)"),
                       check("before it, the brokers' ends, ms", spread(found["waited_ms"], "{:.1f}")),
                       at_most("peak memory, MiB", found["peak_mib"], MEMORY_MIB + BESIDE_MIB_MAX, "{:.1f}"),
                       at_most("idle CPU, % of a core", 100 * found["idle"]["share"], 100 * IDLE_SHARE_MAX, "{:.2f}",
                               f" ({found['idle']['rss_mib']:.1f} MiB)")]}
