"""What the outputs are compressed with: the ledger's codec, unless the settings name one. The proxy sees each
request's codec, and answers as brokers do that don't have it."""

import pathlib
import re
import subprocess

import pytest

from job import MODES
from proxy import Api, answer, let_pass
from service import program
from wire import Error, produced, refusal

RECORDS = 600


@pytest.fixture
def new_copy(proxied, peer, new_job):
    kafka, _ = proxied

    def make(**settings):
        job = new_job(at=peer.at(kafka.bootstrap), settings={"bootstrap.servers": kafka.proxied_bootstrap, **settings})
        job.fed = 0
        return job
    return make


def copy_more(job, proxy):
    """Returns the codecs of the requests that the broker has got."""
    rule = proxy.add(let_pass(), api=Api.PRODUCE, client=job.name, times=None)
    job.feed(RECORDS, first=job.fed, style="json", size=300)
    job.fed += RECORDS
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    proxy.remove(rule)
    job.assert_exactly_once(job.fed)
    return {produced(request)["codec"] for request in rule.hits}


def refuse(proxy, job, codecs, error=Error.UNSUPPORTED_COMPRESSION_TYPE):
    return proxy.add(answer(lambda request: refusal(request, error)), api=Api.PRODUCE, client=job.name, times=None,
                     when=lambda request: produced(request)["codec"] in codecs)


@pytest.mark.parametrize("mode", MODES)
def test_a_new_ledger_compresses_unless_the_settings_say_otherwise(proxied, new_copy, mode):
    job = new_copy(**MODES[mode])
    assert copy_more(job, proxied[1]) == {"lz4"}
    for codec in "none", "zstd":
        job.service.settings["compression.type"] = codec
        assert copy_more(job, proxied[1]) == {codec}


@pytest.mark.parametrize("command", ["rebuild", "restart-from-beginning"])
def test_a_ledger_that_the_tool_creates_compresses_too(proxied, new_copy, command):
    job = new_copy()
    copy_more(job, proxied[1])
    for file in pathlib.Path(job.service.folder).glob("ledger.db*"):
        file.unlink()
    subprocess.run([program("oncesink-recover"), command, job.service.file, "--yes"], check=True, timeout=120)
    rule = proxied[1].add(let_pass(), api=Api.PRODUCE, client=job.name, times=None)
    job.feed(RECORDS, first=RECORDS, style="json", size=300)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert {produced(request)["codec"] for request in rule.hits} == {"lz4"}


def test_a_shared_job_does_not_compress_whatever_its_ledger_says(proxied, new_copy):
    job = new_copy(**MODES["transactional"])
    copy_more(job, proxied[1])
    rule = proxied[1].add(let_pass(), api=Api.PRODUCE, client=job.name, times=None)
    job.service.settings["group.share"] = "true"
    job.feed(RECORDS, first=RECORDS, style="json", size=300)
    job.service.start()
    job.await_relayed(2 * RECORDS)
    job.service.stop()
    assert {produced(request)["codec"] for request in rule.hits} == {"none"}


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("refused, error, taken", [
    ({"lz4"}, Error.UNSUPPORTED_COMPRESSION_TYPE, "gzip"),
    ({"lz4", "gzip"}, Error.UNSUPPORTED_FOR_MESSAGE_FORMAT, "none")])
def test_the_default_gives_way_with_one_warning_and_nothing_is_set_aside(proxied, new_copy, mode, refused, error, taken):
    job = new_copy(**MODES[mode], **{"on.bad.record": "set-aside", "output.create.topics": "true"})
    rule = refuse(proxied[1], job, refused, error)
    assert copy_more(job, proxied[1]) == {taken}
    warnings = [line for line in re.findall("warning: (.*)", job.service.log()) if "Coordinator" not in line]
    assert len(warnings) == 1 and "refuse records in lz4" in warnings[0], warnings
    assert job.service.rows("SELECT * FROM set_aside_records") == []
    hits = len(rule.hits)
    assert copy_more(job, proxied[1]) == {taken} and len(rule.hits) == hits     # the ledger remembers it


def test_a_codec_of_the_settings_does_not_give_way(proxied, new_copy):
    job = new_copy(**{"producer.compression.type": "lz4"})
    refuse(proxied[1], job, {"lz4"})
    job.feed(RECORDS, style="json", size=300)
    assert job.service.run("--until-end") == 77
    assert "producer.compression.type=gzip" in job.service.log()


@pytest.mark.parametrize("codec", ["lz4", "gzip"])
def test_compressed_answers_that_overfill_the_queues_come_whole_and_without_aborted_records(new_job, codec):
    """Each answer has many times what a queue may hold, so its rest is read later (inflated-bound.patch)."""
    count = 60_000
    job = new_job(settings={"memory.max.bytes": 4 << 20, "batch.max.records": 7000, "batch.interval.ms": 0,
                            "recovery.settle.ms": 200})
    job.feed(count, style="flat", size=300, codec=codec, transaction=900, abort_every=3)
    assert job.service.run(failpoint="deliver-sent:kill@3") == -9, job.service.log_tail()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(count)
