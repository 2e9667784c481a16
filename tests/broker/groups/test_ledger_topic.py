"""With ledger.topic, any machine takes the job over. A machine is a folder with the job's settings.

crash/test_machines.py has the campaign, and the brokers' faults.
"""

import base64
import contextlib
import json
import re
import shutil
import signal
import sqlite3
import struct
import subprocess
import time
import urllib.error
import urllib.request

import pytest

from job_status import LISTEN
from proxy import Api, alter, answer, cut_before
from recover import Answer, ledger_files, recover
from service import Service, program
from trouble import await_true
from wire import refusal

TABLE = """CREATE TABLE IF NOT EXISTS tickets (n INTEGER, token TEXT);
CREATE INDEX IF NOT EXISTS by_n ON tickets (n);
INSERT INTO tickets SELECT value ->> 'n', hex(randomblob(8)) FROM batch;
"""
JOINED = "FROM batch JOIN tickets ON n = value ->> 'n';"
SENDS = f"{TABLE}INSERT INTO output (value) SELECT json_array(n, token) {JOINED}"
SESSION_S = 1.5
INVALID_TRANSACTION_TIMEOUT = 50


def encoded(text):
    return None if text is None else base64.b64encode(text.encode()).decode()


class Machines:
    """The SQL draws a token for each record. It goes to the table `tickets`, and to a topic or to PostgreSQL."""

    def __init__(self, topics, folder, name, database=None):
        self.topics, self.folder, self.database = topics, folder, database
        self.input, self.output, self.pages = f"{name}-in", f"{name}-out", f"{name}-ledger"
        self.sent, self.all = 0, []
        self.sql = folder / "job.sql"
        self.sql.write_text(f"{TABLE}INSERT INTO db.sold (n, token) SELECT n, token {JOINED}" if database else SENDS)
        topics("create_topics", topics={self.input: {"partitions": 2}, self.output: {"partitions": 2}})
        self.settings = {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": self.input, "pipeline.sql": self.sql,
            "ledger.topic": self.pages, "batch.interval.ms": 0, "session.timeout.ms": int(SESSION_S * 1000),
            "heartbeat.interval.ms": 200, "recovery.settle.ms": 200,
            **({"output.database": database.address} if database else
               {"output.topic": self.output, "delivery.mode": "transactional"})}
        if database:
            database.run("CREATE TABLE sold (n integer, token text)")

    def new(self, **more):
        """A setting that is None is left out."""
        settings = {name: value for name, value in {**self.settings, **more}.items() if value is not None}
        self.all.append(Service(self.folder / str(len(self.all)), settings))
        self.all[-1]._write_settings()
        return self.all[-1]

    def with_sql(self, text, **more):
        path = self.folder / f"{len(self.all)}.sql"
        path.write_text(text)
        return self.new(**{"pipeline.sql": path, **more})

    def send(self, count=20):
        self.topics("produce", records=[{"topic": self.input, "partition": n % 2, "value": encoded(json.dumps({"n": n}))}
                                        for n in range(self.sent, self.sent + count)])
        self.sent += count

    def deliver(self, machine):
        self.send()
        assert machine.run("--until-end") == 0, machine.log()
        return machine

    def await_delivered(self, machine):
        machine.await_log(r"\bready\b", 30)
        self.send()
        await_true("all is delivered", lambda: len(self.delivered()) >= self.sent)

    def ends(self, topic):
        return self.topics("ends", topics=[topic])[topic]

    def delivered(self):
        if self.database:
            return sorted(map(tuple, self.database.rows("SELECT n, token FROM sold")))
        to = {self.output: {partition: ends["stable"] for partition, ends in self.ends(self.output).items()}}
        records = self.topics("fetch", to=to, isolation="read_committed")["records"]
        return sorted(tuple(json.loads(base64.b64decode(record["value"]))) for record in records)

    def assert_exact_on_a_new_machine(self):
        machine = self.deliver(self.new())
        table = sorted(query(machine, "SELECT n, token FROM tickets"))
        assert [n for n, _ in table] == list(range(self.sent))
        await_true("the output equals the table", lambda: self.delivered() == table)
        assert query(machine, "PRAGMA integrity_check") == [("ok",)] and recover("verify", machine.file).code == 0
        return machine

    def write_pages(self, key, value):
        self.topics("produce", records=[{"topic": self.pages, "partition": 0, "key": encoded(key), "value": encoded(value)}])

    def create_pages(self, partitions=1, policy="compact"):
        self.topics("create_topics", topics={self.pages: {"partitions": partitions, "configs": {"cleanup.policy": policy}}})

    # ── what can happen to the topic ──

    def deleted(self):
        self.topics("delete_topics", topics=[self.pages])

    def recreated(self):
        self.deleted()
        self.create_pages()

    def cut(self):
        self.topics("alter_configs", topic=self.pages, configs={"cleanup.policy": "compact,delete"})
        self.topics("delete_records", before={self.pages: {0: self.ends(self.pages)["0"]["high"] - 5}})
        self.topics("alter_configs", topic=self.pages, configs={"cleanup.policy": "compact"})

    def holed(self):
        self.write_pages("3", None)

    def damaged(self):
        self.write_pages("3", "x" * 4096)


@pytest.fixture
def machines(topics, tmp_path, name, request):
    made = Machines(topics, tmp_path, name, request.getfixturevalue("database") if hasattr(request, "param") else None)
    yield made
    for machine in made.all:
        machine.close()


def query(machine, sql):
    with contextlib.closing(sqlite3.connect(machine.ledger, timeout=30, isolation_level=None)) as ledger:
        return [ledger.execute(each).fetchall() for each in sql.split(";")][-1]


def refused(machine, code, words):
    assert machine.run("--until-end") == code and words in machine.log(), machine.log()


def moved_away(machine):
    return len(list(machine.folder.glob("old-ledger.*/ledger.db")))


def http(machine, path):
    address = machine.await_log(r"HTTP at (http://[0-9.:]+)/")[1]
    with urllib.request.urlopen(address + path, timeout=10) as answer:
        return answer.read().decode()


# ── a machine dies ──


def die_at(machines, steps):
    machines.deliver(machines.new())
    for step in steps:
        machines.send()
        assert machines.new().run("--until-end", failpoint=f"{step}:kill") == -9, step
    machines.assert_exact_on_a_new_machine()


def test_a_machine_may_die_with_its_disk_at_each_step_of_a_batch(machines):
    die_at(machines, ["start-after-ledger", "start-after-ask", "stage-after-commit", "transaction-before-commit",
                      "transaction-after-commit", "settle-after-commit"])


@pytest.mark.parametrize("machines", ["postgres"], indirect=True)
def test_so_may_one_that_fills_postgres(machines):
    die_at(machines, ["stage-after-commit", "database-before-commit", "database-after-commit", "settle-after-commit"])


def test_a_standby_counts_as_ready_and_takes_over(machines):
    first = machines.new().start()
    machines.await_delivered(first)
    standby = machines.new(**{"http.listen": LISTEN}).start(ready=False)
    standby.await_log("standby: ")
    await_true("it says so", lambda: re.search(r"(?m)^oncesink_standby\S* 1$", http(standby, "/metrics")))
    assert "standby" in http(standby, "/readyz") and "batches_total" not in http(standby, "/metrics")
    machines.await_delivered(first)
    assert not standby.ledger.exists()
    first.kill()
    machines.await_delivered(standby)
    await_true("it counts its pages", lambda: re.search(r"(?m)^oncesink_ledger_topic_sent_bytes_total\S* [1-9]",
                                                        http(standby, "/metrics")))
    standby.stop()
    machines.assert_exact_on_a_new_machine()


def test_neither_a_restart_nor_a_stop_waits_for_the_session_to_time_out(machines):
    machines.settings.update({"session.timeout.ms": 300_000, "request.timeout.ms": 300_001})
    first, standby = machines.new().start(), machines.new()
    standby.start(ready=False).await_log("standby: ")
    first.kill()
    machines.await_delivered(first.start())
    first.stop()
    machines.await_delivered(standby)
    first.start(ready=False).await_log("standby: ")
    first.stop()
    assert "error" not in first.log()


@pytest.mark.parametrize("is_busy", [True, False])
def test_a_frozen_machine_that_wakes_says_that_it_was_replaced(machines, is_busy):
    first = machines.new().start()
    machines.await_delivered(first)
    first.signal(signal.SIGSTOP)
    second = machines.new().start()
    if is_busy:
        machines.await_delivered(second)
    first.signal(signal.SIGCONT)
    assert first.wait() == 75 and "has taken the job over" in first.log() and "oncesink-recover" not in first.log()
    machines.await_delivered(second)
    second.stop()
    machines.assert_exact_on_a_new_machine()


@pytest.mark.parametrize("step", ["start-after-ledger", "start-after-ask", "transaction-after-init"])
def test_a_machine_that_freezes_while_it_starts_leaves_the_job_to_the_next(machines, step):
    machines.deliver(machines.new())
    first = machines.new().start(ready=False, failpoint=f"{step}:stop")
    first.await_log("failpoint")
    second = machines.new().start()
    machines.await_delivered(second)
    first.signal(signal.SIGCONT)
    assert first.wait() == 75 and "has taken the job over" in first.log(), first.log()
    machines.await_delivered(second)
    second.stop()
    machines.assert_exact_on_a_new_machine()


def test_a_run_to_the_end_is_no_standby(machines):
    first = machines.new().start()
    refused(machines.new(), 75, "another process runs the job")
    machines.await_delivered(first)


# ── the job's definition ──

REPLACED = "won't run the job"


def marking(word):
    """Its tokens begin with the word."""
    return SENDS.replace("hex(", f"'{word}' || hex(")


def printed_revision(machine):
    return re.search(r"job\.revision = (\S+)", machine.log())[1]


def ask(machine, *arguments, sample=""):
    return Answer(subprocess.run([program(), *arguments, machine.file], input=sample, capture_output=True, text=True, timeout=60))


def test_replaced_sql_never_works_and_keeps_no_sound_standby_from_the_job(machines):
    old = machines.deliver(machines.new(**{"http.listen": LISTEN}))
    new = machines.with_sql(marking("new")).start()
    machines.await_delivered(new)
    old.start(ready=False).await_log(f"{REPLACED}: the job last ran with a different pipeline.sql\\.")
    with pytest.raises(urllib.error.HTTPError, match="503"):
        http(old, "/readyz")
    sound = machines.with_sql(f"-- the same\n{marking('new').replace(' FROM ', '\n  from ')}")
    sound.start(ready=False).await_log("standby: ")
    new.kill()
    machines.await_delivered(sound)
    assert "definition is replaced" in new.log() and "definition is replaced" not in sound.log()
    assert [token[:3] for _, token in machines.delivered()[20:]] == ["new"] * 40
    assert "standby: " not in old.log() and not list(old.folder.glob("*.copy"))
    old.stop()


def test_another_secret_is_another_definition(machines):
    old, new = (machines.new(**{"output.table.hash.secret": secret}) for secret in ("one", "two"))
    machines.deliver(old)
    machines.deliver(new)
    refused(old, 78, "a different output.table.hash.secret.")


def test_a_rollback_needs_the_printed_revision_also_after_a_command_of_the_tool(machines):
    old = machines.deliver(machines.new())
    new = machines.deliver(machines.with_sql(marking("new")))
    assert recover("mend", old.file, "--yes").code == 0
    refused(old, 78, REPLACED)
    checked = ask(old, "--check=brokers")
    assert checked.code == 77 and f"job.revision = {printed_revision(old)}" in checked.text, checked
    old.settings["job.revision"] = printed_revision(old)
    machines.deliver(old)
    refused(new, 78, "a different job.revision, pipeline.sql.")


def test_of_waiting_standbys_only_one_that_came_after_the_current_definition_takes_over(machines):
    first = machines.new().start()
    machines.await_delivered(first)
    earlier, current, later = standbys = [machines.with_sql(marking(word)) for word in ("earlier", "current", "later")]
    for standby in standbys:
        standby.start(ready=False).await_log("standby: ")
        machines.await_delivered(first)
    for standby in earlier, later:
        standby.signal(signal.SIGSTOP)
    first.stop()
    machines.await_delivered(current)
    current.stop()
    earlier.signal(signal.SIGCONT)
    earlier.await_log(REPLACED)
    later.signal(signal.SIGCONT)
    machines.await_delivered(later)
    assert [token[:5] for _, token in machines.delivered()[-40:]] == ["curre"] * 20 + ["later"] * 20


def test_a_restart_does_not_make_a_waiting_definition_new(machines):
    """It is down while the current definition begins, so it hasn't even seen a refusal."""
    first = machines.new().start()
    machines.await_delivered(first)
    waiting = machines.with_sql(marking("waiting"))
    waiting.start(ready=False).await_log("standby: ")
    waiting.stop()
    first.stop()
    machines.deliver(machines.with_sql(marking("current")))
    for _ in range(2):
        refused(waiting, 78, REPLACED)
    assert REPLACED in ask(waiting, "--check=brokers").text
    waiting.settings["job.revision"] = printed_revision(waiting)
    machines.deliver(waiting)


def test_a_restarted_standby_still_brings_its_new_definition(machines):
    first = machines.new().start()
    machines.await_delivered(first)
    waiting = machines.with_sql(marking("new"))
    waiting.start(ready=False).await_log("standby: ")
    waiting.stop()
    first.stop()
    assert "definition is replaced" in machines.deliver(waiting).log()


@pytest.mark.parametrize("mode", ["transactional", "idempotent"])
def test_replaced_sql_stays_replaced_if_the_topic_is_lost_before_the_next_batch(machines, mode):
    machines.settings.update({"delivery.mode": mode, "output.topic": None})
    old = machines.deliver(machines.with_sql(TABLE))
    new = machines.with_sql(TABLE.replace("hex(", "'new' || hex("))
    machines.send()
    assert new.run("--until-end", failpoint="stage-before-commit:kill") == -9 and "definition is replaced" in new.log(), new.log()
    machines.deleted()
    for machine in old, machines.with_sql(TABLE):
        refused(machine, 77, "start the machine that ran the job last")
    machines.deliver(new)
    refused(old, 78, REPLACED)
    assert query(new, "SELECT count(*), sum(token LIKE 'new%') FROM tickets") == [(60, 40)]


def test_a_start_that_fails_replaces_nothing(machines):
    machine = machines.deliver(machines.new())
    failing = machines.with_sql(marking("new"))
    assert failing.run("--until-end", failpoint="start-after-ask:kill") == -9 and "has this ledger" in failing.log()
    machines.deliver(machine)


def test_nor_does_one_that_fails_at_the_database(topics, postgres, tmp_path, name):
    machines = Machines(topics, tmp_path, name, postgres.create(name))
    machine = machines.deliver(machines.new())
    failing = machines.with_sql(machines.sql.read_text().replace("db.sold (n,", "db.sold (typo,"))
    assert failing.run("--until-end") in (77, 78) and "typo" in failing.log(), failing.log()
    machines.deliver(machine)


def test_a_start_that_fails_does_not_erase_the_definition_of_a_ledger_without_a_digest(machines):
    machine = machines.deliver(machines.new(**{"ledger.topic": None}))
    machine.settings.update({"ledger.topic": machines.pages, "pipeline.sql": machines.with_sql(marking("new")).settings["pipeline.sql"]})
    assert machine.run("--until-end", failpoint="start-after-ask:kill") == -9
    machines.deliver(machine)
    refused(machines.new(), 78, REPLACED)


def test_a_standby_whose_sql_file_changes_ends_with_75(machines):
    first, standby = machines.new().start(), machines.with_sql(SENDS)
    machines.await_delivered(first)
    standby.start(ready=False).await_log("standby: ")
    standby.settings["pipeline.sql"].write_text(marking("new"))
    first.stop()
    assert standby.wait() == 75 and "has changed since this process began" in standby.log()
    machines.deliver(standby)


def test_a_schema_file_counts_by_its_content(machines):
    def reading(name, kind):
        (machines.folder / name).write_text(json.dumps({"type": "record", "name": "r", "fields": [{"name": "n", "type": kind}]}))
        return machines.new(**{"key.format": f"avro:{machines.folder / name}"})
    for machine in reading("a.avsc", "int"), reading("b.avsc", "long"):
        machines.deliver(machine)
    refused(reading("c.avsc", "int"), 78, "a different key.format.")


def test_a_ledger_without_a_stored_definition_has_that_of_its_last_start(machines):
    machine = machines.deliver(machines.new(**{"ledger.topic": None}))
    machine.settings.update(machines.with_sql(marking("new")).settings | {"ledger.path": machine.ledger})
    machines.deliver(machine)
    refused(machines.new(), 78, REPLACED)


def test_settings_with_no_input_in_common_are_another_job_unless_the_revision_is_new(machines):
    machines.settings["job.revision"] = "1"
    first, other = machines.new().start(), f"{machines.input}2"
    machines.topics("create_topics", topics={other: {"partitions": 1}})
    machines.await_delivered(first)
    for revision in None, "1":
        copy = machines.new(**{"input.topics": other, "job.revision": revision}).start(ready=False)
        assert copy.wait() == 78 and "has no input in common" in copy.log()
    first.stop()
    copy.settings["job.revision"] = printed_revision(copy)
    assert copy.run("--until-end") == 0, copy.log()


def test_a_standby_and_the_checks_hold_new_sql_against_the_ledger_in_the_topic(machines):
    first = machines.new().start()
    machines.await_delivered(first)
    unfit = machines.with_sql(SENDS.replace("(n INTEGER,", "(shop TEXT, n INTEGER,").replace("tickets SELECT", "tickets SELECT 1,"))
    assert ask(unfit, "--check").code == 0
    checked = ask(unfit, "--check=brokers")
    assert checked.code == 78 and "tickets" in checked.complaint, checked
    for machine, words in (unfit, "tickets"), (machines.with_sql(SENDS.replace("hex(", "hexx(")), "hexx"):
        assert machine.start(ready=False).wait() == 78 and words in machine.log() and "standby: " not in machine.log()
    counting = machines.with_sql(f"{TABLE}INSERT INTO output (value) SELECT 'rows: ' || count(*) FROM tickets;")
    assert "rows: 21" in ask(counting, "--try", sample='{"payload":{"n":1}}').text
    assert not list(counting.folder.glob("ledger-copy.*"))


def test_the_ledger_of_init_begins_though_another_machine_starts_first(machines):
    filled, other = machines.new(), machines.new()
    assert filled.run("--init") == 0, filled.log()
    query(filled, "CREATE TABLE rates AS SELECT 19")
    assert other.run("--init") == 77 and "which --init has created" in other.log()
    other.start(ready=False).await_log("which --init has created")
    machines.await_delivered(filled.start())
    filled.stop()
    machines.await_delivered(other)
    assert query(other, "SELECT * FROM rates") == [(19,)]


# ── whose ledger goes on ──


def test_an_old_disk_a_backup_an_empty_ledger_and_a_damaged_one_are_moved_away(machines):
    machine = machines.deliver(machines.new())
    assert recover("backup", machine.file, machine.folder / "backup.db").code == 0
    machines.deliver(machines.new())
    machines.deliver(machine)

    [path.unlink() for path in ledger_files(machine)]
    shutil.copy(machine.folder / "backup.db", machine.ledger)
    machines.deliver(machine)

    [path.unlink() for path in ledger_files(machine)]
    assert machine.run("--init") == 0
    machines.deliver(machine)

    (page,), = query(machine, "SELECT rootpage FROM sqlite_schema WHERE name = 'tickets'")
    with machine.ledger.open("r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(bytes(4096))
    machines.deliver(machine)
    assert moved_away(machine) == 4 and "old ledgers: 4" in machine.log()
    machines.deliver(machine)
    assert moved_away(machine) == 4
    machines.assert_exact_on_a_new_machine()


def test_a_job_adds_the_setting_and_drops_it_for_a_while(machines):
    machine = machines.deliver(machines.new(**{"ledger.topic": None}))
    for words in "another ledger", "the ledger is stale":
        refused(machines.new(), 77, words)
        machine.settings["ledger.topic"] = machines.pages
        machines.deliver(machine)
        machine = machines.assert_exact_on_a_new_machine()
        del machine.settings["ledger.topic"]
        machines.deliver(machine)


def test_a_person_chooses_if_the_ledger_has_gone_on_with_another_topic(machines):
    machine = machines.deliver(machines.new())
    machine.settings["ledger.topic"] = f"{machines.pages}2"
    machines.deliver(machine)
    assert "lacks commits" not in machine.log()
    machine.settings["ledger.topic"] = machines.pages
    refused(machine, 77, "has commits that ledger.topic")
    machine.settings["ledger.topic"] = machines.settings["ledger.topic"] = f"{machines.pages}3"
    machines.deliver(machine)
    machines.assert_exact_on_a_new_machine()


def test_a_wrong_setting_fences_nobody(machines):
    owner = machines.new().start()
    machines.await_delivered(owner)
    refused(machines.new(**{"job.name": "another"}), 78, "belongs to the job")
    refused(machines.new(**{"delivery.mode": None}), 78, "needs delivery.mode = transactional")
    (machines.folder / "typo.sql").write_text(SENDS.replace("SELECT json_array", "SELEC json_array"))
    refused(machines.new(**{"pipeline.sql": machines.folder / "typo.sql"}), 78, "typo.sql")
    no_ledger = machines.new()
    no_ledger.ledger.write_text("a shopping list, " * 100)
    refused(no_ledger, 65, "not an SQLite database")
    machines.await_delivered(owner)
    assert "replacing its producer" not in owner.log()


def test_sql_may_need_a_table_and_an_index_that_only_the_ledger_has(machines):
    machine = machines.deliver(machines.new())
    query(machine, "CREATE TABLE allowed AS SELECT 1 AS one")
    query(machine, "CREATE UNIQUE INDEX once ON tickets (n)")
    machines.sql.write_text(SENDS.replace("FROM batch;", "FROM batch WHERE true ON CONFLICT (n) DO NOTHING;")
                            .replace("FROM batch JOIN", "FROM allowed, batch JOIN"))
    machines.deliver(machine)
    machines.assert_exact_on_a_new_machine()


@pytest.mark.parametrize(("partitions", "policy", "words"), [
    (2, "compact", "has 2 partitions"), (1, "compact,delete", "cleanup.policy"), (1, "compact", "is no part of a ledger")])
def test_a_topic_that_is_meant_for_something_else_is_left_alone(machines, partitions, policy, words):
    machines.create_pages(partitions, policy)
    machines.write_pages("7", "a customer")
    refused(machines.new(), 78, words)
    assert machines.ends(machines.pages)["0"]["high"] == 1


@pytest.mark.parametrize("settings", [
    {"group.share": "true"}, {"ledger.topic": "a b"}, {"ledger.topic": "x", "transactional.id": "x"},
    {"ledger.topic": "x", "group.id": "x"}, {"ledger.topic": "x", "input.topics": "x"},
    {"ledger.topic": "x", "output.topic": "x"}, {"delivery.mode": None, "pipeline.sql": None},
    {"delivery.mode": None, "output.bootstrap.servers": "127.0.0.1:1"}], ids=str)
def test_settings_that_cannot_go_with_it_are_refused_before_the_start(machines, settings):
    machine = machines.new(**settings)
    assert machine.run("--check") == 78 and "ledger.topic" in machine.log(), machine.log()


def test_a_pattern_does_not_choose_the_topic(machines):
    machines.settings["input.topics"] = f"^{machines.settings['job.name']}-(in|ledger)$"
    machines.deliver(machines.new())
    machine = machines.assert_exact_on_a_new_machine()
    del machine.settings["ledger.topic"]
    machines.deliver(machine)
    assert "it was the job's ledger.topic" in machine.log()
    assert query(machine, "SELECT records FROM oncesink_totals") == [(machines.sent,)]


def test_sql_sends_nothing_to_the_topic(machines):
    refused(machines.new(**{"output.topic": None, "ledger.topic": f"{machines.input}_out"}), 78, "output.topic too")
    machines.sql.write_text(f"INSERT INTO output (topic, value) SELECT '{machines.pages}', value FROM batch;")
    machines.send()
    refused(machines.new(), 77, "which is ledger.topic")


def test_a_mistyped_name_harms_no_ledger(machines):
    machine = machines.deliver(machines.new())
    refused(machines.new(**{"ledger.topic": f"{machines.pages}x"}), 77, "check the topic's name")
    for words in ["mend"], ["restart-from-beginning"], ["mend", "--yes"]:
        assert "check the topic's name" in recover(*words, machines.all[-1].file).complaint
    assert "check the topic's name" not in recover("mend", machine.file).complaint
    machine.settings["ledger.topic"] = f"{machines.pages}y"
    assert machine.run("--until-end") == 0
    machine.settings["ledger.topic"] = machines.pages
    refused(machine, 77, "has commits that ledger.topic")
    assert not moved_away(machine)


def test_a_backup_is_neither_made_of_an_old_file_nor_replaced_in_silence(machines):
    old = machines.deliver(machines.new())
    machines.deliver(machines.new())
    assert "may not be its newest" in recover("backup", old.ledger, old.folder / "1.db").complaint
    done = recover("reconcile", old.file, "--yes")
    assert done.code == 77 and "to a topic that isn't there yet" in done.complaint and not moved_away(old)
    machines.deleted()
    assert "may not be the job's newest" in recover("backup", old.file, old.folder / "2.db").complaint


# ── the topic is harmed ──


@pytest.mark.parametrize("harm", ["deleted", "recreated", "cut", "holed", "damaged"])
def test_only_the_newest_disk_fills_a_harmed_topic_again(machines, harm):
    old, newest = machines.deliver(machines.new()), machines.deliver(machines.new())
    getattr(machines, harm)()
    for machine in machines.new(), old:
        assert machine.run("--until-end") == 77 and moved_away(machine) == 0, machine.log()
        assert ("has no ledger yet" in machine.log()) == (harm in ("deleted", "recreated"))
    machines.deliver(newest)
    machines.assert_exact_on_a_new_machine()


def test_a_reading_with_a_wrong_sum_is_repeated(proxied, peer, tmp_path, name):
    """The proxy spoils the first reading: it takes a transaction off the list of the aborted ones."""
    kafka, proxy = proxied
    machines = Machines(peer.at(kafka.bootstrap), tmp_path, name)
    machines.deliver(machines.new())
    first, = machines.topics("produce", abort=True, records=[
        {"topic": machines.pages, "partition": 0, "key": encoded("3"), "value": encoded("x" * 4096)}])["offsets"]
    machine = machines.new(**{"bootstrap.servers": kafka.proxied_bootstrap})

    def unlist(answer):
        """The list stands before the records."""
        return answer.replace(struct.pack(">q", first), b"\x7f" * 8, 1)
    proxy.add(alter(unlist), api=Api.FETCH, times=None, when=lambda _: "reading them again" not in machine.log())
    assert "reading them again" in machines.deliver(machine).log()
    assert "the ledger is restored" in machine.log()
    machines.assert_exact_on_a_new_machine()


def test_a_replaced_machine_says_so_though_the_topic_answers_late(proxied, peer, tmp_path, name):
    """It wakes in mid-batch, and finds the other machine's mark long before it can read the topic."""
    kafka, proxy = proxied
    machines = Machines(peer.at(kafka.bootstrap), tmp_path, name)
    try:
        machines.deliver(machines.new())
        machines.send()
        first = machines.new(**{"bootstrap.servers": kafka.proxied_bootstrap})
        first.start(ready=False, failpoint="transaction-before-offsets:stop").await_log("failpoint")
        second = machines.new().start()
        await_true("all is delivered", lambda: len(machines.delivered()) == machines.sent)
        answers_at = time.monotonic() + 9
        proxy.add(cut_before(), api=Api.LIST_OFFSETS, times=None,
                  when=lambda request: machines.pages.encode() in request.frame and time.monotonic() < answers_at)
        first.signal(signal.SIGCONT)
        assert first.wait() == 75 and "oncesink-recover" not in first.log(), first.log()
        second.stop()
        machines.assert_exact_on_a_new_machine()
    finally:
        for machine in machines.all:
            machine.close()


def test_a_disk_of_the_old_topic_does_not_replace_a_ledger_that_was_reconciled_since(machines):
    older, newer = machines.deliver(machines.new()), machines.new()
    for _ in range(3):
        machines.deliver(newer)
    machines.deleted()
    assert recover("reconcile", older.file, "--yes").code == 0
    machines.deliver(older)
    delivered = len(machines.delivered())
    machines.deliver(newer)
    assert moved_away(newer) == 1 and len(machines.delivered()) <= delivered + 40
    assert query(newer, "SELECT count(*), count(DISTINCT n) FROM tickets") == [(machines.sent, machines.sent)]


def test_a_job_whose_file_is_deleted_restores_it(machines):
    machine = machines.new().start()
    machines.await_delivered(machine)
    machine.ledger.unlink()
    assert machine.wait() == 75 and "the next start restores it" in machine.log(), machine.log()
    machines.deliver(machine)
    machines.assert_exact_on_a_new_machine()


@pytest.mark.parametrize(("harm", "is_busy"), [("deleted", True), ("recreated", True), ("recreated", False), ("cut", False)])
def test_a_running_job_ends_with_75_if_the_topic_loses_records(machines, harm, is_busy):
    machine = machines.new().start()
    machines.await_delivered(machine)
    getattr(machines, harm)()
    if is_busy:
        machines.send()
    assert machine.wait(30) == 75 and "fills the topic again" in machine.log(), machine.log()
    machines.deliver(machine)
    machines.assert_exact_on_a_new_machine()


def test_a_ledger_that_does_not_fit_into_a_transaction_stops_the_job(proxied, peer, tmp_path, name):
    """The proxy refuses the longer timeout, as brokers with a low transaction.max.timeout.ms do."""
    kafka, proxy = proxied
    machines = Machines(peer.at(kafka.bootstrap), tmp_path, name)
    machine = machines.deliver(machines.new(**{
        "client.id": machines.pages, "transaction.timeout.ms": 2000, "bootstrap.servers": kafka.proxied_bootstrap}))
    longer = proxy.add(answer(lambda request: refusal(request, INVALID_TRANSACTION_TIMEOUT)), api=Api.INIT_PRODUCER_ID, times=None,
                       when=lambda request: struct.pack(">i", 900_000) in request.body)
    query(machine, "CREATE TABLE ballast AS SELECT randomblob(60000000)")
    machines.topics("quota", client=machines.pages, quota="producer_byte_rate", rate=2_000_000)
    refused(machine, 78, "raise transaction.timeout.ms above 2000")
    assert longer.hits


# ── other programs ──


def test_edits_reach_the_topic_and_an_idle_job_writes_nothing(machines):
    machine = machines.deliver(machines.new())
    query(machine, "CREATE TABLE notes AS SELECT 1; CREATE TABLE ballast AS SELECT randomblob(300000)")
    query(machines.deliver(machine), "DROP TABLE ballast; PRAGMA journal_mode = DELETE; PRAGMA page_size = 16384; VACUUM")
    machines.await_delivered(machine.start())
    time.sleep(2)
    idle = machines.ends(machines.pages)
    time.sleep(4)
    assert machines.ends(machines.pages) == idle
    query(machine, "INSERT INTO notes VALUES (2); PRAGMA wal_checkpoint(TRUNCATE)")
    await_true("the edit is sent", lambda: machines.ends(machines.pages)["0"]["stable"] > idle["0"]["stable"])
    machine.kill()
    assert query(machines.assert_exact_on_a_new_machine(), "SELECT count(*), page_size FROM notes, pragma_page_size") == [(2, 16384)]


def test_an_edit_beside_a_stopped_job_is_lost_if_another_disk_starts_first(machines):
    machine = machines.deliver(machines.new())
    query(machine, "CREATE TABLE notes (n)")
    machines.deliver(machines.new())
    assert query(machines.deliver(machine), "SELECT name FROM sqlite_schema WHERE name = 'notes'") == []
    assert moved_away(machine) == 1


# ── the recovery tool ──


def test_a_change_by_the_tool_outlives_its_machine(machines):
    machines.deliver(machines.new())
    machines.send()
    skip = ("--to", f"{machines.input}[0]=20", "--to", f"{machines.input}[1]=20", "--reason", "test")
    tool = machines.new()
    assert recover("skip", tool.file, *skip, "--json").json()["lost"] == 20 and not tool.ledger.exists()
    assert recover("skip", tool.file, *skip, "--yes").code == 0
    machine = machines.deliver(machines.new())
    assert sorted(n for n, in query(machine, "SELECT n FROM tickets")) == [*range(20), *range(40, 60)]


def test_another_machine_finishes_a_command_that_was_killed_after_its_marks(machines):
    machine = machines.deliver(machines.new())
    assert machine.run(failpoint="start-after-ledger:kill") == -9     # only this disk knows that start
    machines.send()
    skip = ("--to", f"{machines.input}[0]=20", "--reason", "test", "--yes")
    assert recover("skip", machine.file, *skip, failpoint="skip-after-marks:kill").code == -9
    done = recover("skip", machines.new().file, *skip)
    assert done.code == 0, done
    assert query(machines.deliver(machines.new()), "SELECT count(*) FROM tickets") == [(50,)]


def test_the_tool_neither_takes_an_outdated_file_nor_names_its_copy(machines):
    old = machines.deliver(machines.new())
    machines.deliver(machines.new())
    shown, rebuilt = recover("restart-from-beginning", old.file), recover("rebuild", old.file)
    assert str(old.ledger) in shown.text and rebuilt.code == 64
    assert "ledger-copy" not in shown.text + rebuilt.complaint
    assert [recover(command, old.file).code for command in ("status", "verify", "reconcile")] == [0, 0, 77]
    assert subprocess.run([program(), "--status", old.file], capture_output=True, timeout=60).returncode == 0
    assert not list(old.folder.glob("ledger-copy.*"))
    machines.holed()
    assert recover("backup", old.file, old.folder / "backup.db").code == 77


def test_beside_a_running_job_the_tool_only_reads(machines):
    owner, other = machines.new().start(), machines.new()
    machines.await_delivered(owner)
    changed = recover("restart-from-beginning", other.file, "--yes")
    assert changed.code == 75 and "another process runs the job" in changed.complaint, changed
    checked = Answer(subprocess.run([program(), "--check=brokers", other.file], capture_output=True, text=True, timeout=60))
    assert checked.code == 0 and "will be restored from ledger.topic" in checked.text, checked
    assert recover("backup", other.file, other.ledger).code == 0 and not list(other.folder.glob("ledger-copy.*"))
    assert query(other, "SELECT count(*) FROM tickets") == [(20,)]
    assert "a copy" not in recover("status", owner.file).complaint
    machines.await_delivered(owner)
    assert "replacing its producer" not in owner.log()


def test_the_tool_takes_no_job_over_between_two_owners(machines):
    """The standby is frozen, so it is in the group, and doesn't take its turn. Its session outlasts the tool's patience."""
    owner = machines.new().start()
    machines.await_delivered(owner)
    standby = machines.new(**{"session.timeout.ms": 300_000, "request.timeout.ms": 300_001})
    standby.start(ready=False).await_log("standby: ")
    standby.signal(signal.SIGSTOP)
    owner.kill()
    done = recover("mend", owner.file, "--yes")     # as the same static member, it would get the partition at once
    assert done.code == 75 and "another process runs the job" in done.complaint, done
    standby.signal(signal.SIGCONT)
    machines.await_delivered(standby)


def test_status_on_a_third_machine_says_whether_the_job_runs(machines):
    owner, third = machines.new().start(), machines.new()
    machines.await_delivered(owner)
    for told in recover("status", third.file), ask(third, "--status"):
        assert "on another machine" in told.text and "none is running" not in told.text, told
    assert recover("status", third.file, "--json").json()["running"] is True
    owner.stop()
    await_true("the group is empty", lambda: "none is running" in recover("status", third.file).text)
