"""`compare` and `repair` spare their servers, and keep within the servers' limits."""

import contextlib
import json
import re
import socket
import threading
from pathlib import Path

import pytest
from comparing import await_true, counts
from pods import manifest
from service import PRESET

PLAIN = "id int PRIMARY KEY, v text"
TIMEOUT = "DO $$ BEGIN RAISE query_canceled; END $$"


@contextlib.contextmanager
def behind_proxy(database, change):
    """Gives an address of the database. The server gets change(query) for each query, and nothing for None."""
    def pass_queries(client, server):
        with contextlib.suppress(OSError), client, server, client.makefile("rb") as stream:
            size = stream.read(4)
            server.sendall(size + stream.read(int.from_bytes(size) - 4))
            while kind := stream.read(1):
                body = stream.read(int.from_bytes(stream.read(4)) - 4)
                if kind == b"Q":
                    if (query := change(body[:-1].decode())) is None:
                        continue
                    body = query.encode() + b"\0"
                server.sendall(kind + (len(body) + 4).to_bytes(4) + body)
            server.shutdown(socket.SHUT_RDWR)

    def pass_answers(client, server):
        with contextlib.suppress(OSError):
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := server.recv(65536):
                client.sendall(data)

    def serve():
        with contextlib.suppress(OSError):
            while True:
                ends = listener.accept()[0], socket.create_connection(("127.0.0.1", database.server.port))
                for direction in pass_queries, pass_answers:
                    threading.Thread(target=direction, args=ends, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield database.address.replace(f":{database.server.port}/", f":{listener.getsockname()[1]}/") + "?sslmode=disable&gssencmode=disable"
        listener.shutdown(socket.SHUT_RDWR)


def fill(drift, count, columns=PLAIN, **how):
    """So many rows differ, and one is equal."""
    drift.create("t", columns, "(0, 'a')", **how)
    drift.run_job()
    drift.source.run(f"INSERT INTO t SELECT generate_series(1, {count}), 'a'")
    drift.copy.run(f"INSERT INTO t SELECT generate_series({count}, 1, -1), 'b'")


def keys_in(query):
    return query.count("E'{")


def test_the_source_commits_while_the_copy_stalls(drift):
    fill(drift, 12_000)
    asked = []
    with (behind_proxy(drift.copy, lambda query: None if "FETCH" in query else query) as copy,
          behind_proxy(drift.source, lambda query: asked.append(query) or query) as source):
        drift.set(output__database=copy, source__database=source)
        comparing = drift.start("compare", "--wait", 0)
        await_true(lambda: any("FETCH" in query for query in asked), comparing)
        await_true(lambda: asked[-1] == "COMMIT", comparing)
        drift.source.run("ALTER TABLE t ADD w int")


@pytest.mark.parametrize("side", ["source", "copy"])
@pytest.mark.parametrize("has_key", [True, False], ids=["key", "no key"])
def test_pieces_shrink_after_a_timeout_and_each_row_counts_once(drift, side, has_key):
    """The limit ends the sums of the whole table, each cursor after its first rows, and large lookups."""
    def limit(query):
        causes = {"sums": "GROUP BY 1; COMMIT" in query and not re.search("t.ctid [<>]", query),
                  "cursor": query.startswith("FETCH"), "lookup": keys_in(query) > 1000}
        met.update(cause for cause in causes if causes[cause])
        return TIMEOUT if any(causes.values()) else query

    met = set()
    fill(drift, 24_000, **({} if has_key else {"columns": "id int, v text", "key": ()}))
    with behind_proxy(getattr(drift, side), limit) as address:
        drift.set(**{"source__database" if side == "source" else "output__database": address})
        found = drift.ask("compare", code=2)["t"]
    assert (found["rows"], counts(found)) == (24_001, (0, 0, 24_000) if has_key else (24_000, 24_000, 0))
    assert met == {"sums", "cursor", "lookup"}


def test_pieces_grow_again_and_a_limit_that_none_keeps_is_an_error(drift):
    def limit(query):
        if statement not in query:
            return query
        asked.append(query)
        return TIMEOUT if len(asked) <= timeouts else query

    fill(drift, 20_000)
    with behind_proxy(drift.source, limit) as address:
        drift.set(source__database=address)
        statement, timeouts, asked = "GROUP BY 1; COMMIT", 4, []
        found = drift.ask("compare", code=2)["t"]
        assert (found["rows"], counts(found)) == (20_001, (0, 0, 20_000)) and len(asked) < 4 ** timeouts
        for each in "GROUP BY 1; COMMIT", "FETCH", "AS hashes":
            statement, timeouts, asked = each, 20, []
            assert "the source: PostgreSQL: query_canceled" in drift.ask("compare", code=75)["t"]["error"]


def test_a_lookup_takes_fewer_rows_if_they_are_large(drift):
    fill(drift, 70)
    drift.source.run("ALTER TABLE t SET UNLOGGED, ALTER v SET STORAGE EXTERNAL; UPDATE t SET v = repeat('x', 1 << 20)")
    sizes = []
    with behind_proxy(drift.source, lambda query: sizes.append(keys_in(query)) or query) as address:
        drift.set(source__database=address)
        assert counts(drift.ask("compare", code=2)["t"]) == (0, 0, 71)
    assert 1 < max(sizes) <= 64


@pytest.mark.parametrize(("mib", "is_slow", "why"), [(17, False, "has more than 16 MiB"), (17, True, "has more than 16 MiB"), (2, True, "is large")])
def test_a_row_that_is_too_large_is_reported_and_the_others_are_repaired(drift, mib, is_slow, why):
    def limit(query):
        asked.append(query)
        return TIMEOUT if is_slow and "E'{2}'" in query and "statement_timeout" in asked[-2] else query

    asked = []
    fill(drift, 4)
    drift.source.run(f"UPDATE t SET v = repeat('x', CASE id WHEN 2 THEN {mib} ELSE 5 END << 20) WHERE id IN (2, 3)")
    with behind_proxy(drift.source, limit) as address:
        drift.set(source__database=address)
        found = drift.ask("repair", "--yes", code=2)["t"]
    assert (found["updated"], found["refused_rows"], found["verdict"]) == (3, 1, "differs")
    assert found["refused_rows_why"].startswith(f"(2): the row {why}")
    assert drift.copy.rows("SELECT id FROM t WHERE v = 'b'") == [(2,)]


@pytest.mark.skipif(PRESET in ("asan", "tsan"), reason="a sanitizer needs memory of its own")
def test_the_largest_rows_fit_the_memory_of_the_manifest(drift):
    """Quotes need the most, since the statement doubles them."""
    container, = manifest("repair.yaml")["Deployment"]["spec"]["template"]["spec"]["containers"]
    fill(drift, 2)
    drift.source.run("UPDATE t SET v = repeat($$'$$, (16 << 20) - 100) WHERE id > 0")
    watching = drift.start("repair", "--wait", 0, "--watch", "--yes", "--json")
    assert json.loads(watching.stdout.readline())["tables"][0]["differ"] == 2
    peak_mib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{watching.pid}/status").read_text())[1]) >> 10
    print(f"repair needs {peak_mib} MiB")
    assert peak_mib < int(container["resources"]["limits"]["memory"].removesuffix("Mi"))


def test_watch_pauses_a_table_that_differs_again_unless_it_is_migrated(drift):
    def next_run():
        return {table["table"]: table["updated"] for table in json.loads(watching.stdout.readline())["tables"]}

    def damage(query):
        if "pg_table_size" in query:    # a scan begins
            drift.copy.run("UPDATE t SET v = 'x' WHERE v <> 'x'; UPDATE u SET v = 'x' WHERE v <> 'x'")
        return query

    for table in "t", "u":
        drift.create(table, PLAIN, "(1, 'a')")
    drift.run_job()
    with behind_proxy(drift.source, damage) as address:
        drift.set(source__database=address)
        watching = drift.start("repair", "--wait", 0, "--watch", "--yes", "--json")
        assert next_run() == next_run() == {"public.t": 1, "public.u": 1}
        drift.source.run("ALTER TABLE u ALTER v TYPE text USING upper(v)")
        assert next_run() == {"public.u": 1}
        watching.terminate()
        assert drift.finish(watching).complaint.count("public.t differs again after its repair") == 1
