"""`repair` makes a copy equal to its source, and refuses where that could do harm."""

import subprocess

import pytest
from comparing import await_true, counts, quoted

PLAIN = "id int PRIMARY KEY, v text"
THREE = "(1, 'a'), (2, 'b'), (3, 'c')"
DAMAGE = "DELETE FROM t WHERE id = 2; UPDATE t SET v = 'x' WHERE id = 3; INSERT INTO t VALUES (9, 'y')"


def rows(database, table="t"):
    return sorted(database.rows(f"TABLE {table}"), key=str)


def test_it_shows_its_plan_and_deletes_only_if_asked(drift):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.copy.run(DAMAGE)
    before = rows(drift.copy)
    shown = drift.recover("repair", "--delete")
    assert shown.code == 0 and "public.t: 1 to insert, 1 to delete, 1 to update\nthe job: " in shown.text, shown
    assert shown.text.endswith("nothing was changed; --yes does it\n"), shown
    assert rows(drift.copy) == before
    done = drift.recover("repair", "--yes")
    assert done.code == 2 and done.text.endswith("public.t: 1 inserted, 1 updated; 1 row kept, which only --delete deletes\n"), done
    assert rows(drift.copy) == [*rows(drift.source), (9, "y")]
    assert drift.ask("repair", "--yes", "--delete", code=0)["t"]["deleted"] == 1
    assert rows(drift.copy) == rows(drift.source)


def test_names_stay_names_and_values_stay_values(drift):
    table, key, column = 'Or"der.\'s; DROP %s @ \\', "k", 'a "b" \'c\' \\ %n @ ö'
    drift.create(table, f"{key} text, key int, {quoted(column)} text, PRIMARY KEY (key, {key})",
                 r"""('NULL', 1, 'NULL'), ('', 2, NULL), ('a''b\", {', 3, E'\n''; --\\')""", topic="select", key=("key", key))
    drift.run_job()
    drift.copy.run(f"""DELETE FROM "select" WHERE key > 1; UPDATE "select" SET {quoted(column)} = NULL; INSERT INTO "select" VALUES ('\\''', 4)""")
    found = drift.ask("repair", "--delete", "--yes", code=0)[table]
    assert (counts(found), found["differ_in"]) == ((2, 1, 1), [column])
    assert rows(drift.copy, '"select"') == rows(drift.source, quoted(table))


def test_it_brings_nothing_that_the_connector_keeps_back(drift):
    drift.create("t", f"{PLAIN}, iban text, pin text, mail text, extra text",
                 "(1, 'a', 'DE1', '11', 'a@', 'e'), (2, 'b', 'DE2', '22', 'b@', 'e')", masked=["iban"], excluded=["pin"])
    drift.source.run("CREATE TABLE other (v text)")
    drift.set(source__exclude__columns="public.other.v, Public.T.mail")
    drift.run_job()
    drift.copy.run("DELETE FROM t WHERE id = 2; UPDATE t SET v = 'x', mail = 'hashed'; ALTER TABLE t DROP extra")
    assert "would lack pin (in no event)" in drift.ask("repair", "--yes", code=77)["t"]["error"]
    drift.set(source__exclude__columns="public.t.pin, public.t.mail")
    found = drift.ask("repair", "--yes", code=0)["t"]
    assert found["columns_not_compared"] == "iban (masked), pin (excluded), mail (excluded), extra (not in the copy)"
    assert found["statements"] == 'ALTER TABLE t ADD "extra" text;\n'
    assert rows(drift.copy) == [(1, "a", "*1*", None, "hashed"), (2, "b", None, None, None)]


def test_it_deletes_and_revives_softly_and_leaves_the_job_s_columns_alone(drift):
    drift.create("t", f"{PLAIN}, up text GENERATED ALWAYS AS (upper(v)) STORED", f"{THREE}, (4, 'd')", in_copy=(
        "id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v text, up text GENERATED ALWAYS AS (upper(v)) STORED, "
        "kafka_deleted boolean, kafka_offset bigint"))
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id = 1")
    drift.copy.run("UPDATE t SET kafka_deleted = true, v = NULL WHERE id = 2; UPDATE t SET v = 'x' WHERE id = 3; DELETE FROM t WHERE id = 4")
    assert counts(drift.ask("repair", "--delete", "--yes", code=0)["t"]) == (2, 1, 1)
    assert rows(drift.copy) == [(1, "a", "A", True, 0), (2, "b", "B", False, 1), (3, "c", "C", False, 2), (4, "d", "D", False, 3)]
    drift.ask("compare", code=0)


def test_a_table_without_a_key_is_a_multiset_and_repaired_only_at_rest(drift):
    drift.create("t", "id int, v text", "(1, 'a'), (1, 'a'), (1, 'a'), (2, NULL), (3, 'c')", key=())
    drift.run_job()
    drift.copy.run("DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 'a'), (2, NULL), (2, NULL)")
    before = rows(drift.copy)
    repairing = drift.start_held("repair", "--delete", "--yes")
    drift.source.run("UPDATE t SET v = v WHERE id = 3")
    drift.run_job()
    assert "not compared: it has no key, and kept changing" in drift.finish(repairing).text
    assert rows(drift.copy) == before
    assert counts(drift.ask("repair", "--delete", "--yes", code=0)["t"]) == (2, 2, 0)
    assert rows(drift.copy) == rows(drift.source)


def test_a_refused_row_is_tried_again_and_reported_and_the_rest_goes_on(drift):
    drift.create("parent", PLAIN, THREE)
    drift.create("narrow", f"{PLAIN}, n numeric", "(1, 'a', 1), (2, 'b', 2), (3, 'c', 3)",
                 in_copy="id int PRIMARY KEY, v varchar(5) UNIQUE, n numeric(4,1)")
    drift.run_job()
    drift.create("child", "id int PRIMARY KEY, parent int REFERENCES parent", "(1, 1)")
    drift.run_job()
    drift.copy.run("DELETE FROM child; DELETE FROM parent")
    drift.source.run("UPDATE narrow SET v = 'z' WHERE id = 2; UPDATE narrow SET v = 'b' WHERE id = 1; UPDATE narrow SET n = 3.25 WHERE id = 3; "
                     "INSERT INTO narrow VALUES (4, 'secret and long', 4), (5, 'z', 5), (6, 'f', 6)")
    found = drift.ask("repair", "--yes", code=2)
    assert (found["child"]["inserted"], found["narrow"]["refused_rows"]) == (1, 3)
    assert rows(drift.copy, "narrow") == [(1, "b", 1), (2, "z", 2), (3, "c", 3), (6, "f", 6)]
    assert "secret" not in drift.recover("repair", "--yes").text


def test_a_row_that_changes_while_it_waits_for_the_lock_is_left_to_the_job(drift):
    """V6, the table's lock; V7, the check under the lock. A writer holds its lock beyond the first try."""
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.copy.run("UPDATE t SET v = 'x'")
    with subprocess.Popen(drift.copy.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writer:
        print("BEGIN; UPDATE t SET v = 'of the job' WHERE id = 1 RETURNING id;", file=writer.stdin, flush=True)
        writer.stdout.readline()
        repairing = drift.start("repair", "--wait", 0, "--yes")
        waiting = set()
        await_true(lambda: waiting.update(drift.copy.rows("SELECT pid FROM pg_locks WHERE NOT granted")) or len(waiting) > 1, repairing)
        assert len(rows(drift.copy)) == 3
        drift.source.run("UPDATE t SET v = 'newer' WHERE id = 2")
        writer.communicate("COMMIT;")
    answer = drift.finish(repairing)
    assert answer.code == 0 and "1 updated; 2 rows changed meanwhile" in answer.text, answer
    assert rows(drift.copy) == [(1, "of the job"), (2, "x"), (3, "c")]


@pytest.mark.parametrize("then", ["", f"CREATE TABLE t ({PLAIN})"], ids=["dropped", "replaced"])
def test_a_table_that_vanishes_meanwhile_is_left_as_it_is(drift, then):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.copy.run(DAMAGE)
    before = rows(drift.copy)
    repairing = drift.start_held("repair", "--delete", "--yes")
    drift.source.run(f"DROP TABLE t; {then}")
    drift.run_job()
    answer = drift.finish(repairing)
    assert answer.code == 75 and "public.t: the source: the table was dropped, rewritten or altered" in answer.complaint, answer
    assert rows(drift.copy) == before


def test_without_the_right_to_insert_nothing_of_the_piece_is_written(drift):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.copy.run(f"{DAMAGE}; CREATE ROLE {drift.name} LOGIN PASSWORD 'p'; GRANT SELECT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {drift.name}")
    before = rows(drift.copy)
    drift.set(output__database=drift.copy.address_for(f"{drift.name}:p"))
    assert "the copy: PostgreSQL: permission denied for table t" in drift.ask("repair", "--delete", "--yes", code=77)["t"]["error"]
    assert rows(drift.copy) == before


def test_it_refuses_each_table_that_it_could_harm(drift):
    refusals = {"unnoted": "oncesink_source doesn't say", "bare": "source.exclude.columns", "old": "an earlier release",
                "mixed": "several tables", "hashed": "its key is masked", "filtered": "row filter", "watched": "triggers",
                "parent": "cascade"}
    for table in "unnoted", "old", "mixed", "filtered", "watched", "parent":
        drift.create(table, PLAIN, THREE)
    drift.create("bare", PLAIN, THREE, has_schema=False)
    drift.create("hashed", "id text PRIMARY KEY, v text", THREE, masked=["id"])
    drift.send("old", topic="mixed")
    drift.send("mixed")
    drift.run_job()
    drift.source.run("CREATE PUBLICATION some_rows FOR TABLE filtered WHERE (id < 3)")
    drift.copy.run("".join(f"UPDATE {table} SET v = 'x';" for table in refusals) + """
        DELETE FROM oncesink_source WHERE copy = 'unnoted';
        UPDATE oncesink_source SET source = source || '{"old_forms": true}' WHERE copy = 'old';
        DELETE FROM filtered WHERE id = 3;
        CREATE TRIGGER any_one BEFORE UPDATE ON watched FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
        CREATE TABLE child (parent int REFERENCES parent ON DELETE CASCADE)""")
    before = drift.copy.texts()
    found = drift.ask("repair", "--delete", "--yes", code=77)
    for table, words in refusals.items():
        assert words in found[table]["refusal"], table
    assert (counts(found["filtered"]), found["filtered"]["filtered"]) == ((0, 0, 2), 1)
    assert drift.copy.texts() == before

    drift.set(source__exclude__columns="")
    assert {name for name, table in drift.ask("repair", "--yes", code=77).items() if table["updated"]} == {"bare", "parent"}
    drift.set(output__database=f"{drift.copy.address}?options=-csession_replication_role%3Dreplica")
    assert drift.ask("repair", "--yes", "--table", "watched", code=0)["watched"]["updated"] == 3

    drift.copy.run("UPDATE parent SET v = 'x'")
    drift.set(output__table__key="none")
    assert "a new row for each event" in drift.ask("repair", "--yes", code=77)["parent"]["refusal"]
    drift.set(output__table__key="key", output__table="parent")
    assert "several topics" in drift.ask("repair", "--yes", code=77)["parent"]["refusal"]
    assert drift.copy.rows("SELECT DISTINCT v FROM parent") == [("x",)]


def test_it_refuses_another_database_and_the_copy_as_the_source(drift, logical_postgres):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    other = logical_postgres.create(f"{drift.name}_other")
    other.run(f"CREATE TABLE t ({PLAIN})")
    for address, words in (other.address, "are from the database"), (drift.copy.address, "the copy itself"):
        drift.set(source__database=address)
        answer = drift.recover("repair", "--delete", "--yes")
        assert answer.code == 77 and words in answer.complaint, answer
    assert len(rows(drift.copy)) == 3


def test_watch_repairs_at_its_start_and_after_a_migration_and_outlasts_a_new_password(drift, tmp_path):
    drift.create("t", PLAIN, THREE)
    drift.create("keyless", "id int, v text", THREE, key=())
    drift.run_job()
    drift.copy.run("DELETE FROM t; DELETE FROM keyless")
    drift.source.run(f"CREATE ROLE {drift.name} LOGIN PASSWORD 'old'; GRANT SELECT ON t, keyless TO {drift.name}")
    (tmp_path / "password").write_text("old")
    drift.set(source__database=drift.source.address_for(drift.name), source__database__password=f"${{file:{tmp_path}/password}}")
    watching = drift.start("repair", "--wait", 0, "--watch", "--yes", "--json")
    assert '"inserted":3' in watching.stdout.readline()
    assert '"inserted":3' not in watching.stdout.readline()     # so no further run is due
    (tmp_path / "password").write_text("new")
    drift.source.run(f"ALTER TABLE t ALTER v TYPE text USING upper(v); ALTER ROLE {drift.name} PASSWORD 'new'; "
                     f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{drift.name}'")
    await_true(lambda: rows(drift.copy) == rows(drift.source), watching)
    assert rows(drift.copy, "keyless") == []
    watching.terminate()
    assert watching.wait(60) == 0


def test_watch_looks_again_at_rows_that_an_event_from_before_the_migration_has_changed(drift):
    drift.create("t", PLAIN, "(1, 'a')")
    drift.run_job()
    drift.source.run("UPDATE t SET v = 'b'")
    drift.send("t")
    drift.source.run("ALTER TABLE t ALTER v TYPE text USING upper(v)")
    watching = drift.start_held("repair", "--watch", "--yes", "--json", "--table", "t")
    drift.run_job()
    assert '"kept_changing":1' in watching.stdout.readline()
    await_true(lambda: rows(drift.copy) == [(1, "B")], watching)
