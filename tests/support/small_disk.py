"""A service whose ledger is on a small disk, which only that service sees mounted.

    disk = SmallDisk(service)
    service.start(under=disk.under)
    disk.fill()         # the ledger's files may have some room left
    disk.free()

Alone a full disk doesn't stop a job: its WAL is emptied, and has room again. So somebody also reads the ledger in one
long transaction meanwhile.
"""

import os
import subprocess

import pytest

SIZE = "2m"


class SmallDisk:
    def __init__(self, service, size=SIZE):
        self.service, self.folder = service, service.folder / "disk"
        self.folder.mkdir()
        service.settings["ledger.path"] = f"{self.folder}/ledger.db"
        self.under = ("unshare", "--mount", "--map-root-user", "sh", "-c",
                      f'mount -t tmpfs -o size={size} tmpfs "{self.folder}" && exec "$@"', "sh")

    @property
    def _filler(self):
        return f"/proc/{self.service.pid}/root{self.folder}/filler"

    def fill(self):
        inside = ("nsenter", "--target", str(self.service.pid), "--user", "--mount", "--preserve-credentials")
        self.reader = subprocess.Popen([*inside, "sqlite3", "-readonly", self.service.settings["ledger.path"]],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        print("BEGIN; SELECT 'reads' FROM oncesink_ledger;", file=self.reader.stdin, flush=True)
        assert self.reader.stdout.readline() == "reads\n"
        with open(self._filler, "wb", buffering=0) as file, pytest.raises(OSError, match="No space left"):
            while True:
                file.write(bytes(4096))

    def free(self):
        os.unlink(self._filler)
        self.end_reader()

    def end_reader(self):
        self.reader.communicate()
