"""A thousand topics from one cluster to another. While the job runs some are made, deleted, grown and forbidden, and the
others go on."""

import contextlib
import re
import signal
import time

import pytest

import thousand_topics
from secured import SecuredKafka

GROUP = 20          # topics that the same thing happens to
GROWN = thousand_topics.PARTITIONS + 2
GO_ON_S_MAX = 60

RIGHTS = {
    "input": ["read", "describe_configs"],
    "output": ["read", "write", "create", "alter", "describe_configs"],
}


def new_kafka(**how):
    kafka = SecuredKafka(**thousand_topics.BROKER, **how)
    kafka.configure(listener_name_scram_connections_max_reauth_ms=0)
    return kafka


@pytest.fixture
def job(peer, tmp_path, name):
    with new_kafka() as here, new_kafka(cluster_id="QmVybGluQmVybGluQmVybA") as there:
        settings = {}
        for kafka, prefix, which in ((here, "", "input"), (there, "output.", "output")):
            at = peer.at(kafka.bootstrap)
            at("password", user=name, password="of-" + which)
            at("acls", user=name, acls=[
                *(["topic", name, operation, "prefixed"] for operation in RIGHTS[which]),
                ["group", name, "read"], ["cluster", "kafka-cluster", "describe_configs"]])
            login = kafka.login("SCRAM", **{"sasl.username": name, "sasl.password": "of-" + which})
            settings.update({prefix + setting: value for setting, value in login.items()})
        made = thousand_topics.new_job(peer.at(here.bootstrap), peer.at(there.bootstrap), tmp_path, name,
                                       {"topics.refresh.interval.ms": 2000, **settings})
        yield made
        made.close()


def forbid(at, job, topics, operation, **how):
    at("acls", user=job.name, acls=[["topic", topic, operation] for topic in topics], deny=True, **how)


class Fed:
    """What was written to the inputs, and must come to the outputs."""

    def __init__(self, job):
        self.job, self.topics, self.records = job, {}, 0

    def begin(self, topics, rounds=1, partitions=range(thousand_topics.PARTITIONS), **how):
        """So many records to each partition."""
        count = rounds * len(topics) * len(partitions)
        for topic in topics:
            self.topics[topic] = self.topics.get(topic, 0) + rounds * len(partitions)
        first, self.records = self.records, self.records + count
        return self.job.topics.begin("feed", topics={topic: [*partitions] for topic in topics}, count=count,
                                     first=first, seed=3, style="plain", **how)

    def there(self, topics):
        """{topic: records}; those outputs must be there."""
        return {topic: sum(each["high"] for each in ends.values())
                for topic, ends in self.job.outputs_at("ends", topics=[*topics]).items()}

    def await_all(self, topics, timeout_s=GO_ON_S_MAX):
        began = time.monotonic()
        while missing := [topic for topic, records in self.there(topics).items() if records < self.topics[topic]]:
            assert self.job.service.running(), self.job.service.log_tail()
            assert time.monotonic() < began + timeout_s, (missing[:10], len(missing), self.job.service.log_tail())
            time.sleep(0.5)
        return time.monotonic() - began


def test_the_others_go_on(job):
    topics = [*job.inputs]
    groups = iter(topics[first:first + GROUP] for first in range(0, len(topics), GROUP))
    deleted, grown, hidden, unreadable, unwritable = (next(groups) for _ in range(5))
    steady = [topic for group in groups for topic in group]
    here, there, fed = job.topics, job.outputs_at, Fed(job)
    fed.begin(topics).result()
    job.service.start()
    job.service.await_log(r"(batch \d+|\d+ batches) settled", thousand_topics.START_S_MAX)
    fed.await_all(topics, thousand_topics.COPY_S_MAX)

    @contextlib.contextmanager
    def meanwhile(what):
        """The steady ones get records before, while and after it happens, and all of them come through."""
        feeding = fed.begin(steady, rounds=2, rate=2000)
        began = time.monotonic()
        yield
        took = time.monotonic() - began
        feeding.result()
        print(f"{what}: {took:.1f} s, the others {fed.await_all(steady):.1f} s later")

    made = [f"{job.name}-made-{number}" for number in range(GROUP)]
    with meanwhile("made"):
        thousand_topics.add_topics(job, made)
        fed.begin(made).result()
    with meanwhile("grown"):
        for topic in grown:
            here("add_partitions", topic=topic, count=GROWN)
        fed.begin(grown, partitions=range(GROWN)).result()
    with meanwhile("deleted"):
        here("delete_topics", topics=deleted)
    with meanwhile("hidden"):
        forbid(here, job, hidden, "describe")
        fed.begin(hidden).result()
    with meanwhile("forbidden to read"):
        forbid(here, job, unreadable, "read")
        fed.begin(unreadable).result()
    with meanwhile("forbidden to write"):
        forbid(there, job, unwritable, "write")
        fed.begin(unwritable).result()
    fed.await_all([*made, *grown])
    for topic in (*deleted, *hidden, *unreadable, *unwritable):
        # "any more" if the pattern's search is the first to miss it
        assert re.search(f"input '{topic}' (is paused|isn't there( any more)?:)", job.service.log()), topic

    forbid(here, job, hidden, "describe", remove=True)
    forbid(here, job, unreadable, "read", remove=True)
    forbid(there, job, unwritable, "write", remove=True)
    time.sleep(1)       # until the brokers know
    job.service.signal(signal.SIGHUP)
    fed.await_all([*hidden, *unreadable, *unwritable])
    job.service.stop()

    assert fed.there(deleted) == {topic: fed.topics[topic] for topic in deleted}
    for topic in deleted:
        del job.routes[topic]
    assert thousand_topics.count(job) == sum(records for topic, records in fed.topics.items() if topic not in deleted)
