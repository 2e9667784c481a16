"""A source, a job and its copy for `compare` and `repair`, without Debezium: the events are made here.

    with Drift(topics, folder, name, source, copy) as drift:    # holds a slot of the source active
        drift.create("t", "id int PRIMARY KEY, v text", "(1, 'a')")     # on both sides, and its events
        drift.run_job()
        copy.run("DELETE FROM t")
        drift.ask("compare", code=2)["t"]["missing"]
"""

import subprocess
import time

from kafka import die_with_parent
from postgres import postgres_program
from recover import Answer, recover
from service import Service, environment_now, program
from sql_case import encoded

FIELD_TYPES = {"integer": "int32", "bigint": "int64", "boolean": "boolean"}     # all others come as strings


def quoted(name):
    return '"' + name.replace('"', '""') + '"'


class Drift:
    def __init__(self, topics, folder, name, source, copy):
        self.topics, self.name, self.source, self.copy = topics, name, source, copy
        self.made, self.reader, self.commands = set(), None, []
        self.service = Service(folder / name, {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": rf"^{name}\..*",
            "output.database": copy.address, "source.database": source.address, "output.table": "{table}",
            "output.table.key": "key", "batch.interval.ms": 0})

    def __enter__(self):
        self.source.run(f"SELECT pg_create_logical_replication_slot('{self.name}', 'test_decoding')")
        self.reader = subprocess.Popen([postgres_program("pg_recvlogical"), "-d", self.source.address, "-S", self.name,
                                        "--start", "--no-loop", "-f", "/dev/null"], preexec_fn=die_with_parent)
        self.source.await_rows(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{self.name}'", [(True,)])
        return self

    def __exit__(self, *_):
        for command in self.commands:
            command.kill()
            command.communicate()
        self.service.close()
        self.stop_slot()
        self.source.run(f"SELECT pg_drop_replication_slot('{self.name}')")

    def stop_slot(self):
        self.reader.kill()
        self.reader.wait()
        self.source.await_rows(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{self.name}'", [(False,)])

    def set(self, **settings):
        """Two underscores stand for a dot. None leaves a setting out."""
        self.service.settings.update({name.replace("__", "."): value for name, value in settings.items()})
        self.service.settings = {name: value for name, value in self.service.settings.items() if value is not None}
        self.service._write_settings()

    def create(self, table, columns, rows, in_copy=None, **how):
        """in_copy: the copy's columns, if they are others. The rest is for send()."""
        self.source.run(f"CREATE TABLE {quoted(table)} ({columns}); INSERT INTO {quoted(table)} VALUES {rows}")
        self.copy.run(f"CREATE TABLE {quoted(how.get('topic', table))} ({in_copy or columns})")
        self.send(table, **how)

    def send(self, table, where="true", op="c", topic=None, key=("id",), masked=(), excluded=(), has_schema=True, **source):
        """An event for each of these rows of the source. topic: its last part. source: members of the events' `source`."""
        types = {column: FIELD_TYPES.get(kind, "string") for column, kind in self.source.types()[f"public.{table}"].items()
                 if column not in excluded}
        cells = ", ".join(quoted(column) + "::text" * (kind == "string") for column, kind in types.items())
        fields = [{"field": column, "type": kind, "optional": True, **({"parameters": {"masked": "true"}} if column in masked else {})}
                  for column, kind in types.items()]
        image = {"type": "struct", "optional": True, "fields": fields}
        schema = {"type": "struct", "fields": [{**image, "field": "before"}, {**image, "field": "after"}]}
        (now_ms, lsn), = self.source.rows("SELECT floor(extract(epoch FROM now()) * 1000) AS ms, pg_current_wal_lsn() - '0/0' AS lsn")
        source = {"connector": "postgresql", "db": self.source.name, "schema": "public", "table": table, "ts_ms": now_ms, "lsn": lsn, **source}
        records = []
        for values in self.source.rows(f"SELECT {cells} FROM {quoted(table)} WHERE {where}"):
            row = {column: f"*{values[0]}*" if column in masked else value for column, value in zip(types, values, strict=True)}
            event = {"before": None, "after": row, "source": source, "op": op}
            records.append(({column: row[column] for column in key} or None, {"schema": schema, "payload": event} if has_schema else event))
        self.produce(topic or table, records)

    def produce(self, table, records):
        topic = f"{self.name}.public.{table}"
        if topic not in self.made:
            self.topics("create_topics", topics={topic: {"partitions": 1}})
            self.made.add(topic)
        self.topics("produce", records=[{"topic": topic, "partition": 0, "key": encoded(key), "value": encoded(value)}
                                        for key, value in records])

    def run_job(self):
        assert self.service.run("--until-end") == 0, self.service.log_tail()

    def recover(self, command, *arguments):
        return recover(command, self.service.file, "--wait", 0, *arguments)

    def ask(self, command, *arguments, code):
        """{table: its part of the answer in JSON}"""
        answer = self.recover(command, "--json", *arguments)
        assert answer.code == code, answer
        return {table["table"].removeprefix("public."): table for table in answer.json()["tables"]}

    def start(self, command, *arguments):
        """In the background. finish() gives its answer."""
        self.commands.append(subprocess.Popen([program("oncesink-recover"), command, self.service.file, *map(str, arguments)],
                                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment_now(),
                                              preexec_fn=die_with_parent))
        return self.commands[-1]

    def start_held(self, command, *arguments):
        """Returns when the command has taken its first look. It goes on when the job has run."""
        self.produce("gate", [({"id": 1}, None)])
        started = self.start(command, "--wait", 0, *arguments)
        # It reads that table before its first look, too, but the offsets only while it waits.
        self.copy.await_rows("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() "
                             "AND query LIKE '%FROM oncesink_job, jsonb_to_recordset(offsets)%'", [(1,)])
        return started

    def finish(self, command):
        text, complaint = command.communicate(timeout=120)
        return Answer(subprocess.CompletedProcess(command.args, command.returncode, text, complaint))


def counts(table):
    return table["missing"], table["surplus"], table["differ"]


def await_true(is_so, command):
    deadline = time.monotonic() + 120
    while not is_so():
        assert command.poll() is None and time.monotonic() < deadline
        time.sleep(0.1)
