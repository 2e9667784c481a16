"""The job may have few threads (TasksMax= of its unit, ulimit -u): it says which limit that is, or it works. A service
waits until the limit is raised; what somebody waits for ends with 75. Nothing is lost."""

import itertools
import time

import pytest

from control_group import TaskLimit
from job import MODES
from job_status import LISTEN, TOLD_S, await_not_told, await_past, await_told, get
from manager import Manager
from recover import recover
from service import SLOWNESS

REFUSED = "no threads for a Kafka client"
TASKS_MAX = 60
HTTP_TASKS = 2      # the main thread and the one that answers


def mends(limit):
    """The command that the job names."""
    return f"systemctl set-property {limit.folder.name} TasksMax={limit.limit + 100}"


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
        assert REFUSED in last and f"may have {tasks} processes and threads: {mends(limit)}" in last, last
        if job.service.ledger.exists():
            told = recover("status", job.service.ledger)
            assert REFUSED in told.text, told
    job.assert_exactly_once(300)


@pytest.mark.parametrize("mode", MODES)
def test_a_service_waits_until_it_may_have_enough_threads(new_job, tmp_path, mode):
    """Any of its clients may be the one that is refused. Each time the limit is raised by a little."""
    job = new_job(settings={"http.listen": LISTEN, **MODES[mode]})
    service = job.service
    job.feed(300)
    with TaskLimit(HTTP_TASKS) as limit, Manager(tmp_path) as manager:
        service.start(ready=False, under=limit.under, environment=manager.environment())
        manager.await_message("READY")
        await_told(service, mends(limit), ready=False)
        service.await_log(f"{REFUSED}.*{mends(limit)}; trying again", TOLD_S * SLOWNESS)
        service.stop()
        service.start(ready=False, under=limit.under)
        refused = 0
        while service.one("SELECT total_records FROM oncesink_ledger")[0] < 300:      # until it is settled
            if mends(limit) in get(service, "/readyz")[1]:
                if refused == 0:
                    time.sleep(2)       # what is over sooner is no event
                refused += 1
                limit.change(limit.limit + 6)
            assert limit.limit < TASKS_MAX and service.running(), service.log_tail()
            time.sleep(0.05)
        assert refused > 1, service.log_tail()
        await_not_told(service, REFUSED)
        await_past(service, REFUSED)
        service.stop()
    job.assert_exactly_once(300)


def test_no_thread_even_for_the_page(new_job):
    job = new_job(settings={"http.listen": LISTEN})
    with TaskLimit(HTTP_TASKS - 1) as limit:
        assert job.service.run(under=limit.under) == 75
        assert mends(limit) in job.service.log().splitlines()[-1], job.service.log_tail()
        told = recover("status", job.service.ledger)
        assert mends(limit) in told.text, told
