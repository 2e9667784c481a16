"""Several processes share a job with SQL or a database. Each has a folder and a ledger of its own.

    crew = Crew(job.service, count=3)       # the others get that service's settings
    crew.start()                            # all; start(0, 2): these
    crew.kill(1)                            # and its ledger is deleted, as a pod's is
    crew.await_true("all is written", lambda: ...)
    crew.stop()
"""

import os
import signal
import time

from members import SHARED, WAIT_S_MAX
from peer import PeerError
from service import Service

# A process that ends leaves the group, as in shared.yaml.
POD = {**SHARED, "group.leave.on.stop": "true"}

# The checks of orders.PIPELINE, without its table.
CHECKS = """
INSERT INTO set_aside
SELECT topic, partition, offset, reason FROM (SELECT *, CASE
    WHEN value IS NULL                                THEN 'no value'
    WHEN NOT json_valid(value)                        THEN 'not JSON'
    WHEN json_type(value, '$.shop')  IS NOT 'text'    THEN 'shop: no text'
    WHEN json_type(value, '$.cents') IS NOT 'integer' THEN 'cents: no integer' END AS reason FROM batch)
WHERE reason IS NOT NULL;
"""
TO_TOPIC = CHECKS + "INSERT INTO output (key, value) SELECT key, value FROM batch;"
TO_TABLE = CHECKS + "INSERT INTO db.orders (id, cents) SELECT value ->> 'id', value ->> 'cents' FROM batch;"


def lose_ledger(service):
    service.close_ledger()
    for path in service.folder.glob("ledger.db*"):
        path.unlink()


def group_offsets(topics, service):
    """{(topic, partition): offset}"""
    found = topics("group_offsets", group=service.settings["job.name"])
    return {(topic, int(partition)): each["offset"] for topic, parts in found.items() for partition, each in parts.items()}


def holders(topics, service):
    """The ledgers whose marks say that they hold a partition."""
    found = topics("group_offsets", group=service.settings["job.name"])
    return {each["metadata"].split("/")[0] for parts in found.values() for each in parts.values() if "held" in each["metadata"]}


def set_offsets(topics, service, offsets, **how):
    """As a person does with Kafka's own tool, which needs a group without members. An offset of -1 is deleted."""
    deadline = time.monotonic() + WAIT_S_MAX
    while True:
        try:
            return topics("alter_group", group=service.settings["job.name"], offsets=offsets, **how)
        except PeerError as refusal:
            assert "UnknownMemberId" in str(refusal) or "GroupSubscribedToTopic" in str(refusal), refusal
            assert time.monotonic() < deadline, refusal
            time.sleep(0.2)


class Crew:
    def __init__(self, first, count):
        first.settings.update(POD)
        if "pipeline.sql" in first.settings:
            first.settings["pipeline.sql"] = os.path.join(first.folder, first.settings["pipeline.sql"])
        common = {name: value for name, value in first.settings.items() if name != "ledger.path"}
        self.services = [first] + [Service(first.folder.with_name(f"{first.folder.name}-member{number}"), common)
                                   for number in range(1, count)]

    def __getitem__(self, number):
        return self.services[number]

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        for service in self.services:
            if service.running():
                service.signal(signal.SIGCONT)
            service.close()

    def start(self, *numbers, **how):
        for service in [self.services[number] for number in numbers] or self.services:
            service.start(ready=False, **how)

    def kill(self, number):
        self.services[number].kill()
        self.services[number].wait()    # looks for a sanitizer's report
        lose_ledger(self.services[number])

    def stop(self):
        running = [service for service in self.services if service.running()]
        for service in running:
            service.await_log(r"\bready\b")     # before that SIGTERM just ends it
            service.terminate()
        for service in running:
            assert service.wait() == 0, self.stories()

    def await_true(self, what, condition, pause_s=0.1):
        """Returns how long it took. No member may end meanwhile, but by a kill."""
        began = time.monotonic()
        while not condition():
            codes = [service.process.poll() for service in self.services if service.process]
            assert all(code in (None, 0, -signal.SIGKILL) for code in codes), f"{what}: exits {codes}\n{self.stories()}"
            assert time.monotonic() < began + WAIT_S_MAX, f"not true: {what}\n{self.stories()}"
            time.sleep(pause_s)
        return time.monotonic() - began

    def stories(self, size=3000):
        return "\n".join(f"--- member {number} ({'runs' if service.running() else 'away'})\n{service.log_tail(size)}"
                         for number, service in enumerate(self.services))
