"""A job takes over from Debezium's real JDBC sink under load, and hands back, as oncesink-jdbc(7) says.

Two sinks with the same settings fill two databases from the same topics. One of them, the twin, is never stopped.
The other database must equal the twin's when the job has filled it, and again when its sink is back.
The commands come from the guide's text. CI runs the sink without keys, where each repeated record shows.
"""

import collections
import contextlib
import os
import shlex
import signal
import subprocess

import pytest

import pgbench
from copies import differences
from debezium import WAIT_S_MAX, Capture, Connect
from full import FULL
from kafka import die_with_parent
from manual import blocks
from service import BUILD

GUIDE = "oncesink-jdbc.7"
PREFIX = "Store"
STEPS_PER_S = 12
CYCLE_RECORDS = 14      # "Customers" has so many in five steps, which make each kind of change
ROLE, PASSWORD = "jdbc_loader", "known-to-the-sink"

STORE = """
CREATE TYPE mood AS ENUM ('glad', 'sad');
CREATE TABLE "Customers" ("customerId" int PRIMARY KEY, "firstName" text NOT NULL, "eMail" varchar(40) NOT NULL,
                          "cardNumber" text, "isActive" boolean, born date, mood mood, tier text DEFAULT 'basic');
CREATE TABLE "OrderLines" ("orderId" bigint, line smallint, "unitPrice" numeric(12,2), ratio numeric, weight real,
                           volume double precision, "placedAt" timestamptz, packed timestamp, sent timestamp(3), due time,
                           token uuid, details jsonb, label bytea, tags text[], sizes int[], PRIMARY KEY ("orderId", line));
CREATE TABLE "PageViews" ("pageUrl" text, "seenAt" timestamptz);
ALTER TABLE "OrderLines" REPLICA IDENTITY FULL;
ALTER TABLE "PageViews" REPLICA IDENTITY FULL;
INSERT INTO "Customers" SELECT -n, 'Last', n FROM generate_series(1, 8) n;
INSERT INTO "OrderLines" SELECT -n, 1 FROM generate_series(1, 8) n;
CREATE SEQUENCE steps;

-- Each step adds rows, and changes or deletes older ones. No later step hides that one was lost.
CREATE PROCEDURE step(n int DEFAULT nextval('steps')) LANGUAGE sql AS $$
    INSERT INTO "Customers" VALUES (n, 'Zoë ''' || n, n || '@example.com', md5(n::text), n % 2 = 0,
                                    date '1969-12-01' + n, 'glad', CASE WHEN n % 2 = 0 THEN 'gold' END);
    UPDATE "Customers" SET born = NULL, mood = 'sad' WHERE "customerId" = n / 2;
    DELETE FROM "Customers" WHERE "customerId" = n - 9 AND n % 3 = 0;
    INSERT INTO "OrderLines" VALUES (n, 1, n * -19.99, n / 7.0, n / 3.0, n / 7.0, now(), now(), now(), localtime,
                                     md5(n::text)::uuid, jsonb_build_object('Step', n), decode(md5(n::text), 'hex'),
                                     ARRAY['a,b', n::text], ARRAY[n, -n]);
    INSERT INTO "OrderLines" VALUES (n, 2);
    UPDATE "OrderLines" SET "unitPrice" = n, details = NULL WHERE "orderId" = n - 5 AND n % 4 = 0;
    UPDATE "OrderLines" SET line = 3 WHERE ("orderId", line) = (n - 6, 1) AND n % 5 = 0;
    DELETE FROM "OrderLines" WHERE "orderId" = n - 8 AND n % 3 = 0;
    INSERT INTO "PageViews" VALUES ('/' || n % 3, now()), ('/' || n % 3, now());
    UPDATE "PageViews" SET "pageUrl" = '/moved' WHERE "seenAt" = now() AND n % 4 = 0;
    DELETE FROM "PageViews" WHERE "seenAt" = now() AND n % 5 = 0;
$$;
CALL step();
"""
# The sink commits no offset for a record that a transform drops. So no partition may end with a delete.
LAST_CHANGES = """
UPDATE "Customers" SET tier = tier WHERE "customerId" < 0;
UPDATE "OrderLines" SET weight = weight WHERE "orderId" < 0;
"""

CUSTOMERS, LINES, VIEWS = (f"{PREFIX}.public.{table}" for table in ("Customers", "OrderLines", "PageViews"))
UPSERTS = {"topics": f"{CUSTOMERS},{LINES}", "insert.mode": "upsert", "primary.key.mode": "record_key"}
TRANSFORMS = "org.apache.kafka.connect.transforms"
FLATTEN = "io.debezium.transforms.ExtractNewRecordState"

Sink = collections.namedtuple("Sink", "topics settings")
SINKS = {
    "default names": Sink([CUSTOMERS, LINES], {**UPSERTS, "delete.enabled": "true"}),
    "quoted names": Sink([CUSTOMERS, LINES], {
        **UPSERTS, "delete.enabled": "true", "quote.identifiers": "true", "collection.name.format": "Copy_${topic}"}),
    # No key changes in this table: the sink would keep the old row, and the job moves it.
    "routed without deletes": Sink([CUSTOMERS], {
        **UPSERTS, "topics": "", "topics.regex": rf"{PREFIX}\.public\.C.*",
        "transforms": "route", "transforms.route.type": f"{TRANSFORMS}.RegexRouter",
        "transforms.route.regex": r"([^.]+)\.([^.]+)\.([^.]+)", "transforms.route.replacement": "$3"}),
    # Only with REPLICA IDENTITY FULL does the sink keep a deleted row's values, as the job does.
    "rewritten deletes": Sink([LINES], {
        **UPSERTS, "topics": LINES, "transforms": "flat", "transforms.flat.type": FLATTEN,
        "transforms.flat.delete.tombstone.handling.mode": "rewrite"}),
    "chosen fields": Sink([CUSTOMERS], {
        "topics": CUSTOMERS, "collection.name.format": "people", "insert.mode": "upsert",
        "primary.key.mode": "record_value", "primary.key.fields": "eMail", "field.exclude.list": "cardNumber",
        "transforms": "flat,fields", "transforms.flat.type": FLATTEN,
        "transforms.fields.type": f"{TRANSFORMS}.ReplaceField$Value", "transforms.fields.exclude": "isActive",
        "transforms.fields.renames": "firstName:givenName"}),
    "plain inserts": Sink([CUSTOMERS, LINES, VIEWS], {"topics.regex": rf"{PREFIX}\.public\.[A-Z].*"}),
}


@pytest.fixture(scope="module")
def capture(topics, logical_postgres, postgres):
    postgres.admin.run(f"CREATE ROLE {ROLE} LOGIN PASSWORD '{PASSWORD}'")
    source = logical_postgres.create("store")
    source.run(STORE)
    with Connect(topics, ["postgres", "jdbc"], settings={"offset.flush.interval.ms": 500}) as connect:
        running = Capture(connect, PREFIX, source, {"slot.name": "store", "publication.name": "store"}, partitions=2)
        running.catch_up()
        yield running
    topics("delete_topics", topics=list(running.ends()))


def add_sink(connect, postgres, name, settings):
    """Returns the sink's new database."""
    database = postgres.create(name)
    database.run(f'ALTER DATABASE "{name}" OWNER TO {ROLE}')
    connect.add(name, {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "schema.evolution": "basic",
                       "connection.url": f"jdbc:postgresql://127.0.0.1:{postgres.port}/{name}",
                       "connection.username": ROLE, "connection.password": PASSWORD, **settings})
    return database


class Takeover:
    """The connectors NAME and NAME-twin, and the job NAME."""

    def __init__(self, capture, postgres, folder, name, sink):
        self.capture, self.connect, self.folder, self.name, self.sink = capture, capture.connect, folder, name, sink
        self.database = add_sink(self.connect, postgres, name, sink.settings)
        self.twin = add_sink(self.connect, postgres, f"{name}-twin", sink.settings)
        self.job, self.log_path = None, folder / "oncesinkd.log"
        self.shell_options = {"cwd": folder, "stdin": subprocess.DEVNULL,
                              "env": {**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}", "no_proxy": "*"}}

    def close(self):
        if self.job:
            self.job.kill()
            self.job.wait()
            print(self.log_path.read_text())
        self.connect.remove(self.name)
        self.connect.remove(f"{self.name}-twin")

    def steps(self, heading):
        return [block.replace("http://localhost:8083", self.connect.url).replace("shop-sink", self.name)
                .replace("localhost:9092", self.connect.topics.bootstrap) for block in blocks(GUIDE, heading)]

    def shell(self, *steps):
        for commands in steps:
            subprocess.run(["bash", "-ec", commands], timeout=WAIT_S_MAX, check=True, **self.shell_options)

    def translate(self):
        commands, settings = self.steps("Translate")
        self.shell(commands)
        with (self.folder / "sink.conf").open("a") as file:
            file.write(settings.replace("/etc/oncesink", str(self.folder)))
        (self.folder / "sink.password").touch(0o600)
        (self.folder / "sink.password").write_text(PASSWORD)

    def stop_connector(self):
        def has_stopped():
            _, status = self.connect.ask("GET", f"/connectors/{self.name}/status")
            return (status["connector"]["state"], status["tasks"]) == ("STOPPED", [])
        self.shell(*self.steps("Stop the connector"))
        self.connect.await_true(has_stopped, "the connector's stop")

    def start_job(self, failpoint=None):
        command, = self.steps("Start")
        under = ["env", f"ONCESINK_FAILPOINT={failpoint}"] if failpoint else []
        with self.log_path.open("a") as log:
            self.job = subprocess.Popen([*under, *shlex.split(command)], stderr=log, preexec_fn=die_with_parent, **self.shell_options)

    def await_group(self, group):
        """Until it has committed all that the topics have now."""
        def has_committed():
            self.connect.assert_healthy(self.name)
            self.connect.assert_healthy(f"{self.name}-twin")
            assert group != self.name or self.job.poll() is None
            offsets = self.connect.topics("group_offsets", group=group)
            return all(offsets.get(topic, {}).get(partition, {"offset": 0})["offset"] >= end
                       for topic in self.sink.topics for partition, end in ends[topic].items())
        ends = self.capture.ends()
        self.connect.await_true(has_committed, f"the offsets {ends} in {group}")

    @contextlib.contextmanager
    def load(self):
        with pgbench.running(self.capture.source, self.folder, ["CALL step()"], f"--rate={STEPS_PER_S}"):
            yield
        self.capture.source.run(LAST_CHANGES)
        self.capture.catch_up()

    def await_changes(self):
        """Until the load has sent each kind of change once more."""
        def records():
            return sum(self.capture.ends()[CUSTOMERS].values())
        before = records()
        self.connect.await_true(lambda: records() >= before + CYCLE_RECORDS, "more changes")

    def assert_equals_twin(self):
        self.await_group(f"connect-{self.name}-twin")
        types = self.database.types()
        del types["public.oncesink_job"]
        assert types == self.twin.types()
        wanted = self.twin.texts()
        assert len(wanted) == len(self.sink.topics) and all(wanted.values())
        found = differences(wanted, self.database.texts())
        assert not found, "\n".join(map(" ".join, found.items()))


@pytest.mark.parametrize("kind", SINKS if FULL else ["plain inserts"])
def test_the_tables_equal_those_of_a_sink_that_never_stopped(capture, postgres, tmp_path, name, kind):
    with contextlib.closing(Takeover(capture, postgres, tmp_path, name, SINKS[kind])) as takeover:
        takeover.await_group(f"connect-{name}")
        takeover.translate()
        with takeover.load():
            takeover.await_changes()
            takeover.await_group(f"connect-{name}")
            takeover.shell(takeover.steps("Rehearse")[0])
            takeover.stop_connector()
            takeover.shell(*takeover.steps("Check"))
            takeover.start_job()
            takeover.await_changes()
        takeover.await_group(name)
        takeover.assert_equals_twin()
        takeover.job.terminate()
        assert takeover.job.wait(WAIT_S_MAX) == 0

        with takeover.load():
            takeover.await_changes()
            takeover.start_job("database-after-commit:kill")    # the rows are ahead of the settled offsets
            assert takeover.job.wait(WAIT_S_MAX) == -signal.SIGKILL
            takeover.shell(*takeover.steps("THE WAY BACK"))
            takeover.await_changes()
        takeover.await_group(f"connect-{name}")
        takeover.assert_equals_twin()
        takeover.start_job()    # by mistake, beside the connector
        assert takeover.job.wait(WAIT_S_MAX) == 77 and "a second writer" in takeover.log_path.read_text()
        takeover.assert_equals_twin()
