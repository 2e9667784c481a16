"""Steps for the tests of T10, the skipped marker."""

import pathlib
import re
import shlex
import subprocess

from kafka import java
from service import wait_until

HANGING = r"has a hanging transaction of this job .* To abort the transaction: kafka-transactions\.sh (.* --start-offset \d+)"
LOST = "the last of them are aborted"
COMMITTED = "lacks the marker of a committed transaction"
UNSURE = "has an open transaction"


def kafka_transactions(arguments):
    subprocess.run(java("128m", "org.apache.kafka.tools.TransactionsCommand", *shlex.split(arguments)),
                   check=True, capture_output=True, timeout=120)


def advised_aborts(service):
    """The arguments of each command that the log prints."""
    return set(re.findall(HANGING, service.log()))


def start_until_commit(service, *arguments, nth=1, **how):
    """The process stands still before its nth commit of records, until SIGCONT."""
    service.start(*arguments, failpoint=f"deliver-last-acked:stop@{nth}", **how)
    wait_until(lambda: "T (stopped)" in pathlib.Path(f"/proc/{service.pid}/status").read_text(), 120)
