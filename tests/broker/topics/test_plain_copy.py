"""A batch of a plain copy needs the core alone (src/job/core). Of the parts beside it only `status` runs, which
tells others how the job is. Valgrind's callgrind notes each function that runs while one batch is fed, copied and settled.
"""

import pytest

from callgrind import functions_of_a_batch, with_callers
from job import MODES

NEEDED = ("job/core/", "job/runtime/", "job/rates/rate.", "job/status/")


@pytest.mark.parametrize("mode", MODES)
def test_a_batch_of_a_plain_copy_runs_no_part_beside_the_core(new_job, mode):
    job = new_job(settings=MODES[mode])
    ran = functions_of_a_batch(job.service, lambda first: job.feed(300, first=first), 300)
    core = {at for at in ran if at[0].startswith("job/core/")}
    print(f"\n{mode}: {len(core)} functions in {len({file for file, _ in core})} files of core ran")
    assert ("job/core/settle.c", "settle_batch") in core
    beside = {at: callers for at, callers in ran.items()
              if at[0].startswith("job/") and not at[0].startswith(NEEDED)}
    assert not beside, with_callers(beside)
