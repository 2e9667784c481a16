"""A job that keeps a copy of a database in PostgreSQL, and the comparison of such a copy with its source.

Rows are compared as {"SCHEMA.TABLE": [{column: text or None}]}, which Database.texts() gives.
"""

import collections
import re
import time

from manual import blocks
from postgres import OWNER
from service import SLOWNESS, Service
from source_tables import literal

GUIDE = "oncesink-debezium.7"
EQUAL_S_MAX = 300 * SLOWNESS
ROWS_SHOWN_MAX = 4

# A value as the source's type shows it. PostgreSQL has no cast for the first two pairs of types.
AS_TYPE = """
CREATE OR REPLACE FUNCTION as_type(value anyelement, type text) RETURNS text STRICT LANGUAGE plpgsql AS $$
DECLARE
    shown text := value::text;
BEGIN
    IF type = 'hstore' AND pg_typeof(value)::text IN ('json', 'jsonb') THEN
        SELECT hstore(array_agg(pair.key), array_agg(pair.value)) INTO shown FROM jsonb_each_text(shown::jsonb) pair;
    ELSIF type = 'bit(1)' AND pg_typeof(value)::text = 'boolean' THEN
        shown := shown::boolean::int;
    END IF;
    EXECUTE format('SELECT %L::%s::text', shown, type) INTO shown;
    RETURN shown;
EXCEPTION WHEN data_exception OR syntax_error OR internal_error THEN
    RETURN format('the %s %s', pg_typeof(value), value);
END $$;
"""


def guide_settings(heading, page=GUIDE):
    """Those of the first block below that heading."""
    return dict(re.findall(r"^(\S+) += (\S+)$", blocks(page, heading)[0], re.M))


def guide_connector(name, source):
    """The settings of the guide's connector. It fills the topics NAME.…"""
    return {**guide_settings("1. The connector"), "name": name, "topic.prefix": name, "database.hostname": "127.0.0.1",
            "database.port": source.server.port, "database.user": OWNER, "database.dbname": source.name}


def whole_database(bootstrap, name, target):
    """The settings of the job that the guide begins with. It reads the topics NAME.public.…"""
    settings = guide_settings("2. The job")
    del settings["source.database"]     # guide_reader() has it
    prefix = guide_settings("1. The connector")["topic.prefix"]
    return {**settings, "job.name": name, "bootstrap.servers": bootstrap, "output.database": target.address,
            "input.topics": settings["input.topics"].replace(prefix, name)}


def guide_reader(name, source):
    """Creates the guide's role in the source, under a name of its own. Returns the guide's setting for it."""
    role = f"{name}_reader"
    source.run(blocks(GUIDE, "3. Compare")[0].replace("reader", role))
    return {"source.database": source.address_for(f"{role}:secret")}


def texts_as(database, types):
    """All its rows, with each value cast to the type that types[table][column] names, if there is one."""
    own = database.types()

    def show(table, column):
        kind = types.get(table, {}).get(column)
        if kind in (None, own.get(table, {}).get(column)):
            return f'"{column}"::text'
        return f'as_type("{column}", {literal(kind)})'
    database.run(AS_TYPE)
    return database.texts(show)


def differences(source, copy):
    """{table: how it differs}. A copy may have more tables and columns than its source: nothing is ever dropped."""
    found = {}
    for table, rows in source.items():
        if table not in copy:
            if rows:    # no record tells of an empty table
                found[table] = "is missing"
            continue
        columns = list(rows[0]) if rows else []
        wanted, got = (collections.Counter(tuple((column, row.get(column, "no such column")) for column in columns)
                                           for row in each) for each in (rows, copy[table]))
        if wanted != got:
            lacking, surplus = ([str(dict(row))[:200] for row in list(each.elements())[:ROWS_SHOWN_MAX]]
                                for each in (wanted - got, got - wanted))
            found[table] = "".join([*(f"\n    lacks {row}" for row in lacking), *(f"\n    has   {row}" for row in surplus)])
    return found


def await_equal(service, source, target):
    """For two databases of PostgreSQL, while the job runs and the source is at rest."""
    deadline = time.monotonic() + EQUAL_S_MAX
    rows, types = source.texts(), source.types()
    while found := differences(rows, texts_as(target, types)):
        assert service.running() and time.monotonic() < deadline, f"{found}\n{service.log_tail()}"
        time.sleep(0.5)


class Copy:
    """One job for all topics NAME.SCHEMA.TABLE. It sets bad records aside, so that each table has an answer."""

    def __init__(self, topics, folder, name, target, **settings):
        self.name, self.target = name, target
        topics("create_topics", topics={f"{name}-error": {"partitions": 1}})
        self.service = Service(folder / name, {
            **whole_database(topics.bootstrap, name, target), "input.topics": rf"^{name}\..*\..*",
            "output.create.tables": "false", "on.bad.record": "set-aside", "error.topic": f"{name}-error",
            "batch.interval.ms": 0, **settings})

    def until_end(self):
        assert self.service.run("--until-end", timeout_s=EQUAL_S_MAX) == 0, self.service.log_tail()

    def assert_equal(self, rows, lost, types=None):
        """Exactly the tables of `lost` differ from these rows, and no other table has a bad record."""
        found = differences(rows, texts_as(self.target, types or {}))
        refused = {topic.removeprefix(f"{self.name}."): reason
                   for topic, reason in self.service.rows("SELECT topic, reason FROM set_aside_records")}
        faults = [*(f"{table} {how}" for table, how in found.items() if table not in lost),
                  *(f"{table} has a bad record: {reason}" for table, reason in refused.items() if table not in lost),
                  *(f"{table} is equal, although {reason}" for table, reason in lost.items() if table not in found)]
        summary = f"{len(rows) - len(found)} of {len(rows)} tables are equal"
        assert not faults, "\n".join([summary, *faults])
        print(f"\n{summary}")
