"""After an accident the printed command works as printed, and its preview tells the truth.

Each test is one accident that once misled the tool. crash/test_accidents.py draws many more.
"""

import datetime
import re
import signal
import time

import pytest

from accidents import BY_OFFSET, COMMAND, PASS_ON, PLAIN, Day, Operator, encoded
from kafka import Kafka
from trouble import await_true

HOUR_MS = 3_600_000
LOG = "CREATE TABLE t (n integer, kafka_topic text, kafka_partition integer, kafka_offset bigint, {});"


@pytest.fixture
def new_day(topics, postgres, tmp_path, name):
    days = []

    def make(kind, **how):
        days.append(Day(topics, postgres, tmp_path / str(len(days)), f"{name}-{len(days)}", kind, **how))
        return days[-1]
    yield make
    for day in days:
        day.close()


def deliver(day, count):
    day.send(count)
    day.must_run()


def counts(day, *command):
    shown = day.tool(*command, "--json")
    assert shown.code == 0, day.told()
    return shown.json()["lost"], shown.json()["duplicated"]


def do(day, *command):
    done = day.tool(*command, "--yes")
    assert done.code == 0, day.told()
    return done


def check(day):
    """What --check=brokers prints."""
    return day.call(f"oncesinkd --check=brokers {day.service.file}").text


# ── an outdated ledger ──


@pytest.mark.parametrize("harm", ["restore_ledger", "lose_ledger"])
@pytest.mark.parametrize("kind", ["transactional-sql", "topic-sql"])
def test_the_outputs_of_transactional_sql_tell_of_a_newer_ledger_if_the_group_is_gone(new_day, kind, harm):
    day = new_day(kind)
    deliver(day, 30)
    day.back_up()
    deliver(day, 40)
    day.delete_group()
    getattr(day, harm)()
    if day.ledger_topic:
        day.delete_ledger_topic()
    assert day.run() == 77, day.told()
    day.send(10)
    assert day.run() == 77 and len(day.got()) == 70, day.told()     # the first start has written no mark
    Operator(day).recover()
    day.assert_as_announced()


@pytest.mark.parametrize("has_ledger", [True, False], ids=["same-ledger", "new-ledger"])
def test_an_output_that_the_sql_no_longer_uses_stops_no_job_whose_group_is_gone(new_day, has_ledger):
    day = new_day("transactional-sql")
    deliver(day, 30)
    day.service.settings["pipeline.sql"].write_text(f"INSERT INTO output (topic, value) SELECT '{day.output}2', value FROM batch;")
    day.topics("create_topics", topics={f"{day.output}2": {"partitions": 1}})
    if not has_ledger:
        day.lose_ledger()
    day.delete_group()
    assert "another ledger" not in check(day)
    deliver(day, 10)
    assert "another ledger" not in day.warnings
    day.recreate_output()
    day.delete_group()
    deliver(day, 10)


def test_the_records_of_a_former_member_stop_no_job_whose_group_is_gone(new_day):
    """The other member's dead letter lies beyond this ledger's place in the error topic."""
    day = new_day("shared-sql", members=2, settings={"on.bad.record": "set-aside"})
    members = day.services
    try:
        for member in members:
            day.services = [member]
            day.send_bad()
            deliver(day, 30)
        day.services = members[:1]
        deliver(day, 10)
        for setting in ("group.share", "group.leave.on.stop"):
            del members[0].settings[setting]
        deliver(day, 20)
        day.delete_group()
        deliver(day, 10)
        assert "has records of another ledger of this job" in day.warnings, day.told()
        day.assert_each_once()
    finally:
        day.services = members


def test_a_second_forget_with_the_backup_of_a_shared_sql_job_keeps_the_new_offsets(new_day):
    day = new_day("shared-sql")
    deliver(day, 30)
    day.back_up()
    day.recreate_input()
    day.send(40)
    do(day, "forget", "--input", day.input)
    day.must_run()
    day.restore_ledger()
    day.send(10)
    Operator(day).recover()
    day.assert_each_once()


def outdate(day):
    """The ledger lacks the second 40 of 80 records."""
    deliver(day, 40)
    day.back_up()
    deliver(day, 40)
    day.restore_ledger()


@pytest.mark.parametrize("kind", ["mirror", "transactional"])
@pytest.mark.parametrize("has_group", [True, False])
def test_rewind_counts_what_a_newer_ledger_has_delivered(new_day, kind, has_group):
    day = new_day(kind)
    outdate(day)
    if not has_group:
        day.delete_group()
    back = ("rewind", "--to", f"{day.input}[0]=19")
    assert counts(day, *back) == (0, 41)
    done = do(day, *back)
    assert "Up to 41 records" in done.text and f"reconcile {day.service.file}" in done.complaint, done
    Operator(day).recover()
    missing, doubled = day.compare()
    # Elsewhere the next start finds the ledger stale, and reconcile takes the rewind back.
    again = [38, *range(40, 80)] if (kind, has_group) == ("transactional", False) else []
    assert (missing, doubled) == ([], sorted(again)), day.told()


def test_each_command_that_moves_offsets_notices_a_ledger_that_only_the_outputs_show_as_outdated(new_day):
    day = new_day("transactional")
    outdate(day)
    day.delete_group()
    day.send(10)
    skip = ("skip", "--to", f"{day.input}[0]=45", "--reason", "test")
    assert counts(day, *skip) == (25, 20)
    assert counts(day, "restart-from-beginning")[1] >= 80
    day.expire_input()
    assert "the ledger is stale" in day.tool("accept-loss").complaint
    day.recreate_input()
    assert "the ledger is stale" in day.tool("forget", "--input", day.input).complaint


def test_a_command_says_that_it_cannot_tell_a_backup_without_marks_and_headers(new_day):
    day = new_day("no-headers")
    outdate(day)
    day.delete_group()
    assert counts(day, "rewind", "--to", f"{day.input}[0]=19") == (0, None)


def test_without_marks_and_headers_a_backup_waits_until_a_person_accepts_the_duplicates(new_day):
    day = new_day("no-headers")
    outdate(day)
    day.delete_group()
    assert day.run() == 77 and day.tool("mend", "--yes").code == 77 and day.run() == 77, day.told()
    day.assert_each_once()
    assert Operator(day).recover().done == ["reconcile"]
    assert day.assert_as_announced() == ([], list(range(40, 80)))


def test_without_marks_and_headers_the_newest_ledger_goes_on(new_day):
    day = new_day("no-headers")
    deliver(day, 40)
    day.delete_group()
    deliver(day, 10)
    day.assert_each_once()


@pytest.mark.parametrize("habit", ["mend", "log"])
@pytest.mark.parametrize(("kind", "accident"), [("no-headers", "delete_group"), ("sqlite", "recreate_input")])
def test_a_new_ledger_waits_for_a_person_if_only_a_hint_is_left_of_an_earlier_run(new_day, kind, accident, habit):
    day = new_day(kind)
    deliver(day, 10)
    day.lose_ledger()
    getattr(day, accident)()
    day.send(4)
    assert day.run() == 77 and day.run() == 77, day.told()
    assert Operator(day, habit=habit).recover().done == ["restart-from-beginning"]
    day.assert_as_announced()


def test_offsets_of_another_topic_are_no_hint_of_an_earlier_run(new_day):
    day = new_day("sqlite")
    deliver(day, 10)
    day.lose_ledger()
    day.topics("create_topics", topics={f"{day.name}-other": {"partitions": 1}})
    day.service.settings["input.topics"] = f"{day.name}-other"
    day.must_run()


@pytest.mark.parametrize("habit", ["mend", "log"])
def test_a_restored_ledger_reads_a_recreated_input_from_its_beginning(new_day, habit):
    day = new_day("mirror")
    outdate(day)
    day.recreate_input()
    day.send(200)
    assert len(Operator(day, habit=habit).recover().done) <= 3
    day.assert_each_once()


# ── a lost ledger ──


def reconcile_a_backup_from_before_a_forget(day, count):
    """The job had skipped the offsets 10 to 19 of the old topic's partitions, and read on after the backup."""
    deliver(day, 20)
    day.send(20)
    do(day, "skip", "--to-end", "--reason", "a flood")
    deliver(day, 2)
    day.back_up()
    deliver(day, 30)
    day.recreate_input()
    day.send(count)
    do(day, "forget", "--input", day.input)
    day.must_run()
    day.restore_ledger()
    do(day, "reconcile")
    assert day.tool("verify").code == 0, day.told()
    day.must_run()


@pytest.mark.parametrize("kind", ["mirror", "transactional"])
def test_replay_sends_all_of_the_new_topic_though_the_ledger_has_missed_the_forget(new_day, kind):
    day = new_day(kind)
    reconcile_a_backup_from_before_a_forget(day, 100)
    day.recreate_output()
    assert "An unknown number of records may be lost" in do(day, "replay").text, day.told()
    day.must_run()
    assert sorted(day.got()) == list(range(day.sent - 100, day.sent)), day.told()


def test_nor_does_audit_take_the_old_topics_jump_for_the_new_one_in_a_database(new_day):
    day = new_day("postgres")
    reconcile_a_backup_from_before_a_forget(day, 30)
    day.assert_each_once(but=range(20, 40))
    assert "were skipped" not in day.tool("audit").text, day.told()


@pytest.mark.parametrize("kind", ["mirror", "transactional", "no-headers", "transactional-sql"])
def test_mend_accepts_no_loss_of_a_recreated_output(new_day, kind):
    day = new_day(kind)
    deliver(day, 40)
    day.recreate_output()
    day.lose_ledger()
    left = day.tool("mend", "--yes")
    assert left.code == 77 and "up to 40 records are lost" in left.text and "done: " not in left.text, day.told()


@pytest.mark.parametrize("kind", ["shared-mirror", "shared-sql"])
def test_pods_stop_at_a_recreated_output_until_a_person_accepts_its_range(new_day, kind):
    day = new_day(kind, volumes=False)
    deliver(day, 40)
    day.recreate_output()
    day.send(10)
    assert day.run() == 77 and "has lost records" in day.warnings and not day.got(), day.told()
    assert day.tool("mend", "--yes").code == 77, day.told()
    assert f"{day.input}[1] below offset 20 is lost" in do(day, "accept-loss").text, day.told()
    day.must_run()
    day.assert_each_once(but=range(40))


def test_replay_leaves_the_loss_of_a_member_whose_ledger_is_gone(new_day):
    day = new_day("shared-mirror")
    deliver(day, 20)
    day.back_up()
    day.lose_ledger()
    deliver(day, 20)
    day.restore_ledger()
    day.recreate_output()
    do(day, "replay", "--accept-loss")
    day.send(10)
    assert day.run() == 77 and "has lost records" in day.warnings, day.told()
    do(day, "accept-loss")
    day.must_run()
    day.assert_each_once(but=range(20, 40))


def test_replay_leaves_to_a_shared_job_what_its_group_sends_again(new_day):
    day = new_day("shared-mirror")
    deliver(day, 20)
    day.recreate_output()
    assert day.run() == 77, day.told()
    await_true("the member has left", lambda: day.tool("reconcile", "--to-last-copied").code != 75)
    day.topics("alter_group", group=day.name, offsets={day.input: {"0": 0, "1": 4}})
    do(day, "reconcile")
    do(day, "replay")
    day.must_run()
    day.assert_each_once()


def test_an_accepted_loss_does_not_cover_what_a_shared_jobs_restored_database_lacks(new_day):
    day = new_day("shared-postgres")
    deliver(day, 10)
    day.back_up()
    deliver(day, 40)
    day.send(4)
    day.expire_input()
    day.send(10)
    Operator(day).recover()
    day.restore_database()
    day.send(10)
    assert day.run() == 77 and "lost to retention" in day.warnings, day.told()
    Operator(day).recover()
    day.assert_as_announced()


def test_mend_replaces_the_empty_ledger_that_a_refused_start_has_left(new_day):
    day = new_day("mirror")
    deliver(day, 40)
    day.send(40)
    day.lose_ledger()
    assert Operator(day).recover().done == ["mend"]
    day.assert_each_once()
    assert len(list(day.service.folder.glob("old-ledger.*/ledger.db"))) == 1


def test_a_ledger_without_batches_stays_if_a_person_has_decided_in_it_or_filled_it(new_day):
    anew, filled = new_day("mirror"), new_day("mirror")
    for day in anew, filled:
        deliver(day, 10)
        day.lose_ledger()
        assert day.run() == 77
    do(anew, "restart-from-beginning")
    filled.run_sql("CREATE TABLE mine AS SELECT 1")
    for day in anew, filled:
        assert day.tool("rebuild", "--yes").code == 64
        day.tool("mend", "--yes")
        assert not list(day.service.folder.glob("old-ledger.*"))


def test_rebuild_ignores_the_mark_that_the_refused_start_has_written(new_day):
    day = new_day("postgres")
    deliver(day, 40)
    day.send(40)
    day.lose_ledger()
    day.delete_group()
    operator = Operator(day, habit="log").recover()
    assert (operator.done, operator.refused) == (["rebuild"], [])
    day.assert_each_once()


def test_transactional_sql_without_tables_is_rebuilt_from_its_marks(new_day):
    day = new_day("transactional-sql")
    deliver(day, 40)
    day.send(40)
    assert day.run(failpoint="transaction-before-commit:kill") == -9
    day.lose_ledger()
    operator = Operator(day, habit="log").recover()
    assert (operator.done, operator.refused) == (["rebuild"], [])
    day.assert_each_once()
    assert day.tool("verify").code == 0


def test_check_and_reconcile_advise_rebuild_for_transactional_sql_without_tables(new_day):
    day = new_day("transactional-sql")
    deliver(day, 10)
    day.lose_ledger()
    checked = day.call(f"oncesinkd --check=brokers {day.service.file}")
    assert day.run() == 77
    for answer in checked, day.tool("reconcile"):
        assert "recover rebuild" in answer.text + answer.complaint, answer
    assert "restart-from-beginning" not in day.told()


def test_sql_is_not_rebuilt_between_two_slices_or_with_tables_or_in_idempotent_mode(new_day):
    sliced = new_day("transactional-sql", settings={"transaction.timeout.ms": 4000})
    counting = new_day("transactional-sql", settings={
        "sql": "CREATE TABLE t (n INTEGER); INSERT INTO t SELECT count(*) FROM batch;"})
    idempotent = new_day("sql")
    for day in sliced, counting, idempotent:
        deliver(day, 10)
    sliced.send(3000)
    assert sliced.run(failpoint="transaction-after-commit:kill", delay_us=1000) == -9
    assert 10 < len(sliced.got_at_last()) < 3010
    for day, why in (sliced, "only a part of the last batch"), (counting, "tables"), (idempotent, "tables"):
        day.lose_ledger()
        refused = day.tool("rebuild", "--yes")
        assert refused.code == 77 and why in refused.complaint and not day.service.ledger.exists(), refused


def test_rebuild_warns_of_a_topic_that_the_settings_no_longer_name(new_day):
    day = new_day("postgres")
    day.service.settings["input.topics"] = f"{day.input},{day.errors}"
    day.service.settings["error.topic"] = "{topic}-dead"
    deliver(day, 10)
    day.lose_ledger()
    assert f"offsets of '{day.errors}'" in day.tool("rebuild", "--set", f"input.topics={day.input}").complaint
    assert "offsets of" not in day.tool("rebuild").complaint


def test_reconcile_begins_with_its_verdict(new_day):
    day = new_day("mirror")
    outdate(day)
    assert day.tool("reconcile").text.startswith("would do: the ledger is stale")
    refused = day.tool("reconcile", "--set", f"input.topics={day.errors}", "--set", f"error.topic={day.name}-other")
    assert refused.code == 77 and "isn't in input.topics" in refused.complaint, refused


# ── a recreated input ──


def refill(day):
    deliver(day, 10)
    day.recreate_input()
    day.send(4)


@pytest.mark.parametrize("kind", ["sqlite-by-offset", "postgres-by-offset"])
def test_forget_keeps_the_rows_whose_key_has_the_old_offsets(new_day, kind):
    day = new_day(kind)
    refill(day)
    assert day.tool("forget", "--input", day.input, "--yes").code == 77
    assert Operator(day).recover().done == ["UPDATE", f"forget --input {day.input}"]
    day.assert_each_once()


def test_forget_keeps_the_rows_of_a_shared_job_without_a_ledger(new_day):
    day = new_day("shared-postgres", volumes=False, settings={
        "database": LOG.format("PRIMARY KEY (kafka_topic, kafka_partition, kafka_offset)")})
    refill(day)
    assert "UPDATE" in Operator(day, habit="log").recover().done
    day.assert_each_once()


def test_forget_advises_a_new_table_if_the_key_has_no_topic(new_day):
    day = new_day("postgres", settings={"database": LOG.format("PRIMARY KEY (kafka_partition, kafka_offset)")})
    refill(day)
    refused = day.tool("forget", "--input", day.input)
    assert refused.code == 77 and "a new table" in refused.complaint, refused
    assert "overwrite" in day.tool("restart-from-beginning").complaint
    day.database.run("TRUNCATE t")
    do(day, "forget", "--input", day.input)


def test_forget_lets_no_old_offset_be_a_newer_version(new_day):
    day = new_day("postgres", partitions=1, settings={
        "database": LOG.format("id integer PRIMARY KEY DEFAULT 1"), "output.table.version": "kafka_offset"})

    def write(n):
        day.topics("produce", records=[{"topic": day.input, "partition": 0, "value": encoded(f'{{"id":1,"n":{n}}}')}])
    write(1)
    write(2)
    day.must_run()
    day.recreate_input()
    write(3)
    Operator(day).recover()
    assert day.got() == [3]


def test_forget_only_warns_if_the_key_has_a_further_column(new_day):
    day = new_day("postgres", settings={"database": LOG.format("PRIMARY KEY (kafka_partition, kafka_offset, n)")})
    refill(day)
    assert "other columns" in do(day, "forget", "--input", day.input).complaint
    day.must_run()
    day.assert_each_once()


def test_a_restart_without_the_ledger_warns_of_the_old_rows(new_day):
    day = new_day("postgres-by-offset")
    refill(day)
    day.lose_ledger()
    assert "would overwrite" in day.tool("restart-from-beginning").complaint


def with_old_dead_letter(new_day):
    """Record 0 was refused. Record 10 has its offset in the new topic."""
    day = new_day("postgres-by-offset", partitions=1, settings={"on.bad.record": "set-aside"})
    day.run_sql("ALTER TABLE t ADD CONSTRAINT refuses CHECK (n NOT IN (0, 11))")
    deliver(day, 10)
    day.back_up()
    day.recreate_input()
    day.send(4)
    return day


@pytest.mark.parametrize("how", ["all", "dead letters", "database away", "restored ledger"])
def test_retry_leaves_out_the_dead_letters_of_a_deleted_topic(new_day, how):
    day = with_old_dead_letter(new_day)
    Operator(day).recover()
    day.run_sql("ALTER TABLE t DROP CONSTRAINT refuses")
    if how == "restored ledger":
        day.restore_ledger()
        Operator(day).recover()
    options = {"dead letters": ["--record", day.errors],
               "database away": ["--set", f"output.database={day.database.address}-gone"]}.get(how, [])
    assert "1: left out, as their topic was recreated" in do(day, "retry", *options).text, day.told()
    day.must_run()
    day.assert_each_once(but=[0, 11] if how == "restored ledger" else [0])
    assert "may replace a row" in day.tool("retry", "--record", f"{day.input}[0]:0", "--assume", "missing").complaint


def test_forget_cancels_a_retry_of_the_old_topic(new_day):
    day = with_old_dead_letter(new_day)
    day.run_sql("ALTER TABLE t DROP CONSTRAINT refuses")
    do(day, "retry")
    Operator(day).recover()
    assert "waited for a retry: 1." in day.told()
    assert day.service.rows("SELECT retry FROM oncesink_refused_row")[0][0] is None
    day.assert_each_once(but=[0])


def test_offsets_are_not_those_of_a_forgotten_topic(new_day):
    day = new_day("postgres")
    refill(day)
    do(day, "forget", "--input", day.input)
    refused = day.tool("offsets", "--connect")
    assert refused.code == 77 and "still belong to the old topic" in refused.complaint, refused


def test_forget_warns_a_shared_job_of_dead_letters_with_old_offsets(new_day):
    day = new_day("shared-postgres", settings={"database": BY_OFFSET, "on.bad.record": "set-aside"})
    refill(day)
    assert "don't retry" in day.tool("forget", "--input", day.input).complaint


@pytest.mark.parametrize("kind", ["postgres", "postgres-by-offset"])
@pytest.mark.parametrize("habit", ["mend", "log"])
def test_a_database_that_is_restored_to_before_a_forget_gets_the_new_topic_again(new_day, kind, habit):
    day = new_day(kind)
    deliver(day, 10)
    day.back_up()
    refill(day)
    Operator(day).recover()
    day.restore_database()
    operator = Operator(day, habit=habit).recover()
    assert operator.refused == [] and "restart-from-beginning" not in day.told(), day.told()
    assert day.assert_as_announced() == (list(range(10, 20)), [])
    assert day.tool("verify").code == 0


@pytest.mark.parametrize("accident", ["lose_ledger", "restore_ledger"])
def test_a_ledger_that_follows_the_database_leaves_a_recreated_input_to_forget(new_day, accident):
    day = new_day("postgres-by-offset")
    deliver(day, 10)
    day.back_up()
    refill(day)
    getattr(day, accident)()
    assert Operator(day).recover().done[1:] == ["UPDATE", f"forget --input {day.input}"], day.told()
    day.assert_each_once()


@pytest.mark.parametrize("command", [["accept-loss"], ["rewind", "--to-batch", 1]], ids=["accept-loss", "rewind"])
def test_no_command_lets_the_new_topic_overwrite_the_rows_of_a_restored_database(new_day, command):
    """The restore has undone the UPDATE that forget had asked for."""
    day = new_day("postgres-by-offset")
    deliver(day, 30)
    deliver(day, 30)
    day.back_up()
    refill(day)
    Operator(day).recover()
    day.restore_database()
    refused = day.tool(*command, "--yes")
    assert refused.code == 77, day.told()
    day.run_sql(re.search(r"UPDATE .*;", refused.complaint)[0])
    assert counts(day, *command)[0] is None     # nobody knows how many the old topic had
    do(day, *command)
    deliver(day, 100)
    day.assert_each_once(but=range(60, 74 if command == ["accept-loss"] else 70))


@pytest.mark.parametrize("is_running", [False, True], ids=["stopped", "running"])
def test_the_job_keeps_the_old_rows_of_a_database_that_was_restored_before_its_next_batch(new_day, is_running):
    """The database lacks only the UPDATE that forget had asked for."""
    day = new_day("postgres-by-offset")
    deliver(day, 30)
    day.back_up()
    day.recreate_input()
    Operator(day).recover()
    if is_running:
        day.service.start()
        day.database.await_rows(f"SELECT count(*) FROM pg_stat_activity WHERE application_name = '{day.name}' "
                                "AND state = 'idle' AND state_change < now() - interval '1 s'", [(1,)])
        day.service.signal(signal.SIGSTOP)      # the restore takes the database away for a moment
    day.restore_database()
    day.send(10)
    if is_running:
        day.service.signal(signal.SIGCONT)
    assert (day.service.wait() if is_running else day.run()) == 77, day.told()
    day.run_sql(re.search(r"was recreated: a unique key .* (UPDATE .*;)", day.service.log())[1])
    day.must_run()
    day.assert_each_once()


def test_the_look_for_old_rows_has_no_time_limit(new_day):
    """It may read a large table whole. A lock stands for that."""
    day = new_day("postgres-by-offset")
    deliver(day, 30)
    day.recreate_input()
    day.run_sql("UPDATE t SET kafka_topic = 'old'")
    do(day, "forget", "--input", day.input)
    day.database.run(f'ALTER DATABASE "{day.name}" SET statement_timeout = 2000')
    with day.database.holding("LOCK TABLE t"):
        day.service.start()
        day.database.await_rows("SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%SELECT EXISTS (SELECT FROM t %' "
                                "AND state = 'active' AND query_start < now() - interval '3 s'", [(1,)])
    day.service.stop()
    deliver(day, 10)


def test_rewind_tells_of_a_forgotten_topic_that_an_empty_database_never_had(new_day):
    day = new_day("postgres")
    day.must_run()
    day.back_up()
    deliver(day, 30)
    day.recreate_input()
    do(day, "forget", "--input", day.input)
    deliver(day, 50)
    day.restore_database()
    assert counts(day, "rewind", "--to-batch", 1)[0] is None


def test_a_rebuilt_ledger_does_not_count_from_the_offsets_of_a_forgotten_topic(new_day):
    """Only the topic's id tells it that the restored database has the old topic's offsets."""
    day = new_day("postgres")
    deliver(day, 60)
    day.back_up()
    deliver(day, 10)
    day.recreate_input()
    do(day, "forget", "--input", day.input)
    deliver(day, 100)
    day.lose_ledger()
    do(day, "rebuild")
    day.restore_database()
    assert "In all, up to 100 records are lost, and an unknown number besides" in day.tool("accept-loss").text, day.told()


@pytest.mark.parametrize("kind", ["sql", "transactional-sql"])
def test_a_staged_batch_can_go_on_without_a_partition_that_the_new_topic_lacks(new_day, kind):
    day = new_day(kind, partitions=2)
    deliver(day, 20)
    staged = day.send(40)
    assert day.run(failpoint="stage-after-commit:kill") == -signal.SIGKILL
    day.shrink_input()
    expired = day.send(100)
    day.expire_input()
    day.send(10)
    assert counts(day, "accept-loss") == (40, 0)    # forget counts the new topic's
    Operator(day).recover()
    day.assert_each_once(but=[*staged, *expired])


def test_a_command_that_has_nothing_to_do_tells_that_the_job_has_stopped_for_something_else(new_day):
    day = new_day("mirror")
    refill(day)
    assert day.tool("accept-loss").complaint == ""
    assert day.run() == 77
    assert f"mend {day.service.file}" in day.tool("accept-loss").complaint


def test_forget_counts_what_the_new_topic_has_lost_already(new_day):
    day = new_day("mirror")
    refill(day)
    day.expire_input()
    assert "up to 4 records are lost" in day.tool("forget", "--input", day.input).text


def test_forget_only_warns_if_the_database_is_away(new_day):
    day = new_day("postgres-by-offset")
    refill(day)
    done = do(day, "forget", "--input", day.input, "--set", f"output.database={day.database.address}-gone")
    assert "can't be checked" in done.complaint, done


@pytest.mark.parametrize("kind", ["sqlite", "transactional", "postgres", "shared-mirror"])
def test_partitions_that_a_recreated_input_lacks_are_retired_until_they_come_back(new_day, kind):
    day = new_day(kind, partitions=4)
    deliver(day, 40)
    day.recreate_input(2)
    day.send(40)
    assert Operator(day).recover().done == [f"forget --input {day.input}"]
    assert [row["partition"] for row in day.service.rows("SELECT partition FROM lag")] == [0, 1]
    day.service.close_ledger()
    day.topics("add_partitions", topic=day.input, count=3)
    day.partitions = 3
    day.send(30)
    # A member finds the old topic's copies of that partition, and asks once more.
    assert len(Operator(day).recover().done) == day.is_shared
    day.assert_each_once()
    assert day.tool("verify").code == 0


def test_an_idle_job_does_not_read_a_refilled_input_at_its_old_offsets(new_day):
    """The job is frozen, so it never sees the topic missing or short."""
    day = new_day("mirror")
    day.send(10)
    day.start()
    await_true("the records are copied", lambda: len(day.got()) == 10)
    time.sleep(1)   # just after a batch, the job isn't idle yet, and relies on the ids that it has
    day.service.process.send_signal(signal.SIGSTOP)
    day.recreate_input()
    day.send(200)
    day.service.process.send_signal(signal.SIGCONT)
    assert day.finish() == 77 and len(day.got()) == 10, day.told()
    Operator(day).recover()
    day.assert_each_once()


def test_a_job_starts_over_with_fewer_partitions(new_day):
    day = new_day("sqlite", partitions=4)
    deliver(day, 40)
    day.recreate_input(2)
    day.send(40)
    do(day, "restart-from-beginning")
    day.must_run()
    day.assert_each_once(but=range(40))


def test_a_job_moves_to_another_cluster_with_its_table_as_the_manual_says(new_day, peer):
    day = new_day("postgres")
    deliver(day, 60)
    here = day.topics
    with Kafka(cluster_id="QmVybGluQmVybGluQmVybA") as there:
        day.topics, day.sent = peer.at(there.bootstrap), 0
        day.topics("create_topics", topics={day.input: {"partitions": 2}, day.errors: {"partitions": 2}})
        day.send(120)       # copies of the 60, and newer records
        day.service.settings["bootstrap.servers"] = there.bootstrap
        assert day.run() == 77
        assert counts(day, "forget", "--input", day.input) == (None, None)
        do(day, "forget", "--input", day.input)
        do(day, "accept-loss")
        do(day, "skip", "--to", f"{day.input}[0]=30", "--to", f"{day.input}[1]=30", "--reason", "moved")
        day.must_run()
        day.assert_each_once()
    day.topics = here


# ── lost records ──


@pytest.mark.parametrize("habit", ["mend", "log"])
def test_the_first_printed_command_refills_the_output_of_a_mirror_that_is_older_than_its_retention(new_day, habit):
    day = new_day("mirror")
    deliver(day, 40)
    day.age()
    deliver(day, 200)
    day.recreate_output()
    shown = day.tool("replay")
    assert shown.code == 77 and "replay" in COMMAND.search(shown.complaint)[0], shown
    operator = Operator(day, habit=habit).recover()
    assert (operator.done, operator.refused) == (["replay --accept-loss"], [])
    day.assert_each_once()


def test_replay_keeps_its_requests_within_the_size_that_the_output_takes(new_day):
    day = new_day("mirror")
    deliver(day, 3000)
    day.recreate_output()
    do(day, "replay")
    day.assert_each_once()


def test_the_rows_that_a_database_lacks_are_counted_though_their_batches_are_pruned(new_day):
    day = new_day("postgres", settings={"ledger.keep.batches": 1, "batch.max.records": 10})
    deliver(day, 20)
    day.back_up()
    deliver(day, 100)
    day.restore_database()
    assert counts(day, "accept-loss") == (100, 0)
    assert day.run() == 77 and "their offsets aren't kept" in day.warnings
    assert Operator(day, habit="log").recover().done == ["reconcile"]
    day.assert_each_once()


@pytest.mark.parametrize("command", [("accept-loss",), ("replay", "--accept-loss")])
def test_a_member_that_has_met_a_loss_in_its_first_batch_can_decide_about_it(new_day, command):
    day = new_day("shared-mirror")
    day.must_run()
    day.run_sql(f"DELETE FROM oncesink_output; INSERT INTO oncesink_loss VALUES ('{day.output}', 0, 48, 0, 0, 0)")
    assert day.run() == 77
    do(day, *command)
    deliver(day, 10)
    day.assert_each_once()


# ── pods without volumes ──


@pytest.mark.parametrize("kind", ["shared-mirror", "shared-sql", "shared-postgres"])
def test_pods_go_on_after_retention(new_day, kind):
    day = new_day(kind, members=2, volumes=False)
    deliver(day, 10)
    expired = day.send(10)
    day.expire_input()
    day.send(10)
    assert "not checked: " in day.tool("mend").text
    assert counts(day, "accept-loss") == (10, 0)
    assert Operator(day).recover().done == ["accept-loss"]
    day.assert_each_once(but=expired)


@pytest.mark.parametrize("kind", ["shared-mirror", "shared-sql"])
def test_pods_go_on_after_bad_records_and_lose_no_other(new_day, kind):
    day = new_day(kind, volumes=False)
    deliver(day, 10)
    for _ in range(2):
        day.send(10)
        day.send_bad()
    day.send(10)
    too_early = day.tool("skip", "--record", f"{day.input}[0]:10", "--reason", "test", "--yes")
    assert too_early.code == 64 and "isn't the job's next record" in too_early.complaint, too_early
    assert day.tool("skip", "--record", f"{day.input}[0]:5", "--reason", "test", "-X", "ledger.path=elsewhere.db").code == 65
    assert len(Operator(day, habit="log").recover().done) == 2
    day.assert_each_once()


# ── a batch that can't be finished ──

TO_END = ("skip", "--to-end", "--reason", "flood")


@pytest.mark.parametrize("kind", ["mirror", "transactional"])
def test_skip_gives_up_a_flood_that_the_output_refuses(new_day, kind):
    day = new_day(kind)
    deliver(day, 10)
    day.send_bad(100)
    assert day.run() == 77
    assert "is given up" in do(day, *TO_END).text
    deliver(day, 10)
    day.assert_each_once()
    assert day.tool("audit").code == day.tool("verify").code == 0


@pytest.mark.parametrize("kind, step", [("mirror", "plan-after-commit"), ("transactional", "transaction-before-commit"),
                                        ("sql", "stage-after-commit"), ("transactional-sql", "transaction-before-commit"),
                                        ("postgres", "database-before-commit")])
def test_the_job_reads_again_what_a_skip_leaves_of_the_batch(new_day, kind, step):
    day = new_day(kind)
    deliver(day, 10)
    numbers = day.send(20)
    assert day.run(failpoint=f"{step}:kill") == -9
    skip = ("skip", "--to", f"{day.input}[0]=10", "--reason", "test")
    assert counts(day, *skip) == (5, 0)
    do(day, *skip)
    assert day.tool("verify").code == 0
    day.must_run()
    day.assert_each_once(but=numbers[:10:2])


@pytest.mark.parametrize("kind, step", [("mirror", "deliver-last-acked"), ("transactional", "transaction-after-commit"),
                                        ("sqlite", "stage-after-commit"), ("postgres", "database-after-commit")])
def test_a_batch_that_has_had_an_effect_is_not_given_up(new_day, kind, step):
    day = new_day(kind)
    deliver(day, 10)
    day.send(20)
    assert day.run(failpoint=f"{step}:kill") == -9
    refused = day.tool(*TO_END, "--yes")
    assert refused.code == 77 and "is in doubt" in refused.complaint, refused
    day.must_run()
    day.assert_each_once()


def test_a_batch_whose_trigger_has_written_a_table_is_not_given_up(new_day):
    day = new_day("sqlite", settings={"output.table": None, "sql": """
        CREATE TABLE t (n INTEGER);
        CREATE TEMP VIEW v AS SELECT n FROM t;
        CREATE TEMP TRIGGER fills INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES (NEW.n); END;
        INSERT INTO v SELECT value ->> 'n' FROM batch;"""})
    deliver(day, 10)
    day.send(10)
    assert day.run(failpoint="stage-after-commit:kill") == -9
    assert day.tool("skip", "--to", f"{day.input}[0]=6", "--reason", "test", "--yes").code == 77
    day.must_run()
    day.assert_each_once()


@pytest.mark.parametrize("kind", ["sql", "transactional-sql"])
def test_a_batch_that_the_outputs_have_is_not_given_up_though_the_database_has_lost_it(new_day, kind):
    day = new_day(kind, settings={"database": PLAIN, "sql": PASS_ON + "INSERT INTO db.t (n) SELECT value ->> 'n' FROM batch;"})
    deliver(day, 10)
    day.back_up()
    day.send(10)
    assert day.run(failpoint="settle-before-commit:kill") == -9
    day.restore_database()
    refused = day.tool(*TO_END, "--yes")
    assert refused.code == 77 and "is in doubt" in refused.complaint, refused


def test_a_retry_still_waits_after_its_batch_is_given_up(new_day):
    day = new_day("postgres", settings={"database": "CREATE TABLE t (n integer CONSTRAINT small CHECK (n <> 3))",
                                        "on.bad.record": "set-aside"})
    deliver(day, 10)
    day.database.run("ALTER TABLE t DROP CONSTRAINT small")
    do(day, "retry")
    assert day.run(failpoint="database-before-commit:kill") == -9
    skipped = day.send(10)
    assert "is given up" in do(day, *TO_END).text
    day.must_run()
    day.assert_each_once(but=skipped)


# ── topics ──


def test_a_time_is_found_behind_a_batch_that_compaction_has_emptied(new_day):
    """The emptied batch ends its segment, and has its highest timestamp. The broker searches only that segment."""
    began = (int(time.time()) - 48 * 3600) * 1000
    moment = datetime.datetime.fromtimestamp(began / 1000 + 60, datetime.UTC).isoformat()
    ending = new_day("sqlite", partitions=1)
    topic = {"input.topics": ending.input}
    skipping = new_day("sqlite", settings=topic)
    starting = new_day("sqlite", settings={**topic, "input.start": moment})
    ending.topics("alter_configs", topic=ending.input, configs={
        "cleanup.policy": "compact", "segment.ms": str(HOUR_MS), "min.cleanable.dirty.ratio": "0.01"})
    old = ending.send(10, timestamp=began)
    skipping.must_run()
    ending.topics("produce", abort=True, records=[
        {"topic": ending.input, "partition": 0, "key": encoded("aborted"), "value": "", "timestamp": began + 120_000}])
    await_true("the marker is written", lambda: ending.topics("ends", topics=[ending.input])[ending.input]["0"]["stable"] == 12)
    new = ending.send(100, timestamp=began + 24 * HOUR_MS)
    await_true("the batch is emptied", lambda: not ending.topics(
        "fetch", **{"from": {ending.input: {0: 10}}}, to={ending.input: {0: 11}})["records"])

    ending.must_run("--end-time", moment)
    assert "by timestamp may miss records" in ending.service.log()    # so the broker has found none
    assert counts(skipping, "skip", "--to-time", moment, "--reason", "old") == (2, 0)
    starting.must_run()
    assert (ending.got(), starting.got()) == ([*old], [*new])


def test_the_job_warns_once_when_its_input_outgrows_an_output_of_the_user(new_day):
    day = new_day("mirror")
    deliver(day, 10)
    day.topics("add_partitions", topic=day.input, count=3)
    day.must_run()
    assert len(re.findall(f"output '{day.output}' only 2.*--alter.*--partitions 3", day.warnings)) == 1, day.warnings
    day.must_run()
    assert not day.warnings
