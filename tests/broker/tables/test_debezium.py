"""Tables equal their source behind a real Debezium.

CI: the job that the guide begins with, on a few tables. ONCESINK_FULL=1: all tables of postgres_tables.py as JSON and
as Avro, and those of mysql_tables.py from MariaDB. test_change_events.py has the other forms, from recordings.
For PostgreSQL's tables, oncesink-recover compare must agree with the tests' own comparison, and repair must mend them.
"""

import contextlib
import pathlib
import re

import mysql_tables
import postgres_tables
from copies import GUIDE, Copy, await_equal, differences, guide_connector, guide_reader, guide_settings, texts_as
from debezium import MARK, Apicurio
from full import in_full_size
from manual import blocks, example, resembles
from mysql import MariaDB
from postgres_tables import LONG
from recover import recover
from service import Service
from source_tables import literal, script
from verdicts import Rows, compare, repair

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

# What --check=brokers prints before the first start. The guide shows a part.
PREVIEW = """\
brokers  localhost:9092           answer
input    shop.public.customers    1 partitions, 2 offsets
input    shop.public.orders       1 partitions, 3 offsets
database copy at localhost:5432   answers
group    shop                     has no offsets of these inputs yet
ledger   … is new: the first start creates it; …
rules    output.table             are tried on each table's newest records
rules    public.customers         records: 2
table    public.customers         will be created: CREATE TABLE IF NOT EXISTS "public"."customers" ("id" integer, "name" text, …, PRIMARY KEY ("id"))
rules    public.orders            records: 3
table    public.orders            will be created: CREATE TABLE IF NOT EXISTS "public"."orders" ("id" bigint, …, "total" numeric, …, PRIMARY KEY ("id"))
"""


def test_the_readme_shows_the_job_of_the_guide():
    lines, *_ = blocks(GUIDE, "2. The job")
    assert len(lines.splitlines()) == 9
    readme = (pathlib.Path(__file__).resolve().parents[3] / "README.md").read_text()
    assert f"```ini\n{lines}```" in readme
    assert f"```sh\n{blocks(GUIDE, '3. Compare')[1]}```" in readme


def typed(line, job, *more):
    """A command of the guide, for this job's file."""
    program, command, *options, file = line.split()
    assert (program, file) == ("oncesink-recover", "shop.conf")
    return recover(command, job.file, *options, *more)


def test_the_job_of_the_guide_keeps_a_copy_of_a_database(source, new_capture, database, whole_database_job, name):
    _, compare, verdicts, update, query, updated = blocks(GUIDE, "3. Compare")
    plan, repair = blocks(GUIDE, "Repair")[0].splitlines()
    plan_deletes, delete = blocks(GUIDE, "After a lost slot")[0].splitlines()
    database.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; ALTER DATABASE {database.name} OWNER TO {name}")
    whole_database_job.settings["output.database"] = database.address_for(f"{name}:p")
    source.run(SHOP)
    capture = new_capture(source, settings=guide_connector(name, source))
    whole_database_job.settings.update({**guide_reader(name, source), **guide_settings("Migrations")})
    capture.catch_up()

    assert whole_database_job.run("--check=brokers") == 0, whole_database_job.log()
    said = whole_database_job.log().replace(f"{database.name} at", "copy at").replace(name, "shop")
    said = said.replace("127.0.0.1", "localhost")
    assert 'CREATE TABLE IF NOT EXISTS "public"."orders"' in said and resembles(blocks(GUIDE, "2. The job")[2], said), said
    assert resembles(PREVIEW, said), said
    assert database.types() == {}

    whole_database_job.start()
    await_equal(whole_database_job, source, database)
    answer = typed(compare, whole_database_job)
    assert answer.code == 0 and resembles(verdicts, answer.text), answer
    source.run(update)
    await_equal(whole_database_job, source, database)
    assert database.shown(query) == updated

    source.run(f"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO {name}_reader; {CHANGES}")
    capture.catch_up()
    await_equal(whole_database_job, source, database)

    # The source is at rest and Debezium has caught up, so nothing has to be waited for.
    drifted = "SELECT id, total::text FROM orders WHERE id IN (1, 99) ORDER BY id"
    database.run("UPDATE orders SET total = 19.98 WHERE id = 1; INSERT INTO orders (id) VALUES (99)")
    assert typed(compare, whole_database_job, "--wait", 0).code == 2
    for line, rows in ((plan, [(1, "19.98"), (99, None)]), (repair, [(1, "19.99"), (99, None)]),
                       (plan_deletes, [(1, "19.99"), (99, None)]), (delete, [(1, "19.99")])):
        answer = typed(line, whole_database_job, "--wait", 0)
        assert answer.code in (0, 2) and database.rows(drifted) == rows, answer
    answer = typed(compare, whole_database_job)
    assert answer.code == 0, answer
    whole_database_job.stop()

    # await_equal casts the values, so it would pass with columns of text, too.
    created = database.types()["public.orders"]
    assert [created[column] for column in ("id", "total", "paid", "details")] == [
        "bigint", "numeric", "timestamp with time zone", "jsonb"]
    assert database.rows("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'orders'::regclass") == [
        ("PRIMARY KEY (id)",)]


def run_recipe(recipe_sql, recipe_settings, folder, topics, name, database):
    """Runs the job of one of the guide's recipes to the end of the topics NAME.…, with a new ledger."""
    settings = dict(re.findall(r"(\S+) += (\S+)", recipe_settings))
    job = Service(folder, {**settings, "job.name": f"{name}-{folder.name}", "bootstrap.servers": topics.bootstrap,
                           "input.topics": re.sub(r"^\^(shop\\\.)?", rf"^{name}\\.", settings["input.topics"]),
                           "output.database": database.address, "pipeline.sql": folder.with_suffix(".sql")})
    folder.with_suffix(".sql").write_text(recipe_sql)
    with contextlib.closing(job):
        assert job.run("--until-end") == 0, job.log_tail()


def test_the_recipes_of_the_guide_fill_a_history_and_an_inbox(source, new_capture, database, topics, tmp_path, name):
    history_table, *history_job = (example(f"debezium/{file}") for file in ("history-table.sql", "history.sql", "history.conf"))
    outbox_table, router, inbox_table, *inbox_job = (example(f"debezium/{file}") for file in (
        "outbox-table.sql", "outbox.properties", "inbox-table.sql", "inbox.sql", "inbox.conf"))
    source.run(f"{outbox_table} CREATE TABLE orders (id int PRIMARY KEY, total numeric(12,2), day date);"
               "INSERT INTO orders VALUES (1, 12.50, '2026-03-01')")
    database.run(history_table + inbox_table)
    capture = new_capture(source, settings={
        **guide_connector(name, source), "slot.name": name,
        **dict(re.findall(r"(\S+) += (\S+)", router.replace("shop", name))),
        "transforms.outbox.route.topic.replacement": name + ".outbox.event.${routedByValue}"})
    capture.catch_up()
    message = "0b7e3f0e-5c1a-4d0b-9a55-3f6a1d2c9e10"
    source.run(f"""UPDATE orders SET total = 19.99; INSERT INTO orders (id) VALUES (2); DELETE FROM orders WHERE id = 1;
                   TRUNCATE orders; INSERT INTO outbox VALUES ('{message}', 'order', '1', 'paid', '{{"cents": 1999}}');
                   DELETE FROM outbox""")
    capture.catch_up()

    run_recipe(*history_job, tmp_path / "history", topics, name, database)
    assert database.rows("SELECT op, key, after, changed > now() - interval '1 day' FROM history "
                         "WHERE topic LIKE '%.orders' ORDER BY kafka_offset") == [
        ("r", {"id": 1}, {"id": 1, "total": 12.5, "day": "2026-03-01"}, True),
        ("u", {"id": 1}, {"id": 1, "total": 19.99, "day": "2026-03-01"}, True),
        ("c", {"id": 2}, {"id": 2, "total": None, "day": None}, True),
        ("d", {"id": 1}, None, True), ("t", None, None, True)]

    inbox = "SELECT id, aggregateid, type, payload, handled IS NOT NULL FROM inbox"
    run_recipe(*inbox_job, tmp_path / "inbox", topics, name, database)
    assert database.rows(inbox) == [(message, "1", "paid", {"cents": 1999}, False)]
    # Another job reads the message again, as if Debezium had repeated it.
    database.run("UPDATE inbox SET handled = now()")
    run_recipe(*inbox_job, tmp_path / "again", topics, name, database)
    assert database.rows(inbox) == [(message, "1", "paid", {"cents": 1999}, True)]


NAMES = {table.name for table in postgres_tables.TABLES}

# {table: (the column that compare leaves out, its reason)}, with the source's DDL and in tables that the job creates.
LEFT_OUT = {"public.generated": ("up", "in no event")}

# {table: another text for the same value in its first row}. The tests' own comparison goes by the text.
SAME_MEANING = {"public.t_json": '{"a":[1,2.50]}', "public.t_numeric_free": "3.141590",
                "public.t_interval_months": "1 year 1 mon 33 days 04:05:06.789"}

# In each type's table, a value changes places with the NULL.
SWAP = "".join(f"""UPDATE t_{name} t SET v = other.v FROM t_{name} other
                   WHERE (t.id, other.id) IN ((1, {len(values) + 1}), ({len(values) + 1}, 1));"""
               for name, (_, values) in postgres_tables.TYPES.items())
LOSE_A_ROW = "SET session_replication_role = replica;" + "".join(
    'DELETE FROM "{0}"."{1}" WHERE ctid = (SELECT min(ctid) FROM "{0}"."{1}");'.format(*name.split(".")) for name in NAMES)


def differing_tables(source, target, left_out):
    """By the tests' own comparison, without the columns that compare leaves out."""
    rows = {name: rows for name, rows in source.texts().items() if name in NAMES}
    for name, (column, _) in left_out.items():
        for row in rows[name]:
            del row[column]
    return differences(rows, texts_as(target, source.types()))


def compare_and_repair(source, copy):
    """Both comparisons must name the same tables, and repair must mend them. Returns what compare has found."""
    found = compare(copy.service, "--wait", 0)
    assert found.compared() == NAMES and not found.where("kept_changing"), found
    assert found.left_out() == {name: f"{column} ({reason})" for name, (column, reason) in LEFT_OUT.items()}
    assert set(found.differences()) == set(differing_tables(source, copy.target, LEFT_OUT))
    repaired = repair(copy.service, "--wait", 0, "--delete")
    assert repaired.code == 0, repaired     # it refuses none of these tables
    assert differing_tables(source, copy.target, LEFT_OUT) == {}
    return found.differences()


def assert_compare_and_repair_are_right(source, copy):
    """First with what Debezium has lost. Most tables are equal then, so each is damaged, too."""
    assert set(compare_and_repair(source, copy)) == set(postgres_tables.lost("default"))
    copy.target.run(SWAP)
    assert compare_and_repair(source, copy) == {
        name: Rows(0, 0, differing=2) for name in NAMES if name.startswith("public.t_")}
    copy.target.run(LOSE_A_ROW)
    assert compare_and_repair(source, copy) == dict.fromkeys(NAMES, Rows(1, 0, 0))
    assert compare(copy.service, "--wait", 0).differences() == {}


def copy_all_tables(source, new_capture, copy, form=None):
    tables = postgres_tables.TABLES
    copy.service.settings["source.database"] = source.address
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
    assert_compare_and_repair_are_right(source, copy)

    copy.target.run("".join(f"UPDATE {name} SET v = {literal(text)} WHERE id = 1;" for name, text in SAME_MEANING.items()))
    assert set(differing_tables(source, copy.target, {})) == set(SAME_MEANING)
    assert compare(copy.service, "--wait", 0).differences() == {}


WITHOUT_MARKS = {"input.topics.exclude": f"^.*{MARK}"}


@in_full_size
def test_all_types_and_events_arrive_as_json(source, new_capture, new_copy, topics, postgres, tmp_path, name):
    copy_all_tables(source, new_capture, new_copy(**WITHOUT_MARKS))

    target = postgres.create(f"{name}-created")
    target.run(postgres_tables.COMMON)      # the types for the casts
    copy = Copy(topics, tmp_path, target.name, target, **WITHOUT_MARKS,
                **{"input.topics": rf"^{name}\..*",
                   "output.create.tables": "true", "source.database": source.address})
    with contextlib.closing(copy.service):
        copy.until_end()
        assert_compare_and_repair_are_right(source, copy)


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
