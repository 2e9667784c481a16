"""oncesinkd --check=brokers: what it saw, what won't work, and the command that mends it."""

import re
import sqlite3
import subprocess

import pytest

from full import in_full_size
from service import program


def check(job, *before):
    job.service._write_settings()
    return subprocess.run([*before, program(), "--check=brokers", str(job.service.file)], capture_output=True,
                          text=True, timeout=60)


def test_a_job_that_can_run_has_no_fault(new_job):
    job = new_job(settings={"on.bad.record": "set-aside", "output.create.topics": "true"})
    job.feed(300)
    said = check(job)
    assert said.returncode == 0, said
    source, = job.inputs
    target, = job.outputs
    for line in (f"input +{source} +3 partitions, 300 offsets", f"output +{target} +3 partitions, 1 replicas",
                 f"errors +{source}_error +isn't there: the job will create it", f"group +{job.name} +has no offsets",
                 "ledger .* is new"):
        assert re.search(f"(?m)^{line}", said.stdout), said.stdout
    assert " ! " not in said.stdout
    assert not job.service.ledger.exists()
    assert job.service.run("--until-end") == 0
    said = check(job)
    assert said.returncode == 0 and re.search("group .* has the offsets of batch 1", said.stdout), said


def test_each_fault_comes_with_what_mends_it(new_job, topics):
    job = new_job(inputs={"in": 3}, outputs={"out": 1}, configs={"out": {"max.message.bytes": "2000",
                                                                      "cleanup.policy": "compact"}})
    source, = job.inputs
    job.service.settings["input.topics"] = f"{source},{source}s"
    job.service.settings["output.topic"] = "{topic}-copy"
    job.service.settings["ledger.path"] = "/nowhere/ledger.db"
    said = check(job)
    assert said.returncode == 77, said
    faults = re.findall("(?m)^ +! (.*)", said.stdout)
    assert len(faults) == 3 and "3 things have to be fixed" in said.stderr, said
    assert f"--create --topic {source}s" in faults[0], faults
    assert "/nowhere" in faults[2], faults     # and none for the output of the mistyped input

    # The command that it prints does it, as the peer has no command-line tools.
    made = re.search(r"kafka-topics.sh --bootstrap-server (\S+) --create --topic (\S+) --partitions (\d+)", faults[1])
    assert made.groups() == (topics.bootstrap, f"{source}-copy", "3"), faults

    job.service.settings.update({"input.topics": source, "output.topic": f"{job.name}-out"})
    warnings = re.findall("(?m)^ +[?] (.*)", check(job).stdout)
    assert any("records up to 2000 bytes" in warning and "max.message.bytes=" in warning for warning in warnings)
    assert any("is compacted" in warning for warning in warnings), warnings


def test_an_output_that_only_some_rows_need_is_a_hint(new_job, tmp_path):
    job = new_job(settings={"output.topic": "{topic}-copy", "pipeline.sql": str(tmp_path / "pipeline.sql")})
    source, = job.inputs
    for text, hints in (("INSERT INTO output (value) SELECT value FROM batch;", 1),
                        ("CREATE TABLE t (a); INSERT INTO t SELECT 1 FROM batch;", 0)):
        (tmp_path / "pipeline.sql").write_text(text)
        said = check(job)
        assert said.returncode == 0, said
        made = re.findall(r"(?m)^ +[?] rows that name no other topic need it: .* --create --topic (\S+) --partitions 3",
                          said.stdout)
        assert made == [f"{source}-copy"] * hints, said


def test_what_the_next_start_would_refuse_of_the_ledger_is_told(new_job):
    job = new_job()
    job.feed(300)
    assert job.service.run("--until-end") == 0
    ledger = str(job.service.ledger)
    source, = job.inputs
    connection = sqlite3.connect(ledger)
    connection.execute("UPDATE oncesink_input SET topic_id = 'deleted-since'")
    connection.execute("INSERT INTO oncesink_loss VALUES (?, 0, 5, 0, 0, 0)", [*job.outputs])
    connection.commit()
    connection.close()
    read_only = 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"'
    faults = re.findall("(?m)^ +! (.*)", check(job, "unshare", "--mount", "sh", "-c", read_only, ledger).stdout)
    assert len(faults) == 3 and "can't write into it: Read-only" in faults[0], faults
    assert f"oncesink-recover forget {job.service.file} --input {source}" in faults[1], faults
    assert f"oncesink-recover accept-loss {job.service.file}" in faults[2], faults

    job.service.settings["job.name"] += "-2"
    said = check(job)
    assert f"keep job.name = {job.name}" in said.stdout and "1 thing has to be fixed" in said.stderr, said
    job.service.settings["job.name"] = job.name
    job.service.ledger.unlink()
    assert f"if it is lost, recreate it: oncesink-recover rebuild {job.service.file}" in check(job).stdout
    job.service.settings["output.table"] = "t"
    said = check(job).stdout
    assert f"oncesink-recover restart-from-beginning {job.service.file}" in said


@pytest.mark.parametrize("fills", ["topic", "database"])
def test_in_another_folder_the_folder_is_blamed_before_a_lost_ledger(new_case, database, tmp_path, fills):
    case = new_case({"in": 1})
    case.feed(("a", "Oslo"))
    database.run("CREATE TABLE seen (kafka_key text)")
    service = case.service
    service.settings.update({"topic": {"output.topic": "{topic}-copy", "output.create.topics": "true"},
                             "database": {"output.database": database.address, "output.table": "seen"}}[fills])
    service.settings["ledger.path"] = "ledger.db"
    assert service.run("--until-end") == 0, service.log_tail()

    # The start leaves an empty ledger there, which the second check finds.
    for option in ("--check=brokers", "--until-end", "--check=brokers"):
        said = subprocess.run([program(), option, service.file], cwd=tmp_path, capture_output=True, text=True, timeout=60)
        advice = re.findall(".*oncesink-recover.*", said.stdout + said.stderr)
        assert said.returncode == 77 and advice, said
        for line in advice:
            assert re.search(f"wrong folder.* {re.escape(str(tmp_path))}/ledger.db .* is lost.* rebuild ", line), line


@in_full_size
def test_brokers_that_do_not_answer_are_named(new_job):
    job = new_job()
    job.service.settings["bootstrap.servers"] = "127.0.0.1:1"
    said = check(job)
    assert said.returncode == 75 and "127.0.0.1:1" in said.stderr, said
