#!/usr/bin/env python3
"""What SQL over each batch costs, from end to end on a real Kafka, beside a plain copy.

    tests/bench/pipelines.py [NAME …] [--records N] [--rounds N] [--sync-ms MS]

copy     no pipeline
filter   a filter that passes everything; the goal is 0.6 of the copy
field    the same, by a field of the JSON
rekey    every record gets another key, so SQLite carries each row
orders   the example of oncesink-sql(7): checks, 1 % set aside, a table of revenue; 0.22 of the copy
table    three JSON fields appended to a table, without outputs; 400,000 records/s
fine     a filter that could fail, and doesn't
bad      the same filter; it fails on every hundredth record, which is set aside. At least a third of `fine`

transactional   no pipeline, with delivery.mode = transactional
shared          the same with group.share = true, one process alone; 0.8 of it

JSON orders of 190 bytes in 3 partitions, by turns. The time is that of the batches: from the first one's plan to the
last one's end. Two rounds before the others aren't counted, as the broker compiles its code then.
--sync-ms makes each sync of the ledger so much slower. Exit 1 when a goal is missed; a ratio needs both of its rows.
"""

import argparse
import os
import pathlib
import statistics
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from kafka import Kafka                             # noqa: E402
from orders import PARTITIONS, PIPELINE             # noqa: E402
from peer import Peer                               # noqa: E402
from service import Service, slow_syncs             # noqa: E402

MAY_FAIL = ("INSERT INTO output (key, value) SELECT key, value FROM batch "
            "WHERE abs(iif(offset %% 100 = %d, -9223372036854775808, offset)) >= 0;")
PIPELINES = {
    "copy": None,
    "filter": "INSERT INTO output (key, value) SELECT key, value FROM batch WHERE offset >= 0;",
    "field": "INSERT INTO output (key, value) SELECT key, value FROM batch "
             "WHERE NOT json_valid(value) OR value ->> 'shop' IS NOT 'closed';",
    "rekey": "INSERT INTO output (key, value) SELECT 'o' || key, value FROM batch;",
    "orders": PIPELINE,
    "table": "CREATE TABLE seen (id TEXT, shop TEXT, cents INT);"
             "INSERT INTO seen SELECT value ->> 'id', value ->> 'shop', value ->> 'cents' FROM batch "
             "WHERE json_valid(value);",
    "fine": MAY_FAIL % 100,
    "bad": MAY_FAIL % 7,
}
SETTINGS = {
    "bad": {"on.bad.record": "set-aside"},
    "transactional": {"delivery.mode": "transactional"},
    "shared": {"delivery.mode": "transactional", "group.share": "true"},
}
NAMES = list(PIPELINES | SETTINGS)
WARM_UP = 2
BESIDE = {"bad": "fine", "shared": "transactional"}     # the others beside the copy
RATIOS_MIN = {"filter": 0.6, "orders": 0.22, "bad": 0.33, "shared": 0.8}
RATES_MIN = {"table": 400_000}


def run(topics, folder, name, pipeline, records, under):
    """Records a second."""
    topics("create_topics", topics={f"{name}-{kind}": {"partitions": PARTITIONS} for kind in ("out", "error")})
    place = pathlib.Path(folder) / name
    place.mkdir()
    settings = {"job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": "orders",
                "output.topic": f"{name}-out", "error.topic": f"{name}-error", "batch.interval.ms": 0,
                "batch.max.records": 100_000, **SETTINGS.get(name.split("-")[0], {})}
    if pipeline:
        (place / "pipeline.sql").write_text(pipeline)
        settings["pipeline.sql"] = "pipeline.sql"
    service = Service(place, settings)
    assert service.run("--until-end", timeout_s=600, under=under) == 0, service.log_tail()
    row = service.one("SELECT sum(records), max(ended_ms) - min(started_ms), count(*), sum(sql_ms) FROM oncesink_batch")
    assert row[0] == records, tuple(row)
    service.close()
    topics("delete_topics", topics=[f"{name}-out", f"{name}-error"])
    return records / row[1] * 1000, row[2], records / row[3] * 1000 if row[3] else None


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("pipelines", nargs="*", choices=[*NAMES, []], default=[])
    parser.add_argument("--records", type=int, default=1_500_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--sync-ms", type=int)
    asked = parser.parse_args()
    under = slow_syncs(asked.sync_ms) if asked.sync_ms else ()
    names = asked.pipelines or NAMES
    found = {name: [] for name in names}
    peer = Peer().start()
    with Kafka() as kafka, tempfile.TemporaryDirectory() as folder:
        topics = peer.at(kafka.bootstrap)
        topics("create_topics", topics={"orders": {"partitions": PARTITIONS}})
        topics("feed_orders", topic="orders", partitions=PARTITIONS, count=asked.records)
        for number in range(WARM_UP + asked.rounds):
            for name in names:
                rate, batches, sql = run(topics, folder, f"{name}-{number}", PIPELINES.get(name), asked.records, under)
                if number < WARM_UP:
                    continue
                found[name].append(rate)
                print(f"{name:7} {rate / 1000:6.0f} k/s in {batches} batches"
                      + (f", the SQL alone {sql / 1000:.0f} k/s" if sql else ""), flush=True)
    peer.close()
    missed = False
    for name in names:
        median = statistics.median(found[name])
        other = BESIDE.get(name, "copy")
        # Of each round the ratio, as the machine's speed changes.
        beside = statistics.median(one / by for one, by in zip(found[name], found[other])) if other in found else None
        figure, goal = (median, RATES_MIN[name]) if name in RATES_MIN else (beside, beside and RATIOS_MIN.get(name))
        missed |= goal is not None and figure < goal
        print(f"{name:7} median {median / 1000:6.0f} k/s" + (f", {beside:.2f} of {other}" if beside else "")
              + (f"; goal {goal:,}" if goal else ""))
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
