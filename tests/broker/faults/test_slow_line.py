"""Outputs behind a slow line or a quota: the job hands over what arrives in time, and says why it is slow."""

import re
import threading
import time

import pytest

from job import MODES, noise
from job_status import LISTEN, await_not_told, await_told
from orders import OrdersJob
from proxy import Api, delay
from service import wait_until
from slow import slow_line

# A request or a transaction may take 3 s. Each test sends for longer.
SHORT = {"request.timeout.ms": 3000, "producer.transaction.timeout.ms": 3000}
BYTES_PER_S = 100_000


@pytest.mark.parametrize("mode", MODES)
def test_a_slow_line_is_given_only_what_it_carries_in_time(new_job, peer, proxied, mode):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1}, settings={
        **MODES[mode], **SHORT, "bootstrap.servers": kafka.proxied_bootstrap, "http.listen": LISTEN})
    slow_line(proxy, BYTES_PER_S, client=job.name)
    job.feed(600, size=1000)
    job.service.start("--until-end")
    await_told(job.service, "the outputs take records slowly", ready=True)
    assert job.service.wait(120) == 0, job.service.log_tail()
    job.assert_exactly_once(600)
    log = job.service.log()
    assert "replacing the producer" not in log, log
    assert len(re.findall("the outputs take records slowly, because the network", log)) == 1, log


def test_what_a_slow_line_hasnt_carried_ends_with_the_process(new_job, peer, proxied):
    """R3, the settle wait: the kernel would go on sending it for three seconds, and the next process sends it too."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1}, settings={
        "bootstrap.servers": kafka.proxied_bootstrap, "recovery.settle.ms": 500})
    job.feed(1, size=500_000, style="plain")    # more than the proxy's kernel takes at once
    proxy.bytes_per_s = 200_000
    job.service.start()
    wait_until(lambda: proxy.carried > 10_000)
    job.service.kill()
    proxy.bytes_per_s = None
    job.service.start()
    job.await_relayed(1)
    time.sleep(3)       # the time that the line needs for the rest
    job.service.stop()
    job.assert_exactly_once(1)


def test_the_outbox_of_a_sql_pipeline_is_sent_in_as_many_transactions_as_it_needs(
        peer, proxied, tmp_path, name):
    kafka, proxy = proxied
    job = OrdersJob(peer.at(kafka.bootstrap), tmp_path, name, mode="transactional",
                    **SHORT, **{"bootstrap.servers": kafka.proxied_bootstrap})
    slow_line(proxy, BYTES_PER_S, client=name)
    job.feed(2500)
    assert job.service.run("--until-end", timeout_s=120) == 0, job.service.log_tail()
    job.assert_complete(2500)
    assert "replacing the producer" not in job.service.log(), job.service.log_tail()


def test_a_quota_is_named_once_and_the_copy_goes_on(new_job, topics):
    job = new_job(inputs={"in": 1}, outputs={"out": 1},
                  settings={**MODES["transactional"], "http.listen": LISTEN})
    topics("quota", client=job.name, quota="producer_byte_rate", rate=80_000)
    job.feed(1200, size=1000)
    job.service.start()
    await_told(job.service, "a quota of the brokers makes this job wait", ready=True)
    job.await_relayed(1200)
    job.service.stop()
    job.assert_exactly_once(1200)
    log = job.service.log()
    assert len(re.findall("because it writes more than a quota allows", log)) == 1, log
    assert f"--bootstrap-server {topics.bootstrap} --describe --entity-type clients" in log, log
    assert "raise is producer_byte_rate" in log and "replacing the producer" not in log, log


def test_the_wait_that_a_consumer_quota_announces_is_no_silence(new_job, topics):
    job = new_job(settings={"fetch.timeout.ms": 1000})
    job.feed(6000, size=1000, style="plain")
    topics("quota", client=job.name, quota="consumer_byte_rate", rate=300_000)
    assert job.service.run("--until-end") == 0
    log = job.service.log()
    assert "because it reads more than a quota allows" in log and "nothing came" not in log, log
    job.assert_exactly_once(6000)


def feed_noise(job, partition, size):
    """A record batch of its own."""
    job.topics("produce", records=[{"topic": next(iter(job.inputs)), "partition": partition, "value": noise(size)}])


def test_a_record_that_a_quota_never_lets_pass_is_named_and_comes_with_the_advised_quota(new_job, topics):
    job = new_job(settings={"http.listen": LISTEN})
    job.feed(30, style="plain")
    feed_noise(job, 1, 900_000)
    topics("quota", client=job.name, quota="consumer_byte_rate", rate=50_000)
    job.service.start()
    held = f"a quota holds back {job.name}-in[1] offset 10: raise consumer_byte_rate to "
    factor = float(job.service.await_log(re.escape(held) + r"([\d.]+) times", 120)[1])
    assert 1.8 <= factor <= 2.2
    await_told(job.service, held, ready=False)
    topics("quota", client=job.name, quota="consumer_byte_rate", rate=int(50_000 * factor))
    job.await_relayed(31)
    await_not_told(job.service, held)
    job.service.stop()
    job.assert_exactly_once(31)
    assert "nothing came" not in job.service.log(), job.service.log()


def test_under_a_quota_partitions_take_turns_and_no_record_counts_as_held_back(new_job, topics):
    """The quota allows 500 kB in its window, which is less than one partition's part of a response. One batch takes
    most of the window."""
    job = new_job(settings={"consumer.max.partition.fetch.bytes": 1 << 20, "consumer.fetch.max.bytes": 8 << 20})
    for turn in range(60):
        job.feed(30, first=30 * turn, size=1000, style="plain")
    feed_noise(job, 1, 400_000)
    topics("quota", client=job.name, quota="consumer_byte_rate", rate=50_000)
    job.service.start("--until-end")
    job.await_relayed(1)
    seen = set()
    while job.service.running():
        seen.add(tuple(job.output_ends().values()))
        time.sleep(0.2)
    assert job.service.wait() == 0, job.service.log_tail()
    job.assert_exactly_once(1801)
    assert any(min(ends) > 50 and sum(ends) < 1200 for ends in seen), f"not all within two windows: {sorted(seen)}"
    log = job.service.log()
    assert "holds back" not in log and "nothing came" not in log, log


def test_after_a_quota_a_recovery_waits_longer_for_the_last_request(new_job, peer, proxied):
    """R3, the settle wait. The quota is real; the proxy decides how late the request comes."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), inputs={"in": 1}, outputs={"out": 1},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "request.timeout.ms": 10_000})
    job.topics("quota", client=job.name, quota="producer_byte_rate", rate=10_000)
    job.service.start()
    fed = 0
    while not job.service.rows("SELECT 1 FROM events WHERE text LIKE '%throttled%'"):
        assert fed < 1000, job.service.log_tail()
        fed += job.feed(20, first=fed, size=1000, style="plain")["sent"]
        job.await_relayed(fed)
    job.topics("quota", client=job.name, quota="producer_byte_rate", rate=10**9)
    gate = threading.Event()
    late = proxy.add(delay(gate=gate), api=Api.PRODUCE, client=job.name)
    job.feed(1, first=fed)
    late.await_hits()
    job.service.kill()
    job.service.start("--until-end")
    time.sleep(3)
    gate.set()
    assert job.service.wait() == 0, job.service.log_tail()
    job.assert_exactly_once(fed + 1)
    assert "1 of at most 1 records were delivered" in job.service.log()
