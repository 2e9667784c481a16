"""README's jobs on a machine without the checkout. It has the archive, or the package that a clone of the last commit
has built. The tests themselves are those of test_readme.py."""

import pytest

from debezium import LOGICAL
from kafka import Kafka
from machine import CHECKOUT, Machine
from manual import blocks
from postgres import Postgres
from results import CACHE
from test_readme import (  # noqa: F401
    add_kafkas_tools, follow, payments, test_one_line_puts_a_topic_into_sqlite,
    test_the_debezium_guide_leads_to_an_equal_copy, test_the_first_job_runs_under_its_limits)

CLONES = True       # for resume.py
BUILD_S_MAX = 3000


def install_the_archive(machine):
    """As README says for a user, and then for the service."""
    home = machine.run("set -e\n" + blocks("README", "Get it")[0] + "command -v oncesinkd\n"
                       + blocks("oncesink-production.7", "The archive")[0], folder=CHECKOUT, timeout_s=BUILD_S_MAX)
    assert "\n/root/oncesink-" in home.stdout, home.stdout
    return "/usr/local/sbin/oncesinkd"


def install_the_package_of_a_clone(machine):
    machine.run(f"set -e\ngit clone {CHECKOUT.as_uri()} clone\ncd clone\n" + blocks("oncesink-install.7", "The package")[0]
                + "rm -r /root/clone", timeout_s=BUILD_S_MAX)
    return "/usr/sbin/oncesinkd"


@pytest.fixture(scope="module", params=[install_the_archive, install_the_package_of_a_clone], ids=["archive", "package"])
def machine(request):
    with Machine() as made:
        program = request.param(made)
        for folder in (CHECKOUT, *CACHE.glob("librdkafka-*"), *CACHE.glob("yyjson-*"), *CACHE.glob("archive")):
            made.run(f"mount -t tmpfs tmpfs {folder}")     # hides it
        assert made.run("command -v oncesinkd").stdout.strip() == program
        add_kafkas_tools(made)
        yield made


@pytest.fixture(scope="module")
def kafka(machine):
    """One for each machine, since their jobs have the same names."""
    with Kafka() as running:
        yield running


@pytest.fixture(scope="module")
def logical_postgres(machine):
    """One for each machine, too: the guide's connector leaves its slot."""
    with Postgres(**LOGICAL) as running:
        yield running
