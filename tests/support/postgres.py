"""Debian's PostgreSQL for the tests, on a free port of 127.0.0.1.

    with Postgres() as server:
        shop = server.create("shop")        # a database
        shop.run("CREATE TABLE t (id int)")
        shop.rows("SELECT * FROM t")        # [(1,), …], with the types of JSON
        server.kill(); server.start()       # as after a crash: same port, same data

Its owner logs in without a password; any other role needs one.
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from kafka import die_with_parent, free_ports

OWNER = "owner"
READY_S_MAX = STOP_S_MAX = 120
AS_USER = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.geteuid() == 0 else {}    # never as root


def postgres_program(name):
    found = sorted(pathlib.Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))
    if not found:
        raise RuntimeError("no PostgreSQL: run tools/setup test")
    return str(found[-1])


class Database:
    def __init__(self, server, name):
        self.server, self.name = server, name
        self.address = self.address_for(OWNER)

    def address_for(self, user):
        return f"postgresql://{user}@127.0.0.1:{self.server.port}/{self.name}"

    def psql(self):
        return [postgres_program("psql"), "-XqAt", "-v", "ON_ERROR_STOP=1", self.address]

    def run(self, sql):
        ran = subprocess.run(self.psql(), input=sql, capture_output=True, encoding="utf-8", timeout=300,
                             env={"PGCLIENTENCODING": "UTF8", "PGTZ": "UTC"})
        assert ran.returncode == 0, ran.stderr
        return ran.stdout

    def rows(self, query):
        lines = self.run(f"SELECT row_to_json(t) FROM ({query}) t").split("\n")[:-1]
        return [tuple(json.loads(line).values()) for line in lines]

    def types(self):
        """{"SCHEMA.TABLE": {column: its type}} of all tables."""
        return dict(self.rows("""
            SELECT nspname || '.' || relname, json_object_agg(attname, format_type(atttypid, atttypmod) ORDER BY attnum)
            FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid
            WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$)' AND attnum > 0 AND NOT attisdropped
            GROUP BY 1 ORDER BY 1"""))

    def texts(self, show=lambda table, column: f'"{column}"::text'):
        """{"SCHEMA.TABLE": [{column: text or None}]} of all tables. `show` gives the SQL for a cell."""
        types = self.types()
        queries = ["""SELECT coalesce(jsonb_agg(r), '[]') FROM (SELECT {} FROM "{}"."{}") r;""".format(
            ", ".join(f'{show(table, column)} AS "{column}"' for column in columns), *table.split(".", 1))
            for table, columns in types.items()]
        return dict(zip(types, map(json.loads, self.run("".join(queries)).split("\n")[:-1]), strict=True))

    def connector(self, prefix, bootstrap):
        """The settings that Debezium can't do without. Debian's PostgreSQL lacks its default plug-in."""
        name = prefix.replace("-", "_")
        return {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                "database.hostname": "127.0.0.1", "database.port": self.server.port, "database.user": OWNER,
                "database.dbname": self.name, "slot.name": name, "publication.name": name}

    def back_up(self):
        self.server.admin.run(f'CREATE DATABASE "{self.name}-backup" TEMPLATE "{self.name}"')

    def restore(self):
        self.server.admin.run(f'DROP DATABASE "{self.name}" WITH (FORCE); '
                              f'CREATE DATABASE "{self.name}" TEMPLATE "{self.name}-backup"')


class Postgres:
    def __init__(self, **settings):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-postgres-"))
        self.data, self.log_path = self.dir / "data", self.dir / "postgres.log"
        self.port, = free_ports(1)
        self.process = None
        self.admin = Database(self, "postgres")
        self.settings = {"listen_addresses": "127.0.0.1", "port": self.port, "unix_socket_directories": "", **settings}

    def __enter__(self):
        if AS_USER:
            shutil.chown(self.dir, AS_USER["user"])
        subprocess.run([postgres_program("initdb"), "--no-sync", "--no-locale", "--encoding=UTF8", "-U", OWNER, self.data],
                       check=True, capture_output=True, cwd=self.dir, timeout=READY_S_MAX, **AS_USER)
        (self.data / "pg_hba.conf").write_text(f"host all {OWNER} 127.0.0.1/32 trust\n"
                                               "host all all 127.0.0.1/32 scram-sha-256\n")
        return self.start()

    def __exit__(self, *exception):
        if self.process.poll() is None:
            self.stop(signal.SIGQUIT)
        shutil.rmtree(self.dir)

    def _spawn(self):
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                [postgres_program("postgres"), "-D", self.data, *(f"--{name}={value}" for name, value in self.settings.items())],
                stdout=log, stderr=log, cwd=self.dir, preexec_fn=die_with_parent, **AS_USER)

    def start(self):
        """After a kill it refuses to start as long as one of the old processes is there."""
        deadline = time.monotonic() + READY_S_MAX
        self._spawn()
        while subprocess.run([postgres_program("pg_isready"), "-qd", self.admin.address], timeout=READY_S_MAX).returncode:
            assert time.monotonic() < deadline, self.log_path.read_text()[-4000:]
            time.sleep(0.05)
            if self.process.poll() is not None:
                self._spawn()
        return self

    def stop(self, how=signal.SIGINT):
        """By default as `pg_ctl stop` does."""
        self.process.send_signal(how)
        self.process.wait(STOP_S_MAX)

    def kill(self):
        """All its processes at once: what isn't in its files is lost."""
        self.process.send_signal(signal.SIGSTOP)
        for status in pathlib.Path("/proc").glob("[0-9]*/status"):
            with contextlib.suppress(OSError):      # it has ended
                if f"\nPPid:\t{self.process.pid}\n" in status.read_text(errors="replace"):
                    os.kill(int(status.parent.name), signal.SIGKILL)
        self.stop(signal.SIGKILL)

    def create(self, name):
        self.admin.run(f'CREATE DATABASE "{name}"')
        return Database(self, name)
