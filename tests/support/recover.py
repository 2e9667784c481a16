"""oncesink-recover as a person uses it: a command, its exit code, its answer, its complaint.
And the steps that bring a job and its ledger to where a command is needed."""

import json
import pathlib
import re
import shlex
import shutil
import sqlite3
import subprocess
import time

from service import environment_now, program


class Answer:
    def __init__(self, ran):
        self.code, self.text, self.complaint = ran.returncode, ran.stdout, ran.stderr

    def __repr__(self):
        return f"exit {self.code}\n{self.text}\n{self.complaint}"

    def json(self):
        return json.loads(self.text)


def recover(command, file, *arguments, timeout_s=120, failpoint=None):
    """`file`: the job's settings, or its ledger."""
    environment = {**environment_now(), **({"ONCESINK_FAILPOINT": failpoint} if failpoint else {})}
    return Answer(subprocess.run([program("oncesink-recover"), command, str(file),
                                  *map(str, arguments)], capture_output=True, text=True,
                                 timeout=timeout_s, env=environment))


def content(ledger):
    """All that the ledger says; nothing when it isn't there."""
    if not pathlib.Path(ledger).exists():
        return None
    connection = sqlite3.connect(f"file:{ledger}?mode=ro", uri=True, timeout=10)
    lines = list(connection.iterdump())
    connection.close()
    return lines


def do(command, ledger, file, *arguments):
    """Shown first, then done; nothing is changed by the showing. `file`: the settings."""
    before = content(ledger)
    shown = recover(command, file, *arguments)
    assert shown.code == 0 and "--yes" in shown.text, shown
    assert content(ledger) == before
    done = recover(command, file, *arguments, "--yes")
    assert done.code == 0 and "done: " in done.text, done
    sound = recover("verify", ledger)
    assert sound.code == 0, sound
    return done


def refused(command, file, *arguments, code=77):
    answer = recover(command, file, *arguments)
    assert answer.code == code, answer
    return answer.complaint


def follow(service, command):
    """Does what the log says: the command that it prints is shown first, then done."""
    printed = re.search(rf"oncesink-recover ({command} \S+\.conf( --to-cut| --(input|record|row|reason|to-batch) [\w.:'\[\]-]+)*)",
                        service.log())
    assert printed, service.log_tail()
    arguments = shlex.split(printed[1])
    shown = recover(*arguments)
    assert shown.code == 0 and "--yes" in shown.text, shown
    done = recover(*arguments, "--yes")
    assert done.code == 0 and "done: " in done.text, done
    return done


# ── a job before and after a command ──


def ledger_files(service):
    return [path for path in service.folder.glob("ledger.db*") if not path.name.endswith(".lock")]


def put_away(service):
    """The ledger's files go to a folder of their own."""
    service.close_ledger()
    away = service.folder / f"away-{time.monotonic_ns()}"
    away.mkdir()
    for path in ledger_files(service):
        shutil.move(path, away)
    return away


def put_back(service, folder):
    for path in ledger_files(service):
        path.unlink()
    for path in folder.iterdir():
        shutil.copy2(path, service.folder)


def copy_of(service):
    service.close_ledger()      # copying in this process would drop the connection's locks
    kept = service.folder / f"kept-{time.monotonic_ns()}"
    kept.mkdir()
    for path in ledger_files(service):
        shutil.copy2(path, kept)
    return kept


def run_to_end(job):
    assert job.service.run("--until-end") == 0, job.service.log_tail()


def kill_in_mid_batch(job, count):
    """The next batch is left in doubt with about count records handed over, most of them out."""
    passes = max(1, count // 200)    # of 200 records each, with this delay
    assert job.service.run("--until-end", delay_us=500,
                           failpoint=f"deliver-middle:kill@{passes}") == -9, job.service.log_tail()
    assert job.service.in_doubt()


def refuse_to_run(job, *words):
    assert job.service.run("--until-end") == 77, job.service.log_tail()
    for word in words:
        assert word in job.service.log(), job.service.log_tail()
    job.service.close_ledger()


def finish(job, count):
    """Everything is once there, the ledger is sound, and a further start has nothing to say."""
    run_to_end(job)
    job.assert_exactly_once(count)
    job.service.close_ledger()
    assert recover("verify", job.service.ledger).code == 0
    run_to_end(job)


def ends(topics, topic):
    return {int(part): each["high"] for part, each in topics("ends", topics=[topic])[topic].items()}


def stop_in_mid_batch(job, topics):
    """Kills the job when a batch's SQL has run and a part of its output records is out, some in each partition."""
    before = ends(topics, job.output)
    job.service.start(delay_us=1000)
    while any(end < before[partition] + 100 for partition, end in ends(topics, job.output).items()):
        assert job.service.running(), job.service.log_tail()
    job.service.kill()
    assert job.service.in_doubt()["state"] == "staged"
    job.service.close_ledger()
