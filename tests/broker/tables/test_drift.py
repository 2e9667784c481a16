"""The signs of drift, and the table oncesink_source, with hand-made change events."""

import re

import pytest

from events import INT, TEXT, Table, required
from job_status import LISTEN, get
from manual import blocks
from postgres import Pooler
from service import wait_until
from shared_sql import POD, lose_ledger

SOURCE = {"source.database": "postgresql://nobody@127.0.0.1:1/shop"}      # nothing listens there
OLD = Table(v=INT)
NEW = Table(v=TEXT, w=required(TEXT), iban={**TEXT, "parameters": {"masked": "true"}})
FIELDS = "SELECT f ->> 'name' a, f ->> 'type' b, f ? 'masked' c FROM oncesink_source, jsonb_array_elements(source -> 'fields') f"
NEW_FIELDS = [("id", "int32", False), ("v", "string", False), ("w", "string", False), ("iban", "string", True)]


@pytest.fixture
def new_job(new_case, database):
    def make(**settings):
        return new_case({"in": 2}, **{"output.table": "t", "output.table.key": "key", "output.database": database.address,
                                      "output.create.tables": "true", "output.create.columns": "true", **settings})
    return make


def run(job, *records, partition=0):
    """The signs in the log of one more start."""
    job.feed(*records, partition=partition)
    job.until_end()
    return re.findall(r"warning: t may differ from its source now. In the events of \S+ ([^.]*)\..*oncesink-recover compare",
                      job.service.log())


@pytest.mark.parametrize("shared", [{}, POD], ids=["alone", "shared"])
def test_a_migration_between_two_starts_is_told_once_whatever_comes_late(new_job, database, shared):
    job = new_job(**shared, **SOURCE, **{"http.listen": LISTEN})
    first, late = OLD.event(1, 1), OLD.event(2, 2)
    assert run(job, first) == []
    assert database.rows("SELECT topic, copy, source ->> 'db' a, source ->> 'table' b, source ->> 'key' c FROM oncesink_source") == [
        (f"{job.name}-in", "t", "shop", "t", '["id"]')]
    if shared:
        lose_ledger(job.service)
    migrated = NEW.event(3, "3", "w", "***")
    assert run(job, migrated) == ["new fields are required, or have a default: w", "fields have another type than before: v"]
    assert run(job, late, first, migrated, NEW.event(4, "4", "w", "***"), partition=1) == []
    assert database.rows(FIELDS) == NEW_FIELDS
    assert job.rows("SELECT count(*) FROM oncesink_event WHERE text GLOB 'drift: *'") == [(2,)]
    job.service.start()
    wait_until(lambda: re.search(r"^oncesink_drift_signs_total\{.*\} 2$", get(job.service, "/metrics")[1], re.M))


def test_oncesink_source_comes_with_the_setting_and_again_if_it_is_lost(new_job, database):
    job = new_job()
    run(job, NEW.event(1, "1", "w", "***"))
    assert database.rows("SELECT to_regclass('oncesink_source') IS NULL") == [(True,)]
    for _ in range(2):
        assert job.service.run("--until-end", "--set", "source.database=" + SOURCE["source.database"]) == 0
        assert database.rows(FIELDS) == NEW_FIELDS
        database.run("DROP TABLE oncesink_source")


def test_a_member_without_ledger_and_oncesink_source_warns_of_a_column_that_it_adds(new_job):
    job = new_job(**POD)
    run(job, OLD.event(1, 1))
    lose_ledger(job.service)
    assert run(job, NEW.event(3, "3", "w", "***")) == ["new fields are required, or have a default: w"]


def test_the_check_tries_the_permissions_for_oncesink_source(new_job, database, name):
    job = new_job(**SOURCE)
    run(job, OLD.event(1, 1))
    table, = blocks("oncesink-postgres.7", "The table oncesink_source")
    database.run(f"""CREATE ROLE "{name}" LOGIN PASSWORD 'p'; GRANT ALL ON t, oncesink_job TO "{name}"; DROP TABLE oncesink_source""")
    job.service.settings["output.database"] = database.address_for(f"{name}:p")
    assert job.service.run("--check=brokers") != 0 and "can't make its table oncesink_source" in job.service.log()
    database.run(table.replace("loader", f'"{name}"'))
    assert job.service.run("--check=brokers") == 0, job.service.log()
    assert database.rows("SELECT count(*) FROM oncesink_source") == [(0,)]
    job.until_end()
    database.run(f'REVOKE UPDATE ON oncesink_source FROM "{name}"')
    assert job.service.run("--check=brokers") != 0 and "permission denied for table oncesink_source" in job.service.log()


def test_oncesink_source_is_written_through_pgbouncer(new_job, database, postgres):
    with Pooler(postgres) as pooler:
        job = new_job(**SOURCE, **{"output.database": pooler.address(database.name)})
        assert len(run(job, OLD.event(1, 1), NEW.event(3, "3", "w", "***"))) == 2
    assert database.rows(FIELDS) == NEW_FIELDS
