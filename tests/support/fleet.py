"""A job with ledger.topic, and the machines that run it. A machine is a folder with the job's settings.

    fleet = Fleet(topics, folder, name, cluster.proxied_bootstrap)
    first, second = fleet.add().start(), fleet.add().start()    # one of them is the standby
    fleet.feed(100); fleet.await_output(100)
    fleet.await_work().kill()
    fleet.assert_exact()

The SQL draws a random token for each record, and puts it into a table and into the output. So SQL that runs twice shows,
even if each side has the record once. The peer and Python's sqlite3 read them, and share no code with the product.
"""

import base64
import collections
import json
import re
import shutil
import subprocess
import time

from markers import advised_aborts, kafka_transactions
from service import REPORTS, SLOWNESS, Service, program
from trouble import await_true

SQL = """CREATE TABLE IF NOT EXISTS tickets (part INTEGER, place INTEGER, token TEXT);
CREATE INDEX IF NOT EXISTS by_place ON tickets (place, part);
INSERT INTO tickets SELECT partition, offset, hex(randomblob(16)) FROM batch;
INSERT INTO output (value) SELECT json_array(part, place, token) FROM batch JOIN tickets ON (part, place) = (partition, offset);
"""
PARTITIONS = 2
SESSION_MS = 1500
WAIT_S_MAX = 120 * SLOWNESS
STEP_S = 0.005
TRY_AGAIN = 75


class Machine(Service):
    """Its name is its client.id, by which the proxy knows its requests."""

    def __init__(self, folder, name, settings):
        super().__init__(folder / name, {**settings, "client.id": name, "ledger.path": folder / name / "disk" / "ledger.db"})
        self.name, self.disk = name, self.ledger.parent
        self.disk.mkdir()
        self.is_on = False      # its service manager is at work
        self._arguments = ()
        self._read = 0          # bytes of its log

    def __repr__(self):
        return self.name

    def start(self, *arguments, **how):
        self.is_on, self._arguments = True, arguments
        return super().start(*arguments, ready=False, **how)

    def start_again(self):
        self.start(*self._arguments)

    def kill(self):
        """If it has ended by itself, Fleet.step has not seen the exit code yet."""
        self.is_on = False
        super().kill()
        assert self.process.returncode in (-9, TRY_AGAIN), f"{self}: exit {self.process.returncode}\n{self.log_tail()}"

    def lose_disk(self):
        self.close_ledger()
        shutil.rmtree(self.disk)
        self.disk.mkdir()

    def is_restoring(self):
        return (self.disk / "ledger.db.restoring").exists()

    def last_lines(self):
        return "\n".join([line for line in self.log_tail(200_000).splitlines() if " debug: " not in line][-12:])

    def new_lines(self):
        with self.log_path.open("rb") as log:
            log.seek(self._read)
            lines = log.read().rpartition(b"\n")
        self._read += len(lines[0] + lines[1])
        return lines[0].decode(errors="replace")


class Fleet:
    """`skipped_markers`: the cluster's function of that name."""

    def __init__(self, topics, folder, name, bootstrap, skipped_markers, settings=None):
        self.topics, self.folder, self.name, self.skipped_markers = topics, folder / name, name, skipped_markers
        self.input, self.output, self.ledger_topic = f"{name}-in", f"{name}-out", f"{name}-ledger"
        topics("create_topics", topics={topic: {"partitions": PARTITIONS} for topic in (self.input, self.output)})
        self.folder.mkdir()
        (self.folder / "job.sql").write_text(SQL)
        self.settings = {
            "job.name": name, "bootstrap.servers": bootstrap, "input.topics": self.input, "output.topic": self.output,
            "pipeline.sql": self.folder / "job.sql", "delivery.mode": "transactional", "ledger.topic": self.ledger_topic,
            "batch.interval.ms": 0, "session.timeout.ms": SESSION_MS, "heartbeat.interval.ms": 200,
            "log.level": "debug",       # it has a line for each batch
            **(settings or {})}
        self.machines = []
        self.worker, self.batch = None, 0       # the newest batch that was settled, and by which machine
        self.counts = collections.Counter()
        self._aborts = set()

    def add(self):
        self.machines.append(Machine(self.folder, f"{self.name}-{len(self.machines)}-machine", self.settings))
        return self.machines[-1]

    def close(self):
        for machine in self.machines:
            machine.close()

    def told(self):
        return "".join(f"\n── {machine.log_path}\n{machine.last_lines()}" for machine in self.machines)

    def keep_evidence(self):
        """The brokers end with the test. Saves the ledger's topic, and prints whether a new machine could restore it now."""
        for machine in self.machines:
            machine.close()
        to = {self.ledger_topic: {0: self.ends(self.ledger_topic)[0]["stable"]}}
        for isolation in "read_committed", "read_uncommitted":
            (self.folder / f"{isolation}.json").write_text(json.dumps(self.topics("fetch", to=to, isolation=isolation)))
        last = self.add()
        last._write_settings()
        print(subprocess.run([program("oncesink-recover"), "verify", last.file], capture_output=True, text=True, timeout=200))

    def begin_feed(self, count, **how):
        return self.topics.begin("feed", topics={self.input: list(range(PARTITIONS))}, count=count, style="json", **how)

    def feed(self, count):
        self.begin_feed(count).result()

    # ── the service managers ──

    def step(self, ends=()):
        """Reads the logs, and starts again after exit code 75. Any other end fails, unless its code is in `ends`."""
        for machine in self.machines:
            code = machine.process.poll() if machine.is_on else None
            self._read_log(machine)
            if code == TRY_AGAIN:
                self.counts["exits with 75"] += 1
                machine.start_again()
            elif code is not None:
                machine.is_on = False
                assert code in ends, f"{machine}: exit {code}{self.told()}\n{self.skipped_markers()}"

    def _read_log(self, machine):
        lines = machine.new_lines()
        assert not REPORTS.search(lines), machine.log_tail(20000)
        for batch in map(int, re.findall(r"batch (\d+) settled", lines)):
            if batch > self.batch:
                self.counts["takeovers"] += self.worker not in (None, machine)
                self.worker, self.batch = machine, batch
        for what, words in (("restores", "the ledger is restored"), ("new producers", "replacing its producer")):
            self.counts[what] += lines.count(words)
        if "hanging transaction" in lines:
            self._abort_hanging(machine)

    def _abort_hanging(self, machine):
        """T10, the skipped marker. This is Kafka's defect, and the only thing for which a person may be needed."""
        for arguments in advised_aborts(machine) - self._aborts:
            assert self.output in self.skipped_markers(), f"no marker was skipped{self.told()}"
            kafka_transactions(arguments)
            self._aborts.add(arguments)
            self.counts["hanging transactions"] += 1

    def until(self, what, holds, ends=()):
        deadline = time.monotonic() + WAIT_S_MAX
        while not holds():
            assert time.monotonic() < deadline, f"{what}: not within {WAIT_S_MAX} s{self.told()}"
            time.sleep(STEP_S)
            self.step(ends)

    def sleep(self, seconds):
        end = time.monotonic() + seconds
        self.until("a pause", lambda: time.monotonic() >= end)

    def await_work(self, but=None):
        """The machine that settles the next batch."""
        self.step()
        before = self.batch
        self.until("a batch" if but is None else f"a takeover from {but}", lambda: self.batch > before and self.worker is not but)
        return self.worker

    def await_output(self, count):
        self.until(f"{count} records in the output", lambda: len(self.in_output()) >= count)

    def run(self, machine, ends=(0,)):
        """To the end of the input. Returns the exit code."""
        machine.start("--until-end")
        self.until(f"the end of {machine}", lambda: not machine.is_on, ends)
        return machine.process.returncode

    # ── the verdict ──

    def ends(self, topic):
        return {int(partition): each for partition, each in self.topics("ends", topics=[topic])[topic].items()}

    def in_output(self):
        """Sorted, since the brokers answer for their partitions in any order."""
        to = {partition: each["stable"] for partition, each in self.ends(self.output).items()}
        found = self.topics("fetch", to={self.output: to}, isolation="read_committed")["records"]
        return sorted(tuple(json.loads(base64.b64decode(record["value"]))) for record in found)

    def assert_exact(self):
        """All machines die, and a new one does the rest. Returns the number of records."""
        self.step()
        for machine in self.machines:
            if machine.is_on:
                machine.kill()
        last = self.add()
        self.run(last)
        assert "the ledger is restored" in last.log_path.read_text(), self.told()
        await_true("no transaction is open", lambda: all(each["stable"] == each["high"] for each in self.ends(self.output).values()))
        assert last.one("PRAGMA integrity_check")[0] == "ok"
        table = [tuple(row) for row in last.rows("SELECT part, place, token FROM tickets")]
        sent = [(partition, offset) for partition, each in self.ends(self.input).items() for offset in range(each["high"])]
        self._assert_same("the table differs from the input", sent, [row[:2] for row in table])
        self._assert_same("the output differs from the table", table, self.in_output())
        return len(sent)

    def _assert_same(self, fault, wanted, found):
        wanted, found = collections.Counter(wanted), collections.Counter(found)
        missing, surplus = sorted((wanted - found).elements()), sorted((found - wanted).elements())
        assert not missing and not surplus, (f"{fault}: it lacks {len(missing)}, such as {missing[:3]}, and has "
                                             f"{len(surplus)} more, such as {surplus[:3]}{self.told()}")
