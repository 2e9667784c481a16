"""A topic that the job creates is as safe as its input, as far as there are brokers."""

import re
import subprocess

import pytest

from cluster import Cluster
from kafka import java
from sql_case import Case

SAFE = {"partitions": 1, "replicas": 3, "configs": {"min.insync.replicas": 2}}
CREATE = {"output.create.topics": "true", "on.bad.record": "set-aside"}


@pytest.fixture(scope="module")
def cluster():
    with Cluster(**{"default.replication.factor": 1, "min.insync.replicas": 1}) as running:
        yield running


def replication(bootstrap, prefix):
    """{the rest of a topic's name: (replicas, min.insync.replicas)}"""
    text = subprocess.run(java("128m", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", bootstrap, "--describe"),
                          check=True, capture_output=True, text=True, timeout=120).stdout
    return {name: (int(replicas), int((re.findall(r"min.insync.replicas=(\d+)", configs) or [1])[0]))
            for name, replicas, configs in re.findall(rf"Topic: {prefix}-(\S+)\s.*ReplicationFactor: (\d+)(.*)", text)}


def run(at, folder, name, **settings):
    """A job whose input NAME-in is SAFE."""
    at("create_topics", topics={f"{name}-in": SAFE})
    case = Case(at, folder, name, {}, **{"input.topics": f"{name}-in", **CREATE, **settings})
    try:
        case.feed((None, "1"))
        case.until_end()
    finally:
        case.service.close()


def test_created_topics_have_the_replicas_of_their_input(cluster, peer, tmp_path, name):
    at = peer.at(cluster.bootstrap)
    run(at, tmp_path, f"{name}-a", sql="INSERT INTO output (topic, value) SELECT 'NAME-out', value FROM batch;",
        **{"ledger.topic": f"{name}-a-ledger", "delivery.mode": "transactional", "input.topics": f"^{name}-a-in$"})
    run(at, tmp_path, f"{name}-b", **{"output.replication.factor": 2})
    assert replication(cluster.bootstrap, name) == {
        "a-in": (3, 2), "a-out": (3, 2), "a-error": (3, 2), "a-ledger": (3, 2),
        "b-in": (3, 2), "b-out": (2, 1), "b-error": (2, 1)}


def test_a_smaller_cluster_gives_a_created_topic_what_it_can(cluster, kafka, topics, peer, tmp_path, name):
    run(peer.at(cluster.bootstrap), tmp_path, name, **{"output.bootstrap.servers": kafka.bootstrap})
    assert replication(kafka.bootstrap, name) == {"out": (1, 1), "error": (1, 1)}
