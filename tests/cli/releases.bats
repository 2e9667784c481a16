#!/usr/bin/env bats
# What the last release documents holds today, too. Its folder in tests/releases has the lists that make_surface has made.
# What differs today needs an upgrade step in the changelog, and a line in tests/releases/changes with the reason. The
# lines about `values` and `costs` there are for test_releases.py.

setup_file() {
    export root build last today
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    build=$root/build/${ONCESINK_PRESET:-debug}
    last=$(dirname "$root"/tests/releases/*/flags)
    [ -d "$last" ] # only one release has lists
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

# Each value in the settings of the last release, with what must go with it, one a line.
values() {
    local name value line
    while IFS= read -r line; do
        name=${line%% = *}
        line=${line#* = }
        while IFS= read -r value; do
            [[ -z $value || $value == "("* ]] || echo "$name = $value"
        done <<<"${line// | /$'\n'}"
    done <"$last/settings" | sort -u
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
    done <"$last/commands"
}

# What isn't as it was: the release, the file, and what.
differences() {
    local release=${last##*/} file view columns
    for file in flags metrics json; do
        grep -vxFf "$today/$file" "$last/$file" | sed "s/^/$release $file /"
    done
    grep -vxFf <(sed 's/ |.*//' "$today/settings") <(sed 's/ |.*//; / = ()$/d' "$last/settings") |
        sed "s/ = .*//; s/^/$release settings /"
    while read -r view columns; do
        grep -qE "^$view $columns( |\$)" "$today/views" || echo "$release views $view"
        tr ' ' '\n' <<<"$columns" | grep -vxFf <(sed -n "s/^$view //p" "$today/views" | tr ' ' '\n') |
            sed "s/^/$release views $view./"
    done <"$last/views"
}

@test "flags, metrics, answers, views and defaults are as they were, or there is a reason" {
    await_today
    differences | sort >there
    sed '/^[^ ]* \(values\|costs\) /d; s/: .*//' "$root/tests/releases/changes" | sort | diff - there
}

# An older release would open the ledger, and misread the new flag.
@test "a new flag in staged rows comes with a new step of the schema" {
    steps=("$root"/schema/*.sql)
    grep -v '^#' "$root/tests/releases/flags_of_rows" | sort --check --unique --numeric-sort
    read -r schema letters < <(tail -n 1 "$root/tests/releases/flags_of_rows")
    [ "$schema" -le "${#steps[@]}" ]
    [ "$(grep -oP "^ +ROWS_\w+ = '\K." "$root/src/protocol/rows.h" | tr -d '\n')" = "$letters" ]
}
