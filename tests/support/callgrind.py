"""Which functions of a service run while it handles one batch? Valgrind's callgrind notes them."""

import collections
import subprocess
import time

from service import SLOWNESS

COUNTED = ("valgrind", "--tool=callgrind", "--instr-atstart=no", "--compress-strings=no", "--compress-pos=no",
           "--callgrind-out-file=ran")


def tell(service, *command):
    """To callgrind, in the service's process."""
    subprocess.run(["vgdb", f"--pid={service.pid}", *command], check=True, capture_output=True, timeout=60)


def await_settled(service, count):
    deadline = time.monotonic() + 120 * SLOWNESS
    while service.one("SELECT coalesce(sum(records), 0) AS records FROM batches")["records"] < count:
        assert service.running() and time.monotonic() < deadline, service.log_tail()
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


def functions_of_a_batch(service, feed, count):
    """Starts the service and stops it. `feed(first)` gives it `count` records, twice; only the second time is noted."""
    feed(0)
    service.start(under=COUNTED)
    await_settled(service, count)
    tell(service, "instrumentation", "on")
    feed(count)
    await_settled(service, 2 * count)
    tell(service, "dump")
    service.stop()
    return read_functions(service.folder / "ran.1")


def with_callers(functions):
    return "\n".join(f"{file}: {function}, called by {', '.join(sorted(callers))}"
                     for (file, function), callers in sorted(functions.items()))
