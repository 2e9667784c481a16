"""A job takes over from Debezium's real JDBC sink under load, and hands back, as oncesink-jdbc(7) says.

Two sinks with the same settings fill two databases from the same topics. One of them, the twin, is never stopped.
The other database must equal the twin's when the job has filled it, and again when its sink is back.
The commands come from the guide's text. CI runs the sink without keys, where each repeated record shows.
The later tests have no twin: they give the rehearsal something to find, and resume a sink beside the job.
"""

import collections
import contextlib
import json
import os
import re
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
from sql_case import decoded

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

-- The load leaves these alone.
CREATE TABLE sales (id int PRIMARY KEY, shop int NOT NULL, buyer text, paid timestamp);
CREATE TABLE refunds (LIKE sales INCLUDING ALL);
CREATE TABLE visits (id serial PRIMARY KEY);
INSERT INTO sales SELECT n, n % 2, 'Ada', '2026-03-01 10:00' FROM generate_series(1, 6) n;
INSERT INTO refunds SELECT * FROM sales WHERE id = 1;
INSERT INTO visits SELECT FROM generate_series(1, 10);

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
SALES, REFUNDS, VISITS = (f"{PREFIX}.public.{table}" for table in ("sales", "refunds", "visits"))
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

    def __init__(self, capture, postgres, folder, name, sink, has_twin=True):
        self.capture, self.connect, self.folder, self.name, self.sink = capture, capture.connect, folder, name, sink
        self.database = add_sink(self.connect, postgres, name, sink.settings)
        self.twin = add_sink(self.connect, postgres, f"{name}-twin", sink.settings) if has_twin else None
        self.job, self.log_path = None, folder / "oncesinkd.log"
        self.shell_options = {"cwd": folder, "stdin": subprocess.DEVNULL,
                              "env": {**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}", "no_proxy": "*"}}

    def close(self):
        if self.job:
            self.job.kill()
            self.job.wait()
            print(self.log_path.read_text())
        self.connect.remove(self.name)
        if self.twin:
            self.connect.remove(f"{self.name}-twin")

    def steps(self, heading):
        return [block.replace("http://localhost:8083", self.connect.url).replace("shop-sink", self.name)
                .replace("localhost:9092", self.connect.topics.bootstrap) for block in blocks(GUIDE, heading)]

    def shell(self, *steps):
        for commands in steps:
            subprocess.run(["bash", "-ec", commands], timeout=WAIT_S_MAX, check=True, **self.shell_options)

    def translate(self, instead=None):
        """instead: settings that the translation gets in place of the sink's."""
        commands, settings = self.steps("Translate")
        fetch, translate = commands.splitlines()
        self.shell(fetch)
        if instead:
            file = self.folder / "sink.json"
            rest = {name: value for name, value in json.loads(file.read_text()).items() if name not in self.sink.settings}
            file.write_text(json.dumps({**rest, **instead}))
        self.shell(translate)
        with (self.folder / "sink.conf").open("a") as file:
            file.write(settings.replace("/etc/oncesink", str(self.folder)))
        (self.folder / "sink.password").touch(0o600)
        (self.folder / "sink.password").write_text(PASSWORD)

    def rehearse(self, code):
        done = subprocess.run(shlex.split(self.steps("Rehearse")[0]), capture_output=True, text=True, timeout=WAIT_S_MAX,
                              **self.shell_options)
        print(done.stdout, done.stderr)
        assert done.returncode == code
        return done.stdout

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
            assert "# good" in takeover.rehearse(0)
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
            takeover.shell(*takeover.steps("The way back"))
            takeover.await_changes()
        takeover.await_group(f"connect-{name}")
        takeover.assert_equals_twin()
        takeover.start_job()    # by mistake, beside the connector
        assert takeover.job.wait(WAIT_S_MAX) == 77 and "a second writer" in takeover.log_path.read_text()
        takeover.assert_equals_twin()


BELIEVED = {**UPSERTS, "topics": SALES, "transforms": "flat", "transforms.flat.type": FLATTEN}
# What the sink does beyond that, and the finding.
SURPRISES = {
    "time zone": ({"transforms": "zone,flat", "transforms.zone.type": "io.debezium.transforms.TimezoneConverter",
                   "transforms.zone.converted.timezone": "+09:00"}, "the column paid differs (6)"),
    "key": ({"primary.key.mode": "record_value", "primary.key.fields": "shop"}, "id: a field of the record's key that the table's key lacks"),
    "transform": ({"transforms": "flat,mask", "transforms.mask.type": f"{TRANSFORMS}.MaskField$Value",
                   "transforms.mask.fields": "buyer", "transforms.mask.replacement": "***"}, "the column buyer differs (6)"),
}


@pytest.mark.parametrize("kind", SURPRISES)
def test_the_rehearsal_finds_what_the_translation_was_not_told(capture, postgres, tmp_path, name, kind):
    more, finding = SURPRISES[kind]
    sink = Sink([SALES], {**BELIEVED, **more})
    with contextlib.closing(Takeover(capture, postgres, tmp_path, name, sink, has_twin=False)) as takeover:
        takeover.await_group(f"connect-{name}")
        takeover.translate(BELIEVED)
        found = re.findall(r"^ +! (.*)", takeover.rehearse(77), re.M)     # the rules' own trial tells of a bad record, too
        assert found and all(finding in each for each in found)


def test_the_rehearsal_tells_the_right_table_from_one_with_the_same_columns(capture, postgres, tmp_path, name):
    sink = Sink([SALES, REFUNDS], {**BELIEVED, "topics": f"{SALES},{REFUNDS}"})
    with contextlib.closing(Takeover(capture, postgres, tmp_path, name, sink, has_twin=False)) as takeover:
        takeover.await_group(f"connect-{name}")
        takeover.translate(BELIEVED)
        assert "rows equal: 6," in takeover.rehearse(0)
        takeover.translate({**BELIEVED, "collection.name.format": "store_public_refunds"})
        assert "! a row is missing (5)" in takeover.rehearse(77)


def test_a_resumed_connector_stops_the_running_job_which_names_the_doubled_records(capture, postgres, topics, tmp_path, name):
    def visit(rows_then):
        capture.source.run("INSERT INTO visits SELECT FROM generate_series(1, 10)")
        takeover.database.await_rows("SELECT count(*) FROM store_public_visits", [(rows_then,)])

    sink, clock = Sink([VISITS], {"topics": VISITS}), tmp_path / "ahead"
    with contextlib.closing(Takeover(capture, postgres, tmp_path, name, sink, has_twin=False)) as takeover:
        takeover.await_group(f"connect-{name}")
        takeover.translate()
        takeover.stop_connector()
        clock.touch()
        takeover.shell_options["env"]["ONCESINK_CLOCK_JUMP"] = str(clock)
        takeover.start_job()
        visit(20)       # only the job writes
        assert capture.connect.ask("PUT", f"/connectors/{name}/resume")[0] == 202
        visit(50)       # both do
        clock.write_text("60000")
        assert takeover.job.wait(WAIT_S_MAX) == 77
        visit(60)       # only the connector does

        ranges, = re.findall(r"Both that group and the job may have written offsets (.*?)\. ", takeover.log_path.read_text())
        named = {(int(partition), offset) for first, last, partition in re.findall(rf"(\d+) to (\d+) of '{VISITS}'\[(\d)\]", ranges)
                 for offset in range(int(first), int(last) + 1)}
        records = topics("fetch", isolation="read_committed", to={VISITS: capture.ends()[VISITS]})["records"]
        places = {json.loads(decoded(each["key"]))["payload"]["id"]: (each["partition"], each["offset"]) for each in records}
        doubled = takeover.database.rows("SELECT id FROM store_public_visits GROUP BY id HAVING count(*) > 1")
        assert len(doubled) == 20 and named == {places[number] for number, in doubled}
