#!/usr/bin/env bats
# Settings, SQL, passwords and samples as Windows, web pages and spreadsheets leave them: the clean file's result, or a
# message that names the cause. No Kafka.

load ledger

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR" || return
    printf '%s = %s\n' job.name orders bootstrap.servers localhost:9092 input.topics orders \
        pipeline.sql p.sql >job.conf
    echo "INSERT INTO output (value) SELECT value FROM batch WHERE value ->> 'land' = 'DE';" >p.sql
    echo '{"payload":"{\"land\":\"DE\"}"}' >sample
}

# Runs oncesinkd with $@ over `sample`; answers in $output, complaints in $complaints.
run_it() {
    run bash -c '"$@" <sample 2>complaints' -- oncesinkd "$@" job.conf
    complaints=$(<complaints)
}

# $1 is saved as $2; the rest are words of the complaint, none: it is read as before.
saved_as() {
    local file=$1 form=$2
    shift 2
    cp "$file" clean
    case $form in
        bom) { printf '\xef\xbb\xbf'; sed 's/$/\r/' clean; } >"$file" ;;
        utf-16) iconv -t UTF-16 clean >"$file" ;;
        utf-16le) iconv -t UTF-16LE clean >"$file" ;;
    esac
    run_it --try
    cp clean "$file"
    [ $# -gt 0 ] || { [ "$status" -eq 0 ] && [[ $output == *DE* ]]; } ||
        { echo "$file as $form: $status $complaints"; return 1; }
    for words in "$@"; do
        [ "$status" -ne 0 ] && [[ $complaints == *"$words"* ]] || { echo "$file as $form: $complaints"; return 1; }
    done
}

@test "settings, SQL and samples may have a byte order mark, and UTF-16 is named" {
    for file in job.conf p.sql; do
        saved_as "$file" bom
        saved_as "$file" utf-16 "$file:1: this is saved as UTF-16"
        saved_as "$file" utf-16le "$file:1: this is saved as UTF-16"
    done
    saved_as sample bom
    saved_as sample utf-16 "line 1: this is saved as UTF-16"
}

@test "a space in SQL that is none is named" {
    printf "INSERT INTO output (value)\nSELECT value FROM batch WHERE value ->> 'land' =\u00a0'DE';" >p.sql
    run_it --try
    [ "$status" -eq 78 ]
    [[ $complaints == *"p.sql:2: "*"a non-breaking space"* ]]
    printf 'INSERT\u00a0INTO output (value) SELECT value FROM batch;' >p.sql
    run_it --try
    [[ $complaints == *"p.sql:1: a non-breaking space"* ]]
    # SQLite accepts it as a part of a name.
    printf 'CREATE TABLE x (id\u00a0INTEGER);\nINSERT INTO x SELECT 1 FROM batch;' >p.sql
    run_it --try
    [[ $status -eq 78 && $complaints == *"p.sql:1: this statement has a non-breaking space"* ]]
    # Within quotes it belongs to the text.
    printf "INSERT INTO output (value) SELECT '\u00a0' || value FROM batch;" >p.sql
    run_it --try
    [[ $status -eq 0 && $complaints != *"breaking space"* ]]
}

@test "a slip in a schema's file is refused before it gives other values" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    printf '%s\n' '{"payload":"\u0004\u0004\u0001"}' >sample
    record='{"type":"record","name":"Sale","fields":[{"name":"price","type":%s}]}'
    for type in '"bytes","logicalType":"decimal","precision":9' '["bytes"],"logicalType":"decimal","precision":9' \
        '{"type":"bytes","logicalType":"decimal","scale":2}' '{"type":"bytes","logicalType":"decimal","precision":"9"}'; do
        printf "$record" "$type" >s.avsc
        run_it --try -X value.format=avro:s.avsc
        [[ $status -eq 78 && $complaints == *"the decimal price would be read as bytes"* ]]
    done
    printf "$record" '{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"logicalType":"decimal"' >s.avsc
    run_it --try -X value.format=avro:s.avsc
    [[ $output == *10.25* ]]

    money='message Money { int64 units = 1; }' order='message Order { string shop = 1; Money tip = 2; }'
    printf '%s\n' '{"payload":"\n\u0004Oslo"}' >sample
    echo "$money $order" >s.proto
    run_it --try -X value.format=protobuf:s.proto
    [[ $status -eq 78 && $complaints == *"value.format = protobuf:s.proto#Order" ]]
    run_it --try -X "value.format=protobuf:s.proto#Order"
    [[ $output == *Oslo* ]]
    echo "$order $money" >s.proto
    run_it --try -X value.format=protobuf:s.proto
    [[ $output == *Oslo* ]]
}

@test "a byte order mark is skipped, and a field that isn't UTF-8 is a bad record" {
    echo 'CREATE TABLE t (id INTEGER PRIMARY KEY, city TEXT)' >p.sql
    table=(-X output.table=t -X output.table.key=key -X output.table.exclude=note)
    printf '%s\n' '{"key":"{\"id\":1}","payload":"{\"city\":\"Ghent\"}"}' \
        '{"key":"\ufeff{\"id\":1}","payload":"\ufeff{\"city\":\"Tartu\",\"note\":\"\\ud83d\"}"}' >sample
    run_it --try "${table[@]}"
    [[ $status -eq 0 && ${#lines[@]} -eq 1 && $output == *'{"id":1,"city":"Tartu"}'* ]]
    printf '{"key":"1","payload":{"city":"M\xfcnster"}}\n' >sample
    run_it --try "${table[@]}"
    [[ $status -eq 77 && $complaints == *"city: isn't UTF-8"* ]]
}

@test "field() follows a path, unless a field has that name" {
    printf '%s\n' '{"payload":{"a":{"b":19.990},"c":[{"d":"x"}],"$.e":1,"e":2}}' '{"payload":"\ufeff{\"e\":3}"}' >sample
    echo "INSERT INTO output (value) SELECT printf('%s %s %s %s.', field(value, '\$.a.b'),
          field(value, '\$.c[0].d'), field(value, '\$.e'), field(value, 'a.b')) FROM batch" >p.sql
    run_it --try
    [[ ${lines[0]} == *'"19.990 x 1 ."'* && ${lines[1]} == *'"  3 ."'* ]]
    echo "INSERT INTO output (value) SELECT field(value, '\$.c[x]') FROM batch" >p.sql
    run_it --try
    [[ $status -eq 77 && $complaints == *"has a mistake near '[x]'"* ]]
}

@test "SQL in Windows-1252 is named with its line, unless only comments are" {
    printf -- "-- f\xfcr DE\nINSERT INTO output (value) SELECT value FROM batch;" >p.sql
    run_it --try
    [ "$status" -eq 0 ]
    printf -- "-- f\xfcr DE\nINSERT INTO output (value)\nSELECT 'f\xfcr' FROM batch;" >p.sql
    run_it --try
    [ "$status" -eq 78 ]
    [[ $complaints == *"p.sql:3: "*"Windows-1252"* ]]
}

@test "the log is valid JSON, and turns no terminal red, whatever a file has in it" {
    long=$(printf 'ü%.0s' {1..600})
    echo 'INSERT INTO output (value) SELECT 1, 2 FROM batch;' >$'\xfc.sql'
    printf "INSERT INTO output (value) SELECT '\x1b[31m', 2 FROM batch;" >red.sql
    printf "INSERT INTO output (value) SELECT a%s, 2 FROM batch;" "$long" >p.sql
    for sql in $'\xfc.sql' red.sql p.sql "a$long.sql" "$long.sql"; do
        run_it --try -X pipeline.sql="$sql" -X log.format=json
        [ "$status" -eq 78 ]
        python3 -c '
import json, sys
assert all([json.loads(line.decode())["message"].isprintable() for line in sys.stdin.buffer])' <complaints
        run_it --try -X pipeline.sql="$sql"
        python3 -c '
import sys
assert all([line.decode().strip().isprintable() for line in sys.stdin.buffer])' <complaints
    done
}

@test "what an event has in it spoils neither the status nor its JSON" {
    make_ledger orders.db
    sqlite3 orders.db "INSERT INTO oncesink_event (wall_ms, kind, text) VALUES (1, 'bad-record',
        'half a letter ' || CAST(x'c3' AS TEXT) || char(10) || 'red ' || char(27, 127) || '[31m')"
    oncesink-recover status --json orders.db | iconv -f UTF-8 | python3 -c '
import json, sys
assert json.load(sys.stdin)["events"][0]["text"].startswith("half a letter \ufffd\nred ")'
    run oncesink-recover status orders.db
    [[ $output == *$'half a letter \ufffd red \\x1b\ufffd[31m' ]]
}
