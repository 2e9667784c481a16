"""Ledgers that releases have left, also in mid-batch, are finished by today's programs (tests/releases)."""

import json

import pytest

from full import FULL
from orders import is_bad
from recover import recover
from release_costs import COST_CASES, WITH_COSTS, costs_of
from release_ledgers import ARCHIVES, CASES, FIRST, SECOND, WITH_TABLES, Left, assert_partly_delivered
from release_tables import TO_DATABASE, is_strict, left_table_job, table_cases, with_defaults, with_null_note
from release_values import COLUMNS, ValuesJob, changes_on_purpose
from shared_sql import lose_ledger

SHARED_IN_CI = ["shared-copy-after-lost", "shared-sql-after-lost", "shared-refused-after-lost", "shared-rows-before-kept"]


def releases(every):
    """CI has the first and the last two."""
    every = list(every)
    return every if FULL else [every[0], *every[-2:]]


def chosen(names):
    return [name for name in names if FULL or name in SHARED_IN_CI or not name.startswith("shared-")]


@pytest.fixture(scope="module")
def left_by(peer, tmp_path_factory):
    """What a release has left, with its Kafka, which runs until another one is asked for."""
    made = []

    def one(release, name="left"):
        if not made or (made[-1].release, made[-1].name) != (release, name):
            for earlier in made:
                earlier.close()
            made[:] = [Left(release, tmp_path_factory.mktemp(release), peer, name)]
        return made[-1]
    yield one
    for last in made:
        last.close()


@pytest.mark.parametrize("release, name", [(release, name) for release in releases(CASES) for name in chosen(CASES[release])])
def test_each_record_is_there_once(left_by, release, name):
    case, left = CASES[release][name], left_by(release)
    job = left.job(name)
    count = FIRST + (SECOND if case.killed else 0)
    if case.slow_passes:
        assert_partly_delivered(case, job)
    if case.loses_ledger:
        lose_ledger(job.service)
    if name == "shared":
        job.service.start()
        job.await_committed(count)
        job.service.stop()
    else:
        assert job.service.run("--until-end") == 0, job.service.log_tail()
    if name.startswith("sql"):
        job.assert_complete(count)
    elif name.startswith("shared-sql"):
        bad = sum(map(is_bad, range(count)))
        assert job.check(count) == {"output": count - bad, "error": bad, "doubled": 0, "missing": 0, "wrong": 0}
    else:
        job.assert_exactly_once(count, provenance=case.provenance,
                                absent=[["set-aside-in", 0, count // 3]] if name == "set-aside" else [])
    if case.view:
        assert job.service.one("SELECT text FROM notes")[0] == "mine"
        assert job.service.one("SELECT count(*) FROM sqlite_master WHERE name = 'where_is'")[0] == 1
    job.service.close_ledger()
    answer = recover("verify", job.service.ledger)
    assert answer.code == 0, answer


@pytest.mark.parametrize("release, name", [(release, name) for release in releases(WITH_TABLES)
                                           for name in chosen(table_cases(release))])
def test_tables_become_what_the_release_would_have_made_of_them(left_by, postgres, release, name):
    left = left_by(release)
    job, whole = left_table_job(release, name, left.folder / "jobs", left.at["here"], postgres)
    if job.case.loses_ledger:
        lose_ledger(job.service)
    job.upgrade()
    if name.startswith("shared") and "-before-" in name and not job.case.sql and not is_strict(release):
        whole = with_null_note(whole)       # a member stores no batch, so today's program makes these rows
    had_defaults = job.case.sql == TO_DATABASE and not is_strict(release)
    assert (with_defaults(job.whole()) if had_defaults else job.whole()) == whole, job.service.log_tail()
    job.service.close_ledger()
    answer = recover("verify", job.service.ledger)
    assert answer.code == 0, answer


@pytest.mark.parametrize("release, place", [(release, place) for release in releases(WITH_TABLES) for place in COLUMNS])
def test_each_type_of_field_goes_on_in_the_form_that_the_release_has_stored(left_by, postgres, release, place):
    left = left_by(release, "values")
    job = ValuesJob(place, left.folder / "jobs", left.at["here"], postgres)
    before = job.stored()
    assert len(before) > 5 * len(job.tables)
    job.fill(2, [(table, field) for (table, _), (field, _, _) in before.items()])
    after, changed = job.stored(), {}
    for (table, key), (field, _, value) in before.items():
        if after[table, key][1:] != (2, value):
            now = [row[2] for (its_table, _), row in after.items() if its_table == table and row[:2] == (field, 2)]
            changed.setdefault((field, job.tables[table][1]), []).append(f"{table}: {value} is now {now or 'refused'}")
    on_purpose = changes_on_purpose(release, place)
    unlisted = [f"{pair[0]}: {how}" for pair, how in changed.items() if pair not in on_purpose]
    assert not unlisted, "\n".join(unlisted)
    assert not on_purpose - changed.keys(), "tests/releases/changes lists what hasn't changed"


@pytest.mark.parametrize("case", COST_CASES)
def test_a_batch_costs_postgresql_no_more_than_with_a_release(topics, postgres, tmp_path, case):
    today, changes = costs_of(case, tmp_path, topics, postgres), (ARCHIVES / "changes").read_text()
    print(f"{case}: {today}")
    for release in WITH_COSTS:
        then = json.loads((ARCHIVES / release / "costs.json").read_text())[case]
        for name, count in today.items():
            has_reason = f"\n{release} costs {case} {name} {count}: " in changes
            assert count <= then[name] or has_reason, f"{release} had {then}"
