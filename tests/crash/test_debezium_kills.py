"""The job that the guide begins with copies a database with foreign keys, behind a real Debezium, while pgbench changes
the database and the job is killed. In the end the copy equals its source. The same with three processes that share the job,
while the database gains tables; CI leaves that out.

CI: 4 kills and 5,000 accounts. ONCESINK_SOAK=1: 20 kills and pgbench's 100,000 accounts. ONCESINK_SEED=N draws the
same moments and changes again.
"""

import random
import time

import pytest

from copies import await_equal, guide_settings
from full import SOAK, in_full_size
from pgbench import initialize, load
from seed import new_seed
from service import SLOWNESS
from shared_sql import Crew, holders

BATCH_S_MAX = 120 * SLOWNESS
EXTRA_KILLS_MAX = 20
PARTITIONS = 3


def kill_once(service, draw, aimed):
    """At any moment of the first seconds, or aimed at a batch. Returns whether a batch was left unsettled."""
    service.start()
    time.sleep(draw.uniform(0, 2))
    if aimed:
        deadline = time.monotonic() + BATCH_S_MAX
        while not service.in_doubt():
            assert service.running() and time.monotonic() < deadline, service.log_tail()
            time.sleep(0.0003)
        time.sleep(draw.uniform(0, 0.005))
    assert service.running(), service.log_tail()
    service.kill()
    return service.in_doubt() is not None


@pytest.mark.parametrize("tables", ["created", "with_foreign_keys"])
def test_kills_under_load_leave_a_copy_that_equals_its_source(source, new_capture, database, whole_database_job,
                                                              tmp_path, tables):
    kills, accounts = (20, 100_000) if SOAK else (4, 5000)
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}")
    draw, service = random.Random(seed), whole_database_job
    initialize(source, "tGpf")
    source.run(f"DELETE FROM pgbench_accounts WHERE aid > {accounts}")
    if tables == "with_foreign_keys":
        initialize(database, "tpf")
        _, options = guide_settings("Foreign keys and triggers")["output.database"].split("?")
        service.settings["output.database"] += f"?{options}"

    capture = new_capture(source, partitions=PARTITIONS)
    capture.catch_up()
    with load(source, tmp_path, accounts, seed):
        met = [kill_once(service, draw, aimed=number % 2 == 1) for number in range(kills)]
        while not any(met) and len(met) < kills + EXTRA_KILLS_MAX:
            met.append(kill_once(service, draw, aimed=True))
    assert any(met), "no kill met a batch"
    assert all(rows for rows in source.texts().values()), "the load has left a table empty"

    capture.catch_up()
    service.start()
    await_equal(service, source, database)
    service.stop()
    print(f"{tables}: {len(met)} kills, {sum(met)} of them in a batch; "
          f"{sum(sum(ends.values()) for ends in capture.ends().values())} records")


def add_table(source, number):
    source.run(f"CREATE TABLE added{number} (id int PRIMARY KEY, v text); "
               f"INSERT INTO added{number} SELECT id, 'new' FROM generate_series(1, 100) id")


@in_full_size
def test_three_members_with_a_pattern_copy_a_database_that_gains_tables(source, new_capture, database, whole_database_job,
                                                                        topics, tmp_path):
    """The guide's job, with two more settings. Each kill deletes a ledger. A member looks for topics at its start, and
    then every 30 s: so the one that was killed knows more topics than the others."""
    kills, accounts = 20, 100_000
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}")
    draw, service = random.Random(seed), whole_database_job
    assert service.settings["input.topics"].startswith("^")
    initialize(source, "tGpf")
    source.run(f"DELETE FROM pgbench_accounts WHERE aid > {accounts}")
    with Crew(service, 3) as crew:
        crew.start()        # before there is a topic
        capture = new_capture(source, partitions=PARTITIONS)
        capture.catch_up()
        with load(source, tmp_path, accounts, seed):
            for number in range(kills):
                crew[number % 3].await_log("are this process' now")
                add_table(source, number)
                source.run(f"UPDATE added{draw.randint(0, number)} SET v = '{number}' WHERE id % 2 = 0; "
                           f"DELETE FROM added{draw.randint(0, number)} WHERE id % 20 = {number}")
                time.sleep(draw.uniform(0, 2))
                assert all(member.running() for member in crew.services), crew.stories()
                crew.kill(number % 3)
                crew.start(number % 3)
                if number == kills // 2:
                    source.run("ALTER TABLE notes ADD COLUMN title text; UPDATE notes SET title = id")
            crew.await_true("three have partitions", lambda: len(holders(topics, service)) == 3)
        add_table(source, kills)    # no start finds this one
        capture.catch_up()
        await_equal(service, source, database)
        assert all(member.running() for member in crew.services), crew.stories()
        crew.stop()
    print(f"{kills} kills; {len(source.types())} tables, {sum(sum(ends.values()) for ends in capture.ends().values())} records")
