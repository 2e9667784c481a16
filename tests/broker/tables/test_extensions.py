"""Shapes, vectors and composite types arrive through a real Debezium, with the real PostGIS and pgvector."""

import pytest

from copies import differences, texts_as
from debezium import LOGICAL, MARK
from postgres import Postgres
from recover import recover

COMMON = """CREATE EXTENSION postgis; CREATE SCHEMA elsewhere; CREATE EXTENSION vector SCHEMA elsewhere;
            CREATE TYPE price AS (currency text, amount numeric);"""

# {table: (the type of its column, its values)}
OF_EXTENSIONS = {
    "geometries": ("geometry", ["POINT(1 2)", "SRID=3857;LINESTRING Z (0 0 1, 1 1 2)", "POLYGON EMPTY"]),
    "places": ("geography", ["POINT(10.75 59.91)", "SRID=4269;POINT(1 2)"]),
    "geometry_arrays": ("geometry[]", ['{"SRID=3857;POINT(1 2)":"POINT(3 4)"}']),
    "vectors": ("elsewhere.vector", ["[1,0.1,-3]"]),
    "half_vectors": ("elsewhere.halfvec", ["[1,0.25,-3]"]),
    "sparse_vectors": ("elsewhere.sparsevec", ["{1:0.5,7:2}/9", "{}/9"]),
}
OTHERS = {
    "boxes": ("box", ["(2.1,3),(0,1e-300)"]),
    "segments": ("lseg", ["[(0,0),(1,1)]"]),
    "paths": ("path", ["[(0,0),(1,1)]", "((0,0),(1,1),(2,0))", "[(0,0),(1,1),(0,0)]"]),
    "polygons": ("polygon", ["((0,0),(1,0),(1,1))", "((5,5))"]),
    "circles": ("circle", ["<(1,1.5),2>"]),
    "lines": ("line", ["{1,2,3}"]),
    "prices": ("price", ["(€,12.50)"]),
    "price_arrays": ("price[]", ['{"(EUR,1)"}']),
    "multiranges": ("int4multirange", ["{[1,3),[5,9)}"]),
}


@pytest.fixture
def postgres(monkeypatch):
    """In place of the run's server. It has both source and copy."""
    monkeypatch.setenv("ONCESINK_POSTGRES", "postgis")
    with Postgres(**LOGICAL) as running:
        yield running


@pytest.mark.parametrize("creates", [False, True], ids=["own", "created"])
def test_shapes_vectors_and_composites_arrive(postgres, name, new_capture, new_copy, creates):
    tables = OF_EXTENSIONS if creates else {**OF_EXTENSIONS, **OTHERS}
    ddl = "".join(f"CREATE TABLE {table} (id int PRIMARY KEY, v {kind});" for table, (kind, _) in tables.items())

    def insert(first):
        source.run("".join(f"INSERT INTO {table} VALUES ({n}, '{value}');"
                           for table, (_, values) in tables.items() for n, value in enumerate(values, first)))
    source = postgres.create(f"{name}-source")
    source.run(COMMON + ddl)
    copy = new_copy(**{"input.topics.exclude": f"^.*{MARK}", "output.create.tables": "true", "on.bad.record": "stop"})
    copy.target.run(COMMON + ("" if creates else ddl))
    insert(0)
    capture = new_capture(source, {"include.unknown.datatypes": "true", "table.exclude.list": "public.spatial_ref_sys"})
    capture.catch_up()
    insert(10)
    capture.catch_up()
    copy.until_end()
    rows, types = source.texts(), copy.target.types()
    assert {table: types[f"public.{table}"]["v"] for table in tables} == {table: kind for table, (kind, _) in tables.items()}
    assert not differences({f"public.{table}": rows[f"public.{table}"] for table in tables}, texts_as(copy.target, {}))


def test_created_vectors_are_compared_although_they_have_no_dimensions(postgres, name, new_capture, new_copy):
    source = postgres.create(f"{name}-source")
    source.run(COMMON + """CREATE TABLE t (id int PRIMARY KEY, v elsewhere.vector(2), h elsewhere.halfvec(2), s elsewhere.sparsevec(9));
                           INSERT INTO t VALUES (1, '[1,0.1]', '[1,0.1]', '{7:0.1}/9')""")
    copy = new_copy(**{"input.topics": f"{name}.public.t", "output.create.tables": "true", "source.database": source.address})
    copy.target.run(COMMON)
    new_capture(source).catch_up()
    copy.until_end()
    answer = recover("compare", copy.service.file, "--strict")
    assert answer.code == 0, answer
    copy.target.run("UPDATE t SET v = '[1,0.2]'")
    assert recover("compare", copy.service.file, "--strict").code != 0
