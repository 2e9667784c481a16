"""oncesink-recover audit tells whether the outputs have each settled batch exactly once: nothing where all is
there, after kills too; and the first record that is missing or there twice, by name."""

import base64
import random
import subprocess

import pytest

from job import MODES
from proxy import Api
from recover import follow, kill_in_mid_batch, recover, refuse_to_run, run_to_end
from service import environment_now, program

ALL_MODES = pytest.mark.parametrize("mode", list(MODES))


def make(new_job, mode="idempotent", partitions=2, **how):
    return new_job(inputs={"in": partitions}, outputs={"out": partitions}, settings=MODES[mode], **how)


def audit(job, code, *arguments):
    answer = recover("audit", job.service.file, *arguments)
    assert answer.code == code, answer
    return answer


def copies(topics, topic, partition):
    end = topics("ends", topics=[topic])[topic][str(partition)]["high"]
    return topics("fetch", to={topic: {partition: end}})["records"]


@ALL_MODES
def test_what_was_killed_and_finished_is_there_once(new_job, mode):
    job = make(new_job, mode, partitioner="key")
    for first in range(0, 9000, 3000):
        job.feed(3000, first=first)
        kill_in_mid_batch(job, 1000)
    run_to_end(job)
    answer = audit(job, 0)
    assert "all are there exactly once, with 9,000 records" in answer.text, answer
    last = job.service.one("SELECT settled FROM oncesink_ledger")[0]
    found = audit(job, 0, "--from-batch", last, "--json").json()
    assert (found["first_batch"], found["batches"], found["there"]) == (last, 1, 1), found
    assert "no settled batch" in audit(job, 64, "--from-batch", last + 1).complaint


def test_a_running_job_is_looked_at(new_job, topics):
    job = make(new_job)
    job.feed(300)
    run_to_end(job)
    job.service.start()
    feeding = topics.begin("feed", topics=job.all_inputs(), count=2000, seed=3, first=300, rate=1000)
    while not feeding.done():
        assert "all are there exactly once" in audit(job, 0).text
    job.service.stop()


def test_a_record_that_is_there_twice_is_named(new_job, topics):
    job = make(new_job)
    job.feed(300)
    run_to_end(job)
    output = f"{job.name}-out"
    record = next(each for each in copies(topics, output, 1) if each["offset"] == 17)
    topics("produce", records=[{**{field: record[field] for field in ("key", "value", "headers", "timestamp")},
                                "topic": output, "partition": 1}])
    answer = audit(job, 2)
    assert f"{output}[1] offset 150: {job.name}-in[1] offset 17 of batch 1 comes after offset 149" in answer.text
    assert "1 differ, the first is batch 1" in answer.text, answer


def test_partitions_are_read_side_by_side_and_the_first_one_s_duplicate_is_named(new_job, proxied, peer):
    kafka, proxy = proxied
    topics = peer.at(kafka.bootstrap)
    job = make(new_job, partitions=70, at=topics)
    job.feed(700)
    run_to_end(job)
    assert "all are there exactly once, with 700 records" in audit(job, 0, "-X", f"bootstrap.servers={kafka.proxied_bootstrap}").text
    assert max(request.size for request in proxy.seen(api=Api.FETCH, client=job.name)) > 500     # a partition takes about 30 bytes
    output = f"{job.name}-out"
    for partition in (69, 40, 5):
        record = copies(topics, output, partition)[3]
        topics("produce", records=[{**{field: record[field] for field in ("key", "value", "headers", "timestamp")},
                                    "topic": output, "partition": partition}])
        assert f"{output}[{partition}] offset 10: " in audit(job, 2).text


def test_a_record_that_is_missing_is_named(new_job, topics):
    job = make(new_job)
    for first in (0, 300):
        job.feed(300, first=first)
        run_to_end(job)
    topics("delete_topics", topics=[f"{job.name}-out"])
    topics("create_topics", topics={f"{job.name}-out": {"partitions": 2}})
    refuse_to_run(job, "has lost records")
    follow(job.service, "accept-loss")
    answer = audit(job, 2)
    assert f"{job.name}-in[0] offset 0 of batch 1 isn't in the outputs" in answer.text, answer
    assert audit(job, 2, "--from-batch", 2, "--json").json()["difference"].startswith(
        f"{job.name}-in[0] offset 150 of batch 2")


@ALL_MODES
def test_what_was_sent_again_is_there_once(new_job, topics, mode):
    job = make(new_job, mode, partitioner="key")
    for first in (0, 300):
        job.feed(300, first=first)
        run_to_end(job)
    topics("delete_topics", topics=[f"{job.name}-out"])
    topics("create_topics", topics={f"{job.name}-out": {"partitions": 2}})
    refuse_to_run(job, "has lost records")
    follow(job.service, "replay")
    job.feed(300, first=600)
    run_to_end(job)
    assert "with 900 records" in audit(job, 0).text


def test_replay_leaves_dead_letters_out_without_asking_the_ledger_for_each_record(new_job, topics, tmp_path):
    job = new_job(inputs={"in": 1}, outputs={"out": 1}, settings={"on.bad.record": "set-aside", "error.topic": f"{tmp_path.name}-error"})
    output, small = f"{job.name}-out", {"partitions": 1, "configs": {"max.message.bytes": "50000"}}
    topics("create_topics", topics={f"{tmp_path.name}-error": {"partitions": 1}})
    topics("alter_configs", topic=output, configs=small["configs"])
    large = base64.b64encode(random.randbytes(100_000)).decode()
    topics("produce", records=[{"topic": f"{job.name}-in", "partition": 0, "key": None, "value": large if at in (0, 7, 8, 2000) else "YQ=="}
                               for at in range(3000)])
    run_to_end(job)
    job.service.close_ledger()
    topics("delete_topics", topics=[output])
    topics("create_topics", topics={output: small})
    environment = environment_now()
    environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"     # that check can't be traced
    said = subprocess.check_output(["strace", "--trace=fcntl", f"--output={tmp_path}/locks", program("oncesink-recover"), "replay",
                                    job.service.file, "--yes"], env=environment, text=True)
    assert "2,996 records were sent again" in said
    assert (tmp_path / "locks").read_text().count("F_SETLK") < 3000     # each query locks the ledger
    assert "all are there exactly once" in audit(job, 0).text


def test_what_an_output_has_deleted_cannot_be_told(new_job, topics):
    job = make(new_job)
    for first in (0, 300, 600):
        job.feed(300, first=first)
        run_to_end(job)
    topics("delete_records", before={f"{job.name}-out": {0: 200}})
    answer = audit(job, 0)
    assert "1 there exactly once" in answer.text, answer
    assert "2 can't be told, the last is batch 2" in answer.text, answer
    topics("delete_records", before={f"{job.name}-out": {0: -1, 1: -1}})
    assert audit(job, 77, "--json").json()["untold"] == 3


@ALL_MODES
def test_what_a_sql_pipeline_has_sent_is_there_once(new_orders, mode):
    job = new_orders(mode=mode)
    job.feed(9000)
    run_to_end(job)
    assert "all are there exactly once, with 9,000 records" in audit(job, 0).text
