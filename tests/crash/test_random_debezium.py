"""Random tables and transactions go through a real Debezium, whose Kafka Connect is killed, so that events repeat. Each
copy equals its source, or the job has said why not: in a warning or a dead letter, with a cause that is true of the table.

A round has a source and a connector of its own, and two jobs. One creates its tables; the other fills the source's own
DDL. Several times the source changes, the jobs catch up in batches of a random size, and each table is judged.

Rounds go on for two minutes, for 30 with ONCESINK_SOAK=1, or for ONCESINK_MINUTES=N.
ONCESINK_SEED=N draws the same tables and transactions again.
A round that fails leaves its folder, with its story, its SQL, the events, logs and ledgers.
"""

import collections
import hashlib
import json
import random
import re
import shutil
import time

from campaign import FOLDER, data
from copies import Copy, differences, guide_connector, guide_settings, texts_as
from debezium import LOGICAL, Capture, Connect
from full import campaign_s
from postgres import Postgres
from postgres_tables import COMMON
from random_source import copy_ddl, draw_tables, draw_transactions, source_ddl
from seed import new_seed

TABLES = 12
TRANSACTIONS = 60       # between two comparisons
ROUND_S_MIN = 40        # of the long form, which leaves the processors to other tests
CRASH_S_MIN = 150       # between two crashes: a start of Connect costs more than a round
EQUAL_SHARE_MIN = 0.25
NEVER = {"offset.flush.interval.ms": 24 * 3600 * 1000}      # the test says when Connect stores its offsets

ROUTER = {"transforms": "shards", "transforms.shards.type": "io.debezium.transforms.ByLogicalTableRouter",
          "transforms.shards.topic.regex": r"(.*\.t\d+)_[ab]", "transforms.shards.topic.replacement": "$1"}


def may_erase(table, seen):
    """Debezium sends null for an unchanged large real[] or inet[], and a text[] has the schema of the latter. Such an event
    is set aside, so its row keeps its key and values."""
    return bool({"real[]", "text[]"} & {*table.large.values()}) and table.identity != "FULL"


def may_collide(table, seen):
    """A row may come while another one still has its unique value. It is refused, and later events miss it."""
    return table.has_unique and (table.partitions > 1 or seen["repeats"] or seen["truncates"] and table.is_routed
                                 or may_erase(table, seen))


# What a job may say. name: (its words, whether that can be true of a table `t` whose topic has the events `seen`)
CAUSES = {
    "truncate over partitions": (
        r"truncate.*several partitions", lambda t, seen: seen["truncates"] and t.partitions > 1),
    "truncate of a shard": (
        r"truncate.*several source tables", lambda t, seen: seen["truncates"] and t.is_routed),
    "repeated key change": (
        r"repeated a change of a primary key", lambda t, seen: seen["repeats"] and seen["key changes"] and t.large),
    "placeholder without its row": (
        r"placeholder|unavailable|large value|TOAST",
        lambda t, seen: seen["placeholders"] and (seen["repeats"] or seen["key changes"] and t.partitions > 1
                                                  or seen["key changes"] and may_erase(t, seen) or may_collide(t, seen))),
    "null for a large value": (r"a null would erase a large value", may_erase),
    "repeats without a key": (
        r"seems to repeat events", lambda t, seen: seen["repeats"] and seen["events without a key"]),
    "no equal row": (
        r"no row that equals", lambda t, seen: seen["events without a key"] and (t.partitions > 1 or seen["repeats"])),
    "unique value out of order": (r"unique constraint \"\w+_(u_key|identity)", may_collide),
}


class Round:
    def __init__(self, topics, connect, server, seed):
        self.topics, self.connect, self.server = topics, connect, server
        self.name = f"random_{seed}"
        self.draw = random.Random(seed)
        self.folder = FOLDER / self.name
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        self.counts = collections.Counter()
        self.key_has_table = self.draw.random() < 0.5
        self.tables = draw_tables(self.draw, TABLES, self.key_has_table)
        self.seen = {table.name: collections.Counter() for table in self.tables}
        self.events, self.positions = set(), {}
        self.source, self.capture, self.copies = None, None, {}

    def write(self, file, text):
        with (self.folder / file).open("a") as opened:
            opened.write(text)

    def say(self, *words):
        self.write("story.txt", " ".join([time.strftime("%H:%M:%S"), *map(str, words)]) + "\n")

    def topic(self, table):
        return f"{self.name}.public.{table.name}"

    def run_sql(self, what, sql):
        self.say(what)
        self.write("source.sql", f"-- {what}\n{sql}")
        self.source.run(sql)

    def begin(self):
        self.source = self.server.create(self.name)
        self.run_sql("the tables", source_ddl(self.tables))
        self.run_sql("rows for the snapshot", draw_transactions(self.draw, self.tables, TRANSACTIONS, only_inserts=True))
        self.topics("create_topics", topics={self.topic(table): {"partitions": table.partitions} for table in self.tables})
        self.capture = Capture(self.connect, self.name, self.source, settings={
            **guide_connector(self.name, self.source), "slot.name": self.name, **ROUTER,
            "transforms.shards.key.enforce.uniqueness": self.key_has_table})
        _, options = guide_settings("Foreign keys and triggers")["output.database"].split("?")
        for kind, ddl in {"created": COMMON, "own": copy_ddl(self.tables)}.items():
            target = self.server.create(f"{self.name}_{kind}")
            target.run(ddl)
            self.copies[kind] = Copy(self.topics, self.folder, target.name, target, **{
                "input.topics": ",".join(map(self.topic, self.tables)), "output.database": f"{target.address}?{options}",
                "output.create.tables": str(kind == "created").lower()})
        self.capture.catch_up()

    def change(self):
        self.run_sql("transactions", draw_transactions(self.draw, self.tables, TRANSACTIONS))
        self.capture.catch_up()

    def run(self, crashes):
        """A seed draws the same with and without the crash."""
        self.begin()
        self.change()
        self.judge()
        if crashes:
            self.capture.store_offsets()
        self.change()
        # The repeats come in the run that has the events themselves, or in a later one.
        if self.draw.random() < 0.5:
            self.judge()
        if crashes:
            self.say("Connect is killed")
            self.connect.crash()
            self.counts["crashes"] += 1
        self.change()
        self.counts.update(self.judge())
        for seen in self.seen.values():
            self.counts.update(seen)

    def read_events(self):
        """What has happened to a table is taken from its topic, not from the job."""
        ends = self.capture.ends()
        ends = {topic: ends[topic] for topic in map(self.topic, self.tables)}
        lines = []
        for record in self.topics("fetch", to=ends, isolation="read_uncommitted", **{"from": self.positions})["records"]:
            key, event = (record[part] and json.loads(data(record[part]))["payload"] for part in ("key", "value"))
            if event:
                source, seen = event.pop("source"), self.seen[record["topic"].rpartition(".")[2]]
                which = source["table"], source["lsn"], event["op"], str(key)
                is_repeat = event["op"] != "r" and which in self.events
                self.events.add(which)
                seen.update({"events": 1, "repeats": is_repeat, "truncates": event["op"] == "t",
                             "events without a key": key is None and event["op"] != "t",
                             "key changes": "__debezium.oldkey" in dict(record["headers"]),
                             "placeholders": bool(re.search("__debezium_unav|X19kZWJleml1bV91|95, 95, 100", str(event)))})
                shown = [*which, "again" * is_repeat, *(short(event[part]) for part in ("before", "after"))]
            else:
                shown = ["tombstone", key]
            lines.append(f"{record['topic']}[{record['partition']}]@{record['offset']} {' '.join(map(str, shown))}\n")
        self.write("events.txt", "".join(lines))
        self.positions = ends

    def judge(self):
        """Lets the jobs catch up. Returns the outcomes of all tables of both copies."""
        self.read_events()
        texts, types = self.source.texts(), self.source.types()
        rows = {f"public.{table.name}": [short(row) for shard in table.shards for row in texts[f"public.{shard}"]]
                for table in self.tables}
        types = {f"public.{table.name}": types[f"public.{table.shards[0]}"] for table in self.tables}
        outcomes, faults = [], []
        for kind, copy in self.copies.items():
            size = copy.service.settings["batch.max.records"] = self.draw.choice([25, 100, 0])
            self.say(f"{kind} catches up, with batch.max.records = {size}")
            copy.until_end()
            copied = {name: list(map(short, each)) for name, each in texts_as(copy.target, types).items()}
            for table in self.tables:
                name = f"public.{table.name}"
                outcome, fault = self.outcome(table, copy.service, rows[name], copied)
                outcomes.append(outcome)
                self.say(f"{kind} {table.name}: {outcome}")
                if fault:
                    self.write("rows.txt", "".join(f"{side} {table.name} {row}\n" for side, each in (
                        ("source", rows), (kind, copied)) for row in each.get(name, [])))
                    faults.append(f"{kind} {table.name} {fault}\n{table.ddl(table.shards[0])}"
                                  f"{table.partitions} partitions, {dict(+self.seen[table.name])}")
        assert not faults, "\n\n".join([f"the folder is {self.folder}", *faults])
        return outcomes

    def outcome(self, table, service, rows, copied):
        """(its name, what is wrong or None). A dead letter needs a true cause even if the table is equal."""
        seen, key = self.seen[table.name], f"public.{table.name}"

        def cause(text):
            return next((name for name, (words, is_true) in CAUSES.items()
                         if re.search(words, text) and is_true(table, seen)), None)
        letters = [row["reason"] for row in service.rows("SELECT reason FROM set_aside_records WHERE topic = ?",
                                                         self.topic(table))]
        # A warning about dead letters quotes the first one, which `letters` has.
        warnings = [line for line in re.findall(r" warning: (.*)", service.log_path.read_text(errors="replace"))
                    if re.search(rf"\b{table.name}\b", line) and "set aside" not in line]
        difference = differences({key: rows}, copied).get(key)
        causes = [each for each in map(cause, letters + warnings) if each]
        if untrue := [letter for letter in letters if not cause(letter)]:
            return "wrong", f"has a dead letter without a true cause: {untrue[0]}"
        if not difference:
            return "equal, with dead letters" if letters else "equal", None
        if causes:
            return causes[0], None
        return "wrong", f"differs, and the job has said only {warnings}: {difference}"

    def close(self, keep):
        for copy in self.copies.values():
            copy.service.close()
        if keep:
            shutil.copy(self.connect.log_path, self.folder / "connect.log")
            return
        self.capture.close()
        self.server.admin.await_rows("SELECT count(*) FROM pg_replication_slots WHERE active", [(0,)])
        self.source.run(f"SELECT pg_drop_replication_slot('{self.name}')")
        self.server.admin.run("".join(f"DROP DATABASE {self.name}{kind} WITH (FORCE);" for kind in ("", "_created", "_own")))
        self.topics("delete_topics", topics=[topic for topic in self.topics("list_topics")["topics"]
                                             if topic.startswith(self.name)])
        shutil.rmtree(self.folder)


def short(row):
    """Long values as their beginning and a hash of the whole."""
    return row and {column: f"{text[:10]}…{hashlib.sha256(text.encode()).hexdigest()[:12]}"
                    if len(text := str(value)) > 40 else value for column, value in row.items()}


def test_each_copy_equals_its_source_or_the_job_has_said_why_not(topics):
    seed, counts = new_seed(), collections.Counter()
    until, next_crash = time.monotonic() + campaign_s(), 0
    with Postgres(**LOGICAL, fsync="off") as server, Connect(topics, ["postgres"], settings=NEVER) as connect:
        while True:
            print(f"\nONCESINK_SEED={seed}", flush=True)
            began, round_, failed = time.monotonic(), Round(topics, connect, server, seed), True
            try:
                round_.run(crashes=began >= next_crash)
                failed = False
            except BaseException as what:
                round_.say("ended by", what)
                raise
            finally:
                print(f"{round_.name}: {'FAILED, ' if failed else ''}{time.monotonic() - began:.0f} s, "
                      f"{dict(+round_.counts)}", flush=True)
                round_.close(keep=failed)
            counts.update(round_.counts, rounds=1, tables=2 * TABLES)
            if time.monotonic() > until:
                break
            if round_.counts["crashes"]:
                next_crash = time.monotonic() + CRASH_S_MIN
            time.sleep(max(0, began + ROUND_S_MIN - time.monotonic()))
            seed += 1
    print(f"in all: {dict(+counts)}")
    assert counts["repeats"], "no event was repeated"
    assert counts["equal"] + counts["equal, with dead letters"] >= EQUAL_SHARE_MIN * counts["tables"], "few tables are equal"
