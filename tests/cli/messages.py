"""Holds oncesink-troubleshooting(7) against the source, both ways; messages.bats runs it.

    messages.py TOP    prints what disagrees, and exits with 1 then

A quote is code in a table's column "message"; `...` in it stands for a value. A new warning needs a
quote, or an entry in UNLISTED. Each row of table/def/warning.c needs one message, and its quote.

It also finds the sentences that Python's tests look for, and that no message has. See FOREIGN.
"""

import ast
import pathlib
import re
import sys
from collections.abc import Iterator

# Warnings that the page leaves out, by reason.
UNLISTED = {
    "asks nothing: the job tries again, or recovers by itself": [
        "replacing the producer", "with a new producer", "fatal for this handle", "a replica is slow",
        "the ledger wins", "carries no mark", "takes its partitions over again", "fetching it again",
        "no fresh consumer", "the estimator starts over", "refuse records in lz4",
        "need no registry", "the job goes on, and tries again",
    ],
    "asks nothing: the job is ending, and its next start goes on": [
        "may lack the last offsets", "stop could not be noted", "whoever has the partitions next",
        "everything is settled", "is unsettled", "no goodbye",
    ],
    "asks nothing: tells what holds from now on": [
        "takes effect at the next start",
        "nobody read the log", "the service manager",
    ],
    "has its whole fix: the setting to change": [
        "has no effect", "should be below", "is in an address", "gets no new dead letters",
        "no format is registry", "only the number before", "can read a command line",
        "the first batch of this new ledger", "gives them a cap", "reads what it writes",
    ],
    "has its whole fix: what to write in the SQL or the sample": [
        "has no such field", "unless the topic is compacted",
    ],
}

# Warnings whose words are made elsewhere: for each one of a file, a part of these words.
# None: it has no words of its own to look up.
RELAYED: dict[str, list[str | None]] = {
    "client_events.c": ["security.protocol may have to be", None],  # librdkafka's log
    "config_quotes.c": ["has a blank at an end, or what looks like one, which belongs to the value"],
    "config_renew.c": ["stays as it was"],
    "database_limit.c": ["fails even with one row in each query"],
    "database_shared.c": ["writes the missing rows again"],
    "drift.c": [None],  # drift_add_sign(), whose callers count
    "log.c": ["nobody read the log"],
    "main.c": [None],  # the error that ends the program
    "markers.c": ["has a hanging transaction of this job"],
    "output_table_source.c": ["may differ from its source now"] * 2,
    "patterns_look.c": ["isn't there any more: the job goes on without it"],
    "postgres.c": ["PostgreSQL doesn't answer"],
    "second_writer.c": ["both read the records between"],
    "sink.c": [None],  # --from-connect repeats the comments that it prints
    "slow_fetch_probe.c": [None],  # why a spare consumer is missing
    "stage_drift.c": ["may differ from its source now"],
    "takeover_member.c": ["both read the records between"],
    "topic_pause.c": [None],  # the ledger's error
    "topic_standby.c": ["is no standby, and won't run the job, which has gone on with another"],
    "topics_inputs.c": ["both read the records between"],
    "topics_definition.c": ["isn't there: the job goes on without it"],
    "warning.c": [None],  # its callers count
}
RELAYS = re.compile(r"(%s|\W|input|waiting)*$|%s: %s; trying again%s|%s.* Signs of drift", re.I)

# Quotes that fit several warnings, and how many: a new warning can't hide behind an old quote.
SHARED = {
    "waiting for it for ... s": 2, "a transaction is open": 3, "is set aside": 2,
    "may differ from its source now": 3,
    "a recovery would then stop": 2, "both read the records between": 3,
    "with a new producer": 3, "the service manager": 3,
    "has no effect": 5, "should be below": 2, "the first batch of this new ledger": 2,
    "has ..., which belongs to the value": 2,
}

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
    unlisted = [quote for group in UNLISTED.values() for quote in group]
    relayed = {name: list(words) for name, words in RELAYED.items()}
    table = table_of(top)
    warnings, raised = [], ["WARN_DRIFT"]  # its signs have rows of their own

    for quote in [*quotes, *quotes_of(top / "src/man/oncesink-recover.8.md"),
                  *re.findall(r"The message (?:says|begins with) `(.*?)`",
                              (top / "src/man/oncesink-compare.7.md").read_text()),
                  *(words for group in RELAYED.values() for words in group if words)]:
        if not says(texts, quote):
            yield f"no message says: {quote}"

    yield from faults_of_tests(top, texts)

    for file, code in sources.items():
        for arguments in CALL.findall(code):
            parts = strings(arguments) or [""]
            is_relayed = RELAYS.match(parts[0]) and relayed.get(file.name)
            text = relayed[file.name].pop(0) if is_relayed else " ".join(parts)
            if text is None:
                continue
            warnings.append(text)
            rows = [row for quote, row in quotes.items() if says(text, quote)]
            ids = re.findall(r"\bWARN_\w+", arguments)
            raised += ids
            for name in filter(None, map(table.get, ids)):
                if not any(f"| `{name}` |" in row for row in rows):
                    yield f"{file.name}: not in the row of {name}: {text}"
            if not rows and (ids or not any(says(text, quote) for quote in unlisted)):
                yield f"{file.name}: not on the page: {text}"
            elif not ids and file.parents[1].name == "table" and file.name != "drift.c":
                yield f"{file.name}: not in the table of warnings: {text}"

    yield from (f"{warning} has {raised.count(warning)} messages" for warning in table if raised.count(warning) != 1)
    yield from (f"RELAYED has too much for {name}" for name, left in relayed.items() if left)
    for quote in dict.fromkeys([*quotes, *unlisted, *SHARED]):
        count = sum(says(text, quote) for text in warnings)
        if count != SHARED.get(quote, 1) and (count or quote not in quotes or quote in SHARED):
            yield f"fits {count} warnings (see SHARED): {quote}"


if __name__ == "__main__":
    sys.exit("\n".join(faults(pathlib.Path(sys.argv[1]))) or 0)
