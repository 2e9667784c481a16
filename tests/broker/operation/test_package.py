"""The Debian package: on a machine with systemd as oncesink-production(7) tells, and from a clone on bare Debians."""

import functools
import http.server
import pathlib
import platform
import re
import shutil
import subprocess
import threading

import pytest

from bare_debian import BareDebian, mirror
from control_group import MemoryLimit
from dockerfile import BUILD_STAGE, CA_FILE, LAST_STAGE, follow, make_origins
from full import in_full_size
from hardening import PROGRAMS, assert_linked_hardened, readelf
from machine import CHECKOUT, Machine
from manual import blocks
from mysql import MySQL
from one_row import one_row_copied
from pods import Node, manifest
from secured import Authority
from service import SLOWNESS

CLONES = True       # for resume.py
COUNT = 3000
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


def files_of_ours(machine):
    return set(machine.run("find /usr /etc /var/lib -name '*oncesink*'").stdout.split())


def assert_lintian_finds_no_error(package):
    found = subprocess.run(["lintian", "--fail-on=error", package], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert found.returncode == 0, found.stdout


def assert_nothing_of_the_compiler_is_needed(package, folder):
    """GCC needn't be Debian's. conda-forge's writes its own folder into each program, unless it is told not to.
    Every Debian has libgcc_s, which its jemalloc needs. Debian 12's is that of GCC 12."""
    subprocess.run(["dpkg-deb", "--extract", package, folder], check=True)
    for program in PROGRAMS:
        dynamic = readelf("--dynamic", "--version-info", folder / "usr/bin" / program)
        assert not re.search(r"RPATH|RUNPATH|\[lib(atomic|gomp|stdc\+\+)\.so|GCC_1[3-9]", dynamic), f"{program}:{dynamic}"


def test_lintian_finds_no_error(package):
    assert_lintian_finds_no_error(package)


def test_its_programs_need_nothing_of_the_compiler(package, tmp_path):
    assert_nothing_of_the_compiler_is_needed(package, tmp_path)


def test_its_programs_are_hardened(package, tmp_path):
    subprocess.run(["dpkg-deb", "--extract", package, tmp_path], check=True)
    assert_linked_hardened(tmp_path / "usr/bin")


def test_it_installs_upgrades_and_goes(package, new_job):
    job = new_job()
    job.feed(COUNT)
    steps = "".join(blocks("oncesink-production.7", heading)[0] for heading in ("The Debian package", "Running a job as a service"))
    with Machine() as machine:
        old_files = files_of_ours(machine)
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
        assert files_of_ours(machine) == old_files | {"/etc/oncesink", "/var/lib/oncesink"}
        assert machine.run("ls /var/lib/oncesink/orders").stdout.split()[0].endswith(".db")
    job.assert_exactly_once(2 * COUNT)


@in_full_size
def test_on_a_bare_debian_compare_logs_in_to_mysql_over_tls(package, topics, database, tmp_path, name):
    """Installed as in the Dockerfile's last stage."""
    debian = BareDebian(platform.freedesktop_os_release()["VERSION_CODENAME"], tmp_path)
    try:
        shutil.copy(package, debian.path("/tmp"))
        debian.run(f"apt-get update; apt-get install -y --install-recommends /tmp/{package.name}")
        with MySQL(authority=Authority(tmp_path / "certificates")) as server:
            settings = one_row_copied(topics, tmp_path, name, server.create(name), database)
            debian.path("/etc/oncesink/job.conf").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
            compare = "oncesink-recover compare --strict --wait=0 /etc/oncesink/job.conf"
            assert "?ssl-ca=FILE" in debian.run(compare, user="oncesink", check=False).stdout
            shutil.copy(server.authority.path("ca.crt"), debian.path("/usr/local/share/ca-certificates"))
            debian.run("update-ca-certificates")
            debian.run(compare, user="oncesink")
    finally:
        shutil.rmtree(debian.root)


def test_the_dockerfile_gets_every_file_that_the_build_reads(tmp_path):
    follow(BUILD_STAGE, tmp_path, lambda command: None, make_origins(CHECKOUT, "/bin/false", tmp_path))
    source = tmp_path / "oncesink"
    subprocess.run(["cmake", "--preset", "release"], cwd=source, check=True, stdout=subprocess.DEVNULL)
    installed = re.findall(rf'"({source}/(?!build/)[^"]+)"', (source / "build/release/cmake_install.cmake").read_text())
    assert installed and [file for file in installed if not pathlib.Path(file).exists()] == []


def clone(folder):
    """Of the last commit. It lacks the addresses of the libraries' makers: no test asks them."""
    subprocess.run(["git", "clone", "-q", "--depth=1", CHECKOUT.as_uri(), folder], check=True)
    subprocess.run(["sed", "-i", "/ https:/d", folder / "tools/sources.txt"], check=True)
    return folder


def build_in(debian, command, user="root"):
    return debian.run(f"HOME=~{user}; export HOME; {command}", user=user, timeout_s=3600).stdout


@pytest.fixture(scope="module")
def builder(tmp_path_factory):
    """The Dockerfile's first stage. Its apt reads a list of mirrors, as in Debian's cloud images."""
    folder = tmp_path_factory.mktemp("builder")
    debian = BareDebian("bookworm", folder)
    try:
        debian.path("/etc/apt/mirrors").write_text(mirror() + "\n")
        debian.path("/etc/apt/sources.list").write_text("deb mirror+file:///etc/apt/mirrors bookworm main\n")
        debian.run("rm -rf /var/lib/apt/lists/*")
        follow(BUILD_STAGE, debian.root, functools.partial(build_in, debian),
               make_origins(clone(folder / "clone"), shutil.which("micromamba"), folder))
        yield debian
    finally:
        shutil.rmtree(folder)


@in_full_size
def test_the_dockerfiles_package_is_as_sound_as_this_machines(builder, tmp_path):
    package, = builder.path("/oncesink/build/release").glob("oncesink_*.deb")
    assert_lintian_finds_no_error(package)
    assert_nothing_of_the_compiler_is_needed(package, tmp_path)
    assert_linked_hardened(tmp_path / "usr/bin")


@in_full_size
def test_the_demo_runs_as_root_and_as_a_user_without_a_debian_mirror(builder):
    assert re.search(r"doubled +0", build_in(builder, "/oncesink/tools/demo"))

    builder.run("/oncesink/tools/library fetch /srv librdkafka yyjson; rm /etc/apt/sources.list; useradd -m ada")
    pins = clone(builder.path("/home/ada/oncesink")) / "tools/sources.txt"
    builder.run("chown -R ada: /home/ada")
    files = functools.partial(http.server.SimpleHTTPRequestHandler, directory=builder.path("/srv"))
    with http.server.HTTPServer(("127.0.0.1", 0), files) as makers:
        address = f"http://127.0.0.1:{makers.server_port}"
        pins.write_text(re.sub(r"^(\w+) +(\S+) +(\w+) debian:.*(\.tar\..*)", rf"\g<0>\n\1 \2 \3 {address}/\1-\2\4",
                               pins.read_text(), flags=re.M))
        threading.Thread(target=makers.serve_forever).start()
        try:
            said = build_in(builder, "~/oncesink/tools/demo", user="ada")
        finally:
            makers.shutdown()
    assert said.count(f"fetching {address}") == 2 and re.search(r"doubled +0", said), said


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
def test_a_container_copies(builder, new_job, tmp_path, release):
    """The Dockerfile's last stage, in a bare Debian. Then a job runs there as the pod of tools/kubernetes."""
    job = new_job()
    job.feed(COUNT)
    debian = BareDebian(release, tmp_path)
    try:
        follow(LAST_STAGE, debian.root, debian.run, {"build": builder.root})
        debian.path("/etc/oncesink/job.conf").write_text(settings_of(job))
        debian.run("cd /var/lib/oncesink; oncesinkd --until-end /etc/oncesink/job.conf", user="oncesink")
        assert debian.run("oncesink-recover verify /var/lib/oncesink/*.db").stdout == "sound\n"
        debian.run("command -v sqlite3 tar; ldconfig -p >/tmp/libraries; grep libpq.so.5 /tmp/libraries; "
                   "grep libcurl.so.4 /tmp/libraries; grep libmicrohttpd.so.12 /tmp/libraries; "
                   "grep libmariadb.so.3 /tmp/libraries; grep libmariadb.so.3 $(command -v oncesink-recover)")
        job.assert_exactly_once(COUNT)
        copy_in_a_pod(debian, new_job(), tmp_path)
    finally:
        shutil.rmtree(debian.root)
