"""Tables equal their source: the records that a real Debezium has written go through one job into PostgreSQL.

The recordings are in tests/debezium, whose script `record` describes them. A table may differ only where Debezium
itself loses something. postgres_tables.py and mysql_tables.py list these tables, each with its reason.
"""

import functools
import json
import lzma
import pathlib
import re

import pytest

import mysql_tables
import postgres_tables
from debezium import FORMS, MYSQL_FORMS
from source_tables import script
from sql_case import encoded

RECORDINGS = pathlib.Path(__file__).resolve().parents[2] / "debezium"
MYSQLS = ["mysql", "mariadb"]
WITHOUT_SCHEMA = ["bare", "rewrite"]
CREATE = {"output.create.tables": "true"}


@functools.cache
def recording(source):
    return json.loads(lzma.decompress((RECORDINGS / f"{source}.json.xz").read_bytes()))


def settings_for(form):
    return {"output.table.types": "debezium"} if form in WITHOUT_SCHEMA else {}


@pytest.fixture
def replay(topics, name):
    """Writes parts of a recording to the topics NAME.SCHEMA.TABLE. The snapshot creates them."""
    def write(source, form, *parts):
        if "snapshot" in parts:
            topics("create_topics", topics={f"{name}.{table}": {"partitions": 1} for table in recording(source)["rows"]})
        topics("produce", records=[
            {"topic": f"{name}.{record['table']}", "partition": 0, "key": encoded(record["key"]),
             "value": encoded(record["value"]), "headers": [[key, encoded(value)] for key, value in record["headers"]]}
            for part in parts for record in recording(source)["forms"][form][part]])
    return write


def apply_log(copy, form):
    """A flattened delete is a tombstone. Without a key it finds no row, so the job stops until the table is a log."""
    if form == "flat":
        assert copy.service.run("--until-end") == 77 and "keyless_changes: a flattened update or delete" in copy.service.log()
        copy.target.run("ALTER TABLE keyless_changes ADD __op text")
    copy.until_end()


def copy_postgres(copy, replay, form, more_ddl=""):
    """Into the source's own DDL: first the snapshot, and then the log."""
    recorded = recording("postgres")
    copy.target.run(recorded["ddl"] + more_ddl)
    replay("postgres", form, "snapshot")
    copy.until_end()
    copy.target.run(recorded["follow"])
    replay("postgres", form, "log")
    apply_log(copy, form)
    copy.assert_equal(recorded["rows"], postgres_tables.lost(form))
    assert sorted(re.findall(r"warning: public\.(\S+) may differ from its source", copy.service.log_path.read_text())) == [
        "column_renamed", "column_renamed_both"]


def test_the_recordings_are_those_of_the_tables_here():
    assert recording("postgres")["ddl"] == postgres_tables.COMMON + script(postgres_tables.TABLES, "ddl")
    assert recording("postgres")["forms"].keys() == FORMS.keys()
    for source in MYSQLS:
        assert recording(source)["ddl"] == script(mysql_tables.TABLES, "ddl")
        assert recording(source)["forms"].keys() == MYSQL_FORMS.keys()


@pytest.mark.parametrize("form", FORMS)
def test_tables_with_the_ddl_of_postgres_equal_their_source(new_copy, replay, form):
    copy_postgres(new_copy(**settings_for(form)), replay, form)


def test_small_batches_give_the_same_tables(new_copy, replay):
    """A deferred constraint needs the source's whole transaction in one batch, so the copy goes without it."""
    copy = new_copy(**{"batch.max.records": 30})
    copy_postgres(copy, replay, "tuned", ";ALTER TABLE unique_swap_deferred DROP CONSTRAINT unique_swap_deferred_v_key")
    assert copy.service.one("SELECT count(*) FROM batches WHERE records > 0")[0] >= 10


@pytest.mark.parametrize("form", [form for form in FORMS if form not in WITHOUT_SCHEMA])
def test_created_tables_have_the_values_of_postgres(new_copy, replay, form):
    """Snapshot and log come in one batch, so a row's insert and its changes meet there."""
    copy, recorded = new_copy(**CREATE), recording("postgres")
    replay("postgres", form, "snapshot", "log")
    apply_log(copy, form)
    copy.target.run(postgres_tables.COMMON)     # the types for the casts
    copy.assert_equal(recorded["rows"], postgres_tables.lost(form, created=True), recorded["types"])


@pytest.mark.parametrize("form", MYSQL_FORMS)
@pytest.mark.parametrize("server", MYSQLS)
def test_tables_with_fitting_types_have_the_values_of_mysql(new_copy, replay, server, form):
    copy = new_copy(**settings_for(form))
    copy.target.run(mysql_tables.FITTING_DDL)
    replay(server, form, "snapshot", "log")
    copy.until_end()
    copy.assert_equal(mysql_tables.right_rows(recording(server)["rows"]), mysql_tables.lost(form))


@pytest.mark.parametrize("server", MYSQLS)
def test_created_tables_have_the_values_of_mysql(new_copy, replay, server):
    copy = new_copy(**CREATE)
    replay(server, "default", "snapshot", "log")
    copy.until_end()
    copy.assert_equal(mysql_tables.right_rows(recording(server)["rows"]), mysql_tables.lost("default"),
                      mysql_tables.FITTING_TYPES)
