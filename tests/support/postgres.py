"""Debian's PostgreSQL for the tests, on a free port of 127.0.0.1.

    with Postgres() as server:
        shop = server.create("shop")        # a database
        shop.run("CREATE TABLE t (id int)")
        shop.rows("SELECT * FROM t")        # [(1,), …], with the types of JSON
        server.kill(); server.start()       # as after a crash: same port, same data

    with Postgres() as primary, Postgres(standby_of=primary) as standby, Pooler(primary) as pooler:
        pooler.address("shop")              # of that database, through PgBouncer
        primary.kill(); standby.promote(); pooler.lead_to(standby)

ONCESINK_POSTGRES=newest takes conda-forge's PostgreSQL in place of Debian's.
ONCESINK_POSTGRES=postgis takes one with PostGIS and pgvector.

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

from kafka import cache_dir, die_with_parent, free_ports

OWNER = "owner"
READY_S_MAX = STOP_S_MAX = 120
AS_USER = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.geteuid() == 0 else {}    # never as root


def postgres_program(name):
    if folder := {"newest": "postgres", "postgis": "postgis"}.get(os.environ.get("ONCESINK_POSTGRES", "")):
        # The user postgres can't read root's cache.
        program = (pathlib.Path("/var/cache/oncesink") if AS_USER else cache_dir()) / folder / "bin" / name
        if not program.exists():
            raise RuntimeError(f"no {program}: run tools/setup full")
        return str(program)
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

    def shown(self, query):
        """The answer as a person sees it in psql, without the blanks at the lines' ends."""
        table = self.run(f"\\pset format aligned\n\\pset tuples_only off\n{query}")
        return "".join(f"{line.rstrip()}\n" for line in table.splitlines() if line)

    def rows(self, query):
        lines = self.run(f"SELECT row_to_json(t) FROM ({query}) t").split("\n")[:-1]
        return [tuple(json.loads(line).values()) for line in lines]

    def await_rows(self, query, expected):
        deadline = time.monotonic() + READY_S_MAX
        while (found := self.rows(query)) != expected:
            assert time.monotonic() < deadline, (query, found)
            time.sleep(0.05)

    @contextlib.contextmanager
    def holding(self, sql, then=""):
        """An open transaction has the locks of `sql`. At the end it runs `then`, and commits."""
        with subprocess.Popen(self.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print(f"BEGIN; {sql}; SELECT 1;", file=session.stdin, flush=True)
            assert session.stdout.readline() == "1\n"
            yield
            print(f"{then}; COMMIT;", file=session.stdin)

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
    def __init__(self, standby_of=None, **settings):
        """standby_of: a server whose commits shall wait for this one."""
        self.primary = standby_of
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-postgres-"))
        self.data, self.log_path = self.dir / "data", self.dir / "postgres.log"
        self.port, = free_ports(1)
        self.process = None
        self.admin = Database(self, "postgres")
        self.settings = {"listen_addresses": "127.0.0.1", "port": self.port, "unix_socket_directories": "", **settings}

    def __enter__(self):
        try:
            if AS_USER:
                shutil.chown(self.dir, AS_USER["user"])
            return self._follow() if self.primary else self._create()
        except BaseException:
            self.__exit__()
            raise

    def _create(self):
        self._run("initdb", "--no-sync", "--no-locale", "--encoding=UTF8", "-U", OWNER, self.data)
        (self.data / "pg_hba.conf").write_text(f"host all,replication {OWNER} 127.0.0.1/32 trust\n"
                                               "host all all 127.0.0.1/32 scram-sha-256\n")
        return self.start()

    def _run(self, program, *arguments):
        subprocess.run([postgres_program(program), *arguments], check=True, capture_output=True, cwd=self.dir,
                       timeout=READY_S_MAX, **AS_USER)

    def _follow(self):
        primary = self.primary.admin
        self._run("pg_basebackup", "--no-sync", "--checkpoint=fast", "--write-recovery-conf", "-d", primary.address,
                  "-D", self.data)
        self.start()
        primary.run("ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()")
        primary.await_rows("SELECT sync_state FROM pg_stat_replication", [("sync",)])
        return self

    def promote(self):
        assert self.admin.rows(f"SELECT pg_promote(true, {READY_S_MAX})") == [(True,)]

    def await_commit_in_wait(self):
        """Returns when a COMMIT waits for the standby."""
        self.admin.await_rows("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'", [(True,)])

    def __exit__(self, *exception):
        if self.process and self.process.poll() is None:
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


class Pooler:
    """Debian's PgBouncer before a server. It asks the owner for PASSWORD."""
    PASSWORD = "through-the-pool"

    def __init__(self, server, **settings):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-pgbouncer-"))
        self.file, self.log_path = self.dir / "pgbouncer.ini", self.dir / "pgbouncer.log"
        self.port, = free_ports(1)
        self.server, self.process = server, None
        # Each transaction gets another connection, and finds nothing there that an earlier one has left.
        self.settings = {"listen_addr": "127.0.0.1", "listen_port": self.port, "unix_socket_dir": "",
                         "auth_type": "scram-sha-256", "auth_file": self.dir / "users", "pool_mode": "transaction",
                         "min_pool_size": 3, "server_round_robin": 1, "server_reset_query_always": 1,
                         "server_login_retry": 1, **settings}

    def _write_settings(self):
        self.file.write_text(f"[databases]\n* = host=127.0.0.1 port={self.server.port}\n[pgbouncer]\n"
                             + "".join(f"{name} = {value}\n" for name, value in self.settings.items()))

    def __enter__(self):
        program = shutil.which("pgbouncer", path=f"{os.environ['PATH']}:/usr/sbin")
        if not program:
            raise RuntimeError("no PgBouncer: run tools/setup test")
        if AS_USER:
            shutil.chown(self.dir, AS_USER["user"])
        (self.dir / "users").write_text(f'"{OWNER}" "{self.PASSWORD}"\n')
        self._write_settings()
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen([program, self.file], stdout=log, stderr=log, cwd=self.dir,
                                            preexec_fn=die_with_parent, **AS_USER)
        deadline = time.monotonic() + READY_S_MAX
        while "process up" not in self.log_path.read_text():
            assert self.process.poll() is None and time.monotonic() < deadline, self.log_path.read_text()
            time.sleep(0.02)
        return self

    def __exit__(self, *exception):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.dir)

    def address(self, name, password=PASSWORD):
        return Database(self, name).address_for(f"{OWNER}:{password}")

    def lead_to(self, server):
        self.server = server
        self._write_settings()
        self.process.send_signal(signal.SIGHUP)
