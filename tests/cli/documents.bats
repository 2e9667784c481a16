#!/usr/bin/env bats
# The pages for people (*.md): what they point to is there, and the demo is as the front page shows it.

load examples

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    cd "$root"
}

@test "every link leads to a file, and to a heading in it" {
    python3 - <<'END'
import pathlib, re, subprocess

def anchors_of(page):
    """A heading as GitHub's link to it: lower case, spaces become '-', punctuation goes."""
    return [re.sub("[^a-z0-9 _-]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.+)", page.read_text(), re.M)]

pages = subprocess.check_output(["git", "ls-files", "-co", "--exclude-standard", "*.md"], text=True).splitlines()
wrong, links = [], 0
for page in map(pathlib.Path, pages):
    for link in re.findall(r"\]\((?!https?:)([^)\s]+)\)", page.read_text()):
        name, has_anchor, anchor = link.partition("#")
        file = page.parent / name if name else page
        if not file.exists() or has_anchor and anchor not in anchors_of(file):
            wrong.append(f"{page}: no {link}")
        links += 1
assert not wrong, "\n".join(wrong)
assert links >= 10
END
}

# A citation is "PAGE(7)", "man PAGE", or "PAGE(7), HEADING". It may run over several lines.
@test "the manuals and headings that messages, comments and installed files cite are there" {
    python3 - <<'END'
import pathlib, re, subprocess

files = subprocess.check_output(["git", "grep", "-lI", "oncesink", "src", "tools", ":!*.md"], text=True).split()
wrong, headings = [], 0
for file in files:
    text = re.sub(r'"\s*\n\s*"|\n *[*#](?= )', "", pathlib.Path(file).read_text())
    text = re.sub(r"\bman (oncesink[a-z.-]*[a-z])", r"\1(?)", text)
    for name, section, rest in re.findall(r"""(oncesink[a-z.-]*)\(([1-9?])\)(?=, [\\'"]*(.*)|)""", text):
        page = next(pathlib.Path("src/man").glob(f"{name}.{section}.md"), None)
        if not page or rest and not any(re.match(re.escape(heading) + r"(?! ?\w)", rest, re.I)
                                        for heading in re.findall(r"^#+ (.+)", page.read_text(), re.M)):
            wrong.append(f"{file}: {name}({section}) {rest}")
        headings += bool(rest)
assert not wrong, "\n".join(wrong)
assert headings >= 15
END
}

@test "the demo ends well, and prints the manual's SQL, the front page's figures and what limited each batch" {
    TMPDIR=$BATS_TEST_TMPDIR "build/${ONCESINK_PRESET:-debug}/oncesink-demo" >"$BATS_TEST_TMPDIR/printed"
    { blocks sql <(sed -n '/^## A first pipeline/,/^## /p' src/man/oncesink-sql.7.md)
      blocks text <(sed -n '/^## Try it/,/^## /p' README.md); } >"$BATS_TEST_TMPDIR/shown"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/shown")" -ge 12 ]
    while IFS= read -r line; do
        grep -qxF -- "$line" "$BATS_TEST_TMPDIR/printed" || { echo "the demo doesn't print: $line"; return 1; }
    done <"$BATS_TEST_TMPDIR/shown"
    # The machine's speed decides between cap and estimator, but not about the first batch.
    grep -qE '^│ +1 +│ +6000 +│ initial ' "$BATS_TEST_TMPDIR/printed"
    grep -qE '│ (cap|estimator) ' "$BATS_TEST_TMPDIR/printed"
}

@test "the demo of a shared job ends well, and leaves nothing behind" {
    TMPDIR=$BATS_TEST_TMPDIR python3 -B tools/demos/shared.py
    [ -z "$(ls -A "$BATS_TEST_TMPDIR")" ]
}

@test "every test that tests/README.md names is there" {
    names=0
    while IFS= read -r name; do
        # shellcheck disable=SC2086
        compgen -G "tests/$name" >/dev/null || compgen -G "tests/broker/$name" >/dev/null ||
            { echo "no test $name"; return 1; }
        names=$((names + 1))
    done < <(grep '^|' tests/README.md | grep -oE '`[a-z_/*]+\.(py|c|bats)`' | tr -d '`' | sort -u |
        grep -vxE 'kafka.py|cluster.py|proxy.py|service.py|job.py')
    [ "$names" -ge 50 ]
}

# The lines of tests/model/cases that are neither empty nor comments.
cases() { grep -vE '^(#|$)' tests/model/cases; }

@test "each case of the models stands once, with its result, its rules and a description" {
    models=$(basename -s .pml tests/model/*.pml | paste -sd '|')
    rules='(all|[A-Z][0-9]+( [A-Z][0-9]+)*)'
    diff <(cases) <(cases | grep -E "^(holds|fails) ($models)\.pml( -D[A-Z0-9_=]+)*( # long)? # $rules: [^#]+$")
    [ -z "$(cases | sed 's/^[a-z]* //; s/ #.*//' | sort | uniq -d)" ]
    [ "$(cases | wc -l)" -ge 50 ]
}

@test "the cases name the protocol's rules, all but those that it says have no model" {
    diff <(sed -n 's/^### \([A-Z][0-9]*\), .*/\1/p' src/protocol/README.md | sort) <({
        cases | sed 's/.* # //; s/:.*//' | grep -oE '[A-Z][0-9]+' | sort -u
        grep -o 'No model covers [^.]*' src/protocol/README.md | grep -oE '[A-Z][0-9]+'
    } | sort)
}
