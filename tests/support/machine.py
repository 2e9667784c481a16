"""A machine with a systemd of its own, for what a manual tells an administrator to type.

    with Machine() as machine:
        machine.run("systemctl enable --now oncesinkd@orders")      # as root, in a shell
        machine.path("/etc/oncesink")                               # its files, seen from here

It has this machine's files, this checkout among them, and its network. What is changed in it is
changed in memory and gone with it: users, units, installed files. Nothing but journal and bus runs in it
until a test starts something. Its processes end with the test, however the test ends.

It is made of name spaces and an overlay, so it needs root, as the installation that it is for does.
"""

import os
import pathlib
import re
import subprocess
import tempfile
import time

from kafka import die_with_parent

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
BOOT_S_MAX = 60
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# Runs as the first process of the new name spaces; $1 is an empty folder, $2 the checkout.
BOOT = r"""
set -e
memory=$1 checkout=$2 root=$1/root
mount --make-rprivate /
mount -t tmpfs -o mode=755 tmpfs "$memory"
mkdir "$root"

# Writing goes to memory: what is below DIRECTORY is only read.
cover() {
    mkdir -p "$memory/$1/changes" "$memory/$1/work" "$root/$2"
    mount -t overlay -o "lowerdir=$2,upperdir=$memory/$1/changes,workdir=$memory/$1/work" overlay "$root/$2"
}
cover files /
cover checkout "$checkout"      # it may lie on a disk of its own

mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount -o remount,bind,ro "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for device in null zero full random urandom tty; do
    touch "$root/dev/$device"
    mount --bind "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/shm" "$root/dev/pts"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"

# No service and no mount of this machine's starts there, only the journal and the bus.
: >"$root/etc/fstab"
rm -rf "$root"/etc/systemd/system/* "$root"/lib/systemd/system/*.target.wants \
    "$root"/var/log/journal
mkdir "$root/lib/systemd/system/sockets.target.wants"
ln -s ../systemd-journald.socket ../systemd-journald-dev-log.socket ../dbus.socket \
    "$root/lib/systemd/system/sockets.target.wants"

mkdir "$root/outside"
cd "$root"
pivot_root . outside
umount -l /outside
rmdir /outside
mount --make-rshared /  # as nothing else does in a container: credentials come to a service that way
exec env -i container=oncesink-test "PATH=$PATH" \
    setpriv --bounding-set=-sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_control,-audit_read \
    /lib/systemd/systemd --system --unit=multi-user.target --log-target=console --log-level=warning
"""


def cgroups():
    """Where this machine has its version 2 cgroups."""
    found = re.search(r"^\S+ (\S+) cgroup2 ", pathlib.Path("/proc/self/mounts").read_text(), re.M)
    assert found, "a systemd needs cgroups of version 2, and none are mounted here"
    return pathlib.Path(found[1])


class Machine:
    def __init__(self):
        assert os.getuid() == 0, "a machine with its own systemd is made as root: sudo tools/test broker"
        self.folder = tempfile.TemporaryDirectory(prefix="oncesink-machine-")
        self.cgroup = cgroups() / pathlib.Path(self.folder.name).name
        self.console = pathlib.Path(self.folder.name + ".log")
        self.process = None
        self.pid = None

    def __enter__(self):
        try:
            self._boot()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.process:
            self.process.kill()         # and --kill-child ends its systemd, and that everything
            self.process.wait()
        deadline = time.monotonic() + BOOT_S_MAX
        while self.cgroup.exists():
            try:
                for group in [*sorted(self.cgroup.rglob("*/"), reverse=True), self.cgroup]:
                    if group.is_dir():
                        group.rmdir()
            except OSError:             # the kernel is still at it
                assert time.monotonic() < deadline, f"{self.cgroup} can't be removed"
                time.sleep(0.05)
        self.console.unlink(missing_ok=True)
        self.folder.cleanup()

    def _boot(self):
        self.cgroup.mkdir()

        def enter():
            die_with_parent()
            (self.cgroup / "cgroup.procs").write_text("0")
        with self.console.open("wb") as console:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "--pid", "--cgroup", "--uts", "--ipc", "--fork",
                 "--kill-child", "bash", "-c", BOOT, "boot", self.folder.name, str(CHECKOUT)],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, preexec_fn=enter)
        deadline = time.monotonic() + BOOT_S_MAX
        while not self._is_up():
            assert self.process.poll() is None and time.monotonic() < deadline, \
                f"systemd doesn't start:\n{self.console.read_text(errors='replace')}"
            time.sleep(0.05)

    def _is_up(self):
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = (children.read_text().split() or [None])[0]
        return self.pid and "systemd" in pathlib.Path(f"/proc/{self.pid}/comm").read_text() and \
            self.run("systemctl is-system-running", check=False).stdout.strip() == "running"

    def run(self, command, check=True, folder="/root", typed="", timeout_s=120):
        """A line for root's shell; what it says is in .stdout, trouble too."""
        ran = subprocess.run(
            ["nsenter", "--target", self.pid, "--mount", "--pid", "--cgroup", "--uts", "--ipc",
             "env", "-i", f"--chdir={folder}", f"PATH={PATH}", "HOME=/root", "LC_ALL=C.UTF-8",
             "SYSTEMD_PAGER=", "bash", "-c", command],
            input=typed, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=timeout_s, preexec_fn=die_with_parent)
        assert not check or ran.returncode == 0, \
            f"{command}: exit {ran.returncode}:\n{ran.stdout}"
        return ran

    def path(self, inside):
        """A file of the machine's, as a path for this process."""
        return pathlib.Path(f"/proc/{self.pid}/root") / str(inside).lstrip("/")
