"""oncesink-routes(7) works as it stands. Only the servers' addresses and the secret's folder are other ones."""

import hmac
import json
import os
import re
import shlex
import subprocess

import pytest

from kafka import java
from manual import blocks
from service import BUILD

PAGE = "oncesink-routes.7"
TOOLS = {"kafka-topics.sh": "TopicCommand", "kafka-console-producer.sh": "ConsoleProducer"}
TABLES = "sqlite3 events.db \"SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'oncesink_*' ORDER BY 1\""


@pytest.fixture(scope="module")
def shop(postgres):
    return postgres.create("routes-guide")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    made = tmp_path_factory.mktemp("routes-guide")
    for name, program in TOOLS.items():
        (made / name).write_text(f'#!/bin/sh\nexec {shlex.join(java("128m", f"org.apache.kafka.tools.{program}"))} "$@"\n')
        (made / name).chmod(0o755)
    return made


@pytest.fixture(scope="module")
def follow(folder, topics, shop):
    """Types commands; returns their standard output and their log."""
    def run(commands, code=0):
        for theirs, ours in {"localhost:9092": topics.bootstrap, "/etc/oncesink": str(folder),
                             "postgresql://loader@localhost/shop": shop.address}.items():
            commands = commands.replace(theirs, ours)
        ran = subprocess.run(["bash", "-ec", commands], cwd=folder, capture_output=True, text=True, timeout=300,
                             env={**os.environ, "PATH": f"{BUILD}:{folder}:{os.environ['PATH']}"})
        assert ran.returncode == code, ran.stderr
        return ran.stdout, ran.stderr
    return run


@pytest.fixture(scope="module")
def loaded(follow):
    """What the first commands have printed. They also fill the topic."""
    return follow(*blocks(PAGE, "One line"))[0]


def test_one_line_gives_each_type_a_table(follow, loaded):
    assert loaded.splitlines()[-1] == "/cart"
    assert follow(TABLES)[0].split() == ["order_placed", "page_viewed", "refund_issued"]


def test_the_list_fills_its_tables_and_changes_as_the_guide_says(follow, loaded, shop, folder):
    secret, settings, commands = blocks(PAGE, "A list of types")
    tried, _ = follow(f"{secret}cat >shop.conf <<'END'\n{settings}END\n{commands}")
    assert json.loads(tried)["table"] == "db.events.refunds", tried
    assert sorted(table for table in shop.types() if table.startswith("events.")) == ["events.orders", "events.refunds"]
    hashed = hmac.new((folder / "hash.secret").read_bytes().strip(), b"ada@example.org", "sha256").hexdigest()
    assert follow(*blocks(PAGE, "Hashes"))[0].split()[-1] == hashed
    assert shop.rows('SELECT id, total::text, "user", kafka_raw FROM events.orders') == [(1, "19.90", {"email": hashed}, None)]
    assert shop.rows("SELECT id FROM events.refunds") == [(1,)]

    run = commands.splitlines()[-1]
    follow(secret, code=1)      # it never replaces a secret
    _, log = follow(f"{run} -X output.table.hash.secret=another", code=78)
    assert "so new records wouldn't match its rows" in log, log
    _, log = follow(f"sed -i s/:refunds/:returns/ shop.conf; {run}", code=78)
    shop.run(re.search(r"ALTER TABLE [^;\n]*", log)[0])
    follow(f"sed -i 's/:returns/&, page.viewed/' shop.conf; {run}")
    assert shop.rows("SELECT id FROM events.returns") == [(1,)] and "events.page_viewed" not in shop.types()


@pytest.mark.parametrize("where", ["ledger", "postgres"])
def test_a_table_that_a_value_has_named_can_be_dropped(new_case, database, name, where):
    create, = blocks("oncesink-postgres.7", "The table oncesink_route")
    in_postgres, in_ledger = blocks(PAGE, "Dropping a table")
    case = new_case({}, **{"output.table.rules": "append", "output.create.tables": "true", "output.table": "{route}",
                           "output.table.route": "$.type", "output.table.route.others": "create"})
    case.topics("create_topics", topics={f"{case.name}-in": {"partitions": 1}})
    case.service.settings["input.topics"] = f"{case.name}-in"
    if where == "postgres":
        role = f"loader_{name}"
        database.run(f"CREATE ROLE {role} LOGIN PASSWORD 'p'; GRANT CREATE ON SCHEMA public TO {role}; "
                     f"CREATE SCHEMA events AUTHORIZATION {role}; {create.replace('loader', role)}")
        case.service.settings |= {"output.database": database.address_for(f"{role}:p"), "output.table": "events.{route}"}
    case.feed((None, {"type": "page.viewed", "id": 1}))
    case.until_end()
    if where == "postgres":
        database.run(in_postgres.replace("'shop'", f"'{case.service.settings['job.name']}'"))
    else:
        in_ledger = "DROP TABLE page_viewed; " + in_ledger.replace("events.", "")
    subprocess.run(["sqlite3", "-bail", case.service.ledger], input=in_ledger, text=True, check=True, timeout=60)
    case.feed((None, {"type": "other", "id": 2}))
    case.until_end()
    case.feed((None, {"type": "page.viewed", "id": 3}))
    case.until_end()
    rows = database.rows("SELECT id FROM events.page_viewed") if where == "postgres" else case.service.rows("SELECT id FROM page_viewed")
    assert [row[0] for row in rows] == [3]
