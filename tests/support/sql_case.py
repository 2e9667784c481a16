"""A job with SQL or output.table, whose records a test writes out one by one."""

import base64
import json
import pathlib
import time

from service import SLOWNESS, Service


def encoded(value):
    text = value if isinstance(value, str) or value is None else json.dumps(value)
    return None if text is None else base64.b64encode(text.encode()).decode()


def decoded(value):
    return None if value is None else base64.b64decode(value).decode()


class Case:
    """A service with SQL, and its input topics."""

    def __init__(self, topics, folder, name, inputs, sql=None, **settings):
        self.topics, self.name = topics, name
        self.inputs = {f"{name}-{topic}": partitions for topic, partitions in inputs.items()}
        topics("create_topics", topics={topic: {"partitions": partitions}
                                        for topic, partitions in self.inputs.items()})
        folder = pathlib.Path(folder) / name
        folder.mkdir()
        if sql:
            (folder / "pipeline.sql").write_text(sql.replace("NAME", name))
            settings["pipeline.sql"] = folder / "pipeline.sql"
        self.service = Service(folder, {
            "job.name": name, "bootstrap.servers": topics.bootstrap, "input.topics": ",".join(self.inputs),
            "output.topic": f"{name}-out", "error.topic": f"{name}-error", "batch.interval.ms": 100,
            **settings})

    def feed(self, *records, topic="in", partition=0):
        """(KEY, VALUE): texts, None, or what becomes JSON."""
        self.topics("produce", records=[{"topic": f"{self.name}-{topic}", "partition": partition,
                                         "key": encoded(key), "value": encoded(value)} for key, value in records])

    def read(self, topic):
        """[(KEY, VALUE)], as a reader of committed records sees it."""
        topic = f"{self.name}-{topic}"
        ends = self.topics("ends", topics=[topic])[topic]
        records = self.topics("fetch", isolation="read_committed",
                              to={topic: {number: each["high"] for number, each in ends.items()}})["records"]
        return [(decoded(record["key"]), decoded(record["value"])) for record in records]

    def rows(self, query):
        return [tuple(row) for row in self.service.rows(query)]

    def until_end(self, code=0):
        assert self.service.run("--until-end") == code, self.service.log_tail()

    def await_rows(self, query, expected, timeout_s=120):
        deadline = time.monotonic() + timeout_s * SLOWNESS
        while self.rows(query) != expected:
            assert self.service.running() and time.monotonic() < deadline, (
                f"{self.rows(query)}\n{self.service.log_tail()}")
            time.sleep(0.05)
