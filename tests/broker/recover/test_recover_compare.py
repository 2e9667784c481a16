"""`compare` finds what differs between a copy and its source, and nothing else."""

import json
import re
import time

import prometheus_text
from comparing import counts
from kafka import free_ports
from postgres import Pooler, Postgres

PLAIN = "id int PRIMARY KEY, v text"
THREE = "(1, 'secret-a'), (2, 'secret-b'), (3, 'secret-c')"
DAMAGE = "DELETE FROM t WHERE id = 2; UPDATE t SET v = 'secret-x' WHERE id = 3; INSERT INTO t VALUES (9, 'secret-y')"


def test_it_tells_rows_columns_and_keys_but_no_values(drift, tmp_path):
    drift.create("t", PLAIN, THREE)
    drift.create("gone", PLAIN, THREE)
    drift.run_job()
    drift.source.run("DROP TABLE gone; CREATE TABLE unsent (id int)")
    assert drift.recover("compare").text == """\
table     rows  result
public.gone     unproven; not compared: the source has no such table
public.t     3  equal
in the source, but not filled by this job: public.unsent
1 table is unproven
"""
    drift.source.run("".join(f"CREATE TABLE empty{n} (id int);" for n in range(25)) + "CREATE UNLOGGED TABLE visits (id int)")
    assert ", public.unsent, public.visits\n" in drift.recover("compare").text
    drift.copy.run(DAMAGE)
    drift.service.ledger.unlink()
    answer = drift.recover("compare", "--table", "t", "--metrics", tmp_path / "compare.prom")
    assert (answer.code, answer.text) == (2, """\
table  rows  result
public.t  3  1 missing, 1 surplus, 1 differ in: v
public.t, examples by (id): missing (2) surplus (9) differ (3)
"""), answer
    samples = prometheus_text.parse((tmp_path / "compare.prom").read_text())
    assert prometheus_text.value(samples, "oncesink_compare_exit_code", job_name=drift.name) == 2
    assert prometheus_text.value(samples, "oncesink_compare_differing_rows", job_name=drift.name, kind="surplus", table="public.t",
                                 topic=f"{drift.name}.public.t") == 1
    assert "secret" not in drift.recover("compare", "--json").text
    assert drift.recover("compare", "--table", "nothing").code == 64


def test_types_and_the_settings_of_the_servers_change_nothing(drift):
    """Without a note. Each table has a key of these types, and each key's row is planted once."""
    pairs = {   # name: the type in the source, that in the copy, and two values
        "wider": ("int", "bigint", "1", "2"),
        "digits": ("numeric(6,2)", "numeric", "1.5", "100"),
        "whole": ("numeric(10,0)", "bigint", "10", "200"),
        "as_text": ("bigint", "text", "-9223372036854775808", "7"),
        "token": ("uuid", "text", "6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e5", "6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e6"),
        "collated": ('text COLLATE "C"', 'text COLLATE "und-x-icu"', 'a "b", {\\', "NULL"),
        "zoned": ("timestamptz", "timestamp", "2026-01-02 03:04:05.678", "infinity"),
        "day": ("date", "timestamp", "2026-01-02", "0044-03-15 BC"),
        "single": ("real", "double precision", "1.1", "1e6"),
        "precise": ("double precision", "double precision", "0.30000000000000004", "0.3"),
        "lasting": ("interval", "interval", "-1 year 3 days", "1 second"),
        "raw": ("bytea", "bytea", "\\x00ff", "\\x"),
        "padded": ("char(5)", "varchar", "ab   ", "abcde"),
        "address": ("inet", "text", "192.0.2.7", "192.0.2.0/24"),
        "state": ("label", "label", "open", "paid"),
        "numbers": ("numeric(6,2)[]", "numeric[]", "{1.5,NULL}", "{}"),
    }
    for side, database in enumerate((drift.source, drift.copy)):
        database.run("CREATE TYPE label AS ENUM ('open', 'paid');" + "".join(
            f"CREATE TABLE {name} (id {pair[side]} PRIMARY KEY, doc {('json', 'jsonb')[side]} DEFAULT '{{\"b\":1,  \"a\":2}}');"
            f"INSERT INTO {name} VALUES ('{pair[2]}'), ('{pair[3]}');" for name, pair in pairs.items()))
    drift.source.run("".join(f"ALTER DATABASE {drift.source.name} SET {setting};" for setting in (
        "TimeZone = 'Asia/Kathmandu'", "DateStyle = 'German'", "IntervalStyle = sql_standard", "extra_float_digits = -3",
        "bytea_output = escape", "standard_conforming_strings = off", "default_transaction_read_only = on")))
    drift.topics("create_topics", topics={f"{drift.name}.public.{name}": {"partitions": 1} for name in pairs})
    drift.set()
    found = drift.ask("compare", code=0)
    assert {name: (table["why"], counts(table), table["key"], table["columns_not_compared"])
            for name, table in found.items()} == {name: (None, (0, 0, 0), ["id"], None) for name in pairs}
    drift.copy.run("".join(f"UPDATE {name} SET doc = '1' WHERE id = '{pair[2]}'; DELETE FROM {name} WHERE id = '{pair[3]}';"
                           for name, pair in pairs.items()) + "INSERT INTO as_text VALUES ('A-7'), ('9223372036854775808'); "
                   "INSERT INTO token VALUES ('none'); INSERT INTO wider VALUES (5000000000); ALTER TYPE label RENAME VALUE 'paid' TO 'new'; "
                   "INSERT INTO state VALUES ('new')")
    surplus = {"as_text": 2, "token": 1, "wider": 1, "state": 1}
    assert {name: counts(table) for name, table in drift.ask("compare", code=2).items()} == {
        name: (1, surplus.get(name, 0), 1) for name in pairs}


def test_servers_with_different_encodings_are_compared_by_md5(drift, postgres):
    postgres.admin.run(f"CREATE DATABASE {drift.name}_latin TEMPLATE template0 ENCODING LATIN1")
    drift.copy = type(drift.copy)(postgres, f"{drift.name}_latin")
    drift.set(output__database=drift.copy.address)
    drift.create("t", PLAIN, "(1, 'Tromsø'), (2, ''), (3, NULL)")
    drift.run_job()
    drift.ask("compare", code=0)
    drift.copy.run("UPDATE t SET v = CASE id WHEN 1 THEN 'Tromsö' WHEN 3 THEN '' END")
    assert drift.ask("repair", "--yes", code=0)["t"]["updated"] == 3
    assert drift.copy.rows("SELECT * FROM t ORDER BY id") == [(1, "Tromsø"), (2, ""), (3, None)]


def test_a_table_of_several_pieces_and_partitions_is_read_whole(drift):
    """The rows are padded in their blocks, so that few make two pieces."""
    drift.source.run("CREATE TABLE t (id int PRIMARY KEY, v text) WITH (fillfactor = 10); CREATE TABLE heir () INHERITS (t); "
                     "INSERT INTO heir VALUES (0, 'not of t')")
    drift.copy.run(f"CREATE TABLE t ({PLAIN}) PARTITION BY HASH (id);" + "".join(
        f"CREATE TABLE t{i} PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER {i});" for i in range(2)))
    for database in drift.source, drift.copy:
        database.run("INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 30000) i")
    assert drift.source.rows("SELECT pg_relation_size('t') > 64 << 20") == [(True,)]
    drift.send("t", "id = 1")
    drift.run_job()
    assert drift.ask("compare", code=0)["t"]["rows"] == 30000
    drift.copy.run("UPDATE t SET v = '' WHERE id % 3 = 0; DELETE FROM t WHERE id % 3 = 1")
    assert counts(drift.ask("repair", "--yes", code=0)["t"]) == (10000, 0, 10000)
    drift.ask("compare", code=0)


def test_changes_that_are_under_way_are_no_drift(drift):
    """At the first look all rows differ. Only the one that then changes on neither side is reported."""
    drift.create("t", PLAIN, "(1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')")
    drift.run_job()
    drift.source.run("UPDATE t SET v = 'new'")
    drift.send("t", "id = 1")
    comparing = drift.start_held("compare", "--json")
    drift.source.run("UPDATE t SET v = 'b' WHERE id = 2; UPDATE t SET v = 'new' WHERE id = 2")
    drift.copy.run("UPDATE t SET v = v WHERE id = 3")
    drift.run_job()
    table, = (table for table in drift.finish(comparing).json()["tables"] if table["table"] == "public.t")
    assert (counts(table), table["differ_examples"], table["kept_changing"]) == ((0, 0, 1), ["(4)"], 2)


def test_it_waits_longer_while_old_events_still_arrive(drift):
    drift.create("t", PLAIN, THREE)
    drift.create("other", PLAIN, THREE)
    drift.run_job()
    drift.service.start()
    drift.source.run("UPDATE t SET v = 'new' WHERE id = 1")
    old_ms = int(time.time() * 1000)
    comparing = drift.start("compare", "--wait", 4)
    event = {"after": {"id": 1, "v": "secret-a"}, "op": "u", "source": {
        "connector": "postgresql", "db": drift.source.name, "schema": "public", "table": "other", "ts_ms": old_ms}}
    while time.time() * 1000 < old_ms + 7000:
        drift.produce("other", [({"id": 1}, event)])
        time.sleep(0.2)
    assert comparing.poll() is None, drift.finish(comparing)
    drift.send("t", "id = 1")
    answer = drift.finish(comparing)
    assert answer.code == 0 and "waiting for changes" in answer.complaint, answer


def test_it_can_t_tell_while_the_job_or_debezium_is_stopped(drift):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.source.run("UPDATE t SET v = 'new'")
    drift.send("t")
    answer = drift.recover("compare")
    assert (answer.code, answer.text) == (75, "") and "the job hasn't written all of" in answer.complaint, answer
    drift.stop_slot()
    answer = drift.recover("compare")
    assert answer.code == 75 and "no logical replication slot" in answer.complaint, answer


def test_a_last_batch_without_rows_counts_as_written_also_in_a_shared_job(drift):
    drift.create("t", PLAIN, THREE)
    drift.set(on__bad__record="set-aside", error__topic=f"{drift.name}-error", output__create__topics="true",
              input__topics=f"{drift.name}.public.t", delivery__mode="transactional")
    for is_shared in "false", "true":
        drift.set(group__share=is_shared)
        drift.send("t")
        drift.run_job()
        drift.produce("t", [({"id": 1}, "no JSON")])
        drift.run_job()
        drift.copy.run("DELETE FROM t WHERE id = 2")
        assert drift.ask("repair", "--yes", code=0)["t"]["inserted"] == 1


def test_a_standby_is_compared_when_it_has_caught_up_and_never_repaired_from(drift, logical_postgres):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.stop_slot()       # the new server expects to be the only reader of the log
    with Postgres(standby_of=logical_postgres) as standby:
        logical_postgres.admin.run("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
        drift.set(source__database=f"postgresql://owner@127.0.0.1:{standby.port}/{drift.source.name}")
        standby.admin.run("SELECT pg_wal_replay_pause()")
        standby.admin.await_rows("SELECT pg_get_wal_replay_pause_state()", [("paused",)])
        drift.source.run("INSERT INTO t VALUES (4, 'd')")
        drift.send("t", "id = 4", ts_ms=1)
        drift.run_job()
        drift.copy.run("DELETE FROM t WHERE id = 1")
        comparing = drift.start("compare", "--wait", 0, "--json")
        assert "waiting for the standby" in comparing.stderr.readline()
        standby.admin.run("SELECT pg_wal_replay_resume()")
        assert counts(json.loads(comparing.stdout.read())["tables"][0]) == (1, 0, 0)
        answer = drift.recover("repair", "--yes")
        assert answer.code == 77 and "is a standby" in answer.complaint, answer


def test_select_is_enough_and_a_pooler_may_stand_between(drift, logical_postgres):
    for table in "t", "hidden", "guarded":
        drift.create(table, PLAIN, THREE)
    drift.run_job()
    drift.copy.run(DAMAGE)
    with Pooler(logical_postgres) as pooler:
        drift.set(source__database=pooler.address(drift.source.name))
        assert counts(drift.ask("compare", code=2)["t"]) == (1, 1, 1)
    drift.source.run(f"CREATE ROLE {drift.name} LOGIN PASSWORD 'p'; GRANT SELECT ON t, guarded TO {drift.name}; "
                     "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY")
    drift.set(source__database=drift.source.address_for(drift.name), source__database__password="p")
    found = drift.ask("repair", "--delete", "--yes", code=77)
    assert "the source: PostgreSQL: permission denied for table hidden" in found["hidden"]["error"]
    assert "row-level security" in found["guarded"]["error"]
    assert drift.copy.texts()["public.guarded"] and sorted(drift.copy.rows("TABLE t")) == drift.source.rows("TABLE t")


def test_a_source_that_can_t_be_reached_is_named_without_its_password(drift):
    drift.set(source__database=f"postgresql://reader:hush@127.0.0.1:{free_ports(1)[0]}/shop")
    answer = drift.recover("compare")
    assert answer.code == 75 and re.search("source.database: PostgreSQL: .*refused", answer.complaint), answer
    drift.set(source__database=drift.source.address_for("reader:hush"))
    other = drift.recover("compare")
    assert other.code == 78 and "source.database or source.database.password" in other.complaint, other
    assert "hush" not in answer.complaint + other.complaint


def test_events_of_another_kind_of_source_are_refused(drift):
    drift.create("t", PLAIN, THREE, connector="mysql")
    drift.run_job()
    answer = drift.recover("compare")
    assert answer.code == 78 and "are from mysql" in answer.complaint, answer


def test_many_differences_are_looked_up_in_the_index(drift):
    """Otherwise the whole table is read for each 5,000 of them."""
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    for database, value in (drift.source, "false"), (drift.copy, "i % 20 = 0"):
        database.run(f"INSERT INTO t SELECT i, ({value})::text FROM generate_series(11, 100010) i; ANALYZE t")
    assert counts(drift.ask("compare", code=2)["t"]) == (0, 0, 5000)
    drift.copy.await_rows("SELECT idx_scan >= 5000 FROM pg_stat_user_tables WHERE relname = 't'", [(True,)])
