"""One record that the broker refuses by its content: it fails its whole request, and still costs
nobody else anything (rule C1)."""

import base64
import signal

import pytest

from proxy import Api, alter
from refused_record import BAD, REFUSALS, job_with_a_bad_record
from wire import rename_headers

@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_refused_record_stops_the_job_which_names_it(new_job, topics, refusal):
    job, topic = job_with_a_bad_record(new_job, topics, refusal, "stop")
    for _ in range(2):          # and again: a restart changes nothing
        assert job.service.run() == 77, job.service.log_tail()
        log = job.service.log()
        assert topic in log and str(BAD) in log, log
    counts = {}
    for batch in job.batch_counts().values():
        for source, count in batch.items():
            counts[source] = counts.get(source, 0) + count
    assert counts[f"{topic}/1"] == BAD      # all before it, nothing behind it
    if refusal == "too_large":      # what the message says first; the record is all x
        assert "(producer.compression.type=lz4, as the output isn't compressed; or kafka-configs.sh" in log, log
        job.service.settings["producer.compression.type"] = "lz4"
    else:
        topics("alter_configs", topic=f"{job.name}-out", configs=REFUSALS[refusal][3])
    job.service.start()
    job.await_relayed(3 * BAD + 301)
    job.service.stop()
    job.assert_exactly_once(3 * BAD + 301)


@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_refused_record_is_set_aside_when_told(new_job, topics, refusal):
    job, topic = job_with_a_bad_record(new_job, topics, refusal, "set-aside")
    job.service.start()
    job.await_relayed(3 * BAD + 300)
    job.service.stop()
    job.assert_exactly_once(3 * BAD + 300, absent=[[topic, 1, BAD]])
    bad = topics("fetch", to={topic: {1: BAD + 1}})["records"][-1]
    ends = topics("ends", topics=[f"{job.name}-error"])
    aside = topics("fetch", to={error: {number: each["high"] for number, each in parts.items()}
                                for error, parts in ends.items()})["records"]
    assert len(aside) == 1, aside
    for part in ("key", "value", "timestamp"):
        assert aside[0][part] == bad[part]
    assert aside[0]["headers"][0] == ["was", None]
    named = base64.b64decode(dict(aside[0]["headers"])["oncesink"]).decode().split("/")
    assert named[5:8] == [topic, "1", str(BAD)]
    rows = [tuple(row) for row in job.service.rows("SELECT * FROM set_aside_records")]
    assert len(rows) == 1 and topic in rows[0] and BAD in rows[0], rows
    assert job.service.one("SELECT sum(records) FROM batches")[0] == 3 * BAD + 301


def test_an_output_that_loses_our_headers_stops_the_job_behind_the_first_batch(new_job, peer, proxied):
    """After a crash such a batch would be sent a second time (rule C3)."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap),
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "producer.compression.type": "none"})
    proxy.add(alter(lambda answer: rename_headers(answer, b"oncesink", b"stranger")),
              api=Api.FETCH, client=job.name, times=None)
    job.feed(30)
    assert job.service.run("--until-end") == 77, job.service.log_tail()
    assert "removes headers" in job.service.log()
    assert not job.service.in_doubt()
    proxy.clear()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(30)


def test_a_record_that_the_broker_lacks_puts_that_look_off_until_the_next_batch(new_job, peer, proxied):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap),
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "producer.compression.type": "none"})
    output, = job.outputs
    proxy.add(alter(lambda answer: rename_headers(answer, b"oncesink", b"stranger")),
              api=Api.FETCH, client=job.name, times=None)
    job.feed(30)
    job.service.start(failpoint="deliver-last-acked:stop")
    job.service.await_log("failpoint")
    job.topics("delete_records", before={output: dict.fromkeys(job.topics("ends", topics=[output])[output], -1)})
    job.service.signal(signal.SIGCONT)
    job.service.await_log("batch 1 settled")
    assert "can't be read back" in job.service.log(), job.service.log_tail()
    job.feed(30, first=30)
    assert job.service.wait() == 77 and "removes headers" in job.service.log(), job.service.log_tail()


def test_an_output_that_has_kept_our_headers_is_not_read_again_when_topics_change(new_job, peer, proxied):
    """With a thousand outputs each new topic would hold the job up. A second look would find the headers gone."""
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), settings={
        "bootstrap.servers": kafka.proxied_bootstrap, "producer.compression.type": "none",
        "topics.refresh.interval.ms": 1000})
    job.feed(30)
    job.service.start()
    job.service.await_log("batch 1 settled")
    proxy.add(alter(lambda answer: rename_headers(answer, b"oncesink", b"stranger")),
              api=Api.FETCH, client=job.name, times=None)
    job.topics("add_partitions", topic=f"{job.name}-out", count=4)
    job.feed(1000, first=30, rate=200)      # the first batch with the grown topic has records
    job.await_relayed(1030)
    job.service.stop()
    assert job.service.one("SELECT count(DISTINCT pipeline) FROM oncesink_batch")[0] == 2
