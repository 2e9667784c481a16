"""A batch of a plain copy needs the core alone (src/core). Of the parts beside it (src/parts) only `status` runs, which
tells others how the job is. Valgrind's callgrind notes each function that runs while one batch is fed, copied and settled.
"""

import collections
import subprocess
import time

import pytest

from job import MODES
from service import SLOWNESS

COUNTED = ("valgrind", "--tool=callgrind", "--instr-atstart=no", "--compress-strings=no", "--compress-pos=no",
           "--callgrind-out-file=ran")


def tell(service, *command):
    """To callgrind, in the service's process."""
    subprocess.run(["vgdb", f"--pid={service.pid}", *command], check=True, capture_output=True, timeout=60)


def await_settled(job, count):
    deadline = time.monotonic() + 120 * SLOWNESS
    while job.service.one("SELECT coalesce(sum(records), 0) AS records FROM batches")["records"] < count:
        assert job.service.running() and time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.05)


def read_functions(profile):
    """{(file below src, function): its callers}, of all that ran."""
    ran = collections.defaultdict(set)
    at = called_file = None
    for line in profile.read_text().splitlines():
        name, _, value = line.partition("=")
        if name == "fl":
            file = called_file = value
        elif name == "fn":
            at = (file, value)
            ran[at] |= set()
        elif name in ("cfi", "cfl"):
            called_file = value
        elif name == "cfn":
            ran[called_file, value].add(at[1])
            called_file = file
    return {(file.rpartition("/src/")[2], function): callers for (file, function), callers in ran.items()}


@pytest.mark.parametrize("mode", MODES)
def test_a_batch_of_a_plain_copy_runs_no_part_beside_the_core(new_job, mode):
    job = new_job(settings=MODES[mode])
    job.feed(300)
    job.service.start(under=COUNTED)
    await_settled(job, 300)
    tell(job.service, "instrumentation", "on")
    job.feed(300, first=300)
    await_settled(job, 600)
    tell(job.service, "dump")
    job.service.stop()
    ran = read_functions(job.service.folder / "ran.1")
    core = {at for at in ran if at[0].startswith("core/")}
    print(f"\n{mode}: {len(core)} functions in {len({file for file, _ in core})} files of core ran")
    assert ("core/settle.c", "settle_batch") in core
    beside = {at: callers for at, callers in ran.items()
              if at[0].startswith("parts/") and not at[0].startswith("parts/status/")}
    assert not beside, "\n".join(f"{file}: {function}, called by {', '.join(sorted(callers))}"
                                 for (file, function), callers in sorted(beside.items()))
