"""What `status` and the metrics count of a job with routes, and what `restart-from-beginning` does to its tables."""

import json
import signal

import prometheus_text
import pytest
from table_line import Line

LISTED = ["-Xoutput.table.route.values=a:2024, b:null", "-Xoutput.table.route.others=skip"]


@pytest.fixture
def line(request, kafka, topics, name, tmp_path):
    kind = getattr(request, "param", "sqlite")
    line = Line(kafka, topics, name, tmp_path, None if kind == "sqlite" else request.getfixturevalue("database"))
    line.flags[line.flags.index("--table") + 1] = "{route}"
    line.flags += ["--append", "-Xoutput.table.route=$.type", "-Xon.bad.record=keep"]
    line.flags += ["-Xgroup.share=true", "-Xdelivery.mode=transactional", "-Xgroup.leave.on.stop=true", "-Xsession.timeout.ms=2000", "-Xheartbeat.interval.ms=200"] if kind == "shared" else []
    return line


def send(line, types, **fields):
    line.send(*[(None, json.dumps({"type": each, "n": 1, **fields}).encode()) for each in types])


def routes(line):
    return json.loads(line.call("oncesink-recover", "status", "--json"))["routes"]


def counts(line):
    told = routes(line)
    return {"": told["skipped"], **{each["table"].strip('"'): each["records"] for each in told["tables"]}}


def metrics_at_kill(line, failpoint):
    """The metrics of the start: a kill leaves their file."""
    line.run("-Xmetrics.file=m.prom", code=-signal.SIGKILL, ONCESINK_FAILPOINT=f"{failpoint}:kill")
    return prometheus_text.parse((line.folder / "m.prom").read_text())


@pytest.mark.parametrize("line", ["sqlite", "postgres", "shared"], indirect=True)
def test_a_record_counts_once_for_its_table_also_after_a_kill_and_a_retry(line):
    line.flags += LISTED
    send(line, "aabx")
    line.run()
    assert routes(line)["skipped"] == 1 and counts(line) == {"": 1, "2024": 2, "null": 1}
    assert "route        1 records skipped\n" in line.call("oncesink-recover", "status")

    send(line, "abxx")
    samples = metrics_at_kill(line, "database-before-commit" if line.database else "settle-before-commit")
    assert prometheus_text.value(samples, "oncesink_route_skipped_records_total") == 1
    assert {dict(labels)["table"].strip('"'): value for (name, labels), value in samples.items()
            if name == "oncesink_route_records_total"} == {"2024": 2, "null": 1}
    assert counts(line) == {"": 1, "2024": 2, "null": 1}
    line.run()
    assert counts(line) == {"": 3, "2024": 3, "null": 2}

    send(line, "c")
    line.flags[line.flags.index(LISTED[1])] = "-Xoutput.table.route.others=bad"
    line.run()
    assert counts(line) == {"": 3, "2024": 3, "null": 2}
    line.flags[line.flags.index(LISTED[0])] += ", c"
    line.call("oncesink-recover", "retry", "--yes")
    line.run()
    assert counts(line) == {"": 3, "2024": 3, "null": 2, "c": 1}


@pytest.mark.parametrize("line", ["postgres"], indirect=True)
def test_a_batch_that_is_taken_back_counts_once_and_a_refused_row_again_at_its_retry(line):
    line.flags += LISTED
    send(line, "a")
    line.run()
    send(line, "abx")
    metrics_at_kill(line, "database-before-commit")
    line.execute('ALTER TABLE "2024" DROP COLUMN kafka_key')
    assert "is taken back" in line.run()
    assert counts(line) == {"": 1, "2024": 2, "null": 1}

    line.execute('ALTER TABLE "2024" ADD CONSTRAINT small CHECK (n < 2)')
    send(line, "a", n=2)
    line.run()
    assert counts(line)["2024"] == 3
    line.execute('ALTER TABLE "2024" DROP CONSTRAINT small')
    line.call("oncesink-recover", "retry", "--yes")
    line.run()
    assert counts(line)["2024"] == 4


@pytest.mark.parametrize("line", ["shared"], indirect=True)
def test_a_member_that_dies_after_its_commit_counts_what_its_totals_count(line):
    line.flags += LISTED
    send(line, "a")
    line.run()
    send(line, "aa")
    metrics_at_kill(line, "database-after-commit")
    line.run()
    told = json.loads(line.call("oncesink-recover", "status", "--json"))
    assert counts(line)["2024"] == told["totals"]["records"] <= 3


def test_a_job_without_routes_has_no_counts(kafka, topics, name, tmp_path):
    line = Line(kafka, topics, name, tmp_path, None)
    line.flags.append("--append")
    send(line, "a")
    assert not [name for name, _ in metrics_at_kill(line, "settle-before-commit") if "route" in name]
    assert routes(line) is None and "\nroute " not in line.call("oncesink-recover", "status")


@pytest.mark.parametrize("is_pattern", [False, True])
def test_a_restart_from_the_beginning_empties_the_tables_that_routes_have_created(line, is_pattern):
    line.flags.append("-Xoutput.table.route.others=create")
    if is_pattern:
        line.flags[line.flags.index("-t") + 1] = f"^{line.name}$"
    send(line, "aab")
    line.run()
    told = line.call("oncesink-recover", "restart-from-beginning", "--yes")
    assert line.ledger("SELECT n FROM a UNION ALL SELECT n FROM b") == [] and counts(line) == {"": 0}
    assert "The table a loses its 2 rows" in told
    line.run()
    assert len(line.ledger("SELECT n FROM a")) == 2 and counts(line) == {"": 0, "a": 2, "b": 1}
    assert "route        2 records to a\n" in line.call("oncesink-recover", "status")
