"""The Debian package: on a machine with systemd as oncesinkd(8) tells, and on bare Debians."""

import re
import shutil
import subprocess

import pytest

from bare_debian import BareDebian
from control_group import MemoryLimit
from full import in_full_size
from machine import CHECKOUT, Machine
from manual import blocks
from pods import Node, manifest
from service import SLOWNESS

COUNT = 3000
CA_FILE = "/etc/ssl/certs/ca-certificates.crt"
BUILD = "cmake --build --preset release --target package"


@pytest.fixture(scope="module")
def package():
    made = subprocess.run(BUILD.split(), cwd=CHECKOUT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert made.returncode == 0, made.stdout
    file, = (CHECKOUT / "build/release").glob("oncesink_*.deb")
    return file


def settings_of(job):
    """Without the ledger's path: it lies where the job runs."""
    return "".join(f"{name} = {value}\n" for name, value in job.service.settings.items()
                   if name != "ledger.path")


def test_lintian_finds_no_error(package):
    found = subprocess.run(["lintian", "--fail-on=error", package], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert found.returncode == 0, found.stdout


def test_it_installs_upgrades_and_goes(package, new_job):
    job = new_job()
    job.feed(COUNT)
    steps, = blocks("oncesinkd.8", "The Debian package")
    with Machine() as machine:
        editor = machine.path("/usr/local/bin/editor")
        machine.path("/root/settings").write_text(settings_of(job))
        editor.write_text('#!/bin/sh\ncat /root/settings >"$1"\n')
        editor.chmod(0o755)
        said = [machine.run(step, folder=CHECKOUT, timeout_s=120 * SLOWNESS).stdout
                for step in steps.splitlines()]
        assert "active (running)" in said[-1], said
        job.await_committed(COUNT)
        machine.run("runuser -u nobody -- env PATH=/usr/bin:/bin oncesinkd --version")

        # This job has no database to repair. The package's scripts only need a unit that runs.
        drop_in = "/run/systemd/system/oncesink-repair@.service.d"
        machine.run(f"mkdir -p {drop_in}; printf '[Service]\\nExecStart=\\nExecStart=sleep 3600\\n' >{drop_in}/idle.conf;"
                    "systemctl daemon-reload; systemctl enable --now oncesink-repair@orders")

        def processes():
            return {machine.run(f"systemctl show --value -p MainPID {unit}@orders").stdout.strip()
                    for unit in ("oncesinkd", "oncesink-repair")}

        # An upgrade gives both the new program, and keeps the job's ledger.
        before = processes()
        machine.run(f"apt-get install --reinstall {package}", timeout_s=120)
        assert "0" not in before and not processes() & {"0", *before}
        job.feed(COUNT, first=COUNT)
        job.await_committed(2 * COUNT)

        machine.run("apt-get remove -y oncesink", timeout_s=120)
        assert "stopped: everything is settled" in machine.run("journalctl -o cat -u oncesinkd@orders").stdout
        assert processes() == {"0"}
        assert machine.run("command -v oncesinkd", check=False).returncode != 0
        machine.run("apt-get purge -y oncesink", timeout_s=120)
        left = machine.run("find /usr /etc /var/lib -name '*oncesink*' -not -path '/usr/local/*'").stdout.split()
        assert sorted(left) == ["/etc/oncesink", "/var/lib/oncesink"], left
        assert machine.run("ls /var/lib/oncesink/orders").stdout.split()[0].endswith(".db")
    job.assert_exactly_once(2 * COUNT)


def docker_steps():
    """What the Dockerfile does before it runs the program."""
    return re.findall(r"^RUN (.*)$", (CHECKOUT / "tools/docker/Dockerfile").read_text(), re.M)


def copy_in_a_pod(debian, job, folder):
    """A backlog that is larger than the pod's memory limit."""
    count = 200_000
    job.feed(count, size=1000)
    container, = manifest("job.yaml")["StatefulSet"]["spec"]["template"]["spec"]["containers"]
    settings = {name: value for name, value in job.service.settings.items() if name != "ledger.path"}
    with MemoryLimit(int(container["resources"]["limits"]["memory"].removesuffix("Mi")) << 20) as limit, \
            Node(folder, {**settings, "security.protocol": "PLAINTEXT"}, debian.root, limit.under) as node:
        node.secrets["orders"] = {"password": "unused", "ca.crt": debian.path(CA_FILE).read_text()}
        node.kubectl("kubectl apply -f job.yaml\nkubectl rollout status statefulset orders")
        job.await_committed(count)
        node.kubectl("kubectl delete pod orders-0")
        assert limit.kills() == 0
    job.assert_exactly_once(count)


@in_full_size
@pytest.mark.parametrize("release", ["trixie", "bookworm"])
def test_a_container_copies(package, new_job, tmp_path, release):
    """The Dockerfile's steps, each in a bare Debian. Then a job runs there as the pod of tools/kubernetes."""
    job = new_job()
    job.feed(COUNT)
    debian = BareDebian(release, tmp_path)
    try:
        shutil.copy(package, debian.path("/tmp"))
        for step in docker_steps():
            debian.run(step)
        debian.path("/etc/oncesink/job.conf").write_text(settings_of(job))
        debian.run("cd /var/lib/oncesink; oncesinkd --until-end /etc/oncesink/job.conf", user="oncesink")
        assert debian.run("oncesink-recover verify /var/lib/oncesink/*.db").stdout == "sound\n"
        debian.run("command -v sqlite3 tar; ldconfig -p >/tmp/libraries; grep libpq.so.5 /tmp/libraries; "
                   "grep libcurl.so.4 /tmp/libraries; grep libmicrohttpd.so.12 /tmp/libraries")
        job.assert_exactly_once(COUNT)
        copy_in_a_pod(debian, new_job(), tmp_path)
    finally:
        shutil.rmtree(debian.root)
