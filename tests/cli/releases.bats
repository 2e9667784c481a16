#!/usr/bin/env bats
# What a release has promised holds today, too. tests/releases has a folder for each release, made by make_surface. What is
# another thing today needs a line in tests/releases/changes, with the reason. Its lines about `results` are for people: they
# list the records that give something else today, which oncesink-upgrade(7) tells. Those about `values` and
# `costs` are for test_releases.py.

setup_file() {
    export root build today
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    build=$root/build/${ONCESINK_PRESET:-debug}
    today=$BATS_FILE_TMPDIR/today
    { "$root/tests/releases/make_surface" "$build" "$today" >"$today.log" 2>&1 && echo made >"$today.end" ||
        echo failed >"$today.end"; } 3>&- &
}

setup() {
    cd "$BATS_TEST_TMPDIR" || return
}

await_today() {
    until [ -s "$today.end" ]; do sleep 0.1; done
    cat "$today.log"
    [ "$(<"$today.end")" = made ]
}

# Each value in the settings of the releases, with what must go with it, one a line.
values() {
    local name value line
    while IFS= read -r line; do
        name=${line%% = *}
        line=${line#* = }
        while IFS= read -r value; do
            [[ -z $value || $value == "("* ]] || echo "$name = $value"
        done <<<"${line// | /$'\n'}"
    done < <(cat "$root"/tests/releases/*/settings) | sort -u
}

takes() {
    local setting said arguments=()
    while IFS= read -r setting; do
        arguments+=(--set "${setting/ = /=}")
    done <<<"${1//; /$'\n'}"
    said=$("$build/oncesinkd" --check job.conf "${arguments[@]}" 2>&1 >/dev/null) || echo "$1: $said"
}
export -f takes

@test "every setting and its values are taken" {
    printf '%s\n' "bootstrap.servers = 127.0.0.1:9" "job.name = orders" "input.topics = orders" >job.conf
    echo "INSERT INTO output (value) SELECT value FROM batch;" >orders.sql
    values >all
    [ "$(wc -l <all)" -ge 150 ]
    tr '\n' '\0' <all | xargs -0 -P 4 -I{} bash -c 'takes "$1"' -- {} >complaints
    cat complaints
    [ ! -s complaints ]
}

# The ledger is another job's, and a lost one had tables: so each command ends before it asks a broker.
@test "every command is taken" {
    load ledger
    make_ledger orders.db
    settings() { printf '%s\n' "bootstrap.servers = 127.0.0.1:9" "job.name = others" "input.topics = orders" "ledger.path = $1.db"; }
    settings orders >orders.conf
    { settings lost; echo "output.table = t"; } >lost.conf
    echo "backpressure.enabled = true" >job.conf
    echo "0 100" >load
    while IFS= read -r command; do
        code=0
        PATH=$build:$PATH timeout 120 bash -c "$command" >answer 2>&1 || code=$?
        # 0, or a reason that lies in these files
        [[ " 0 2 65 77 78 " == *" $code "* ]] || { echo "$command: exit $code"; cat answer; return 1; }
        rm -f copy.db
    done < <(cat "$root"/tests/releases/*/commands | sort -u)
}

# What of a release isn't as it was: the release, the file, and what.
differences() {
    local folder release file view columns
    for folder in "$root"/tests/releases/*/; do
        release=$(basename "$folder")
        for file in flags metrics json; do
            grep -vxFf "$today/$file" "$folder/$file" | sed "s/^/$release $file /"
        done
        grep -vxFf <(sed 's/ |.*//' "$today/settings") <(sed 's/ |.*//; / = ()$/d' "$folder/settings") |
            sed "s/ = .*//; s/^/$release settings /"
        while read -r view columns; do
            grep -qE "^$view $columns( |\$)" "$today/views" || echo "$release views $view"
            tr ' ' '\n' <<<"$columns" | grep -vxFf <(sed -n "s/^$view //p" "$today/views" | tr ' ' '\n') |
                sed "s/^/$release views $view./"
        done <"$folder/views"
    done
}

@test "flags, metrics, answers, views and defaults are as they were, or there is a reason" {
    await_today
    differences | sort >there
    [ "$(grep -c . "$root/tests/releases/changes")" -ge 1 ]
    sed '/^[^ ]* results /d; /^[^ ]* \(values\|costs\) /d; s/: .*//' "$root/tests/releases/changes" | sort | diff - there
}

# Each way to write a long option in the file $1, and what it means. argp takes a prefix that only one option has.
prefixes() {
    sed -n 's/=.*//; / --/p' "$1" | sort -u | awk '
        { whole[$0]; for (n = index($0, " --") + 3; n <= length; n++) { count[substr($0, 1, n)]++; means[substr($0, 1, n)] = $0 } }
        END { for (p in count) if (p in whole) print p ": " p; else if (count[p] == 1) print p ": " means[p] }' | sort
}

@test "each prefix of an option that 0.6 or a later release took is still taken" {
    await_today
    "$build/oncesinkd" --u --v
    prefixes "$today/flags" >taken
    grep -qx 'oncesinkd --until: oncesinkd --until-end' taken
    for folder in "$root"/tests/releases/*/; do
        [[ $folder == */0.[1-5]/ ]] || prefixes "$folder/flags" | comm -23 - taken
    done >shared
    # A new option begins with these, too. Each needs a hidden option of that very name.
    while IFS=: read -r words meant; do
        echo "$words was$meant"
        if grep -qxF "${meant# }=" "$today/flags"; then words+='=1'; fi
        if [[ $meant == *--assume ]]; then words+='=missing'; fi
        PATH=$build:$PATH bash -c "$words --help" >/dev/null
    done <shared
}

# An older release would open the ledger, and misread the new flag.
@test "a new flag in staged rows comes with a new step of the schema" {
    steps=("$root"/schema/*.sql)
    grep -v '^#' "$root/tests/releases/flags_of_rows" | sort --check --unique --numeric-sort
    read -r schema letters < <(tail -n 1 "$root/tests/releases/flags_of_rows")
    [ "$schema" -le "${#steps[@]}" ]
    [ "$(grep -oP "^ +ROWS_\w+ = '\K." "$root/src/protocol/rows.h" | tr -d '\n')" = "$letters" ]
}
