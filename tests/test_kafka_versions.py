"""Each kind of job on other versions of Kafka, with kills, audit and rebuild. oncesink-install(7) lists the versions."""

import pytest

from job import MODES
from late import KINDS, MOMENTS, Stories
from other_kafka import BROKERS
from proxy import Proxy
from recover import do, finish, kill_in_mid_batch, put_away, recover, run_to_end

UNVERIFIED = "2.8.2", "3.5.2"
COUNT = 20_000
BATCHES = {"batch.max.records": 2000, "batch.interval.ms": 50}
SETTLING = "settle-before-commit", "settle-after-commit"


@pytest.fixture(scope="module", params=BROKERS)
def version(request):
    return request.param


@pytest.fixture(scope="module")
def other_kafka(version):
    with BROKERS[version](version, proxied=True) as kafka:
        assert f"Kafka version: {version}" in kafka.log_path.read_text()
        yield kafka


@pytest.fixture(scope="module")
def topics(other_kafka, peer):
    return peer.at(other_kafka.bootstrap)


@pytest.fixture
def stories(other_kafka, topics, tmp_path, name):
    with Proxy([other_kafka]) as proxy, Stories(other_kafka, proxy, topics, tmp_path, name) as made:
        yield made


def kill_at(service, *steps):
    for step in steps:
        assert service.run("--until-end", failpoint=f"{step}:kill@2") == -9, service.log_tail()


def audit(service):
    answer = recover("audit", service.file)
    assert answer.code == 0, answer


def lose_and_rebuild(job):
    put_away(job.service)
    do("rebuild", job.service.ledger, job.service.file)


@pytest.mark.parametrize("mode", MODES)
def test_a_mirror_has_each_record_once(new_job, version, mode):
    job = new_job(settings={**MODES[mode], **BATCHES})
    job.feed(COUNT)
    kill_in_mid_batch(job, 400)
    kill_at(job.service, *SETTLING)
    finish(job, COUNT)
    has_warned = "brokers that verify transactions" in job.service.log_path.read_text()
    assert has_warned == (mode == "transactional" and version in UNVERIFIED)
    audit(job.service)
    job.feed(COUNT)
    kill_in_mid_batch(job, 400)
    lose_and_rebuild(job)
    finish(job, 2 * COUNT)


@pytest.mark.parametrize("mode", MODES)
def test_sql_leaves_topics_and_tables_as_one(new_orders, mode):
    job = new_orders(mode=mode, **BATCHES)
    job.feed(COUNT)
    kill_at(job.service, "stage-after-commit", "deliver-middle", *SETTLING)
    run_to_end(job)
    job.assert_complete(COUNT)
    audit(job.service)


@pytest.mark.parametrize("kind", KINDS)
def test_a_late_request_duplicates_nothing(stories, kind):
    for moment in MOMENTS:
        for single in (True, False):
            stories.late_request(kind, single, moment).assert_quiet()


def test_a_kill_as_a_quota_begins_duplicates_nothing(stories):
    stories.kills_as_a_quota_begins(3)


def test_postgresql_has_each_row_once(new_case, database):
    database.run("CREATE TABLE t (n int)")
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", **BATCHES})
    job.feed(*((None, {"n": n}) for n in range(COUNT)))
    kill_at(job.service, "stage-after-commit", *SETTLING)
    lose_and_rebuild(job)
    job.until_end()
    assert database.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(COUNT)]
    audit(job.service)


def test_a_shared_job_outlives_a_member(new_members):
    members = new_members(count=2)
    members.start()
    members.feed_on(1000)
    members.await_shares([0, 1])
    members[0].kill()
    members.await_shares([1])
    members.finish()
    audit(members[1])
