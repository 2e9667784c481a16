"""Commands that move offsets write the marks, the database and then the ledger (I7, the jump). So repeating a killed one finishes it.

test_recover_jump.py has the same for `skip --to`.
"""

import pytest

from recover import put_away, recover
from shared_sql import POD
from test_recover_jump import MODES, Story

STEPS = ["after-marks", "before-commit"]


def kill_and_repeat(story, command, *arguments, answer="done: "):
    for step in STEPS:
        killed = recover(command, story.file, *arguments, "--yes", failpoint=f"skip-{step}:kill")
        assert killed.code == -9, killed
    done = recover(command, story.file, *arguments, "--yes")
    assert done.code == 0 and answer in done.text, done


@pytest.mark.parametrize("mode", MODES)
def test_repeating_finishes_each_command_that_was_killed(new_case, topics, mode):
    story = Story(new_case, mode)
    story.add(2)
    story.run()
    kill_and_repeat(story, "rewind", "--to", f"{story.topic}[0]=2")
    assert story.delivered() == (wanted := [0, 1, 2, 2])

    kill_and_repeat(story, "restart-from-beginning")
    assert story.delivered() == (wanted := [*wanted, 0, 1, 2])

    story.add(2)
    topics("delete_records", before={story.topic: {0: 4}})
    kill_and_repeat(story, "accept-loss")
    assert story.delivered() == (wanted := [*wanted, 4])

    topics("delete_topics", topics=[story.topic])
    topics("create_topics", topics={story.topic: {"partitions": 1}})
    story.add(2)
    kill_and_repeat(story, "forget", "--input", story.topic)
    assert story.delivered() == [*wanted, 5, 6]
    assert recover("verify", story.service.ledger).code == 0


def test_repeating_finishes_a_restart_that_was_killed_while_it_replaced_a_lost_ledger(new_case, database):
    story = Story(new_case, "transactional", database)
    put_away(story.service)
    database.run("TRUNCATE t")
    kill_and_repeat(story, "restart-from-beginning")
    assert story.delivered() == [0]


def test_a_start_before_a_killed_restart_is_repeated_sends_nothing_twice(new_case):
    story = Story(new_case)
    assert recover("restart-from-beginning", story.file, "--yes", failpoint="skip-after-marks:kill").code == -9
    story.add(1)
    assert story.delivered() == [0, 1]


def test_repeating_finishes_the_killed_commands_of_a_shared_database(new_case, database, topics):
    story = Story(new_case, "transactional", database, **POD)
    story.add(2)
    topics("delete_records", before={story.topic: {0: 2}})
    kill_and_repeat(story, "accept-loss", answer="")     # the database was written before the last kill
    assert story.delivered() == [0, 2]

    topics("delete_topics", topics=[story.topic])
    topics("create_topics", topics={story.topic: {"partitions": 1}})
    story.add(2)
    kill_and_repeat(story, "forget", "--input", story.topic)
    assert story.delivered() == [0, 2, 3, 4]
