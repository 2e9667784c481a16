"""A plugin of pytest: leaves out each file whose chosen tests have passed with the same inputs (results.py).

A file has passed when one process has run all these tests, with their teardowns. So xdist needs --dist loadfile.
A file that builds the checkout says so with READS = "c", and one that clones the last commit with CLONES = True.
"""

import collections
import functools
import pathlib
import re
from collections.abc import Generator
from typing import Any

import pytest

import seed
from results import TOP, Result, output

results: dict[pathlib.Path, Result] = {}
unfinished: dict[pathlib.Path, set[str]] = collections.defaultdict(set)
seconds: dict[pathlib.Path, float] = collections.defaultdict(float)
failed: set[pathlib.Path] = set()
passed_before: dict[str, int] = {}      # each file's number of tests


@functools.cache
def imports(file: pathlib.Path) -> list[pathlib.Path]:
    """All modules of the tests that have a name which it imports."""
    lines = re.findall(r"^\s*(?:from (\w+) import|import ([\w, ]+))", file.read_text(), re.M)
    return [module for line in lines for name in re.findall(r"\w+", "".join(line)) for module in modules()[name]]


@functools.cache
def modules() -> dict[str, list[pathlib.Path]]:
    found = collections.defaultdict(list)
    for module in TOP.glob("tests/**/*.py"):
        found[module.stem].append(module)
    return found


def python_of(file: pathlib.Path) -> list[str]:
    found = [file, *modules()["conftest"], *TOP.glob("tools/demos/*.py")]
    for each in found:
        found.extend(set(imports(each)) - set(found))
    return [str(each.relative_to(TOP)) for each in found]


def result_of(file: pathlib.Path, module: object) -> Result:
    reads, command, python = getattr(module, "READS", "python"), sorted(unfinished[file]), python_of(file)
    if getattr(module, "CLONES", False):
        is_read = Result(reads, command).is_read
        command += [line for line in output("git", "ls-tree", "-r", "HEAD").splitlines() if is_read(line.split("\t")[1])]
    return Result(reads, command, python)


def name_of(item: pytest.Item) -> str:
    """Its nodeid would depend on the other files that were asked for."""
    return f"{item.path.relative_to(TOP)}::{item.nodeid.partition('::')[2]}"


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    for item in items:
        unfinished[item.path].add(name_of(item))
    for file, module in {item.path: item.module for item in items}.items():
        results[file] = result_of(file, module)
        if results[file].has_passed():
            passed_before[str(file)] = len(unfinished[file])
    items[:] = [item for item in items if str(item.path) not in passed_before]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """A file that has failed gets the same seed again: a second try shall not pass by drawing an easier one."""
    seed.drawn = int(results[item.path].path.name, 16) % 10**9


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report, file = (yield), item.path
    seconds[file] += report.duration
    if report.failed:
        failed.add(file)
    if report.when == "teardown":
        unfinished[file].remove(name_of(item))
        if not unfinished[file] and file not in failed:
            results[file].keep(seconds[file], str(file.relative_to(TOP)))
    return report


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """An interrupted run never gets to its summary."""
    if report.failed:
        print(f"\nFAILED {report.nodeid}\n{report.longreprtext}", flush=True)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: object) -> None:
    passed_before.update(getattr(node, "workeroutput", {}).get("passed_before", {}))


def pytest_sessionfinish(session: pytest.Session) -> None:
    getattr(session.config, "workeroutput", {})["passed_before"] = passed_before
    if passed_before and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


def pytest_terminal_summary(terminalreporter: Any) -> None:
    if passed_before:
        terminalreporter.write_line(f"passed before: {sum(passed_before.values())} tests in {len(passed_before)} files")
