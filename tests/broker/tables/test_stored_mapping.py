"""No column loses its values to a name: near misses, and a mapping that changes."""

import contextlib
import re
import sqlite3
import subprocess

import pytest

from recover import do, recover
from service import Service
from shared_sql import POD

NAMES, RENAME, EXCLUDE = (f"output.table.{name}" for name in ("names", "rename", "exclude"))
EVERYWHERE = pytest.mark.parametrize("where", ["ledger", "alone", "shared"])


class Copy:
    def __init__(self, new_case, database, where, **settings):
        self.database = None if where == "ledger" else database
        self.case = new_case({"in": 1, "x.Shop.OrderLines": 1}, **{
            "output.table": "t", "output.table.key": "key", "output.create.tables": "true", "output.create.columns": "true",
            "output.create.topics": "true", "recovery.settle.ms": 200, **(POD if where == "shared" else {}),
            **({"output.database": database.address} if self.database else {}), **settings})
        self.service, self.settings = self.case.service, self.case.service.settings
        self.rows = (self.database or self.case).rows

    def feed(self, key, name, topic="in"):
        self.case.feed(({"id": key}, {"id": key, "firstName": name, "zip": "z"}), topic=topic)

    def run(self, code=0):
        """What this run logs."""
        self.case.until_end(code)
        return self.service.log()

    def sql(self, script):
        if self.database:
            self.database.run(script)
            return
        if not self.service.ledger.exists():
            self.run()
        with contextlib.closing(sqlite3.connect(self.service.ledger, isolation_level=None)) as ledger:
            ledger.executescript(script)

    def follow_advice(self):
        self.sql("\n".join(re.findall("(?:needs|Or run): (.*)", self.run(78))))
        self.run()


# ── near misses ──

@EVERYWHERE
def test_a_new_job_stops_before_it_erases_a_column_of_nearly_a_field_s_name(new_case, database, where):
    copy = Copy(new_case, database, where)
    copy.sql("CREATE TABLE t (id int PRIMARY KEY, first_name text); INSERT INTO t VALUES (1, 'Ada')")
    copy.feed(1, "Bea")
    for _ in range(2):
        assert f"{NAMES} = snake" in copy.run(78)
    assert copy.rows("SELECT * FROM t") == [(1, "Ada")]
    copy.settings[NAMES] = "snake"
    copy.run()
    assert copy.rows("SELECT * FROM t") == [(1, "Bea", "z")]


@EVERYWHERE
def test_a_near_miss_stops_also_while_its_column_is_empty(new_case, database, where):
    copy = Copy(new_case, database, where, **{"output.create.columns": "false"})
    copy.sql("CREATE TABLE t (id int PRIMARY KEY, firstname text, zip text); INSERT INTO t VALUES (1, NULL, NULL)")
    copy.feed(1, "Bea")
    copy.settings[RENAME] = re.search(f"set: {RENAME} = (.*)", copy.run(77))[1]
    copy.run()
    assert copy.rows("SELECT * FROM t") == [(1, "Bea", "z")]


def test_a_near_miss_stops_a_member_after_its_first_upsert_too(new_case, database):
    copy = Copy(new_case, database, "shared")
    copy.sql("CREATE TABLE t (id int PRIMARY KEY, first_name text, last_name text); INSERT INTO t VALUES (9, 'Ada', 'L')")
    copy.feed(1, "Bea")
    copy.run(78)
    copy.settings[RENAME] = "firstName:first_name"
    copy.run()
    copy.case.feed(({"id": 2}, {"id": 2, "lastName": "M"}))
    assert "would be erased" in copy.run(78)
    assert copy.rows("SELECT id FROM t ORDER BY 1") == [(1,), (9,)]


@EVERYWHERE
def test_a_tombstone_does_not_end_the_stop(new_case, database, where):
    copy = Copy(new_case, database, where)
    copy.sql("CREATE TABLE t (id int PRIMARY KEY, first_name text); INSERT INTO t VALUES (1, 'Ada')")
    copy.case.feed(({"id": 2}, None))
    copy.run()
    copy.feed(1, "Bea")
    assert "would be erased" in copy.run(78)


def test_a_member_stops_after_batches_for_other_tables_and_with_a_new_ledger(new_case, database):
    copy = Copy(new_case, database, "shared", **{"output.table": "{table}"})
    copy.sql("""CREATE TABLE "OrderLines" (id int PRIMARY KEY, first_name text); INSERT INTO "OrderLines" VALUES (1, 'Ada')""")
    copy.feed(1, "Bea")
    copy.run()
    for _ in range(2):
        copy.feed(1, "Bea", "x.Shop.OrderLines")
        assert "would be erased" in copy.run(78)
        copy.sql("UPDATE oncesink_offset SET next_offset = 1")      # as if the log began there
        for file in copy.service.ledger.parent.glob(f"{copy.service.ledger.name}*"):
            file.unlink()


# ── created tables, and partitions ──

@pytest.mark.parametrize("where", ["ledger", "alone"])
def test_a_created_table_tells_that_it_was_dropped(new_case, database, where):
    copy = Copy(new_case, database, where)
    copy.case.feed(({"id": 2}, None))
    copy.run()
    copy.feed(1, "Ada")
    copy.run()
    copy.sql("DROP TABLE t")
    copy.feed(2, "Bea")
    assert "a new table would lack them" in copy.run(78)


def test_a_compacted_topic_becomes_a_keyed_table_unasked(new_case, topics):
    case = new_case({"in": 1}, **{"output.table": "t", "output.create.tables": "true"})
    topics("alter_configs", topic=case.service.settings["input.topics"], configs={"cleanup.policy": "compact"})
    case.feed(({"id": 1}, {"id": 1}))
    case.until_end()
    assert case.rows("SELECT id FROM t") == [(1,)]


def test_only_the_exclusions_of_a_partitioned_table_hold_for_its_partitions(new_case, database):
    copy = Copy(new_case, database, "alone", **{EXCLUDE: "People.zip", RENAME: "public.People.firstName:given", "output.table.key.fields": "People.firstName"})
    copy.sql("""CREATE TABLE "People" (id int PRIMARY KEY, "firstName" text, zip text) PARTITION BY RANGE (id);
                CREATE TABLE t PARTITION OF "People" DEFAULT""")
    copy.feed(1, "Ada")
    unmatched = "".join(re.findall(".*matched no field.*", copy.run()))
    assert "People.firstName" in unmatched and "zip" not in unmatched
    assert copy.rows("SELECT * FROM t") == [(1, "Ada", None)]


# ── another mapping ──

@EVERYWHERE
def test_the_job_goes_on_after_the_statements_that_a_new_mapping_needs(new_case, database, where):
    copy = Copy(new_case, database, where, **{"output.table": "{table}" if where == "ledger" else "{schema}.{table}"})
    topic = "x.Shop.OrderLines"
    copy.feed(0, "Ada", topic)
    copy.run()
    for key, change in enumerate([{NAMES: "snake"}, {RENAME: 'OrderLines.firstName:Given"s, other.zip:code'}, {RENAME: "zip:code"}], 1):
        copy.settings.update(change)
        copy.feed(key, "Ada", topic)
        copy.follow_advice()
    table = "order_lines" if where == "ledger" else "shop.order_lines"
    assert copy.rows(f"SELECT id, first_name, code FROM {table} ORDER BY id") == [(key, "Ada", "z") for key in range(4)]


@pytest.mark.parametrize("where", ["ledger", "alone"])
def test_a_move_that_only_a_record_shows_stops_the_job_too(new_case, database, where):
    copy = Copy(new_case, database, where, **{NAMES: "lower"})
    copy.feed(1, "Ada")
    copy.run()
    copy.settings[NAMES] = "snake"
    copy.run()
    copy.feed(2, "Bea")
    copy.follow_advice()
    assert copy.rows("SELECT first_name FROM t ORDER BY id") == [("Ada",), ("Bea",)]


def test_a_swap_is_refused_and_what_moves_no_values_is_taken(new_case, database):
    copy = Copy(new_case, database, "alone")
    copy.feed(1, "Ada")
    copy.run()
    copy.settings[RENAME] = "firstName:zip, zip:firstName"
    assert "two starts" in copy.run(78)
    copy.sql("UPDATE t SET zip = NULL")
    copy.settings[RENAME] = "zip:code, givenName:firstName"
    copy.run()


def test_a_staged_batch_keeps_its_mapping_and_a_rebuilt_ledger_gets_it(new_case, database):
    copy = Copy(new_case, database, "alone", **{RENAME: "firstName:given"})
    copy.feed(1, "Ada")
    assert copy.service.run(failpoint="database-before-commit:kill") == -9
    copy.case.topics("delete_records", before={f"{copy.case.name}-in": {0: 1}})     # or it would be taken back
    del copy.settings[RENAME]
    copy.run(78)
    for file in copy.service.folder.glob("ledger.db*"):
        file.unlink()
    do("rebuild", copy.service.ledger, copy.service.file)
    assert copy.service.run("--check=brokers") != 0 and "RENAME COLUMN" in copy.service.log()
    copy.follow_advice()
    assert copy.rows('SELECT "firstName" FROM t') == [("Ada",)]


def test_a_member_with_another_mapping_stops(new_case, database, tmp_path):
    copy = Copy(new_case, database, "shared", **{EXCLUDE: "zip"})
    copy.sql('CREATE TABLE t (id int PRIMARY KEY, "firstName" text)')
    copy.feed(1, "Ada")
    copy.service.start()
    database.await_rows("TABLE t", [(1, "Ada")])
    settings = {name: value for name, value in copy.settings.items() if name != EXCLUDE and not name.startswith("ledger")}
    with contextlib.closing(Service(tmp_path / "other", settings)) as other:
        assert other.run() == 78 and f"The job has used ({EXCLUDE} = zip)" in other.log()
    # As if the other had started while the group had lost this one.
    database.run("""UPDATE oncesink_job SET offsets = offsets || '{"mapping": ""}'; UPDATE oncesink_offset SET owner = ''""")
    copy.feed(2, "Bea")
    assert copy.service.wait(60) == 78 and database.rows("TABLE t") == [(1, "Ada")]


@pytest.mark.parametrize(("where", "name"), [("ledger", EXCLUDE), ("alone", "output.table.include")])
def test_a_start_that_forgets_an_exclusion_is_refused(new_case, database, where, name):
    copy = Copy(new_case, database, where, **{name: "zip"})
    copy.feed(1, "Ada")
    copy.run()
    del copy.settings[name]
    copy.feed(2, "Bea")
    assert f"Otherwise set {name} = zip" in copy.run(78) and len(copy.rows("SELECT * FROM t")) == 1
    copy.settings[name] = ""
    copy.run()
    assert copy.rows('SELECT "firstName", zip FROM t WHERE id = 2') == [("Bea", "z")]


def test_audit_tells_of_another_database_or_table(new_case, database):
    copy = Copy(new_case, database, "ledger")
    copy.feed(1, "Ada")
    copy.run()
    assert "may be in other tables" not in recover("audit", copy.service.file).text
    for name, value in ("output.database", database.address), ("output.table", "u"):
        copy.settings[name] = value
        copy.run()
    assert "may be in other tables" in recover("audit", copy.service.file).text


@EVERYWHERE
def test_a_router_names_the_tables_and_belongs_to_the_mapping(new_case, database, where):
    topic, match = "x.Shop.OrderLines", "output.table.match"
    copy = Copy(new_case, database, where, **{"output.table": "{1}", match: r".*(Order|in$).*", EXCLUDE: "Order.zip, Lines.zip"})
    copy.feed(1, "Ada", topic)
    copy.run()
    assert copy.rows('SELECT id, "firstName" FROM "Order"') == [(1, "Ada")]
    copy.settings[match] = r".*(Lines|in$)"
    copy.feed(2, "Bea", topic)
    copy.follow_advice()
    assert copy.rows('SELECT id, "firstName" FROM "Lines" ORDER BY id') == [(1, "Ada"), (2, "Bea")]


def test_a_table_that_a_router_has_joined_is_not_renamed_for_one_topic(new_case, database):
    copy = Copy(new_case, database, "ledger", **{"output.table": "t_{1}", "output.table.match": ".*(in)(es)?"})
    copy.feed(1, "Ada")
    copy.feed(2, "Bea", "x.Shop.OrderLines")
    assert "the same table" in copy.run()
    copy.settings["output.table"] = "t_{1}{2}"
    copy.feed(3, "Cy", "x.Shop.OrderLines")
    log = copy.run(78)
    assert "earlier rows stay in t_in" in log
    subprocess.run(re.search("run: (sqlite3 .*)", log)[1], shell=True, check=True)
    copy.run()
    assert copy.rows("SELECT (SELECT count(*) FROM t_in), id FROM t_ines") == [(2, 3)]
    copy.settings.update({"output.table": "t_in{1}es", "output.table.match": ".*in(es)?"})
    assert "two starts" in copy.run(78)


def test_no_member_creates_a_dropped_table_again(new_case, database):
    copy = Copy(new_case, database, "shared")
    copy.feed(1, "Ada")
    copy.run()
    copy.sql("DROP TABLE t")
    copy.feed(2, "Bea")
    copy.sql(re.search("error: .*empty table, run: (.*)", copy.run(78))[1])
    copy.run()
    assert copy.rows("SELECT id FROM t") == [(2,)]
