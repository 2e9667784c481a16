"""results.py and resume.py, in a small checkout of their own: a result counts only for the inputs that gave it."""

import os
import shutil
import subprocess
import sys

import pytest

from results import TOP
from sanitizers import VARIABLES

MODULES = "results", "resume", "seed", "full", "sanitizers", "service", "kafka"
TESTS = """
import os, pathlib, pytest, seed

@pytest.fixture(scope="module", autouse=True)
def noted():
    pathlib.Path(f"../ran-{__name__[5:]}").write_text(str(seed.new_seed()))
    yield
    exec(os.environ.get(f"{__name__}_teardown", ""))

def test_first():
    pass

def test_second():
    exec(os.environ.get(__name__, ""))
"""


class Checkout:
    def __init__(self, folder):
        self.folder, self.top = folder, folder / "checkout"
        self.seeds = {}
        self.append("tests/test_a.py", "import near" + TESTS)
        self.append("tests/test_b.py", TESTS)
        self.append("tests/support/near.py", "from far import *\n")
        self.append("tests/support/far.py")
        self.append("src/main.c")
        for name in MODULES:
            shutil.copy(TOP / f"tests/support/{name}.py", self.top / "tests/support")
        subprocess.run(["git", "init", "-q", self.top], check=True)

    def append(self, path, text="\n"):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        with (self.top / path).open("a") as file:
            file.write(text)

    def run(self, *arguments, code=0, **variables):
        """The letters of the files that have run."""
        snapshot = self.folder / "snapshot"
        how = {"cwd": self.top, "env": {
            "PATH": os.environ["PATH"], "PYTHONPATH": "tests/support", "PYTHONDONTWRITEBYTECODE": "1",
            "XDG_CACHE_HOME": self.folder, "ONCESINK_SNAPSHOT": snapshot, "ONCESINK_FULL": "1",
            **dict.fromkeys(VARIABLES, ""), **variables}}
        snapshot.write_bytes(subprocess.check_output([sys.executable, "-m", "results", "snapshot"], **how))
        assert subprocess.run([sys.executable, "-m", *arguments], **how).returncode == code
        self.seeds = {file.name[4:]: file.read_text() for file in sorted(self.folder.glob("ran-*"))}
        for name in self.seeds:
            (self.folder / f"ran-{name}").unlink()
        return "".join(self.seeds)

    def pytest(self, *arguments, **how):
        return self.run("pytest", "-p", "resume", "-p", "sanitizers", "-p", "no:cacheprovider", *arguments, **how)


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_a_change_runs_the_files_that_can_see_it(checkout):
    assert checkout.pytest("-n2", "--dist=loadfile") == "ab"
    assert checkout.pytest("-n2", "--dist=loadfile") == ""
    for path, again in {"tests/README.md": "", "tests/test_b.py": "b", "tests/support/far.py": "a",
                        "tests/conftest.py": "ab", "src/main.c": "ab", "new/file": "ab"}.items():
        checkout.append(path)
        assert checkout.pytest() == again, path
    assert checkout.pytest(ONCESINK_PRESET="asan") == "ab"


def test_a_file_that_did_not_pass_runs_again_with_the_same_seed(checkout):
    assert checkout.pytest(test_b="os.kill(os.getpid(), 9)", code=-9) == "ab"
    first = checkout.seeds["b"]
    assert checkout.pytest(test_b="1 / 0", code=1) == "b"
    assert checkout.pytest(test_b_teardown="1 / 0", code=1) == "b"
    assert checkout.pytest() == "b"
    assert checkout.seeds["b"] == first


def test_some_tests_do_not_stand_for_their_file(checkout):
    assert checkout.pytest("-k", "first") == "ab"
    assert checkout.pytest() == "ab"
    assert checkout.pytest("-k", "mistyped", code=pytest.ExitCode.NO_TESTS_COLLECTED) == ""


def test_a_result_is_not_kept_if_the_tree_has_changed_under_it(checkout):
    assert checkout.pytest(test_b="pathlib.Path('src/new.c').touch()") == "ab"
    (checkout.top / "src/new.c").unlink()
    assert checkout.pytest() == "b"


def test_a_command_runs_until_it_has_passed(checkout):
    command = "c", "sh", "-c", "touch ../ran-c; exit $status"
    assert checkout.run("results", "once", *command, status="3", code=3) == "c"
    checkout.run("results", "find", *command, code=1)
    assert checkout.run("results", "once", *command) == "c"
    assert checkout.run("results", "once", *command) == ""
    checkout.run("results", "find", *command)
    checkout.append("src/main.c")
    assert checkout.run("results", "once", *command) == "c"
