"""Brokers that aren't what they were when the job began: at other addresses, or without old versions of requests."""

import contextlib
import struct
import types

from kafka import Kafka, free_ports
from proxy import Api, Proxy, alter, answer, cut_before
from trouble import await_true
from wire import Error, refusal

COUNT = 300
FINDING = {Api.API_VERSIONS, Api.METADATA, Api.FIND_COORDINATOR}

# The lowest version of each request, for a broker that has dropped all that librdkafka 2.8 can do without.
LOWEST = {Api.PRODUCE: 8, Api.FETCH: 12, Api.LIST_OFFSETS: 4, Api.METADATA: 9, Api.OFFSET_COMMIT: 7, Api.OFFSET_FETCH: 6,
          Api.FIND_COORDINATOR: 2, Api.INIT_PRODUCER_ID: 3, Api.API_VERSIONS: 3}


def await_settled(job, count):
    await_true(f"{count} records are settled",
               lambda: job.service.one("SELECT total(records) FROM batches WHERE state = 'settled'")[0] == count)


def move(kafka):
    """Starts the broker again, at a new port."""
    kafka.kill()
    port, = free_ports(1)
    kafka.file.write_text(kafka.file.read_text().replace(f":{kafka.port}", f":{port}"))
    kafka.port = port
    kafka.start()


def only_tell_the_way(proxy):
    """So clients must take the new address. Records are refused as by a broker that doesn't lead: a producer whose
    connection is cut at each first request has none on which to ask for the leader."""
    proxy.add(answer(lambda request: refusal(request, Error.NOT_LEADER_OR_FOLLOWER)), api=Api.PRODUCE, times=None)
    proxy.add(cut_before(), api=set(Api) - FINDING, times=None)


def test_a_job_that_waits_finds_moved_brokers_through_bootstrap_servers(peer, new_job):
    """The address in the settings is the broker's own at first, and later leads to it, as a name or a load balancer does."""
    with Kafka() as kafka:
        first_port = kafka.port
        job = new_job(at=peer.at(kafka.bootstrap))
        job.feed(COUNT)
        job.service.start()
        await_settled(job, COUNT)
        for moves in (1, 2):
            move(kafka)
            job.topics = job.outputs_at = peer.at(f"127.0.0.1:{kafka.port}")
            with Proxy([types.SimpleNamespace(proxy_port=first_port, proxied_port=kafka.port)]) as proxy:
                only_tell_the_way(proxy)
                job.feed(COUNT, first=moves * COUNT)
                await_settled(job, (moves + 1) * COUNT)
        job.service.stop()
        job.assert_exactly_once(3 * COUNT)


def without_old_versions(answer):
    """An answer to ApiVersions 3: its error, the count plus 1, and for each request its key, versions and no tags."""
    changed = bytearray(answer)
    for at in range(3, 3 + 7 * (answer[2] - 1), 7):
        key, lowest = struct.unpack_from(">hh", answer, at)
        with contextlib.suppress(KeyError):
            struct.pack_into(">h", changed, at + 2, max(lowest, LOWEST[key]))
    return bytes(changed)


def test_a_job_needs_no_old_versions_of_requests(peer, new_job):
    with Kafka(proxied=True) as kafka, Proxy([kafka]) as proxy:
        rule = proxy.add(alter(without_old_versions), api=Api.API_VERSIONS, times=None)
        for mode in ("idempotent", "transactional"):
            job = new_job(at=peer.at(kafka.bootstrap),
                          settings={"bootstrap.servers": kafka.proxied_bootstrap, "delivery.mode": mode})
            job.feed(COUNT)
            assert job.service.run("--until-end") == 0, job.service.log_tail()
            job.assert_exactly_once(COUNT)
        assert rule.hits
        assert [request for request in proxy.seen() if request.version < LOWEST.get(request.api, 0)] == []
