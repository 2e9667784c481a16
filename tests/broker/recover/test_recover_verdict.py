"""`compare --strict` ends with 0 only if each table is known to be equal."""

import subprocess

import prometheus_text

PLAIN = "id int PRIMARY KEY, v text"
TWO = "(1, 'a'), (2, 'b')"


def verdicts(drift, *arguments, code):
    return {name: table["verdict"] for name, table in drift.ask("compare", "--strict", *arguments, code=code).items()}


def test_a_column_in_no_event_is_unproven_in_each_kind_of_answer(drift, tmp_path):
    drift.create("t", PLAIN, TWO)
    drift.create("masked", PLAIN, TWO, masked=["v"])
    drift.run_job()
    drift.source.run("ALTER TABLE t ADD n int DEFAULT 7")
    answer = drift.recover("compare", "--metrics", tmp_path / "compare.prom")
    assert answer.code == 0 and answer.text.endswith("unproven; not compared: n (in no event)\n1 table is unproven\n"), answer
    samples = prometheus_text.parse((tmp_path / "compare.prom").read_text())
    assert prometheus_text.value(samples, "oncesink_compare_verdict", job_name=drift.name, table="public.t",
                                 topic=f"{drift.name}.public.t") == 1
    assert verdicts(drift, code=3) == {"t": "unproven", "masked": "equal"}
    drift.set(source__exclude__columns="public.t.n")
    assert verdicts(drift, code=0) == {"t": "equal", "masked": "equal"}
    drift.copy.run("DELETE FROM t WHERE id = 1")
    assert drift.ask("repair", "--strict", code=2)["t"]["verdict"] == "differs"
    assert drift.ask("repair", "--strict", "--yes", code=0)["t"]["verdict"] == "equal"


def test_a_dropped_copy_differs_until_its_source_is_dropped(drift):
    drift.create("t", PLAIN, TWO)
    drift.create("gone", PLAIN, TWO)
    drift.run_job()
    drift.copy.run("DROP TABLE gone")
    assert drift.ask("compare", code=2)["gone"]["result"] == "differs"
    drift.source.run("DROP TABLE gone")
    assert verdicts(drift, code=0) == {"t": "equal", "gone": "equal"}


def test_it_is_an_error_if_no_table_is_on_both_sides(drift):
    drift.set()
    answer = drift.recover("compare")
    assert answer.code == 77 and "nothing was compared" in answer.complaint, answer


def test_a_table_with_rows_is_unproven_if_its_topic_would_be_an_input(drift):
    drift.create("t", PLAIN, TWO)
    drift.run_job()
    drift.source.run(f"""
        CREATE TABLE "not sënt" AS TABLE t; CREATE UNLOGGED TABLE cache AS TABLE t; CREATE TABLE unwanted AS TABLE t;
        CREATE TABLE empty (id int); CREATE TABLE emptied (id int);
        CREATE TABLE root (id int) PARTITION BY LIST (id); CREATE TABLE leaf PARTITION OF root DEFAULT; INSERT INTO root VALUES (1);
        CREATE ROLE {drift.name} LOGIN PASSWORD 'p'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO {drift.name};
        CREATE TABLE denied (id int)""")
    drift.copy.run("CREATE TABLE emptied AS TABLE t")
    drift.set(input__topics__exclude=f"{drift.name}.public.unwanted, {drift.name}.public.leaf",
              source__database=drift.source.address_for(f"{drift.name}:p"))
    found = drift.ask("compare", code=0)
    assert set(found) == {"t", "not sënt", "cache", "emptied", "root", "denied"}
    assert found["not sënt"]["topic"] == f"{drift.name}.public.not_s_nt"
    assert verdicts(drift, code=3) == {name: "equal" if name == "t" else "unproven" for name in found}
    drift.set(input__topics=f"{drift.name}.public.t", input__topics__exclude=None)
    assert verdicts(drift, code=0) == {"t": "equal"}


def test_rows_that_change_only_in_the_source_are_not_equal(drift):
    for table in "frozen", "queue", "busy":
        drift.create(table, PLAIN, TWO)
    drift.run_job()
    drift.source.run("UPDATE frozen SET v = 'c'; INSERT INTO queue VALUES (3, 'c'); UPDATE busy SET v = 'c'")
    drift.send("busy")
    comparing = drift.start_held("compare", "--json")
    drift.source.run("UPDATE frozen SET v = 'd'; UPDATE queue SET id = 4 WHERE id = 3; UPDATE busy SET v = 'd'")
    drift.run_job()
    found = {table["table"]: (table["kept_changing"], table["verdict"]) for table in drift.finish(comparing).json()["tables"]}
    assert [found[f"public.{table}"] for table in ("frozen", "queue", "busy")] == [(2, "unproven"), (1, "unproven"), (2, "equal")]


def test_a_table_that_is_rewritten_before_its_scan_ends_is_not_equal(drift):
    drift.create("t", PLAIN, TWO)
    drift.run_job()
    rewriting = subprocess.Popen([*drift.source.psql(), "-c", """DO $$ BEGIN LOCK t;
        FOR i IN 1..6000 LOOP EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE relation = 't'::regclass AND NOT granted);
        PERFORM pg_sleep(0.01); END LOOP; CLUSTER t USING t_pkey; END $$"""])
    with rewriting:
        drift.source.await_rows("SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass AND mode = 'AccessExclusiveLock'", [(1,)])
        assert "rewritten" in drift.ask("compare", code=75)["t"]["error"]


def test_only_the_row_filter_of_the_named_publication_counts(drift):
    drift.create("t", PLAIN, TWO)
    drift.run_job()
    drift.source.run("CREATE PUBLICATION all_rows FOR TABLE t; CREATE PUBLICATION some_rows FOR TABLE t WHERE (id < 2)")
    drift.copy.run("DELETE FROM t WHERE id = 2")
    for name in None, "some_rows", "all":
        drift.set(source__publication=name)
        assert verdicts(drift, code=3) == {"t": "unproven"}
        assert "source.publication" in drift.ask("repair", "--yes", code=77)["t"]["refusal"]
    drift.set(source__publication="all_rows")
    assert verdicts(drift, code=2) == {"t": "differs"}
    assert drift.ask("repair", "--yes", code=0)["t"]["inserted"] == 1
