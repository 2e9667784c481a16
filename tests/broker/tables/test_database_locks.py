"""Which locks a batch takes in PostgreSQL, and what others can do meanwhile."""

import contextlib
import subprocess

import pytest

WAITING = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"


@contextlib.contextmanager
def transaction(database, first, last="SELECT"):
    """Another session runs `first` before the block. After the block it runs `last`, and must be able to commit."""
    with subprocess.Popen(database.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as other:
        print(f"BEGIN; {first}; SELECT 'done';", file=other.stdin, flush=True)
        assert other.stdout.readline() == "done\n"
        yield
        said, _ = other.communicate(f"{last}; COMMIT;", timeout=120)
        assert other.returncode == 0, said


@pytest.fixture
def new_table(new_case, database):
    def make(statements, **settings):
        database.run(statements)
        return new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", **settings})
    return make


def test_a_migration_makes_an_index_and_adds_a_column_while_a_batch_waits(new_table, database):
    """The role has its permission by column, with which LOCK TABLE would fail. Of a deadlock, the migration would be the victim."""
    role = f"{database.name}_loader".replace("-", "_")
    case = new_table(f"""CREATE TABLE t (n int); CREATE ROLE {role} LOGIN PASSWORD 'p'; ALTER ROLE {role} SET deadlock_timeout = '1h';
                         GRANT CREATE ON SCHEMA public TO {role}; GRANT INSERT (n) ON t TO {role}""",
                     **{"output.database": database.address_for(f"{role}:p")})
    case.service.start()
    with transaction(database, "CREATE INDEX ON t (n)", "ALTER TABLE t ADD note text"):
        case.feed((None, {"n": 1}))
        database.await_rows(WAITING, [(1,)])
    database.await_rows("TABLE t", [(1, None)])
    case.service.stop()


def test_a_batch_does_not_wait_for_a_partition_that_it_does_not_write(new_table, database):
    case = new_table("""CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
                        CREATE TABLE idle PARTITION OF t DEFAULT; CREATE TABLE busy PARTITION OF t FOR VALUES IN (1)""")
    case.feed(("1", {"n": 1}))
    with transaction(database, "LOCK TABLE idle"):
        case.service.start()
        database.await_rows("TABLE busy", [(1, 1)])
    case.service.stop()
