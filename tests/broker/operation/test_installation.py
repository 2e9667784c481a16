"""A job as a service, as oncesink-production(7) tells an administrator to set it up: its commands as they stand
there, the sample of the settings with no other edits than it names, the unit with all that it forbids,
under a systemd, on a real Kafka."""

import os
import re
import shlex
import subprocess
import time

import pytest

import prometheus_text
from full import in_full_size
from kafka import classpath, die_with_parent
from machine import CHECKOUT, Machine
from manual import blocks
from secured import SecuredKafka
from service import PRESET, SLOWNESS
from trouble import await_true

PAGE = "oncesink-production.7"
COUNT = 3000
PASSWORD = "correct horse ${battery} # staple"
INSTALL = "cmake --install build/release"
SET_UP, = blocks(PAGE, "A build of your own")
NEW_JOB, MOVE, STORE_PASSWORD, CHECK = blocks(PAGE, "Running a job as a service")


@pytest.fixture(scope="module")
def secured():
    with SecuredKafka() as running, running.provider:
        yield running


@pytest.fixture
def at(secured, peer):
    """The peer's commands; each test begins with the topics of the sample, full and empty."""
    at = peer.at(secured.bootstrap)
    topics = {topic: {"partitions": 3} for topic in ("orders", "orders-copy")}
    at("create_topics", topics=topics)
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3)
    yield at
    at("delete_topics", topics=list(topics))
    at("delete_group", group="orders")


@pytest.fixture
def machine():
    with Machine() as machine:
        yield machine


def run(machine, block):
    """A block's commands one after another, each as if it was typed; what each says."""
    said = []
    for command in block.replace("\\\n", " ").splitlines():
        command = command.replace(INSTALL, f"cmake --install build/{PRESET}")
        said.append(machine.run(command, folder=CHECKOUT, timeout_s=120 * SLOWNESS).stdout)
    return said


def tool(machine, name, script):
    """A program of the machine's that answers as a person would."""
    path = machine.path(f"/usr/local/bin/{name}")
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def edit(machine, *edits):
    """Whoever is at the editor makes these edits of sed's."""
    script = "; ".join(edits)
    tool(machine, "editor", f"sed -i '{script}' \"$1\"")


def broker_address(address):
    return f"s/^bootstrap.servers = .*/bootstrap.servers = {address}/"


def status(machine, job="orders"):
    return machine.run(f"systemctl status oncesinkd@{job}; "
                       f"journalctl -o cat -u oncesinkd@{job}", check=False).stdout


def await_copied(machine, at, count, topic="orders"):
    """Every record of the topic is in its copy once, says the checker."""
    deadline = time.monotonic() + 120 * SLOWNESS
    copy = f"{topic}-copy"
    while sum(each["high"] for each in at("ends", topics=[copy])[copy].values()) < count:
        assert time.monotonic() < deadline, status(machine)
        time.sleep(0.1)
    found = at("check", routes={topic: copy}, partitioner="same", provenance="headers")
    assert found["clean"] and found["out"] == count, (found, status(machine))


def test_the_sample_runs_as_a_service_with_a_broker_address(at, machine, secured):
    edit(machine, broker_address(secured.bootstrap))
    *_, said = run(machine, SET_UP + NEW_JOB)
    assert "Active: active (running)" in said
    await_copied(machine, at, COUNT)

    # A kill is no matter for a person.
    machine.run("systemctl kill --signal=KILL oncesinkd@orders")
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=COUNT)
    await_copied(machine, at, 2 * COUNT)

    # Everything lies where the manual says.
    places = dict(re.findall(r"^\| (\w+) \| `([^`]+)`[^|]*\|$", (CHECKOUT / f"src/man/{PAGE}.md").read_text(), re.M))
    assert machine.run(f"oncesink-recover verify {places['ledger']}").stdout == "sound\n"
    metrics = prometheus_text.parse(machine.path(places["metrics"]).read_text())
    assert prometheus_text.value(metrics, "oncesink_up", job_name="orders") == 1
    assert "ready: job 'orders'" in machine.run(places["log"]).stdout
    assert machine.path(places["settings"]).exists()

    # The timer's service backs the running job up. A backup that fails leaves the last one.
    backup = "/var/lib/oncesink-backup/orders/orders.db"
    run(machine, blocks(PAGE, "Backups")[0])
    assert "oncesink-backup@orders.service" in machine.run("systemctl list-timers").stdout
    assert machine.run(f"oncesink-recover verify {backup}").stdout == "sound\n"
    machine.run(f"systemctl stop oncesink-backup@orders.timer oncesink-backup@orders; mv {places['settings']} /etc/away")
    assert machine.run("systemctl start oncesink-backup@orders", check=False).returncode != 0
    machine.run(f"mv /etc/away {places['settings']}")
    assert machine.run(f"oncesink-recover verify {backup}").stdout == "sound\n"

    # An upgrade leaves the user's settings alone, and the job goes on.
    settings = machine.path("/etc/oncesink/orders.conf").read_text()
    run(machine, blocks("oncesink-install.7", "Upgrading")[0])
    assert machine.path("/etc/oncesink/orders.conf").read_text() == settings
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=2 * COUNT)
    await_copied(machine, at, 3 * COUNT)
    machine.run("systemctl stop oncesinkd@orders")
    assert "stopped: everything is settled" in status(machine)
    assert not machine.path(places["metrics"]).exists()


def grant(secured, folder, *lines):
    """The manual's commands for permissions, by Kafka's own tool."""
    script = folder / "kafka-acls.sh"
    script.write_text("#!/bin/sh\nexec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "
                      f"-cp '{classpath()}' org.apache.kafka.tools.AclCommand \"$@\"\n")
    script.chmod(0o755)
    ran = subprocess.run(["bash", "-e", "-c", "".join(lines).replace("localhost:9092", secured.bootstrap)],
                         env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"},
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                         preexec_fn=die_with_parent, timeout=120 * SLOWNESS)
    assert ran.returncode == 0, ran.stdout


@in_full_size
def test_the_sample_runs_with_a_password_and_the_permissions_of_the_manual(at, machine, secured, tmp_path):
    at("password", user="orders", password=PASSWORD)
    grant(secured, tmp_path, blocks("oncesink-security.7", "Permissions in Kafka")[0])
    edit(machine, broker_address(secured.at("SCRAM")), r"s/^#\(security\|ssl\|sasl\)/\1/")
    before, after = (SET_UP + NEW_JOB).split("systemctl enable")
    run(machine, before)
    machine.path("/etc/oncesink/ca.crt").write_text(secured.authority.text("ca.crt"))
    # It asks at a terminal.
    machine.run(f"script -qec {shlex.quote(STORE_PASSWORD)} /dev/null", typed=PASSWORD + "\n")
    run(machine, "systemctl enable" + after)
    await_copied(machine, at, COUNT)
    warned = machine.run("journalctl -u oncesinkd@orders -p warning -q").stdout.splitlines()
    assert not [line for line in warned if "sasl.password has ' #' in it" not in line], warned

    checked, = run(machine, CHECK)
    assert "sasl.password = [hidden]" in checked and "sasl.username = orders" in checked

    # What a message tells to type works for root, with the service's password and exit codes.
    assert "exactly once" in machine.run("oncesink-recover audit /etc/oncesink/orders.conf").stdout
    refused = machine.run("oncesink-recover accept-loss /etc/oncesink/orders.conf", check=False)
    assert refused.returncode == 75 and "holds its lock" in refused.stdout, refused.stdout

    # The unit lets it ask a provider of tokens, too.
    settings = machine.path("/etc/oncesink/orders.conf")
    kept = re.sub(r"(?m)^(bootstrap|security|sasl|ssl)\..*\n", "", settings.read_text())
    settings.write_text(kept + "".join(f"{name} = {value}\n" for name, value in secured.login("TOKEN").items()))
    machine.run("systemctl restart oncesinkd@orders")
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=COUNT)
    await_copied(machine, at, 2 * COUNT)
    assert secured.provider.asked > 0


def test_a_job_that_ran_by_hand_goes_on_as_a_service(at, machine, secured):
    settings = machine.path("/root/orders.conf")
    settings.write_text(f"job.name = orders\nbootstrap.servers = {secured.bootstrap}\n"
                        "input.topics = orders\noutput.topic = {topic}-copy\n")
    machine.run(f"{CHECKOUT}/build/{PRESET}/oncesinkd --until-end orders.conf")
    await_copied(machine, at, COUNT)
    run(machine, SET_UP)
    machine.run("set -e\n" + MOVE)     # no path in the settings: the defaults fit, too
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=COUNT)
    await_copied(machine, at, 2 * COUNT)
    assert machine.run("sqlite3 /var/lib/oncesink/orders/orders.db "
                       "'SELECT count(*) FROM events WHERE kind = \"start\"'").stdout == "2\n"

    # The settings don't say where the ledger is. Names of files are those of the caller's folder.
    backup = "oncesink-recover backup orders.conf '../../tmp/$HOME.db'"
    assert "sound" in machine.run(backup, folder="/etc/oncesink").stdout
    assert machine.run("stat -c %U '/tmp/$HOME.db'").stdout == "oncesink\n"


def test_a_second_job_has_its_settings_from_the_first(at, machine, secured):
    topics = {topic: {"partitions": 3} for topic in ("returns", "returns-copy")}
    at("create_topics", topics=topics)
    at("feed", topics={"returns": [0, 1, 2]}, count=COUNT, seed=3)
    edit(machine, broker_address(secured.bootstrap))
    run(machine, SET_UP + NEW_JOB)
    run(machine, blocks(PAGE, "Several jobs")[0])
    machine.run("systemctl enable --now oncesinkd@returns")
    await_copied(machine, at, COUNT, "returns")
    await_copied(machine, at, COUNT)
    assert machine.run("systemctl status 'oncesinkd@*'").stdout.count("Active: active (running)") == 2
    at("delete_topics", topics=list(topics))


@in_full_size
def test_a_stale_and_a_lost_ledger_are_mended_as_the_manual_tells(at, machine, secured):
    """oncesink-troubleshooting(7) and oncesink-recover(8): the commands as they stand there, typed by root."""
    edit(machine, broker_address(secured.bootstrap))
    run(machine, SET_UP + NEW_JOB)
    await_copied(machine, at, COUNT)

    recover = "oncesink-recover.8"
    stop, mend = blocks("oncesink-troubleshooting.7", "When a job has stopped with 77")
    with_backup, without = blocks(recover, "A lost or damaged ledger")

    def shell(*lines):
        return machine.run("set -e\n" + stop + "".join(lines), timeout_s=120 * SLOWNESS).stdout

    # A backup, and more records since.
    shell(*blocks(recover, "backup"), "systemctl start oncesinkd@orders\n")
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=COUNT)
    await_copied(machine, at, 2 * COUNT)
    said = shell("BACKUP=$(ls /var/lib/oncesink/orders/backup-*.db)\n", with_backup)
    assert "done: the ledger is stale" in said

    # Lost, and the job has made an empty one since.
    shell("rm /var/lib/oncesink/orders/orders.db\n", "systemctl start oncesinkd@orders || :\n", "sleep 2\n")
    assert "oncesink-recover rebuild /etc/oncesink/orders.conf" in status(machine)
    assert "done: a lost ledger is recreated" in shell(without)

    shell("systemctl start oncesinkd@orders\n")
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=2 * COUNT)
    await_copied(machine, at, 3 * COUNT)
    assert "nothing has to be decided" in machine.run(stop + mend, timeout_s=120 * SLOWNESS).stdout


def test_the_repair_gets_the_password_but_no_ledger_and_waits_for_a_person_after_78(machine):
    """The unit alone, with a stand-in for the program."""
    run(machine, SET_UP)
    machine.run("echo secret | install -D -m 600 /dev/stdin /etc/credstore/oncesinkd.orders.password;"
                "install -d -o oncesink /var/lib/oncesink/orders")
    tool(machine, "oncesink-recover", 'echo "$(id -un) $(cat "$CREDENTIALS_DIRECTORY/password") $*" >/tmp/said\n'
         'touch "$5" && stat -c %a "${5%/*/*}" "${5%/*}" >>/tmp/said\n'
         'touch /var/lib/oncesink/orders/file 2>>/tmp/said\ncat /tmp/said; sleep 1; exit 78')
    machine.run("systemctl enable --now oncesink-repair@orders")
    await_true("it has ended for good", lambda: machine.run(
        "systemctl show --value -p SubState oncesink-repair@orders").stdout == "failed\n")
    said = machine.run("journalctl --sync; journalctl -o cat -u oncesink-repair@orders").stdout
    assert ("oncesink secret repair --watch --yes --metrics /run/oncesink-repair/orders/orders.prom "
            "/etc/oncesink/orders.conf\n755\n755\n") in said, said
    assert "Permission denied" in said, said
    assert machine.run("systemctl show --value -p ExecMainStatus oncesink-repair@orders").stdout == "78\n"
