"""What oncesink-recover compare and repair say of each table.

    found = compare(service, "--wait", 0)
    found.differences()         # {"SCHEMA.TABLE": Rows(missing=1, surplus=0, differing=2)}
    found.left_out()            # {"SCHEMA.TABLE": "iban (masked)"}
"""

import collections
import json

from recover import recover
from service import SLOWNESS

RUN_S_MAX = 600 * SLOWNESS
KINDS = "missing", "surplus", "differ"

Rows = collections.namedtuple("Rows", "missing surplus differing")


class Verdict:
    def __init__(self, said):
        self.said = said
        self.rows, self.changing, self.columns = said["rows"], said["kept_changing"], said["differ_in"]
        self.counts = Rows(*(said[kind] for kind in KINDS))
        self.examples = Rows(*(said[f"{kind}_examples"] for kind in KINDS))


class Verdicts:
    def __init__(self, code, text):
        """The exit code, and the answer to --json."""
        self.code = code
        self.tables = {said["table"]: Verdict(said) for said in json.loads(text)["tables"]}
        assert not self.where("error"), self.where("error")

    def __repr__(self):
        return "\n".join([f"exit {self.code}", *(str({name: value for name, value in table.said.items() if value})
                                                 for table in self.tables.values())])

    def where(self, member):
        """{table: that member of its answer}, where it has one."""
        return {name: table.said[member] for name, table in self.tables.items() if table.said[member]}

    def compared(self):
        return self.tables.keys() - self.where("why")

    def left_out(self):
        return self.where("columns_not_compared")

    def differences(self):
        return {name: table.counts for name, table in self.tables.items() if any(table.counts)}


def ask(command, service, arguments, codes):
    answer = recover(command, service.file, "--json", *arguments, timeout_s=RUN_S_MAX)
    assert answer.code in codes, answer
    return Verdicts(answer.code, answer.text)


def compare(service, *arguments):
    found = ask("compare", service, arguments, (0, 2))
    assert found.code == (2 if "differs" in found.where("verdict").values() else 0), found
    return found


def repair(service, *arguments):
    return ask("repair", service, ["--yes", *arguments], (0, 2, 77))
