"""A table of PostgreSQL doesn't depend on where batches end.

The same random records go through a job with one record a batch, and through jobs with larger batches. Each job has a
database of its own. Tables, what triggers have seen, and the refused records must be the same in all.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again. ONCESINK_SOAK=1: 10 longer rounds.
"""

import json
import random
import re

import pytest

from changes import COMMON, TABLES, TIME_MS, Records, Table
from full import FULL, SOAK
from seed import new_seed
from service import Service

ROUNDS = 10 if SOAK else 1
RECORDS = 60 if SOAK else 30    # of each table
RULES = {"replace": {}, "merge": {"output.table.upsert": "merge"}, "version": {"output.table.version": "a"},
         "first": {"output.table.upsert": "ignore"}, "ignore": {"output.table.deletes": "ignore"},
         "mark": {"output.table.deletes": "mark", "output.table.deleted.column": "__deleted",
                  "output.create.columns": "true"}}


@pytest.fixture(params=range(ROUNDS))
def draw(request):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    return random.Random(seed + request.param)


def reason_of(reason, value):
    """For a truncate, which has no key, PostgreSQL names the referenced row that happens to come first in its pages."""
    is_truncate = re.search(r'"was":\{("\w+":null,?)+\}', value or "")
    return re.sub(r"\(Key .* is still referenced", "(Key … is still referenced", reason) if is_truncate else reason


class Comparison:
    def __init__(self, topics, postgres, folder, name, draw):
        self.topics, self.postgres, self.folder, self.name, self.draw = topics, postgres, folder, name, draw
        self.tables, self.records = {}, {}

    def feed(self, tables, add, partitions=1):
        """add(Records) draws the next record, or some."""
        self.tables = tables
        self.records = {name: Records(self.draw, f"{self.name}.{name}", table) for name, table in tables.items()}
        self.topics("create_topics", topics={each.topic: {"partitions": partitions, "configs": {"retention.ms": "-1"}}
                                             for each in self.records.values()})
        for records in self.records.values():
            while len(records.all) < RECORDS:
                add(records)
        self.topics("produce", records=[record for each in self.records.values() for record in each.all])

    def outcome(self, size, settings):
        """{table: its rows, "refused": …} after a job with batches of so many records."""
        job = f"{self.name}-{size}"
        database = self.postgres.create(job)
        database.run(COMMON + "".join(table.create(name) for name, table in self.tables.items()))
        service = Service(self.folder / job, {
            "job.name": job, "bootstrap.servers": self.topics.bootstrap, "output.database": database.address,
            "input.topics": ",".join(each.topic for each in self.records.values()), "on.bad.record": "set-aside",
            "error.topic": f"{self.name}.error{size}", "output.create.topics": "true", "batch.interval.ms": 0,
            "batch.max.records": size, **settings})
        try:
            assert service.run("--until-end") == 0, service.log_tail()
            refused = [(topic, offset, reason_of(reason, value), value) for topic, offset, reason, value in
                       service.rows("SELECT topic, offset, reason, value FROM set_aside_records")]
        finally:
            service.close()
        found = {table: sorted(map(json.dumps, rows)) for table, rows in database.texts().items()}
        del found["public.oncesink_job"]
        if "pipeline.sql" in settings:      # such a row isn't any one record's
            refused = [(reason, {**json.loads(value), "input": None}) for _, _, reason, value in refused]
        self.postgres.admin.run(f'DROP DATABASE "{job}"')
        return {**found, "refused": sorted(map(str, refused))}

    def assert_same(self, settings):
        """Returns the outcome."""
        expected = self.outcome(1, settings)
        count = len(self.tables)
        for size in [count * self.draw.randrange(2, RECORDS // 2), 0]:
            found = self.outcome(size, settings)
            differences = [f"{part}: only {where}: {row}" for part in expected
                           for where, one, other in [("one by one", expected, found), ("in batches", found, expected)]
                           for row in one[part] if one[part].count(row) > other[part].count(row)]
            if differences:
                pytest.fail("\n".join([f"batch.max.records = {size}", *differences]))
        return expected


@pytest.fixture
def comparison(topics, own_topics, postgres, tmp_path, name, draw):
    return Comparison(topics, postgres, tmp_path, name, draw)


@pytest.mark.parametrize("rule", RULES if FULL else ["replace", "merge", "mark"])
def test_tables_that_follow_topics_do_not_depend_on_batch_ends(comparison, rule):
    settings = RULES[rule]
    needs_key = rule in ("version", "first")
    refuses_soft = {"ignore", "mark"} & set(settings.values())
    comparison.feed({name: table for name, table in TABLES.items()
                     if (table.keys or not needs_key) and not (refuses_soft and "kafka_deleted" in table.columns)},
                    Records.add_change)
    outcome = comparison.assert_same({"output.table": "{table}", "output.table.key": "key", **settings})
    assert outcome["refused"] and outcome["public.log"]


def test_rows_from_sql_do_not_depend_on_batch_ends(comparison, draw, tmp_path):
    """Each statement has oncesink_deletes or not, and names the column b or not."""
    comparison.feed(TABLES, Records.add_plain)
    statements = []
    for name, table in TABLES.items():
        values = {**{column: f"key ->> '{column}'" for column in table.keys},
                  **{column: f"value ->> '{column}'" for column in draw.choice(["na", "nab", "nab"])}}
        if table.keys and draw.random() < 0.6:
            values["oncesink_deletes"] = "value IS NULL"
        statements.append(f"INSERT INTO db.{name} ({', '.join(values)}) SELECT {', '.join(values.values())} FROM batch "
                          f"WHERE topic = '{comparison.name}.{name}' AND (value IS NOT NULL OR "
                          f"{int('oncesink_deletes' in values)}) ORDER BY offset;\n")
    (tmp_path / "rows.sql").write_text("".join(statements))
    outcome = comparison.assert_same({"pipeline.sql": tmp_path / "rows.sql"})
    assert outcome["refused"] and outcome["public.log"]


def test_between_partitions_the_latest_timestamp_counts_wherever_batches_end(comparison, draw):
    """Without deletes, which leave no timestamp for a later batch."""
    columns = "a int, b text, kafka_partition int, kafka_timestamp bigint"
    tables = {"plain": Table(f"id int PRIMARY KEY, {columns}"),
              "checked": Table(f"id int PRIMARY KEY CHECK (id > 0), {columns}"),
              "deferring": Table(f"id int PRIMARY KEY DEFERRABLE, {columns}")}
    latest = {name: {} for name in tables}

    def add(records):
        key = records.key()
        latest[records.topic.split(".")[1]][str(key["id"])] = str(len(records.all))
        records.add(key, records.row(False), draw.randrange(3), TIME_MS + len(records.all))

    comparison.feed(tables, add, partitions=3)
    outcome = comparison.assert_same({"output.table": "{table}"})
    for name in tables:
        assert {row["id"]: row["n"] for row in map(json.loads, outcome[f"public.{name}"])} == latest[name]
