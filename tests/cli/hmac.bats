#!/usr/bin/env bats
# hmac() in the user's SQL.

setup() {
    PATH=$BATS_TEST_DIRNAME/../../build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR" || return
    printf '%s = %s\n' job.name orders bootstrap.servers localhost:9 input.topics orders >job.conf
    echo made-up-pepper >pepper
    secret='-Xoutput.table.hash.secret=${file:pepper}'
}

hash_of() {
    printf %s "$1" | openssl dgst -sha256 -hmac made-up-pepper -r | cut -c-64
}

@test "hmac gives the hash that output.table.hash gives" {
    while read -r json text operator; do
        echo "{\"payload\":{\"v\":$json}}" >sample
        echo "INSERT INTO output (value) SELECT hmac(value $operator 'v') FROM batch" >p.sql
        oncesinkd --try "$secret" -Xpipeline.sql=p.sql job.conf <sample | grep "$(hash_of "$text")"
        oncesinkd --try "$secret" --table t -Xoutput.table.rules=append -Xoutput.create.tables=true -Xoutput.table.hash=v job.conf <sample | grep "$(hash_of "$text")"
    done <<'END'
"größe" größe ->>
-42 -42 ->>
0.30000000000000004 0.30000000000000004 ->>
1.50 1.50 ->
true true ->
END
    echo "INSERT INTO output (value) SELECT quote(hmac(NULL)) || hmac('') FROM batch" >p.sql
    oncesinkd --try "$secret" -Xpipeline.sql=p.sql job.conf <sample | grep "NULL$(hash_of '')"
}

@test "hmac without the secret is refused with the line to set" {
    for call in 'HMAC(value)' "sha256('\${file:pepper}' || value)"; do
        echo "INSERT INTO output (value) SELECT $call FROM batch" >p.sql
        run oncesinkd --check -Xpipeline.sql=p.sql job.conf
        [ "$status" -eq 78 ]
        [[ $output == *'p.sql:1: '*'set: output.table.hash.secret = ${file:PATH}'* ]]
    done
}
