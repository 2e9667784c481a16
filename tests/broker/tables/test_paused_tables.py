"""A table's refusal pauses only its topics (C5)."""

from recover import follow
from sql_case import encoded


def feed(case, tables, values):
    case.topics("produce", records=[{"topic": f"{case.name}-{table}", "partition": 0, "value": encoded({"a": value})}
                                    for table in tables for value in values])


def values(database, table):
    return [a for a, in database.rows(f"SELECT a FROM {table} ORDER BY a")]


def await_pause(case, table):
    return case.service.await_log(f"input '{case.name}-{table}' stands still, and the others go on.*").group()


def test_a_bad_record_pauses_one_table_of_the_ledger(new_case):
    case = new_case({"bad": 1, "good": 1}, sql="CREATE TABLE bad (a INTEGER CHECK (a < 100)); CREATE TABLE good (a INTEGER);",
                    **{"output.table": "{1}", "output.table.match": ".*-([^-]*)", "output.create.topics": "true"})
    feed(case, ["bad", "good"], [1, 100, 2])
    case.until_end(77)
    case.service.start()
    await_pause(case, "bad")
    case.await_rows("SELECT a FROM good", [(1,), (100,), (2,)])
    case.service.stop()
    follow(case.service, "skip")
    case.until_end()
    assert case.rows("SELECT a FROM bad") == [(1,), (2,)]


def test_topics_of_one_table_stop_together(new_case, database):
    database.run("CREATE TABLE t (a int NOT NULL)")
    case = new_case({"one": 1, "two": 1}, **{"output.table": "t", "output.database": database.address})
    feed(case, ["one"], [None])
    feed(case, ["two"], [1])
    assert case.service.run() == 77 and "stands still" not in case.service.log()
    assert values(database, "t") == []
