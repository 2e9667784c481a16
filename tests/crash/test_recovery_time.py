"""After a kill, with a batch of up to 100,000 records in doubt of which a part was written, the next process goes on
without waiting for any time-out of the dead one: request.timeout.ms is 30 s, transaction.timeout.ms 60 s.

Idempotent: first new output. Transactional: a reader of what is committed sees new output, and reads past what the
dead process left open. bench/relay.py measures how long it takes (kill-idempotent, kill-transactional).

In a shared job with SQL or a database, the others go on when the dead member's session has ended."""

import signal
import time

import pytest

from members import SESSION_S
from orders import PARTITIONS
from shared_sql import TO_TABLE, TO_TOPIC, Crew, group_offsets, holders

SOON_S = 15
KILLS = 2
TAKEOVER_S_MAX = SESSION_S + 3


def high(topics, job):
    ends = topics("ends", topics=list(job.outputs))
    return sum(each["high"] for parts in ends.values() for each in parts.values())


@pytest.mark.parametrize("count", [3000, 100_000])
def test_the_first_new_output_comes_in_time(new_job, topics, count):
    job = new_job(settings={"batch.interval.ms": 100})
    job.feed(count, style="plain")
    job.service.start(delay_us=30 if count > 3000 else 300)
    deadline = time.monotonic() + 120
    while high(topics, job) < count // 3:
        assert time.monotonic() < deadline, job.service.log_tail()
    job.service.kill()
    time.sleep(0.1)
    before = high(topics, job)
    assert before < count and job.service.in_doubt()["planned"] == count
    job.service.start(ready=False)
    while high(topics, job) == before:
        assert time.monotonic() < job.service.began + 30, job.service.log_tail()
    took_s = time.monotonic() - job.service.began
    job.await_relayed(count)
    job.service.stop()
    job.assert_exactly_once(count)
    print(f"\nfirst new output {1000 * took_s:.0f} ms after the start (batch of {count})")
    assert took_s < SOON_S, f"{took_s:.3f} s\n{job.service.log_tail()}"


def ends_of(topics, job, which):
    return {(topic, partition): end[which]
            for topic, parts in topics("ends", topics=list(job.outputs)).items()
            for partition, end in parts.items()}


def kill_in_mid_batch(job, topics, count):
    """Feeds a batch and kills its process when a third of it is written; how far that is."""
    before = high(topics, job)
    job.feed(count, style="plain")
    job.service.start(delay_us=30 if count > 3000 else 300)
    deadline = time.monotonic() + 120
    while high(topics, job) < before + count // 3:
        assert time.monotonic() < deadline, job.service.log_tail()
    job.service.kill()
    time.sleep(0.1)
    assert job.service.in_doubt()["planned"] == count
    return ends_of(topics, job, "high")


@pytest.mark.parametrize("count", [3000, 100_000])
def test_the_first_committed_output_comes_in_time(new_job, topics, count):
    job = new_job(settings={"batch.interval.ms": 100, "delivery.mode": "transactional",
                            "log.level": "debug"})
    freed_s, seen_s = [], []
    for kill in range(KILLS):
        left = kill_in_mid_batch(job, topics, count)
        assert job.tally()["records"] == kill * count
        stable = ends_of(topics, job, "stable")
        held = [place for place, end in left.items() if stable[place] < end]
        assert held, "nothing of the dead transaction is in the way"
        freed, seen = None, None
        job.service.start(ready=False)
        while seen is None:
            stable = ends_of(topics, job, "stable")
            now_s = time.monotonic() - job.service.began
            assert now_s < 30, job.service.log_tail()
            if freed is None and all(stable[place] >= left[place] for place in held):
                freed = now_s
            if any(stable[place] > left[place] + 1 for place in left):  # behind the abort's mark
                seen = now_s
        assert job.tally()["records"] > kill * count
        freed_s.append(freed)
        seen_s.append(seen)
        job.await_relayed((kill + 1) * count)
        job.service.stop()
    job.assert_exactly_once(KILLS * count)
    print(f"\nbatch of {count}: first committed output {[round(1000 * each) for each in seen_s]} ms"
          f" after the start, readers held up for {[round(1000 * each) for each in freed_s]} ms")
    assert max(seen_s + freed_s) < SOON_S, f"{seen_s} s, {freed_s} s\n{job.service.log_tail()}"


@pytest.mark.parametrize("pipeline, moment", [(TO_TOPIC, "deliver-last-acked"), (TO_TABLE, "database-before-commit")],
                         ids=["to_kafka", "to_postgres"])
def test_the_others_go_on_in_time_after_a_members_death(new_orders, topics, database, pipeline, moment):
    """Its machine is gone, so its connections and its transaction stay open."""
    database.run("CREATE TABLE orders (id text, cents int)")
    job = new_orders(pipeline=pipeline, **{"on.bad.record": "set-aside", "batch.interval.ms": 100},
                     **({"output.database": database.address} if pipeline == TO_TABLE else {}))
    with Crew(job.service, 3) as crew:
        crew.start(0, failpoint=f"{moment}:hang")
        crew.start(1, 2)
        crew.await_true("each has a partition", lambda: len(holders(topics, job.service)) == 3)
        job.feed(1000 * PARTITIONS)
        crew.await_true("one hangs", lambda: sum(group_offsets(topics, job.service).values()) == 1000 * (PARTITIONS - 1))
        time.sleep(0.5)
        crew[0].signal(signal.SIGSTOP)
        took_s = crew.await_true("they go on", lambda: sum(group_offsets(topics, job.service).values()) == 1000 * PARTITIONS)
        crew.kill(0)
        crew.stop()
    print(f"\nfirst new output {1000 * took_s:.0f} ms after a member's death")
    assert took_s < TAKEOVER_S_MAX, crew.stories()
