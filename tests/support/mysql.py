"""Debian's MariaDB or conda-forge's MySQL as a source for Debezium, on a free port of 127.0.0.1.

    with MariaDB() as server:
        shop = server.create("shop")        # a database
        shop.run("CREATE TABLE t (id int)")
        shop.texts()                        # {"shop.t": [{column: text or None}]}
        shop.add_user("reader", "secret")   # with SELECT on shop.*
        shop.url("reader", "secret")        # mysql://…/shop?ssl-mode=DISABLED

    MariaDB("--read-only", authority=Authority(folder))     # more options; TLS with a certificate for 127.0.0.1

Its root logs in without a password. It takes zero dates, and its time zone is UTC.
"""

import getpass
import json
import pathlib
import shutil
import subprocess
import tempfile
import time
import urllib.parse
import zlib

from kafka import cache_dir, die_with_parent, free_ports

READY_S_MAX = 180
SHOWN_AS_HEX = ("binary", "blob", "bit", "geometry", "point", "linestring", "polygon")


class Database:
    def __init__(self, server, name):
        self.server, self.name = server, name

    def run(self, sql):
        ran = subprocess.run([*self.server.client(), self.name], input=sql, capture_output=True, encoding="utf-8",
                             timeout=300)
        assert ran.returncode == 0, ran.stderr
        return ran.stdout

    def add_user(self, user, password, privileges="SELECT"):
        """privileges: on all tables of this database, or None."""
        self.run(f"CREATE USER '{user}' IDENTIFIED BY '{password}'")
        if privileges:
            self.run(f"GRANT {privileges} ON `{self.name}`.* TO '{user}'")

    def url(self, user="root", password=None, query="ssl-mode=DISABLED"):
        login = f"{user}:{urllib.parse.quote(password, safe='')}" if password else user
        return f"mysql://{login}@127.0.0.1:{self.server.port}/{self.name}{'?' if query else ''}{query}"

    def texts(self):
        """{"SCHEMA.TABLE": [{column: text or None}]} of all tables. Bytes are hexadecimal."""
        tables = {}
        for line in self.run("SELECT table_name, column_name, data_type FROM information_schema.columns "
                             "WHERE table_schema = database() ORDER BY table_name, ordinal_position").splitlines():
            table, column, kind = line.split("\t")
            text = f"hex(`{column}`)" if kind.endswith(SHOWN_AS_HEX) else f"concat(CAST(`{column}` AS char))"
            tables.setdefault(table, []).append(f"'{column}', {text}")
        return {f"{self.name}.{table}": [
            json.loads(line) for line in self.run(f"SELECT json_object({', '.join(pairs)}) FROM `{table}`").splitlines()]
            for table, pairs in tables.items()}

    def connector(self, prefix, bootstrap):
        """The settings that Debezium can't do without."""
        return {"connector.class": self.server.CONNECTOR, "database.hostname": "127.0.0.1",
                "database.port": self.server.port, "database.user": "root", "database.password": "",
                "database.include.list": self.name, "database.server.id": zlib.crc32(prefix.encode()),
                "schema.history.internal.kafka.bootstrap.servers": bootstrap,
                "schema.history.internal.kafka.topic": f"{prefix}-history"}


class Server:
    """Its subclass gives the programs."""

    def __init__(self, *options, authority=None):
        """options: more of the server's, which win over ours. authority: of secured.py; it issues "mysql.crt"."""
        for program in (self.SERVER, self.CLIENT):
            if not pathlib.Path(program).exists():
                raise RuntimeError(f"no {program}: run tools/setup {self.SETUP_TARGET}")
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-mysql-"))
        self.log_path = self.dir / "server.log"
        self.port, = free_ports(1)
        self.process = None
        self.admin = Database(self, "mysql")
        self.options = ["--no-defaults", f"--datadir={self.dir / 'data'}", f"--tmpdir={self.dir}", f"--user={getpass.getuser()}",
                        "--innodb-flush-log-at-trx-commit=0", *self.SMALL_FILES]
        self.authority, self.more_options = authority, list(options)
        if authority:
            authority.issue("mysql", "127.0.0.1")
            self.more_options[:0] = [f"--ssl-ca={authority.path('ca.crt')}", f"--ssl-key={authority.path('mysql.key')}",
                                     f"--ssl-cert={authority.path('mysql.crt')}"]

    def client(self):
        return [self.CLIENT, "--no-defaults", "--host=127.0.0.1", f"--port={self.port}", "--user=root", "--batch",
                "--raw", "--skip-column-names", "--default-character-set=utf8mb4"]

    def __enter__(self):
        with self.log_path.open("ab") as log:
            subprocess.run(self.initializer(), check=True, stdout=log, stderr=log, timeout=READY_S_MAX)
            self.process = subprocess.Popen(
                [self.SERVER, *self.options, "--bind-address=127.0.0.1", f"--port={self.port}",
                 f"--socket={self.dir / 'socket'}", "--server-id=1", "--log-bin=log", "--default-time-zone=+00:00",
                 "--character-set-server=utf8mb4", "--sql-mode=STRICT_ALL_TABLES", *self.OPTIONS, *self.more_options],
                stdout=log, stderr=log, cwd=self.dir, preexec_fn=die_with_parent)
        deadline = time.monotonic() + READY_S_MAX
        while subprocess.run(self.client(), input=b"", capture_output=True, timeout=READY_S_MAX).returncode:
            assert self.process.poll() is None and time.monotonic() < deadline, self.log_path.read_text()[-4000:]
            time.sleep(0.2)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.dir)

    def create(self, name):
        self.admin.run(f"CREATE DATABASE `{name}`")
        return Database(self, name)


class MariaDB(Server):
    SERVER, CLIENT, SETUP_TARGET = "/usr/sbin/mariadbd", "/usr/bin/mariadb", "test"
    CONNECTOR = "io.debezium.connector.mariadb.MariaDbConnector"
    OPTIONS = ["--binlog-format=ROW"]
    SMALL_FILES = ["--innodb-log-file-size=16M"]

    def initializer(self):
        return ["/usr/bin/mariadb-install-db", *self.options, "--auth-root-authentication-method=normal",
                "--skip-test-db", "--skip-name-resolve"]


class MySQL(Server):
    SERVER, CLIENT, SETUP_TARGET = cache_dir() / "mysql/bin/mysqld", cache_dir() / "mysql/bin/mysql", "full"
    CONNECTOR = "io.debezium.connector.mysql.MySqlConnector"
    OPTIONS = ["--loose-mysqlx=OFF"]    # it would listen on a fixed port
    SMALL_FILES = ["--innodb-redo-log-capacity=32M"]

    def initializer(self):
        return [self.SERVER, *self.options, "--initialize-insecure"]


class NewestMySQL(MySQL):
    SERVER, CLIENT = cache_dir() / "newest-mysql/bin/mysqld", cache_dir() / "newest-mysql/bin/mysql"
    SETUP_TARGET = "record"
