#!/usr/bin/env bats
# The manuals (src/man) and the programs say the same: examples, settings, options, names.

load examples
load ledger

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    man=$root/src/man
    conf=$man/oncesink.conf.5.md
    rates=$man/oncesink-rates.7.md
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR"
    printf 'job.name = orders\nbootstrap.servers = localhost:9092\ninput.topics = orders\n' >job.conf
}

# ── all manuals ─────────────────────────────────────────────────────────────────────────────────

@test "the examples print what the manuals say" {
    for page in "$man"/*.[1-9].md; do
        cp -r "$root/src/man/examples" "$(basename "$page")"
        (cd "$(basename "$page")" && examples_hold "$page")
    done
    [ "$(cat ./*/answers | grep -c '^\$ ')" -ge 8 ]
}

# Each ```ini block is the whole or a part of a job's settings.
@test "oncesinkd accepts the settings in the examples" {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=test -days 2 \
        -passout pass:secret -keyout key -out certificate 2>/dev/null
    export CREDENTIALS_DIRECTORY=$PWD RUNTIME_DIRECTORY=$PWD
    checked=0
    for page in "$man"/*.[1-9].md; do
        # One block a line, its lines separated by \x01; files that are named lie here.
        while IFS= read -r block; do
            tr '\001' '\n' <<<"$block" | sed "s|/etc/oncesink/\(secrets/\)\?|$PWD/|g" >example.conf
            grep -oE '[^/ {}]+\.(crt|key|password|secret|sql)' example.conf | while read -r file; do
                case $file in
                *.crt) cp certificate "$file" ;;
                *.key) cp key "$file" ;;
                *.sql)
                    grep -q '^output\.database ' example.conf && table=db.t || table=output
                    echo "INSERT INTO $table (value) SELECT value FROM batch" >"$file"
                    ;;
                *) echo secret >"$file" ;;
                esac
            done
            while IFS= read -r needed; do
                grep -q "^${needed%% *} " example.conf || echo "$needed" >>example.conf
            done < <(
                if grep -q '^input\.topics\.exclude ' example.conf; then
                    echo 'input.topics = ^shop.*'
                fi
                cat job.conf
                # These lines are for the job of the Debezium guide.
                if grep -qE '^(source\.database|output\.alter\.columns) ' example.conf; then
                    printf 'output.database = postgresql://loader@localhost/copy\noutput.table = t\n'
                fi
            )
            oncesinkd --check example.conf >answer 2>complaints || true
            [ ! -s complaints ] || { echo "$page:"; cat example.conf complaints; return 1; }
            checked=$((checked + 1))
        done < <(awk '$0 == "```ini" { on = 1; next }
                      /^```$/ { if (on) print ""; on = 0 }
                      on { printf "%s\001", $0 }' "$page")
    done
    [ "$checked" -ge 3 ]
}

@test "what the manuals show as JSON is JSON" {
    checked=0
    for page in "$man"/*.[1-9].md; do
        blocks json "$page" >policy
        [ -s policy ] || continue
        python3 -m json.tool policy >/dev/null || { echo "$page"; return 1; }
        checked=$((checked + 1))
    done
    [ "$checked" -ge 1 ]
}

@test "a manual begins with a title, and then its name and what it is, for whatis and apropos" {
    for page in "$man"/*.[1-9].md; do
        name=$(basename "$page" .md)
        [[ $(head -n 3 "$page") == '# '[A-Z][a-zA-Z]*$'\n\n'"${name%.*}(${name##*.}): "*. ]] || { echo "$page"; return 1; }
    done
}

# ── oncesink.conf(5), oncesink-rates(7) and the table of settings ───────────────────────────────

# The settings as --help prints them, each in the words that the manual must have for it.
settings_in_help() {
    local pattern='^  ([a-z.]+)( = (.*))?  \(([^()]*)\)$'
    oncesinkd --help | while IFS= read -r line; do
        [[ $line =~ $pattern ]] || continue
        printf '## %s: %s. Values: %s.\n' "${BASH_REMATCH[1]}" \
            "$([ -n "${BASH_REMATCH[2]}" ] && echo "Default: ${BASH_REMATCH[3]}" || echo 'No default')" \
            "${BASH_REMATCH[4]}"
    done | sort
}

# A setting has a heading of its own, and the line below begins the entry. Another name may have one, too.
settings_in_manual() {
    awk '/^### [a-z]+(\.[a-z]+)+$/ { name = substr($0, 2); getline; getline; gsub(/`/, "")
                                    if (!/^Another name of /) print name ": " $0 }' \
        "$conf" | sort
}

@test "oncesink.conf(5) has every setting, with the default and the values that --help prints" {
    settings_in_help >help
    settings_in_manual >manual
    [ "$(wc -l <help)" -ge 45 ]
    diff manual help || { echo "oncesink.conf(5) (<) and oncesinkd --help (>) differ"; return 1; }
}

@test "every other name of a setting is in oncesink.conf(5), or among the names from Spark" {
    { cat "$conf"; items "Coming from Spark"; } >described
    oncesinkd --help | sed -n 's/^    also: //p' >known
    [ "$(wc -l <known)" -ge 20 ]
    while read -r name; do
        grep -qF -e "\`$name\`" -e "\`$name=" described || { echo "$name is missing"; return 1; }
    done <known
}

# The names between backticks in $1, one a line.
names_in() { grep -o '`[^`]*`' <<<"$1" | tr -d '`'; }

# The items of the section $1 of oncesink-rates(7), one a line.
items() { awk -v heading="## $1" '$0 == heading { on = 1; next } /^## / { on = 0 } on && /^- /' "$rates"; }

@test "every name from Spark is taken, and becomes the setting that the manual names" {
    oncesinkd --help >help
    names=0
    # - `THEIRS`, ...: `OURS`, ... What is different.
    while IFS= read -r item; do
        ours=${item#*\`: }
        mapfile -t brought < <(names_in "${item%%\`: *}\`")
        mapfile -t here < <(names_in "${ours%%. *}")
        for i in "${!brought[@]}"; do
            name=${brought[i]%%=*}
            # Where the manual names none it is the same name without the prefix.
            target=${here[i]:-${here[0]:-${name#kafka.}}}
            target=${target%% =*}
            grep -q "^  $target = " help || { echo "no setting is called '$target'"; return 1; }
            value=$(sed -n "s/^  $target = \([^ ]*\) .*/\1/p" help)
            case ${brought[i]} in
            *=*) value=${brought[i]#*=} ;;
            *gracefulStopTimeout) value=30s ;;
            esac
            echo "$name = $value" | cat job.conf - >brought.conf
            oncesinkd --check brought.conf >checked 2>complaints || { cat complaints; return 1; }
            [ ! -s complaints ] || { cat complaints; return 1; }
            grep -q "^$target = .*# brought.conf:4" checked || { echo "$name isn't $target"; return 1; }
            names=$((names + 1))
        done
    done < <(items "Coming from Spark")
    [ "$names" -ge 25 ]
}

@test "what the manual says can't be changed is refused, and nothing is left out" {
    oncesinkd --help >help
    awk '/^\*\*What can.t be changed/ { on = 1 } /^#/ { on = 0 } on && /^- /' "$conf" >fixed
    names_in "$(<fixed)" | grep -v ' ' >names
    while read -r name; do
        ! grep -q "^  $name = " help || continue # one of ours, to be used instead
        ! oncesinkd --check -X "$name=7" job.conf >answer 2>complaints || { echo "$name = 7 is accepted"; return 1; }
        grep -qE "$name (can't be set|is always|is 1 or not set)" complaints || { cat complaints; return 1; }
    done <names
    # The names that aren't librdkafka's come last in the code, and aren't in the manual's list.
    sed -n '/^} FIXED\[\]/,/Not librdkafka/s/^    {"\([a-z._]*\)".*/\1/p' "$root"/src/config/*.c >in_code
    [ "$(wc -l <in_code)" -ge 30 ]
    while read -r name; do
        grep -qxF "$name" names || { echo "$name is missing"; return 1; }
    done <in_code
}

# The rows of the table in the section $1 of oncesink-rates(7), cell by cell, tabs between.
table() {
    awk -v heading="## $1" '$0 == heading { on = 1; next } /^#/ { on = 0 } on && /^\|/' "$rates" |
        sed '1,2d; s/^| *//; s/ *|$//; s/ *| */\t/g'
}

# What a batch takes of 700, 200 and 100 records with these settings, whether it is first or later,
# and the rate.
takes() {
    local set=$1 when=$2 rate=$3 switch=off initial=0 caps=0,0,0 answer
    [[ $set != *back-pressure* ]] || switch=on
    [[ $set != *"initial rate"* ]] || initial=100
    [[ $set != *cap* ]] || caps=50,50,50
    answer=$(oncesink-simulate split <<<"x 2000 $switch $when $rate $initial $caps 1,1,1 0,0,0 700,200,100")
    case $answer in
    "x -") echo 700,200,100 ;;
    *) echo "${answer#x }" ;;
    esac
}

@test "the table of rates is what the program does" {
    rows=0
    while IFS=$'\t' read -r set first later rated; do
        [ "$(takes "$set" first -1)" = "$first" ] || { echo "$set, first"; return 1; }
        [ "$(takes "$set" later -1)" = "$later" ] || { echo "$set, later"; return 1; }
        [ "$(takes "$set" later 333)" = "$rated" ] || { echo "$set, with a rate"; return 1; }
        rows=$((rows + 1))
    done < <(table "What a batch takes")
    [ "$rows" -eq 6 ]
}

@test "oncesink-rates(7) has every value of limited_by" {
    echo '-1 10' >load
    oncesink-simulate run --config job.conf --arrivals load --speed 100 --json | tail -n 1 |
        python3 -c 'import json, sys; print(*json.load(sys.stdin)["limited_by"], sep="\n")' |
        sort >in_code
    [ "$(wc -l <in_code)" -ge 7 ]
    sed -n '/^## What limited a batch/,/^## /s/^- `\([a-z]*\)`: .*/\1/p' "$rates" | sort | diff - in_code
}

# ── oncesink-tables(7) ──────────────────────────────────────────────────────────────────────────

@test "each kind of table gets the rows that oncesink-tables(7) shows" {
    python3 - "$man/oncesink-tables.7.md" <<'END'
import json, pathlib, re, subprocess, sys

section = re.search(r"^## Which kind of table\n(.*?)^#", pathlib.Path(sys.argv[1]).read_text(), re.M | re.S)[1]
records = re.findall(r"^\| `({.*})` \| `({.*})` \|$", section, re.M)
kinds = re.findall(r"^\| (.*) \| (`output.*`) \| (.*) \|$", section, re.M)
assert len(records) == 3 and len(kinds) >= 4
for kind, settings, rows in kinds:
    form = '{"op":"u","source":{},"before":null,"after":%s}' if "change events" in kind else "%s"
    sample = "".join(json.dumps({"key": key, "payload": form % value}) + "\n" for key, value in records)
    options = ["output.table=t", "output.create.tables=true", *re.findall("`(.*?)`", settings.replace(" ", ""))]
    said = subprocess.check_output(["oncesinkd", "--try", *(f"-X{each}" for each in options), "job.conf"],
                                   input=sample, text=True)
    written = ", ".join("({name}, {city})".format(**json.loads(line)["is"]) for line in said.splitlines())
    assert written == rows, (kind, said)
END
}

# ── oncesink-monitoring(7) ──────────────────────────────────────────────────────────────────────

@test "oncesink-monitoring(7) has each view with its columns" {
    make_ledger orders.db
    sqlite3 orders.db "SELECT name || ': ' || (SELECT group_concat(name, ', ') FROM pragma_table_info(v.name))
                       FROM sqlite_schema v WHERE type = 'view' AND name NOT LIKE 'oncesink%'" | sort >in_ledger
    [ "$(wc -l <in_ledger)" -ge 6 ]
    sed -n '/^| view |/,/^$/s/^| \(`.*`\) | .* | \(.*\) |$/\1: \2/p' "$man/oncesink-monitoring.7.md" |
        tr -d '`' | sort | diff - in_ledger
}

@test "oncesink-monitoring(7) names the rule file, and describes each metric of its alerts" {
    page=$man/oncesink-monitoring.7.md
    grep -qF '(../../tools/prometheus/alerts.yml)' "$page"
    sed -n 's/^ *expr: //p' "$root/tools/prometheus/alerts.yml" >alerts
    [ "$(wc -l <alerts)" -ge 13 ]
    grep -oE 'oncesink_[a-z_]+' alerts | sort -u >metrics
    [ "$(wc -l <metrics)" -ge 10 ]
    while read -r metric; do
        grep -q "^| \`$metric\` " "$page" || { echo "$metric is missing"; return 1; }
    done <metrics
}

# ── oncesink-simulate(1) ────────────────────────────────────────────────────────────────────────

@test "oncesink-simulate(1) has every option" {
    oncesink-simulate run --help | grep -oE '^ +-., --[a-z-]+' | grep -oE -- '--[a-z-]+' |
        grep -vxE -- '--(help|version)' >options
    [ "$(wc -l <options)" -ge 10 ]
    while read -r option; do
        grep -qE -- "^- .*\`$option(=[A-Z_=]+)?\`: " "$man/oncesink-simulate.1.md" ||
            { echo "$option is missing"; return 1; }
    done <options
}

# ── their length ────────────────────────────────────────────────────────────────────────────────

# Where a page outgrows its budget, leave rare cases out: see CONTRIBUTING.md.
@test "each manual stays within its budget of words, and all of them within 40,000" {
    declare -A budget=([README]=250 [install]=900 [tutorial]=1000 [guarantee]=1750 [mirror]=600 [rates]=1400
        [simulate]=550 [sqlite]=500 [postgres]=1200 [tables]=2500 [routes]=750 [types]=1650 [debezium]=2550
        [mysql]=1950 [jdbc]=1300 [sql]=1700 [production]=1650 [availability]=1850 [monitoring]=1400
        [security]=1300 [troubleshooting]=2400 [recover]=4000 [oncesink.conf]=3750 [oncesinkd]=900 [limits]=2250)
    all=0
    for page in "$man"/*.md; do
        name=$(basename "$page" | sed -E 's/^oncesink-//; s/(\.[1-9])?\.md$//')
        words=$(wc -w <"$page")
        [ "$words" -le "${budget[$name]:-0}" ] || { echo "$name has $words words"; return 1; }
        all=$((all + words))
    done
    [ "$all" -le 40000 ]
}
