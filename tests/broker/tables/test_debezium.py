"""Tables equal their source behind a real Debezium.

CI: the job that the guide begins with, on a few tables. ONCESINK_FULL=1: all tables of postgres_tables.py as JSON and
as Avro, and those of mysql_tables.py from MariaDB. test_change_events.py has the other forms, from recordings.
"""

import pathlib

import mysql_tables
import postgres_tables
from copies import GUIDE, await_equal, guide_connector
from debezium import MARK, Apicurio
from full import in_full_size
from manual import blocks
from mysql import MariaDB
from postgres_tables import LONG
from source_tables import script

SHOP = f"""
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, born date, token uuid, tags text[]);
CREATE TABLE orders (id bigint PRIMARY KEY, customer int REFERENCES customers, total numeric(12,2),
                     placed timestamp, paid timestamptz, details jsonb, terms text);
INSERT INTO customers VALUES (1, 'Tromsø Tea', '1969-07-20', '6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e5', '{{new,"a,b"}}'),
                             (2, 'Porto Coffee', NULL, NULL, NULL);
INSERT INTO orders SELECT id, 1, -26588.24, '2026-12-24 13:45:00.123456', NULL, '{{"cups": [1, 2.50]}}', {LONG}
                   FROM generate_series(1, 3) id;
CREATE TABLE offers (id int PRIMARY KEY, state text DEFAULT 'open', lasts interval);
INSERT INTO offers VALUES (1, 'closed', '1 day');
"""

# The updates of `orders` leave the large value of `terms` alone, so their events have a placeholder for it.
# Debezium's defaults would lose all that happens to `offers`: the truncate, the NULL and the months.
CHANGES = """
CREATE TABLE refunds (id int PRIMARY KEY, amount numeric, proof bytea);
INSERT INTO refunds VALUES (1, 3.14159, '\\x00ff10');
UPDATE orders SET total = 19.99, paid = '2026-12-25 09:00+01', details = NULL WHERE id = 1;
UPDATE orders SET id = 20 WHERE id = 2;
DELETE FROM orders WHERE id = 3;
ALTER TABLE customers ADD last_seen timestamp(3);
UPDATE customers SET last_seen = '2026-12-24 13:45:00.123' WHERE id = 2;
TRUNCATE offers;
INSERT INTO offers VALUES (2, NULL, '14 months 3 days');
"""


def test_the_readme_shows_the_job_of_the_guide():
    lines, _ = blocks(GUIDE, "2. The job")
    assert len(lines.splitlines()) == 8
    assert f"```ini\n{lines}```" in (pathlib.Path(__file__).resolve().parents[3] / "README.md").read_text()


def test_the_job_of_the_guide_keeps_a_copy_of_a_database(source, new_capture, database, whole_database_job, name):
    comparison, = blocks(GUIDE, "3. Compare")
    database.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; ALTER DATABASE {database.name} OWNER TO {name}")
    whole_database_job.settings["output.database"] = database.address_for(f"{name}:p")
    source.run(SHOP)
    capture = new_capture(source, settings=guide_connector(name, source))
    capture.catch_up()

    assert whole_database_job.run("--check=brokers") == 0, whole_database_job.log()
    assert 'CREATE TABLE IF NOT EXISTS "public"."orders"' in whole_database_job.log()
    assert database.types() == {}

    whole_database_job.start()
    await_equal(whole_database_job, source, database)
    assert database.run(comparison) == source.run(comparison)

    source.run(CHANGES)
    capture.catch_up()
    await_equal(whole_database_job, source, database)
    whole_database_job.stop()
    assert database.run(comparison) == source.run(comparison)
    database.run("UPDATE orders SET total = 19.98 WHERE id = 1")
    assert database.run(comparison) != source.run(comparison)

    # await_equal casts the values, so it would pass with columns of text, too.
    created = database.types()["public.orders"]
    assert [created[column] for column in ("id", "total", "paid", "details")] == [
        "bigint", "numeric", "timestamp with time zone", "jsonb"]
    assert database.rows("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'orders'::regclass") == [
        ("PRIMARY KEY (id)",)]


def copy_all_tables(source, new_capture, copy, form=None):
    tables = postgres_tables.TABLES
    for database in (source, copy.target):
        database.run(postgres_tables.COMMON + script(tables, "ddl"))
    source.run(script(tables, "before"))
    capture = new_capture(source, form)
    capture.catch_up()
    copy.until_end()
    copy.target.run(script(tables, "follow"))
    source.run(script(tables, "after"))
    capture.catch_up()
    copy.until_end()
    rows = source.texts()
    copy.assert_equal({table.name: rows[table.name] for table in tables}, postgres_tables.lost("default"))


WITHOUT_MARKS = {"input.topics.exclude": f"^.*{MARK}"}


@in_full_size
def test_all_types_and_events_arrive_as_json(source, new_capture, new_copy):
    copy_all_tables(source, new_capture, new_copy(**WITHOUT_MARKS))


@in_full_size
def test_all_types_and_events_arrive_as_avro(source, new_capture, new_copy):
    with Apicurio() as registry:
        copy = new_copy(**WITHOUT_MARKS, **{"key.format": "registry", "value.format": "registry",
                                            "schema.registry.url": registry.confluent_url})
        copy_all_tables(source, new_capture, copy, registry.form())


@in_full_size
def test_all_types_and_events_arrive_from_mariadb(new_capture, new_copy):
    tables = mysql_tables.TABLES
    copy = new_copy(**WITHOUT_MARKS)
    copy.target.run(mysql_tables.FITTING_DDL)
    with MariaDB() as server:
        source = server.create(mysql_tables.SCHEMA)
        source.run(script(tables, "ddl") + script(tables, "before"))
        capture = new_capture(source)
        capture.catch_up()
        source.run(script(tables, "after"))
        capture.catch_up()
        rows = mysql_tables.right_rows(source.texts())
    copy.until_end()
    copy.assert_equal(rows, mysql_tables.lost("default"))
