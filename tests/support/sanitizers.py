"""A plugin of pytest: a sanitizer's report fails the test, whatever exit code the test has expected.

The programs write their reports into a folder of this process, which is read after each test's teardown.
"""

import os
import pathlib
import shutil
import tempfile
from collections.abc import Generator

import pytest

from service import REPORTS

VARIABLES = "ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"
FOLDER = pytest.StashKey[pathlib.Path]()


def options() -> dict[str, str]:
    """For a test that gives its programs an environment of their own."""
    return {name: os.environ[name] for name in VARIABLES}


def pytest_configure(config: pytest.Config) -> None:
    folder = config.stash[FOLDER] = pathlib.Path(tempfile.mkdtemp(prefix="oncesink-reports-"))
    folder.chmod(0o1777)        # some programs run as another user
    config.add_cleanup(lambda: shutil.rmtree(folder))
    for name in VARIABLES:
        os.environ[name] = f"{os.environ.get(name, '')}:log_path='{folder}/report'"


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.when != "teardown":
        return report
    for file in item.config.stash[FOLDER].iterdir():
        text = file.read_text(errors="replace")
        if REPORTS.search(text):    # a kill during the search for leaks leaves other lines
            file.unlink()
            report.outcome, report.longrepr = "failed", report.longreprtext + text
    return report
