"""The age of the oldest record that isn't delivered, and the source's time: in metrics, `status` and the page's data."""

import json
import re
import sqlite3
import subprocess
import time
import urllib.parse
import urllib.request

import pytest
import yaml

import prometheus_text
from debezium import FORMS
from job import noise
from job_status import LISTEN, address, get
from kafka import cache_dir, die_with_parent, free_ports
from manual import blocks
from recover import recover
from shared_sql import POD
from sql_case import encoded
from trouble import await_true

LAG, SOURCE_TIME = "oncesink_input_lag_seconds", "oncesink_input_source_timestamp_seconds"
HOUR_S = 3600


def metric(service, name, **labels):
    status, text = get(service, "/metrics")
    return prometheus_text.value(prometheus_text.parse(text), name, **labels) if status == 200 else None


def ages(file):
    """{(topic, partition): lag_seconds}, by `status`."""
    return {(each["topic"], each["partition"]): each["lag_seconds"]
            for each in recover("status", file, "--json").json()["ages"]}


def assert_age(age_s, since_s):
    """The test has made the record's timestamp an hour earlier than `since_s`."""
    assert HOUR_S - 1 <= age_s <= HOUR_S + time.time() - since_s + 1


def test_the_age_grows_while_a_topic_is_paused_and_while_the_job_is_stopped(new_job, topics):
    job = new_job(inputs={"a": 4, "b": 1}, outputs={"a_out": 4, "b_out": 1}, route="{topic}_out",
                  configs={"a_out": {"max.message.bytes": 10_000}, "a": {"message.timestamp.after.max.ms": 2 ** 62}},
                  settings={"http.listen": LISTEN})
    service, paused, other = job.service, f"{job.name}-a", f"{job.name}-b"
    began = time.time()
    old_ms = int((began - HOUR_S) * 1000)

    def produce(topic, partition, timestamp, value=None):
        topics("produce", records=[{"topic": topic, "partition": partition, "timestamp": timestamp, "value": value}])

    def lag(partition, topic=paused):
        return metric(service, LAG, topic=topic, partition=str(partition)) or 0

    job.feed(10, topics={other: [0]}, transaction=10)       # its marker has the offset 10
    service.start()
    await_true("nothing waits", lambda: metric(service, "oncesink_input_next_offset", topic=other) == 11)
    produce(paused, 0, old_ms, noise(15_000))
    service.await_log("is paused, and the others go on")
    produce(paused, 1, -1)
    produce(paused, 2, old_ms + 2000 * HOUR_S)
    await_true("all three wait", lambda: lag(0) >= HOUR_S and lag(1) > 6 and lag(2) > 6)
    assert_age(lag(0), began)
    assert max(lag(1), lag(2)) <= time.time() - began
    assert metric(service, LAG, topic=paused, partition="3") == metric(service, LAG, topic=other) == 0
    assert metric(service, SOURCE_TIME) is None
    await_true("status has it", lambda: (ages(service.ledger).get((paused, 0)) or 0) >= HOUR_S)
    assert ages(service.file)[paused, 1] > 0
    assert_age(json.loads(get(service, "/data.json")[1])["ages"][0]["lag_seconds"], began)

    service.stop()
    with sqlite3.connect(service.ledger) as ledger:
        ledger.execute("UPDATE oncesink_input SET next_offset = 10 WHERE topic = ?", (other,))
    assert ages(service.file)[other, 0] == 0        # only the marker is left
    produce(other, 0, old_ms)
    produce(paused, 3, old_ms - 1000 * HOUR_S)
    produce(paused, 3, old_ms)
    topics("delete_records", before={paused: {3: 1}})
    found = ages(service.file)
    for partition in ((paused, 0), (paused, 3), (other, 0)):
        assert_age(found[partition], began)
    assert found[paused, 1] is None and found[paused, 2] is None
    assert re.search(r"^age +[\d,]+ s: the oldest record .*\nage +unknown in 2 partitions",
                     recover("status", service.file).text, re.M)


@pytest.mark.parametrize("sharing", [{}, POD], ids=["alone", "shared"])
def test_an_event_counts_as_applied_only_when_postgresql_has_it(new_case, database, topics, sharing):
    database.run("CREATE TABLE t (id int PRIMARY KEY)")
    case = new_case({"in": 1}, **{"output.database": database.address, "output.table": "t", "http.listen": LISTEN,
                                  "output.create.topics": "true", **sharing})
    service, topic = case.service, f"{case.name}-in"
    began = time.time()

    def produce(*values):
        topics("produce", records=[{"topic": topic, "partition": 0, "timestamp": int((began - HOUR_S) * 1000),
                                    "key": encoded({"id": 1}), "value": encoded(value)} for value in values])

    def event(source_ms):
        return {"op": "c", "before": None, "after": {"id": 1}, "source": {"ts_ms": source_ms}, "ts_ms": 1}

    produce(event(1_900_000_000_000), event(1_700_000_000_007), None)
    service.start()
    await_true("the last event counts", lambda: metric(service, SOURCE_TIME) == 1_700_000_000.007)
    await_true("status has it", lambda: "\nsource       2023-11-14T22:13:20.007Z" in recover("status", service.file).text)
    database.server.stop()
    try:
        produce(event(1_700_000_001_000))
        await_true("the record waits", lambda: (metric(service, LAG) or 0) >= HOUR_S)
        assert_age(metric(service, LAG), began)
        assert_age(ages(service.file)[topic, 0], began)
        assert metric(service, SOURCE_TIME) in (1_700_000_000.007, None)     # a member may have joined anew
    finally:
        database.server.start()
    await_true("it is applied", lambda: (metric(service, SOURCE_TIME), metric(service, LAG)) == (1_700_000_001, 0))
    produce({"id": 1, "__source_ts_ms": 1_700_000_002_000})
    await_true("a flattened event counts", lambda: metric(service, SOURCE_TIME) == 1_700_000_002)
    service.stop()


def test_the_manuals_alert_tells_a_stopped_debezium_from_an_idle_source(source, new_capture, new_copy, connect, name,
                                                                        tmp_path):
    limit_s = 15
    source.run("CREATE TABLE debezium_heartbeat (id int PRIMARY KEY, at timestamptz NOT NULL)")
    new_capture(source, {**FORMS["default"], "heartbeat.interval.ms": 1000, "heartbeat.action.query":
                         "INSERT INTO debezium_heartbeat VALUES (1, now()) ON CONFLICT (id) DO UPDATE SET at = now()"}
                ).catch_up()
    port, jobs_port = free_ports(2)
    service = new_copy(**{"http.listen": f"127.0.0.1:{jobs_port}", "output.create.tables": "true"}).service
    service.start()
    alert, = yaml.safe_load(blocks("oncesink-monitoring.7", "The lag alert")[0])
    rule = alert["expr"].replace("shop", name).replace("300", str(limit_s))
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "oncesink", "rules": [
        {"alert": "BehindTheSource", "expr": rule, "for": "5s"}]}]}))
    (tmp_path / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "oncesink", "static_configs": [{"targets": [address(service)]}]}]}))
    with (tmp_path / "log").open("wb") as log:
        prometheus = subprocess.Popen([cache_dir() / "prometheus/bin/prometheus", f"--web.listen-address=127.0.0.1:{port}"],
                                      cwd=tmp_path, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def ask(query):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{port}/api/v1/query", urllib.parse.urlencode({"query": query}).encode(), 60) as answer:
            return json.load(answer)["data"]["result"]

    def fires():
        return bool(ask('ALERTS{alertstate="firing"}'))

    try:
        await_true("Prometheus is ready", lambda: "ready to receive web requests" in (tmp_path / "log").read_text())
        idle_s = time.time()
        await_true("heartbeats outlast the limit", lambda: ask(f"{SOURCE_TIME} > {idle_s + 2 * limit_s}") and not fires())
        connect.ask("PUT", f"/connectors/{name}/stop")
        await_true("the alert fires", fires)
        assert not ask(f"{LAG} > 0")
        service.stop()
        service.start()
        restarted_s = time.time()
        await_true("the new process is scraped", lambda: ask(f"oncesink_metrics_timestamp_seconds > {restarted_s + 8}"))
        assert not ask(SOURCE_TIME)
        await_true("the alert fires after a restart", fires)
        connect.ask("PUT", f"/connectors/{name}/resume")
        await_true("the alert ends", lambda: not ask("ALERTS"))
    finally:
        prometheus.kill()
        prometheus.wait()
