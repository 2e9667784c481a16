"""Holds the messages that the manuals and the tests quote against the source; messages.bats runs it.

    messages.py TOP    prints what disagrees, and exits with 1 then

A quote is code in a table's column "message"; `...` in it stands for a value. The manuals quote
only common messages: a rare message carries its own fix. But each kind of warning in
table/def/warning.c needs one message, and a row in oncesink-troubleshooting(7) that quotes it.

It also finds the sentences that Python's tests look for, and that no message has. See FOREIGN.
"""

import ast
import pathlib
import re
import sys
from collections.abc import Iterator

# Sentences that tests look for, and that other programs or the tests themselves write.
FOREIGN = [
    "ready to receive web requests",  # Prometheus
    "still in queue or transit", "size too large",  # librdkafka
    "reached maximum value", "invalid input syntax",  # PostgreSQL
    "pass phrase", "Connection refused", "Permission denied",  # OpenSSL, libc
    "my programs", "oncesink secret repair", "a test's flood",  # the tests
    "things have to be fixed",  # ours, with a value inside a word
]

STRING = r'"(?:\\.|[^"\\\n])*"'
# Each log_line() counts, but for the line that tells of a settled batch.
CALL = re.compile(
    r"^ +(?:\w+ = )?(?:log_warning\(|(?!log_set_level)\w+\(LOG_WARNING|warning_say\(|drift_add_sign\("
    r'|log_line\((?!level,\s+"batch %s settled)'
    rf'|strlist_add\(\s*&[\w>.-]*signs,)((?:{STRING}|[^;"])*);', re.M)


def code_of(file: pathlib.Path) -> str:
    """Without comments and characters, and with adjacent strings joined."""
    code = re.sub(rf"({STRING})|'(?:\\.|[^'\\])'|/\*.*?\*/|//[^\n]*|\\\n", lambda m: m[1] or "",
                  file.read_text(), flags=re.S)
    code = re.sub(r"\bPRI[dux]\d+", '"s"', code)
    return re.sub(rf"{STRING}(?:\s*{STRING})*", lambda m: '"' + "".join(strings(m[0])) + '"', code)


def strings(code: str) -> list[str]:
    return [string[1:-1] for string in re.findall(STRING, code)]


def quotes_of(page: pathlib.Path) -> dict[str, str]:
    """Each quote, with its row."""
    tables = re.findall(r"^\| message \|.*\n((?:\|.*\n)+)", page.read_text(), re.M)
    return {quote: row for row in "".join(tables).splitlines()
            for quote in re.findall("`(.*?)`", row.split("|")[1])}


def says(text: str, quote: str) -> bool:
    return re.search(".*".join(map(re.escape, quote.split("..."))), text) is not None


# In a Python test: what holds a program's words, and the calls that search it.
OUTPUT = re.compile(r"\b(complaint|text|said|stderr|log|log_tail|await_log|refused)\b")
SEARCH = re.compile(r"(await_log|\.count|^re\.\w+)$")
# Plain words. A name, a number or a sign of a regular expression ends a sentence.
WORD = r"[a-z]+(?:'[st])?"
SENTENCE = re.compile(rf"(?<![\w'\\.-])[A-Z]?{WORD}(?: {WORD})+(?![\w'-]|\.[\w*])")


def sought_in(file: pathlib.Path) -> Iterator[tuple[int, str, bool]]:
    """Each sentence that a test looks for: its line, its words, and whether it must be absent."""
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Compare) and isinstance(node.ops[0], (ast.In, ast.NotIn)):
            sought, places, is_absent = node.left, node.comparators, isinstance(node.ops[0], ast.NotIn)
        elif isinstance(node, ast.Call) and node.args and SEARCH.search(ast.unparse(node.func)):
            sought, places, is_absent = node.args[0], [node.func, *node.args[1:]], False
        else:
            continue
        if any(OUTPUT.search(ast.unparse(place)) for place in places):
            for part in sought.values if isinstance(sought, ast.JoinedStr) else [sought]:
                if isinstance(part, ast.Constant) and isinstance(part.value, str):
                    yield from ((node.lineno, words, is_absent) for words in SENTENCE.findall(part.value))


def can_join(pieces: str, words: list[str]) -> bool:
    """The words may run across a value, or across the end of a string. `pieces` has a | there."""
    return " ".join(words) in pieces or any(
        (" ".join(words[:at]) + "|" in pieces and can_join(pieces, words[at + 1:])) or
        ("|" + " ".join(words[-at:]) in pieces and can_join(pieces, words[:-at - 1]))
        for at in range(1 if len(words) == 2 else 2, len(words)))


def faults_of_tests(top: pathlib.Path, texts: str) -> Iterator[str]:
    """A check for an absent sentence never fails by itself, so its words must stand in one string."""
    texts += "".join(file.read_text() for kind in ("src/**/*.sql", "tools/recover/**/*.sql", "tools/demos/*.*")
                     for file in top.glob(kind))
    pieces = re.sub(r"[^\w%\n]*(%[-.*\d]*[a-z]+|\n)[^\w%\n]*", "|", texts)
    for file in sorted((top / "tests").rglob("*.py")):
        for line, words, is_absent in sought_in(file):
            if words not in FOREIGN and not (words in texts or not is_absent and can_join(pieces, words.split())):
                yield f"{file.name}:{line}: no message says: {words}"


def table_of(top: pathlib.Path) -> dict[str, str]:
    """The warnings of table/def/warning.c, each with its name."""
    return dict(re.findall(r'\[(WARN_\w+)\] = "(.*?)"', (top / "src/table/def/warning.c").read_text()))


def faults(top: pathlib.Path) -> Iterator[str]:
    sources = {file: code_of(file) for folder in ("src", "tools/recover")
               for file in sorted((top / folder).rglob("*.[ch]"))}
    texts = "\n".join(string for code in sources.values() for string in strings(code))
    quotes = quotes_of(top / "src/man/oncesink-troubleshooting.7.md")
    table = table_of(top)
    raised = ["WARN_DRIFT"]  # goes to the log without warning_say()

    for quote in [*quotes, *quotes_of(top / "src/man/oncesink-recover.8.md")]:
        if not says(texts, quote):
            yield f"no message says: {quote}"

    yield from faults_of_tests(top, texts)

    for file, code in sources.items():
        for arguments in CALL.findall(code):
            text = " ".join(strings(arguments))
            ids = re.findall(r"\bWARN_\w+", arguments)
            raised += ids
            for name in filter(None, map(table.get, ids)):
                if not any(says(text, quote) and f"| `{name}` |" in row for quote, row in quotes.items()):
                    yield f"{file.name}: not in the row of {name}: {text}"
            # A warning about rows needs a kind, or no metric and no alert shows it.
            if not ids and file.parents[1].name == "table" and file.name not in ("drift.c", "warning.c"):
                yield f"{file.name}: not in the table of warnings: {text}"

    yield from (f"{warning} has {raised.count(warning)} messages" for warning in table if raised.count(warning) != 1)


if __name__ == "__main__":
    sys.exit("\n".join(faults(pathlib.Path(sys.argv[1]))) or 0)
