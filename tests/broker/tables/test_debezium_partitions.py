"""A partitioned table behind a real Debezium, in both ways of the guide: a topic for each partition, or one for the root."""

import pytest
from copies import GUIDE, guide_connector, guide_reader, guide_settings
from manual import blocks
from recover import recover

HEADING = "Partitioned and inherited tables"
SALES = """
CREATE TABLE sales (id int, month int, n int NOT NULL CHECK (n > 0), note varchar(5), code varchar(3) NOT NULL DEFAULT 'a',
                    PRIMARY KEY (month, id)) PARTITION BY LIST (month);
""" + "".join(f"CREATE TABLE sales_{month} PARTITION OF sales FOR VALUES IN ({month});" for month in (1, 2, 3))
APRIL = "CREATE TABLE sales_4 PARTITION OF sales FOR VALUES IN (4);"
APRIL_ROWS = "INSERT INTO sales SELECT i, 4, i FROM generate_series(31, 40) i"

# One batch has all of it, from two partitions. sales_3 gets no event.
MIGRATION = """
ALTER TABLE sales ALTER n TYPE bigint, ALTER n DROP NOT NULL, ALTER note TYPE varchar(20), ADD more int DEFAULT 7;
UPDATE sales SET n = 5000000000, note = 'a longer one' WHERE id = 1;
UPDATE sales SET n = NULL WHERE id = 3;
UPDATE sales SET month = 1 WHERE id = 4;
"""
# The job gets to the new key in sales_1 while sales_2 still has events with the old one.
WIDER_KEY = """
UPDATE sales SET n = 99 WHERE id = 1; DELETE FROM sales WHERE id = 7; INSERT INTO sales VALUES (50, 2);
ALTER TABLE sales DROP CONSTRAINT sales_pkey, ADD PRIMARY KEY (month, id, code);
INSERT INTO sales (id, month, code) SELECT id, month, 'b' FROM sales WHERE id IN (1, 3);
"""
ROWS = "SELECT s::text FROM sales s ORDER BY 1"


@pytest.mark.parametrize("topic_for", ["partition", "root"])
def test_a_partitioned_table_is_followed_through_its_life(source, new_capture, database, whole_database_job, name, topic_for):
    job = whole_database_job
    without_root, publication, without_partitions = blocks(GUIDE, HEADING)
    setting, excluded = (without_partitions if topic_for == "root" else without_root).strip().split(" = ")
    source.run(f"{SALES} INSERT INTO sales SELECT i, 1 + i % 3, i FROM generate_series(1, 30) i")
    database.run(SALES)
    if topic_for == "root":
        source.run(publication)
    capture = new_capture(source, settings={**guide_connector(name, source), "slot.name": name})
    job.settings.update({**guide_reader(name, source), **guide_settings("Migrations"),
                         setting: excluded.replace("shop", name)})

    def change(sql, code=0):
        source.run(sql)
        capture.catch_up()
        assert job.run("--until-end") == code, job.log_tail()

    def ask(*words, codes):
        answer = recover(words[0], job.file, *words[1:], "--wait", 0, "--json")
        assert answer.code in codes, answer
        return answer.json()["tables"]

    def assert_equal():
        assert database.rows(ROWS) == source.rows(ROWS)
        ask("compare", "--strict", codes=[0])

    def follow_advice(word):
        before = database.texts()
        ask("repair", "--delete", "--yes", codes=[2, 77])
        assert database.texts() == before
        statements, = filter(None, (table["partition_statements"] for table in ask("compare", codes=[2])))
        assert word in statements
        database.run(statements)

    change(f"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO {name}_reader")
    assert_equal()

    job.settings["source.exclude.columns"] = ""
    change(MIGRATION)
    ask("repair", "--yes", codes=[0])
    assert_equal()

    if topic_for == "root":
        change(APRIL + APRIL_ROWS, code=77)
        assert 'no partition of relation "sales"' in job.log()
        database.run(APRIL)
        assert job.run("--until-end") == 0, job.log_tail()
    else:
        change(APRIL + APRIL_ROWS)
        follow_advice("ATTACH")
    assert_equal()

    change(WIDER_KEY)
    assert_equal()

    source.run("ALTER TABLE sales DETACH PARTITION sales_1")
    follow_advice("DETACH")
    assert_equal()

    source.run("DROP TABLE sales_2")
    if topic_for == "root":
        ask("repair", "--delete", "--yes", codes=[0])
    else:
        follow_advice("DETACH")
    database.run("DROP TABLE sales_2")
    change("UPDATE sales SET n = 1")
    assert_equal()
