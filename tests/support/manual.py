"""What the manuals in src/man, README.md and CHANGELOG.md tell people to type.

    new_job, move, *_ = blocks("oncesink-production.7", "Running a job as a service")
"""

import pathlib
import re

TOP = pathlib.Path(__file__).resolve().parents[2]
EXAMPLES = TOP / "src/man/examples"


def text(page):
    return ((TOP if page in ("README", "CHANGELOG") else TOP / "src/man") / f"{page}.md").read_text()


def blocks(page, heading):
    """The ``` blocks between a heading and the next heading, whatever their levels."""
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", _without_comments(text(page)),
                        re.M | re.S)
    assert section, f"{page} has no heading '{heading}'"
    return [block.replace("\0", "#") for block in
            re.findall(r"^```\w*\n(.*?)^```$", section[1], re.M | re.S)]


def example(name):
    """A file of src/man/examples, without its lines of comment."""
    return re.sub(r"(?m)^(--|#).*\n", "", (EXAMPLES / name).read_text())


def resembles(sample, said):
    """Has a command said the sample's lines, in their order? "…" is any text. Numbers and widths may differ, and so
    may the frames of sqlite3's versions, and what the machine's speed decides: whether the cap or the estimator has
    limited a batch."""
    def shapes(lines):
        lines = lines.translate(str.maketrans("╭╮╰╯╞╪╡═", "┌┐└┘├┼┤─"))
        for varying, fixed in (r"\d+([,.]\d+)*", "0"), (" +", " "), ("─+", "─"), ("estimator", "cap"):
            lines = re.sub(varying, fixed, lines)
        return lines.splitlines()
    rest = iter(shapes(said))
    return all(any(re.match(".*".join(map(re.escape, shape.split("…"))), line) for line in rest)
               for shape in shapes(sample) if shape != "…")


def _without_comments(markdown):
    """A '#' in a block is no heading's."""
    return re.sub(r"^```\w*\n.*?^```$", lambda block: block[0].replace("#", "\0"), markdown,
                  flags=re.M | re.S)
