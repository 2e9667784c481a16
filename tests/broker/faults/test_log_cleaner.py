"""A broker answers a Fetch while its log cleaner replaces the segments that are read."""

import contextlib
import pathlib
import subprocess
import time

from trouble import await_true

HOUR_MS = 3_600_000
TRANSACTION, SIZE = 100, 1000   # records, and bytes of one


@contextlib.contextmanager
def cleaner_held(kafka, segment):
    """strace holds the cleaner when it retires `segment`. The log has the new segment by then, and still has the later old ones."""
    thread, = [task for task in pathlib.Path(f"/proc/{kafka.process.pid}/task").iterdir() if name_of(task) == "kafka-log-clean\n"]
    with subprocess.Popen(["strace", "--output=/dev/null", f"--trace-path={segment}", "--inject=/^rename:delay_enter=300s",
                           f"--attach={thread.name}"]) as holder:
        try:
            await_true("strace has the cleaner", lambda: f"TracerPid:\t{holder.pid}\n" in (thread / "status").read_text())
            yield
        finally:
            holder.kill()


def name_of(task):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):    # the thread has ended
        return (task / "comm").read_text()


def last_values(topics, topic):
    to = {topic: {0: topics("ends", topics=[topic])[topic]["0"]["stable"]}}
    return {record["key"]: record["value"] for record in topics("fetch", to=to, isolation="read_committed")["records"]}


def test_an_aborted_transaction_that_is_listed_twice_hides_no_committed_one(kafka, topics, new_job):
    """librdkafka/aborted-twice.patch. The first Fetch begins in the first segment, and ends in the middle of the second."""
    job = new_job(inputs={"in": 1}, outputs={"out": 1}, configs={"in": {"segment.ms": HOUR_MS}},
                  settings={"consumer.max.partition.fetch.bytes": 2 * TRANSACTION * SIZE})
    source, = job.inputs
    output, = job.outputs
    folder, now_ms = kafka.data / f"{source}-0", int(time.time() * 1000)
    # Three segments, by the records' times. Of the four transactions in the second one, the second is aborted.
    job.feed(1, style="plain", base_timestamp=now_ms - 2 * HOUR_MS)
    job.feed(3 * TRANSACTION, first=1, style="plain", size=SIZE, transaction=TRANSACTION, abort_every=2)
    await_true("the last marker is written", lambda: topics("ends", topics=[source])[source]["0"]["stable"] == 4 * TRANSACTION + 5)
    topics("alter_configs", topic=source, configs={"segment.ms": 1})
    await_true("a third segment", lambda: job.feed(1, style="plain", base_timestamp=now_ms + HOUR_MS // 4) and
               len(list(folder.glob("*.log"))) >= 3)
    wanted = last_values(topics, source)

    with cleaner_held(kafka, folder / f"{0:020}.log"):
        topics("alter_configs", topic=source, configs={"cleanup.policy": "compact"})
        await_true("the cleaner has made its segment", lambda: any(folder.glob("*.log.swap")))
        assert job.service.run("--until-end") == 0, job.service.log()
        assert any(folder.glob("*.log.swap"))
    found = last_values(topics, output)
    lost = [key for key, value in wanted.items() if found.get(key) != value]
    assert not lost, f"{len(lost)} of {len(wanted)} keys lack their last value"
