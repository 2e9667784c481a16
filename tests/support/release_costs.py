"""What one batch of change events costs PostgreSQL in the user's tables: the locks that it holds, the rows that it reads
and its index searches. These are counts, so they don't depend on the machine's speed.

`tests/releases/make_ledgers` writes a release's costs into its costs.json, and test_releases.py holds today's beside them.
"""

import pathlib
import uuid

from events import INT, TEXT, Table
from members import SHARED
from service import Service
from sql_case import encoded

WITH_COSTS = ["0.4", "0.5", "0.6", "0.7", "0.8", "0.9"]
OLD_ROWS, PARTITIONS, EVENTS = 20000, 40, 120

# The trigger fires at the end of each batch's transaction.
METER = """
CREATE SCHEMA meter;
CREATE TABLE meter.costs (locks bigint, rows_read bigint, index_searches bigint);
CREATE FUNCTION meter.count() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO meter.costs
    SELECT (SELECT count(*) FROM pg_locks JOIN pg_class c ON c.oid = relation
            WHERE pid = pg_backend_pid() AND relnamespace = 'shop'::regnamespace),
           sum(seq_tup_read + coalesce(idx_tup_fetch, 0)), coalesce(sum(idx_scan), 0)
    FROM pg_stat_xact_user_tables WHERE schemaname = 'shop';
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER meter AFTER UPDATE ON {} INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION meter.count();
"""


def partitioned(key, column, width):
    return f"CREATE TABLE t (id int, day int, v text, PRIMARY KEY ({key})) PARTITION BY RANGE ({column});" + "".join(
        f"CREATE TABLE t{n} PARTITION OF t FOR VALUES FROM ({n * width}) TO ({(n + 1) * width});" for n in range(PARTITIONS + 1))


PER_DAY = OLD_ROWS // PARTITIONS
PLAIN = "CREATE TABLE t (id int PRIMARY KEY, day int, v text)"
# NAME: (the copy's table, the operations of the batch's events, further settings). The source's key is `id`.
COST_CASES = {
    "inserts": (PLAIN, "c", {}),
    "changes": (PLAIN, "cud", {}),
    "member": (PLAIN, "cud", SHARED),
    "unique-index": ("CREATE TABLE t (id int PRIMARY KEY, day int, v text UNIQUE)", "cud", {}),
    "partitions-by-key": (partitioned("id", "id", PER_DAY), "cud", {}),
    "partitions-by-day": (partitioned("id, day", "day", 1), "c", {}),
}


def costs_of(case, folder, topics, postgres):
    create, operations, settings = COST_CASES[case]
    name, source = f"costs-{uuid.uuid4().hex[:8]}", Table(day=INT, v=TEXT)
    database = postgres.create(name)
    database.run(f"CREATE SCHEMA shop; SET search_path = shop; {create};"
                 f"INSERT INTO t SELECT n, n / {PER_DAY}, n FROM generate_series(0, {OLD_ROWS - 1}) n; VACUUM ANALYZE t")
    topics("create_topics", topics={topic: {"partitions": 1} for topic in (name, f"{name}_error")})
    service = Service(pathlib.Path(folder) / name, {
        "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": name, "output.table": "shop.t",
        "output.table.key": "key", "output.database": database.address, **settings})

    def copy(changes):
        events = [source.event(key, key // PER_DAY, f"new {key}", op=op) for op, key in changes]
        topics("produce", records=[{"topic": name, "partition": 0, "key": encoded(key), "value": encoded(value)}
                                   for key, value in events])
        assert service.run("--until-end") == 0, service.log_tail()

    copy([("c", OLD_ROWS)])     # the job creates its own tables
    database.run(METER.format("oncesink_offset" if "group.share" in settings else "oncesink_job"))
    ops = operations * (EVENTS // len(operations))
    copy([(op, OLD_ROWS + n if op == "c" else OLD_ROWS - n) for n, op in enumerate(ops, 1)])
    assert [tuple(row) for row in service.rows("SELECT records FROM batches WHERE records > 0")] == [(EVENTS,), (1,)]
    service.close()
    assert database.rows("SELECT count(*) AS rows, count(*) FILTER (WHERE v LIKE 'new%') FROM shop.t") == [
        (OLD_ROWS + 1 + ops.count("c") - ops.count("d"), 1 + EVENTS - ops.count("d"))]
    (costs,), = database.rows("SELECT to_json(c) FROM meter.costs c ORDER BY locks DESC, rows_read DESC LIMIT 1")
    assert costs["locks"] > 0
    return costs
