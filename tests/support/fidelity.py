"""What a copy must do within one cluster and between two: keep every shape of record, and notice a circle."""

import base64
import time


NOW = int(time.time() * 1000)
MEBI = 1024 * 1024

# name → (record, configs of the input, configs of the output, codec)
FIDELITY = {
    "key_null": ({"value": b"v"}, {}, {}, "none"),
    "key_empty": ({"key": b"", "value": b"v"}, {}, {}, "none"),
    "key_binary": ({"key": bytes(range(256)), "value": b"v"}, {}, {}, "none"),
    "value_null": ({"key": b"k"}, {}, {}, "none"),
    "value_empty": ({"key": b"k", "value": b""}, {}, {}, "none"),
    "value_binary": ({"value": bytes(range(256)) * 5}, {}, {}, "none"),
    "all_null": ({}, {}, {}, "none"),
    "headers_in_order": ({"headers": [("b", b"1"), ("a", b"2"), ("b", b"3"), ("a", b"2")]},
                         {}, {}, "none"),
    "headers_null_and_empty": ({"headers": [("n", None), ("e", b""), ("n", None), ("", b"x")]},
                               {}, {}, "none"),
    "headers_utf8_and_binary": ({"headers": [("größe-\u6f22", bytes(range(256)))]},
                                {}, {}, "none"),
    "headers_many": ({"headers": [(f"h{i % 7}", b"x" * i) for i in range(300)]}, {}, {}, "none"),
    "header_of_our_name": ({"headers": [("oncesink", b"not ours"), ("z", b"1")]}, {}, {}, "none"),
    "timestamp_none": ({"value": b"v", "timestamp": -1}, {}, {}, "none"),
    "timestamp_zero": ({"value": b"v", "timestamp": 0}, {}, {}, "none"),
    "timestamp_old": ({"value": b"v", "timestamp": 1_000_000_000_000}, {}, {}, "none"),
    "timestamp_now": ({"value": b"v", "timestamp": NOW}, {}, {}, "none"),
    "log_append_time_in": ({"value": b"v", "timestamp": 5},
                           {"message.timestamp.type": "LogAppendTime"}, {}, "none"),
    "log_append_time_out": ({"value": b"v", "timestamp": NOW - 5000}, {},
                            {"message.timestamp.type": "LogAppendTime"}, "none"),
    "codec_gzip": ({"value": b"v" * 5000, "timestamp": 7}, {}, {}, "gzip"),
    "codec_snappy": ({"value": b"v" * 5000, "timestamp": 7}, {}, {}, "snappy"),
    "codec_lz4": ({"value": b"v" * 5000, "timestamp": 7}, {}, {}, "lz4"),
    "codec_zstd": ({"value": b"v" * 5000, "timestamp": 7}, {}, {}, "zstd"),
    "largest_of_the_default": ({"value": b"\x55" * (MEBI - 100)}, {},
                               {"max.message.bytes": 2 * MEBI}, "none"),
    "eight_mebibytes": ({"value": b"\x55" * (8 * MEBI)}, {"max.message.bytes": 9 * MEBI},
                        {"max.message.bytes": 9 * MEBI}, "none"),
}


def b64(data):
    return None if data is None else base64.b64encode(data).decode()


def fidelity_job(new_job, **how):
    """One job for the whole table: an input topic and an output topic a row."""
    inputs = {f"{row}": 1 for row in FIDELITY}
    outputs = {f"{row}_out": 1 for row in FIDELITY}
    configs = {row: FIDELITY[row][1] for row in FIDELITY}
    configs.update({f"{row}_out": FIDELITY[row][2] for row in FIDELITY})
    return new_job(inputs=inputs, outputs=outputs, route="{topic}_out", configs=configs, **how)


def as_record(topic, row):
    record = dict(row)
    return {"topic": topic, "partition": 0, "key": b64(record.get("key")),
            "value": b64(record.get("value")), "timestamp": record.get("timestamp"),
            "headers": [[name, b64(value)] for name, value in record.get("headers", [])]}


def assert_every_shape_arrives(job):
    """Compared here, byte for byte, against what this file spells out; not by the checker."""
    for row, (record, _, _, codec) in FIDELITY.items():
        # three of each, so that a batch has more than one record of the kind
        job.topics("produce", codec=codec,
                   records=[as_record(f"{job.name}-{row}", record) for _ in range(3)])
    job.service.start()
    job.await_relayed(3 * len(FIDELITY))
    job.service.stop()
    at = 5 if job.outputs_at is job.topics else 6      # from another cluster, the header names that one first
    wrong = []
    for row, (record, _, configs, _) in FIDELITY.items():
        source = f"{job.name}-{row}"
        was = job.topics("fetch", to={source: {0: 3}})["records"]
        found = job.outputs_at("fetch", to={f"{source}_out": {0: 3}})["records"]
        wanted = as_record(source, record)
        for i, (old, new) in enumerate(zip(was, found, strict=True)):
            headers, ours = new["headers"][:-1], new["headers"][-1]
            named = base64.b64decode(ours[1] or "").decode().split("/")
            stamped = "message.timestamp.type" in configs
            same = {
                "key": new["key"] == wanted["key"] == old["key"],
                "value": new["value"] == wanted["value"] == old["value"],
                "headers": headers == wanted["headers"] == old["headers"],
                "provenance": ours[0] == "oncesink" and named[at:] == [source, "0", str(i), "0"],
                "timestamp": stamped or new["timestamp"] == old["timestamp"],
            }
            if row.startswith("timestamp") and old["timestamp"] != wanted["timestamp"]:
                wrong.append(f"{row}: the input itself isn't as asked: {old['timestamp']}")
            wrong += [f"{row} record {i}: {part} {str(new)[:300]}"
                      for part, kept in same.items() if not kept]
    assert not wrong, "\n".join(wrong)


def assert_a_circle_is_noticed(there, back, target):
    """One of the two jobs ends, before much has come to `target`, which is on the cluster of the first one's inputs."""
    there.service.start()
    back.service.start()
    there.feed(10)
    deadline = time.monotonic() + 120
    while there.service.running() and back.service.running():
        assert time.monotonic() < deadline, "neither notices it"
        time.sleep(0.05)
    noticed, other = (back, there) if there.service.running() else (there, back)
    assert noticed.service.wait() == 77 and "copy in a circle" in noticed.service.log()
    other.service.terminate()
    assert other.service.wait() in (0, 77)
    assert sum(each["high"] for each in there.topics("ends", topics=[target])[target].values()) < 100
