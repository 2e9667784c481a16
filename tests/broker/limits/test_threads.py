"""The job may have few threads (TasksMax= of its unit, ulimit -u): it works, or it ends with 75 and says what to
raise. Nothing is lost."""

import itertools

import pytest

from control_group import TaskLimit
from job import MODES
from job_status import LISTEN
from recover import recover

REFUSED = "no threads for a Kafka client"
ADVICE = "raise the limit on threads"
TASKS_MAX = 60
HTTP_TASKS = 2      # the main thread and the one that answers


@pytest.mark.parametrize("mode", MODES)
def test_too_few_threads_are_named_until_there_are_enough(new_job, mode):
    """Each run may have some more. What one that stopped in mid-batch has left is finished by the next."""
    job = new_job(settings=MODES[mode])
    job.feed(300)
    for tasks in itertools.count(2, 4):
        with TaskLimit(tasks) as limit:
            code = job.service.run("--until-end", under=limit.under)
        if code == 0:
            break
        assert code == 75 and tasks < TASKS_MAX, (tasks, job.service.log_tail())
        last = job.service.log().splitlines()[-1]
        assert REFUSED in last and ADVICE in last, last
        if job.service.ledger.exists():
            told = recover("status", job.service.ledger)
            assert REFUSED in told.text, told
    job.assert_exactly_once(300)


def test_a_service_ends_without_threads_for_a_client(new_job):
    job = new_job(settings={"http.listen": LISTEN})
    with TaskLimit(HTTP_TASKS) as limit:
        assert job.service.run(under=limit.under) == 75
    assert f"{REFUSED}: {ADVICE}" in job.service.log().splitlines()[-1], job.service.log_tail()


def test_no_thread_even_for_the_page(new_job):
    job = new_job(settings={"http.listen": LISTEN})
    with TaskLimit(HTTP_TASKS - 1) as limit:
        assert job.service.run(under=limit.under) == 75
        assert ADVICE in job.service.log().splitlines()[-1], job.service.log_tail()
        told = recover("status", job.service.ledger)
        assert ADVICE in told.text, told
