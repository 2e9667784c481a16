"""The front page (README.md), the tutorial and the guides' first jobs work as they stand, on a machine that gets the
package as the manual says. Only the servers' addresses are other ones."""

import datetime
import json
import re
import shlex
import time

import pytest

from copies import GUIDE, guide_connector, guide_reader
from full import in_full_size
from kafka import java
from machine import CHECKOUT, Machine
from manual import blocks, resembles
from service import SLOWNESS
from steering import STEERING

README = (CHECKOUT / "README.md").read_text()
ADDRESS = "localhost:9092"
FIRST_JOB = "From topic to topic, under rate limits"
RECORDS = 1000
ROUTES = {"orders": "orders-copy"}

# Kafka's command-line tools are shell scripts around these classes.
TOOLS = {
    "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
    "kafka-console-producer.sh": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-delete-records.sh": "org.apache.kafka.tools.DeleteRecordsCommand",
}


def block(heading, language="sh"):
    section = re.search(rf"^## {heading}\n(.*?)^## ", README, re.M | re.S)[1]
    return re.search(rf"^```{language}\n(.*?)^```$", section, re.M | re.S)[1]


def await_true(machine, unit, condition, timeout_s=120):
    deadline = time.monotonic() + timeout_s * SLOWNESS
    while not condition():
        assert time.monotonic() < deadline, machine.run(f"journalctl -u {unit}").stdout
        time.sleep(0.5)


def add_kafkas_tools(machine):
    for name, program in TOOLS.items():
        tool = machine.path(f"/usr/local/bin/{name}")
        tool.write_text(f'#!/bin/sh\nexec {shlex.join(java("128m", program))} "$@"\n')
        tool.chmod(0o755)


@pytest.fixture(scope="module")
def machine():
    """With the package, and with Kafka's tools."""
    with Machine() as made:
        made.run("set -e\n" + blocks("oncesink-install.7", "The package")[0], folder=CHECKOUT, timeout_s=300 * SLOWNESS)
        assert made.run("command -v oncesinkd").stdout.startswith("/usr/")
        add_kafkas_tools(made)
        yield made


@pytest.fixture(scope="module")
def follow(machine, kafka):
    """Types commands; returns what they said."""
    return lambda commands: machine.run("set -e\n" + commands.replace(ADDRESS, kafka.bootstrap),
                                        timeout_s=120 * SLOWNESS).stdout


@pytest.fixture(scope="module")
def copied(follow):
    """What the mirror's first run, its status and its audit have said."""
    run, _, audit, _ = blocks("oncesink-mirror.7", "In one cluster")
    return follow(run + blocks("oncesink-recover.8", "status")[0] + audit)


class Payments:
    """README's and the tutorial's job. It begins in root's home folder, and may become a service."""
    UNIT = "oncesinkd@payments"
    IS_RUNNING = "kill -0 $(cat payments.pid)"

    def __init__(self, machine, follow, topics):
        self.machine, self.follow, self.topics = machine, follow, topics
        self.settings = {}
        self.file, self.ledger, self.log = "payments.conf", "payments.db", "cat payments.log"

    def set(self, lines):
        self.settings.update({line.split()[0]: line for line in lines.splitlines(keepends=True)})
        self.follow(f"cat >{self.file} <<END\n{''.join(self.settings.values())}END")

    def become_a_service(self):
        """Takes the ledger along, if there is one."""
        self.file, self.ledger = "/etc/oncesink/payments.conf", "/var/lib/oncesink/payments/payments.db"
        self.log = f"journalctl -u {self.UNIT} -o cat"
        self.follow(f"install -m 644 payments.conf {self.file}\n"
                    "if [ -e payments.db ]; then\n"
                    "    mkdir -p /var/lib/oncesink/payments && mv payments.db* /var/lib/oncesink/payments/\n"
                    f"fi\nsystemctl enable --now {self.UNIT}")

    def await_exit(self):
        self.follow(f"while {self.IS_RUNNING}; do sleep 0.1; done")

    def shows(self, commands, sample, within_s=0):
        deadline = time.monotonic() + within_s * SLOWNESS
        while not resembles(sample, said := self.follow(commands).replace(self.topics.bootstrap, ADDRESS)):
            assert time.monotonic() < deadline, f"{commands}\nsaid\n{said}\nand not\n{sample}"
            time.sleep(0.3)
        return said

    def soon_shows(self, commands, sample):
        return self.shows(commands, sample, within_s=120)

    def value(self, sql):
        return json.loads(self.follow(f"sqlite3 -readonly -cmd '.timeout 60000' {self.ledger} "
                                      + shlex.quote(sql)).strip() or "null")

    def await_true(self, sql):
        deadline = time.monotonic() + 120 * SLOWNESS
        while not self.value(sql):
            assert time.monotonic() < deadline, self.follow(self.log)
            time.sleep(0.5)

    def ends(self, topic):
        return {topic: {number: each["high"] for number, each in self.topics("ends", topics=[topic])[topic].items()}}

    def assert_copied_once(self, **ranges):
        """Up to where the job is, which is stopped or idle; returns the number of records."""
        offsets = self.value("SELECT json_group_object('' || partition, next_offset) FROM lag WHERE topic = 'payments'")
        result = self.topics("check", routes={"payments": "payments-copy"}, partitioner="same",
                             to={"payments": offsets}, **ranges)
        assert result["clean"], result
        return result["out"]


@pytest.fixture
def payments(machine, follow, topics):
    """Leaves no trace of the job, since several tests begin it."""
    job = Payments(machine, follow, topics)
    yield job
    follow(f"if {job.IS_RUNNING}; then kill $(cat payments.pid); fi")
    job.await_exit()
    follow(f"systemctl disable --now {Payments.UNIT}; rm -rf /var/lib/oncesink/payments payments.*\n"
           "journalctl --sync; journalctl --rotate --vacuum-size=1")
    topics("delete_group", group="payments")
    topics("delete_topics", topics=["payments", "payments-copy"])


def step(heading):
    return blocks("oncesink-tutorial.7", heading)


@pytest.mark.parametrize("way", ["shell", "service"])
def test_the_first_job_runs_under_its_limits(payments, follow, topics, way):
    settings, start, inspect = blocks("README", FIRST_JOB)
    topics("create_topics", topics={"payments": {"partitions": 3}})
    topics("feed", topics={"payments": [0, 1, 2]}, count=4500)
    payments.set(settings)
    if way == "shell":
        follow(f"{start.strip()} >payments.log 2>&1 &\necho $! >payments.pid")
    else:
        payments.become_a_service()
    payments.soon_shows(payments.log, "…ready: job 'payments'")
    payments.await_true("SELECT records = 4500 FROM totals")
    limits = payments.value("SELECT json_group_array(limited_by) FROM (SELECT * FROM batches ORDER BY batch LIMIT 4)")
    assert limits[:2] == ["initial"] * 2 and len(limits) == 4 and set(limits[2:]) <= {"cap", "estimator"}, limits
    assert payments.value("SELECT records FROM batches WHERE batch = 1") == 300
    assert payments.value("SELECT max(records) FROM batches") <= 1500
    said = follow(inspect.replace("payments.conf", payments.file))
    assert "4,500 records in, 4,500 out" in said and "exactly once, with 4,500 records" in said, said
    assert payments.assert_copied_once() == 4500


def follow_the_first_run(payments, follow):
    create, settings = step("1. Write the settings")
    assert settings == blocks("README", FIRST_JOB)[0]
    follow(create)
    payments.set(settings)
    payments.shows(*step("2. Check them"))

    start, log, first_lines = step("3. Start the job")
    follow(start)
    payments.soon_shows(log, first_lines)
    payments.soon_shows(*step("4. See what limited each batch"))
    payments.soon_shows(*step("5. See the lag"))

    kill, restart, next_lines, audit, proof = step("6. Kill the job")
    follow(kill)
    payments.await_exit()
    follow(restart)
    payments.soon_shows(log, first_lines + next_lines)
    payments.shows(audit, proof)
    assert payments.value("SELECT max(records) FROM batches") <= 1500

    line, reload, logged = step("7. Change a limit")
    payments.set(line)
    follow(reload)
    payments.soon_shows(log, logged)
    payments.await_true("SELECT max(records) > 1500 FROM batches")

    follow(*step("8. Stop the job"))
    payments.await_exit()
    assert payments.assert_copied_once() > 0
    payments.set(settings)      # the first cap again, so that a reload can change it once more


def follow_the_kill_of_the_service(payments, follow):
    kill, log, next_lines, audit, proof = STEERING["kill"]
    payments.become_a_service()
    payments.soon_shows(log, next_lines)
    follow(kill)
    payments.soon_shows(log, next_lines + next_lines)
    payments.shows(audit, proof)


def follow_the_new_limits(payments, follow):
    line, reload, logged = STEERING["reload"]
    payments.set(line)
    follow(reload)
    payments.soon_shows(payments.log, logged)

    create, lines, restart, query, lags = STEERING["cap one topic"]
    follow(create)
    payments.set(lines)
    follow(restart)
    payments.await_true("SELECT records > 0 AND lag = 0 FROM lag WHERE topic = 'refunds'")
    payments.shows(query, lags)
    assert 20_000 <= payments.value("SELECT max(records) FROM batches") <= 23_000


def follow_the_outage_and_the_flood(payments, follow, topics):
    def feed(count):
        topics("feed", topics={"payments": [0, 1, 2]}, count=count)

    outage, paused, mend, choice, accept, passed = STEERING["outage"]
    follow(f"systemctl stop {payments.UNIT}")
    assert payments.assert_copied_once() > 0
    feed(3)     # a backlog, however long the steps before took
    follow(outage)
    payments.soon_shows(payments.log, paused)
    said = payments.shows(f"set +e\n{mend}[ $? = 77 ]", choice)
    assert resembles(blocks("oncesink-recover.8", "mend")[0], said), said
    follow(accept)
    payments.soon_shows(payments.log, passed)
    payments.await_true("SELECT lag = 0 FROM lag WHERE topic = 'payments' AND partition = 0")

    preview, jumps, start, proof = STEERING["flood"]
    follow(f"systemctl stop {payments.UNIT}")
    feed(3)
    said = payments.shows(preview, jumps)
    after_the_flood = {"from": payments.ends("payments"), "out_from": payments.ends("payments-copy")}
    feed(30)
    follow(re.search(r"To skip exactly these: (.*)", said)[1])
    payments.shows(start, proof)
    end = sum(payments.ends("payments")["payments"].values())
    payments.await_true(f"SELECT sum(next_offset) = {end} FROM lag WHERE topic = 'payments'")
    assert payments.assert_copied_once(**after_the_flood) == 30


def follow_the_backfill(payments, topics):
    settings, run, last_line = STEERING["backfill"]
    day_before_ms = int(datetime.datetime.fromisoformat("2026-01-29T00:00:00+00:00").timestamp()) * 1000
    topics("create_topics", topics={"invoices": {"partitions": 1}})
    topics("produce", records=[{"topic": "invoices", "partition": 0, "value": "", "timestamp": day_before_ms + minute * 60_000}
                               for minute in range(3 * 1440)])
    payments.shows(f"cat >backfill.conf <<END\n{settings}END\n{run}", last_line)
    day = {"from": {"invoices": {"0": 1440}}, "to": {"invoices": {"0": 2 * 1440}}}
    result = topics("check", routes={"invoices": "invoices-backfill"}, partitioner="same", **day)
    assert result["clean"] and result["out"] == 1440, result


def test_the_tutorial_shows_what_its_commands_print(payments, follow, topics):
    follow_the_first_run(payments, follow)
    follow_the_kill_of_the_service(payments, follow)
    follow_the_new_limits(payments, follow)
    follow_the_outage_and_the_flood(payments, follow, topics)
    follow_the_backfill(payments, topics)


def test_one_line_puts_a_topic_into_sqlite(follow):
    run, log, query, rows = blocks("oncesink-sqlite.7", "Try it")
    said = follow(run + query)
    assert resembles(log + rows, said), said
    assert block("A topic in sqlite3").splitlines()[0] == run.splitlines()[-1]
    said = follow(block("A topic in sqlite3"))
    assert re.search(r"│ +page +│ +ms +│.*│ /cart +│ +12 ", said, re.S) and said.count("/cart") == 1, said


def test_the_mirror_copies_every_record(copied, topics):
    result = topics("check", routes=ROUTES, partitioner="same")
    assert result["clean"] and result["out"] == RECORDS, result
    assert f"{RECORDS:,} records in" in copied and f"exactly once, with {RECORDS:,} records" in copied, copied
    _, log, _, proof = blocks("oncesink-mirror.7", "In one cluster")
    assert resembles(log + blocks("oncesink-recover.8", "status")[1] + proof, copied), copied


def test_the_job_with_sql_counts_every_sale(machine, follow, topics):
    sql, commands = blocks("oncesink-sql.7", "A first pipeline")
    machine.path("/root/revenue.sql").write_text(sql)
    said = follow(commands)
    assert re.findall(r"(\w+) +│ +(\d+) ", said) == [("Oslo", "1250"), ("Porto", "900")], said
    ends = topics("ends", topics=["sales_out", "sales_error"])
    assert {name: sum(each["high"] for each in parts.values()) for name, parts in ends.items()} == {
        "sales_out": 2, "sales_error": 1}


def test_the_same_job_goes_on_as_a_service(machine, follow, copied, topics):
    said = follow(blocks("oncesink-production.7", "Running a job as a service")[1])
    assert "active (running)" in said, said

    topics("feed", topics={"orders": [0, 1, 2]}, count=RECORDS, seed=3)
    await_true(machine, "oncesinkd@orders",
               lambda: topics("check", routes=ROUTES, partitioner="same")["out"] == 2 * RECORDS)
    assert topics("check", routes=ROUTES, partitioner="same")["clean"]


@in_full_size
def test_the_debezium_guide_leads_to_an_equal_copy(machine, kafka, source, new_capture, database, name):
    """test_debezium.py looks closer, with the build under test."""
    _, commands, _ = blocks(GUIDE, "2. The job")
    check, run = commands.splitlines()
    orders = "SELECT id, total::float, day FROM orders ORDER BY id"
    source.run("CREATE TABLE orders (id int PRIMARY KEY, total numeric(12,2), day date);"
               "INSERT INTO orders VALUES (1, 12.50, '2026-03-01'), (2, NULL, NULL)")
    new_capture(source, settings=guide_connector(name, source)).catch_up()
    database.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; ALTER DATABASE {database.name} OWNER TO {name}")
    machine.path("/root/shop.conf").write_text(
        block("Debezium to PostgreSQL", "ini").replace(ADDRESS, kafka.bootstrap).replace("^shop", f"^{name}")
        .replace("postgresql://loader@localhost/copy", database.address_for(f"{name}:p"))
        .replace("postgresql://reader@localhost/shop", guide_reader(name, source)["source.database"]))

    assert "CREATE TABLE" in machine.run(check).stdout
    machine.run(f"systemd-run --unit=guide --working-directory=/root {run}")
    source.run("UPDATE orders SET total = 19.99 WHERE id = 2; DELETE FROM orders WHERE id = 1")
    await_true(machine, "guide", lambda: "public.orders" in database.types() and
               database.rows(orders) == source.rows(orders))
    assert re.search(r"public\.orders +1 +equal", machine.run(block("Debezium to PostgreSQL")).stdout)

    # A migration that no event tells of heals by itself.
    machine.run("install -m 644 shop.conf /etc/oncesink/\n" + blocks(GUIDE, "Repair as a service")[0])
    source.run("ALTER TABLE orders ADD is_gift boolean DEFAULT false; ALTER TABLE orders ALTER is_gift DROP DEFAULT;"
               "INSERT INTO orders (id, is_gift) VALUES (3, true)")
    await_true(machine, "oncesink-repair@shop", lambda: "is_gift" in database.types()["public.orders"] and
               database.rows("SELECT id, is_gift FROM orders ORDER BY id") == [(2, False), (3, True)], timeout_s=300)
