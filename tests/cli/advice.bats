#!/usr/bin/env bats
# A command that a message prints is about the job that has printed it, wherever it is pasted.

load ledger

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    mkdir "$BATS_TEST_TMPDIR/Bob's jobs"
    cd "$BATS_TEST_TMPDIR/Bob's jobs" || return
    printf '%s = %s\n' job.name other bootstrap.servers 127.0.0.1:1 input.topics a >job.conf
}

# Runs the job 'orders' with $@ on a damaged ledger. $advice is the command `rebuild` that it prints.
advise() {
    make_ledger orders.db
    head -c 100000 /dev/zero | dd of=orders.db bs=4096 seek=1 conv=notrunc status=none
    run oncesinkd "$@" job.conf
    [ "$status" -eq 65 ]
    advice=${output##*move these files away, then run: }
}

paste_elsewhere() { run bash -c "cd .. && $advice"; }

@test "a command has the job's --set and its folder" {
    advise --set job.name=orders --set 'input.topics=a, b'
    paste_elsewhere
    [[ $output == *"orders.db already exists, and this command won't overwrite it"* ]]
}

@test "a command has the job's name from the environment" {
    sed -i 's/other/${env:JOB}/' job.conf
    JOB=orders advise
    JOB=other paste_elsewhere
    [[ $output == *"orders.db already exists"* ]]
}

@test "a command has no secret, and doesn't run without it" {
    echo hush >password
    advise -X job.name=orders -X output.table=t -X output.database=postgresql://u:hush@127.0.0.1:1/d \
        -X 'source.database=postgresql://u@127.0.0.1:1/s?password=hush' -X 'kafka.source.database.password=${env:PWD}hush' \
        -X 'output.database.password=${file:password}' -X producer.ssl.key.password=hush
    [[ $output != *hush* && $output == *'password=${file:password}'* ]]
    advice=${output##*with a backup, then run: }
    paste_elsewhere
    [[ $output == *"has no variable 'ONCESINK_OUTPUT_DATABASE'"* ]]
}

@test "a long command is whole" {
    advise -X job.name=orders -X "input.topics=$(seq -s, 1000 1120)"
    paste_elsewhere
    [[ $output == *"orders.db already exists"* ]]
}

@test "a command that is too long doesn't run" {
    advise -X "input.topics=$(seq -s, 1000 2000)" -X job.name=orders
    paste_elsewhere
    [[ $output == *"syntax error"*"with each of its --set"* ]]
}

@test "a preview names job and ledger" {
    make_ledger orders.db
    sqlite3 orders.db "INSERT INTO oncesink_input (topic, partition, first_offset, next_offset) VALUES ('a', 0, 0, 5)"
    run oncesink-recover skip -X job.name=orders job.conf --record 'a[0]:7' --reason x
    [[ $output == *"the job: orders; the ledger: $PWD/orders.db"*"--yes does it" ]]
    run oncesink-recover skip -X job.name=orders job.conf --record 'a[0]:7' --reason x --json
    [[ $output == *"\"job\":\"orders\",\"ledger\":\"$PWD/orders.db\""* ]]
}

@test "--set needs a setting, and the job's file" {
    make_ledger orders.db
    [ "$(oncesink-recover verify --set job.name=orders job.conf)" = sound ]
    run oncesink-recover verify --set job.name job.conf
    [ "$status" -eq 64 ]
    run oncesink-recover verify --set job.nam=orders job.conf
    [ "$status" -eq 78 ]
    run oncesink-recover verify --set job.name=other orders.db
    [ "$status" -eq 64 ]
}

@test "moving a ledger away leaves the ledger of a job with a longer name" {
    make_ledger other.db
    make_ledger other.db2.db
    run oncesink-recover rebuild job.conf
    run bash -c "${output##*move it away first: }"
    [ ! -e other.db ]
    [ -e other.db2.db ]
}

@test "a statement for sqlite3 names the ledger from the root on" {
    printf '%s\n' 'output.table = t' 'pipeline.sql = job.sql' >>job.conf
    echo 'CREATE TABLE IF NOT EXISTS t (a INTEGER);' >job.sql
    oncesinkd --init job.conf
    cp other.db ..
    sed -i s/INTEGER/TEXT/ job.sql
    run oncesinkd --init job.conf
    advice="sqlite3 ${output##* sqlite3 }"
    paste_elsewhere
    sqlite3 ../other.db 'SELECT * FROM t'
    oncesinkd --init job.conf
}
