"""A job whose input has one record that the output's broker refuses by its content."""

import base64
import time

DAY_MS = 86_400_000
BAD = 57        # offset of the record that is refused, in partition 1

# name → (the bad record's part, configs of input, output, error topic, the words for the reason)
REFUSALS = {
    "too_large": ({"value": base64.b64encode(b"x" * 30_000).decode()}, {},
                  {"max.message.bytes": 10_000}, {}),
    "timestamp_ahead": ({"timestamp": int(time.time() * 1000) + DAY_MS},
                        {"message.timestamp.after.max.ms": 10 * DAY_MS},
                        {"message.timestamp.after.max.ms": DAY_MS // 24},
                        {"message.timestamp.after.max.ms": 10 * DAY_MS}),
}


def job_with_a_bad_record(new_job, topics, refusal, policy):
    bad, inputs, outputs, errors = REFUSALS[refusal]
    job = new_job(configs={"in": inputs, "out": outputs}, settings={"on.bad.record": policy})
    topic = f"{job.name}-in"
    topics("create_topics", topics={f"{job.name}-error": {"partitions": 3, "configs": errors}})
    job.service.settings.update({"error.topic": f"{job.name}-error", "producer.compression.type": "none"})
    job.feed(3 * BAD)
    topics("produce", records=[{"topic": topic, "partition": 1, "key": None, "value": None,
                                "headers": [["was", None]], **bad}])
    job.feed(300, first=1000)
    return job, topic
