"""A copy that is partitioned by a column which the records' key lacks: which key finds a row, and what that costs."""

import random
import re

import pytest

from changes import UNAVAILABLE
from recover import do
from release_tables import undo_upgrade
from shared_sql import POD
from sql_case import encoded

DAYS = 40
TABLE = "CREATE TABLE t (id int, day int, v text, list int[], PRIMARY KEY (id, day)) PARTITION BY LIST (day);" + "".join(
    f"CREATE TABLE t{day} PARTITION OF t FOR VALUES IN ({day}) WITH (autovacuum_enabled = off);" for day in range(1, DAYS + 1))
SETTING = "output.table.partitioned.key"
ALONE = {"group.share": "false", "group.leave.on.stop": "false"}


def event(op, key, day=0, v="new", before=None, **more):
    row = {"id": key, "day": day, "v": v, **more}
    return {"id": key}, {"op": op, "before": row if op == "d" else before, "after": None if op == "d" else row,
                         "source": {"connector": "postgresql"}}


@pytest.fixture
def new_copy(new_case, database):
    def make(**settings):
        database.run(TABLE)
        return new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.key": "key",
                                      "output.create.topics": "true", "recovery.settle.ms": 200, **settings})
    return make


# ── what a batch costs ──

@pytest.mark.parametrize("key, more", [("key", {}), ("auto", {"list": None, "before": {"day": DAYS}})], ids=["by the record's key", "with nulls that may be unchanged TOAST"])
def test_inserts_and_updates_read_few_rows_and_keep_only_their_partition_locked(new_copy, database, key, more):
    """A trigger notes the locks just before the commit."""
    old, count = DAYS * 1000, 200
    case = new_copy(**{"output.table.key": key})
    case.feed(event("c", 0, DAYS))
    case.until_end()
    database.run(f"""INSERT INTO t SELECT i, 1 + (i - 1) / 1000 FROM generate_series(1, {old}) i; ANALYZE t; CREATE TABLE locked (name text);
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO locked SELECT relname FROM pg_locks JOIN pg_class ON oid = relation
            WHERE pid = pg_backend_pid() AND relispartition AND relkind = 'r'; RETURN NEW; END $$;
        CREATE TRIGGER f AFTER UPDATE ON oncesink_job FOR EACH ROW EXECUTE FUNCTION f()""")
    case.feed(*(each for n in range(count) for each in (event("c", old + 1 + n, DAYS), event("u", old - n, DAYS, **more))))
    case.until_end()
    of_partitions = "FROM pg_stat_user_tables WHERE relname ~ '^t[0-9]'"
    database.await_rows(f"SELECT sum(n_tup_upd) {of_partitions}", [(count,)])       # a session reports its counts when it ends
    (work,), = database.rows(f"SELECT sum(seq_tup_read + idx_scan) {of_partitions}")
    assert (database.rows("SELECT DISTINCT name FROM locked"), work // (10 * count)) == ([(f"t{DAYS}",)], 0)


@pytest.mark.parametrize("name, value", [("output.table.key", "auto"), (SETTING, "primary")])
def test_an_update_without_its_old_partition_waits_for_the_records_key(new_copy, database, name, value):
    case = new_copy(**{name: value})
    case.feed(event("c", 1, 1), event("u", 1, 2))
    case.until_end(77)
    case.service.settings.update(re.findall(r"set: (\S+) = (\w+)", case.service.log()))
    case.until_end()
    assert database.rows("SELECT id, day FROM t") == [(1, 2)]


def test_a_partition_that_was_analyzed_while_empty_is_not_scanned_for_each_insert(new_copy, database):
    count = 400
    case = new_copy(**{"batch.max.records": 100})
    database.run("ANALYZE t")
    case.feed(*(event("c", n, DAYS, list=[1]) for n in range(count)))
    case.until_end()
    of_partition = f"FROM pg_stat_user_tables WHERE relname = 't{DAYS}'"
    database.await_rows(f"SELECT n_tup_ins {of_partition}", [(count,)])
    assert database.rows(f"SELECT seq_tup_read {of_partition}")[0][0] < 10 * count


def test_each_key_has_one_row_wherever_its_events_put_it(new_copy, database):
    """Inserts come for keys that are there, as when Debezium repeats them. Some rows fit no partition, and some days are no numbers."""
    case = new_copy(**{"batch.max.records": 25, "on.bad.record": "set-aside"})
    draw, rows, records, refused = random.Random(1), {}, [], 0

    def add(pair, **headers):
        records.append({"topic": f"{case.name}-in", "partition": 0, "key": encoded(pair[0]), "value": encoded(pair[1]),
                        "headers": [[f"__debezium.{name}", encoded({"id": key})] for name, key in headers.items()]})

    for n in range(600):
        key, day, chance = n // 4 + draw.randrange(10), draw.choice([1, 1, 2]), draw.random()
        if chance < 0.1:
            add(event("d", key))
            rows.pop(key, None)
        elif chance < 0.12:
            add(event("u", key, draw.choice([DAYS + 1, "never"])))
            refused += 1
        elif chance < 0.16 and key in rows:
            add(event("d", key), newkey=-n)
            add(event("c", -n, day, rows[key][1]), oldkey=key)
            rows[-n] = day, rows.pop(key)[1]
        elif chance < 0.25 and key in rows:
            add(event("u", key, day, UNAVAILABLE))
            rows[key] = day, rows[key][1]
        else:
            add(event(draw.choice("cru"), key, day, str(n)))
            rows[key] = day, str(n)
    case.topics("produce", records=records)
    case.until_end()
    assert database.rows("SELECT id, day, v FROM t ORDER BY id") == sorted((key, *row) for key, row in rows.items())
    assert case.rows("SELECT count(*) FROM set_aside_records") == [(refused,)]


def test_a_role_that_may_read_only_the_primary_key_fills_the_copy(new_copy, database):
    """That is enough for a merge, as in release 0.5. An upsert reads each column of `excluded`."""
    case = new_copy()
    role = f'"{case.name}"'
    database.run(f"CREATE ROLE {role} LOGIN PASSWORD 'p'; GRANT CREATE ON SCHEMA public TO {role}; "
                 f"GRANT SELECT (id, day), INSERT, UPDATE, DELETE ON t TO {role}")
    case.service.settings["output.database"] = database.address_for(f"{case.name}:p")
    case.feed(event("c", 1, 1, "old", list=[1]), event("u", 1, 1, list=[2]))
    case.until_end()
    assert database.rows("SELECT id, v FROM t") == [(1, "new")]


# ── which key finds a row ──

def key_in_use(case, database):
    database.run("TRUNCATE t")
    case.feed(event("c", 1, 1), event("c", 1, 2))
    case.until_end()
    return {1: "record", 2: "primary"}[len(database.rows("TABLE t"))]


def leave_as(release, case, database):
    """Runs a new job, and takes from its row and its ledger what that release didn't write."""
    assert key_in_use(case, database) == "record"
    more = "{}" if release == "0.4" else '{"old_tables": []}'
    database.run("UPDATE oncesink_job SET offsets = CASE WHEN ledger = 'shared' THEN '{}' "
                 f"ELSE jsonb_build_array((offsets -> 0) - 'partitioned_key' - 'forms' || '{more}') END")
    blanks = """UPDATE oncesink_schema SET answer = replace(answer, '":', '" : ')""" if release == "0.4" else ""
    undo_upgrade(case.service, f"DELETE FROM oncesink_state WHERE kind = 'partitioned_key'; {blanks}")


def lose_ledger(case):
    case.service.close_ledger()
    for file in case.service.folder.glob("ledger.db*"):
        file.unlink()


RELEASES = pytest.mark.parametrize("release, key", [("0.4", "primary"), ("0.5", "record")])


@RELEASES
def test_a_job_keeps_the_key_of_its_release_through_rebuilds_until_the_setting_says_otherwise(new_copy, database, release, key):
    case = new_copy()
    leave_as(release, case, database)
    for _ in "from the release's row", "from today's":
        lose_ledger(case)
        do("rebuild", case.service.ledger, case.service.file)
        assert key_in_use(case, database) == key
    other = case.service.settings[SETTING] = "record" if key == "primary" else "primary"
    assert key_in_use(case, database) == other


def test_a_job_keeps_its_key_when_it_begins_again_is_shared_and_runs_alone(new_copy, database):
    case = new_copy(**{**POD, **ALONE})
    leave_as("0.4", case, database)
    do("restart-from-beginning", case.service.ledger, case.service.file)
    assert key_in_use(case, database) == "primary"
    lose_ledger(case)
    for settings in POD, ALONE:
        case.service.settings.update(settings)
        assert key_in_use(case, database) == "primary"


@RELEASES
def test_a_member_with_its_old_ledger_tells_the_others_the_key(new_copy, database, release, key):
    case = new_copy(**POD)
    leave_as(release, case, database)
    assert key_in_use(case, database) == key
    lose_ledger(case)
    assert key_in_use(case, database) == key and "cannot determine which key" not in case.service.log()


@pytest.mark.parametrize("row", ["{}", '{"partitioned_key": "unknown", "tables": [{"topic": "in", "oid": 1}]}'], ids=["of 0.5", "of 0.6"])
def test_members_without_an_old_ledger_write_nothing_until_they_get_the_setting(new_copy, database, row):
    case = new_copy(**POD, **{"on.bad.record": "set-aside"})
    leave_as("0.5", case, database)
    database.run(f"UPDATE oncesink_job SET offsets = '{row}'")
    case.feed(event("u", 1, 3))
    for _ in range(2):
        lose_ledger(case)
        case.until_end(78)
        assert SETTING in case.service.log() and database.rows("SELECT day FROM t") == [(2,)]
    case.service.settings[SETTING] = "record"
    case.until_end()
    assert database.rows("SELECT day FROM t") == [(3,)]
