#!/usr/bin/env python3
"""A table refuses one row in a hundred, which is set aside. Beside it, the same job whose table refuses none.

    tests/bench/refused_rows.py [CASE …] [--records N] [--rounds N] [--round-trip-ms N]

Both tables of a pair have the same kind of constraint, and only its bound differs. JSON orders of 190 bytes in 3
partitions, with default settings. The time is that from the first batch's beginning to the last one's end.
Exit 1 when a job has less than half of its rate.
"""

import argparse
import os
import pathlib
import statistics
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
os.environ.setdefault("ONCESINK_PRESET", "release")

from distance import Distance                       # noqa: E402
from figures import ratio_of_pairs                  # noqa: E402
from kafka import Kafka                             # noqa: E402
from orders import PARTITIONS                       # noqa: E402
from peer import Peer                               # noqa: E402
from postgres import Postgres                       # noqa: E402
from service import Service                         # noqa: E402

GOAL = 0.5
TABLE = "CREATE TABLE {t} (id text %s, shop text, cents %s, note text);"
CHECKED = "int CHECK (cents < {bound})"
# Cents are evenly spread below 10,000. So a bound of 9900 refuses 1 %.
CASES = {
    "check": TABLE % ("", CHECKED),
    "upsert": TABLE % ("PRIMARY KEY", CHECKED),
    "foreign-key": "CREATE TABLE {t}_parent AS SELECT generate_series(0, {bound} - 1) AS id;"
                   "ALTER TABLE {t}_parent ADD PRIMARY KEY (id);" + TABLE % ("", "int REFERENCES {t}_parent"),
    "trigger": TABLE % ("", "int") + "CREATE FUNCTION {t}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
               "IF NEW.cents >= {bound} THEN RAISE 'too much'; END IF; RETURN NEW; END $$;"
               "CREATE TRIGGER judge BEFORE INSERT ON {t} FOR EACH ROW EXECUTE FUNCTION {t}()",
    "sqlite": TABLE % ("", CHECKED),
    "sqlite-upsert": TABLE % ("PRIMARY KEY", CHECKED),
}


class Bench:
    def __init__(self, bootstrap: str, database: Any, address: str, folder: pathlib.Path, records: int) -> None:
        self.bootstrap, self.database, self.address, self.folder, self.records = bootstrap, database, address, folder, records
        self.runs = 0

    def rate(self, case: str, refuses: bool) -> float:
        """Records a second."""
        self.runs += 1
        table = f"t{self.runs}"
        sql = CASES[case].format(t=table, bound=9900 if refuses else 10_000)
        settings = {"job.name": table, "bootstrap.servers": self.bootstrap, "input.topics": "orders", "output.table": table,
                    "output.table.exclude": "currency, customer", "on.bad.record": "set-aside", "output.create.topics": "true",
                    "error.topic": f"{table}-error", "output.table.key": "key" if "upsert" in case else "auto"}
        if case.startswith("sqlite"):
            (self.folder / f"{table}.sql").write_text(sql.replace("TABLE", "TABLE IF NOT EXISTS"))
            settings["pipeline.sql"] = str(self.folder / f"{table}.sql")
        else:
            self.database.run(f"{sql}; CHECKPOINT")
            settings["output.database"] = self.address
        service = Service(self.folder / table, settings)
        assert service.run("--until-end", timeout_s=600) == 0, service.log_tail()
        ms, = service.one("SELECT max(ended_ms) - min(started_ms) FROM oncesink_batch")
        assert service.one("SELECT count(*) FROM set_aside_records")[0] == refuses * self.records // 100
        service.close()
        self.database.run(f"DROP TABLE IF EXISTS {table}")
        return self.records / int(ms) * 1000

    def pair(self, case: str, refusing_first: bool) -> tuple[float, float]:
        rates = {refuses: self.rate(case, refuses) for refuses in (refusing_first, not refusing_first)}
        return rates[True], rates[False]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("cases", nargs="*", choices=[*CASES, []], default=[])
    parser.add_argument("--records", type=int, default=300_000, help="a multiple of 10,000")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--round-trip-ms", type=float, default=0, help="to PostgreSQL")
    asked = parser.parse_args()
    peer = Peer().start()
    missed = False
    with Kafka() as kafka, Postgres() as server, Distance(server.port, asked.round_trip_ms / 1000) as far, \
            tempfile.TemporaryDirectory() as folder:
        topics = peer.at(kafka.bootstrap)
        topics("create_topics", topics={"orders": {"partitions": PARTITIONS}})
        topics("feed_orders", topic="orders", partitions=PARTITIONS, count=asked.records, keys=asked.records // 2)
        database = server.create("shop")
        address = database.address.replace(f":{server.port}/", f":{far.port if asked.round_trip_ms else server.port}/")
        bench = Bench(kafka.bootstrap, database, address, pathlib.Path(folder), asked.records)
        bench.rate("check", True)       # warms the broker up
        for case in asked.cases or CASES:
            refusing, whole = zip(*[bench.pair(case, number % 2 == 1) for number in range(asked.rounds)])
            ratio = ratio_of_pairs(refusing, whole)
            print(f"{case:13} {ratio['median']:.2f} ({ratio['least']:.2f} to {ratio['most']:.2f}); "
                  f"{statistics.median(refusing) / 1000:.0f} and {statistics.median(whole) / 1000:.0f} k/s; goal {GOAL}", flush=True)
            missed |= ratio["median"] < GOAL
    peer.close()
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
