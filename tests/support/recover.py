"""oncesink-recover as a person uses it: a command, its exit code, its answer, its complaint."""

import json
import pathlib
import re
import shlex
import sqlite3
import subprocess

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
    printed = re.search(rf"oncesink-recover ({command} \S+\.conf( --to-cut| --(input|record|row|reason) [\w.:'\[\]-]+)*)",
                        service.log())
    assert printed, service.log_tail()
    arguments = shlex.split(printed[1])
    shown = recover(*arguments)
    assert shown.code == 0 and "--yes" in shown.text, shown
    done = recover(*arguments, "--yes")
    assert done.code == 0 and "done: " in done.text, done
    return done
