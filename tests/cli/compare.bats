#!/usr/bin/env bats
# What `compare` and `repair` say before they need a server: their command lines, and their settings.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR" || return
    nobody=127.0.0.1:$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
    printf 'job.name = shop\nbootstrap.servers = %s\ninput.topics = orders\n' "$nobody" >plain.conf
    { cat plain.conf; printf 'output.table = orders\noutput.database = postgresql://%s/copy\n' "$nobody"; } >table.conf
}

@test "only repair takes the options that write" {
    for option in --yes --delete --watch; do
        run oncesink-recover compare "$option" table.conf
        [ "$status" -eq 64 ]
        oncesink-recover repair --help | grep -q -e "$option"
    done
}

@test "--wait takes whole seconds" {
    for value in -1 1.5 30s '' 86401; do
        run oncesink-recover compare --wait "$value" table.conf
        [ "$status" -eq 64 ]
        [[ $output == *"--wait takes seconds"* ]]
    done
}

@test "another kind of job is refused, with what to do instead" {
    for command in compare repair 'repair --watch'; do
        read -ra words <<<"$command"
        run oncesink-recover "${words[@]}" plain.conf
        [ "$status" -eq 78 ]
        [[ $output == *"oncesink-recover audit $PWD/plain.conf" ]]
        run oncesink-recover "${words[@]}" table.conf
        [ "$status" -eq 78 ]
        [[ $output == *"source.database isn't set"*snapshot* ]]
    done
}

@test "source.database is checked like output.database, and never shown" {
    run oncesinkd --check -X source.database=postgresql://reader:hush@db/shop table.conf
    [ "$status" -eq 0 ]
    [[ $output == *"source.database = [hidden]"* && $output != *hush* ]]
    run oncesinkd --check -X source.database=postgresql://reader:hush@word@db/shop table.conf
    [ "$status" -eq 78 ]
    [[ $output == *"source.database has an @"* && $output != *hush* && $output != *output.database* ]]
    run oncesinkd --check -X source.database=postgresql://db/shop plain.conf
    [ "$status" -eq 78 ]
    [[ $output == *"source.database needs output.table and output.database"* ]]
}

@test "source.exclude.columns has whole names or nothing, and no patterns" {
    oncesinkd --check -X source.exclude.columns= table.conf
    oncesinkd --check -X 'source.exclude.columns=public.a.iban, public.b.mail' table.conf
    for value in iban a.iban 'public.a.iban, mail' 'public..*.iban' 'public\.a\.iban'; do
        run oncesinkd --check -X "source.exclude.columns=$value" table.conf
        [ "$status" -eq 78 ]
        [[ $output == *SCHEMA.TABLE.COLUMN* ]]
    done
}

@test "oncesink-recover(8) has each of their options" {
    oncesink-recover repair --help | grep -oE -- '^ +(-., )?--[a-z-]+' | grep -oE -- '--[a-z-]+' >options
    [ "$(wc -l <options)" -ge 7 ]
    while read -r option; do
        grep -qE -- "^\| .*\`$option( [A-Z=]+)?\`" "$root/src/man/oncesink-recover.8.md" || { echo "$option is missing"; return 1; }
    done <options
}
