"""What a batch costs in PostgreSQL: round trips, row versions and rows read. These are counted, never timed."""

import contextlib
import json
import re
import socket
import struct
import subprocess
import threading
import time

import pytest

from postgres import OWNER
from shared_sql import POD
from sql_case import encoded

TO_TABLES = {"output.table": "{schema}.{table}", "output.create.topics": "true"}


@contextlib.contextmanager
def counting_proxy(port):
    """Gives its port, and a list with the round trips of each transaction. A round trip ends when the server is ready for a
    query, or for the lines of a COPY. A query outside a transaction counts as one."""
    transactions = []

    def requests(client, server):
        with contextlib.suppress(OSError):
            while data := client.recv(65536):
                server.sendall(data)
            server.shutdown(socket.SHUT_WR)

    def answers(client):
        trips = 0
        with client, socket.create_connection(("127.0.0.1", port)) as server, server.makefile("rb") as stream, \
                contextlib.suppress(OSError):
            threading.Thread(target=requests, args=(client, server), daemon=True).start()
            while head := stream.read(5):
                kind, size = struct.unpack("!cI", head)
                body = stream.read(size - 4)
                trips += kind in b"ZG"
                if (kind, body) == (b"Z", b"I"):
                    transactions.append(trips)
                    trips = 0
                client.sendall(head + body)

    def accept(listener):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=answers, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, args=(listener,), daemon=True).start()
        yield listener.getsockname()[1], transactions
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("is_shared", [False, True], ids=["alone", "shared"])
@pytest.mark.parametrize("count", [1, 60])
def test_a_batch_takes_four_round_trips_whatever_its_tables(new_case, database, postgres, count, is_shared):
    """Begin, lock, rows and commit. A fifth one reads the catalog, if the last reading is a second old by then.

    Every third table has no key. The others get a row twice, a row without a field, and a delete."""
    keyed = [("1", {"a": 1, "b": 1}), ("2", {"a": 1, "b": 1}), ("1", {"a": 2}), ("2", None)]
    tables = {f"t{n}": n % 3 != 2 for n in range(count)}
    database.run("".join(f"CREATE TABLE {table} (id int {'PRIMARY KEY' if has_key else ''}, a int, b int);"
                         for table, has_key in tables.items()))
    with counting_proxy(postgres.port) as (port, transactions):
        case = new_case({f"db.public.{table}": 1 for table in tables}, **TO_TABLES, **(POD if is_shared else {}), **{
            "output.database": f"postgresql://{OWNER}@127.0.0.1:{port}/{database.name}?sslmode=disable&gssencmode=disable"})
        case.topics("produce", records=[
            {"topic": f"{case.name}-db.public.{table}", "partition": 0, "key": encoded(key), "value": encoded(value)}
            for table, has_key in tables.items() for key, value in (keyed if has_key else [(None, {"id": 1, "a": 2, "b": 3})])])
        case.until_end()
    assert database.rows(" UNION ALL ".join(f"SELECT id, a FROM {table}" for table in tables)) == [(1, 2)] * count
    assert case.rows("SELECT count(*) FROM batches WHERE records > 0") == [(1,)]
    # A member's first transaction adds its partitions' rows.
    assert max(transactions[-4:] if is_shared else transactions) in (4, 5), transactions
    assert sum(transactions) < 50, transactions


@pytest.fixture
def new_table(new_case, database):
    def make(columns, **settings):
        database.run(f"CREATE TABLE t ({columns}) WITH (autovacuum_enabled = off)")
        return new_case({"in": 1}, **{"output.database": database.address, "output.create.topics": "true", "output.table": "t",
                                      **settings})
    return make


def statistics(database, column, inserted):
    """A session reports its counts when it ends."""
    database.await_rows("SELECT n_tup_ins FROM pg_stat_user_tables WHERE relname = 't'", [(inserted,)])
    return database.rows(f"SELECT {column} FROM pg_stat_user_tables WHERE relname = 't'")[0][0]


@pytest.mark.parametrize("upsert", ["replace", "merge"])
def test_a_hot_key_gets_few_versions_beside_a_second_unique_index(new_table, database, upsert):
    """The second row is refused, since the first one has its code at that moment."""
    case = new_table("id int PRIMARY KEY, code text UNIQUE, v int, more int", **{"output.table.upsert": upsert,
                                                                                 "on.bad.record": "set-aside"})
    case.feed(*(record for v in range(300) for record in (("1", {"code": "a", "v": v}), (str(10 + v), {"code": f"c{v}", "v": v}))))
    case.until_end()
    assert statistics(database, "n_tup_upd", inserted=301) == 1
    case.feed(("1", {"code": "a", "v": 1}), ("1", {"code": "b", "v": 2}), ("2", {"code": "b", "v": 3}), ("1", {"code": "a", "v": 4}))
    case.until_end()
    assert database.rows("SELECT id, code, v FROM t WHERE id < 10") == [(1, "a", 4)]
    assert case.rows('SELECT "offset" FROM set_aside_records') == [(602,)]


def test_a_plan_for_a_small_table_is_not_kept_while_the_table_grows(new_table, database):
    """Each row has a statement of its own. With one plan for all, they would read count * count rows."""
    count = 6000
    case = new_table("id int PRIMARY KEY, code text UNIQUE, v int", **{"output.table.upsert": "merge"})
    database.run("INSERT INTO t (id) SELECT generate_series(-60, -1); ANALYZE t")
    case.feed(*((str(n), {"v": n}) for n in range(count)))
    case.until_end()
    assert statistics(database, "seq_tup_read", inserted=count + 60) < count * count / 4


def test_a_merge_updates_the_row_that_another_transaction_inserts_at_the_same_moment(new_table, database):
    """The first key fails both rows together. The second one fails a row that is tried by itself."""
    case = new_table("id int PRIMARY KEY, shop text, cents int", **{"output.table.upsert": "merge", "on.bad.record": "set-aside"})
    case.feed(("1", {"cents": 5}), ("2", {"cents": 5}))
    with contextlib.ExitStack() as stack:
        others = [stack.enter_context(subprocess.Popen(database.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
                  for _ in range(2)]
        pids = []
        for key, other in enumerate(others, 1):
            print(f"BEGIN; INSERT INTO t VALUES ({key}, 'Oslo') RETURNING pg_backend_pid();", file=other.stdin, flush=True)
            pids.append(int(other.stdout.readline()))
        case.service.start()
        for pid, other in zip(pids, others):
            database.await_rows(f"SELECT count(*) FROM pg_stat_activity WHERE {pid} = ANY (pg_blocking_pids(pid))", [(1,)])
            other.communicate("COMMIT;")
    case.await_rows("SELECT sum(records) FROM batches WHERE state = 'settled'", [(2,)])
    case.service.stop()
    assert database.rows("SELECT * FROM t ORDER BY id") == [(1, "Oslo", 5), (2, "Oslo", 5)]


def test_the_cheap_question_to_the_catalog_notices_more_than_columns(new_table, database):
    """None of these changes touches a column. The job says so whenever it reads another definition."""
    case = new_table("id int PRIMARY KEY, a int")
    database.run("CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$")
    case.service.start()
    changes = ["", "CREATE UNIQUE INDEX ON t (a)",
               "CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()", "ALTER TABLE t DISABLE TRIGGER f",
               "ALTER TABLE t RENAME CONSTRAINT t_pkey TO renamed", "CREATE TABLE heir () INHERITS (t)",
               "ALTER TABLE t ENABLE ROW LEVEL SECURITY"]
    for number, change in enumerate(changes):
        database.run(change)
        time.sleep(1.1)     # a definition is trusted for a second
        case.feed((str(number), {"a": number}))
        case.await_rows("SELECT sum(records) FROM batches WHERE state = 'settled'", [(number + 1,)])
        assert case.service.log().count("the columns of the table t have changed") == number, change
    case.service.stop()


def test_a_small_table_needs_no_permission_that_a_copy_does_without(new_case, database):
    """Its rows go by INSERT, which names the type in a schema that the role may not use."""
    role = f"{database.name}_loader".replace("-", "_")
    database.run(f"CREATE SCHEMA types; CREATE TYPE types.mood AS ENUM ('fine'); CREATE ROLE {role} LOGIN PASSWORD 'p';"
                 "CREATE TABLE large (mood text); CREATE TABLE small (mood types.mood);"
                 f"GRANT CREATE ON SCHEMA public TO {role}; GRANT SELECT, INSERT ON large, small TO {role}")
    case = new_case({"db.public.large": 1, "db.public.small": 1}, **TO_TABLES, **{"output.database": database.address_for(f"{role}:p")})
    case.feed(*[(None, {"mood": "fine"})] * 30, topic="db.public.large")
    case.feed(*[(None, {"mood": "fine"})] * 3, topic="db.public.small")
    case.until_end()
    assert database.rows("SELECT (SELECT count(*) FROM large) AS large, count(*) FROM small") == [(30, 3)]


def inserts(numbers, v):
    return [(str(n), {"op": "c", "before": None, "after": {"id": n, "v": v}}) for n in numbers]


@pytest.fixture
def statements(database, postgres):
    """Gives what the server has logged since this fixture was made, with each statement for this database."""
    database.run(f'ALTER DATABASE "{database.name}" SET log_statement = mod')
    begin = postgres.log_path.stat().st_size
    return lambda: postgres.log_path.read_bytes()[begin:].decode()


@pytest.mark.parametrize(("count", "verb"), [(10, "INSERT INTO t "), (1000, "COPY t ")], ids=["insert", "copy"])
def test_debeziums_inserts_do_without_on_conflict_until_a_key_is_there(new_table, database, statements, count, verb):
    """Four batches: new keys, then twice with old ones among them, then new keys again."""
    case = new_table("id int PRIMARY KEY, v int", **{"batch.max.records": count, "output.table.key": "key"})
    for v, first in enumerate([0, count - 1, count, 2 * count]):
        case.feed(*inserts(range(first, first + count), v))
    case.until_end()
    assert database.rows("SELECT v, count(*) FROM t GROUP BY v ORDER BY v") == [(0, count - 1), (1, 1), (2, count), (3, count)]
    writes = [line for line in statements().splitlines() if "LOG:" in line and re.search(r"(INSERT INTO|COPY) t ", line)]
    assert [verb in line and "ON CONFLICT" not in line for line in writes] == [True, True] + [False] * (len(writes) - 2), writes
    assert statements().count("violates unique constraint") == 1


@pytest.mark.parametrize("count", [10, 1000], ids=["insert", "copy"])
def test_among_inserts_a_bad_row_is_refused_and_a_repeated_one_wins(new_table, database, count):
    case = new_table("id int PRIMARY KEY, v int CHECK (v >= 0)", **{"on.bad.record": "set-aside", "output.table.key": "key"})
    case.feed(*inserts([1], -1), *inserts(range(2, count), 1), *inserts([2, count], 2))
    case.until_end()
    assert database.rows("SELECT v, count(*), min(id) FROM t GROUP BY v ORDER BY v") == [(1, count - 3, 3), (2, 2, 2)]
    assert case.rows('SELECT "offset" FROM set_aside_records') == [(0,)]


def test_a_field_without_a_column_is_named_when_its_first_value_comes(new_table):
    """Records with the names of the first one take a shorter way."""
    case = new_table("a int")
    case.feed((None, {"a": 1, "x": None}), (None, {"a": 2, "x": 3}))
    case.until_end(77)
    assert "no column for these fields: x." in case.service.log()


SHOPS = "CREATE TABLE shops (name text PRIMARY KEY); INSERT INTO shops VALUES ('Oslo');"
TRIGGER = ("CREATE FUNCTION judge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('calls');"
           "IF NEW.cents < 0 THEN RAISE 'negative: %', NEW.cents; END IF; RETURN NEW; END $$; CREATE SEQUENCE calls;"
           "CREATE TRIGGER judge BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION judge()")
FAULTS = [({"cents": -1}, "t_cents_check"), ({"code": None}, '"code"'), ({"code": "long"}, "too long"),
          ({"shop": "Rome"}, "t_shop_fkey"), ({"cents": -1, "code": "long"}, "too long"), ({"cents": -1, "shop": "Rome"}, "t_cents_check")]


def write_counted(new_case, database, postgres, records):
    """Gives the reason of each refused record, in the order of the dead letters, and the round trips of the batch."""
    with counting_proxy(postgres.port) as (port, transactions):
        case = new_case({"in": 1}, **{
            "output.table": "t", "output.create.topics": "true", "on.bad.record": "set-aside",
            "output.database": f"postgresql://{OWNER}@127.0.0.1:{port}/{database.name}?sslmode=disable&gssencmode=disable"})
        case.feed(*((str(record["id"]), record) for record in records))
        case.until_end()
    reasons = dict(case.rows('SELECT "offset", reason FROM set_aside_records'))
    offsets = [int(json.loads(value)["input"].rpartition(":")[2]) for _, value in case.read("error")]
    assert offsets == sorted(reasons)
    return reasons, max(transactions)


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"], ids=["append", "upsert"])
def test_rows_that_break_the_same_constraints_cost_one_error(new_case, database, postgres, key):
    """The good rows only look bad: the spaces are cut off, the bytes are fewer letters, and a null passes."""
    database.run(SHOPS + f"CREATE TABLE t (id int {key}, cents int CHECK (cents >= 0), shop text REFERENCES shops, "
                         "code varchar(3) NOT NULL CHECK (length(code) < 4))")
    good = [{}, {"code": "abc   "}, {"code": "äöü"}, {"cents": None, "shop": None}]
    faults = {n: FAULTS[n // 10 % len(FAULTS)] for n in range(5, 3000, 10)}
    reasons, trips = write_counted(new_case, database, postgres, [
        {"id": n, "cents": n, "shop": "Oslo", "code": "a", **(faults[n][0] if n in faults else good[n % 4])} for n in range(3000)])
    assert sorted(reasons) == sorted(faults)
    assert [n for n, (_, words) in faults.items() if words not in reasons[n]] == []
    assert database.rows("SELECT id FROM t ORDER BY id") == [(n,) for n in range(3000) if n not in faults]
    assert trips < 50


@pytest.mark.parametrize(("tables", "bad", "other", "refuses_other"), [
    pytest.param("CREATE TABLE t (id int, cents int NOT NULL DEFAULT 1 CHECK (coalesce(cents, -1) >= 0), shop text)",
                 {"cents": -1}, {}, False, id="a default"),
    pytest.param("CREATE TABLE t (id int, cents numeric(5, 0) CHECK (cents >= 0), shop text)",
                 {"cents": -1}, {"cents": -0.1}, False, id="rounding"),
    pytest.param(SHOPS + "CREATE TABLE t (id int, cents int CHECK (cents >= 0), shop text REFERENCES shops);"
                 "ALTER TABLE t DISABLE TRIGGER ALL", {"cents": -1}, {"cents": 1, "shop": "Rome"}, False, id="a disabled foreign key"),
    pytest.param(SHOPS + "CREATE TABLE t (id int PRIMARY KEY, cents int, shop text);"
                 "INSERT INTO t SELECT n, 0, 'Rome' FROM generate_series(7, 199, 10) n; ALTER TABLE t ADD FOREIGN KEY (shop) REFERENCES shops NOT VALID",
                 {"cents": 1, "shop": "Rome"}, {"cents": 1, "shop": "Rome"}, False, id="an old row without its parent"),
    pytest.param("CREATE TABLE t (id int, cents int, shop text); CREATE FUNCTION is_there(int) RETURNS bool LANGUAGE sql AS "
                 "'SELECT $1 = 0 OR EXISTS (SELECT FROM t WHERE id = $1)'; ALTER TABLE t ADD CHECK (is_there(cents));"
                 "CREATE UNIQUE INDEX ON t (id, cents); ALTER TABLE t ADD PRIMARY KEY (id)",
                 {"cents": -1}, {"cents": 1}, False, id="a check that reads earlier rows"),
    pytest.param("CREATE TABLE t (id int, cents int CHECK (cents >= 0), shop text, day date)",
                 {"cents": -1}, {"cents": -1, "day": "never"}, True, id="an invalid value")])
def test_a_row_gets_the_error_of_another_one_only_if_it_would_have_that_error(new_case, database, postgres, tables, bad, other,
                                                                              refuses_other):
    """Each `other` row follows a `bad` one, and seems to break a constraint, too."""
    database.run(tables)
    reasons, _ = write_counted(new_case, database, postgres, [
        {"id": n, "shop": "Oslo", **{5: bad, 7: other}.get(n % 10, {"cents": 0})} for n in range(200)])
    assert sorted(reasons) == [n for n in range(200) if n % 10 == 5 or (n % 10 == 7 and refuses_other)]
    assert len(set(reasons.values())) == 1 + refuses_other
    assert database.rows("SELECT count(*) FROM t") == [(200 - len(reasons),)]


def test_the_error_of_a_default_goes_only_to_rows_that_take_it(new_case, database, postgres):
    database.run(SHOPS + "CREATE TABLE t (id int, shop text REFERENCES shops, who text NOT NULL DEFAULT current_setting('app.who', true))")
    reasons, _ = write_counted(new_case, database, postgres, [
        {"id": n, "shop": "Rome" if n % 10 == 3 else "Oslo", **({} if n == 3 else {"who": "me"})} for n in range(200)])
    assert [n for n in sorted(reasons) if "t_shop_fkey" in reasons[n]] == list(range(13, 200, 10))
    assert '"who"' in reasons[3]


def test_a_row_may_lack_its_parent_if_a_later_one_replaces_it_also_after_a_batch_with_refused_rows(new_case, database):
    database.run(SHOPS + "CREATE TABLE t (id int PRIMARY KEY, shop text REFERENCES shops)")
    case = new_case({"in": 1}, **{"output.table": "t", "output.table.key": "key", "output.database": database.address,
                                  "on.bad.record": "keep", "batch.max.records": 200})
    case.feed(*((str(n), {"shop": "Rome" if n in (5, 9) else "Oslo"}) for n in range(200)))
    case.feed(*((str(n), {"shop": shop}) for n in range(200, 300) for shop in ("Rome" if n % 10 == 0 else "Oslo", "Oslo")))
    case.until_end()
    assert case.rows('SELECT "offset" FROM set_aside_records ORDER BY 1') == [(5,), (9,)]
    assert database.rows("SELECT count(*) FROM t") == [(298,)]


def test_a_triggers_exception_costs_one_round_trip_and_few_rows_are_written_twice(new_case, database, postgres):
    database.run("CREATE TABLE t (id int, cents int, place serial);" + TRIGGER)
    bad = [n for n in range(3000) if n % 100 == 53 or n in (1000, 1001, 1002, 2999)]
    reasons, trips = write_counted(new_case, database, postgres, [{"id": n, "cents": -n if n in bad else n} for n in range(3000)])
    assert reasons == {n: f"PostgreSQL: negative: {-n}" for n in bad}
    assert database.rows("SELECT id FROM t ORDER BY place") == [(n,) for n in range(3000) if n not in bad]
    assert trips < len(bad) + 20
    assert database.rows("SELECT last_value FROM calls")[0][0] < 3000 * 1.5


def test_the_next_batch_looks_for_refused_rows_first_and_keeps_the_table_before(new_case, database, statements):
    """Three batches for two tables. Only the first batch's rows fail as a whole."""
    database.run("CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY, v int CHECK (v >= 0))")
    case = new_case({"db.public.a": 1, "db.public.b": 1}, **TO_TABLES, **{"output.database": database.address,
                                                                          "on.bad.record": "set-aside", "batch.max.records": 400})
    for table in "ab":
        case.feed(*((str(n), {"v": -1 if n % 10 == 5 else n}) for n in range(600)), topic=f"db.public.{table}")
    case.until_end()
    assert database.rows("SELECT (SELECT count(*) FROM a) AS a, count(*) FROM b") == [(600, 540)]
    assert case.rows("SELECT count(*) FROM set_aside_records") == [(60,)]
    assert statements().count("violates check constraint") == 1 + 3
