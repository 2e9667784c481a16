"""A job with numbered records, the accidents that it can meet, and an operator who only pastes printed commands.

    day = Day(topics, postgres, folder, name, "mirror")
    day.send(40); day.must_run(); day.back_up()
    day.restore_ledger(); day.recreate_input()
    Operator(day, random.Random(1)).recover()
    day.assert_as_announced()

The records are written and read by the peer, psql and Python's sqlite3, which share no code with the product.
"""

import base64
import collections
import contextlib
import json
import re
import shlex
import shutil
import signal
import sqlite3
import subprocess
import time

from job import noise
from peer import PeerError
from recover import Answer, ledger_files
from service import Service, environment_now, program
from trouble import await_true

PASS_ON = "INSERT INTO output (key, value) SELECT key, json(value) FROM batch;"
TRANSACTIONAL = {"delivery.mode": "transactional"}
MEMBER = {**TRANSACTIONAL, "group.share": "true", "group.leave.on.stop": "true", "session.timeout.ms": 2000,
          "heartbeat.interval.ms": 200}
IN_TOPIC = {"ledger.topic": "{name}-ledger", "session.timeout.ms": 1500, "heartbeat.interval.ms": 200}
KEEP = "CREATE TABLE IF NOT EXISTS t (n integer); INSERT INTO t SELECT value ->> 'n' FROM batch;"
TABLE = {"output.table": "t"}
PLAIN = "CREATE TABLE t (n integer);"
BY_OFFSET = ("CREATE TABLE t (n integer, kafka_topic text, kafka_partition integer, kafka_offset bigint, "
             "PRIMARY KEY (kafka_topic, kafka_partition, kafka_offset));")

# "sql" is the text of pipeline.sql, and "database" what PostgreSQL has at first.
KINDS = {
    "mirror": {},
    "by-key": {"output.partitioner": "key"},
    "transactional": TRANSACTIONAL,
    "no-headers": {**TRANSACTIONAL, "output.provenance": "none"},
    "sql": {"sql": PASS_ON},
    "transactional-sql": {**TRANSACTIONAL, "sql": PASS_ON},
    "sqlite": {**TABLE, "sql": PLAIN},
    "sqlite-by-offset": {**TABLE, "sql": BY_OFFSET},
    "postgres": {**TABLE, "database": PLAIN},
    "postgres-by-offset": {**TABLE, "database": BY_OFFSET},
    "shared-mirror": MEMBER,
    "shared-no-headers": {**MEMBER, "output.provenance": "none"},
    "shared-sql": {**MEMBER, "sql": PASS_ON},
    "shared-postgres": {**MEMBER, **TABLE, "database": PLAIN},
    "topic-sql": {**IN_TOPIC, **TRANSACTIONAL, "sql": KEEP + PASS_ON},
    "topic-sqlite": {**IN_TOPIC, **TABLE, "sql": PLAIN},
}
OUTPUT_BYTES_MAX = 4000

WORD = r"(?:'[^']*'|[^\s;,']*[^\s;,.')])"
COMMAND = re.compile(rf"oncesink-recover [a-z-]+ \S*\.conf(?: --(?:(?:to-batch|to|input|assume|record|reason) {WORD}|[a-z-]+))*")
CHANGES_NOTHING = ("audit", "mend", "status")


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Count:
    """What was announced of losses, or of duplicates. Where a number is unknown, it covers the records that accidents
    have exposed to that, and no others."""

    def __init__(self, word):
        self.word, self.records, self.covered = word, 0, set()

    def take(self, text, exposed):
        for number in re.findall(rf"In all, up to ([\d,]+) records are {self.word}", text):
            self.records += int(number.replace(",", ""))
        if re.search(rf"{self.word}, and an unknown number|An unknown number of records may be {self.word}", text):
            self.covered |= exposed

    def allows(self, numbers):
        return sum(number not in self.covered for number in numbers) <= self.records


class Day:
    """`members`: so many processes share the job. Without `volumes` each start and each command has no ledger."""

    def __init__(self, topics, postgres, folder, name, kind, members=1, volumes=True, partitions=2, settings=None):
        self.topics, self.name, self.kind, self.volumes, self.partitions = topics, name, kind, volumes, partitions
        settings = {**KINDS[kind], **(settings or {})}
        self.input, self.errors = f"{name}-in", f"{name}-errors"
        self.output = None if "output.table" in settings else f"{name}-out"
        settings = {name: value for name, value in settings.items() if value is not None}
        self.is_shared = "group.share" in settings
        self.isolation = "read_committed" if "delivery.mode" in settings else "read_uncommitted"
        self.database = self.ledger_topic = None
        if "ledger.topic" in settings:
            self.ledger_topic = settings["ledger.topic"] = settings["ledger.topic"].format(name=name)
        folder.mkdir(parents=True, exist_ok=True)
        if "sql" in settings:
            (folder / "job.sql").write_text(settings.pop("sql"))
            settings["pipeline.sql"] = folder / "job.sql"
        if "database" in settings:
            self.database = postgres.create(name)
            self.database.run(settings.pop("database"))
            settings["output.database"] = self.database.address
        self.has_ledger_table = not self.output and not self.database
        for topic in filter(None, (self.input, self.errors, self.output)):
            self._create(topic, partitions)
        self.services = [Service(folder / f"member-{number}", {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": self.input,
            "error.topic": self.errors, "batch.interval.ms": 0, "recovery.settle.ms": 200,
            **({"output.topic": self.output} if self.output else {}), **settings}) for number in range(members)]
        self.service = self.services[0]     # the one that has stopped last
        self.service._write_settings()

        self.sent, self.has_run = 0, False
        self.aged = set()       # retention has deleted them in input and output, in the ordinary way
        self.deleted = set()    # with their input topic
        self.expired = set()    # in the input
        self.destroyed = set()  # an output or a table had them, and lost them
        self.forgotten = set()  # delivered, before a ledger or the group was lost
        self.off_disk = set()   # the ledger's file had them, and is lost
        self.topic_has_ledger = False
        self.lost, self.duplicated = Count("lost"), Count("duplicated")
        self.story = []

    def close(self):
        for service in self.services:
            service.close()
        self.topics("delete_topics", topics=list(filter(None, (self.input, self.errors, self.output))))
        self._delete_ledger_topic()
        if self.database:
            self.database.server.admin.run(f'DROP DATABASE "{self.name}" WITH (FORCE); '
                                           f'DROP DATABASE IF EXISTS "{self.name}-backup"')

    def _create(self, topic, partitions):
        configs = {"max.message.bytes": str(OUTPUT_BYTES_MAX)} if topic == self.output else {}
        self.topics("create_topics", topics={topic: {"partitions": partitions, "configs": configs}})

    def _delete_ledger_topic(self):
        if self.ledger_topic and self.ledger_topic in self.topics("list_topics")["topics"]:
            self.topics("delete_topics", topics=[self.ledger_topic])

    # ── records ──

    def send(self, count, **more):
        """Returns their numbers."""
        numbers = range(self.sent, self.sent + count)
        self.sent += count
        self.topics("produce", records=[{"topic": self.input, "partition": n % self.partitions, "key": encoded(str(n)),
                                         "value": encoded(json.dumps({"n": n})), **more} for n in numbers])
        return numbers

    def send_bad(self, count=1):
        """No JSON, and too large for the output."""
        self.topics("produce", records=[{"topic": self.input, "partition": 0, "key": encoded("bad"),
                                         "value": noise(2 * OUTPUT_BYTES_MAX)}] * count)

    def got(self):
        """The number of each record in the output or the table."""
        if self.database:
            return [n for n, in self.database.rows("SELECT n FROM t")]
        if self.output:
            ends = self.topics("ends", topics=[self.output])[self.output]
            end = "stable" if self.isolation == "read_committed" else "high"
            found = self.topics("fetch", to={self.output: {p: each[end] for p, each in ends.items()}},
                                isolation=self.isolation)["records"]
            return [json.loads(base64.b64decode(record["value"]))["n"] for record in found]
        return self.in_ledger()

    def in_ledger(self):
        try:
            return [n for n, in self.service.rows("SELECT n FROM t")]
        except sqlite3.OperationalError:    # the ledger is lost, or the job has not yet made its table anew
            return []
        finally:
            self.service.close_ledger()

    def got_at_last(self):
        """A transaction's markers are written after its commit was answered."""
        def is_stable():
            ends = self.topics("ends", topics=[self.output])[self.output]
            return all(each["stable"] == each["high"] for each in ends.values())
        if self.output:
            await_true("no transaction is open", is_stable)
        return self.got()

    # ── the job ──

    def _drop_volumes(self):
        for service in [] if self.volumes else self.services:
            for path in ledger_files(service):
                path.unlink()

    def start(self, *arguments, **how):
        self._drop_volumes()
        for service in self.services:
            service.start(*arguments, ready=False, **how)

    def finish(self):
        """The worst exit code. `service` is a process that has it, and `warnings` what that one has said."""
        codes = {service: service.wait() for service in self.services}
        self.service = max(codes, key=lambda service: abs(codes[service]))
        for service in sorted(codes, key=lambda each: each is self.service):
            self.warnings = "\n".join(re.findall(r"(?m) (?:warning|error): (.*)$", service.log()))
            self.story.append(f"$ oncesinkd: exit {codes[service]}\n{self.warnings}")
            if self.has_run and "nothing shows an earlier run" in service.log():
                self.story.append("it begins as a new job")
                self.lost.covered |= self.deleted | self.expired
        self.has_run = True
        if codes[self.service] == 0:
            self.off_disk, self.topic_has_ledger = set(), bool(self.ledger_topic)
        self._drop_volumes()
        return codes[self.service]

    def run(self, *arguments, **how):
        self.start("--until-end", *arguments, **how)
        return self.finish()

    @contextlib.contextmanager
    def frozen_at(self, step):
        """A run, in which the body happens when a process first passes the failpoint. Or after it, if none does."""
        def is_frozen(service):
            return "failpoint" in service.log()

        def has_ended():
            for service in filter(is_frozen, self.services):
                service.signal(signal.SIGCONT)
            return not any(service.running() for service in self.services)

        self.start("--until-end", failpoint=f"{step}:stop")
        await_true("it is there", lambda: any(is_frozen(each) or not each.running() for each in self.services))
        yield
        await_true("the run ends", has_ended)
        self.finish()

    def must_run(self, *arguments):
        assert self.run(*arguments) == 0, self.told()

    def call(self, command):
        """A command line of oncesink-recover, as it was printed."""
        words = shlex.split(command)
        answer = Answer(subprocess.run([program(words[0]), *words[1:]], capture_output=True, text=True, timeout=200,
                                       env=environment_now(), cwd=self.service.folder))
        self.story.append(f"$ {command}: {answer}".strip())
        return answer

    def tool(self, command, *options):
        return self.call(shlex.join(["oncesink-recover", command, str(self.service.file), *map(str, options)]))

    def run_sql(self, statement):
        self.story.append(f"$ {statement}")
        if self.database:
            self.database.run(statement)
        else:
            subprocess.run(["sqlite3", self.service.ledger, statement], check=True, timeout=60)

    def told(self):
        return "\n".join(self.story).replace(f"{self.service.folder.parent}/", "")

    # ── accidents ──

    def back_up(self):
        for service in self.services if self.volumes else []:
            assert self.call(f"oncesink-recover backup {service.file} {service.folder}/backup.db").code == 0, self.told()
        if self.database:
            self.database.back_up()

    def _expose(self):
        """With ledger.topic, a ledger is lost only if its file and its topic are."""
        if not self.topic_has_ledger:
            self.forgotten |= self.off_disk
            self.destroyed |= self.off_disk if self.has_ledger_table else set()
            self.off_disk = set()

    def lose_ledger(self):
        self.off_disk |= set(self.got())
        self._expose()
        for path in ledger_files(self.services[0]):
            path.unlink()

    def delete_ledger_topic(self):
        self._delete_ledger_topic()
        self.topic_has_ledger = False
        self._expose()

    def restore_ledger(self):
        self.lose_ledger()
        shutil.copy(self.services[0].folder / "backup.db", self.services[0].ledger)

    def restore_database(self):
        self.destroyed |= set(self.got())
        self.database.restore()

    def delete_group(self):
        def is_deleted():
            try:
                self.topics("delete_group", group=self.name)
            except PeerError as error:
                return "GroupIdNotFound" in str(error)
            return True
        await_true("the group is deleted", is_deleted)
        self.forgotten |= set(range(self.sent))

    def recreate_input(self, partitions=None):
        self.topics("delete_topics", topics=[self.input])
        self.deleted |= set(range(self.sent))
        self.partitions = partitions or self.partitions
        self._create(self.input, self.partitions)

    def shrink_input(self):
        self.recreate_input(max(1, self.partitions - 1))

    def recreate_output(self):
        partitions = len(self.topics("ends", topics=[self.output])[self.output])
        self.topics("delete_topics", topics=[self.output])
        self.destroyed |= set(range(self.sent))
        self._create(self.output, partitions)

    def _expire(self, topic):
        self.topics("delete_records", before={topic: dict.fromkeys(self.topics("ends", topics=[topic])[topic], -1)})

    def expire_input(self):
        self._expire(self.input)
        self.expired |= set(range(self.sent))

    def age(self):
        """The job has delivered all records, and they are older than the topics' retention."""
        self.expire_input()
        if self.output:
            self.got_at_last()
            self._expire(self.output)
            self.aged |= set(range(self.sent))

    # ── the verdict ──

    def announce(self, command, text):
        """`text` was shown before the command got its --yes."""
        if " forget " in command:
            exposed = self.deleted - set(self.got())    # it announces only unread records
        else:
            exposed = self.deleted | self.expired | self.destroyed
        if " mend " not in command:
            self.lost.take(text, exposed)
        self.duplicated.take(text, self.forgotten)

    def compare(self):
        """The numbers that are missing, and those that are there once more."""
        counts = collections.Counter(self.got_at_last())
        missing = [n for n in range(self.sent) if n not in counts and n not in self.aged]
        return missing, sorted((counts - collections.Counter(set(counts))).elements())

    def assert_each_once(self, but=()):
        assert self.compare() == (sorted(but), []), self.told()

    def assert_as_announced(self):
        missing, doubled = self.compare()
        assert self.lost.allows(missing), f"{self.told()}\n{len(missing)} are lost: {missing[0]} to {missing[-1]}"
        assert self.duplicated.allows(doubled), f"{self.told()}\n{len(doubled)} are doubled: {doubled[0]} to {doubled[-1]}"
        return missing, doubled


class Operator:
    """Pastes what the log or `mend` prints. With `rand` that is any of the offered commands, else the first."""
    STARTS_MAX = 12

    def __init__(self, day, rand=None, habit="mend"):
        self.day, self.rand, self.habit = day, rand, habit
        self.done = []      # the commands that have changed something
        self.refused = []   # printed commands whose preview has failed

    def recover(self):
        """Until the job runs to its end."""
        for _ in range(self.STARTS_MAX):
            code = self.day.run()
            if code == 0:
                return self
            assert code in (77, 75), self.day.told()
            habit = self.rand.choice(["mend", "log"]) if self.rand else self.habit
            steps = [self._mend, lambda: self._follow(self.day.warnings, set())]
            assert code == 75 or any(step() for step in steps[::1 if habit == "mend" else -1]) or self._move_away(), \
                f"{self.day.told()}\nno printed command helps"
        raise AssertionError(f"{self.day.told()}\nthe job doesn't run")

    def _call(self, command):
        """75 says: try again later."""
        for _ in range(3):
            answer = self.day.call(command)
            if answer.code != 75:
                break
            time.sleep(2)
        return answer

    def _confirm(self, command, shown):
        self.day.announce(command, shown.text + shown.complaint)
        self.done.append(re.sub(r"oncesink-recover | \S*\.conf", "", command))
        return self._call(f"{command} --yes")

    def _mend(self):
        command = f"oncesink-recover mend {self.day.service.file}"
        shown = self._call(command)
        assert shown.code in (0, 77), self.day.told()
        if "would do: " in shown.text:
            assert not re.search(r"(?m)^would do: .*(records are lost|records may be lost)", shown.text), \
                f"{self.day.told()}\nmend would accept a loss"
            done = self._confirm(command, shown)
            assert "done: " in done.text, f"{self.day.told()}\n--yes doesn't end as its preview"
            return True
        return self._follow(shown.text, set())

    def _move_away(self):
        """The job asks for another ledger. rebuild overwrites no file, and prints the command that moves this one."""
        command = f"oncesink-recover rebuild {self.day.service.file}"
        move = command in self.day.warnings and re.search(r"move it away first: (mv .*)", self._call(command).complaint)
        if not move:
            return False
        self.day.story.append(f"$ {move[1]}")
        subprocess.run(["sh", "-c", move[1]], check=True, timeout=60)
        self.done.append("mv")
        return self._paste(command, set())

    def _follow(self, text, tried):
        offered = list(dict.fromkeys(each.removesuffix(" --yes") for each in COMMAND.findall(text)))
        if self.rand:
            self.rand.shuffle(offered)
        for command in offered:
            if command not in tried and command.split()[1] not in CHANGES_NOTHING and self._paste(command, tried):
                return True
        return False

    def _paste(self, command, tried):
        tried.add(command)
        shown = self._call(command)
        if statement := shown.code == 77 and re.search(r"UPDATE .*;", shown.complaint):
            self.day.run_sql(statement[0])
            self.done.append("UPDATE")
            shown = self._call(command)
        if shown.code != 0:
            self.refused.append(command.split()[1])
            return self._follow(shown.complaint, tried)
        if "--yes does it" not in shown.text:
            return False
        done = self._confirm(command, shown)
        assert done.code == 0, f"{self.day.told()}\n--yes doesn't end as its preview"
        return True
