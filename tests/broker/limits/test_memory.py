"""memory.max.bytes bounds the memory whatever the records are like: the release build in a memory cgroup that has
24 MiB more than that.

What is charged to the group beside the process's own memory (page cache of the ledger, socket buffers) the kernel
can take back. With ONCESINK_SOAK=1 the backlog is 5 GB.
"""

import os
import random
import re
import tempfile
import threading
import time

import pytest

import service as service_module
from control_group import MemoryLimit
from full import FULL, SOAK, in_full_size
from job import MODES
from kafka import Kafka
from proxy import Api, answer
from record_batches import numbered, send
from shared_sql import POD
from wire import Error, asked, refusal

MIB = 1 << 20
BESIDE = 24 * MIB
LARGE = 1_000_000
DISTANT_RECORDS = 400_000
MAJOR_FAULTS_MAX = 2000     # reads of pages that were taken away: more would be thrashing
RUN_S_MAX = 900 if SOAK else 120


@pytest.fixture(autouse=True)
def release(monkeypatch):
    build = service_module.BUILD.parent / "release"
    assert (build / "oncesinkd").is_file(), "no release build: tools/setup and tools/test make it"
    monkeypatch.setattr(service_module, "BUILD", build)


@pytest.fixture(scope="module")
def topics(peer):
    """A broker with its logs on the disk. TMPDIR may be in memory, and two backlogs with their copies are 20 GB."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as logs, Kafka(log_dirs=logs) as kafka:
        yield peer.at(kafka.bootstrap)


class Watch:
    """The most memory that a process has had, and how often it had to read a page again."""

    def __init__(self, pid):
        self.pid, self.peak, self.faults = pid, 0, 0
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        while not self._over.wait(0.01):
            try:
                with open(f"/proc/{self.pid}/status") as status:
                    for line in status:
                        if line.startswith("VmHWM"):
                            self.peak = int(line.split()[1]) * 1024
                with open(f"/proc/{self.pid}/stat") as stat:
                    self.faults = int(stat.read().rpartition(")")[2].split()[9])
            except OSError:
                return

    def end(self):
        self._over.set()
        self._thread.join()
        assert self.peak > 0
        return self


def run_killed(job, limit, kill_at):
    """To the end of the backlog, killed once when the outputs hold so many records (None: not at all)."""
    watches = []
    for kill in (True, False) if kill_at else (False,):
        job.service.start("--until-end", ready=False, under=limit.under)
        watch = Watch(job.service.pid)
        if kill:
            deadline = time.monotonic() + RUN_S_MAX
            while sum(job.output_ends().values()) < kill_at:
                assert job.service.running(), f"{limit.kills()} killed for want of memory\n{job.service.log_tail()}"
                assert time.monotonic() < deadline, job.service.log_tail()
                time.sleep(0.01)
            job.service.kill()
        else:
            code = job.service.wait(RUN_S_MAX)
            assert code == 0, (f"exit {code}, {limit.kills()} killed for want of memory, peak {watch.peak / MIB:.1f} MiB\n"
                               f"{job.service.log_tail()}")
        watches.append(watch.end())
    return watches


def relay_within(job, memory, beside=BESIDE, kill_at=None):
    with MemoryLimit(memory + beside) as limit:
        began = time.monotonic()
        watches = run_killed(job, limit, kill_at)
        seconds = time.monotonic() - began
        kills = limit.kills()
    for watch in watches:
        print(f"\nmemory.max.bytes {memory / MIB:.0f} MiB: peak {watch.peak / MIB:.1f} MiB,"
              f" {watch.faults} major faults, {seconds:.1f} s in all", end="")
    assert kills == 0
    for watch in watches:
        assert watch.peak <= memory + beside, f"{watch.peak / MIB:.1f} MiB"
        assert watch.faults <= MAJOR_FAULTS_MAX


def large_job(new_job, mode, memory, partitions=3, **configs):
    return new_job(inputs={"in": partitions}, outputs={"out": partitions},
                   configs={"in": configs, "out": configs},
                   settings={**MODES[mode], "memory.max.bytes": memory, "batch.interval.ms": 1000})


def drop_topics(job):
    job.topics("delete_topics", topics=[*job.inputs, *job.outputs])


@pytest.mark.parametrize("memory, count", [(32 * MIB, 5000 if SOAK else 300), (4 * MIB, 1000 if SOAK else 90)])
@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
def test_a_backlog_of_large_records_is_relayed_though_killed_in_the_middle(new_job, mode, memory, count):
    """One batch of all there is; what was delivered before the kill is read back within the same limit."""
    job = large_job(new_job, mode, memory)
    job.feed(count, size=LARGE, style="plain")
    relay_within(job, memory, kill_at=count // 2)
    job.assert_exactly_once(count)
    drop_topics(job)


@in_full_size
@pytest.mark.parametrize("mode", ["idempotent", "transactional"] if FULL else ["idempotent"])
def test_many_partitions_of_large_records_take_turns(new_job, mode):
    """An answer for each at the same time would be 100 MB."""
    job = large_job(new_job, mode, 8 * MIB, partitions=100)
    job.feed(200, size=LARGE, style="plain")
    relay_within(job, 8 * MIB, kill_at=100)
    job.assert_exactly_once(200)
    drop_topics(job)


@in_full_size
def test_large_records_among_small_ones(new_job):
    job = large_job(new_job, "idempotent", 8 * MIB, partitions=12)
    for turn in range(3):
        job.feed(20_000, first=turn * 100_000, size=100)
        job.feed(48, first=turn * 100_000 + 50_000, size=LARGE, style="plain")
    relay_within(job, 8 * MIB, kill_at=30_000)
    job.assert_exactly_once(3 * 20_048)
    drop_topics(job)


@pytest.mark.parametrize("codec, size, count", [("zstd", LARGE, 300), ("gzip", 1000, 100_000)])
def test_records_that_compress_a_hundred_times(new_job, codec, size, count):
    """An answer of 256 KiB holds hundreds of megabytes of them."""
    job = large_job(new_job, "idempotent", 8 * MIB, partitions=12)
    job.feed(count, size=size, style="flat", codec=codec)
    relay_within(job, 8 * MIB, kill_at=count // 2)
    job.assert_exactly_once(count)
    drop_topics(job)


@pytest.mark.parametrize("codec, records", [
    ("zstd-java", lambda: numbered(400_000, 1000)),
    *[(codec, lambda: numbered(25_000, 4000)) for codec in ("zstd", "gzip", "lz4", "snappy-java")],
    ("zstd", lambda: [(None, b"")] * 500_000),
    ("zstd", lambda: [(None, b"", b"x" * 50_000)] * 2000),
], ids=["400-MB", "zstd", "gzip", "lz4", "snappy", "empty-records", "large-headers"])
def test_one_record_batch_that_unpacks_to_many_times_the_memory_is_relayed(new_job, topics, codec, records):
    job = large_job(new_job, "idempotent", 16 * MIB, partitions=1, **{"max.message.bytes": 16 * MIB})
    records = records()
    send(topics.bootstrap, *job.inputs, codec, records)
    relay_within(job, 16 * MIB, kill_at=len(records) // 2)
    job.assert_exactly_once(len(records))
    drop_topics(job)


def test_one_record_batch_of_400_mb_fills_a_table_within_a_pod(new_case, topics, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, text text)")
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.key": "value",
                                 "output.create.topics": "true"})
    send(topics.bootstrap, *job.inputs, "zstd-java", numbered(100_000, 4000))
    relay_within(job, 128 * MIB - BESIDE)
    assert database.rows("SELECT count(*), max(id), min(length(text)) FROM t") == [(100_000, 99_999, 4000)]


def test_a_record_that_would_exceed_the_control_group_stops_the_job_with_a_limit_that_holds_it(new_case, topics, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY, text text)")
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "output.table.key": "value",
                                 "output.create.topics": "true"})
    send(topics.bootstrap, *job.inputs, "zstd-java", numbered(1, 10) + numbered(1, 40 * MIB, first=1) + numbered(1, 10, first=2))
    with MemoryLimit(128 * MIB) as limit:
        job.service.start("--until-end", ready=False, under=limit.under)
        assert job.service.wait(RUN_S_MAX) == 78, job.service.log_tail()
    mib, = re.findall(r"-in\[0\]:1 has 40 MiB, and the job needs more than the 128 MiB.* to (\d+) MiB", job.service.log_tail())
    relay_within(job, int(mib) * MIB, beside=0)
    assert database.rows("SELECT id, length(text) FROM t ORDER BY 1") == [(0, 10), (1, 40 * MIB), (2, 10)]


@in_full_size
@pytest.mark.parametrize("kind", ["mirror", "sql", "ledger", "postgres"])
def test_no_size_of_a_record_leaves_the_end_to_the_kernel(new_case, topics, database, kind):
    database.run("CREATE TABLE t (id int, text text)")
    settings = {"mirror": {}, "sql": {"sql": "INSERT INTO output (value) SELECT value FROM batch WHERE value ->> 'id' = 0"},
                "ledger": {"output.table": "t", "output.create.tables": "true"},
                "postgres": {"output.table": "t", "output.database": database.address}}[kind]
    ends = {}
    for mib in (6, 10, 14, 20, 28, 44, 60):
        for shape, record in (("text", numbered(1, mib * MIB)), ("list", [(None, b'{"id":0,"text":[%s0]}' % (b"0," * (mib * MIB // 2)))])):
            job = new_case({"in": 1}, **settings)
            topics("create_topics", topics={f"{job.name}-{topic}": {"partitions": 1, "configs": {"max.message.bytes": 100 * MIB}}
                                            for topic in ("out", "error")})
            send(topics.bootstrap, *job.inputs, "zstd-java", record)
            with MemoryLimit(128 * MIB) as limit:
                for _ in range(2):      # the second start may find the batch in the ledger
                    job.service.start("--until-end", ready=False, under=limit.under)
                    ends.setdefault((shape, mib), []).append(job.service.wait(RUN_S_MAX))
    print(ends)
    assert ends["text", 6] == [0, 0]
    assert {code for codes in ends.values() for code in codes} <= {0, 78}, ends


@pytest.mark.parametrize("codec, records", [("zstd-java", lambda: numbered(1, 200 * MIB)),
                                            ("snappy", lambda: numbered(2000, 100_000))], ids=["record", "snappy"])
def test_what_unpacks_to_more_than_the_control_group_stops_the_job_before_the_kernel_does(new_job, topics, codec, records):
    job = large_job(new_job, "idempotent", 16 * MIB, partitions=1, **{"max.message.bytes": 16 * MIB})
    records = records()
    send(topics.bootstrap, *job.inputs, codec, records)
    with MemoryLimit(128 * MIB) as limit:
        job.service.start("--until-end", ready=False, under=limit.under)
        assert job.service.wait(RUN_S_MAX) == 78, job.service.log_tail()
    assert re.search(rf"-in\[0\]: .* 0 to {len(records) - 1} needs (200|190) MiB.* half of the 128 MiB", job.service.log_tail())
    relay_within(job, 1024 * MIB)
    assert sum(job.output_ends().values()) == len(records)
    drop_topics(job)


def test_an_aborted_record_that_exceeds_the_control_group_is_passed(new_job, topics):
    job = large_job(new_job, "idempotent", 16 * MIB, partitions=1)
    send(topics.bootstrap, *job.inputs, "zstd-java", numbered(1, 200 * MIB), commit=False)
    job.feed(10)
    relay_within(job, 16 * MIB)
    assert sum(job.output_ends().values()) == 10
    drop_topics(job)


@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
def test_a_record_that_is_larger_than_all_the_memory_passes_alone(new_job, mode):
    """Then it is what bounds the memory: it comes in an answer, another one is on its way, and one is sent."""
    size = 8 * LARGE
    job = large_job(new_job, mode, 4 * MIB, **{"max.message.bytes": 16 * MIB})
    for turn in range(4):
        job.feed(3000, first=turn * 10_000, size=100)
        job.feed(3, first=turn * 10_000 + 5000, size=size, style="plain")
    relay_within(job, 4 * MIB, beside=BESIDE + 3 * size, kill_at=6000)
    job.assert_exactly_once(4 * 3003)
    drop_topics(job)


def test_records_that_wait_for_one_partition_do_not_hold_all_the_others(proxied, peer, new_job):
    """In a copy by keys, every answer of the input has some of them, and is freed only with its last record."""
    kafka, proxy = proxied
    count = 400_000
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 3}, outputs={"out": 32}, partitioner="key",
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "memory.max.bytes": 16 * MIB})
    job.feed(count, size=100, style="plain")
    stall = proxy.add(answer(lambda request: refusal(request, Error.NOT_ENOUGH_REPLICAS)), api=Api.PRODUCE,
                      client=job.name, times=None, when=lambda request: asked(request)[0][1] == [0])
    job.service.start("--until-end")
    watch = Watch(job.service.pid)
    stall.await_hits(7)     # the tries of three seconds
    proxy.remove(stall)
    assert job.service.wait(RUN_S_MAX) == 0, job.service.log_tail()
    assert watch.end().peak <= 16 * MIB + BESIDE, f"{watch.peak / MIB:.1f} MiB"
    assert sum(job.output_ends().values()) == count
    drop_topics(job)


# ── a distant backlog ──

@pytest.fixture
def distant_job(proxied, peer, new_job):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 60}, outputs={"out": 60},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap})
    job.feed(DISTANT_RECORDS, size=1000, style="flat", codec="lz4")
    proxy.round_trip_s = 0.1
    yield job
    proxy.clear()
    drop_topics(job)


def resident_mib(pid):
    with open(f"/proc/{pid}/statm") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGESIZE") / MIB


def test_a_distant_backlog_takes_more_memory_and_gives_it_back(distant_job):
    distant_job.service.start()
    watch = Watch(distant_job.service.pid)
    distant_job.await_relayed(DISTANT_RECORDS)
    assert 48 * MIB + BESIDE < watch.end().peak <= 256 * MIB
    deadline = time.monotonic() + 30
    while resident_mib(distant_job.service.pid) > 32:
        assert time.monotonic() < deadline, resident_mib(distant_job.service.pid)
        time.sleep(0.1)


def test_a_distant_backlog_stays_within_its_control_group(distant_job):
    relay_within(distant_job, 128 * MIB - BESIDE)
    assert sum(distant_job.output_ends().values()) == DISTANT_RECORDS


# ── a backlog becomes dead letters ──

def set_aside_within_a_pod(new_case, database, value, thousands, **settings):
    """The manifests for Kubernetes allow 128 MiB, also for what is beside the process. Returns the job."""
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "on.bad.record": "set-aside",
                                 "output.create.topics": "true", **settings})
    for _ in range(thousands):
        job.feed(*[(None, value)] * 1000)
    job.service.start("--until-end", ready=False)
    watch = Watch(job.service.pid)
    assert job.service.wait(RUN_S_MAX) == 0, job.service.log_tail()
    print(f"\npeak {watch.end().peak / MIB:.1f} MiB", end="")
    assert watch.peak <= 128 * MIB - BESIDE
    return job


def test_a_member_sets_a_backlog_with_schemas_aside(new_case, database):
    database.run("CREATE TABLE t (id int PRIMARY KEY)")
    value = '{"schema":{"type":"struct","doc":"' + "x" * 3000 + '","fields":[{"field":"n","type":"int32"}]},"payload":{"n":1}}'
    set_aside_within_a_pod(new_case, database, value, 14, **POD)
    assert database.rows("SELECT state, count(*) FROM oncesink_set_aside GROUP BY 1") == [("kept", 14000)]


def test_postgresql_refuses_a_backlog_of_wide_rows(new_case, database):
    database.run(f"CREATE TABLE t (n int CHECK (n < 0), {', '.join(f'c{i:060} int' for i in range(100))})")
    job = set_aside_within_a_pod(new_case, database, {"n": 1}, 4)
    assert job.rows("SELECT count(*) FROM set_aside_records") == [(4000,)]


def test_records_that_become_large_rows_take_smaller_batches(new_case, database):
    """Each record of 30 bytes gets a value or a flag for 350 columns."""
    database.run(f"CREATE TABLE t ({', '.join(f'c{i} int' for i in range(350))})")
    job = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t"})
    for _ in range(200):
        job.feed(*[(None, {f"c{i % 350}": i}) for i in range(1000)])
    relay_within(job, 128 * MIB - BESIDE)
    assert database.rows("SELECT count(*) FROM t") == [(200_000,)]


def test_sql_that_multiplies_its_input_stays_within_a_pod(new_case):
    job = new_case({"in": 1}, sql="INSERT INTO output (key, value) SELECT each.value, batch.value || each.value "
                                  "FROM batch, json_each(batch.value, '$.items') AS each", **{"output.create.topics": "true"})
    for _ in range(4):
        job.feed(*[(None, {"items": list(range(20)), "text": random.Random(n).randbytes(1000).hex()}) for n in range(1000)])
    relay_within(job, 128 * MIB - BESIDE)
    assert job.rows("SELECT sum(outputs) FROM batches") == [(80_000,)]
