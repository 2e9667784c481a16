"""What a release has left: ledgers in all states, each beside the brokers that it belongs to, since it knows topic ids,
leader epochs and transactions. `tests/releases/make_ledgers RELEASE` makes it with that release's programs, and
broker/operation/test_releases.py goes on there with today's.

A case is a job that has settled a batch, and was killed in the next one if `killed` names a failpoint.
"""

import contextlib
import dataclasses
import pathlib
import shutil
import sqlite3
import subprocess

from job import Job
from kafka import Kafka
from members import SHARED
from orders import OrdersJob
from shared_sql import POD, TO_TOPIC

ARCHIVES = pathlib.Path(__file__).resolve().parents[1] / "releases"
CLUSTERS = {"here": "MkU3OEVBNTcwNTJENDM2Qg", "there": "QmVybGluQmVybGluQmVybA"}
KEPT = {"offsets_retention_minutes": 2147483647, "transactional_id_expiration_ms": 2147483647}
FIRST, SECOND = 600, 3000       # records of the settled batch, and of the one that was killed
LARGEST = 2000                  # an output record, where one too large is set aside
DELAY_US = 2500                 # of each record of a slow batch; "deliver-middle" then comes after each 41 records
PERSONS_OWN = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT); INSERT INTO notes VALUES (1, 'mine');"


@dataclasses.dataclass
class Case:
    killed: str | None = None
    settings: dict = dataclasses.field(default_factory=dict)
    provenance: str = "headers"
    view: str = ""              # a person's, beside a table
    loses_ledger: bool = False  # before today's program starts
    slow_passes: int = 0        # the batch is slow, and is killed at this pass; so a part of it has reached the brokers
    has_checkpoint: bool = False

    def job(self, name, folder, at, make):
        """at: {cluster: peer}"""
        how = {"settings": self.settings, "make": make}
        if name.startswith("sql"):
            return OrdersJob(at["here"], folder, name, make=make, **self.settings)
        if name.startswith("shared-sql"):
            return OrdersJob(at["here"], folder, name, "transactional", TO_TOPIC, make=make, **self.settings)
        if name.startswith("mirror"):
            how["outputs_at"] = at["there"]
        if name == "set-aside":
            how["configs"] = {"out": {"max.message.bytes": LARGEST}}
        return Job(at["here"], folder, name, **how)


def with_pages(job):
    """The settings of a job that keeps its ledger in Kafka, too."""
    return {"ledger.topic": f"{job}-ledger", "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}


TRANSACTIONAL = {"delivery.mode": "transactional"}
MEMBERS = {"kept": SHARED, "lost": POD}     # by what becomes of the ledger
OLD_VIEW = """CREATE VIEW where_is AS SELECT r.batch, b.state, o.topic, o.partition, o.fence_offset, o.until_offset
FROM oncesink_batch_range r JOIN oncesink_batch b USING (batch) JOIN oncesink_batch_output o USING (batch);"""
VIEW = """CREATE VIEW where_is AS SELECT r.batch, b.state, o.topic, o.partition, o.next_offset
FROM oncesink_batch_range r JOIN oncesink_batch b USING (batch) JOIN oncesink_output o;"""

EACH = {
    "settled": Case(),
    "transactional": Case("transaction-before-commit", TRANSACTIONAL),
    "committed": Case("transaction-after-commit", TRANSACTIONAL),
    "none": Case("transaction-before-commit", {**TRANSACTIONAL, "output.provenance": "none"}, "none"),
    "set-aside": Case("set-aside-after-commit", {"on.bad.record": "set-aside", "error.topic": "set-aside-error"}),
}
SINCE_0_2 = EACH | {
    "headers": Case("deliver-middle", view=VIEW),
    "sql": Case("stage-after-commit"),
    "shared": Case("transaction-before-commit", SHARED),
    "mirror": Case("deliver-middle"),
}
SINCE_0_6 = SINCE_0_2 | {
    "sql-sending": Case("deliver-middle"),
    **{f"shared-{kind}-{moment}-{ledger}": Case(f"transaction-{moment}-commit", settings, loses_ledger=ledger == "lost")
       for kind in ("copy", "sql") for moment in ("before", "after") for ledger, settings in MEMBERS.items()},
}
SINCE_0_8 = SINCE_0_6 | {
    "headers-partly": Case("deliver-middle", slow_passes=20),
    "headers-checkpoint": Case("deliver-middle", slow_passes=62, has_checkpoint=True),      # the checkpoint is at 5 s
    "positions-partly": Case("deliver-middle", {"output.provenance": "positions"}, "none", slow_passes=20),
    "mirror-partly": Case("deliver-middle", slow_passes=20),
    "sql-partly": Case("deliver-middle", slow_passes=20),
    **{f"sql-pages-{moment}-{ledger}":
       Case(f"transaction-{moment}-commit", {"mode": "transactional", **with_pages(f"sql-pages-{moment}-{ledger}")},
            loses_ledger=ledger == "lost")
       for moment in ("before", "after") for ledger in ("kept", "lost")},
}
CASES = {
    "0.1": EACH | {
        "headers": Case("deliver-middle", view=OLD_VIEW),
        "positions": Case("deliver-middle", {"output.provenance": "positions"}, "none"),
    },
    "0.2": SINCE_0_2,
    "0.3": SINCE_0_2,
    "0.4": SINCE_0_2,
    "0.5": SINCE_0_2,
    "0.6": SINCE_0_6,
    "0.7": SINCE_0_6,
    "0.8": SINCE_0_8,
    "0.9": SINCE_0_8,
}
# These have the cases of release_tables.py and release_values.py, too.
WITH_TABLES = ["0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9"]


def clusters(release):
    return ["here", "there"] if "mirror" in CASES[release] else ["here"]


def new_kafka(cluster):
    return Kafka(memory="256m", cluster_id=CLUSTERS[cluster], **KEPT)


def assert_partly_delivered(case, job):
    """The second batch is in doubt, and the output has some of its records."""
    service = job.service
    topic = service.settings["output.topic"]
    ends = getattr(job, "outputs_at", job.topics)("ends", topics=[topic])[topic]
    delivered = sum(each["high"] for each in ends.values()) - FIRST
    assert SECOND // 10 < delivered < SECOND * 9 // 10, ends
    assert service.in_doubt()["planned"] == SECOND
    saved = service.one("SELECT ifnull(sum(records), 0) FROM oncesink_batch_progress")[0]
    service.close_ledger()
    assert 0 < saved < delivered if case.has_checkpoint else saved == 0, (saved, delivered)


# ---- what make_ledgers does

def run_case(name, case, folder, at):
    job = case.job(name, folder, at, make=True)
    service = job.service
    job.feed(FIRST)
    if name == "set-aside":
        at["here"]("create_topics", topics={service.settings["error.topic"]: {"partitions": 3}})
    assert service.run("--until-end") == 0, service.log_tail()
    if case.killed:
        job.feed(SECOND, first=FIRST)
        if name == "set-aside":
            at["here"]("feed", topics={f"{name}-in": [0]}, count=1, seed=4, size=2 * LARGEST)
        is_lone = "group.share" not in case.settings
        # Without --until-end, a lone job may first commit its marks, and be killed in that transaction.
        assert service.run(*["--until-end"] * is_lone, failpoint=f"{case.killed}:kill@{case.slow_passes or 1}",
                           delay_us=DELAY_US if case.slow_passes else None) == -9, service.log_tail()
        if is_lone:     # a member's ledger shows no such batch
            assert service.in_doubt(), service.log_tail()
            service.close_ledger()
    if case.slow_passes:
        assert_partly_delivered(case, job)
    if case.view:
        with contextlib.closing(sqlite3.connect(service.ledger)) as ledger:
            ledger.executescript(PERSONS_OWN + case.view)
    tidy(service)


def tidy(service):
    for path in service.folder.iterdir():
        if path.suffix in (".log", ".conf", ".lock") or path.name.endswith("-shm"):
            path.unlink()


def pack(folder, release, name="left"):
    """What is in the folder: a broker's data for each cluster, and jobs/."""
    archive = ARCHIVES / release / f"{name}.tar.xz"
    archive.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "--sort=name", "--sparse", "-C", folder, "-cJf", archive, "."], check=True)
    return archive


# ---- what the test does

class Left:
    """Goes on where a release has ended."""

    def __init__(self, release, folder, peer, name="left"):
        self.release, self.name, self.folder = release, name, pathlib.Path(folder)
        subprocess.run(["tar", "-C", folder, "-xJf", ARCHIVES / release / f"{name}.tar.xz"], check=True)
        self.peer, self.kafkas, self.at = peer, {}, {}
        self._start("here")

    def _start(self, cluster):
        if cluster not in self.kafkas:
            kafka = self.kafkas[cluster] = new_kafka(cluster)
            shutil.move(self.folder / cluster, kafka.data)
            kafka.log_path.touch()
            kafka.start()
            self.at[cluster] = self.peer.at(kafka.bootstrap)

    def job(self, name):
        if name.startswith("mirror"):
            self._start("there")
        return CASES[self.release][name].job(name, self.folder / "jobs", self.at, make=False)

    def close(self):
        for kafka in self.kafkas.values():
            kafka.__exit__()
