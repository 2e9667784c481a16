"""The .sql files of src/postgres and tools/recover/compare run in psql, by the command in their comment."""

import re
import shlex
import subprocess
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, cents int DEFAULT 0)"


def first_row(database, path):
    command = re.search(r"^-- +psql (.+)$", path.read_text(), re.M)
    assert command and command[1].endswith(f"-f {path.name}"), f"{path.name} doesn't tell how to run it"
    ran = subprocess.run([*database.psql(), *shlex.split(command[1])], cwd=path.parent, capture_output=True, text=True, timeout=60)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout.split("\n")[0].split("|")


def test_each_file_runs_in_psql(database):
    database.run(ORDERS)
    database.run("CREATE TABLE oncesink_source AS SELECT 'shop' AS job, 'orders' AS copy")
    database.run("CREATE TABLE oncesink_job (job text, offsets jsonb)")
    database.run("CREATE TABLE sales_4 (month text)")
    database.run("CREATE TABLE sales (month int) PARTITION BY LIST (month)")
    paths = [*TOP.glob("src/postgres/*.sql"), *TOP.glob("tools/recover/compare/*.sql")]
    assert paths
    for path in paths:
        assert any(first_row(database, path)), path.name


def test_the_cheap_queries_agree_with_the_definition(database):
    """Otherwise the job would read each definition again and again."""
    database.run(f"""{ORDERS}; ALTER TABLE orders ADD parent int REFERENCES orders;
        CREATE TABLE base (); ALTER TABLE orders INHERIT base""")
    *_, version, fingerprint = first_row(database, TOP / "src/postgres/table_definitions.sql")
    assert version and [version] == first_row(database, TOP / "src/postgres/table_versions.sql")
    assert fingerprint and [fingerprint] == first_row(database, TOP / "src/postgres/table_fingerprints.sql")
