"""A job under test: its topics on the real broker, its service, and the outside view of both."""

import base64
import itertools
import pathlib
import random
import time

from service import SLOWNESS, Service

_numbers = itertools.count(1)

MARKERS_S = 5   # the longest wait for a transaction's markers

# The ways to deliver that the crash tests go through.
MODES = {
    "idempotent": {"delivery.mode": "idempotent"},
    "transactional": {"delivery.mode": "transactional"},
}


def noise(size):
    """A value for the peer's `produce` that no codec makes smaller."""
    return base64.b64encode(random.Random(size).randbytes(size)).decode()


class Job:
    """Makes the topics; nothing runs yet.

    inputs maps input topics to partition counts, outputs likewise; route is the output.topic
    setting; configs and replicas are those of single topics. Names get the job's name as prefix, so
    that jobs don't meet. Its outputs are looked at as those see them to whom the delivery mode
    promises something. outputs_at: the peer at another cluster, which has them. make: else the
    topics are there.
    """

    def __init__(self, topics, folder, name, inputs=None, outputs=None, partitioner="same",
                 route=None, configs=None, replicas=None, settings=None, outputs_at=None, make=True):
        inputs = inputs or {"in": 3}
        outputs = outputs or {"out": 3}
        route = route or next(iter(outputs))
        configs = configs or {}
        self.topics = topics
        self.name = name
        self.inputs = {f"{name}-{topic}": count for topic, count in inputs.items()}
        self.outputs = {f"{name}-{topic}": count for topic, count in outputs.items()}
        output = route if "{topic}" in route else f"{name}-{route}"
        self.routes = {topic: output.replace("{topic}", topic) for topic in self.inputs}
        self.partitioner = partitioner
        transactional = (settings or {}).get("delivery.mode") == "transactional"
        # as the readers see it for whom the mode promises something
        self.isolation = "read_committed" if transactional else "read_uncommitted"
        self.outputs_at = outputs_at or topics
        for at, made in ([] if not make else [(topics, {**self.inputs, **self.outputs})] if not outputs_at else
                         [(topics, self.inputs), (outputs_at, self.outputs)]):
            at("create_topics", topics={
                topic: {"partitions": count, "configs": configs.get(topic[len(name) + 1:], {}),
                        "replicas": (replicas or {}).get(topic[len(name) + 1:])}
                for topic, count in made.items()})
        self.service = Service(pathlib.Path(folder) / name, {
            "job.name": name,
            "bootstrap.servers": topics.bootstrap,
            "input.topics": ",".join(self.inputs),
            "output.topic": output,
            "output.partitioner": partitioner,
            "batch.interval.ms": 200,
            **({"output.bootstrap.servers": outputs_at.bootstrap} if outputs_at else {}),
            **(settings or {})})
        self._tally = f"{name}-{next(_numbers)}"

    def all_inputs(self):
        """For feed: every partition of every input topic."""
        return {topic: list(range(count)) for topic, count in self.inputs.items()}

    def feed(self, count, **how):
        return self.topics("feed", **{"topics": self.all_inputs(), "count": count, "seed": 3,
                                      **how})

    def tally(self, **how):
        """What the outputs hold now: records, and of the batches that changed how many each."""
        return self.outputs_at("tally", name=self._tally, topics=list(self.outputs),
                               isolation=self.isolation, **how)

    def tally_raw(self):
        """The same, with what is in no reader's sight: open and aborted transactions."""
        return self.outputs_at("tally", name=f"{self._tally}-raw", topics=list(self.outputs))

    def tally_errors(self, topic):
        """How many records of the job a reader sees in an error topic."""
        name = f"{self._tally}-errors"
        try:
            return self.outputs_at("tally", name=name, topics=[topic],
                                   isolation=self.isolation)["records"]
        finally:
            self.outputs_at("tally", name=name, close=True)

    def output_ends(self):
        """{(topic, partition): log end}"""
        return {(topic, int(partition)): each["high"]
                for topic, parts in self.outputs_at("ends", topics=list(self.outputs)).items()
                for partition, each in parts.items()}

    def batch_counts(self):
        """{batch: {"TOPIC/PARTITION": records}} of all that lies in the outputs."""
        return {int(batch): counts
                for batch, counts in self.tally(all=True)["batches"].items()}

    def await_relayed(self, count, timeout_s=120):
        """Waits until the outputs hold count records of the job, while its service runs."""
        deadline = time.monotonic() + timeout_s * SLOWNESS
        while True:
            records = self.tally()["records"]
            if records >= count:
                return records
            assert self.service.running(), (
                f"exit {self.service.process.returncode} at {records} of {count}:\n"
                f"{self.service.log_tail()}")
            assert time.monotonic() < deadline, (
                f"{records} of {count} after {timeout_s} s:\n{self.service.log_tail()}")
            time.sleep(0.05)

    def await_committed(self, count, timeout_s=120):
        """The same, whoever delivers: its service may end."""
        deadline = time.monotonic() + timeout_s * SLOWNESS
        while self.tally()["records"] < count:
            assert time.monotonic() < deadline, self.service.log_tail()
            time.sleep(0.05)

    def check(self, **how):
        """The checker's findings. The markers of a transaction are written after its commit was
        answered: what a reader of committed records misses may come within a moment."""
        how = {"isolation_out": self.isolation, "provenance": "headers",
               "outputs_at": self.outputs_at.bootstrap, **how}
        deadline = time.monotonic() + MARKERS_S * SLOWNESS
        while True:
            result = self.topics("check", routes=self.routes, partitioner=self.partitioner, **how)
            if (not result["missing"] or how["isolation_out"] != "read_committed"
                    or time.monotonic() > deadline):
                return result
            time.sleep(0.2)

    def assert_exactly_once(self, count=None, **how):
        """The checker's verdict; count is how many records must be there."""
        result = self.check(**how)
        assert result["clean"], f"{result}\n{self.service.log_tail()}"
        if count is not None:
            assert result["out"] == count, result
        return result

    def close(self):
        self.service.close()
        self.outputs_at("tally", name=self._tally, close=True)
        self.outputs_at("tally", name=f"{self._tally}-raw", close=True)
