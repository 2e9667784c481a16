"""`repair` writes only what an event would, and `compare` knows the types that the job creates."""

import base64

import pytest
from comparing import counts
from debezium import LOGICAL, MARK
from full import FULL
from postgres import Postgres
from recover import recover

PLAIN = "id int PRIMARY KEY, v text"


def rows(database, table="t"):
    return sorted(database.rows(f"TABLE {table}"), key=str)


def test_a_column_that_it_cannot_write_forbids_inserts_but_no_updates(drift):
    drift.create("t", f"{PLAIN}, n text", "(1, 'a', '7'), (2, 'b', '8')", in_copy=f"{PLAIN}, n int")
    drift.run_job()
    drift.copy.run("DELETE FROM t WHERE id = 2; UPDATE t SET v = 'x'")
    assert "public.t: 1 to update; 1 row withheld" in drift.recover("repair").text
    assert "add public.t.n to source.exclude.columns" in drift.ask("repair", "--yes", code=77)["t"]["error"]
    assert rows(drift.copy) == [(1, "a", 7)]
    drift.set(source__exclude__columns="public.t.n")
    drift.ask("repair", "--yes", code=0)
    assert rows(drift.copy) == [(1, "a", 7), (2, "b", None)]


def test_a_column_outside_a_column_list_forbids_no_insert(drift):
    for table in "t", "listed", "whole", "twice":
        drift.create(table, PLAIN, "(1, 'a')", excluded=["v"])
    drift.run_job()
    drift.source.run("CREATE PUBLICATION p FOR TABLE t (id), listed (id, v), whole, twice; CREATE PUBLICATION other FOR TABLE twice (id)")
    drift.copy.run("TRUNCATE t, listed, whole, twice")
    found = drift.ask("repair", "--yes", code=77)
    assert rows(drift.copy) == [(1, None)]
    assert [found[table]["inserted"] for table in ("listed", "whole", "twice")] == [0, 0, 0]


def test_a_changed_row_without_a_key_is_neither_doubled_nor_stripped(drift):
    drift.create("t", "n int, v text", "(1, 'a')", key=())
    drift.create("masked", "n int, v text", "(1, 'a')", key=(), masked=["v"])
    drift.create("ranged", "n int, v tstzrange", "(1, '[2026-01-01,)')", key=(), in_copy="n int, v text")
    drift.run_job()
    drift.source.run("UPDATE t SET n = 2; UPDATE masked SET n = 2; UPDATE ranged SET n = 2")
    assert "--delete" in drift.ask("repair", "--yes", code=77)["t"]["refusal"]
    assert rows(drift.copy) == [(1, "a")]
    assert "the type tstzrange" in drift.ask("repair", "--delete", "--yes", code=77)["ranged"]["refusal"]
    assert (rows(drift.copy), rows(drift.copy, "masked")) == ([(2, "a")], [(1, "*1*")])
    drift.copy.run("ALTER TABLE ranged ALTER v TYPE tstzrange USING v::tstzrange")
    assert counts(drift.ask("repair", "--delete", "--yes", "--table", "ranged", code=0)["ranged"]) == (1, 1, 0)


def test_an_exclusion_that_matches_nothing_unmasks_nothing(drift):
    drift.create("bare", PLAIN, "(1, 'a')", masked=["v"], has_schema=False)
    drift.create("t", PLAIN, "(1, 'a')")
    drift.set(source__exclude__columns="public.bear.v, public.t.it's")
    drift.run_job()
    assert drift.copy.rows("SELECT copy FROM oncesink_source WHERE source ? 'shows_masks'") == [("t",)]
    drift.copy.run("DELETE FROM t")
    answer = drift.recover("repair", "--yes")
    assert answer.code == 77 and "public.bear.v, public.t.it's" in answer.complaint, answer
    assert (rows(drift.copy, "bare"), rows(drift.copy)) == ([(1, "*1*")], [])
    drift.set(source__exclude__columns=", Public.BARE.v ,")
    answer = drift.recover("repair", "--yes")
    assert answer.code == 0 and "source.exclude.columns" not in answer.complaint, answer


@pytest.mark.parametrize("setting, code, row", [("source.exclude.columns", 77, (1, "x", "***", None)),
                                                ("output.table.exclude", 0, (1, "a", "DE1", None))])
def test_an_exclusion_that_is_in_neither_database_refuses_or_warns(drift, setting, code, row):
    drift.create("t", f"{PLAIN}, iban text", "(1, 'a', 'DE1')", in_copy=f"{PLAIN}, iban text, dropped text")
    drift.source.run("CREATE TABLE no_topic (pin text)")
    drift.set(**{setting: "public.t.ibna"})
    drift.run_job()
    drift.copy.run("UPDATE t SET v = 'x', iban = '***'")
    answer = drift.recover("repair", "--yes")
    assert rows(drift.copy) == [row]
    assert answer.code == code and f"in {setting}, these match no column of a source table: public.t.ibna" in answer.complaint, answer
    drift.set(**{setting: "public.t.iban, public.t.dropped, public.no_topic.pin"})
    drift.run_job()
    drift.copy.run("UPDATE t SET v = 'x', iban = '***'")
    drift.ask("repair", "--yes", code=0)
    assert rows(drift.copy) == [(1, "a", "***", None)]


def test_a_json_that_is_no_jsonb_is_judged(drift):
    good = r"""(1, '{"a":"\\u0000 \\ud83d \uD83D\ude00"}'), (5, '["\"1e999999,",1e131071,1e-16383]')"""
    bad = r"""(2, '"\ud83d"'), (3, '"\\\ude00"'), (4, '"\u0000"'), (6, '1e999999'), (7, '["\\",1.5E-16383 ]')"""
    drift.create("own", "id int PRIMARY KEY, v json", "(0, NULL)")
    drift.create("t", "id int PRIMARY KEY, v json", "(0, NULL)", in_copy="id int PRIMARY KEY, v jsonb")
    drift.run_job()
    drift.source.run(f"INSERT INTO own VALUES {good}, {bad}; INSERT INTO t VALUES {good}, {bad}")
    drift.copy.run(f"INSERT INTO own VALUES {good}, {bad}; INSERT INTO t VALUES {good}")
    found = drift.ask("compare", code=2)
    assert (found["own"]["why"], counts(found["own"]), counts(found["t"])) == (None, (0, 0, 0), (5, 0, 0))


@pytest.mark.parametrize("encoding", ["UTF8", "LATIN1"])
def test_documents_and_the_widest_table_are_compared_in_each_encoding(drift, postgres, encoding):
    postgres.admin.run(f"CREATE DATABASE {drift.name}_other TEMPLATE template0 ENCODING {encoding}")
    drift.copy = type(drift.copy)(postgres, f"{drift.name}_other")
    drift.set(output__database=drift.copy.address)
    for database in drift.source, drift.copy:
        database.run("CREATE EXTENSION hstore")
    drift.create("t", "id int PRIMARY KEY, doc jsonb, pairs hstore, huge json", "(0)")
    drift.create("wide", "id int PRIMARY KEY" + "".join(f", c{i} int" for i in range(1500)), "(1), (2)")
    drift.run_job()
    for database in drift.source, drift.copy:
        database.run(r"""INSERT INTO t VALUES (1, '[{"größe": [1, 2], "preise": "\u0001"}]', 'größe=>1, preise=>2', '["ö", 1e999999]')""")
    drift.ask("compare", code=0)
    drift.copy.run("UPDATE t SET doc = jsonb_set(doc, '{0,größe}', '[2, 1]'); UPDATE wide SET c1499 = 1; DELETE FROM wide WHERE id = 2")
    found = drift.ask("repair", "--yes", code=0)
    assert (found["t"]["differ_in"], found["wide"]["differ_in"], found["wide"]["inserted"]) == (["doc"], ["c1499"], 1)


def test_rows_are_looked_up_by_the_index_of_the_source(drift):
    keys = {    # name: the type in the source, that in the copy, and the key of row i
        "digits": ("numeric(19)", "text", "i"),
        "hundreds": ("numeric(5,-2)", "numeric(5,-2)", "i * 100"),
        "address": ("inet", "text", "host('192.0.2.0'::inet + i)"),
        "span": ("int4range", "text", "int4range(0, i)"),
        "label": ("ext.ltree", "text", "'a_b.' || i"),
        "tree": ("ext.ltree", "ext.ltree", "'a.' || i"),
        "object": ("oid", "bigint", "i"),
        "doc": ("jsonb", "jsonb", "to_jsonb(i)"),
    }
    for side, database in enumerate((drift.source, drift.copy)):
        database.run("CREATE SCHEMA ext; CREATE EXTENSION ltree SCHEMA ext;" + "".join(
            f"CREATE TABLE {name} (id {key[side]} PRIMARY KEY, v int);"
            f"INSERT INTO {name} SELECT ({key[2]})::{key[side]}, (i = 7)::int * {side} FROM generate_series(1, 5000) i; ANALYZE {name};"
            for name, key in keys.items()))
    texts = [name for name, key in keys.items() if key[1] == "text"]
    drift.copy.run("".join(f"INSERT INTO {name} VALUES ('no key');" for name in texts))
    for name in keys:
        drift.send(name, "id = 1" if name == "digits" else "false")
    drift.run_job()
    found = drift.ask("compare", code=2)
    assert {name: counts(found[name]) for name in keys} == {name: (0, int(name in texts), 1) for name in keys}
    drift.source.await_rows("SELECT relname FROM pg_stat_user_tables WHERE idx_tup_fetch = 0", [])


def test_the_job_deletes_by_a_key_whose_type_is_outside_the_search_path(drift):
    for database in drift.source, drift.copy:
        database.run("CREATE SCHEMA ext; CREATE EXTENSION ltree SCHEMA ext")
    drift.create("t", "id ext.ltree PRIMARY KEY", "('a.b'), ('a.c')")
    drift.run_job()
    drift.produce("t", [({"id": "a.b"}, None)])
    drift.run_job()
    assert rows(drift.copy) == [("a.c",)]


CREATED = {     # the source's type: two values
    "hstore": ("a=>1,b=>NULL", ""),
    "tstzrange": ("[2026-01-01 10:00:00.5+02,infinity)", "empty"),
    "tstzrange[]": ('{"[2026-01-01,)"}', "{}"),
    "bit": ("1", "0"),
    "oid": ("4294967295", "0"),
    "money": ("1234.50", "-3"),
    "numeric": ("0.1234567890123456789012", "0.00"),
    "numeric(9,2)[]": ("{1.25,3}", "{}"),
    "numeric(5,-2)": ("1200", "0"),
    "box": ("(2.1,3),(0,1e-300)", "(0,0),(0,0)"),
    "lseg": ("(1,2),(3,4)", "(0,0),(-1,0)"),
    "path": ("[(1,2),(3,4)]", "((0,0),(1,1),(2,0))"),
    "polygon": ("((0,0),(1,0),(1,1))", "((5,5))"),
    "line": ("{1e-5,1e20,100.25}", "{1,2,0}"),
    "circle": ("<(0.1,-1e7),0>", "<(1,2),3>"),
    "price": ("(€,12.50)", "(,)"),
    "price[]": ('{"(EUR,1)"}', "{}"),
}
OF_EXTENSIONS = {
    "geometry": ("POINT(1 2)", "SRID=3857;LINESTRING Z (0 0 1, 1 1 2)"),
    "geography": ("POINT(10.75 59.91)", "SRID=4269;POINT(1 2)"),
    "vector": ("[1,0.1,-3]", "[1e-7]"),
    "halfvec": ("[1,0.1,-3]", "[0]"),
}


@pytest.mark.parametrize("decimals", ["double", "string"])
def test_the_types_that_the_job_creates_are_compared_and_repaired(monkeypatch, name, new_capture, new_copy, decimals):
    """Behind a real Debezium. The copy's database has none of the extensions. Only the full size has PostGIS and pgvector."""
    types = {**CREATED, **OF_EXTENSIONS} if FULL else CREATED
    if FULL:
        monkeypatch.setenv("ONCESINK_POSTGRES", "postgis")
    with Postgres(**LOGICAL) as server:
        source = server.create(f"{name}-source")
        source.run("CREATE EXTENSION postgis; CREATE EXTENSION vector;" * FULL +
                   "CREATE EXTENSION hstore; CREATE TYPE price AS (a text, b numeric);"
                   "CREATE TABLE t (id int PRIMARY KEY" + "".join(f', "{kind}" {kind}' for kind in types) + "); INSERT INTO t VALUES (2);"
                   + "".join(f"INSERT INTO t VALUES {(i, *(values[i] for values in types.values()))};" for i in range(2)))
        copy = new_copy(**{"input.topics.exclude": f"^.*{MARK}", "output.create.tables": "true", "source.database": source.address})
        new_capture(source, {"include.unknown.datatypes": "true", "table.exclude.list": "public.spatial_ref_sys",
                             "decimal.handling.mode": decimals}).catch_up()
        copy.until_end()

        def ask(*command):
            answer = recover(*command, copy.service.file, "--wait", 0, "--table", "t", "--json")
            table, = answer.json()["tables"]
            assert (answer.code, table["columns_not_compared"]) == (0, None), answer
            return table
        copy.target.run("""UPDATE t SET tstzrange = '["2026-01-01 13:45:00.5+05:45",infinity)' WHERE id = 0""")     # another zone of Debezium
        ask("compare")
        copy.target.run("DELETE FROM t WHERE id = 0; UPDATE t SET id = 0 WHERE id = 1")
        assert ask("repair", "--yes")["differ_in"] == list(types)
        ask("compare")


def test_a_decimal_that_would_become_bytes_is_refused(drift):
    """As Debezium sends a numeric(5,-2)."""
    schema = {"type": "struct", "fields": [
        {"field": "id", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2046"}}]}
    row = {"schema": schema, "payload": {"id": base64.b64encode((1200 * 10**2046).to_bytes(852)).decode()}}
    drift.source.run("CREATE TABLE t (id numeric(5,-2) PRIMARY KEY); INSERT INTO t VALUES (1200)")
    drift.set(output__create__tables="true")
    drift.produce("t", [(row, row)])
    assert drift.service.run("--until-end") == 77
    assert "a decimal whose scale is out of range" in drift.service.log()
    assert "--to-end --input" in drift.service.log()
