"""compare and repair with a topic for each partition. test_debezium_partitions.py has a table's usual life."""

import pytest
from comparing import counts


def partition(number):
    return f"CREATE TABLE t{number} PARTITION OF t FOR VALUES FROM ({number}0) TO ({number + 1}0);"


@pytest.fixture
def parted(drift):
    """t3 has no rows, and so no topic."""
    for database in drift.source, drift.copy:
        database.run("CREATE TABLE t (id int PRIMARY KEY, v varchar(5), twice int GENERATED ALWAYS AS (2 * id) STORED) "
                     "PARTITION BY RANGE (id);" + "".join(map(partition, (1, 2, 3))))
    drift.source.run("INSERT INTO t VALUES (10, 'a'), (20, 'b')")
    return drift


def fill(drift, **how):
    drift.send("t1", **how)
    drift.send("t2")
    drift.run_job()


def test_partitions_without_a_topic_count_unless_they_are_excluded(parted):
    fill(parted)
    parted.copy.run(partition(4))
    assert set(parted.ask("compare", "--strict", "--table", "t", code=0)) == {"t1", "t2", "t3"}
    parted.source.run("INSERT INTO t VALUES (30, 'c')")
    parted.copy.run("INSERT INTO t VALUES (40, 'd')")
    tables = parted.ask("compare", code=2)
    assert counts(tables["t3"]) == (1, 0, 0) and tables["t4"]["verdict"] == "differs"
    assert "ALTER TABLE public.t DETACH PARTITION public.t4;" in parted.recover("compare").text
    parted.set(input__topics__exclude=rf"^{parted.name}\.public\.t[34]")
    assert set(parted.ask("compare", "--strict", code=0)) == {"t1", "t2"}
    parted.set(input__topics__exclude=None)
    assert parted.ask("repair", "--yes", "--table", "t3", code=77)["t3"]["inserted"] == 0
    parted.set(source__exclude__columns="")
    assert parted.ask("repair", "--yes", "--table", "t3", code=0)["t3"]["inserted"] == 1


def test_the_statements_attach_a_created_table_below_a_new_parent(parted):
    parted.set(output__create__tables="true")
    parted.source.run("""CREATE TABLE later PARTITION OF t DEFAULT PARTITION BY LIST (id);
                         CREATE TABLE "T5" PARTITION OF later FOR VALUES IN (50); ALTER TABLE t ADD "a b" int;
                         INSERT INTO t VALUES (50, 'e')""")
    parted.send("T5")
    fill(parted)
    parted.copy.run(parted.ask("compare", code=2)["T5"]["partition_statements"])
    parted.ask("compare", "--strict", code=0)
    assert parted.copy.rows("TABLE t ORDER BY id") == parted.source.rows("TABLE t ORDER BY id")
    parted.source.run("ALTER TABLE t DETACH PARTITION later")
    parted.copy.run(parted.ask("compare", code=2)["T5"]["partition_statements"])
    parted.ask("compare", "--strict", code=0)


@pytest.mark.parametrize("setting, entry", [("source.exclude.columns", "public.t.v"), ("output.table.exclude", "t.v")])
def test_an_excluded_column_of_the_root_is_excluded_in_its_partitions(parted, setting, entry):
    parted.set(**{setting: entry})
    fill(parted)
    parted.copy.run("UPDATE t SET v = '***'")
    parted.ask("repair", "--yes", "--strict", code=0)
    assert parted.copy.rows("SELECT DISTINCT v FROM t") == [("***",)]


def test_what_one_partition_hides_is_not_repaired_from_the_events_of_another(parted):
    fill(parted, excluded=["v"])
    for database in parted.source, parted.copy:
        database.run("ALTER TABLE t ALTER v SET DEFAULT '', ADD iban text, ADD more text")
    parted.source.run("UPDATE t SET iban = 'secret', more = 'm'")
    parted.send("t2", masked=["iban"])
    parted.run_job()
    for excluded in None, "public.t1.moer":     # the connector may exclude `more` in t1 alone
        parted.set(source__exclude__columns=excluded)
        assert "source.exclude.columns" in parted.ask("repair", "--yes", code=77)["t1"]["refusal"]
        assert parted.copy.rows("SELECT more FROM t1") == [(None,)]
    parted.set(source__exclude__columns="")
    parted.ask("repair", "--yes", code=0)
    assert parted.copy.rows("SELECT v, iban, more FROM t1") == [(None, None, "m")]


def test_a_partition_without_a_topic_needs_no_grant(parted, name):
    fill(parted)
    parted.source.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; GRANT SELECT ON t1, t2 TO {name}")
    parted.set(source__database=parted.source.address_for(f"{name}:p"))
    assert parted.ask("compare", code=0)["t3"]["verdict"] == "unproven"


def test_a_root_is_unproven_while_a_partition_has_rows_but_no_topic_and_no_copy(parted):
    fill(parted)
    parted.source.run(partition(4))
    parted.ask("compare", "--strict", "--table", "t", code=0)
    parted.source.run("INSERT INTO t VALUES (40, 'd')")
    for options in ["--table", "t"], []:
        assert parted.ask("compare", "--strict", *options, code=3)["t4"]["verdict"] == "unproven"
