"""Fixtures for a job that reads and writes records with schemas. A test file takes them by their names, and its
`new_job` then stands for that of conftest.py."""

import pytest

from registry import Registry
from serializers import Serializers
from service import Service


@pytest.fixture
def registry():
    with Registry() as running:
        yield running


@pytest.fixture
def confluent(topics, registry):
    with Serializers(topics.bootstrap, registry) as running:
        yield running


@pytest.fixture
def new_job(topics, registry, tmp_path, name):
    """A service with one input and one output of one partition each, and the SQL."""
    made = []

    def make(sql, **settings):
        names = {part: f"{name}-{part}" for part in ("in", "out", "error")}
        topics("create_topics", topics={topic: {"partitions": 1} for topic in names.values()})
        made.append(Service(tmp_path / "job", {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": names["in"],
            "output.topic": names["out"], "error.topic": names["error"], "pipeline.sql": "pipeline.sql",
            "batch.interval.ms": 200, "value.format": "registry", "schema.registry.url": registry.url, **settings}))
        made[0].input, made[0].output, made[0].error = names.values()
        (made[0].folder / "pipeline.sql").write_text(sql)
        return made[0]
    yield make
    for service in made:
        service.close()
