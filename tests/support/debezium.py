"""A real Debezium for the tests: one worker of Kafka Connect on a free port of 127.0.0.1.

    with Postgres(**LOGICAL) as server, Connect(topics, ["postgres"]) as connect:
        shop = server.create("shop")
        shop.run("CREATE TABLE …")
        capture = Capture(connect, "shop", shop, FORMS["bare"])     # fills the topics shop.public.…
        capture.catch_up()                  # the snapshot is in Kafka
        shop.run("UPDATE …")
        capture.catch_up()                  # and so is the update

A source is a database of postgres.py or of mysql.py. The jars are those that tools/setup leaves in the cache.
"""

import contextlib
import json
import pathlib
import shutil
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
import zipfile

from kafka import cache_dir, classpath, die_with_parent, free_ports, jvm

LOGICAL = {"wal_level": "logical"}      # what Debezium needs of a PostgreSQL
WAIT_S_MAX = 400        # of a machine that builds something else meanwhile
QUIET_S = 0.5
MARK = "debezium_mark"  # a table in each source. It tells how far Debezium has come.

# The target of tools/setup that fetches each profile of debezium-pom.xml.
TARGETS = {"worker": "test", "postgres": "test", "registry": "test", "mariadb": "test", "avro": "full",
           "mysql": "full", "jdbc": "test"}

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
AVRO_CONVERTER = "io.apicurio.registry.utils.converter.AvroConverter"

BARE = {"key.converter": JSON_CONVERTER, "key.converter.schemas.enable": "false",
        "value.converter": JSON_CONVERTER, "value.converter.schemas.enable": "false"}
FLAT = {"transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState"}

# The usual ways to set a connector up.
FORMS = {
    "default": {},
    "bare": BARE,
    "flat": FLAT,
    "rewrite": {**BARE, **FLAT, "transforms.flat.delete.tombstone.handling.mode": "rewrite"},
    # Loses as little as Debezium can.
    "tuned": {"decimal.handling.mode": "string", "time.precision.mode": "isostring",
              "interval.handling.mode": "string", "skipped.operations": "none",
              "value.converter": JSON_CONVERTER, "value.converter.replace.null.with.default": "false"},
}
MYSQL_FORMS = {
    "default": {},
    "bare": BARE,
    "tuned": {"bigint.unsigned.handling.mode": "precise", "skipped.operations": "none",
              "value.converter": JSON_CONVERTER, "value.converter.replace.null.with.default": "false"},
}

WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def jars(profile):
    folder = cache_dir() / f"debezium-{profile}"
    if not folder.is_dir():
        raise RuntimeError(f"no {folder}: run tools/setup {TARGETS[profile]}")
    return folder


class JavaServer:
    """A JVM that answers HTTP. Its subclass gives command() and READY_PATH."""

    def __init__(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-debezium-"))
        self.log_path = self.dir / "java.log"
        self.port, = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        self.process = None

    def __enter__(self):
        try:
            self.start(self.command())
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.dir)

    def start(self, command):
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            cwd=self.dir, preexec_fn=die_with_parent)
        self.await_true(self.is_ready, "its start")

    def ask(self, method, path, body=None):
        """(the status, the answer's JSON or an error's text)"""
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(),
                                         {"Content-Type": "application/json"}, method=method)
        try:
            with WITHOUT_PROXY.open(request, timeout=WAIT_S_MAX) as answer:
                return answer.status, json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def is_ready(self):
        with contextlib.suppress(OSError):      # it doesn't listen yet
            return self.ask("GET", self.READY_PATH)[0] == 200
        return False

    def await_true(self, condition, what):
        deadline = time.monotonic() + WAIT_S_MAX
        while not condition():
            assert self.process.poll() is None and time.monotonic() < deadline, (
                f"{type(self).__name__} didn't get to {what}:\n{self.log_path.read_text(errors='replace')[-4000:]}")
            time.sleep(0.2)


class Apicurio(JavaServer):
    """A schema registry. Its converter uses Apicurio's own API; a job uses Confluent's, at confluent_url."""
    READY_PATH = "/apis/ccompat/v7/subjects"

    def __init__(self):
        super().__init__()
        self.confluent_url = f"{self.url}/apis/ccompat/v7"

    def command(self):
        return [*jvm("400m"), "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={self.port}",
                "-jar", next(jars("registry").glob("*-runner.jar"))]

    def form(self):
        """A connector's settings for Avro in Confluent's framing."""
        converter = {"": AVRO_CONVERTER, ".apicurio.registry.url": f"{self.url}/apis/registry/v2",
                     ".apicurio.registry.auto-register": "true", ".apicurio.registry.as-confluent": "true",
                     ".apicurio.registry.use-id": "contentId", ".apicurio.registry.headers.enabled": "false"}
        return {"schema.name.adjustment.mode": "avro",
                **{f"{part}.converter{name}": value for part in ("key", "value") for name, value in converter.items()}}


class Connect(JavaServer):
    READY_PATH = "/connectors"

    def __init__(self, topics, plugins, java=None, settings=None):
        """topics: the peer at the broker. plugins: profiles of the pom. java: the beginning of the command line.
        settings: more of the worker's."""
        super().__init__()
        self.topics, self.plugins, self.java = topics, plugins, java or jvm("768m")
        self.settings, self.connectors = settings or {}, {}

    def command(self):
        for plugin in self.plugins:
            folder = self.dir / "plugins" / plugin
            folder.mkdir(parents=True)
            for jar in jars(plugin).glob("*.jar"):
                (folder / jar.name).symlink_to(jar)
        # The worker takes only what announces itself: a search through all jars is slow. This converter doesn't.
        if "avro" in self.plugins:
            with zipfile.ZipFile(self.dir / "plugins" / "avro" / "announcement.jar", "w") as jar:
                jar.writestr("META-INF/services/org.apache.kafka.connect.storage.Converter", AVRO_CONVERTER)
        settings = {"bootstrap.servers": self.topics.bootstrap, "listeners": self.url,
                    "key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER,
                    "offset.storage.file.filename": self.dir / "offsets",
                    "plugin.path": self.dir / "plugins", "plugin.discovery": "service_load", **self.settings}
        file = self.dir / "worker.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return [*self.java, "-Duser.timezone=UTC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp", f"{classpath()}:{jars('worker')}/*", "org.apache.kafka.connect.cli.ConnectStandalone", file]

    def add(self, name, settings):
        status, answer = self.ask("PUT", f"/connectors/{name}/config", settings)
        assert status == 201, answer
        self.connectors[name] = settings

    def remove(self, name):
        status, answer = self.ask("DELETE", f"/connectors/{name}")
        assert status == 204, answer
        del self.connectors[name]

    def crash(self):
        """kill -9, and a new start. Each connector goes on at its stored offsets, and repeats what it has sent since."""
        self.process.kill()
        self.process.wait()
        self.start(self.process.args)
        for name, settings in list(self.connectors.items()):    # a standalone worker stores only their offsets
            self.add(name, settings)

    def assert_healthy(self, name):
        status, answer = self.ask("GET", f"/connectors/{name}/status")
        for part in [answer["connector"], *answer["tasks"]] if status == 200 else []:
            assert part["state"] != "FAILED", f"{name}: {part['trace']}"


class Capture:
    """A connector that reads a source into the topics PREFIX.SCHEMA.TABLE. Only the form changes its defaults."""

    def __init__(self, connect, prefix, source, form=None, partitions=1, settings=None):
        """settings: all of the connector's, in place of those that the source, the form and `partitions` give."""
        self.connect, self.prefix, self.source = connect, prefix, source
        self.has_snapshot = False
        source.run(f"CREATE TABLE IF NOT EXISTS {MARK} (id int PRIMARY KEY)")
        self.add_mark()
        connect.add(prefix, settings or {**source.connector(prefix, connect.topics.bootstrap), "topic.prefix": prefix,
                                         "topic.creation.default.partitions": partitions,
                                         "topic.creation.default.replication.factor": 1, **(form or {})})

    def add_mark(self):
        self.source.run(f"INSERT INTO {MARK} SELECT count(*) FROM {MARK}")

    def ends(self):
        """{topic: {partition: its end offset}}"""
        topics = self.connect.topics
        names = [name for name in topics("list_topics")["topics"] if name.startswith(f"{self.prefix}.")]
        return {topic: {partition: offsets["high"] for partition, offsets in partitions.items()}
                for topic, partitions in topics("ends", topics=names).items()}

    def await_marks(self):
        marks = int(self.source.run(f"SELECT count(*) FROM {MARK}"))

        def have_arrived():
            self.connect.assert_healthy(self.prefix)
            ends = {topic: ends for topic, ends in self.ends().items() if topic.endswith(MARK)}
            if sum(sum(each.values()) for each in ends.values()) < marks:
                return False
            # After a crash some of them are repeats.
            records = self.connect.topics("fetch", to=ends, isolation="read_uncommitted", **{"from": {}})["records"]
            return len({record["key"] for record in records}) >= marks
        self.connect.await_true(have_arrived, f"mark {marks} of {self.prefix}")

    def catch_up(self):
        """Waits until Kafka has all that the source has committed."""
        # A mark must come from the log: in the snapshot, other tables may follow it.
        if not self.has_snapshot:
            self.await_marks()
            self.has_snapshot = True
        self.add_mark()
        self.await_marks()
        # The producer keeps no order between partitions, so the mark may have overtaken a record.
        before = None
        while (ends := self.ends()) != before:
            before = ends
            time.sleep(QUIET_S)

    def store_offsets(self):
        """Connect does that when it stops a task."""
        status, answer = self.connect.ask("POST", f"/connectors/{self.prefix}/tasks/0/restart")
        assert status == 204, answer
        self.catch_up()

    def close(self):
        self.connect.remove(self.prefix)
