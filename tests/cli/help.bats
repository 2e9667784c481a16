#!/usr/bin/env bats
# What somebody meets who doesn't know the programs yet: the short help, and answers to typos.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR" || return
    printf '%s = %s\n' job.name orders bootstrap.servers 127.0.0.1:1 input.topics orders >job.conf
    mkdir tools
    cp "$root/tools/demo" tools # without tools/setup: it can install and build nothing
}

fits_a_screen() {
    [ "$(wc -l <"$1")" -le 24 ]
    [ "$(wc -L <"$1")" -le 80 ]
}

# The command from $3 on exits with $1, and suggests $2; '' is nothing.
suggests() {
    run "${@:3}"
    echo "${*:3}: $status: $output"
    [ "$status" -eq "$1" ]
    [ "$(sed -n "s/.*did you mean '\([^']*\)'.*/\1/p" <<<"$output")" = "$2" ]
}

wrong_lines() { grep -oP ': job.conf:\K\d+' <<<"$output" | xargs; }

@test "-h and help fit a screen, and begin with three examples" {
    for program in oncesinkd oncesink-recover oncesink-simulate tools/demo; do
        $program -h >short
        $program help >word
        cmp short word
        fits_a_screen short
        [ "$(head -4 short | grep -c "^  .*$program ")" -eq 3 ]
    done
}

@test "each command has -h, and help COMMAND is its --help" {
    for program in oncesink-recover oncesink-simulate; do
        commands=$($program --help | sed '1,/^Commands:/d' | grep -oP '^  \K\S+')
        for command in $commands; do
            $program "$command" -h >short
            fits_a_screen short
            grep -q "^Usage: $program $command" short
            cmp <($program help "$command") <($program "$command" --help)
        done
    done
}

@test "the examples work, as far as they can without Kafka" {
    echo -1 30000,10000 >load
    oncesink-simulate -h | sed -n 1,3p | bash -e
    [ -s run.svg ]
    oncesinkd -h | sed -n '2{s/HOST/127.0.0.1:1/; s/--until-end/--init/p}' | bash -e
    [ -s clicks.db ]
    oncesink-recover -h | sed -n '1s/HOST/127.0.0.1:1/p' | bash -e | grep clicks
}

@test "--help begins with what the manual says the program does" {
    for program in oncesinkd oncesink-recover; do
        purpose=$(grep -ohP "^$program\(8\): \K.*(?=\.$)" "$root/src/man/$program.8.md")
        $program --help | head -n 12 | tr '\n' ' ' | grep -i "$purpose.*Debezium"
    done
}

@test "a file of settings may have the name of an option" {
    for name in help status; do
        suggests 78 "--$name" oncesinkd --check $name
        cp job.conf $name
        oncesinkd --check $name | grep "# $name:1"
        echo 'batch.interval.ms = soon' >>$name
        suggests 78 '' oncesinkd $name
        [[ $output == *"$name:4: "* ]]
        suggests 78 '' oncesink-recover status $name
    done
}

@test "a mistyped option gets a suggestion" {
    suggests 64 --until-end oncesinkd --untill-end -Xlog.level=info job.conf
    suggests 64 --check oncesinkd job.conf --chekc=brokers
    suggests 64 --check oncesinkd -check job.conf
    suggests 64 --version oncesink-recover --verison
    suggests 64 --json oncesink-recover status job.conf --jsno
    suggests 64 --yes oncesink-recover mend --yse job.conf
    suggests 64 --speed oncesink-simulate run -c job.conf --sped 5
    suggests 64 --help oncesink-simulate rate --hlep
    suggests 64 'debezium --keep' tools/demo debezium --kep
}

@test "a value, a right name and a far one get no suggestion" {
    suggests 64 '' oncesinkd --foo job.conf
    suggests 64 '' oncesinkd --status=1 job.conf
    suggests 64 '' oncesink-recover status job.conf --set
    suggests 64 '' oncesink-recover foo
    suggests 65 '' oncesink-recover status --js -- --jsno
    suggests 65 '' oncesink-recover skip --record 'a[0]:1' --reason --jsno job.conf
    suggests 78 '' oncesinkd status.conf
}

@test "a mistyped command gets a suggestion" {
    suggests 78 --status oncesinkd status
    suggests 64 --status oncesinkd status job.conf
    suggests 64 --check oncesinkd job.conf check
    suggests 64 status oncesink-recover stauts job.conf
    suggests 64 restart-from-beginning oncesink-recover help restart
    suggests 64 status oncesink-recover --status job.conf
    suggests 64 split oncesink-simulate spilt
    suggests 64 debezium tools/demo debezuim
    suggests 64 --shared tools/demo shared
    suggests 64 failover tools/demo --failover
}

@test "a JDBC sink's name and a kind of records get a suggestion" {
    suggests 78 output.database oncesinkd --check -X connection.url=jdbc:x job.conf
    suggests 78 output.table.key oncesink-recover status -X pk.mode=record_key job.conf
    for name in tasks.max connector.class; do
        suggests 78 '' oncesinkd --check -X $name=1 job.conf
        [[ $output == *--from-connect* ]]
    done
    suggests 78 plain oncesinkd --check -X value.format=json job.conf
    suggests 78 registry oncesinkd --check -X key.format=Avro job.conf
}

@test "each program tells all wrong lines of a file in one run" {
    printf '%s\n' 'output.tabel = t' '[kafka]' 'linger.ms 5' 'log.level = info' 'acks = 1' \
        'value.format = json' 'job.name = again' 'output.topic: t' >>job.conf
    for program in oncesinkd 'oncesink-recover status' 'oncesink-simulate run -a /dev/null -s 1 -c'; do
        # shellcheck disable=SC2086
        run $program job.conf
        [ "$status" -eq 78 ]
        [ "${#lines[@]}" -eq 7 ]
        [ "$(wrong_lines)" = '4 5 6 8 9 10 11' ]
    done
}

@test "missing settings come in one run, and so do those that don't go together" {
    run oncesinkd --check /dev/null
    [[ $output == *job.name*input.topics*bootstrap.servers* ]]
    printf '%s\n' 'ledger.path = folder/' 'output.topic = orders' 'group.share = true' >>job.conf
    run oncesinkd --check job.conf
    [ "$status" -eq 78 ]
    [ "$(wrong_lines)" = '4 5 6' ]
}

@test "a pasted key is one error, and no part of it is shown" {
    printf '%s\n' 'ssl.key.pem = -----BEGIN-----' hushhush hushhush hush== -----END----- 'log.level = x' >>job.conf
    run oncesinkd --check job.conf
    [ "$(wrong_lines)" = '5 9' ]
    [[ $output != *hush* ]]
}

@test "a file of another kind doesn't flood the log" {
    printf '%s\n' '{' '"pk.mode": "none"' '}' >sink.json
    run oncesinkd sink.json
    [[ ${#lines[@]} -eq 1 && $output == *--from-connect* ]]
    run oncesinkd <(seq -f %.1f 1000)
    [ "${#lines[@]}" -eq 100 ]
}
