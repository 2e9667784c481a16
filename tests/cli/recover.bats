#!/usr/bin/env bats
# oncesink-recover as a person meets it: answers, complaints, exit codes. The ledgers are made with sqlite3 from schema/,
# not by the product.

load ledger

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    build=$root/build/${ONCESINK_PRESET:-debug}
    recover=$build/oncesink-recover
    cd "$BATS_TEST_TMPDIR"
}

# Runs oncesink-recover with $@; answers in $output, complaints in $complaints.
run_it() {
    run bash -c '"$@" 2>complaints' -- "$recover" "$@"
    complaints=$(<complaints)
}

@test "a sound ledger is sound" {
    make_ledger job.db
    run_it verify job.db
    [ "$status" -eq 0 ]
    [ "$output" = sound ]
    [ -z "$complaints" ]
    run_it verify --json job.db
    [ "$status" -eq 0 ]
    [ "$output" = '{"findings":[],"sound":true}' ]
}

@test "what isn't so is told on stdout, a line each, and exits with 2" {
    make_ledger job.db
    sqlite3 job.db "INSERT INTO oncesink_input (topic, partition, first_offset, next_offset) VALUES ('a', 3, 0, 5);
                    UPDATE oncesink_ledger SET total_planned = 2"
    run_it verify job.db
    [ "$status" -eq 2 ]
    [ "${#lines[@]}" -eq 2 ]
    [[ ${lines[0]} == "next offset: 'a'[3]: nothing was read, but the next offset is 5"* ]]
    [[ ${lines[1]} == "totals: the total of planned is 2, the batches that are there have 0" ]]
    run_it verify --json job.db
    [ "$status" -eq 2 ]
    [ "$(sqlite3 :memory: "SELECT json_array_length('${output//\'/\'\'}', '\$.findings')")" -eq 2 ]
}

@test "status tells people" {
    make_ledger job.db
    run_it status job.db
    [ "$status" -eq 0 ]
    [[ $output == *"job orders"* ]]
    [[ $output == *"none is running"* ]]
    [[ $output == *"in doubt     nothing"* ]]
}

@test "status tells machines" {
    make_ledger job.db
    run_it status --json job.db
    [ "$status" -eq 0 ]
    says() { sqlite3 :memory: "SELECT json_extract('$output', '\$.$1')"; }
    [ "$(says job)" = orders ]
    [ "$(says running)" = 0 ]
    [ "$(says totals.batches)" = 0 ]
    [ "$(says in_doubt)" = "" ]
}

@test "looking changes nothing" {
    make_ledger job.db
    before=$(sha256sum job.db)
    run_it verify job.db
    run_it status job.db
    [ "$before" = "$(sha256sum job.db)" ]
    [ ! -e job.db.lock ]
}

@test "a ledger in the middle of a person's write transaction can be looked at" {
    make_ledger job.db
    coproc sqlite3 job.db
    person=$COPROC_PID # bash forgets it when the person is gone
    echo "BEGIN IMMEDIATE; SELECT 'locked';" >&"${COPROC[1]}"
    read -r answer <&"${COPROC[0]}"
    [ "$answer" = locked ]
    run_it verify job.db
    [ "$status" -eq 0 ]
    echo ".quit" >&"${COPROC[1]}"
    wait "$person"
}

@test "what is no ledger is refused with 65, and says why" {
    run_it verify nowhere.db
    [ "$status" -eq 65 ]
    [[ $complaints == *"nowhere.db"*"No such file"* ]]
    echo "this has never been a database, however long one looks" >text
    run_it status text
    [ "$status" -eq 78 ]
    [[ $complaints == *"text:1: "* ]]
    head -c 8192 /dev/zero >overwritten.db
    run_it status overwritten.db
    [ "$status" -eq 65 ]
    [[ $complaints == *"overwritten.db"*"not an SQLite database"* ]]
    sqlite3 theirs.db "CREATE TABLE theirs (a)"
    run_it verify theirs.db
    [ "$status" -eq 65 ]
    [[ $complaints == *"another program's database"* ]]
    make_ledger newer.db
    sqlite3 newer.db "PRAGMA user_version = 99"
    run_it verify newer.db
    [ "$status" -eq 65 ]
    [[ $complaints == *"newer version (schema 99"* ]]
}

@test "a later --assume overrides with a warning, unless each stands beside its own records" {
    make_ledger job.db
    printf '%s\n' 'job.name = orders' 'ledger.path = job.db' 'bootstrap.servers = 127.0.0.1:1' \
        'input.topics = a' 'output.topic = b' >job.conf
    run_it resolve --assume missing job.conf
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
    for line in "--assume delivered --assume missing" "--assume delivered --output b[0] --assume missing" \
        "--output b[0] --assume delivered --assume missing --output b[1]"; do
        run_it resolve $line job.conf
        [ "$status" -eq 0 ]
        [[ $complaints == "warning: the later --assume holds for the whole call: missing" ]]
    done
    for line in "resolve --assume delivered --output b[0] --assume missing --output b[1]" \
        "resolve --output b[0] --assume delivered --output b[1] --assume missing" \
        "retry --assume delivered --record a[0]:1 --assume missing --record a[0]:2"; do
        run_it $line job.conf
        [ "$status" -eq 64 ]
        [[ $complaints == *"give the other in a second call"* ]]
    done
}

@test "bad usage exits with 64, help and version with 0" {
    for line in "" "nothing" "verify" "verify a b" "audit" "audit a b" "audit --yes a" "audit --from-batch 0 a" "status --nothing a" "verify --yes a" "backup a" "backup a b c" \
        "backup --yes a b" "reconcile a b c" "rebuild a b c" "resolve a b c" "skip a" "skip --record a[0]:1 a" "skip --record a:1 --reason x a" "skip --to-end a" "skip --to-end --to a[0]=1 --reason x a" "skip --to-end --record a[0]:1 --reason x a" "skip --to a[0]=1 --input a --reason x a" "skip --to-end --input a --input b --reason x a" "rewind --to-end a" "rewind a" "rewind --to-batch 2 --to a[0]=1 a" "rewind --to a[0]:1 a" "rewind --to-time noon a" "rewind --to-cut --to-batch 1 a" "retry" "retry --record a:1 a" "restart-from-beginning" "restart-from-beginning --to a[0]=1 a" "accept-loss" "accept-loss a b" "replay" "forget a" "forget --input x" "reconcile --assume missing a" "resolve --assume so a" "translate a" "translate --group x" "translate --group= a" "mend" "mend a b" "mend --assume missing a"; do
        run_it $line
        [ "$status" -eq 64 ]
        [ -n "$complaints" ]
        [ -z "$output" ]
    done
    run_it --help
    [ "$status" -eq 0 ]
    [[ $output == *status*verify*audit*backup*reconcile*rebuild*replay*accept-loss*forget*resolve*skip*retry*rewind*restart-from-beginning*translate* ]]
    [[ $output == *"Save or restore the ledger:"*backup*"Read records again:"*rewind* ]]
    run_it verify --help
    [ "$status" -eq 0 ]
    [[ $output == *--json* ]]
    for command in mend accept-loss replay skip retry rewind restart-from-beginning forget resolve reconcile rebuild translate; do
        run_it $command --help
        [ "$status" -eq 0 ]
        [[ $output == *"$command"*" FILE"*"--yes"*"Exit: "* ]]
    done
    run_it resolve --help
    [[ $output == *"--assume=delivered|missing"*"--output=TOPIC[PARTITION]"* ]]
    run_it --version
    [ "$status" -eq 0 ]
    [[ $output == "oncesink-recover "* ]]
}

@test "commands that take the settings find the ledger there" {
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    for line in "audit" "accept-loss" "replay" "skip --record a[0]:1 --reason x" "rewind --to-batch 1" "forget --input a" "translate --group x"; do
        run_it $line nowhere.conf
        [ "$status" -eq 78 ]
        run_it $line job.conf
        [ "$status" -eq 65 ]
        [[ $complaints == *"job.db"*"working directory"* ]]
        [ ! -e job.db ]
    done
    for line in "status job.conf" "verify job.conf" "backup job.conf copy.db"; do
        run_it $line
        [ "$status" -eq 65 ]
        [[ $complaints == *"job.db"*"working directory"* ]]
    done
    make_ledger job.db
    run_it status job.conf
    [[ $output == *"job orders"* ]]
    run_it verify job.conf
    [ "$output" = sound ]
    run_it accept-loss job.db
    [ "$status" -eq 78 ]
    [[ $complaints == *"job.db:1: this is an SQLite database"*"the job's settings"* ]]
}

@test "a backup is one file, sound, and never written over another" {
    make_ledger job.db
    run_it backup job.db copy.db
    [ "$status" -eq 0 ]
    [[ $output == *"sound"*"A lost or damaged ledger"* ]]
    [ "$(stat -c %a copy.db)" = 640 ]
    [ ! -e copy.db-wal ]
    run_it verify copy.db
    [ "$output" = sound ]
    before=$(sha256sum copy.db)
    run_it backup --json job.db copy.db
    [ "$status" -eq 64 ]
    [[ $complaints == *"copy.db already exists"* ]]
    [ "$before" = "$(sha256sum copy.db)" ]
    run_it backup --json job.db other.db
    [ "$(sqlite3 :memory: "SELECT json_extract('$output', '\$.sound')")" = 1 ]
    run_it backup job.db nowhere/copy.db
    [ "$status" -eq 1 ]
}

@test "a backup of what isn't sound says so" {
    make_ledger job.db
    sqlite3 job.db "UPDATE oncesink_ledger SET total_planned = 2"
    run_it backup job.db copy.db
    [ "$status" -eq 2 ]
    [[ $complaints == *"the total of planned is 2"* ]]
    [ -e copy.db ]
}

@test "what mends a ledger looks at its settings and its lock first" {
    make_ledger job.db
    settings() { printf '%s\n' "job.name = $1" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = $2"; }
    settings orders job.db >good.conf
    settings others job.db >other.conf
    settings orders nowhere.db >lost.conf
    echo "nonsense = 1" >bad.conf
    for command in resolve reconcile; do
        run_it $command nowhere.conf
        [ "$status" -eq 78 ]
        run_it $command bad.conf
        [ "$status" -eq 78 ]
        [[ $complaints == *"bad.conf:1"* ]]
        run_it $command other.conf
        [ "$status" -eq 78 ]
        [[ $complaints == *"belongs to the job 'orders'"* ]]
        run_it $command lost.conf
        [ "$status" -eq 65 ]
        [ ! -e nowhere.db ]
    done
    run_it rebuild good.conf
    [ "$status" -eq 64 ]
    [[ $complaints == *"won't overwrite it"* ]]
    touch job.db.lock
    coproc flock_it { exec python3 -c "
import fcntl, os, struct, sys
file = open('job.db.lock', 'r+')
fcntl.fcntl(file, 37, struct.pack('hhqqi', fcntl.F_WRLCK, 0, 0, 0, 0))
print('locked', flush=True)
sys.stdin.read()"; }
    read -r answer <&"${flock_it[0]}"
    [ "$answer" = locked ]
    run_it reconcile good.conf
    [ "$status" -eq 75 ]
    [[ $complaints == *"holds its lock"* ]]
    run bash -c '"$@" 2>complaints' -- "$build/oncesinkd" -X group.share=true -X delivery.mode=transactional good.conf
    [ "$status" -eq 75 ]
    grep -q "needs a ledger of its own: start it in another folder, .*holds its lock" complaints
    run bash -c '"$@" 2>complaints' -- "$build/oncesinkd" good.conf
    [ "$status" -eq 75 ]
    grep -q "holds its lock .*; if several processes shall do the job" complaints
    exec {flock_it[1]}>&-
}

@test "a ledger of another job is refused, and none is written over" {
    make_ledger job.db
    printf '%s\n' "job.name = others" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    for command in resolve reconcile; do
        run_it $command job.conf
        [ "$status" -eq 78 ]
        [[ $complaints == *"ledger job.db: belongs to the job 'orders'"* ]]
    done
    run_it reconcile job.db job.conf
    [[ $status -eq 64 && $complaints == *"'job.conf' is one argument too many"* ]]
    run_it rebuild job.conf
    [ "$status" -eq 64 ]
    [[ $complaints == *"job.db already exists, and this command won't overwrite it"* ]]
}

@test "resolve tells machines of the batch and its outputs, also when nothing is in doubt" {
    make_ledger job.db
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    run_it resolve --json job.conf
    [ "$output" = '{"done":false,"nothing":true,"text":"nothing has to be decided","batch":0,"outputs":[]}' ]
}

# With another job's settings they end before they ask a broker.
@test "between an installation and the next start, the older ledger can be read and copied, and stays as it is" {
    make_ledger job.db 3
    printf '%s\n' "job.name = others" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    for line in "reconcile" "resolve" "accept-loss" "replay" "skip --record a[0]:1 --reason x" "skip --to-end --reason x" "rewind --to-batch 1" "retry" "restart-from-beginning" "forget --input a"; do
        run_it $line job.conf
        [ "$status" -eq 78 ]
        [[ $complaints == *"belongs to the job 'orders'"* ]]
    done
    run_it status job.db
    [ "$status" -eq 0 ]
    [[ $output == *"in doubt     nothing"* ]]
    run_it verify job.db
    [ "$output" = sound ]
    run_it backup job.db copy.db
    [ "$status" -eq 0 ]
    for file in job.db copy.db; do
        [ "$(sqlite3 $file 'PRAGMA user_version')" -eq 3 ]
    done
}

@test "a job with a damaged ledger names the commands that mend it" {
    make_ledger orders.db
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" >orders.conf
    head -c 100000 /dev/zero | dd of=orders.db bs=4096 seek=1 conv=notrunc status=none
    run "$build/oncesinkd" orders.conf
    [ "$status" -eq 65 ]
    [[ $output == *"the file is damaged"*"reconcile $PWD/orders.conf; "*"rebuild $PWD/orders.conf" ]]
    run "$build/oncesinkd" -X output.table=t orders.conf
    [[ $output == *"the file is damaged"*"reconcile --set output.table=t $PWD/orders.conf" ]]
}

@test "a SQL pipeline's tables can't be made anew, and the refusal says what to do" {
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" \
        "pipeline.sql = orders.sql" >orders.conf
    run_it rebuild orders.conf --yes
    [ "$status" -eq 77 ]
    [[ $complaints == *"backup"*"oncesink-recover reconcile"*"start over"*"restart-from-beginning "*orders.conf ]]
    [ ! -e orders.db ]
}

@test "mend tells what is wrong with the ledger's file, and leaves to a person what it can't make anew" {
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" "output.table = t" >job.conf
    run_it mend --yes job.conf
    [ "$status" -eq 77 ]
    [[ ${lines[0]} == "to decide: There is no ledger $PWD/job.db" ]]
    [[ ${lines[1]} == "to decide: "*"oncesink-recover reconcile $PWD/job.conf. "*"restart-from-beginning $PWD/job.conf" ]]
    make_ledger job.db
    sqlite3 job.db "UPDATE oncesink_ledger SET total_planned = 2"
    run_it mend --yes --json job.conf
    [ "$status" -eq 77 ]
    says() { sqlite3 :memory: "SELECT json_extract('${output//\'/\'\'}', '\$.$1')"; }
    [ "$(says done)" = 0 ]
    [ "$(says left)" = 1 ]
    [ "$(says 'findings[0].state')" = "to decide" ]
    [[ $(says 'findings[0].text') == "The ledger is damaged. To move it away: mv $PWD/job.db* "* ]]
    [ -e job.db ]
    sed -i s/orders/others/ job.conf
    run_it mend job.conf
    [ "$status" -eq 78 ]
}

@test "records that the SQL set aside can go through it again, each once" {
    make_ledger job.db
    sqlite3 job.db "INSERT INTO oncesink_set_aside (batch, topic, partition, offset, timestamp_ms, reason, error_topic,
        error_partition, wall_ms) VALUES (1, 'a', 0, 5, 0, 'not JSON', 'a_error', 0, 0), (1, 'a', 0, 7, 0, 'no id', 'a_error', 0, 0)"
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    run_it retry job.conf
    [ "$status" -eq 77 ]
    [[ $complaints == *"has no SQL"*"rewind"* ]]
    echo "output.table = t" >>job.conf
    run_it retry --record 'a[0]:5' --yes job.conf
    [ "$status" -eq 0 ]
    [[ $output == "1: not JSON"$'\n'"The next start puts 1 record through the SQL"*"done: start the service" ]]
    run_it retry --record 'a[0]:5' --yes job.conf
    [ "$status" -eq 64 ]
    run_it retry job.conf
    [[ $output == "1: no id"*"--yes does it" ]]
    [ "$(sqlite3 job.db "SELECT group_concat(ifnull(retry, '-')) FROM set_aside_records")" = 0,- ]
    for place in a 'a[0]'; do
        run_it retry --record "$place" job.conf
        [[ $output == "1: no id"* ]]
    done
    run_it skip --record 'a_error[0]:3' --reason x job.conf
    [ "$status" -eq 64 ]
    [[ $complaints == *"oncesink-recover retry "*"job.conf --record 'a_error[0]:3'"* ]]
}

@test "a job that several processes share begins anew by its group's offsets" {
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "group.share = true" \
        "delivery.mode = transactional" >orders.conf
    run_it restart-from-beginning --yes orders.conf
    [ "$status" -eq 77 ]
    [[ $complaints == *"--reset-offsets"*"oncesink-recover reconcile "*"orders.conf --yes" ]]
    [ ! -e orders.db ]
}

@test "consumers move only to a copy that says what it copies" {
    make_ledger job.db
    printf '%s\n' "job.name = orders" "bootstrap.servers = 127.0.0.1:1" "input.topics = a" "ledger.path = job.db" >job.conf
    while IFS='|' read -r settings words; do
        { cat job.conf; tr ';' '\n' <<<"$settings"; } >other.conf
        run_it translate other.conf --group billing
        [ "$status" -eq 77 ]
        [[ $complaints == *"$words"* ]]
    done <<'END'
output.partitioner = key|several input partitions
output.provenance = none;delivery.mode = transactional|Set output.provenance to headers
group.share = true;delivery.mode = transactional|several processes
output.table = t|SQL pipeline
END
    run_it translate job.conf --group orders
    [ "$status" -eq 64 ]
    [[ $complaints == *"the job's own group"* ]]
}

# ── oncesink-recover(8) and oncesinkd(8) say what the programs do ───────────────────────────────

# The names in the first column of the tables between two headings of a manual, one a line.
first_column() {
    awk -v begin="## $2" -v end="## $3" '$0 == begin { on = 1 } $0 == end { on = 0 } on && /^\| `/' \
        "$root/src/man/$1.md" | cut -d'|' -f2 | grep -o '`[^`]*`' | tr -d '`'
}

@test "the manuals have every command and every option" {
    for command in $("$build/oncesink-recover" --help | sed -n '/^Commands:/,/^$/s/^  \([a-z-]*\) .*/\1/p'); do
        grep -qx "### $command" "$root/src/man/oncesink-recover.8.md"
        grep -q "^oncesink-recover $command " "$root/src/man/oncesink-recover.8.md"
        "$build/oncesink-recover" "$command" --help
    done | grep -oE '^ +(-., )? *--[a-z-]+' | grep -oE -- '--.*' | sort -u >there
    {
        sed -n '/^## Synopsis/,/^## Description/p' "$root/src/man/oncesink-recover.8.md"
        first_column oncesink-recover.8 Options 'JSON output'
    } | grep -oE -- '--[a-z-]+' | sort -u | diff - there
    "$build/oncesinkd" --help | grep -oE '^ +(-., )? *--[a-z-]+' | grep -oE -- '--.*' |
        grep -v failpoints | sort >there
    diff <(first_column oncesinkd.8 Options 'Exit status' | grep -oE -- '^--[a-z-]+' | sort) there
}

@test "the exit codes of the manual are those of --help" {
    diff <(sed -n '/^## Exit status/,/^## Signals/s/^| \([0-9]*\) .*/\1/p' "$root/src/man/oncesinkd.8.md") \
        <("$build/oncesinkd" --help | sed -n '/^Exit codes:/,/^$/p' | grep -oE '\b[0-9]+ [a-z]+' | cut -d' ' -f1)
}

# What a shell makes of the command $1 that a message prints, a word a line. `called`: its first words.
pasted() {
    local called=$1 command
    command=$(grep -oE "$called.*" <<<"$complaints" | head -1 | sed -E 's/; .*//')
    bash -c "${called%% *}() { printf '%s\n' \"\$@\"; }; $command"
}

@test "the commands that messages print can be pasted, whatever the folder is called" {
    folder="$PWD/Bob's jobs (copy 2) \$HOME & R&D"
    mkdir "$folder"
    printf '%s = %s\n' job.name orders bootstrap.servers 127.0.0.1:1 input.topics orders \
        ledger.path "$folder/job.db" >"$folder/job.conf"
    (cd "$folder" && make_ledger job.db)
    run_it rebuild "$folder/job.conf"
    [ "$status" -eq 64 ]
    bash -c "${complaints##*move it away first: }"
    [ ! -e "$folder/job.db" ]
    [ -e "$folder"/old-ledger.*/job.db ]
    (cd "$folder" && make_ledger job.db)
    sqlite3 "$folder/job.db" "PRAGMA ignore_check_constraints = ON; UPDATE oncesink_ledger SET uuid = 'x'"
    run bash -c '"$@" 2>complaints' -- "$build/oncesinkd" --status "$folder/job.conf"
    complaints=$(<complaints)
    [ "$(pasted 'oncesink-recover verify')" = "verify"$'\n'"$folder/job.conf" ]
    [ "$(pasted 'oncesink-recover reconcile')" = "reconcile"$'\n'"$folder/job.conf" ]
}

@test "the alert of the manual tells of a job that is behind" {
    make_ledger orders.db
    alert=$(grep -A1 '^sqlite3 .*\\$' "$root/src/man/oncesink-monitoring.7.md")
    [[ $alert == *lag* ]]
    alert=${alert//\/var\/lib\/oncesink\/orders\//}
    sqlite3 orders.db "INSERT INTO oncesink_input (topic, partition, first_offset, next_offset, end_offset, end_ms) VALUES ('a', 0, 0, 5, 100005, 1)"
    [ -z "$(bash -c "$alert")" ]
    sqlite3 orders.db "UPDATE oncesink_input SET end_offset = 100006"
    [ "$(bash -c "$alert")" = "orders is 100001 records behind" ]
}

@test "advice names the settings file as it was given, not what its link leads to" {
    # As in a ConfigMap's volume: each pod has another such folder.
    mkdir ..2026_01_01
    printf '%s\n' job.name=theirs bootstrap.servers=127.0.0.1:1 input.topics=in output.table=t >..2026_01_01/job.conf
    ln -s ..2026_01_01/job.conf
    sqlite3 theirs.db "CREATE TABLE theirs (a)"
    run_it verify job.conf
    [[ $complaints == *"oncesinkd --init $(pwd -P)/job.conf,"* ]]
    run "$build/oncesinkd" --init job.conf
    [[ $output == *"oncesinkd --init $(pwd -P)/job.conf,"* ]]
    # A descriptor's name means nothing to another process, and oncesinkd takes no ledger.
    run "$build/oncesinkd" --init /dev/stdin <job.conf
    [[ $output == *"oncesinkd --init $(pwd -P)/..2026_01_01/job.conf,"* ]]
    run_it verify theirs.db
    [[ $complaints == *"oncesinkd --init FILE,"* ]]
}
