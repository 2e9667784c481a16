"""PostgreSQL's troubles: each wait ends or tells what ends it, and only what can succeed is tried again."""

import contextlib
import re
import select
import socket
import subprocess
import threading

import pytest

from kafka import free_ports
from postgres import OWNER, Pooler, Postgres

SET_ASIDE = {"on.bad.record": "set-aside"}


@pytest.fixture
def new_table(new_case, database):
    """A job that fills the table t, after these statements; its input has records with these values of n."""
    def make(statements="CREATE TABLE t (n int)", values=(1,), at=database, **settings):
        at.run(statements)
        case = new_case({"in": 1}, **{"output.database": at.address, "output.create.topics": "true", "output.table": "t",
                                      **settings})
        case.feed(*((None, {"n": n}) for n in values))
        return case
    return make


def with_trigger(body):
    return f"""CREATE TABLE t (n int); CREATE SEQUENCE calls;
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN NEW; END $$;
        CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()"""


def address_of(database, *ports, user=OWNER):
    return f"postgresql://{user}@{','.join(f'127.0.0.1:{port}' for port in ports)}/{database.name}"


# ── what can be read isn't safe yet ──

def test_a_cancelled_wait_for_the_standby_is_no_commit(new_table):
    with Postgres() as server:
        shop = server.create("shop")
        case = new_table(at=shop)
        case.until_end()
        shop.run("ALTER DATABASE shop SET client_min_messages = error; "
                 "ALTER SYSTEM SET synchronous_standby_names = 'away'")
        server.stop()
        server.start()
        case.feed((None, {"n": 2}))
        case.service.start()
        server.await_commit_in_wait()
        (pid, _), = shop.rows("SELECT pid, pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
        shop.await_rows(f"SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND pid <> {pid}", [(1,)])
        assert case.service.in_doubt()
        shop.run("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
        case.await_rows("SELECT count(*) FROM in_doubt", [(0,)])
        case.service.stop()
        assert shop.rows("SELECT n FROM t ORDER BY n") == [(1,), (2,)]


def test_a_batch_waits_for_the_standby_although_the_server_commits_locally(new_table):
    with Postgres(synchronous_commit="local") as server:
        shop = server.create("shop")
        case = new_table(at=shop)
        shop.run("ALTER SYSTEM SET synchronous_standby_names = 'away'")
        server.stop()
        server.start()
        case.service.start("--until-end", ready=False)
        server.await_commit_in_wait()
        shop.run("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
        assert case.service.wait() == 0, case.service.log_tail()
        assert shop.rows("SELECT n FROM t") == [(1,)]


@pytest.mark.parametrize("statements", [
    "CREATE UNLOGGED TABLE t (n int)",
    "CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE UNLOGGED TABLE rest PARTITION OF t DEFAULT"], ids=["table", "partition"])
def test_an_unlogged_table_gets_no_row_until_it_is_logged(new_table, database, statements):
    case = new_table(statements)
    assert case.service.run("--check=brokers") != 0 and "SET LOGGED" in case.service.log()
    assert case.service.run("--until-end") == 78, case.service.log_tail()
    assert database.rows("SELECT n FROM t") == []
    database.run(re.search(r"Run: (.*?;)", case.service.log())[1])
    case.until_end()
    assert database.rows("SELECT n FROM t") == [(1,)]


def test_a_foreign_table_is_refused_but_an_archive_among_the_partitions_is_not(new_table, database):
    database.run("CREATE FOREIGN DATA WRAPPER nothing; CREATE SERVER far FOREIGN DATA WRAPPER nothing")
    case = new_table("CREATE FOREIGN TABLE t (n int) SERVER far")
    assert case.service.run("--until-end") == 78 and "t is a foreign table" in case.service.log(), case.service.log_tail()
    database.run("""ALTER TABLE t RENAME TO archive; CREATE TABLE t (n int) PARTITION BY LIST (n);
                    ALTER TABLE t ATTACH PARTITION archive FOR VALUES IN (0); CREATE TABLE one PARTITION OF t FOR VALUES IN (1)""")
    case.until_end()
    assert database.rows("SELECT n FROM one") == [(1,)] and "archive is a foreign table" in case.service.log()


# ── servers and log-ins ──

def test_silent_servers_are_passed_over(new_table, database, postgres):
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        ports = first.getsockname()[1], *free_ports(1), second.getsockname()[1], postgres.port
        new_table(**{"output.database": address_of(database, *ports) + "?connect_timeout=2"}).until_end()
    assert database.rows("SELECT n FROM t") == [(1,)]


def test_a_wrong_log_in_ends_the_job_with_the_words_that_decided(new_table, database, postgres):
    case = new_table()
    with Pooler(postgres) as pooler, Pooler(postgres, pool_mode="statement") as strict:
        for address, words in (
                (address_of(database, *free_ports(1), postgres.port, user="nobody:wrong"), "password authentication failed"),
                (pooler.address(database.name, "wrong"), "authentication failed"),
                (pooler.address(database.name) + "?options=-cjit%3Doff", "unsupported startup parameter"),
                (strict.address(database.name), "statement pooling mode")):
            case.service.settings["output.database"] = address
            case.until_end(78)
            assert words in case.service.log() and "Connection refused" not in case.service.log()


def test_the_password_is_read_again_after_a_refusal(new_table, database, name, tmp_path):
    secret = tmp_path / "password"
    secret.write_text("first")
    case = new_table(f"CREATE TABLE t (n int); CREATE ROLE {name} LOGIN SUPERUSER PASSWORD 'first'",
                     **{"output.database": database.address_for(name), "output.database.password": f"${{file:{secret}}}"})
    case.service.start()
    database.await_rows("SELECT n FROM t", [(1,)])
    secret.write_text("second")
    database.run(f"ALTER ROLE {name} PASSWORD 'second'; "
                 f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{name}'")
    case.feed((None, {"n": 2}))
    database.await_rows("SELECT n FROM t ORDER BY n", [(1,), (2,)])
    case.service.stop()


# ── a connection that a proxy keeps open ──

@contextlib.contextmanager
def forgetful_proxy(port, on_cut):
    """Gives its port. At the first COPY it calls on_cut and ends the client's side, but leaves the server's open."""
    forgotten = []

    def relay(client):
        server = socket.create_connection(("127.0.0.1", port))
        with client, contextlib.suppress(OSError):
            while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
                (server if source is client else client).sendall(data)
                if b"FROM STDIN" in data and not forgotten:
                    forgotten.append(server)
                    return on_cut()
        server.close()

    def accept(listener):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, args=(listener,), daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)
    server, = forgotten
    server.close()


@pytest.mark.parametrize("is_killed", [False, True])
def test_the_job_ends_its_own_old_transaction_and_no_other(new_table, database, postgres, is_killed):
    case = new_table(values=(0,))
    case.until_end()
    case.feed((None, {"n": 1}))
    with subprocess.Popen(database.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as other, \
            forgetful_proxy(postgres.port, lambda: is_killed and case.service.process.kill()) as port:
        print("BEGIN; INSERT INTO oncesink_job (job) VALUES ('other') RETURNING job;", file=other.stdin, flush=True)
        assert other.stdout.readline() == "other\n"
        case.service.settings["output.database"] = address_of(database, port)
        if is_killed:
            case.until_end(-9)
        case.until_end()
        other.communicate("COMMIT;")
    assert other.returncode == 0 and database.rows("SELECT n FROM t ORDER BY n") == [(0,), (1,)]


# ── errors of statements ──

def test_a_batch_may_take_longer_than_the_servers_time_limits(new_table, database):
    case = new_table(with_trigger("PERFORM pg_sleep(2.5)"))
    database.run(f"""SELECT format('ALTER DATABASE {database.name} SET %s = 2000', name) FROM pg_settings
                     WHERE name IN ('statement_timeout', 'transaction_timeout') \\gexec""")
    case.until_end()
    assert database.rows("SELECT n FROM t") == [(1,)]


def test_errors_that_may_pass_are_tried_again_but_not_for_ever(new_table, database):
    case = new_table(with_trigger("""
        IF nextval('calls') <= 4 OR NEW.n = 2 THEN
            RAISE USING ERRCODE = CASE WHEN currval('calls') <= 2 THEN '25P04' ELSE 'XX000' END;
        END IF"""), **SET_ASIDE)
    case.until_end()
    case.feed((None, {"n": 2}))
    case.until_end(77)
    assert database.rows("SELECT n FROM t") == [(1,)] and case.rows("SELECT * FROM set_aside_records") == []


def test_a_rows_own_fault_sets_it_aside_whatever_its_code(new_table, database, name):
    case = new_table(with_trigger("""
        IF NEW.n = 1 THEN RAISE USING ERRCODE = 'U0001'; END IF;
        IF NEW.n = 2 THEN RAISE insufficient_privilege; END IF;
        IF NEW.n = 3 THEN CASE WHEN false THEN NULL; END CASE; END IF;
        IF NEW.n = 4 THEN PERFORM to_tsquery('a & & b'); END IF;
        IF NEW.n = 7 THEN PERFORM FROM pg_authid; END IF""") + f""";
        CREATE ROLE {name} LOGIN PASSWORD 'p'; GRANT CREATE ON SCHEMA public TO {name}; GRANT INSERT ON t TO {name};
        ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY adds ON t WITH CHECK (n <> 5)""",
                     range(7), **SET_ASIDE, **{"output.database": database.address_for(f"{name}:p")})
    case.until_end()
    case.feed((None, {"n": 7}))     # a missing permission is no row's fault
    case.until_end(77)
    assert database.rows("SELECT n FROM t ORDER BY n") == [(0,), (6,)]
    assert sorted(case.rows("SELECT offset FROM set_aside_records")) == [(n,) for n in range(1, 6)]
