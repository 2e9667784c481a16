"""A compressed record batch above 2 MiB, or with more than 16384 records, is unpacked in parts
(tools/librdkafka/inflated-in-parts.patch). test_memory.py shows what that saves."""

import pytest

from proxy import Api, alter
from record_batches import CODECS, encoded, numbered, sealed, send, send_batch, with_payload

LARGE = {"max.message.bytes": 16 << 20}


def one_partition(new_job, settings, **how):
    """Its queue is shorter than any of the batches."""
    return new_job(inputs={"in": 1}, outputs={"out": 1}, configs={"in": LARGE, "out": LARGE},
                   settings={"memory.max.bytes": 4 << 20, **settings}, **how)


def test_each_codec_gives_the_same_records_in_parts(new_job, topics):
    job = one_partition(new_job, {})
    for codec in CODECS:
        send(topics.bootstrap, *job.inputs, codec,
             numbered(2000, 1000) + numbered(1, 300_000) + numbered(500, 1000) + numbered(1, 70_000))
        send(topics.bootstrap, *job.inputs, codec, numbered(3, 10))
    send(topics.bootstrap, *job.inputs, "lz4", [(None, b"")] * 20_000)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(len(CODECS) * 2505 + 20_000)
    assert "fetching it again" not in job.service.log()


def test_a_job_resumes_inside_a_large_batch_and_leaves_out_an_aborted_one(new_job, topics):
    job = one_partition(new_job, {})
    for turn, commit in enumerate([True, False, True]):
        send(topics.bootstrap, *job.inputs, "zstd-java", numbered(5000, 1000, first=turn * 5000), commit=commit)
    job.service.settings["rate.max.per.partition"] = 4000
    job.service.start()
    job.await_relayed(1500)
    job.service.kill()
    del job.service.settings["rate.max.per.partition"]
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(10_000)


@pytest.mark.parametrize("codec", ["gzip", "zstd-java"])
def test_a_large_batch_with_an_invalid_end_is_copied_up_to_there_and_stops_the_job(new_job, peer, proxied, codec):
    """The broker refuses such a batch, so the proxy makes it. The payload has two gzip members, or two frames."""
    kafka, proxy = proxied
    job = one_partition(new_job, {"bootstrap.servers": kafka.proxied_bootstrap}, at=peer.at(kafka.bootstrap))
    number, compress = CODECS[codec]
    data = encoded(numbered(5000, 1000))
    first, second = compress(data[:4_000_000]), compress(data[4_000_000:])
    send_batch(kafka.bootstrap, *job.inputs, sealed(number, 5000, first + second))
    damage = proxy.add(alter(lambda answer: with_payload(answer, first + second, first + bytes(len(second)))),
                       api=Api.FETCH, client=job.name, times=None)
    assert job.service.run("--until-end") == 77, job.service.log_tail()
    assert 3000 < int(job.service.await_log(r"records starting at offset (\d+) can't be read")[1]) < 4000
    proxy.remove(damage)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(5000)
