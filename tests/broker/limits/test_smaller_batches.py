"""A batch that needs too much memory or CPU time gets smaller, and one such record is named (S5, the smaller batch).

Each job runs with a cap on its data segment. ONCESINK_DEADLINE_MS takes the place of SQL's 30 s."""

import os
import pathlib
import re
import signal
import time

import pytest

from recover import follow, recover
from service import PRESET, wait_until
from shared_sql import POD

MIB = 1 << 20
SMALL = {"memory.max.bytes": 4 * MIB, "batch.interval.ms": 0, "output.create.topics": "true"}
CPU_MS = 1000
BOTH_KINDS = pytest.mark.parametrize("kind", [{}, POD], ids=["lone", "member"])
NEEDS_FAILPOINTS = pytest.mark.skipif(PRESET == "release", reason="this build has no failpoints")
SHRINKS = r"the batch keeps \d+ of its \d+ records"

# A record's `n` says how many bytes it becomes, or how many steps it takes; -1 never ends.
WIDE = "INSERT INTO output (key, value) SELECT key, printf('%.*c', value ->> 'n', 'x') FROM batch;"
SLOW = """CREATE TABLE IF NOT EXISTS t (key TEXT, steps INTEGER);
INSERT INTO t SELECT key, (WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i <> value ->> 'n')
                           SELECT count(*) FROM c) FROM batch;"""


def start(case, cpu_ms=None):
    """A sanitizer's shadow memory would count as data."""
    cap = () if PRESET in ("asan", "tsan") else ("prlimit", f"--data={512 * MIB}")
    case.service.start("--until-end", ready=False, under=cap, environment={"ONCESINK_DEADLINE_MS": str(cpu_ms or "")})


def run(case, code=0, **how):
    """Returns the log."""
    start(case, **how)
    assert case.service.wait(240) == code, case.service.log_tail()
    return case.service.log()


def feed(case, numbers, partition=0):
    """Returns the keys."""
    keys = [f"{partition}-{index}" for index in range(len(numbers))]
    case.feed(*[(key, {"n": n}) for key, n in zip(keys, numbers, strict=True)], partition=partition)
    return keys


def sent(case):
    return sorted(key for key, _ in case.read("out"))


@BOTH_KINDS
def test_sql_that_sends_too_much_takes_smaller_batches_and_then_larger_ones(new_case, kind):
    case = new_case({"in": 2}, sql=WIDE, **SMALL, **kind)
    keys = [key for partition in (0, 1) for key in feed(case, [100_000] * 30 + [1] * 1500, partition)]
    assert re.search("needs more memory than memory.max.bytes.*" + SHRINKS, run(case))
    assert sent(case) == sorted(keys)
    sizes = [size for size, in case.rows("SELECT records FROM batches ORDER BY batch")]
    assert max(sizes) > sizes[0], sizes
    assert case.rows("SELECT count(*) FROM batches WHERE limited_by = 'records'") == [(0,)]


def test_a_pattern_past_the_limits_stops_the_job_and_blames_no_record(new_case):
    case = new_case({"in": 1}, sql="INSERT INTO output (value) SELECT value FROM batch WHERE value REGEXP '^.{1,4096}$'",
                    **SMALL, **{"on.bad.record": "set-aside"})
    feed(case, [1, 2])
    assert "it is too costly" in run(case, 77)
    assert case.rows("SELECT count(*) FROM set_aside_records") == [(0,)]


@BOTH_KINDS
def test_sparse_records_for_a_wide_table_all_arrive(new_case, database, kind):
    """Each row has a thousand nulls. The later batches are read ahead."""
    database.run(f"CREATE TABLE t (n int, {', '.join(f'c{each} int' for each in range(1000))})")
    case = new_case({"in": 2}, **SMALL, **kind, **{"output.database": database.address, "output.table": "t"})
    for partition in (0, 1):
        case.feed(*[(None, {"n": n, f"c{n % 1000}": n}) for n in range(partition, 6000, 2)], partition=partition)
    assert re.search(SHRINKS, run(case))
    assert database.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(6000)]


def test_a_trigger_that_sends_too_much_takes_smaller_batches(new_case):
    case = new_case({"in": 1}, **SMALL, **{"output.table": "t", "output.table.key": "none"}, sql="""
        CREATE TABLE IF NOT EXISTS t (n INTEGER);
        CREATE TEMP TRIGGER send AFTER INSERT ON t BEGIN
            INSERT INTO output (key, value) VALUES (new.n, printf('%.*c', 100000, 'x'));
        END;""")
    feed(case, range(100))
    assert re.search(SHRINKS, run(case))
    assert case.rows("SELECT n FROM t ORDER BY n") == [(n,) for n in range(100)]
    assert sent(case) == sorted(map(str, range(100)))


def test_a_retry_that_sends_too_much_takes_smaller_batches(new_case):
    refusing = "INSERT INTO set_aside SELECT topic, partition, offset, 'not yet' FROM batch;"
    case = new_case({"in": 2}, sql=refusing + WIDE, **SMALL)
    keys = feed(case, [100_000] * 40) + feed(case, [100_000] * 40, partition=1)
    run(case)
    (case.service.folder / "pipeline.sql").write_text(WIDE)
    assert recover("retry", case.service.file, "--yes").code == 0
    assert re.search(SHRINKS, run(case))
    assert sent(case) == sorted(keys)


@pytest.mark.parametrize("is_postgres", [False, True], ids=["ledger", "postgres"])
def test_a_record_that_is_larger_than_the_memory_is_stored(new_case, database, topics, is_postgres):
    columns = "a text"
    database.run(f"CREATE TABLE t ({columns})")
    place = {"output.database": database.address} if is_postgres else {"sql": f"CREATE TABLE IF NOT EXISTS t ({columns});"}
    case = new_case({"in": 1}, **SMALL, **place, **{"output.table": "t"})
    topics("alter_configs", topic=f"{case.name}-in", configs={"max.message.bytes": 8 * MIB})
    case.feed(*[(None, {"a": "x" * size}) for size in (1, 5 * MIB, 2)])
    run(case)
    assert (database if is_postgres else case).rows("SELECT length(a) FROM t ORDER BY 1") == [(1,), (2,), (5 * MIB,)]


@BOTH_KINDS
@pytest.mark.parametrize("way_out", ["memory", "policy", "skip"])
def test_one_record_that_needs_too_much_is_named_and_each_way_out_works(new_case, kind, way_out):
    """3.5 MB are within the limit, and 5 MB aren't."""
    sql = WIDE.replace("printf('%.*c', value ->> 'n', 'x')", "length(randomblob(value ->> 'n'))")
    case = new_case({"in": 2}, sql=sql, **SMALL, **kind)
    keys = feed(case, [1, 3_500_000] + [1] * 50 + [5_000_000] + [1] * 50) + feed(case, [1] * 50, partition=1)
    said = run(case, 77).splitlines()[-1]
    assert f"'{case.name}-in'[0] offset 52: raise memory.max.bytes, or set on.bad.record=set-aside" in said, said
    if way_out == "skip":
        follow(case.service, "skip")
    else:
        case.service.settings.update({"memory.max.bytes": 8 * MIB} if way_out == "memory" else {"on.bad.record": "set-aside"})
    run(case)
    assert sent(case) == sorted(key for key in keys if key != "0-52" or way_out == "memory")
    assert way_out != "policy" or [key for key, _ in case.read("error")] == ["0-52"]


@NEEDS_FAILPOINTS
def test_slow_sql_takes_smaller_batches(new_case):
    """Its time grows with the batch: 10^12 steps for all records, and few for less than fifty."""
    case = new_case({"in": 1}, **SMALL, sql=SLOW.replace("value ->> 'n'", "(SELECT iif(count(*) < 50, 1, 1e12) FROM batch)"))
    keys = feed(case, [1] * 60)
    assert re.search("needs more than 30 s of CPU time.*" + SHRINKS, run(case, cpu_ms=CPU_MS))
    assert case.rows("SELECT key FROM t ORDER BY rowid") == [(key,) for key in keys]


@NEEDS_FAILPOINTS
def test_a_record_for_which_sql_never_ends_is_found_in_two_runs(new_case):
    case = new_case({"in": 1}, sql=SLOW, **{"batch.interval.ms": 0})
    feed(case, [1] * 3000 + [-1] + [1] * 1000)
    log = run(case, 77, cpu_ms=CPU_MS)
    assert f"'{case.name}-in'[0] offset 3000: make the SQL faster" in log and len(re.findall(SHRINKS, log)) == 1, log
    assert case.rows("SELECT count(*) FROM t") == [(3000,)]


@NEEDS_FAILPOINTS
def test_sql_that_never_ends_stops_the_job_and_blames_no_record(new_case):
    case = new_case({"in": 1}, **{"on.bad.record": "keep"}, sql="""CREATE TABLE IF NOT EXISTS t (n INTEGER);
        WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) INSERT INTO t SELECT count(*) FROM c;""")
    feed(case, [1] * 1000)
    log = run(case, 77, cpu_ms=CPU_MS)
    assert "it fails without any record, too: make the SQL faster" in log and len(re.findall(SHRINKS, log)) == 1, log
    assert case.rows("SELECT count(*) FROM set_aside_records") == [(0,)]


@NEEDS_FAILPOINTS
def test_the_time_for_which_sql_is_frozen_does_not_count(new_case):
    """The SQL never ends, so only its limit ends the job. The job is frozen for longer than that limit."""
    limit_ms = 2000
    case = new_case({"in": 1}, sql=SLOW)
    feed(case, [-1])
    start(case, cpu_ms=limit_ms)
    case.service.await_log("ready")
    before_ms = cpu_ms_of(case.service.pid)
    wait_until(lambda: cpu_ms_of(case.service.pid) > before_ms + 300)
    case.service.signal(signal.SIGSTOP)
    time.sleep(limit_ms / 1000 + 0.5)
    case.service.signal(signal.SIGCONT)
    os.waitid(os.P_PID, case.service.pid, os.WEXITED | os.WNOWAIT)
    assert cpu_ms_of(case.service.pid) >= limit_ms - 50
    assert case.service.wait() == 77 and "needs more than 30 s of CPU time" in case.service.log()


def cpu_ms_of(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) * 1000 // os.sysconf("SC_CLK_TCK")
