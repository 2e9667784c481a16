#!/usr/bin/env bats
# The limits of files and regular expressions in oncesink-limits(7): at each limit and past it, with little
# memory and CPU time.

setup() {
    PATH=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)/build/${ONCESINK_PRESET:-debug}:$PATH
    cd "$BATS_TEST_TMPDIR" || return
    printf '%s = %s\n' job.name orders bootstrap.servers localhost:9092 input.topics orders \
        pipeline.sql p.sql >job.conf
    echo 'INSERT INTO output (value) SELECT value FROM batch;' >p.sql
    echo '{"payload":"a"}' >sample
}

# Runs oncesinkd with $2… over the sample, with at most $1 MiB.
capped() {
    run timeout 300 prlimit --data=$(($1 << 20)) --cpu=20 --core=0 oncesinkd "${@:2}" job.conf <sample
}

repeated() {
    printf "%$2s" '' | sed "s/ /$1/g"
}

# Pairs of patterns: at a limit, and past it. Each begins with ^, which is a character and an anchor.
patterns() {
    echo "^$(repeated '(' 100)a$(repeated ')' 100) ^$(repeated '(' 101)a$(repeated ')' 101)"
    echo '^(a{271}){369} ^(a{250}){400}'
    echo "^$(repeated 'a?' 2499) ^$(repeated 'a?' 2500)"
    echo "^$(repeated '(a*)*' 10) ^$(repeated '(a*)*' 11)"
    echo "^(a{200}){200} ^((a{200}){200}){200}"
    echo "^(a) ^$(repeated '(' 25000)a$(repeated ')' 25000)"
    echo "^(a+)+ ^$(repeated '(' 30)a$(repeated ')+' 30)"
    echo '^(a?|b?){4}(a*)* ^(a?|b?){40}(a*)*'
    printf '%s\n' "^$(repeated '\\b' 10) ^$(repeated '\\b' 200)"
}

# The same with commas, which a list of topics can't have.
counted_patterns() {
    echo '^([a-z0-9-]{1,63}[.]){1,127}[a-z]{2,63}$ ^([a-z]{1,630}[.]){1,127}'
    echo '^(a{0,50}b){1,300} ^(a{0,50}b){1,1000}'
    echo '^(a*b*){1,36}$ ^(a*b*){1,300}$'
    echo '^(([^x]*)?x){11}([^x]*)?$ ^((a*)?){20}(a*)*$'
}

@test "a file of SQL may have 16 MiB" {
    repeated ' ' $(((16 << 20) - 52)) >>p.sql
    [ "$(stat -c %s p.sql)" -eq $((16 << 20)) ]
    capped 256 --check
    [ "$status" -eq 0 ]
    for size in +1 3G; do
        truncate -s "$size" p.sql
        capped 256 --check
        [ "$status" -eq 78 ]
        [[ $output == *"pipeline.sql: 'p.sql' is larger than 16 MiB"* ]]
    done
}

@test "no file is read without an end" {
    for setting in pipeline.sql=/dev/zero 'client.id=${file:/dev/zero}' value.format=avro:/dev/zero; do
        capped 512 --check -X "$setting"
        [ "$status" -eq 78 ]
        [[ $output == *"/dev/zero"*" MiB"* ]]
    done
    ln -sf /dev/zero job.conf
    for command in --check --from-connect; do
        capped 256 "$command"
        [ "$status" -eq 78 ]
        [[ $output == *"is larger than 1 MiB"* ]]
    done
}

@test "a pattern for topics works at each limit, and is refused past it" {
    while read -r fitting large; do
        capped 256 --check -X "input.topics.exclude=$fitting" -X 'input.topics=^o' -X output.topic=results
        [ "$status" -eq 0 ]
        capped 64 --check -X "input.topics=$large"
        [ "$status" -eq 78 ]
        [[ $output == *"input.topics"*"it is too costly"* ]]
    done < <(patterns)
}

@test "REGEXP has the same limits" {
    while read -r fitting large; do
        echo "INSERT INTO output (value) SELECT value REGEXP '$fitting' FROM batch" >p.sql
        capped 256 --try
        [ "$status" -eq 0 ]
        echo "INSERT INTO output (value) SELECT value REGEXP '$large' FROM batch" >p.sql
        capped 64 --try
        [ "$status" -eq 77 ]
        [[ $output == *"REGEXP"*"it is too costly"* ]]
    done < <(patterns; counted_patterns)
}

@test "so has output.table.match" {
    sed -i /pipeline.sql/d job.conf
    capped 64 --check -X 'output.table={1}' -X 'output.table.match=((a{200}){200}){200}'
    [ "$status" -eq 78 ]
    [[ $output == *"output.table.match: it is too costly"* ]]
}

@test "--try divides a sample that is too much for one run, and names a line that is too much alone" {
    echo "CREATE TABLE IF NOT EXISTS t (n); INSERT INTO t SELECT length(randomblob(sum(value))) FROM batch;
          INSERT INTO output (value) SELECT offset FROM batch" >p.sql
    repeated '{"payload":"1000000"}\n' 40 >sample
    capped 128 --try -X memory.max.bytes=4MiB
    [ "$status" -eq 0 ]
    [[ $output == *"trying a smaller batch"*"records read: 40, sent: 40,"* ]]
    [ "$(grep -o '"payload":"[0-9]*"' <<<"$output" | tr -dc '0-9\n')" = "$(seq 0 39)" ]
    echo '{"payload":"9000000"}' >>sample
    capped 128 --try -X memory.max.bytes=4MiB
    [ "$status" -eq 77 ]
    [[ $output == *"line 41 of the sample: raise memory.max.bytes"* ]]
}
