"""A shared job goes from an earlier release to today's program, one member after the other, while records come.

    ONCESINK_BEFORE=BUILD pytest tests/releases/rolling_upgrade.py

BUILD is a folder with that release's oncesinkd. No stage runs this file, since it needs such a build.
The first member stops gracefully, the second is killed, and the third also loses its ledger. Between two of these, each
member must deliver.
"""

import os
import time

import pytest

from orders import cents, is_bad
from shared_sql import TO_TABLE, TO_TOPIC, Crew, group_offsets, lose_ledger

BEFORE = ["sh", "-c", 'shift; exec "$0" "$@"', os.path.abspath(os.environ["ONCESINK_BEFORE"]) + "/oncesinkd"]
SHARE = 600


def replace(service, number):
    if number == 0:
        service.stop()
    else:
        service.kill()
        service.wait()
    if number == 2:
        lose_ledger(service)
    service.start()


def versions(services):
    return {os.readlink(f"/proc/{service.process.pid}/exe") for service in services}


def test_a_mirror(new_members):
    members = new_members()
    members.start(under=BEFORE)
    members.feed_on(rate=600)
    for number in range(3):
        members.await_shares([0, 1, 2])
        assert len(versions(members.services)) == (2 if number else 1)
        replace(members[number], number)
    members.await_shares([0, 1, 2])
    members.finish()


@pytest.mark.parametrize("pipeline", [TO_TOPIC, TO_TABLE], ids=["topic", "table"])
def test_sql(new_orders, database, pipeline):
    database.run("CREATE TABLE orders (id text, cents int)")
    place = {"output.database": database.address} if pipeline == TO_TABLE else {"mode": "transactional"}
    job = new_orders(pipeline=pipeline, **place, **{"on.bad.record": "set-aside", "batch.interval.ms": 50})
    count = 0

    def feed():
        nonlocal count
        job.feed(SHARE, first=count)
        count += SHARE

    def await_each_member():
        def batches():
            return [service.one("SELECT count(*) AS n FROM batches WHERE records > 0")["n"] for service in crew.services]

        before, deadline = batches(), time.monotonic() + 120
        while not all(now > then for now, then in zip(batches(), before)):
            assert time.monotonic() < deadline, crew.stories()
            feed()
            time.sleep(0.3)

    with Crew(job.service, 3) as crew:
        for service in crew.services:
            service.start(under=BEFORE)
        for number in range(3):
            await_each_member()
            assert len(versions(crew.services)) == (2 if number else 1)
            feed()
            replace(crew[number], number)
        await_each_member()
        crew.await_true("all is committed", lambda: sum(group_offsets(job.topics, job.service).values()) == count)
        database.await_rows("SELECT count(*) FROM oncesink_set_aside WHERE state <> 'kept'" if pipeline == TO_TABLE else "SELECT 0", [(0,)])
        crew.stop()
    good = [number for number in range(count) if not is_bad(number)]
    if pipeline == TO_TOPIC:
        assert job.check(count) == {"output": len(good), "error": count - len(good), "doubled": 0, "missing": 0, "wrong": 0}
    else:
        assert database.rows("SELECT * FROM orders ORDER BY id") == [(f"o-{number:010d}", cents(number)) for number in good]
        found = job.topics("check_orders", output=job.output, error=job.error, count=count, isolation="read_committed")
        assert (found["error"], found["wrong"]) == (count - len(good), 0)
