"""`tools/demo debezium` and `failover`, typed as in a terminal. However one ends, none of its processes and files is
left."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile

import pytest

from full import in_full_size
from kafka import die_with_parent
from machine import CHECKOUT
from service import wait_until

EQUAL = "The copy equals its source"


class Demo:
    def __init__(self, folder, *options):
        self.folder, self.said = pathlib.Path(folder), ""
        self.folder.chmod(0o755)
        self.process = subprocess.Popen(
            [CHECKOUT / "tools/demo", *options], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={**os.environ, "TMPDIR": folder}, start_new_session=True, preexec_fn=die_with_parent)

    def read_until(self, words):
        while words not in self.said:
            line = self.process.stdout.readline()
            assert line, self.said
            self.said += line

    def processes(self):
        """{name: id} of those that work in its folder."""
        found = {}
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):      # it has ended
                if (process / "cwd").readlink().is_relative_to(self.folder):
                    found[(process / "comm").read_text().strip()] = int(process.name)
        return found

    def assert_ends_with(self, code):
        self.said += self.process.stdout.read()
        assert self.process.wait() == code and "Traceback" not in self.said, self.said
        assert not self.processes() and not list(self.folder.iterdir())


@pytest.fixture
def new_demo():
    """Not in pytest's folder: root's PostgreSQL runs as another user."""
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as started:
        def start(*options):
            demo = Demo(folder, *options)
            started.callback(demo.process.wait)
            started.callback(demo.process.terminate)
            return demo
        yield start


@in_full_size
def test_it_ends_with_equal_tables_and_keeps_them_up_to_date_until_ctrl_c(new_demo):
    demo = new_demo("debezium", "--keep")
    demo.read_until("Ctrl-C")
    assert re.findall(r"^ +public\.(\w+) +[\d,]+ +(?:[\d,]+ )?(equal|differ in: is_gift)", demo.said, re.M) == [
        ("customers", "equal"), ("orders", "equal"), ("visits", "equal"),
        ("orders", "differ in: is_gift"), ("orders", "differ in: is_gift"),
        ("customers", "equal"), ("orders", "equal"), ("visits", "equal")], demo.said
    assert {"java", "postgres", "oncesinkd"} <= demo.processes().keys()

    def typed(*lines):
        return subprocess.run(["sh", "-ec", "\n".join(lines)], stdout=subprocess.PIPE, text=True, check=True).stdout
    change, look, *others = re.findall(r"^ {11}(.+)$", demo.said.split(EQUAL)[1], re.M)
    typed(change)
    wait_until(lambda: "Ada" in typed(look))
    assert "shop.public.orders" in typed(*others)

    os.killpg(demo.process.pid, signal.SIGINT)
    demo.assert_ends_with(130)


def test_a_signal_ends_it_while_the_servers_start(new_demo):
    demo = new_demo("debezium")
    demo.read_until("PostgreSQL runs")
    demo.process.terminate()
    demo.assert_ends_with(143)


@in_full_size
def test_it_ends_by_itself(new_demo):
    demo = new_demo("debezium")
    demo.assert_ends_with(0)
    assert EQUAL in demo.said


@in_full_size
def test_it_fails_if_the_job_ends(new_demo):
    demo = new_demo("debezium")
    demo.read_until("started again")
    os.kill(demo.processes()["oncesinkd"], signal.SIGKILL)
    demo.assert_ends_with(1)
    assert "demo: " in demo.said.split("started again")[1] and EQUAL not in demo.said


def test_the_standby_has_the_right_totals(new_demo):
    demo = new_demo("failover")
    demo.assert_ends_with(0)
    assert "the ledger is restored from ledger.topic" in demo.said
    assert re.search(r"all 997 shops +([\d,]{9,}) +\1\n.*missing +0\n +doubled +0\n", demo.said, re.S), demo.said


@in_full_size
def test_the_failover_fails_if_the_standby_ends(new_demo):
    demo = new_demo("failover")
    demo.read_until("kill -9 of A")
    os.kill(demo.processes()["oncesinkd"], signal.SIGKILL)
    demo.assert_ends_with(1)
    assert "demo: " in demo.said and "total is right" not in demo.said


@in_full_size
def test_ctrl_c_ends_the_failover(new_demo):
    demo = new_demo("failover")
    demo.read_until("B waits")
    os.killpg(demo.process.pid, signal.SIGINT)
    demo.assert_ends_with(130)
