"""A job in a cluster that is in trouble, from its first start until its outputs are checked.

Its input grows all the time. It is killed and started again by others, and judged at the end: its outputs
are complete, or it has told which of them has lost records, and the cluster has lost some there.
"""

import itertools
import time

from job import MODES, Job
from kills import assert_counts_agree
from markers import LOST, advised_aborts, kafka_transactions
from recover import follow

RATE = 200              # records a second
MORE = 1000
DELAY_US = 500          # a record, so that kills find batches under way
SETTLE_MS = 500
BATCH_S_MAX = 0.5
SETTLED_S_MAX = 90
OLD_S = 2 * 86400

_numbers = itertools.count(1)


class Life:
    """`frail`: the output has two replicas, and one is enough. So an unclean election can take
    acknowledged records away; `lost` is what it took, by output partition.
    `old`: its records are so old that brokers forget their producers (R9).
    `partitions`: of the inputs together, and of the output."""

    def __init__(self, topics, folder, mode, frail, old, partitions=3, settings=None):
        self.mode, self.frail, self.old = mode, frail, old
        self.topics = topics
        self.at_risk = False    # an unclean election has begun
        self.lost = {}
        self.aborts = set()     # commands for hanging transactions that were followed
        self.rounds = 0
        self.job = Job(
            topics, folder, f"{'frail' if frail else 'firm'}-{'old' if old else 'young'}-{mode}-{next(_numbers)}",
            inputs={"a": partitions - 1, "b": 1}, outputs={"out": partitions}, partitioner="key",
            configs={"out": {"min.insync.replicas": 1}} if frail else None,
            replicas={"out": 2} if frail else None,
            settings={**MODES[mode], **(settings or {"recovery.settle.ms": SETTLE_MS, "speculation.enabled": "true"})})
        self.service = self.job.service
        self.service.start(delay_us=DELAY_US)
        self.more = 0
        self.feed = self._begin_feed(count=10**9, rate=RATE, seed=4)

    def __repr__(self):
        return self.job.name

    def _begin_feed(self, **how):
        if self.old:
            how["base_timestamp"] = int(1000 * (time.time() - OLD_S))
        return self.topics.begin("feed", topics=self.job.all_inputs(), **how)

    def feed_more(self):
        self.more += MORE
        return self._begin_feed(count=MORE, first=self.more, seed=5)

    def start(self):
        self.service.start(delay_us=DELAY_US, ready=False)

    def goes_on(self):
        """False when the job has stopped because its output lost records. Any other end fails."""
        if self.service.running():
            return True
        code = self.service.process.returncode
        assert code == 77 and self.at_risk, f"{self}: exit {code}\n{self.service.log_tail()}"
        return False

    def settled(self):
        """{(topic, partition): next offset} of the inputs."""
        return {(row["topic"], row["partition"]): row["next_offset"] for row in
                self.service.rows("SELECT topic, partition, next_offset FROM oncesink_input")}

    def await_settled(self, count):
        """Until so many records are settled, or the job has stopped."""
        deadline = time.monotonic() + SETTLED_S_MAX
        while self.goes_on() and sum(self.settled().values()) < count:
            assert time.monotonic() < deadline, (
                f"{self}: {self.settled()}, not {count}, after {SETTLED_S_MAX} s\n"
                f"{self.service.log_tail(20000)}")
            for arguments in advised_aborts(self.service) - self.aborts:
                if self.at_risk:
                    kafka_transactions(arguments)
                else:   # with a leader, a marker can only be late: the job must go on without the abort
                    print(f"{self}: it has advised an abort, though its output always had a leader", flush=True)
                self.aborts.add(arguments)
            time.sleep(0.02)

    def await_batch(self):
        """Until a batch is under way; not for long."""
        deadline = time.monotonic() + BATCH_S_MAX
        while self.goes_on() and not self.service.in_doubt() and time.monotonic() < deadline:
            time.sleep(0.001)

    def judge(self):
        """Works off the input first. Returns whether the outputs are complete."""
        self.feed.stop()
        sent = self.feed.result()["sent"] + self.more
        if self.old:    # brokers forget the feeder too, and may have taken a request of it twice
            ends = self.topics("ends", topics=list(self.job.inputs))
            sent = max(sent, sum(each["high"] for topic in ends.values() for each in topic.values()))
        self.await_settled(sent)
        complete = self.goes_on()
        if complete:
            self.service.stop()
            self._judge_outputs(sent)
        elif LOST in self.service.log():
            self._judge_aborted()
        else:
            self._judge_refusal()
        doubled = self.service.rows("SELECT text FROM events WHERE kind = 'double'")
        assert not doubled, f"{self}: {[row['text'] for row in doubled]}"
        self.job.close()
        self.topics("delete_topics", topics=[*self.job.inputs, *self.job.outputs])
        return complete

    def _check(self, **how):
        result = self.job.check(lost=sum(self.lost.values(), []), **how)
        return result, f"{self}: {result}\n{self.service.log_tail()}"

    def _judge_outputs(self, sent):
        result, story = self._check()
        assert not result["lost"], f"the cluster lost records, and the job went on in silence: {story}"
        assert result["clean"] and result["out"] == sent, story
        assert_counts_agree(self.job)

    def _judge_aborted(self):
        """T10, the skipped marker. The loss was real if replay finds records to send, and none is a duplicate."""
        assert "\n0 records were sent again" not in follow(self.service, "replay").text
        if self.service.run("--until-end") == 77:       # another partition was cut
            follow(self.service, "replay")
            assert self.service.run("--until-end") == 0, self.service.log_tail()
        result = self.job.check()
        assert result["missing"] == result["doubled"] == 0, f"{self}: {result}"

    def _judge_refusal(self):
        refusal = self.service.one("SELECT text FROM events WHERE kind = 'refusal'")["text"]
        assert any(f"'{topic}'[{partition}]" in refusal for topic, partition in self.lost), (
            f"{self} stopped with: {refusal}\nThe cluster has lost records of {list(self.lost)}")
        settled = {}
        for (topic, partition), offset in self.settled().items():
            settled.setdefault(topic, {})[partition] = offset
        result, story = self._check(settled=settled)
        assert result["clean"], story

    def close(self):
        """For the end of a test, however it ended."""
        self.feed.stop()
        self.job.close()
