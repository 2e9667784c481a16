"""Three members without volumes take orders, with bad and refused ones among them. Each kill deletes the ledger. Members
are also paused for longer than their session, one hangs in COPY, and PostgreSQL crashes. Rows, outputs and dead letters
equal what an independent program computes.

CI: 4 kills, a pause and a crash within 40,000 orders. ONCESINK_SOAK=1: 30, 5 and 3 within 500,000.
Outside CI it also runs through PgBouncer.
"""

import contextlib
import json
import random
import signal
import time

import pytest

from full import FULL, SOAK
from members import SESSION_S
from orders import PARTITIONS, cents, is_bad
from postgres import Pooler, Postgres
from shared_sql import TO_TABLE, TO_TOPIC, Crew, group_offsets, lose_ledger

KILLS, PAUSES, CRASHES, COUNT = (30, 5, 3, 500_000) if SOAK else (4, 1, 1, 40_000)
CENTS_MAX = 9990    # PostgreSQL refuses more: one order in a thousand
IN_DATABASE = ["database-after-commit", "database-before-note", "database-before-commit", "takeover-before-claim"]
IN_KAFKA = ["deliver-last-acked", "settle-before-commit", "transaction-after-commit", "takeover-after-claim"]
SETTINGS = {"on.bad.record": "set-aside", "batch.interval.ms": 50, "batch.max.records": 1000}


class Storm:
    """Each event has its share of the orders, which come while it happens."""

    def __init__(self, job, crew, moments):
        self.job, self.crew, self.moments = job, crew, moments
        self.draw = random.Random(52)
        self.fed = self.share = self.kills = 0

    def committed(self):
        return sum(group_offsets(self.job.topics, self.job.service).values())

    def feed(self, part=1.0):
        count = int(self.share * part)
        self.job.feed(count, first=self.fed)
        self.fed += count

    def await_all(self):
        self.crew.await_true("the group's offsets have followed", lambda: self.committed() == self.fed, pause_s=0.3)

    def feed_until(self, what, condition):
        """In small parts, so that a member still gets some when it has got its partition."""
        for _ in range(100):
            self.feed(0.01)
            time.sleep(0.3)
            if condition():
                return
        self.crew.await_true(what, condition)

    def renew(self, number, **how):
        self.crew[number].await_log(r"\bready\b")
        self.crew[number].stop()
        lose_ledger(self.crew[number])
        self.crew.start(number, **how)

    def kill(self):
        """By turns at any moment of its work, and at a chosen one."""
        number = self.draw.randrange(3)
        self.kills += 1
        if self.kills % 2 == 0:
            self.renew(number, failpoint=f"{self.moments[self.kills // 2 % len(self.moments)]}:kill")
            self.feed_until("the failpoint is reached", lambda: not self.crew[number].running())
        else:
            self.crew[number].await_log("are this process' now")
            self.feed(0.5)
            time.sleep(self.draw.uniform(0, 0.1))
        self.crew.kill(number)
        self.crew.start(number)

    def pause(self):
        member = self.crew[self.draw.randrange(3)]
        member.await_log("are this process' now")
        self.feed(0.5)
        member.signal(signal.SIGSTOP)
        time.sleep(SESSION_S + 1)
        self.await_all()    # without it
        member.signal(signal.SIGCONT)

    def run(self, events):
        self.share = COUNT // (len(events) + 1)
        self.draw.shuffle(events)
        self.crew.start()
        for number, event in enumerate(events, 1):
            event()
            self.feed((number * self.share - self.fed) / self.share)
        self.job.feed(COUNT - self.fed, first=self.fed)
        self.fed = COUNT
        self.await_all()


def test_sql_from_kafka_to_kafka(new_orders):
    job = new_orders(mode="transactional", pipeline=TO_TOPIC, **SETTINGS)
    with Crew(job.service, 3) as crew:
        storm = Storm(job, crew, IN_KAFKA)
        storm.run([storm.kill] * KILLS + [storm.pause] * PAUSES)
        crew.stop()
        bad = sum(map(is_bad, range(COUNT)))
        assert job.check(COUNT) == {"output": COUNT - bad, "error": bad, "doubled": 0, "missing": 0, "wrong": 0}


@pytest.mark.parametrize("way", ["direct", "pooled"] if FULL else ["direct"])
def test_rows_and_dead_letters(new_orders, way):
    with contextlib.ExitStack() as stack:
        # The server's own setting would lose commits in a kill.
        server = stack.enter_context(Postgres(synchronous_commit="off", wal_writer_delay="10s"))
        database = server.create("shop")
        database.run(f"SET synchronous_commit = on; CREATE TABLE orders (id text, cents int CHECK (cents <= {CENTS_MAX}))")
        address = stack.enter_context(Pooler(server)).address("shop") if way == "pooled" else database.address
        job = new_orders(pipeline=TO_TABLE, **{**SETTINGS, "output.database": address})
        crew = stack.enter_context(Crew(job.service, 3))
        storm = Storm(job, crew, IN_DATABASE + IN_KAFKA)

        def crash():
            storm.feed(0.5)
            server.kill()
            server.start()

        def is_in_copy():
            return database.rows("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND "
                                 "query LIKE '%COPY%' AND wait_event = 'ClientRead' AND "
                                 "query_start < now() - interval '1s'") != [(0,)]

        def hang():
            """As when its machine is gone: neither Kafka nor PostgreSQL hears of it again."""
            for _ in range(5):      # PostgreSQL ends a COPY by itself at a row that it refuses
                storm.await_all()
                crew.kill(0)
                crew.start(0, failpoint="database-in-copy:hang")
                crew[0].await_log("are this process' now")
                storm.feed_until("it hangs", lambda: "failpoint" in crew[0].log())
                crew[0].signal(signal.SIGSTOP)
                time.sleep(1.5)
                if is_in_copy():
                    break
            else:
                raise AssertionError("it never hung in COPY")
            storm.await_all()
            assert any("has ended the transaction that the last owner" in crew[number].log() for number in (1, 2))
            crew.kill(0)
            crew.start(0)

        storm.run([storm.kill] * KILLS + [storm.pause] * PAUSES + [crash] * CRASHES + [hang])
        database.await_rows("SELECT count(*) FROM oncesink_set_aside WHERE state <> 'kept'", [(0,)])
        crew.stop()

        good = [number for number in range(COUNT) if not is_bad(number)]
        refused = [number for number in good if cents(number) > CENTS_MAX]
        assert database.run("COPY (SELECT * FROM orders ORDER BY id) TO STDOUT").splitlines() == [
            f"o-{number:010d}\t{cents(number)}" for number in good if cents(number) <= CENTS_MAX]
        assert database.rows(f"SELECT record_offset * {PARTITIONS} + partition FROM oncesink_set_aside ORDER BY 1") == [
            (number,) for number in sorted({*range(COUNT)} - {*good} | {*refused})]
        found = job.topics("check_orders", output=job.output, error=job.error, count=COUNT, isolation="read_committed")
        assert sorted(json.loads(row)["is"]["id"] for row in found["rows"]) == [f"o-{number:010d}" for number in refused]
        assert (found["error"], found["wrong"], found["output"]) == (COUNT - len(good), 0, 0)
