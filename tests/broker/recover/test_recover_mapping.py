"""`compare` and `repair` follow the job's mapping."""

import pytest
from comparing import counts


@pytest.mark.parametrize("setting, fields", [("output.table.exclude", "UserData.pinCode"), ("output.table.include", "firstName, zip")])
def test_repair_writes_the_mapped_columns_and_no_excluded_field(drift, setting, fields):
    drift.source.run("""CREATE TABLE "UserData" ("userId" int PRIMARY KEY, "firstName" text, zip text, "pinCode" text);
                        INSERT INTO "UserData" SELECT i, 'a', 'z', 'secret' FROM generate_series(1, 3) i""")
    drift.copy.run("CREATE TABLE user_data (user_id int PRIMARY KEY, first_name text, code text, pin_code text)")
    drift.send("UserData", key=["userId"])
    drift.set(output__table__names="snake", output__table__rename="zip:code", **{setting: fields})
    drift.run_job()
    drift.ask("compare", "--strict", code=0)
    drift.copy.run("DELETE FROM user_data WHERE user_id = 2; UPDATE user_data SET code = 'x', pin_code = 'own' WHERE user_id = 3")
    assert counts(drift.ask("repair", "--yes", "--strict", code=0)["UserData"]) == (1, 0, 1)
    drift.set(**{setting: None})
    refused = drift.recover("repair", "--yes")
    assert refused.code == 78 and "another mapping" in str(refused), refused
    assert sorted(drift.copy.rows("TABLE user_data")) == [(1, "a", "z", None), (2, "a", "z", None), (3, "a", "z", "own")]


@pytest.mark.parametrize("setting, entry", [("exclude", "customer.iban"), ("exclude", "$.customer.iban"), ("hash", "$.customer.iban")])
def test_a_path_does_not_lead_into_a_column_without_nested_values(drift, setting, entry):
    drift.set(**{f"output.table.{setting}": entry}, output__table__hash__secret="pepper" if setting == "hash" else None)
    drift.create("invoice", "id int PRIMARY KEY, customer int", "(1, 7), (2, 8)")
    drift.create("keyed", "customer int PRIMARY KEY", "(7)", key=["customer"])
    drift.run_job()
    drift.copy.run("DELETE FROM invoice WHERE id = 2; UPDATE invoice SET customer = 0; DELETE FROM keyed")
    told = drift.recover("repair", "--yes", "--strict")
    assert told.code == 0 and "leaves out" not in told.text, told
    assert (sorted(drift.copy.rows("TABLE invoice")), drift.copy.rows("TABLE keyed")) == ([(1, 7), (2, 8)], [(7,)])


@pytest.mark.parametrize("kind", ["jsonb", "text"])
def test_repair_withholds_a_row_whose_column_is_partly_excluded(drift, kind):
    drift.set(output__table__exclude="customer.iban")
    drift.create("customer", "id int PRIMARY KEY, iban text", "(1, 'DE1')")
    drift.create("note", f"id int PRIMARY KEY, v text, customer {kind}", """(1, 'a', '{"iban": "DE1"}'), (2, 'a', '{"iban": "DE2"}')""",
                 in_copy="id int PRIMARY KEY, v text, customer text")
    drift.run_job()
    drift.ask("compare", "--strict", code=0)
    drift.copy.run("DELETE FROM note WHERE id = 2; UPDATE note SET v = 'x'")
    told = drift.recover("repair", "--yes")
    assert told.code == 77 and "would lack customer (partly excluded)" in str(told) and "SCHEMA.TABLE.FIELD" in str(told), told
    assert drift.copy.rows("SELECT id, v, customer FROM note") == [(1, "a", "{}")]

    drift.set(output__table__exclude="public.customer.iban")
    drift.run_job()
    drift.ask("repair", "--yes", "--strict", code=0)
    assert drift.copy.rows("SELECT customer FROM note ORDER BY id") == [('{"iban": "DE1"}',), ('{"iban": "DE2"}',)]
    assert drift.copy.rows("TABLE customer") == [(1, None)]


def test_a_partition_is_missed_in_a_root_whose_key_has_another_name(drift):
    drift.source.run("""CREATE TABLE s (id int, "dayNo" int, PRIMARY KEY (id, "dayNo")) PARTITION BY LIST ("dayNo");
                        CREATE TABLE s1 PARTITION OF s FOR VALUES IN (1); INSERT INTO s VALUES (1, 1)""")
    drift.copy.run("CREATE TABLE s (id int, day_no int, PRIMARY KEY (id, day_no)) PARTITION BY LIST (day_no); CREATE TABLE s1 (LIKE s INCLUDING ALL)")
    drift.send("s1", key=["id", "dayNo"])
    drift.set(output__table__names="snake")
    drift.run_job()
    drift.copy.run(drift.ask("compare", "--strict", code=2)["s1"]["partition_statements"])
    assert drift.copy.rows("TABLE s") == [(1, 1)]


def test_the_statement_for_a_missing_branch_has_the_copy_s_names(drift):
    drift.source.run("""CREATE TABLE s (id int, "day""No" text, text int) PARTITION BY LIST (id);
                        CREATE TABLE b PARTITION OF s FOR VALUES IN (1)
                            PARTITION BY RANGE ("day""No" COLLATE "C", abs(text), ("day""No" || 'X'));
                        CREATE TABLE s1 PARTITION OF b DEFAULT; INSERT INTO s VALUES (1, 'a', 2)""")
    drift.copy.run('CREATE TABLE s (id int, "day""no" text, n int) PARTITION BY LIST (id); CREATE TABLE s1 (LIKE s, PRIMARY KEY (id))')
    drift.send("s1", key=["id"])
    drift.set(output__table__names="lower", output__table__rename="text:n, abs:other")
    drift.run_job()
    drift.copy.run(drift.ask("compare", "--strict", code=2)["s1"]["partition_statements"])
    assert drift.copy.rows("TABLE s") == [(1, "a", 2)]


def test_repair_writes_no_field_that_an_entry_misses_only_by_case(drift):
    drift.create("t", "id int PRIMARY KEY, pin text", "(1, 'secret'), (2, 'secret')")
    drift.run_job()
    drift.set(output__table__exclude="PIN")
    drift.run_job()
    drift.copy.run("UPDATE t SET pin = NULL; DELETE FROM t WHERE id = 2")
    refused = drift.recover("repair", "--yes")
    assert drift.copy.rows("TABLE t") == [(1, None)]
    assert refused.code == 77 and "Spell the entry" in str(refused), refused


def test_repair_keeps_the_rows_that_a_renamed_field_marks_as_deleted(drift):
    drift.set(output__table__rename="__deleted:gone")
    drift.create("t", "id int PRIMARY KEY", "(1), (2), (3)", in_copy="id int PRIMARY KEY, gone text DEFAULT 'false'")
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id < 3")
    drift.copy.run("UPDATE t SET gone = 'true' WHERE id = 1")
    drift.ask("repair", "--delete", "--yes", code=0)
    assert sorted(drift.copy.rows("TABLE t")) == [(1, "true"), (2, "true"), (3, "false")]


def test_compare_names_what_the_mapping_leaves_out(drift):
    drift.create("users", "id int PRIMARY KEY, name text, pin text", "(1, 'a', '1')")
    drift.create("orders", "id int PRIMARY KEY, cents int", "(1, 100)")
    drift.set(output__table__include="users.name, orders.id")
    drift.run_job()
    lines = drift.recover("compare").text.splitlines()
    assert "public.users: output.table.include leaves out pin" in lines
    assert "public.orders: output.table.include leaves out cents, so only the key is compared" in lines


def test_repair_finds_the_table_of_a_router(drift):
    drift.source.run("CREATE TABLE old_t (id int PRIMARY KEY); INSERT INTO old_t VALUES (1), (2)")
    drift.copy.run("CREATE TABLE t (id int PRIMARY KEY)")
    drift.send("old_t", key=["id"])
    drift.set(output__table="{1}", output__table__match=r".*\.old_(.*)")
    drift.run_job()
    drift.copy.run("DELETE FROM t WHERE id = 2")
    assert counts(drift.ask("repair", "--yes", "--strict", code=0)["old_t"]) == (1, 0, 0)
