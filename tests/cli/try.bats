#!/usr/bin/env bats
# A SQL pipeline without Kafka: oncesinkd --try and --check, and the recipes of oncesink-sql(7).

load examples
load ledger

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR"
    printf '%s = %s\n' job.name orders bootstrap.servers localhost:9092 input.topics orders \
        pipeline.sql p.sql >job.conf
}

# Runs oncesinkd with $@ over the lines of the file `sample`; answers in $output, complaints in
# $complaints.
run_it() {
    run bash -c '"$@" <sample 2>complaints' -- oncesinkd "$@" job.conf
    complaints=$(<complaints)
}

@test "a hash refuses the reference to a file as its secret" {
    echo '{"payload":"a"}' >sample
    echo "INSERT INTO output (value) SELECT sha256('\${file:pepper}' || value) FROM batch" >p.sql
    run_it --try
    [ "$status" -eq 78 ]
    [[ $complaints == *"p.sql:1: SQL doesn't fill in"* ]]
    sed -i "s/{file/' || '{file/" p.sql
    run_it --try
    [ "$status" -eq 0 ]
}

@test "each recipe gives the answer beside it" {
    recipes=0
    for recipe in "$root"/src/man/examples/*.sql; do
        cp "${recipe%.sql}.jsonl" sample
        cp "$root/src/man/examples/try.conf" job.conf
        if [ -e "${recipe%.sql}.csv" ]; then
            oncesinkd --init -X "pipeline.sql=$recipe" job.conf
            sqlite3 examples.db ".import --csv --skip 1 ${recipe%.sql}.csv $(basename "${recipe%.sql}")"
        fi
        run_it --try -X "pipeline.sql=$recipe"
        diff <(echo "$output") "${recipe%.sql}.out" || { echo "$recipe: $complaints"; return 1; }
        [ "$status" -eq 0 ]
        [[ $complaints == "records read: "* ]]
        [ "$(wc -l <complaints)" -eq 1 ]
        recipes=$((recipes + 1))
    done
    [ "$recipes" -ge 15 ]
}

@test "oncesink-sql(7) shows or lists the recipes as they are installed" {
    page=$root/src/man/oncesink-sql.7.md
    manual=$(blocks sql "$page")
    cmake --install "$root/build/${ONCESINK_PRESET:-debug}" --prefix "$PWD/there" >/dev/null
    diff -r "$root/src/man/examples" there/share/doc/oncesink/examples
    for recipe in there/share/doc/oncesink/examples/*.sql; do
        grep -qF "| \`${recipe##*/}\` |" "$page" || [[ $manual == *"$(<"$recipe")"* ]] ||
            { echo "$recipe differs"; return 1; }
    done
}

@test "a pipeline is tried on the ledger's tables, and changes nothing" {
    make_ledger orders.db
    sqlite3 orders.db "CREATE TABLE seen (key TEXT PRIMARY KEY, n INT); INSERT INTO seen VALUES ('a', 5), ('b', 1)"
    before=$(sqlite3 orders.db .dump)
    echo 'CREATE TABLE seen (key TEXT PRIMARY KEY, n INT, last INT);
          INSERT INTO seen SELECT key, 1, offset FROM batch
          WHERE true ON CONFLICT DO UPDATE SET n = n + 1, last = excluded.last' >p.sql
    echo '{"key":"a","offset":7,"payload":""}' >sample
    run_it --try
    [ "$output" = '{"table":"seen","was":{"key":"a","n":5,"last":null},"is":{"key":"a","n":6,"last":7}}' ]
    run_it --check
    [ "$status" -eq 0 ]
    [[ $output == *$'\n# p.sql: the table seen got the column last INT; older rows have only its default\n'* ]]
    [ "$(sqlite3 orders.db .dump)" = "$before" ]
    run_it --try -X ledger.path=none.db
    [ "$output" = '{"table":"seen","is":{"key":"a","n":1,"last":7}}' ]
    [ ! -e none.db ]
}

@test "a default topic is judged when a row goes there" {
    long=$(printf 'a%.0s' {1..249})
    echo '{"payload":""}' >sample
    echo "INSERT INTO output (topic, value) SELECT 'other', value FROM batch" >p.sql
    run_it --try -X "input.topics=orders,orders_out,orders_error,$long"
    [ "$status" -eq 0 ]
    [ "${#lines[@]}" -eq 1 ]
    echo 'INSERT INTO set_aside SELECT topic, partition, offset, 1 FROM batch' >p.sql
    run_it --try -X input.topics=orders,orders_error
    [[ $complaints == *"set_aside: 'orders_error' is in input.topics too"* ]]
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    run_it --try -X "input.topics=$long"
    [[ $complaints == *"output: '${long}_out' can't be a topic's name"* ]]
}

@test "--init makes the ledger and its tables, and leaves them alone when they are there" {
    echo 'CREATE TABLE IF NOT EXISTS product (sku TEXT PRIMARY KEY); DELETE FROM product' >p.sql
    oncesinkd --init job.conf
    sqlite3 orders.db "INSERT INTO product VALUES ('tea')"
    oncesinkd --init job.conf
    [ "$(sqlite3 orders.db 'SELECT sku FROM product')" = tea ]
    rm orders.db
    sqlite3 orders.db 'CREATE TABLE product (sku)'
    run oncesinkd --init job.conf
    [ "$status" -eq 65 ]
    [[ $output == *"create the ledger with "*"oncesinkd --init $PWD/job.conf, then fill the table again"* ]]
}

@test "--check names a mistake in the SQL with file, line and statement, and makes no ledger" {
    : >sample
    printf 'INSERT INTO output (value)\nSELECT what FROM batch;\n' >p.sql
    for check in --check --check=brokers; do
        run_it "$check"
        [ "$status" -eq 78 ]
        [ -z "$output" ]
        [[ $complaints == *"p.sql:2: no such column: what"*"(INSERT INTO output (value) SELECT what FROM batch)" ]]
    done
    make_ledger orders.db
    sqlite3 orders.db 'CREATE TABLE t (a INT)'
    echo 'CREATE TABLE t (a TEXT); DELETE FROM t' >p.sql
    run_it --check
    [ "$status" -eq 78 ]
    [[ $complaints == *"it has (a INT), the text has (a TEXT)"* ]]
    run_it --check -X ledger.path=none.db
    [ "$status" -eq 0 ]
    [ ! -e none.db ]
    echo 'CREATE TABLE t (a INT);' >p.sql
    run_it --check
    [ "$status" -eq 78 ]
    [[ $complaints == *"no statement other than CREATE"* ]]
    run_it --check -X pipeline.sql=nowhere.sql
    [ "$status" -eq 78 ]
    [[ $complaints == *"nowhere.sql can't be read"*"give its whole path"* ]]
}

@test "SQL that the user may not read is named with the place for it" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    chmod 0 p.sql
    local plain=()  # root may read everything
    [ "$(id -u)" -ne 0 ] || plain=(setpriv --bounding-set=-dac_override,-dac_read_search)
    run "${plain[@]}" oncesinkd --check job.conf
    [ "$status" -eq 78 ]
    [[ $output == *"p.sql can't be read: Permission denied; a service reads as the user oncesink,"*"/etc/oncesink"* ]]
}

@test "output.table names a record that doesn't fit, and takes only CREATE statements" {
    echo 'CREATE TABLE shops (id INTEGER PRIMARY KEY, city TEXT NOT NULL) STRICT;' >p.sql
    printf '{"key":"%s","payload":%s}\n' 1 '"{\"city\":\"Rome\"}"' 2 null 3 '"{}"' \
        1 '"{\"city\":\"Oslo\"}"' >sample
    run_it --check -X output.table=shops
    [ "$status" -eq 0 ]
    run_it --try -X output.table=shops
    [ "$status" -eq 77 ]
    [[ $complaints == *"line 3 of the sample doesn't fit the table (city: missing; the record has no fields): change the table, or set on.bad.record=keep (or set-aside, with a dead-letter topic)" ]]
    run_it --try -X output.table=shops -X on.bad.record=set-aside
    [[ ${lines[0]} == *'"topic":"orders_error"'*'city: missing'* ]]
    [ "${lines[1]}" = '{"table":"shops","is":{"id":1,"city":"Oslo"}}' ]
    echo 'DELETE FROM shops' >>p.sql
    run_it --check -X output.table=shops
    [ "$status" -eq 78 ]
    [[ $complaints == *"p.sql:2: with output.table the file has CREATE statements only"* ]]
}

@test "a table of the SQL that isn't output.table's stops the job" {
    echo 'CREATE TABLE shop (id INTEGER PRIMARY KEY, credit DECIMAL(10,2)) STRICT;' >p.sql
    echo '{"key":"1","payload":{}}' >sample
    run_it --try -X output.table=shop
    [[ $complaints == *"a STRICT table has INTEGER, REAL, TEXT, BLOB and ANY"* ]]
    sed -i 's/DECIMAL(10,2)/REAL/' p.sql
    run_it --try -X output.table=shops
    [ "$(grep -c 'the table shops .* p.sql defines another one. If that one is meant, set output.table = shop\.' <<<"$complaints")" -eq 1 ]
    run_it --try -X output.table=shop
    [ "$status" -eq 0 ]
    [[ $complaints != *warning* ]]
}

@test "a record that doesn't fit its table is shown as far as the reason needs it" {
    echo 'CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT NOT NULL)' >p.sql
    says() {
        echo "$1" >sample
        run_it --try -X output.table=t
        [[ $complaints == *"doesn't fit the table ($2): change the table"* ]] || { echo "$complaints"; return 1; }
    }
    says '{"key":"{\"user\":1}","payload":{"name":"Ann"}}' 'key: no integer'
    says '{"payload":{"op":"t","ts_ms":5}}' 'key: missing; the record has op, ts_ms'
    says '{"key":"1","payload":{"Name":"Ann"}}' 'name: missing; the record has Name'
}

@test "a field without a column is refused with its line, and a column without a field is not" {
    says() {
        printf '%s\n' "CREATE TABLE t (id INTEGER PRIMARY KEY, $1) STRICT;" >p.sql
        printf '{"key":"%s","payload":%s}\n\n' 1 "$2" 2 "$2" >sample
        run_it --try -X output.table=t
        [ "$status" -eq "$3" ]
        [[ $complaints != *warning* ]]
    }
    says 'fullname TEXT, city TEXT' '{"fullName":"Ann","city":"Rome"}' 77
    [[ $complaints == *"set: output.table.rename = t.fullName:fullname" ]]
    says 'name TEXT, city TEXT' '{"data":{"name":"Ann"}}' 77
    [[ $complaints == *"set: output.table.exclude = t.$.data" ]]
    says 'name TEXT, city TEXT' '{"data":null}' 0
    says 'name TEXT, city TEXT' '{"before":null,"after":{"name":"Ann"},"op":"c"}' 0
    says 'name TEXT, city TEXT' '{"name":"Ann"}' 0
    says 'name TEXT' '{"before":null,"after":{"name":"Ann"},"op":"c"}' 0
    says 'n INT' '{"n":null}' 0
}

@test "a record that the SQL fails on is named, or set aside" {
    echo "INSERT INTO output (value) SELECT value ->> 'a' FROM batch" >p.sql
    printf '{"payload":"%s"}\n' 1 no 2 no >sample
    run_it --try
    [ "$status" -eq 77 ]
    [ -z "$output" ]
    [[ $complaints == *"malformed JSON"*"line 2 of the sample: fix the SQL, or set on.bad.record=set-aside" ]]
    printf '{"partition":%s,"payload":"%s"}\n' 1 no 0 1 1 2 0 3 >sample
    run_it --try
    [[ $complaints == *"malformed JSON"*"line 1 of the sample"* ]]
    printf '{"payload":"%s"}\n' 1 no 2 no >sample
    run_it --try -X on.bad.record=set-aside
    [ "$status" -eq 0 ]
    [ "$(grep -c '^{"topic":"orders_out"' <<<"$output")" -eq 2 ]
    [ "$(grep -c '^{"topic":"orders_error".*p.sql:1: malformed JSON' <<<"$output")" -eq 2 ]
    # Each with its own reason, whichever SQLite comes upon first.
    echo "CREATE TABLE t (a INT NOT NULL); INSERT INTO t SELECT sum(value ->> 'a') FROM batch GROUP BY value ->> 'b'" >p.sql
    printf '{"payload":"%s"}\n' '{}' no >sample
    run_it --try
    [[ $complaints == *"NOT NULL constraint failed: t.a"*"line 1 of the sample"* ]]
}

@test "JSON behind the bytes of a schema registry is named" {
    echo "INSERT INTO output (value) SELECT value ->> 'id' FROM batch" >p.sql
    echo '{"payload":"\u0000\u0000\u0000\u0000\u0007{\"id\":7}"}' >sample
    run_it --try
    [ "$status" -eq 77 ]
    [[ $complaints == *"malformed JSON; the value begins with a schema registry's id: value.format = registry reads it"* ]]
    echo "CREATE TABLE town (id INTEGER)" >p.sql
    run_it --try -X output.table=town
    [ "$status" -eq 77 ]
    [[ $complaints == *"(value: begins with a schema registry's id: value.format = registry reads it)"* ]]
    run_it --try -X output.table=missing -X output.create.tables=true
    [ "$status" -eq 77 ]
    [[ $complaints == *"(value: begins with a schema registry's id: value.format = registry reads it)"* ]]
    echo "CREATE TABLE keyed (id INTEGER PRIMARY KEY)" >p.sql
    run_it --try -X output.table=keyed
    [[ $status -eq 77 && $complaints == *"value.format = registry reads it"* ]]
}

@test "partitions are put in order, and a full batch is followed by another" {
    echo 'INSERT INTO output (key, value) SELECT count(*), group_concat(topic || partition || offset) FROM batch' >p.sql
    cat >sample <<'SAMPLE'
{"topic":"b","partition":1,"offset":4,"payload":""}
{"topic":"b","partition":0,"offset":9,"payload":""}
{"topic":"a","partition":7,"payload":""}
{"topic":"b","partition":1,"payload":""}
SAMPLE
    run_it --try -X input.topics=b,a -X output.topic=out
    [[ $output == *'"key":"4","payload":"a70,b09,b14,b15"}' ]]
    run_it --try -X input.topics=b,a -X output.topic=out -X batch.max.bytes=1
    [ "$(sed 's/.*payload":"//; s/"}//' <<<"$output" | xargs)" = 'b14 b09 a70 b15' ]
}

@test "headers are read, handed on, and made" {
    echo "INSERT INTO output (key, value, headers)
          SELECT header(headers, 'a'), header(headers, 'b'), headers FROM batch" >p.sql
    echo '{"ts":5,"headers":["a","1","a","2","b",null],"payload":""}' >sample
    run_it --try
    [ "$output" = '{"topic":"orders_out","ts":5,"headers":["a","1","a","2","b",null],"key":"2","payload":null}' ]
    echo "INSERT INTO output (headers) SELECT json_object('a', 1, 'b', NULL) FROM batch" >p.sql
    run_it --try
    [ "$output" = '{"topic":"orders_out","ts":5,"headers":["a","1","b",null],"key":null,"payload":null}' ]
}

@test "a record may say that it has no time; one that says nothing has that of the one before" {
    echo "INSERT INTO output (value, timestamp) SELECT timestamp, timestamp FROM batch" >p.sql
    printf '{%s"payload":""}\n' '"ts":5,' '"ts":-1,' '' '"ts":null,' >sample
    run_it --try
    [ "$(sed 's/.*payload":"//; s/"}//' <<<"$output" | xargs)" = '5 -1 5 5' ]
}

@test "a sum on stderr tells how much has passed" {
    echo "INSERT INTO output (value) SELECT value FROM batch WHERE value ->> 'amout' > 1" >p.sql
    printf '{"payload":{"amount":%s}}\n' 1 2 >sample
    run_it --try
    [ "$status" -eq 0 ]
    [ -z "$output" ]
    [[ $complaints == "records read: 2, sent: 0, set aside: 0; rows written in tables: 0"$'\n'"If that should be more"* ]]
}

@test "unknown fields are named, and values of Kafka Connect stay whole" {
    echo 'INSERT INTO output (value, timestamp) SELECT value, timestamp FROM batch' >p.sql
    printf '%s\n' '{"timestamp":5,"value":1,"payload":""}' '{"time":5,"payload":""}' \
        '{"schema":{"type": "string"},"payload":"a"} ' >sample
    run_it --try
    [ "$(grep -c 'unknown fields are ignored: ' complaints)" -eq 1 ]
    [[ $complaints == *"line 1: these unknown fields are ignored: timestamp, value."* ]]
    [ "${lines[2]}" = '{"topic":"orders_out","ts":0,"key":null,"payload":"{\"schema\":{\"type\": \"string\"},\"payload\":\"a\"}"}' ]
}

@test "large records, many headers and large tables are no trouble" {
    make_ledger orders.db
    sqlite3 orders.db "CREATE TABLE seen (text TEXT); INSERT INTO seen VALUES (printf('%.30000000c', 'x'))"
    echo 'INSERT INTO output (value, headers) SELECT value, headers FROM batch' >p.sql
    python3 -c 'import json; print(json.dumps({"payload": json.dumps({"a": "x" * 3_000_000}), "headers": ["a", "b"] * 10_000}))' >sample
    run bash -c 'timeout 30 oncesinkd --try job.conf <sample 2>complaints | wc -c'
    cat complaints
    [ "$output" -gt 3080000 ]
}

@test "what is no sample is refused with its line" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    refused() {
        printf '{"payload":"","offset":5}\n\n%s\n' "$1" >sample
        run_it --try
        [ "$status" -eq 1 ]
        [[ $complaints == *"standard input, line 3: $2"* ]] || { echo "to $1: $complaints"; return 1; }
    }
    refused 'payload' "isn't an object of JSON: kcat -C -J writes"
    refused '{' "isn't an object of JSON: each record must be in one line; jq -c . makes"
    refused '[{"payload":""}]' "isn't an object of JSON: each record needs a line of its own; jq -c '.[]' makes"
    refused '{"value":""}' 'the JSON object has no `payload`'
    refused '{"topic":"x","payload":""}' "its \`topic\` isn't in input.topics"
    refused '{"partition":5000000000,"payload":""}' "its \`partition\` is too large"
    refused '{"offset":5,"payload":""}' 'offsets must ascend in each partition'
    : >sample
    run_it --try
    [ "$status" -eq 1 ]
    [[ $complaints == *'standard input has no records'* ]]
    grep -v pipeline.sql job.conf >copy.conf
    mv copy.conf job.conf
    run_it --try
    [ "$status" -eq 78 ]
    [[ $complaints == *"pipeline.sql isn't set"* ]]
}

@test "an answer that can't be written is an error" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    run bash -c 'echo "{\"payload\":\"\"}" | oncesinkd --try job.conf >/dev/full 2>complaints'
    [ "$status" -eq 1 ]
    grep -q 'cannot write the answer: No space' complaints
}

@test "records of Avro and Protobuf are read by a schema's file" {
    echo "INSERT INTO output (key, value) SELECT key, value FROM batch WHERE value ->> 'cents' > 0" >p.sql
    echo '{"type":"record","name":"Order","fields":[{"name":"shop","type":"string"},{"name":"cents","type":"int"}]}' >o.avsc
    printf '%s\n' '{"key":"1","payload":"\u0008Oslod"}' '{"key":"2","payload":"\u0008Oslo"}' \
        '{"key":"3","payload":"\u0000\u0000\u0000\u0000\u0007\u0008Oslod"}' '{"key":"4","payload":{"cents":7}}' >sample
    run_it --try -X value.format=avro:o.avsc -X on.bad.record=set-aside
    [ "$status" -eq 0 ]
    [[ $output == *'"key":"1","payload":"{\"shop\":\"Oslo\",\"cents\":50}"'* ]]
    [[ $output == *'"key":"4","payload":"{\"cents\":7}"'* ]]
    [ "$(grep -c '"topic":"orders_error".*"oncesink.error","value: ' <<<"$output")" -eq 2 ]
    [[ $complaints == *"line 3 of the sample"*"set value.format = registry"* ]]
    echo 'syntax = "proto3"; message Shop { string name = 1; } message Order { string shop = 1; int64 cents = 2; }' >o.proto
    echo '{"payload":"\n\u0004Oslo\u00102"}' >sample
    run_it --try -X "value.format=protobuf:o.proto#Order"
    [[ $output == *'"payload":"{\"shop\":\"Oslo\",\"cents\":50}"'* ]]
    run_it --try -X "value.format=protobuf:o.proto#Nobody"
    [ "$status" -eq 78 ]
    [[ $complaints == *"o.proto: has no message Nobody"* ]]
}

@test "a record that doesn't fit its schema's file has the true cause beside the guess" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    echo '["null","int"]' >o.avsc
    printf '{"payload":"%b"}\n' 'Obj\\u0001' '\xc3\\u0001abcdefgh' '\\u0000abcde' >sample
    run_it --try -X value.format=avro:o.avsc -X on.bad.record=set-aside
    [[ ${lines[0]} == *"types of a union; it begins like an Avro container file"* ]]
    [[ ${lines[1]} == *"types of a union; it begins like Avro's single-object encoding"* ]]
    [[ ${lines[2]} == *"5 bytes follow the last value. The data seems to begin with a schema registry's id"* ]]
}

@test "a .proto file's imports are read from beside it" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    mkdir shop
    echo 'syntax = "proto3"; import "money.proto"; import "shop/unit.proto"; message A { Money a = 1; }' >shop/a.proto
    echo 'syntax = "proto3"; import "shop/unit.proto"; message Money { Unit unit = 1; }' >shop/money.proto
    echo 'syntax = "proto3"; enum Unit { CENT = 0; }' >shop/unit.proto
    echo '{"payload":"\n\u0000"}' >sample
    run_it --try -X value.format=protobuf:shop/a.proto
    [[ $output == *'{\"a\":{\"unit\":\"CENT\"}}'* ]]
    rm shop/unit.proto
    run_it --try -X value.format=protobuf:shop/a.proto
    [ "$status" -eq 78 ]
    [[ $complaints == *shop/unit.proto* ]]
}

@test "what is no schema's file is refused with the cause" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    echo '{"payload":""}' >sample
    mkdir folder
    printf '\xff\xfe"\0i\0n\0t\0"\0' >wide
    truncate -s 65M large
    for case in 'folder is a folder' 'wide: this is saved as UTF-16' 'large: a schema may have at most 64 MiB'; do
        for format in avro protobuf; do
            run_it --try -X "value.format=$format:${case%%[ :]*}"
            [ "$status" -eq 78 ]
            [[ $complaints == *"$case"* ]]
        done
    done
}

@test "a sample's escapes are read, and a line that is too deep is called so" {
    echo 'INSERT INTO output (value) SELECT hex(value) FROM batch' >p.sql
    printf '%s\n' '{"payload":"\u0000\u00e9\u20ac\ud83d\ude00\/\t\\:,}", "payload":1}' >sample
    run_it --try
    [[ $output == *'"00C3A9E282ACF09F98802F095C3A2C7D"'* ]]
    printf '{"payload":%s%s}\n' "$(printf '[%.0s' {1..2001})" "$(printf ']%.0s' {1..2001})" >sample
    run_it --try
    [[ $complaints == *"line 1: is too deep: more than 1000"* ]]
}

@test "a line is a value of Kafka Connect only if its schema is an object or null" {
    echo 'INSERT INTO output (value) SELECT value FROM batch' >p.sql
    printf '%s\n' '{"schema":"v1","payload":"x"}' '{"schema":null,"payload":1}' >sample
    run_it --try
    [[ ${lines[0]} == *'"payload":"x"}' ]]
    [[ ${lines[1]} == *'"payload":"{\"schema\":null,\"payload\":1}"}' ]]
}

@test "a table may have as many columns as SQLite takes, and all in its key" {
    columns=$(seq -s , -f 'c%g' 1 2000)
    key=$(seq -s , -f 'c%g' 1 1999)
    make_ledger orders.db
    sqlite3 orders.db "CREATE TABLE t ($columns, PRIMARY KEY ($key)); INSERT INTO t VALUES ($(seq -s , 1 2000))"
    echo 'UPDATE t SET c2000 = (SELECT value FROM batch)' >p.sql
    echo '{"payload":"new"}' >sample
    run_it --try
    same=$(seq 1 1999 | sed 's/.*/"c&":&/' | paste -sd ,)
    [ "$output" = '{"table":"t","was":{'"$same"',"c2000":2000},"is":{'"$same"',"c2000":"new"}}' ]
}

@test "rows whose keys have the same digits are told apart" {
    echo 'CREATE TABLE t (a, b, c, PRIMARY KEY (a, b, c)); INSERT INTO t VALUES (0, 1, 23), (0, 12, 3)' >p.sql
    echo '{"payload":""}' >sample
    run_it --try
    [ "${#lines[@]}" -eq 2 ]
}

@test "a path that finds nothing is told of once, if a field has that name" {
    printf '{"payload":%s}\n' '{"geo":{"lat":1}}' '{"n":1}' >sample
    for _ in 1 2; do
        echo '{"payload":{"geo.lat":5,"at":{"x.y":5},"a[0]":5,"7":5}}' >>sample
    done
    while read -r path better; do
        echo "INSERT INTO output (value) SELECT value ->> '$path' FROM batch" >p.sql
        run_it --try
        [ "$(grep -c 'finds nothing' complaints)" -eq 1 ]
        [[ $complaints == *"the path '$path' finds nothing"*"write '$better'"* ]]
        echo "INSERT INTO output (value) SELECT value ->> '$better' FROM batch" >p.sql
        run_it --try
        [[ ${lines[3]} == *'"payload":"5"}' && $complaints != *"finds nothing"* ]]
    done <<'PATHS'
$.geo.lat $."geo.lat"
$.at.x.y $.at."x.y"
$.a[0] $."a[0]"
PATHS
    # Newer versions of SQLite take a name alone for the field.
    for name in geo.lat 7; do
        echo "INSERT INTO output (value) SELECT value ->> '$name' FROM batch" >p.sql
        run_it --try
        [[ ${lines[3]} == *'"payload":"5"}' || $complaints == *"write '\$.\"$name\"'"* ]]
    done
    echo "INSERT INTO output (key, value) SELECT value ->> 'geo.lon', value ->> '\$.at.z' FROM batch" >p.sql
    run_it --try
    [[ $status -eq 0 && $complaints != *warning* ]]
}

@test "a text with U+0000 is whole, of JSON, Avro and Protobuf, and the SQL can take it out" {
    cat >p.sql <<'SQL'
INSERT INTO output (key, value)
SELECT value ->> 'body', replace(replace(value, '\\', '\u005c'), '\u0000', '') ->> 'body' FROM batch
SQL
    echo '{"type":"record","name":"Note","fields":[{"name":"body","type":"string"}]}' >n.avsc
    echo 'syntax = "proto3"; message Note { string body = 1; }' >n.proto
    while read -r format payload; do
        printf '{"payload":%s}\n' "$payload" >sample
        run_it --try -X "value.format=$format"
        [[ $output == *'"key":"a\u0000b\\u0000","payload":"ab\\u0000"}' ]] || { echo "$format: $output $complaints"; return 1; }
    done <<'FORMATS'
plain {"body":"a\u0000b\\u0000"}
avro:n.avsc "\u0012a\u0000b\\u0000"
protobuf:n.proto "\n\ta\u0000b\\u0000"
FORMATS
}

@test "json_each cuts no text at U+0000 in silence" {
    echo 'INSERT INTO output (key, value) SELECT j.value, b.value ->> j.fullkey FROM batch b, json_each(b.value) j' >p.sql
    printf '%s\n' '{"payload":["a"]}' >sample
    run_it --try
    [[ $status -eq 0 && $complaints != *warning* ]]
    printf '%s\n' '{"payload":["a\u0000b"]}' '' '{"payload":["a\u0000b"]}' >sample
    run_it --try
    [[ ${lines[0]} == *'"payload":"a\u0000b"}' ]]
    echo 'INSERT INTO output (value) SELECT j.value FROM batch b, json_each(b.value) j' >p.sql
    run_it --try
    [[ $output == *'"payload":"a\u0000b"'* ]] || [[ $status -eq 77 && $complaints == *"json_tree end a string there"* ]]
    printf '%s\n' '{"payload":["a\\u0000b"]}' >sample
    run_it --try
    [ "$status" -eq 0 ]
}

@test "a number beyond 64 bits is a text with all its digits" {
    echo "INSERT INTO output (key, value) SELECT value ->> 'a', CAST(value ->> 'a' AS REAL) < 0 FROM batch" >p.sql
    echo '{"payload":{"a":-18446744073709551615}}' >sample
    run_it --try
    [[ $output == *'"key":"-18446744073709551615","payload":"1"}' ]]
}

@test "SQL in Windows-1252 is refused with an old ledger, too, whose table keeps such a default" {
    create=$(printf "CREATE TABLE t (n, word DEFAULT 'Gr\xf6\xdfe');")
    insert="INSERT INTO t (n) SELECT 1 FROM batch; INSERT INTO output (value) SELECT hex(word) FROM t"
    echo '{"payload":""}' >sample
    make_ledger orders.db 12
    sqlite3 orders.db "$create"
    echo "$create $insert" >p.sql
    run_it --init
    [[ $status -eq 78 && $complaints == *"p.sql:1: a string that isn't UTF-8"* ]]
    echo "$insert" >p.sql
    run_it --try
    [[ $output == *'"payload":"4772F6DF65"}'* ]]
}

@test "a table named batch_changes goes on, and output.table makes no new one" {
    echo 'CREATE TABLE IF NOT EXISTS batch_changes (n); INSERT INTO batch_changes SELECT count(*) FROM batch' >p.sql
    echo '{"payload":"{\"n\":7}"}' >sample
    run_it --try
    [ "$output" = '{"table":"batch_changes","is":{"n":1}}' ]
    : >p.sql
    run_it --try -X output.table=batch_changes
    [[ $status -eq 78 && $complaints == *"'batch_changes' is taken"* ]]
    make_ledger orders.db 12
    sqlite3 orders.db 'CREATE TABLE batch_changes (n)'
    run_it --try -X output.table=batch_changes
    [ "$output" = '{"table":"batch_changes","is":{"n":7}}' ]
}

@test "serial is refused as a column's type, and not as its default or a constraint's name" {
    echo '{"payload":""}' >sample
    echo 'CREATE TABLE t (n, kind TEXT CONSTRAINT identity NOT NULL DEFAULT serial); INSERT INTO t (n) VALUES (1)' >p.sql
    run_it --try
    [ "$output" = '{"table":"t","is":{"n":1,"kind":"serial"}}' ]
    echo 'CREATE TABLE t (n, kind serial DEFAULT 1); INSERT INTO t (n) VALUES (1)' >p.sql
    run_it --try
    [[ $status -eq 78 && $complaints == *"SQLite has no serial"* ]]
}

@test "placeholders name a table of the ledger, and a dot is a part of its name" {
    : >p.sql
    echo '{"topic":"shop.sales.orders","payload":"x"}' >sample
    for names in '{topic} shop.sales.orders' '{table} orders' '{schema}.{table} sales.orders' 'x_{schema} x_sales'; do
        run_it --try -X input.topics=shop.sales.orders -X "output.table=${names% *}"
        [[ $output == "{\"table\":\"${names#* }\","* ]]
    done
}

@test "two topics get one table by its name, and never by a placeholder" {
    : >p.sql
    printf '{"topic":"%s","payload":{"n":1}}\n' Users users >sample
    run_it --try -X input.topics=Users,users -X output.table=users
    [[ $status -eq 0 && ${#lines[@]} -eq 2 && $complaints != *warning* ]]
    run_it --try -X input.topics=Users,users -X 'output.table={topic}'
    [[ $status -eq 78 && $complaints == *"gives the topics 'Users' and 'users' the same table"*"with another output.table"* ]]
    make_ledger orders.db 19
    sqlite3 orders.db 'CREATE TABLE users (n)'
    run_it --try -X input.topics=Users,users -X 'output.table={topic}'
    [[ $status -eq 78 && $complaints == *"the same table"* ]]
}

@test "json() writes the letter for its escape" {
    echo 'INSERT INTO output (value) SELECT json(value) FROM batch' >p.sql
    printf '%s\n' '{"payload":"{\"a\":\"\\u00f6\"}"}' >sample
    run_it --try -X output.topic=out
    [[ $status -eq 0 && $output == *ö* ]]
}

@test "--try shows the table that a job would create in the ledger, and makes none" {
    : >p.sql
    printf '{"key":"{\\"id\\":%s}","payload":{"id":%s,"%s":"x"}}\n' 1 1 a 2 2 b >sample
    run_it --try -X output.table=t -X output.create.tables=true
    [[ $status -eq 0 && $complaints == *'"t" ("id" INTEGER, "a" TEXT, "kafka_partition" '*', "b" TEXT, PRIMARY KEY ("id")) STRICT'* ]]
    [[ ${lines[1]} == '{"table":"t","is":{"id":2,"a":null,"kafka_partition":0,"kafka_offset":1,'*',"b":"x"}}' ]]
    [ ! -e orders.db ]
}

@test "what several processes can't share is refused, with what to change" {
    printf '%s = %s\n' delivery.mode transactional group.share true >>job.conf
    : >sample
    while IFS='|' read -r sql setting words; do
        echo "$sql" >p.sql
        run_it --check ${setting:+-X "$setting"}
        [ "$status" -eq 78 ] && [[ $complaints == *"group.share = true can't go"*"$words"* ]] ||
            { echo "$sql: $status, $complaints"; return 1; }
    done <<'END'
CREATE TABLE sums (n); INSERT INTO sums SELECT count(*) FROM batch||(sums): each process has its own ledger. Put constants into CREATE TEMP VIEW
CREATE TABLE rates (n); INSERT INTO output (value) SELECT n FROM batch, rates||(rates)
INSERT INTO output (value) SELECT 1; INSERT INTO db.t (n) SELECT 1|output.database=postgresql://nowhere/d|Make two jobs
INSERT INTO output (value) SELECT 1|pipeline.idle.ms=1000|Remove pipeline.idle.ms
CREATE TABLE t (n)|output.table=t|Set output.database
END
    echo "CREATE TEMP VIEW rates (n) AS VALUES (2); INSERT INTO output (value) SELECT n FROM batch, rates" >p.sql
    run_it --check
    [ "$status" -eq 0 ]
}

@test "another version of SQLite brings one warning, which a trial doesn't use up" {
    echo 'INSERT INTO output (value) SELECT round(value, 2) FROM batch;' >p.sql
    echo '{"payload":1}' >sample
    run_it --init
    [[ $status -eq 0 && $complaints != *SQLite* ]]
    sqlite3 orders.db "UPDATE oncesink_state SET value = '3.39.0' WHERE kind = 'sqlite'"
    for mode in --check --try --init; do
        run_it $mode
        [ "$status" -eq 0 ]
        [ "$(grep -c 'p.sql: SQLite has changed from 3.39.0 to 3' complaints)" -eq 1 ]
    done
    run_it --init
    [[ $status -eq 0 && $complaints != *SQLite* ]]
}

# Runs the expression $1 over one record.
try_expression() {
    echo '{"payload":"abc"}' >sample
    echo "INSERT INTO output (value) SELECT quote($1) FROM batch" >p.sql
    run_it --try
}

@test "sha256 hashes the bytes, and REGEXP matches characters" {
    while read -r expected expression; do
        try_expression "$expression"
        [[ $output == *"\"payload\":\"$expected\""* ]] || { echo "$expression: $output $complaints"; return 1; }
    done <<END
'$(printf abc | sha256sum | cut -c-64)' sha256(value)
'$(printf 'a\0b' | sha256sum | cut -c-64)' sha256(x'610062')
'$(printf '' | sha256sum | cut -c-64)' sha256(x'')
'$(printf 7 | sha256sum | cut -c-64)' sha256(7)
NULL sha256(NULL)
NULL NULL REGEXP 'a'
NULL value REGEXP NULL
1 value REGEXP 'b+|x'
0 value REGEXP 'B'
1 12345 REGEXP '^\d{5}$'
1 'größe 1.' REGEXP '^.{3}[\w]{2}\s1\.$'
1 char(92) REGEXP '[\\\\/]'
0 'a' || char(0) || 'b' REGEXP '^a$'
2 (SELECT sum('ab' REGEXP column1) FROM (VALUES ('a'), ('x'), ('b')))
END
}

@test "REGEXP refuses a pattern that it would misread" {
    for pattern in '(' '(?i)a' 'a\n' '[^\s]' '(a)\1' '\<a' '\p{L}'; do
        try_expression "value REGEXP '$pattern'"
        [[ $status -ne 0 && $complaints == *"REGEXP '"*"': "* ]] || { echo "$pattern: $complaints"; return 1; }
    done
}

@test "a view or trigger may use sha256 and REGEXP, but nothing that the ledger stores" {
    echo '{"payload":"abc"}' >sample
    echo "CREATE TABLE t (x); CREATE TEMP VIEW v AS SELECT sha256(value) FROM batch;
          CREATE TEMP TRIGGER g AFTER INSERT ON t WHEN new.x REGEXP '^ba' BEGIN UPDATE t SET x = 7; END;
          INSERT INTO t SELECT * FROM v" >p.sql
    run_it --try
    [ "$output" = '{"table":"t","is":{"x":7}}' ]
    for rest in "CHECK (x REGEXP 'a'))" ", y AS (sha256(x)))" "); CREATE INDEX i ON t (sha256(x))"; do
        echo "CREATE TABLE t (x $rest; INSERT INTO t (x) VALUES ('a')" >p.sql
        run_it --try
        [[ $status -eq 78 && $complaints == *"unsafe use of"* ]]
    done
}
