"""`compare --strict` ends with 0 only if each table is known to be equal."""

import subprocess

import prometheus_text
from comparing import await_true
from postgres import Postgres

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
    assert drift.ask("compare", code=2)["gone"]["verdict"] == "differs"
    drift.source.run("DROP TABLE gone")
    assert verdicts(drift, code=0) == {"t": "equal", "gone": "equal"}


def test_it_is_an_error_if_no_table_is_on_both_sides(drift):
    drift.set()
    answer = drift.recover("compare")
    assert answer.code == 77 and "nothing was compared" in answer.complaint, answer


def test_it_is_an_error_if_the_pattern_matches_no_topic(drift):
    drift.create("t", PLAIN, TWO)
    drift.run_job()
    drift.set(input__topics="^mistyped[.].*")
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


def test_tables_without_a_topic_are_unproven_if_its_name_can_t_be_inferred(drift):
    drift.create("t", PLAIN, TWO, topic="routed")
    drift.run_job()
    drift.source.run("CREATE TABLE a AS TABLE t; CREATE TABLE b AS TABLE t; CREATE TABLE empty (id int)")
    assert verdicts(drift, code=3) == {"t": "equal", "a": "unproven", "b": "unproven"}
    drift.set(input__topics__exclude="public.a, ^public.b")
    assert verdicts(drift, code=0) == {"t": "equal"}
    drift.set(input__topics=f"{drift.name}.public.routed", input__topics__exclude=None)
    assert verdicts(drift, code=0) == {"t": "equal"}


def test_the_metrics_of_watch_show_a_table_without_a_topic_until_it_goes(drift, tmp_path):
    metrics = tmp_path / "compare.prom"
    drift.create("a_b", PLAIN, TWO)
    drift.run_job()
    drift.source.run('CREATE TABLE "a b" AS TABLE a_b')     # its topic would have the same name
    watching = drift.start("repair", "--wait", 0, "--watch", "--metrics", metrics)
    await_true(metrics.exists, watching)
    samples = prometheus_text.parse(metrics.read_text())
    assert [prometheus_text.value(samples, "oncesink_compare_verdict", job_name=drift.name, table=table,
                                  topic=f"{drift.name}.public.a_b") for table in ("public.a_b", "public.a b")] == [0, 1]
    drift.source.run('DROP TABLE "a b"')
    await_true(lambda: "public.a b" not in metrics.read_text(), watching)


def test_a_standby_proves_nothing_until_it_replays_a_new_commit(drift, logical_postgres):
    drift.create("t", PLAIN, TWO)
    drift.run_job()
    drift.stop_slot()       # the new server expects to be the only reader of the log
    with Postgres(standby_of=logical_postgres) as standby:
        logical_postgres.admin.run("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
        drift.set(source__database=f"postgresql://owner@127.0.0.1:{standby.port}/{drift.source.name}")
        standby.admin.run("SELECT pg_wal_replay_pause()")
        standby.admin.await_rows("SELECT pg_get_wal_replay_pause_state()", [("paused",)])
        drift.source.run("INSERT INTO t VALUES (3, 'c')")
        assert verdicts(drift, code=3) == {"t": "unproven"}
        assert drift.ask("compare", code=0)["t"]["why"] is None
        comparing = drift.start("compare", "--strict", "--wait", 100)
        assert "a new commit" in comparing.stderr.readline()
        drift.source.run("DELETE FROM t WHERE id = 3")
        standby.admin.run("SELECT pg_wal_replay_resume()")
        assert drift.finish(comparing).code == 0
