"""A campaign of accidents that need a person. Each day draws a kind of job, and up to three accidents, at once or in turn.

The operator only pastes printed commands, and takes any of the offered ones. The day must end with a running job, within
three commands for each accident. It may lose or duplicate no more than the operator has accepted with --yes. Neither a
warning nor `mend --yes` accepts a loss.

ONCESINK_DAYS=N sets the number of days. A failure names its day, which ONCESINK_SEED=DAY ONCESINK_DAYS=1 plays again.
ONCESINK_KINDS=REGEX leaves out the days of other kinds of job.
"""

import collections
import concurrent.futures
import itertools
import os
import random
import re
import time

import pytest

from accidents import KINDS, Day, Operator
from full import FULL, SOAK, campaign_s
from seed import new_seed
from trouble import make_internal_topics

CHOSEN = [kind for kind in KINDS if re.search(os.environ.get("ONCESINK_KINDS", ""), kind)]
DAYS = int(os.environ.get("ONCESINK_DAYS") or (500 if FULL else len(CHOSEN)))
AT_ONCE = 4
COMMANDS_MAX = 3    # for each accident

KILLS = ("plan-after-commit", "deliver-middle", "stage-after-commit", "transaction-before-commit",
         "transaction-after-commit", "settle-before-commit")
MID_BATCH = ("plan-after-commit", "deliver-middle", "stage-before-commit", "transaction-before-offsets",
             "transaction-before-commit", "database-before-commit", "mark-before", "settle-before-commit")
RECREATIONS = ("recreate_input", "shrink_input", "recreate_output")
AT_WORK = ("recreate_input", "shrink_input", "recreate_output", "expire_input", "restore_database",
           "delete_ledger_topic")
# With ledger.topic, the job needs nobody as long as it has the file or the topic.
HARMLESS = ({"kill", "lose_ledger", "restore_ledger"}, {"kill", "delete_ledger_topic"})


def accidents_of(day):
    return ["kill", "send_bad", "delete_group", "recreate_input", "shrink_input", "expire_input",
            *["lose_ledger", "restore_ledger"] * day.volumes,
            *["recreate_output"] * bool(day.output), *["restore_database"] * bool(day.database),
            *["delete_ledger_topic"] * bool(day.ledger_topic)]


def kind_of(seed):
    return list(KINDS)[seed % len(KINDS)]


def draw_day(topics, postgres, folder, seed, rand):
    kind = kind_of(seed)
    is_shared, is_old = kind.startswith("shared"), rand.random() < 0.4
    day = Day(topics, postgres, folder / str(seed), f"day{seed}", kind, partitions=rand.choice([2, 3]),
              members=rand.choice([1, 2]) if is_shared else 1, volumes=not is_shared or rand.random() < 0.4,
              settings={"ledger.keep.batches": 1, "batch.max.records": 15} if is_old else {})
    day.story.append(f"day {seed}: {kind}, {len(day.services)} processes, volumes: {day.volumes}, old: {is_old}")
    return day, is_old


def live_before(day, is_old, rand):
    day.send(60)
    day.must_run()
    backs_up_early = rand.random() < 0.5    # then the backup of an old job is older than the retention, too
    if backs_up_early:
        day.back_up()
    if is_old:
        day.age()
    day.send(rand.choice([10, 60]))
    day.must_run()
    if not backs_up_early:
        day.back_up()
        day.send(40)
        day.must_run()


def happen(day, accident, rand):
    if accident == "kill":
        step = rand.choice(KILLS)
        day.story.append(f"!! kill at {step}")
        day.send(100)
        day.run(failpoint=f"{step}:kill")
    elif accident in RECREATIONS and rand.random() < 0.5:
        step = rand.choice(MID_BATCH)
        day.story.append(f"!! {accident} at {step}")
        day.send(100)
        with day.frozen_at(step):
            getattr(day, accident)()
            day.send(rand.choice([0, 20, 400]))
    elif accident in AT_WORK and rand.random() < 0.3:
        day.story.append(f"!! {accident}, while the job runs")
        day.start()
        day.send(20)
        time.sleep(rand.uniform(0.3, 1.5))      # it is starting, busy or idle
        getattr(day, accident)()
        day.send(rand.choice([20, 200]))
        time.sleep(rand.uniform(0, 1))
        for service in day.services:
            service.kill()
        day.finish()
    else:
        day.story.append(f"!! {accident}")
        getattr(day, accident)()


def assert_unharmed(day, operator):
    assert not operator.done, f"{day.told()}\nit has needed commands: {operator.done}"
    day.assert_each_once()
    assert sorted(day.in_ledger()) == list(range(day.sent)), f"{day.told()}\nthe ledger's table is wrong"


def play(topics, postgres, folder, seed):
    """What the day has cost."""
    rand = random.Random(seed)
    day, is_old = draw_day(topics, postgres, folder, seed, rand)
    try:
        operator = Operator(day, rand)
        accidents = rand.sample(accidents_of(day), rand.randint(1, 3))
        live_before(day, is_old, rand)
        day.send(30)
        for accident in accidents:
            happen(day, accident, rand)
            if accident == accidents[-1] or rand.random() < 0.4:
                day.send(rand.choice([20, 200]))
                operator.recover()
                day.send(10)
        operator.recover()
        missing, doubled = day.assert_as_announced()
        if day.ledger_topic and any(set(accidents) <= each for each in HARMLESS):
            assert_unharmed(day, operator)
        assert len(operator.done) <= COMMANDS_MAX * len(accidents), f"{day.told()}\ntoo many commands: {operator.done}"
        return collections.Counter({"days": 1, "accidents": len(accidents), "commands": len(operator.done),
                                    "days with a loss": bool(missing), "days with duplicates": bool(doubled),
                                    **collections.Counter(f"refused {each}" for each in operator.refused)})
    finally:
        (folder / str(seed) / "story.txt").write_text(day.told())
        day.close()


def test_printed_commands_bring_the_job_back_and_announce_what_it_costs(topics, postgres, tmp_path):
    first = new_seed()
    has_limit = FULL and "ONCESINK_DAYS" not in os.environ and (not SOAK or "ONCESINK_MINUTES" in os.environ)
    deadline = time.monotonic() + campaign_s() if has_limit else None
    totals, failures = collections.Counter(), []
    assert CHOSEN, f"ONCESINK_KINDS matches none of {list(KINDS)}"
    seeds = itertools.islice((seed for seed in itertools.count(first) if kind_of(seed) in CHOSEN), DAYS)
    print("seed", first)
    make_internal_topics(topics)

    def attempt(seed):
        if deadline and time.monotonic() > deadline:
            return
        try:
            totals.update(play(topics, postgres, tmp_path, seed))
        except (AssertionError, RuntimeError) as error:
            failures.append(f"day {seed} ({tmp_path / str(seed)}): {str(error).splitlines()[-1]}")
            print(failures[-1], flush=True)

    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(attempt, seeds))
    print(dict(totals))
    assert not failures, "\n".join(failures)
    assert totals["commands"] > 0 or DAYS < len(KINDS)


@pytest.mark.parametrize("kind", ["topic-sql", "topic-sqlite"])
def test_with_ledger_topic_the_loss_of_the_file_or_of_the_topic_needs_no_command(topics, tmp_path, name, kind):
    """Each loss leaves one copy of the ledger, from which the next start makes the other one."""
    day = Day(topics, None, tmp_path, name, kind)
    try:
        operator = Operator(day)
        day.send(40)
        day.must_run()
        day.back_up()
        for accident in (day.delete_ledger_topic, day.lose_ledger, day.restore_ledger):
            day.send(40)
            accident()
            assert_unharmed(day, operator.recover())
    finally:
        day.close()
