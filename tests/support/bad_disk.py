"""A disk that can be full, stalled or slow, for a machine of fleet.py. Unlike small_disk.py, it outlives the process.

    machine = with_bad_disk(fleet.add()).start()
    with disk_is(machine, "full"):      # each write fails
        ...
    with disk_is(machine, "stalled"):   # no sync returns
    with disk_is(machine, "slow"):      # each sync takes 4 s
"""

import contextlib
import functools
import os
import pathlib
import subprocess


def with_bad_disk(machine):
    """For all its later starts."""
    library = machine.folder.parent / "bad_disk.so"
    if not library.exists():
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
    machine.start = functools.partial(machine.start, environment={
        "LD_PRELOAD": f"{library} {os.environ.get('LD_PRELOAD', '')}", "BAD_DISK": str(machine.disk.resolve()),
        "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"})
    return machine


@contextlib.contextmanager
def disk_is(machine, fault):
    flag = machine.disk.with_suffix(f".{fault}")
    flag.touch()
    try:
        yield
    finally:
        flag.unlink()
