"""A Debian with nothing in it but what every Debian has, to install the package in.

    with BareDebian("trixie", folder) as debian:
        debian.run("apt-get install -y ./oncesink.deb")

It is a folder that commands see as '/', with this machine's network. It needs root.
"""

import os
import pathlib
import subprocess

from kafka import die_with_parent

MAKE_S_MAX = 300


def mirror():
    """Where this machine gets its Debian packages from."""
    targets = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages"],
                             capture_output=True, text=True, check=True).stdout.split()
    return next(uri for uri in targets if uri.rstrip("/").endswith("/debian"))


class BareDebian:
    def __init__(self, release, folder):
        assert os.getuid() == 0, "a Debian of its own is made as root: sudo tools/test broker"
        self.root = pathlib.Path(folder) / release
        made = subprocess.run(
            ["mmdebstrap", "--quiet", "--variant=minbase", "--include=ca-certificates", release,
             str(self.root), mirror()],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=MAKE_S_MAX,
            preexec_fn=die_with_parent)
        assert made.returncode == 0, made.stdout

    def run(self, command, user="root", check=True, timeout_s=MAKE_S_MAX):
        ran = subprocess.run(
            ["unshare", "--mount", "--pid", "--fork", "--kill-child", f"--root={self.root}", "--mount-proc",
             "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "env", "-i",
             "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", command],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=timeout_s, preexec_fn=die_with_parent)
        assert not check or ran.returncode == 0, f"{command}: exit {ran.returncode}:\n{ran.stdout}"
        return ran

    def path(self, inside):
        """A file of its, as a path for this process."""
        return self.root / str(inside).lstrip("/")
