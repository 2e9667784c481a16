"""Brokers refuse a member as if a copy of its ledger ran (G1, membership). test_sharing.py has a real copy."""

import functools
import struct
import time

from full import in_full_size
from members import WAIT_S_MAX
from proxy import Api, alter
from service import wait_until
from wire import Error

SHORT_SESSION = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 200}
RESTARTS = 20


@in_full_size
def test_shared_jobs_outlive_20_restarts_of_their_broker(broker, new_members):
    """Each restart outlasts the members' sessions, mostly in the middle of a batch."""
    jobs = [new_members(count=count, partitions=2, settings={**SHORT_SESSION, "batch.interval.ms": 0}) for count in (1, 2)]
    services = [service for job in jobs for service in job.services]
    for job in jobs:
        job.start()
        job.feed_on(50)
        job.await_output()

    def all_work(since):
        for service in services:
            if not service.running():
                assert service.wait() == 75, service.log_tail()
                service.start(ready=False)      # as a service manager does
        return all(arrivals for job in jobs for arrivals in job.arrivals(since).values())
    for restart in range(RESTARTS):
        broker.kill()
        time.sleep(1)
        broker.start()
        wait_until(functools.partial(all_work, time.monotonic()), WAIT_S_MAX)
        print(f"restart {restart + 1}", flush=True)
    for job in jobs:
        job.finish()
    logs = "".join(service.log_path.read_text() for service in services)
    assert "session in the group" in logs and "twice within a minute" not in logs


def test_a_member_that_loses_its_place_twice_exits_with_75_if_no_mark_shows_a_copy(new_members, proxied, peer):
    kafka, proxy = proxied
    members = new_members(at=peer.at(kafka.bootstrap), count=1, partitions=2,
                          settings={**SHORT_SESSION, "bootstrap.servers": kafka.proxied_bootstrap})
    members.feed_on(50)
    members.start()
    members.await_output()
    rule = proxy.add(alter(lambda body: body[:-2] + struct.pack(">h", Error.FENCED_INSTANCE_ID)),
                     api=Api.HEARTBEAT, client=members.name, times=None)
    assert members[0].wait() == 75 and "delete the ledger" not in members[0].log(), members.stories()
    proxy.remove(rule)
    members.start()
    members.finish()
