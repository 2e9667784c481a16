"""The start, --check and oncesink-recover agree on whether a ledger is the job's newest, also when the group has expired."""

import pytest

from accidents import KEEP, PASS_ON, Day, Operator, encoded

OTHER = "with another ledger"


@pytest.fixture
def new_day(topics, tmp_path, name):
    days = []

    def make(kind, **settings):
        days.append(Day(topics, None, tmp_path, name, kind, partitions=1, settings=settings))
        return days[-1]
    yield make
    for day in days:
        day.close()


def deliver(day, count):
    day.send(count)
    day.must_run()


def check(day):
    return day.call(f"oncesinkd --check=brokers {day.service.file}")


def write_as_a_stranger(day):
    """More than a start reads of an output's end."""
    day.topics("produce", records=[{"topic": day.output, "partition": 0, "value": encoded('{"n": -1}')}] * 1100)


def copies(day):
    return [n for n in day.got_at_last() if n >= 0]


def name_the_output(day, condition="true"):
    day.service.settings["pipeline.sql"].write_text(
        f"INSERT INTO output (topic, value) SELECT '{day.output}', value FROM batch WHERE {condition};")
    day.service.settings["output.topic"] = f"{day.name}-unused"
    day.service._write_settings()


def expire(day):
    day.delete_group()
    day.lose_ledger()


@pytest.mark.parametrize("kind", ["mirror", "transactional"])
def test_a_new_ledger_finds_the_first_copies_in_a_busy_output(new_day, kind):
    day = new_day(kind)
    write_as_a_stranger(day)
    deliver(day, 10)
    assert "ledger" not in day.warnings     # a new job begins in a busy output
    write_as_a_stranger(day)
    expire(day)
    assert OTHER in check(day).text, day.told()
    assert day.run() == 77 and OTHER in day.warnings, day.told()
    assert day.tool("mend", "--yes").code == 0, day.told()
    deliver(day, 10)
    assert copies(day) == list(range(20))


def test_a_job_that_starts_over_sends_to_a_busy_output_again(new_day):
    day = new_day("mirror")
    deliver(day, 10)
    write_as_a_stranger(day)
    expire(day)
    assert day.tool("restart-from-beginning", "--yes").code == 0, day.told()
    day.delete_group()
    assert OTHER not in check(day).text and OTHER not in day.tool("mend").text, day.told()
    day.must_run()
    assert copies(day) == 2 * list(range(10))


@pytest.mark.parametrize("habit", ["log", "mend"])
def test_a_new_ledger_looks_at_a_topic_when_its_sql_first_names_it(new_day, habit):
    day = new_day("transactional-sql")
    name_the_output(day)
    deliver(day, 10)
    expire(day)
    for _ in range(2):      # the first start has written marks
        assert day.run() == 77 and OTHER in day.warnings, day.told()
    assert OTHER in check(day).text, day.told()
    assert copies(day) == list(range(10))
    Operator(day, habit=habit).recover()
    assert day.assert_as_announced() == ([], list(range(10))), day.told()


def test_it_also_looks_at_a_topic_that_only_a_later_batch_names(new_day):
    day = new_day("transactional-sql")
    name_the_output(day, "value ->> 'n' >= 5")
    deliver(day, 10)
    expire(day)
    assert day.run("-X", "batch.max.records=5") == 77 and OTHER in day.warnings, day.told()
    assert "batch 1 settled" in day.service.log() and copies(day) == list(range(5, 10))


def test_check_refuses_a_stale_ledger_in_the_words_of_the_start(new_day):
    day = new_day("mirror")
    deliver(day, 10)
    day.back_up()
    deliver(day, 10)
    assert check(day).code == 0, day.told()
    day.restore_ledger()
    assert day.run() == 77 and "the ledger is stale" in day.warnings, day.told()
    checked = check(day)
    assert checked.code == 77 and day.warnings[day.warnings.index("the ledger is stale"):][:100] in checked.text, day.told()


def test_a_former_member_without_a_batch_is_not_stopped_by_the_other_members_records(new_day):
    day = new_day("shared-sql")
    deliver(day, 10)
    day.lose_ledger()
    day.service.start().await_log("this process' now")
    day.service.stop()
    for setting in ("group.share", "group.leave.on.stop"):
        del day.service.settings[setting]
    deliver(day, 10)
    day.assert_each_once()


# ── nothing vouches for the ledger ──


def assert_all_ask_for_a_restart(day, *commands):
    for answer in [check(day), *(day.tool(command, "--yes") for command in commands)]:
        assert answer.code == 77 and "restart-from-beginning" in answer.text + answer.complaint, day.told()


def test_without_headers_a_new_ledger_stops_at_the_records_of_a_topic_that_its_sql_names(new_day):
    day = new_day("no-headers", sql=PASS_ON)
    name_the_output(day)
    deliver(day, 10)
    expire(day)
    for _ in range(2):      # the first start has written marks
        assert day.run() == 77 and "Without headers" in day.warnings, day.told()
    assert_all_ask_for_a_restart(day, "mend", "reconcile", "rebuild")
    assert copies(day) == list(range(10))
    assert Operator(day).recover().done == ["restart-from-beginning"]
    assert day.assert_as_announced() == ([], list(range(10))), day.told()


def test_without_headers_records_that_come_after_the_first_start_stop_no_job(new_day):
    day = new_day("no-headers", sql=PASS_ON)
    day.must_run()
    write_as_a_stranger(day)
    deliver(day, 10)
    assert copies(day) == list(range(10))


def test_without_headers_a_backup_from_before_the_first_output_waits_for_reconcile(new_day):
    day = new_day("no-headers", sql="INSERT INTO output (value) SELECT value FROM batch WHERE offset >= 10;")
    deliver(day, 10)
    day.back_up()
    deliver(day, 10)
    day.restore_ledger()
    day.delete_group()
    checked = check(day)
    assert day.run() == 77 and copies(day) == list(range(10, 20)), day.told()
    assert checked.code == 77 and "reconcile" in checked.text, day.told()
    assert Operator(day).recover().done == ["reconcile"]
    assert copies(day) == 2 * list(range(10, 20)) and day.duplicated.allows(range(10, 20)), day.told()


def test_without_headers_a_new_ledger_stops_and_then_begins_at_the_group_of_input_start(new_day, name):
    day = new_day("no-headers", **{"input.start": f"group:before-{name}"})
    day.send(10)
    day.topics("alter_group", group=f"before-{name}", offsets={day.input: {0: 4}})
    day.must_run()
    expire(day)
    assert day.run() == 77 and copies(day) == list(range(4, 10)), day.told()
    assert Operator(day).recover().done == ["restart-from-beginning"]
    assert copies(day) == 2 * list(range(4, 10)), day.told()


def test_confirming_a_new_job_keeps_the_rows_that_a_person_has_put_into_its_tables(new_day):
    day = new_day("no-headers", sql=KEEP + PASS_ON)
    assert day.call(f"oncesinkd --init {day.service.file}").code == 0, day.told()
    day.run_sql("INSERT INTO t VALUES (1000)")
    write_as_a_stranger(day)
    day.send(2)
    assert day.run() == 77, day.told()
    assert_all_ask_for_a_restart(day, "mend", "reconcile")
    assert Operator(day).recover().done == ["restart-from-beginning"]
    assert sorted(day.in_ledger()) == [0, 1, 1000], day.told()


@pytest.mark.parametrize(("kind", "settings", "accident"), [
    ("no-headers", {}, "delete_group"),
    ("mirror", {"output.provenance": "positions"}, "delete_group"),
    ("sqlite", {}, "recreate_input"),
], ids=["none", "positions", "sqlite"])
def test_each_command_asks_for_a_restart_where_the_start_of_a_new_ledger_does(new_day, kind, settings, accident):
    day = new_day(kind, **settings)
    deliver(day, 10)
    day.lose_ledger()
    getattr(day, accident)()
    assert_all_ask_for_a_restart(day, "mend", "rebuild")
    assert day.run() == 77, day.told()
    assert_all_ask_for_a_restart(day, "mend", "rebuild", "reconcile")
    assert Operator(day).recover().done == ["restart-from-beginning"]
