"""The queries of tools/grafana/oncesink.json, held against the metrics of real jobs. A Prometheus
scrapes these jobs and evaluates each query."""

import functools
import http.server
import json
import pathlib
import re
import subprocess
import threading
import urllib.parse
import urllib.request

import pytest

import prometheus_text
from job import Job
from job_status import LISTEN, address, get
from kafka import cache_dir, die_with_parent, free_ports
from sql_case import Case
from trouble import await_true

DASHBOARD = json.loads((pathlib.Path(__file__).resolve().parents[3] / "tools/grafana/oncesink.json").read_text())
QUERIES = [(target["expr"], target["legendFormat"])
           for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]
VARIABLES = {variable["name"]: variable for variable in DASHBOARD["templating"]["list"]}

WORDS = {"sum", "max", "topk", "rate", "increase", "time", "bool", "and"}     # of PromQL
SELECTOR = re.compile(r"(\w+)\{([^}]*)\}(\[[$\w]+\])?")
GROUPING = re.compile(r"\b(?:by|on) \(([^)]*)\)")

SOURCE_TIME = "oncesink_input_source_timestamp_seconds"

# The one metric that isn't ours, as the kubelet has it.
KUBELETS = ("# HELP container_memory_working_set_bytes Memory.\n# TYPE container_memory_working_set_bytes gauge\n"
            'container_memory_working_set_bytes{container="oncesinkd",namespace="default",pod="orders-0"} 1e7\n')


@pytest.fixture(scope="module")
def jobs(topics, tmp_path_factory):
    """A job that runs, and the metrics.file that it has left at an earlier end with 77, with the source's time of a
    job that applies change events."""
    job = Job(topics, tmp_path_factory.mktemp("grafana"), "grafana",
              settings={"http.listen": LISTEN, "metrics.file": "m.prom"})
    copy = Case(topics, tmp_path_factory.mktemp("grafana"), "grafana-copy", {"in": 1},
                **{"http.listen": LISTEN, "output.table": "t", "output.create.tables": "true"})
    try:
        copy.feed(({"id": 1}, {"op": "c", "before": None, "after": {"id": 1}, "source": {"ts_ms": 1700000000000}}))
        copy.service.start()
        await_true("the event is applied", lambda: f"{SOURCE_TIME}{{" in get(copy.service, "/metrics")[1])
        source_time = "".join(re.findall(f".*{SOURCE_TIME}.*\n", get(copy.service, "/metrics")[1]))
        copy.service.stop()
        assert job.service.run("--until-end", "--set", "output.topic=grafana-missing") == 77
        ended = (job.service.folder / "m.prom").read_text().replace('"grafana"', '"ended"')
        ended = re.sub(f".*{SOURCE_TIME}.*\n", "", ended) + source_time
        job.feed(300)
        job.service.start()
        await_true("a batch is settled", lambda: "oncesink_last_batch_records" in get(job.service, "/metrics")[1])
        yield job, ended
    finally:
        copy.service.close()
        job.close()


@pytest.fixture(scope="module")
def exposed(jobs):
    """{metric: {label: {values}}}"""
    job, ended = jobs
    found = {}
    for text in (get(job.service, "/metrics")[1], ended, KUBELETS):
        for name, labels in prometheus_text.parse(text):
            for label, value in labels:
                found.setdefault(name, {}).setdefault(label, set()).add(value)
    return found


def faults(query, legend, exposed):
    """What a query names, and no job has."""
    found, labels = [], set()
    for name, matchers, window in SELECTOR.findall(query):
        if name not in exposed:
            return [name]
        labels |= exposed[name].keys()
        if bool(window) != name.endswith("_total"):
            found.append(f"{name}: counters, and only they, have a window")
        if name.startswith("oncesink_") and 'job_name=~"$job_name"' not in matchers:
            found.append(f"{name}: of all jobs")
        for matcher in matchers.split(", "):
            label, value = re.fullmatch(r'(\w+)(?:=~|!=|=)"(.*)"', matcher).groups()
            if label not in exposed[name] or value not in {"$job_name", *exposed[name][label]}:
                found.append(matcher)
    groupings = [set(grouping.split(", ")) for grouping in GROUPING.findall(query)]
    found += sorted(set().union(*groupings) - labels)
    found += sorted(set(re.findall(r"\{\{(.*?)\}\}", legend)) - labels.intersection(*groupings))
    return found + sorted(set(re.findall(r"[A-Za-z_]\w*", GROUPING.sub("", SELECTOR.sub("", query)))) - WORDS)


def test_each_metric_and_label_of_the_dashboard_is_exposed(exposed):
    assert len(QUERIES) >= 30
    assert not {query: found for query, legend in QUERIES if (found := faults(query, legend, exposed))}
    name, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", VARIABLES["job_name"]["query"]).groups()
    assert "grafana" in exposed[name][label]
    assert VARIABLES["datasource"]["type"] == "datasource"
    assert {panel["datasource"]["uid"] for panel in DASHBOARD["panels"] if "targets" in panel} == {"${datasource}"}


def test_any_misspelt_word_is_found(exposed):
    for query, legend in QUERIES:
        for word in re.finditer(r"(?<![$\w])[a-z]\w+", query):
            assert faults(f"{query[:word.end()]}x{query[word.end():]}", legend, exposed), (word[0], query)
        assert faults(query, legend.replace("}}", "x}}", 1), exposed), legend


def test_prometheus_has_an_answer_to_each_query(jobs, tmp_path):
    job, ended = jobs
    (tmp_path / "metrics").write_text(ended + KUBELETS)
    files = http.server.HTTPServer(("127.0.0.1", 0),
                                   functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path))
    threading.Thread(target=files.serve_forever, daemon=True).start()
    (tmp_path / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s"},
        "scrape_configs": [{"job_name": "oncesink", "static_configs": [
            {"targets": [address(job.service)], "labels": {"namespace": "default", "pod": "orders-0"}},
            {"targets": [f"127.0.0.1:{files.server_port}"]}]}]}))
    port, = free_ports(1)
    with (tmp_path / "log").open("wb") as log:
        prometheus = subprocess.Popen([cache_dir() / "prometheus/bin/prometheus", f"--web.listen-address=127.0.0.1:{port}"],
                                      cwd=tmp_path, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def is_up():
        assert prometheus.poll() is None, (tmp_path / "log").read_text()
        return "ready to receive web requests" in (tmp_path / "log").read_text()

    def ask(query):
        for variable, value in {"$job_name": VARIABLES["job_name"]["allValue"], "$__rate_interval": "1m",
                                "$__range": "1h"}.items():
            query = query.replace(variable, value)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{port}/api/v1/query?{urllib.parse.urlencode({'query': query})}", timeout=60) as answer:
            return json.load(answer)["data"]["result"]

    try:
        await_true("Prometheus is ready", is_up)
        await_true("both are scraped twice", lambda: len(ask("count_over_time(oncesink_up[1m]) > 1")) == 2)
        job.feed(300, first=300)
        await_true("the new batch is scraped", lambda: ask("oncesink_input_records_total == 600"))
        for query, legend in QUERIES:
            series = ask(query)
            assert series, query
            assert all(set(re.findall(r"\{\{(.*?)\}\}", legend)) <= each["metric"].keys() for each in series), query
    finally:
        prometheus.kill()
        prometheus.wait()
        files.shutdown()
        files.server_close()
