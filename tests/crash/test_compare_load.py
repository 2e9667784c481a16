"""oncesink-recover compare and repair --watch, while pgbench changes a source behind a real Debezium.

5,000 accounts, 2 runs of compare, and 2 kills each of the job and of repair. ONCESINK_SOAK=1: 100,000, 20 and 20.
ONCESINK_SEED=N draws the same changes and moments again.

The last test pauses the connector, and has partitions and tables without a key. After FIRST_ROUNDS random rounds
follow, and new sources with the next seeds, for two minutes, for 30 with ONCESINK_SOAK=1, or for ONCESINK_MINUTES=N.
"""

import collections
import contextlib
import itertools
import json
import random
import re
import signal
import subprocess
import time

import pytest

from copies import EQUAL_S_MAX, GUIDE, await_equal, guide_connector, guide_reader, whole_database
from debezium import Capture, Connect
from drifting import CHANGES, DELETES, KEYS, ROOTS, Tables
from full import SOAK, campaign_s
from kafka import die_with_parent
from manual import blocks
from pgbench import initialize, load
from postgres_tables import LONG
from recover import recover
from seed import new_seed
from service import REPORTS, SLOWNESS, Service, program
from shared_sql import Crew, holders
from sql_case import decoded
from verdicts import RUN_S_MAX, Rows, compare

ACCOUNTS, RUNS, KILLS = (100_000, 20, 20) if SOAK else (5000, 2, 2)
BUSY = ACCOUNTS - 1000      # the load leaves the accounts above this one alone
PARTITIONS = 3
COMPARE_WAIT_S = 2
REPAIR_WAIT_S = 5 * SLOWNESS    # too short only if Debezium sends nothing at all for so long
AIM_S_MAX = 280     # of a busy machine; Database.run allows 300
AIM_EACH = 4
AIM_TRIES = 20      # on a busy machine, the transaction ends before the signal comes
EXTRA_KILLS_MAX = 10

# The event of an update has a placeholder for `body`. It stops the job if repair has deleted the row too soon.
DOCUMENTS = f"""CREATE TABLE documents (id int PRIMARY KEY, version int NOT NULL, body text NOT NULL);
                INSERT INTO documents SELECT id, 0, {LONG} FROM generate_series(1, 200, 2) id;"""
DOCUMENT = rf"""
\set new random(1, 200)
\set changed random(1, 200)
\set gone random(1, 200)
BEGIN;
INSERT INTO documents VALUES (:new, 0, {LONG}) ON CONFLICT DO NOTHING;
UPDATE documents SET version = version + 1 WHERE id IN (:changed, :gone);
DELETE FROM documents WHERE id = :gone;
COMMIT;
"""

PLANT = f"""DELETE FROM pgbench_accounts WHERE aid = {BUSY + 1};
            UPDATE pgbench_accounts SET abalance = 7 WHERE aid = {BUSY + 2};
            INSERT INTO pgbench_accounts VALUES ({ACCOUNTS + 1}, 1, 0, '');"""
PLANTED = Rows(missing=1, surplus=1, differing=1)

# Each locks one table, or its tables in the load's order, so none meets a deadlock.
MIGRATIONS = [
    "ALTER TABLE pgbench_accounts ADD is_closed boolean NOT NULL DEFAULT false",
    "BEGIN; ALTER TABLE pgbench_accounts ADD tier int NOT NULL DEFAULT 5; "
    "ALTER TABLE pgbench_accounts ALTER tier DROP DEFAULT; COMMIT",
    "ALTER TABLE pgbench_accounts ALTER abalance TYPE bigint; "
    "UPDATE pgbench_accounts SET abalance = abalance + 5000000000 WHERE aid <= 10",
    "ALTER TABLE pgbench_accounts ALTER filler TYPE text USING 'account ' || aid",
    "ALTER TABLE pgbench_tellers ALTER tid TYPE bigint; INSERT INTO pgbench_tellers VALUES (5000000000, 1, 0)",
    "ALTER TABLE pgbench_tellers ADD hired timestamptz NOT NULL DEFAULT now()",
    "ALTER TABLE notes ALTER amount TYPE numeric(16,4) USING amount / 7",
    "ALTER TABLE replies ALTER written TYPE timestamptz USING written AT TIME ZONE 'Europe/Oslo'",
    "ALTER TABLE documents ADD token uuid NOT NULL DEFAULT gen_random_uuid()",
    "ALTER TABLE documents ALTER version TYPE bigint USING version + 5000000000",
]
# Changes all rows, and neither an event nor the table's definition tells of it.
REWRITE = """DO $$ BEGIN EXECUTE format('ALTER TABLE pgbench_accounts ALTER abalance TYPE %s USING abalance + 1',
                                        (SELECT pg_typeof(abalance) FROM pgbench_accounts LIMIT 1)); END $$"""
RESTING = f"SELECT aid, abalance FROM pgbench_accounts WHERE aid > {BUSY} ORDER BY aid"

# The job never takes this lock. A transaction has an id once it has written.
IS_REPAIRING = """EXISTS (SELECT FROM pg_locks held JOIN pg_locks own USING (pid)
                          WHERE held.relation = 'pgbench_accounts'::regclass AND held.mode = 'ShareRowExclusiveLock'
                            AND held.granted AND own.locktype = 'transactionid')"""
AWAIT_REPAIRING = f"""DO $$ BEGIN
    WHILE NOT {IS_REPAIRING} AND clock_timestamp() < now() + interval '{AIM_S_MAX} s' LOOP
        PERFORM pg_sleep(0.003);
    END LOOP; END $$"""


class Scene:
    """A source under load, Debezium, and a job with so many processes that has filled its copy."""

    def __init__(self, source, copy, capture, service, draw):
        self.source, self.copy, self.capture, self.service, self.draw = source, copy, capture, service, draw
        self.crew = None
        self.services = [service]
        self.load = contextlib.ExitStack()

    def share(self, members):
        self.service.settings["input.topics"] = ",".join(self.capture.ends())     # a shared job names its topics
        self.crew = Crew(self.service, members)
        self.services = self.crew.services

    def assert_running(self):
        for service in self.services:
            assert service.running(), f"the job has stopped by itself:\n{service.log_tail()}"

    def await_true(self, what, condition, log=lambda: ""):
        deadline = time.monotonic() + EQUAL_S_MAX
        while not condition():
            self.assert_running()
            assert time.monotonic() < deadline, f"not true: {what}\n{self.service.log_tail()}\n{log()}"
            time.sleep(0.3)

    def kill_job(self):
        """And starts it again. A member loses its ledger."""
        self.assert_running()
        number = self.draw.randrange(len(self.services))
        if self.crew:
            self.crew.kill(number)
        else:
            self.service.kill()
            self.service.wait()
        time.sleep(self.draw.uniform(0, 1))
        self.services[number].start(ready=False)

    def lag_s(self, since):
        """The longest way from the source to Kafka, of the events behind these offsets."""
        self.capture.add_mark()
        self.capture.await_marks()
        records = self.capture.connect.topics("fetch", to=self.capture.ends(), **{"from": since})["records"]
        return max(record["timestamp"] - json.loads(decoded(record["value"]))["payload"]["source"]["ts_ms"]
                   for record in records if record["value"]) / 1000

    def finish(self):
        """Ends the load. Then the copy must become equal, by the tests' own comparison."""
        self.load.close()
        self.capture.catch_up()
        await_equal(self.service, self.source, self.copy)
        self.assert_running()


@pytest.fixture(scope="module")
def connect(topics):
    """It stores its offsets often, so that a slot soon tells what Kafka has. By default its producer isn't
    idempotent: a retry on a busy machine would repeat rows of the table without a key."""
    settings = {"offset.flush.interval.ms": 500, "producer.enable.idempotence": "true"}
    with Connect(topics, ["postgres"], settings=settings) as running:
        yield running


@pytest.fixture
def scene(source, new_capture, database, whole_database_job, topics, tmp_path, members):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}")
    initialize(source, "tGpf")
    source.run(f"DELETE FROM pgbench_accounts WHERE aid > {ACCOUNTS}; {DOCUMENTS}")
    whole_database_job.settings.update({"source.database": source.address, "output.alter.columns": "true"})
    capture = new_capture(source, {"topic.creation.default.message.timestamp.type": "LogAppendTime"}, PARTITIONS)
    capture.catch_up()
    made = Scene(source, database, capture, whole_database_job, random.Random(seed))
    with made.load, contextlib.ExitStack() as processes:
        made.load.enter_context(load(source, tmp_path, BUSY, seed, [DOCUMENT]))
        capture.connect.await_true(lambda: len(capture.ends()) == len(source.types()), "a topic for each table")
        if members > 1:
            made.share(members)
        for service in made.services:
            processes.callback(service.close)
            service.start(ready=False)
        made.await_true("the copy has all tables", lambda: source.types().keys() <= database.types().keys())
        made.await_true("and all accounts", lambda: database.rows("SELECT count(*) FROM pgbench_accounts") == [(ACCOUNTS,)])
        if members > 1:
            made.await_true("each member has partitions", lambda: len(holders(topics, made.service)) == members)
        yield made


def compare_until_right(scene, wanted):
    """compare may be wrong only if Debezium was later than --wait allows. Then it gets a longer one."""
    wait_s = COMPARE_WAIT_S
    while True:
        since = scene.capture.ends()
        found = compare(scene.service, "--wait", wait_s)
        scene.assert_running()
        assert found.tables.keys() == scene.source.types().keys() and not found.left_out(), str(found)
        assert found.where("why") in ({}, {"public.pgbench_history": "it has no key, and kept changing"})
        if found.differences() == wanted:
            return found
        lag_s = scene.lag_s(since)
        assert lag_s > wait_s, f"Debezium took at most {lag_s} s, but compare says:\n{found}"
        print(f"a run doesn't count: Debezium took {lag_s} s, with --wait {wait_s}")
        wait_s *= 2


@pytest.mark.parametrize("members", [1, 3])
def test_compare_raises_no_false_alarm_and_finds_three_planted_rows(scene):
    changing = 0
    for _ in range(RUNS):
        found = compare_until_right(scene, {})
        assert found.tables["public.pgbench_accounts"].rows == ACCOUNTS
        changing += sum(table.changing for table in found.tables.values())
    assert changing, "compare has met no change that was under way"

    scene.copy.run(PLANT)
    accounts = compare_until_right(scene, {"public.pgbench_accounts": PLANTED}).tables["public.pgbench_accounts"]
    assert accounts.columns == ["abalance"]
    assert accounts.examples == Rows(missing=[f"({BUSY + 1})"], surplus=[f"({ACCOUNTS + 1})"], differing=[f"({BUSY + 2})"])
    print(f"members: {len(scene.services)}; no false alarm in {RUNS} runs, in which {changing} rows kept changing")


class Watch:
    """repair --watch. With --delete, since a wrong delete is what would stop the job."""

    def __init__(self, service):
        # The job writes its own file anew at each start.
        self.file, self.log_path = service.folder / "repair.conf", service.folder / "repair.log"
        self.file.write_text(service.file.read_text())
        self.start()

    def start(self):
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                [program("oncesink-recover"), "repair", "--watch", "--delete", "--yes", "--wait", str(REPAIR_WAIT_S), self.file],
                stdout=log, stderr=log, stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)

    def log(self):
        return self.log_path.read_text(errors="replace")

    def close(self):
        self.process.kill()
        self.process.wait()

    def kill(self, copy, tries):
        """And starts it again. Returns whether it had written rows, and not committed them."""
        assert self.process.poll() is None, f"repair has ended by itself:\n{self.log()[-4000:]}"
        for left in reversed(range(tries)):
            self.process.send_signal(signal.SIGSTOP)
            was_repairing = copy.rows(f"SELECT {IS_REPAIRING}") == [(True,)]
            if was_repairing or not left:
                break
            self.process.send_signal(signal.SIGCONT)
            time.sleep(0.01)
        self.close()
        self.start()
        return was_repairing


def kill_both(scene, watch, migrations, aimed):
    """Kills the job at any moment. Kills repair at any moment, too, or aimed at its writing."""
    for sql in [*migrations, *([REWRITE] if aimed else [])]:
        scene.source.run(sql)
        time.sleep(scene.draw.uniform(0, 0.5))
    time.sleep(scene.draw.uniform(0, REPAIR_WAIT_S))
    scene.kill_job()
    if aimed:
        scene.copy.run(AWAIT_REPAIRING)
    else:
        time.sleep(scene.draw.uniform(0, REPAIR_WAIT_S))
    return watch.kill(scene.copy, AIM_TRIES if aimed else 1)


@pytest.mark.parametrize("members", [1, 3])
def test_migrations_and_kills_leave_a_copy_that_equals_its_source(scene):
    migrations = scene.draw.sample(MIGRATIONS, len(MIGRATIONS))
    with contextlib.closing(Watch(scene.service)) as watch:
        rounds = [scene.draw.randrange(KILLS) for _ in migrations]
        met = [kill_both(scene, watch, [sql for sql, due in zip(migrations, rounds) if due == number], number % AIM_EACH == 1)
               for number in range(KILLS)]
        while not any(met) and len(met) < KILLS + EXTRA_KILLS_MAX:
            met.append(kill_both(scene, watch, [], aimed=True))
        assert any(met), f"no kill met repair while it wrote:\n{watch.log()[-4000:]}"

        def await_healed():
            rows = scene.source.rows(RESTING)
            scene.await_true("the resting accounts are repaired", lambda: scene.copy.rows(RESTING) == rows,
                             lambda: watch.log()[-4000:])
        await_healed()
        # repair goes through all tables at its start. This migration it has to notice.
        scene.source.run(REWRITE)
        await_healed()
        scene.finish()
        watch.process.terminate()
        assert watch.process.wait(EQUAL_S_MAX) == 0 and not REPORTS.search(watch.log()), watch.log()[-4000:]
    for service in scene.services:
        service.stop()
    print(f"members: {len(scene.services)}; {len(met)} kills each of the job and of repair, {sum(met)} while repair wrote")


# ── a connector that pauses ──

# A round lets the copy drift, changes the source, and runs compare and repair while those changes are under way.
Round = collections.namedtuple("Round", "drift is_paused changes options")
DRIFTS = [None, "damage", "damage", "new column", "new month", "dropped month"]
FIRST_ROUNDS = [Round(None, True, CHANGES, []), Round(None, True, DELETES, ["--delete"]),
                Round("new month", False, [], ["--delete"]), Round("damage", False, [], ["--delete"])]
RANDOM_ROUNDS = 20      # for each source
UNPROVEN = 3
WAITS_S = [1, 2, 4, 8, 16, 32, 64]
OUTCOMES = ["compare: 0", "compare: 2", "repairs of wrong rows in a pause", "rows repaired"]


def draw_round(draw):
    changes = draw.choices(draw.choice([CHANGES, CHANGES, DELETES]), k=draw.choice([0, 1, 5, 30]))
    options = draw.choice([[], ["--delete"], ["--delete"], ["--delete", "--table", draw.choice(list(KEYS))]])
    return Round(draw.choice(DRIFTS), draw.random() < 0.25, changes, options)


class PausingScene(Scene):
    """The guide's connector, heartbeat, job and reader. With an odd seed, a partition's events have the root's topic."""

    def __init__(self, connect, source, copy, folder, seed, counts):
        name, draw = source.name, random.Random(seed)
        self.counts, self.is_via_root, self.is_paused = counts, seed % 2 == 1, False
        source.run("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC")
        self.tables = Tables(source, copy, draw, folder / f"{name}.txt")
        table, settings = blocks(GUIDE, "The heartbeat")[:2]
        source.run(f"{table} CREATE PUBLICATION {name} FOR ALL TABLES WITH (publish_via_partition_root = {self.is_via_root})")
        capture = Capture(connect, name, source, settings={
            **guide_connector(name, source), **dict(re.findall(r"^(\S+) += (.+)$", settings, re.M)),
            "heartbeat.interval.ms": 500, "slot.name": name, "publication.name": name})
        excluded = [f"{root}_{month}" for root in ROOTS for month in self.tables.months] if self.is_via_root else ROOTS
        service = Service(folder / name, {
            **whole_database(connect.topics.bootstrap, name, copy), **guide_reader(name, source),
            "input.topics.exclude": ",".join(f"{name}.public.{table}" for table in excluded),
            "topics.refresh.interval.ms": 1000, "batch.interval.ms": 200})
        super().__init__(source, copy, capture, service, draw)

    def close(self):
        self.service.close()
        self.capture.close()
        self.source.await_rows(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{self.source.name}'", [(False,)])
        self.source.run(f"SELECT pg_drop_replication_slot('{self.source.name}')")

    def pause(self, is_paused):
        connect, path = self.capture.connect, f"/connectors/{self.capture.prefix}"
        verb, state = ("pause", "PAUSED") if is_paused else ("resume", "RUNNING")
        connect.ask("PUT", f"{path}/{verb}")
        connect.await_true(lambda: connect.ask("GET", f"{path}/status")[1]["tasks"][0]["state"] == state, state)
        self.is_paused = is_paused

    def catch_up(self):
        """Connect confirms a position only when Kafka has all events before it, and the heartbeat moves it on."""
        (lsn,), = self.source.rows("SELECT pg_current_wal_lsn()")
        self.await_true("Kafka has all events", lambda: self.source.rows(
            f"SELECT FROM pg_replication_slots WHERE slot_name = '{self.source.name}' AND confirmed_flush_lsn > '{lsn}'"))
        excluded = self.service.settings["input.topics.exclude"].split(",")
        ends = collections.Counter({topic: each["0"] for topic, each in self.capture.ends().items() if topic not in excluded})
        self.await_true("the job has written them", lambda: ends <= collections.Counter(
            dict(self.service.rows("SELECT topic, next_offset FROM oncesink_lag"))))

    def ask(self, command, *options, again=(75,), waits_s=WAITS_S):
        """(the exit code, the tables' answers). A busy machine may need a longer --wait for an answer, but not for safety."""
        for wait_s in waits_s:
            answer = recover(command, self.service.file, "--json", "--wait", wait_s, *options, timeout_s=RUN_S_MAX)
            tables = answer.json().get("tables", []) if answer.text else []
            self.tables.say(f"-- {command} --wait {wait_s} {' '.join(options)}: exit {answer.code}\n{answer.complaint}",
                            *(str({name: value for name, value in table.items() if value}) for table in tables))
            self.assert_running()
            assert answer.code in (0, 2, UNPROVEN, 75, 77) and not REPORTS.search(answer.complaint), answer
            self.counts[f"{command}{' in a pause' * self.is_paused}: {answer.code}"] += 1
            if self.is_paused or answer.code not in again:
                return answer.code, tables
        raise AssertionError(f"the connector runs, but {command} can't tell: {answer}")

    def play(self, round_):
        tables = self.tables
        tables.say(f"\n-- a round with {round_.drift}{', paused' * round_.is_paused}")
        if round_.drift == "new month":     # an event of the root needs its partition in the copy
            month = tables.add_month(in_copy=self.is_via_root)
            self.catch_up()
        elif round_.drift == "dropped month":
            month = tables.drop_month()
            self.catch_up()
        elif round_.drift == "new column":
            tables.add_column()
        elif round_.drift == "damage":
            tables.damage()
        drift = tables.wrong()
        self.pause(round_.is_paused)

        tables.change(round_.changes)
        is_hasty = round_.is_paused and self.draw.random() < 0.7     # else it waits long for the heartbeat
        code, said = self.ask("compare", "--strict", waits_s=[0] if is_hasty else WAITS_S)
        if round_.changes and not round_.is_paused:
            self.catch_up()
        found = tables.wrong()
        assert code != 2 or drift or round_.is_paused or round_.changes, "compare raises a false alarm"
        equal = {table["table"].removeprefix("public.") for table in said if table["verdict"] == "equal"}
        assert code != 0 or not found, f"compare ends with 0, but rows are wrong: {found}"
        assert not equal & found.keys(), f"compare calls {equal} equal, but rows are wrong: {found}"

        if not round_.is_paused:
            tables.change(round_.changes)
        self.ask("repair", "--yes", *round_.options)
        if round_.is_paused:
            assert tables.wrong() <= found, "repair has left more wrong rows than it found"
            self.counts["repairs of wrong rows in a pause"] += bool(found)
            self.pause(False)
            found = drift   # the events mend the others
        self.catch_up()
        left = tables.wrong()
        assert left <= found, f"after repair and all events, more rows are wrong: {left}; before: {found}"
        if not round_.changes:
            self.counts["rows repaired"] += sum(found[table] - left[table] for table in KEYS)
        if round_.drift == "new month" and not self.is_via_root:
            tables.attach(month)
        if round_.drift == "dropped month" and not self.is_via_root:
            tables.drop(self.copy, month)
        self.counts["rounds"] += 1

    def run(self, rounds):
        self.capture.await_marks()
        self.service.start()
        self.catch_up()
        assert not self.tables.wrong()
        for round_ in rounds:
            self.play(round_)
        self.tables.change(CHANGES)     # a new column is unproven until an event has it, also in an empty table
        self.catch_up()
        if self.tables.wrong():
            self.ask("repair", "--yes", "--delete")
        assert not self.tables.wrong(), "repair can't make the copy equal"
        assert self.ask("compare", "--strict", again=(75, UNPROVEN))[0] == 0, "the copy is equal, but compare doesn't say so"
        self.service.stop()


def test_equal_is_true_and_repair_does_no_harm_though_the_connector_pauses(connect, logical_postgres, postgres, tmp_path):
    seed, counts = new_seed(), collections.Counter()
    until = time.monotonic() + campaign_s()
    while not counts or time.monotonic() < until:
        print(f"\nONCESINK_SEED={seed}; its story is {tmp_path}/pauses{seed}.txt", flush=True)
        source, copy = (server.create(f"pauses{seed}") for server in (logical_postgres, postgres))
        with contextlib.closing(PausingScene(connect, source, copy, tmp_path, seed, counts)) as scene:
            drawn = (draw_round(scene.draw) for _ in range(RANDOM_ROUNDS) if time.monotonic() < until)
            scene.run(itertools.chain(FIRST_ROUNDS, drawn))
        print(f"so far: {dict(sorted(counts.items()))}", flush=True)
        connect.topics("delete_topics", topics=list(scene.capture.ends()))
        seed += 1
    assert all(counts[outcome] for outcome in OUTCOMES), f"not each of {OUTCOMES} was seen"
