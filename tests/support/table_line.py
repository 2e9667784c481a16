"""A job that one command line describes. It fills the table t from a topic, in PostgreSQL if it has a database."""

import base64
import contextlib
import os
import sqlite3
import subprocess

from kafka import die_with_parent
from service import EXIT_S_MAX, REPORTS, program


def encoded(data):
    return None if data is None else base64.b64encode(data).decode()


class Line:
    def __init__(self, kafka, topics, name, folder, database):
        self.topics, self.name, self.folder, self.database = topics, name, folder, database
        self.sent: list[list] = [[], []]
        self.flags = ["-b", kafka.bootstrap, "-t", name, "--table", "t", f"-Xjob.name={name}", "-Xbatch.interval.ms=10"]
        self.flags += [f"-Xoutput.database={database.address}"] if database else []
        topics("create_topics", topics={name: {"partitions": 2}})

    def send(self, *records, partition=0):
        """A record is (KEY, VALUE), and then perhaps its headers, each as (NAME, VALUE)."""
        self.sent[partition] += records
        self.topics("produce", records=[
            {"topic": self.name, "partition": partition, "key": encoded(key), "value": encoded(value),
             "headers": [[name, encoded(data)] for name, data in headers]} for key, value, *headers in records])

    def call(self, name, *words, code=0, text="", **env):
        done = subprocess.run([program(name), *words, *self.flags], cwd=self.folder, env={**os.environ, **env}, input=text,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", timeout=EXIT_S_MAX,
                              preexec_fn=die_with_parent)
        print(done.stdout)
        assert done.returncode == code and not REPORTS.search(done.stdout)
        return done.stdout

    def run(self, *words, **how):
        return self.call("oncesinkd", "--until-end", *words, **how)

    def ledger(self, sql):
        with contextlib.closing(sqlite3.connect(self.folder / f"{self.name}.db", isolation_level=None)) as db:
            db.row_factory = sqlite3.Row
            return [dict(row) for row in db.execute(sql)]

    def execute(self, sql):
        """One statement, or several."""
        if self.database:
            self.database.run(sql)
            return
        with contextlib.closing(sqlite3.connect(self.folder / f"{self.name}.db", isolation_level=None)) as db:
            db.executescript(sql)
