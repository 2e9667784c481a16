"""A topic becomes a SQLite file with one line, typed in a terminal. Kafka's user may only read the
topic and its group. Each command that a message prints is given to a shell as it stands."""

import base64
import contextlib
import json
import os
import pty
import re
import sqlite3
import subprocess

import pytest

from kafka import die_with_parent
from secured import SecuredKafka
from service import BUILD

PASSWORD = "it's a secret"
ERASE = "\r\x1b[K"
SLOWLY = ("-X", "rate.max.per.partition=50", "-X", "batch.interval.ms=100")


@pytest.fixture(scope="module")
def secured():
    with SecuredKafka() as running, running.provider:
        yield running


class Reader:
    def __init__(self, secured, at, name, folder):
        self.at, self.name, self.folder, self.sent = at, name, folder, 0
        self.env = {**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}", "TERM": "xterm"}
        login = secured.login("OPEN_SCRAM", **{"sasl.username": name, "sasl.password": PASSWORD})
        self.flags = ["-b", login.pop("bootstrap.servers"), "-t", name, "--table", name,
                      *(f"-X{setting}={value}" for setting, value in login.items())]
        at("create_topics", topics={name: {"partitions": 1}})
        at("password", user=name, password=PASSWORD)
        at("acls", user=name, acls=[["topic", name, "read"], ["group", f"oncesink-{name}", "read"]])

    def send(self, count, **fields):
        self.send_values(json.dumps({"id": self.sent + n, "page": "/", **fields}) for n in range(count))
        self.sent += count

    def send_values(self, values):
        self.at("produce", records=[{"topic": self.name, "partition": 0, "value": base64.b64encode(value.encode()).decode()}
                                    for value in values])

    def run(self, *more, code=0, terminal=True, **env):
        """Returns the last line. self.shown has all."""
        ours, theirs = pty.openpty() if terminal else os.pipe()
        shown = b""
        with subprocess.Popen(["oncesinkd", *self.flags, "--until-end", *more], cwd=self.folder, stdout=theirs,
                              stderr=theirs, env={**self.env, **env}, preexec_fn=die_with_parent) as process:
            os.close(theirs)
            with contextlib.suppress(OSError):      # a terminal ends with EIO
                while piece := os.read(ours, 4096):
                    shown += piece
        os.close(ours)
        self.shown = shown.decode()
        print(self.shown)
        assert process.returncode == code and "a secret" not in self.shown
        return self.shown.splitlines()[-1]

    def paste(self, command):
        return subprocess.check_output(command, shell=True, cwd="/", text=True,
                                       env={**self.env, "ONCESINK_SASL_PASSWORD": PASSWORD})

    def recover(self, command, *more):
        return subprocess.check_output(["oncesink-recover", command, *self.flags, *more], cwd=self.folder,
                                       env=self.env, text=True)

    def ids(self, where="true", file=None):
        with contextlib.closing(sqlite3.connect(self.folder / (file or f"{self.name}.db"))) as db:
            return [row[0] for row in db.execute(f'SELECT id FROM "{self.name}" WHERE {where} ORDER BY id')]


@pytest.fixture
def reader(secured, peer, name, tmp_path):
    folder = tmp_path / "my files"
    folder.mkdir()
    return Reader(secured, peer.at(secured.bootstrap), name, folder)


def test_one_line_makes_a_table_and_then_fetches_what_is_new(reader):
    assert re.search(r"reached the end: 0 records in \S+ s$", reader.run())     # no table to look at
    reader.send(10)
    reader.send_values(["not JSON"])
    reader.send(10)
    last = reader.run()
    assert re.search(r"reached the end: 21 records in \S+ s, 1 set aside", last)
    kept = subprocess.check_output(["sqlite3", reader.folder / f"{reader.name}.db", "SELECT * FROM set_aside_records"])
    assert b"not JSON" in kept
    assert re.search(r"\bid\W+page\b", reader.paste(last.split("To look inside: ")[1]))
    reader.send(3, country="fi")
    assert re.search(r"reached the end: 3 records in \S+ s\. To look", reader.run())
    assert reader.ids() == list(range(23)) and reader.ids("country = 'fi'") == [20, 21, 22]

    for command in ("status", "verify", "audit", "mend"):
        reader.recover(command)
    reader.recover("audit", "--to-batch=1", "-Xon.bad.record=stop")
    reader.recover("retry", "--yes")
    assert "1 set aside" in reader.run()
    reader.recover("backup", "copy.db")
    assert reader.ids(file="copy.db") == list(range(23))
    assert "loses its 23 rows" in reader.recover("restart-from-beginning", "--yes")
    reader.run()
    assert reader.ids() == list(range(23))


def test_each_run_tells_the_rows_and_the_dead_letters_that_wait(reader):
    reader.send(2)
    reader.run()
    reader.paste(f"""sqlite3 '{reader.folder}/{reader.name}.db' 'ALTER TABLE "{reader.name}" ADD size INTEGER'""")
    reader.send(1, size="large")
    for _ in range(2):
        assert reader.run().endswith("# rows in this table: 2; waiting dead letters: 1")
    reader.paste(re.search("and retry them: ([^\r]*)", reader.shown)[1] + " --yes")
    assert reader.run("-Xoutput.table.exclude=size").endswith("# rows in this table: 3")
    assert "dead letters" not in reader.shown


def test_the_file_alone_has_all_rows_though_another_program_has_it_open(reader):
    ledger = reader.folder / f"{reader.name}.db"
    reader.send(2)
    reader.run()
    with contextlib.closing(sqlite3.connect(ledger)) as other:
        other.executescript("SELECT * FROM totals")
        reader.send(3)
        reader.run()
        subprocess.check_call(["cp", ledger, reader.folder / "copy.db"])    # our own close() would end the locks
        assert reader.ids(file="copy.db") == list(range(5)) and "-wal file" not in reader.shown
        other.executescript("BEGIN; SELECT * FROM totals")
        reader.run()
        assert "only in the -wal file" in reader.shown


def test_after_the_file_was_deleted_the_printed_command_lets_the_line_work(reader):
    reader.send(20)
    reader.run()
    (reader.folder / f"{reader.name}.db").unlink()
    reader.paste(reader.run(code=77).split("then repeat yours: ")[1])
    reader.run()
    assert reader.ids() == list(range(20))


@pytest.mark.parametrize("takes_over", [False, True])
def test_two_people_get_all_rows_whichever_advice_the_second_follows(reader, tmp_path, takes_over):
    reader.send(20)
    reader.run()
    owner, reader.folder = reader.folder, tmp_path
    refusal = reader.run(code=77)
    if takes_over:
        reader.paste(refusal.split("then repeat yours: ")[1])
        reader.run()
        owner, reader.folder = reader.folder, owner
        refusal = reader.run(code=77)
        assert "restart-from-beginning" not in refusal
    group = re.search(r"-X group.id=([\w-]+)", refusal)[1]
    reader.at("acls", user=reader.name, acls=[["group", group, "read"]])
    reader.send(5)
    reader.run("-X", f"group.id={group}")
    assert reader.ids() == list(range(25))
    reader.folder = owner
    reader.run()
    assert reader.ids() == list(range(25))


def test_a_run_shows_its_progress_and_an_interrupted_one_tells_what_is_left(reader):
    progress = r"\d+% done: \d+ records, \d+ a second, about [\d.]+ \w+ left"
    small = (*SLOWLY, "-X", "batch.max.records=5")
    reader.send(800)
    last = reader.run(*small, code=75, ONCESINK_FAILPOINT="settle-after-commit:term@12")
    done = len(reader.ids())
    assert re.search(rf"interrupted: {done} records in \S+ s; up to {800 - done} left", last)
    assert re.search(re.escape(ERASE) + progress + re.escape(ERASE), reader.shown)
    assert not re.search(r"(left|records)\d", reader.shown)       # a log line that follows erases it first

    last = reader.run(*small, "-Xshutdown.graceful=false", code=75, ONCESINK_FAILPOINT="settle-after-commit:term@2")
    done = len(reader.ids())
    assert f"up to {800 - done} left" in last

    last = reader.run(*SLOWLY, "-Xbatch.interval.ms=1000", terminal=False, ONCESINK_CLOCK_SPEED="4")
    assert re.search(f"info: {progress}\n", reader.shown) and ERASE not in reader.shown
    assert f"reached the end: {800 - done} records" in last and reader.ids() == list(range(800))
