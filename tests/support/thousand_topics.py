"""A job with a thousand topics, which a pattern finds, copied to another cluster under the same names."""

import itertools

from job import Job

TOPICS, PARTITIONS = 1000, 10
MADE_TOGETHER = 100             # topics: a controller refuses more than 10,000 changes at a time
START_S_MAX, COPY_S_MAX = 600, 600
# Making a thousand topics keeps two cores busy, and heartbeats come late. The broker must not lose its partitions then.
BROKER = {"memory": "1g", "broker_session_timeout_ms": 60_000, "broker_heartbeat_interval_ms": 2000}


def in_parts(topics):
    """Lists of as many topics as a broker makes, or the checker remembers, at a time."""
    return [list(part) for part in itertools.batched(topics, MADE_TOGETHER)]


def add_topics(job, topics):
    for part in in_parts(topics):
        job.topics("create_topics", topics={topic: {"partitions": PARTITIONS} for topic in part})
    job.inputs.update(dict.fromkeys(topics, PARTITIONS))
    job.outputs.update(dict.fromkeys(topics, PARTITIONS))
    job.routes.update({topic: topic for topic in topics})


def new_job(here, there, folder, name, settings):
    """Its inputs are there, and one of its outputs."""
    job = Job(here, folder, name, inputs={"0": PARTITIONS}, outputs={"0": PARTITIONS}, route="{topic}",
              outputs_at=there, settings={"output.create.topics": "true", **settings})
    job.service.settings["input.topics"] = f"^{name}-"
    add_topics(job, [f"{name}-{number}" for number in range(1, TOPICS)])
    return job


def count(job):
    """All records, each there once and in order."""
    routes, records = job.routes, 0
    for part in in_parts(routes):
        job.routes = {topic: routes[topic] for topic in part}
        records += job.assert_exactly_once()["out"]
    job.routes = routes
    return records
