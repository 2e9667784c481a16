"""The front page (README.md) and the guides' first jobs work as they stand, on a machine that gets the package as the
manual says. Only the servers' addresses are other ones."""

import re
import shlex
import time

import pytest

from copies import GUIDE, guide_connector, guide_reader
from full import in_full_size
from kafka import java
from machine import CHECKOUT, Machine
from manual import blocks
from service import SLOWNESS

README = (CHECKOUT / "README.md").read_text()
ADDRESS = "localhost:9092"
RECORDS = 1000
ROUTES = {"orders": "orders-copy"}

# Kafka's command-line tools are shell scripts around these classes.
TOOLS = {
    "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
    "kafka-console-producer.sh": "org.apache.kafka.tools.ConsoleProducer",
}


def block(heading, language="sh"):
    section = re.search(rf"^## {heading}\n(.*?)^## ", README, re.M | re.S)[1]
    return re.search(rf"^```{language}\n(.*?)^```$", section, re.M | re.S)[1]


def await_true(machine, unit, condition, timeout_s=120):
    deadline = time.monotonic() + timeout_s * SLOWNESS
    while not condition():
        assert time.monotonic() < deadline, machine.run(f"journalctl -u {unit}").stdout
        time.sleep(0.5)


@pytest.fixture(scope="module")
def machine():
    """With the package, and with Kafka's tools."""
    with Machine() as made:
        made.run("set -e\n" + blocks("oncesink-install.7", "THE PACKAGE")[0], folder=CHECKOUT, timeout_s=300 * SLOWNESS)
        assert made.run("command -v oncesinkd").stdout.startswith("/usr/")
        for name, program in TOOLS.items():
            tool = made.path(f"/usr/local/bin/{name}")
            tool.write_text(f'#!/bin/sh\nexec {shlex.join(java("128m", program))} "$@"\n')
            tool.chmod(0o755)
        yield made


@pytest.fixture(scope="module")
def follow(machine, kafka):
    """Types commands; returns what they said."""
    return lambda commands: machine.run("set -e\n" + commands.replace(ADDRESS, kafka.bootstrap),
                                        timeout_s=120 * SLOWNESS).stdout


@pytest.fixture(scope="module")
def copied(follow):
    return follow(blocks("oncesink-mirror.7", "In one cluster")[0])


def test_one_line_puts_a_topic_into_sqlite(follow, topics):
    topics("create_topics", topics={"clicks": {"partitions": 1}})
    follow(f"""echo '{{"page": "/cart", "ms": 12}}' | kafka-console-producer.sh --bootstrap-server {ADDRESS} --topic clicks""")
    said = follow(block("A topic in sqlite3"))
    assert re.search(r"│ +page +│ +ms +│.*│ /cart +│ +12 ", said, re.S), said


def test_the_first_job_copies_every_record(copied, topics):
    result = topics("check", routes=ROUTES, partitioner="same")
    assert result["clean"] and result["out"] == RECORDS, result
    assert f"{RECORDS:,} records in" in copied, copied


def test_the_job_with_sql_counts_every_sale(machine, follow, topics):
    sql, commands = blocks("oncesink-sql.7", "A first pipeline")
    machine.path("/root/revenue.sql").write_text(sql)
    said = follow(commands)
    assert re.findall(r"(\w+) +│ +(\d+) ", said) == [("Oslo", "1250"), ("Porto", "900")], said
    ends = topics("ends", topics=["sales_out", "sales_error"])
    assert {name: sum(each["high"] for each in parts.values()) for name, parts in ends.items()} == {
        "sales_out": 2, "sales_error": 1}


def test_the_same_job_goes_on_as_a_service(machine, follow, copied, topics):
    said = follow(blocks("oncesink-systemd.7", "RUNNING A JOB AS A SERVICE")[1])
    assert "active (running)" in said, said

    topics("feed", topics={"orders": [0, 1, 2]}, count=RECORDS, seed=3)
    await_true(machine, "oncesinkd@orders",
               lambda: topics("check", routes=ROUTES, partitioner="same")["out"] == 2 * RECORDS)
    assert topics("check", routes=ROUTES, partitioner="same")["clean"]


@in_full_size
def test_the_debezium_guide_leads_to_an_equal_copy(machine, kafka, source, new_capture, database, name):
    """test_debezium.py looks closer, with the build under test."""
    _, commands = blocks(GUIDE, "2. The job")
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
    machine.run("install -m 644 shop.conf /etc/oncesink/\n" + blocks("oncesink-drift.7", "Repair as a service")[0])
    source.run("ALTER TABLE orders ADD is_gift boolean DEFAULT false; ALTER TABLE orders ALTER is_gift DROP DEFAULT;"
               "INSERT INTO orders (id, is_gift) VALUES (3, true)")
    await_true(machine, "oncesink-repair@shop", lambda: "is_gift" in database.types()["public.orders"] and
               database.rows("SELECT id, is_gift FROM orders ORDER BY id") == [(2, False), (3, True)], timeout_s=300)
