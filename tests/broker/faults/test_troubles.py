"""What keeps a job from its work is told within ten seconds, in the log and in the state that systemctl, `status`, the
page and /readyz show. When it is over the job goes on, nothing shows it any longer, and nothing is lost or doubled.

Other troubles have tests of their own: brokers that are away (test_http.py), a slow line and a quota
(test_slow_line.py), consumers in the job's group (test_owner.py), a refused log-in (test_security.py).
"""

import fcntl
import os
import time

import pytest

from job_status import TOLD_S, await_not_told, await_past, await_told
from kafka import Kafka, free_ports
from members import SHARED
from service import SLOWNESS
from small_disk import SmallDisk

COUNT = 3000
PIPE_BYTES = 4096


@pytest.fixture
def port():
    return free_ports(1)[0]


def test_a_log_that_nobody_reads(new_job, port):
    job = new_job(settings={"http.listen": f"127.0.0.1:{port}", "log.level": "debug", "batch.interval.ms": 20})
    job.service.log_path.unlink()
    os.mkfifo(job.service.log_path)
    pipe = os.open(job.service.log_path, os.O_RDONLY | os.O_NONBLOCK)
    try:
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        job.service.start(ready=False)
        for first in range(0, COUNT, COUNT // 10):
            job.feed(COUNT // 10, first=first)
            job.await_relayed(first + COUNT // 10)
        await_told(job.service, "nobody reads the log", ready=True)
        job.service.process.terminate()
        assert job.service.process.wait(120) == 0
    finally:
        os.close(pipe)
    job.assert_exactly_once(COUNT)


def test_a_full_disk(new_job, port):
    job = new_job(settings={"http.listen": f"127.0.0.1:{port}"})
    service = job.service
    disk = SmallDisk(service)
    service.start(under=disk.under)
    job.feed(COUNT)
    job.await_relayed(COUNT)
    disk.fill()
    count = COUNT
    deadline = time.monotonic() + TOLD_S * SLOWNESS
    while "disk is full" not in service.log():      # the ledger's files have some room left
        assert time.monotonic() < deadline, service.log_tail()
        job.feed(100, first=count)
        count += 100
    await_told(service, "disk is full", ready=False, status=False)     # only the service sees that disk
    time.sleep(2)       # what is over sooner is no event
    disk.end_reader()   # the disk stays full, but the WAL can be emptied now
    job.await_relayed(count)
    await_not_told(service, "disk is full")
    await_past(service, "disk is full")
    assert "works again after" in service.log()
    service.stop()
    job.assert_exactly_once(count)


def test_a_session_that_is_too_short_for_the_brokers(new_job, port):
    job = new_job(settings={**SHARED, "http.listen": f"127.0.0.1:{port}"})
    job.feed(COUNT)
    job.service.settings.update({"session.timeout.ms": 400, "heartbeat.interval.ms": 100})
    job.service.start()
    job.service.await_log("session.timeout.ms .400. is between the brokers' group.min.session.timeout.ms and "
                          "group.max.session.timeout.ms", TOLD_S * SLOWNESS)
    await_told(job.service, "hasn't taken this process in", ready=False)
    job.service.stop()
    del job.service.settings["session.timeout.ms"]
    job.service.start()
    job.await_relayed(COUNT)
    await_not_told(job.service, "hasn't taken this process in")
    job.service.stop()
    job.assert_exactly_once(COUNT)


def test_an_address_that_only_the_brokers_can_reach(peer, new_job, port):
    """A listener whose advertised address leads nowhere: the first connection works, no other does."""
    with Kafka(proxied=True) as kafka:
        job = new_job(at=peer.at(kafka.bootstrap), settings={
            "http.listen": f"127.0.0.1:{port}", "bootstrap.servers": f"127.0.0.1:{kafka.proxied_port}"})
        job.feed(COUNT)
        job.service.start()
        job.service.await_log("advertised.listeners", TOLD_S * SLOWNESS)
        await_told(job.service, "advertised.listeners", ready=False)
        job.service.stop()
        job.service.settings["bootstrap.servers"] = kafka.bootstrap
        job.service.start()
        job.await_relayed(COUNT)
        job.service.stop()
        job.assert_exactly_once(COUNT)
