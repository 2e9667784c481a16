"""Keeps what has passed, so that tools/test --full goes on where it was interrupted.

    results.py snapshot                  prints the hashes of the tree and the machine, before anything is built
    results.py once READS COMMAND...     runs the command, unless it has passed with the same inputs
    results.py find READS COMMAND...     prints the seconds that it took then; exit 1 if it hasn't passed

READS is a name in UNREAD. ONCESINK_SNAPSHOT names the file with the snapshot. resume.py does the same for each file of
pytest.

A result is a file in the cache. Its name is a hash of the command, the tree's files, the machine's packages and the
tests' variables. A file of the tree counts unless UNREAD excludes it, so a forgotten file only costs a second run.
Nothing is kept of a failure, or if one of the files has changed since the snapshot.
"""

import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterable

TOP = pathlib.Path(__file__).resolve().parents[2]
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "oncesink"
RESULTS = CACHE / "results"
MACHINE = "the machine"     # its name among the paths of a snapshot

# tools/test acts on a test only through the command and the variables. Only CI reads full_only.txt.
AROUND = r"tests/(\w+/)?README\.md|tests/full_only\.txt|CONTRIBUTING\.md|\.(ci|github)/.*|tools/test|tests/cli/.*\.bats"
UNREAD = {
    "all": r"",
    "model": r"(?!tests/model/).*",
    "c": rf"{AROUND}|tests/model/.*|tests/.*\.py",
    # resume.py adds what is imported. The Django project is only run.
    "python": rf"{AROUND}|tests/(model|unit|ledger|flow|fuzz)/.*|tests/(?!support/django_shop/).*\.py",
}
VARIABLES = r"ONCESINK_(?!SNAPSHOT).*|\w+SAN_OPTIONS|LD_\w+|CC|CFLAGS|LDFLAGS|PANCC|PANFLAGS|TZ|LANG|LC_\w+"
# Without the paths that differ from run to run: the checkout's, and the folder of sanitizers.py.
ENVIRONMENT = {name: re.sub(f"{re.escape(str(TOP))}|:log_path='.*'", "", value)
               for name, value in os.environ.items() if re.fullmatch(VARIABLES, name)}


def output(*command: str) -> str:
    return subprocess.run(command, cwd=TOP, check=True, stdout=subprocess.PIPE, text=True).stdout


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def tree(is_read: Callable[[str], bool]) -> dict[str, str]:
    return {path: digest(bytes([os.access(TOP / path, os.X_OK)]) + (TOP / path).read_bytes())
            for path in output("git", "ls-files", "-coz", "--exclude-standard").split("\0")
            if is_read(path) and (TOP / path).is_file()}


def machine() -> str:
    """The packages whose versions the tree doesn't pin: Debian's, conda-forge's, what pip's depend on, and the toolchain."""
    conda = [package for cache in (CACHE, pathlib.Path("/var/cache/oncesink")) for stamp in cache.glob("*/series-*")
             for package in stamp.parent.glob("conda-meta/*.json")]
    pip = [package for stamp in CACHE.glob("*/made-of.txt") for package in stamp.parent.glob("lib/*/*/*.dist-info")]
    toolchain = [sys.version, *(output(program, "--version") for program in ("gcc", "cmake", "java"))]
    return digest(repr([output("dpkg-query", "-W"), toolchain, sorted(conda + pip), os.uname().release]).encode())


class Result:
    """Of `command`, which reads the files that UNREAD[reads] leaves, and `more`."""

    def __init__(self, reads: str, command: Iterable[str], more: Iterable[str] = ()) -> None:
        self.unread, self.more = re.compile(UNREAD[reads]), set(more)
        snapshot = json.loads(pathlib.Path(os.environ["ONCESINK_SNAPSHOT"]).read_text())
        packages = snapshot.pop(MACHINE)
        self.files = {path: hashed for path, hashed in snapshot.items() if self.is_read(path)}
        self.path = RESULTS / digest(json.dumps([[*command], self.files, packages, ENVIRONMENT], sort_keys=True).encode())

    def is_read(self, path: str) -> bool:
        return path in self.more or not self.unread.fullmatch(path)

    def has_passed(self) -> bool:
        return self.path.exists()

    def keep(self, seconds: float, name: str) -> None:
        if tree(self.is_read) != self.files:
            return
        RESULTS.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(f".{os.getpid()}")
        new.write_text(f"{seconds:.0f} {name}\n")
        new.rename(self.path)


def main() -> int:
    match sys.argv[1:]:
        case ["snapshot"]:
            print(json.dumps({**tree(lambda _: True), MACHINE: machine()}))
            return 0
        case ["find", reads, *command]:
            result = Result(reads, command)
            if not result.has_passed():
                return 1
            print(result.path.read_text().split()[0])
            return 0
        case ["once", reads, *command]:
            result, began = Result(reads, command), time.monotonic()
            if result.has_passed():
                print("passed before:", *command)
                return 0
            code = subprocess.run(command, check=False).returncode
            if code == 0:
                result.keep(time.monotonic() - began, " ".join(command))
            return code
    sys.exit(__doc__)


if __name__ == "__main__":
    sys.exit(main())
