"""`repair` writes nothing that a late event or a wrong source would turn into harm (V9 to V11)."""

import time

from postgres import Postgres

PLAIN = "id int PRIMARY KEY, v text"
THREE = "(1, 'a'), (2, 'b'), (3, 'c')"
REPAIR = "repair", "--delete", "--yes", "--wait", 1


def xmin(drift, table, key):
    return int(drift.source.rows(f"SELECT xmin::text FROM {table} WHERE id = {key}")[0][0])


def ids(drift):
    return [each for each, in drift.copy.rows("SELECT id FROM t ORDER BY id")]


def repair_beside(drift, table, **event):
    """The table has events all the time."""
    repairing = drift.start(*REPAIR, "--table", "t")
    deadline = time.monotonic() + 120
    while repairing.poll() is None and time.monotonic() < deadline:
        drift.source.run(f"UPDATE {table} SET v = v")
        drift.send(table, **event)
    return drift.finish(repairing)


def test_a_table_with_rows_newer_than_all_events_gets_only_harmless_updates(drift):
    drift.create("old", PLAIN, THREE)
    drift.create("t", "id int PRIMARY KEY, v int, a int UNIQUE, b int, c int, d int, EXCLUDE (d WITH =)",
                 "(1), (2), (3), (4), (5), (6)")
    drift.send("t", txId=xmin(drift, "t", 1) + 2**32)      # with an epoch
    drift.send("old", txId=2**32 - 5)                      # from before a wraparound
    drift.run_job()
    drift.copy.run("DELETE FROM old; CREATE UNIQUE INDEX ON t (abs(b)) WHERE c > 0")
    drift.source.run("".join(f"UPDATE t SET {column} = 1 WHERE id = {key};" for key, column in enumerate("vabcd", 1))
                     + "UPDATE t SET id = 7 WHERE id = 6")
    answer = drift.recover("compare")
    assert answer.code == 2 and "may be behind" in answer.complaint, answer
    assert "public.t: 1 to update; 6 rows withheld" in drift.recover("repair", "--delete", "--wait", 1).text
    found = drift.ask(*REPAIR, code=75)
    assert (found["old"]["inserted"], found["t"]["updated"], ids(drift)) == (3, 1, [1, 2, 3, 4, 5, 6])
    assert drift.recover(*REPAIR, "--force", "--watch").code == 64
    assert drift.ask(*REPAIR, "--force", code=0)["t"]["updated"] == 4
    drift.copy.run("DELETE FROM t")
    assert drift.ask("repair", "--yes", "--wait", 0, code=0)["t"]["inserted"] == 6


def test_only_a_later_event_of_the_same_connector_is_proof(drift):
    drift.create("t", PLAIN, THREE, name="ours", txId=3)
    for table in "ours", "theirs":
        drift.create(table, PLAIN, "(1, 'a')", name=table)
    drift.run_job()
    drift.service.start()
    drift.source.run("INSERT INTO t VALUES (4)")
    for table, event in ("theirs", {}), ("ours", {"lsn": 1}):
        answer = repair_beside(drift, table, name=table, **event)
        assert answer.code == 75 and "newer than all events" in answer.complaint, answer
    drift.source.run("CREATE TABLE debezium_heartbeat (id int PRIMARY KEY)")    # so that a slow test is waited for
    drift.copy.run("CREATE TABLE debezium_heartbeat (id int PRIMARY KEY)")
    drift.produce("debezium_heartbeat", [])
    answer = repair_beside(drift, "ours", name="ours")
    assert (answer.code, ids(drift)) == (0, [1, 2, 3, 4]) and "behind" not in answer.complaint, answer


def test_a_silent_heartbeat_stops_a_repair_while_a_delete_is_under_way(drift):
    drift.create("t", PLAIN, THREE)
    drift.create("debezium_heartbeat", PLAIN, "(1, 'a')")
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id = 3")
    answer = drift.recover(*REPAIR, "--table", "t")
    assert (answer.code, ids(drift)) == (75, [1, 2, 3]) and "debezium_heartbeat has had no" in answer.complaint, answer
    drift.source.run("DROP TABLE debezium_heartbeat")
    assert drift.ask(*REPAIR, "--table", "t", code=0)["t"]["deleted"] == 1


def test_a_server_whose_log_ends_before_the_latest_event_is_no_source(drift):
    drift.create("t", PLAIN, THREE, lsn=2**50)
    drift.run_job()
    drift.source.run("DELETE FROM t WHERE id = 3")
    for command in ("compare",), REPAIR:
        answer = drift.recover(*command)
        assert answer.code == 77 and "have a higher LSN than" in answer.complaint, answer
    drift.ask("compare", "--force", code=2)
    drift.send("t")     # the first events after a restore
    drift.run_job()
    answer = drift.recover(*REPAIR)
    assert (answer.code, ids(drift)) == (0, [1, 2]) and "may be behind" in answer.complaint, answer


def test_most_of_a_table_is_deleted_only_with_a_proved_source_or_by_force(drift):
    damage = "DELETE FROM t WHERE id = 2; INSERT INTO t SELECT generate_series(101, {})"
    drift.create("t", PLAIN, THREE, txId=3)
    drift.run_job()
    drift.copy.run(damage.format(200))
    drift.ask("repair", "--delete", "--yes", code=0)
    drift.copy.run(damage.format(201))
    assert "delete 101 of the table's 103 rows" in drift.ask("repair", "--delete", "--yes", code=77)["t"]["error"]
    assert len(ids(drift)) == 103
    drift.ask("repair", "--delete", "--yes", "--force", code=0)
    drift.copy.run(damage.format(201))
    drift.send("t", "id = 1", txId=xmin(drift, "t", 1))
    drift.run_job()
    drift.ask("repair", "--delete", "--yes", code=0)
    assert ids(drift) == [1, 2, 3]


def test_nothing_is_deleted_in_a_table_that_another_job_fills(drift):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    drift.copy.run("UPDATE t SET id = 9 WHERE id = 3; INSERT INTO oncesink_source VALUES "
                   "('west', 'west.public.t', 'public.t', '{}'), ('east', 'east.public.t', 'east.t', '{}')")
    drift.copy.run("INSERT INTO t SELECT generate_series(101, 200)")
    assert drift.ask("repair", "--delete", "--yes", code=77)["t"]["inserted"] == 0     # the source may be wrong, too
    error = drift.ask("repair", "--delete", "--yes", "--force", code=77)["t"]["error"]
    assert ids(drift)[:4] == [1, 2, 3, 9]
    drift.copy.run(error.split("run this in the copy: ")[1])
    assert drift.ask("repair", "--delete", "--yes", "--force", code=0)["t"]["deleted"] == 101


def test_the_rows_of_a_job_without_source_database_are_not_deleted(drift, new_case):
    drift.create("t", PLAIN, THREE)
    drift.run_job()
    other = new_case({"in": 1}, **{"output.database": drift.copy.address, "output.table": "t", "output.create.topics": "true"})
    other.feed((None, {"id": 9, "v": "other"}))
    other.until_end()
    error = drift.ask("repair", "--delete", "--yes", "--force", code=77)["t"]["error"]
    assert ids(drift) == [1, 2, 3, 9]
    drift.copy.run(error.split("run this in the copy: ")[1])
    assert drift.ask("repair", "--delete", "--yes", "--force", code=0)["t"]["deleted"] == 1


def test_compare_refuses_another_database_and_the_copy_s_standby(drift):
    with Postgres() as server:
        drift.copy = server.create("shop")
        drift.set(output__database=drift.copy.address)
        drift.create("t", PLAIN, THREE, db="shop")
        drift.run_job()
        answer = drift.recover("compare")
        assert answer.code == 77 and "are from the database shop" in answer.complaint, answer
        drift.ask("compare", "--force", code=0)
        assert drift.recover("repair", "--force").code == 77
        with Postgres(standby_of=server) as standby:
            drift.set(source__database=f"postgresql://owner@127.0.0.1:{standby.port}/shop")
            answer = drift.recover("compare")
            assert answer.code == 77 and "or its standby" in answer.complaint, answer
