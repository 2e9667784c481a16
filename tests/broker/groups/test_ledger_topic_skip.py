"""An idempotent job with ledger.topic writes to no other topic (K12, the mode)."""

import re
import shlex

import pytest

from recover import recover

SQL = "INSERT INTO db.t (n) SELECT value ->> 'n' FROM batch"


@pytest.mark.parametrize("bad", ["no JSON", {"n": 100}], ids=["record", "row"])
def test_what_a_person_skips_is_kept_and_gets_no_dead_letter(new_case, database, name, bad):
    database.run("CREATE TABLE t (n int CHECK (n < 100))")
    case = new_case({"in": 1}, sql=SQL, **{
        "output.database": database.address, "ledger.topic": f"{name}-ledger", "delivery.mode": "idempotent",
        "on.bad.record": "stop", "output.create.topics": "true", "session.timeout.ms": 1500, "heartbeat.interval.ms": 200})
    case.feed((None, {"n": 1}), (None, bad), (None, {"n": 2}))
    case.until_end(77)
    advice = re.search(r"oncesink-recover (skip \S+ --(record|row) \S+ --reason \w+)", case.service.log())
    done = recover(*shlex.split(advice[1]), "--yes")
    assert done.code == 0, done
    case.until_end()
    assert database.rows("SELECT n FROM t ORDER BY n") == [(1,), (2,)]
    assert case.rows("SELECT ifnull(error_topic, '') FROM set_aside_records") == [("",)]
    assert case.rows("SELECT topic FROM oncesink_output") == []
    assert recover("verify", case.service.file).code == 0
