#!/usr/bin/env bats
# oncesinkd's settings and options as a person meets them: answers, complaints, exit codes.
# No Kafka: nothing here gets as far as asking a broker.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    oncesinkd=$root/build/${ONCESINK_PRESET:-debug}/oncesinkd
    cd "$BATS_TEST_TMPDIR"
    cat >job.conf <<'CONF'
job.name = orders
bootstrap.servers = localhost:9092
input.topics = orders
CONF
}

# Runs oncesinkd with $@; answers in $output, complaints in $complaints.
run_it() {
    run bash -c '"$@" 2>complaints' -- "$oncesinkd" "$@"
    complaints=$(<complaints)
}

# The one complaint holds each of $@.
complains_of() {
    [ "$(wc -l <complaints)" -eq 1 ] || { echo "not one line: $complaints"; return 1; }
    for words in "$@"; do
        [[ $complaints == *"$words"* ]] || { echo "no '$words' in: $complaints"; return 1; }
    done
}

@test "a sound file is checked, and nothing is complained of" {
    run_it --check job.conf
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
    [[ $output == *"job.name = orders  # job.conf:1"* ]]
    [[ $output == *"batch.interval.ms = 1000  # default"* ]]
    [[ $output == *"ledger.path = orders.db  # default"* ]]
}

@test "Connect's converters of numbers are formats, and SQL sends on the number's text" {
    echo "INSERT INTO output (key, value) SELECT key, key + 1 FROM batch" >p.sql
    printf '%s\n' '{"key":"\u0004\u0001","payload":""}' '{"key":"123","payload":""}' >sample
    run_it --try -X pipeline.sql=p.sql -X output.topic=out -X on.bad.record=set-aside \
        -X key.converter=org.apache.kafka.connect.converters.ShortConverter job.conf <sample
    [ "$status" -eq 0 ]
    [[ $output == *'"key":"1025","payload":"1026"'* ]]
    [[ $complaints == *"key: has 3 bytes, but the format short needs 2"* ]]
    run_it --check -X key.format=int job.conf
    [ "$status" -eq 78 ]
    complains_of "key.format" "long, integer, short, double or float"
}

@test "only a log-in by Kerberos loads the plugins of the SASL library" {
    for mechanism in GSSAPI SCRAM-SHA-512; do
        LD_DEBUG=files "$oncesinkd" --check -X security.protocol=SASL_SSL -X "sasl.mechanisms=$mechanism" \
            -X sasl.username=me -X sasl.password=mine job.conf 2>&1 | grep 'calling init.*/sasl2/' >$mechanism || true
    done
    [ -s GSSAPI ]
    [ ! -s SCRAM-SHA-512 ]
}

@test "--check shows the user's own settings first, and its verdict last" {
    echo "client.id = mine" >>job.conf
    run_it --check -X linger.ms=7 job.conf
    [ "$status" -eq 0 ]
    [ "$(grep -c 'job.conf:\|--set' <<<"$output")" -eq 5 ]
    [ "$(head -5 <<<"$output" | grep -c 'job.conf:\|--set')" -eq 5 ]
    [[ ${lines[-1]} == "# good"* ]]
}

@test "--check makes no connection, and still finds a wrong key password" {
    # A server that says when somebody comes.
    python3 -c '
import socket
server = socket.create_server(("127.0.0.1", 0))
server.settimeout(60)
print(server.getsockname()[1], flush=True)
server.accept()
print("somebody came", flush=True)' >server 3>&- &
    until [ -s server ]; do sleep 0.05; done
    set -- --check -X "bootstrap.servers=127.0.0.1:$(head -1 server)"
    run_it "$@" job.conf
    [ "$status" -eq 0 ]
    openssl req -x509 -newkey rsa:2048 -passout pass:right -keyout key.pem -out crt.pem -subj /CN=x -days 2 2>/dev/null
    set -- "$@" -X security.protocol=ssl -X ssl.certificate.location=crt.pem -X ssl.key.location=key.pem
    echo right >password
    run_it "$@" -X 'ssl.key.password=${file:password}' job.conf
    [ "$status" -eq 0 ]
    echo wrong >password
    run_it "$@" -X 'ssl.key.password=${file:password}' job.conf
    [ "$status" -eq 78 ]
    [ -z "$output" ]
    [[ $complaints == *ssl.key* ]]
    kill $!
    [ "$(wc -l <server)" -eq 1 ]
}

@test "checking makes no ledger" {
    run_it --check job.conf
    [ "$status" -eq 0 ]
    [ "$(ls)" = "$(printf 'complaints\njob.conf')" ]
}

@test "the example beside this file is sound" {
    run_it --check "$root/tests/cli/orders.conf"
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
}

@test "what --check prints can be read again" {
    run_it --check job.conf
    sed 's/  # [^#]*$//' <<<"$output" >again.conf
    run_it --check again.conf
    [ "$status" -eq 0 ]
    [[ $output == *"batch.interval.ms = 1000  # again.conf:"* ]]
}

@test "--set wins over the file, and says where it came from" {
    run_it --check -X batch.interval.ms=5s --set=job.name=other job.conf
    [ "$status" -eq 0 ]
    [[ $output == *"batch.interval.ms = 5000  # --set"* ]]
    [[ $output == *"job.name = other  # --set"* ]]
}

@test "--config FILE is FILE" {
    run_it --check --config job.conf
    [ "$status" -eq 0 ]
    [[ $output == *"job.name = orders"* ]]
}

@test "--help lists options and settings" {
    run_it --help
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
    for words in --set --check --until-end --status batch.interval.ms spark.speculation \
        bootstrap.servers; do
        [[ $output == *"$words"* ]] || { echo "no '$words'"; return 1; }
    done
}

@test "--version names the release and the libraries" {
    run_it --version
    [ "$status" -eq 0 ]
    release=$(sed -n 's/^| \[\([0-9.]*\)\].* |.*/\1/p' "$BATS_TEST_DIRNAME/../../CHANGELOG.md" | head -n 1)
    [[ $output == "oncesinkd $release."* && $output == *librdkafka* && $output == *SQLite* ]]
    [ "${#lines[@]}" -eq 1 ]
}

@test "an unknown name gets its place, the nearest name, and 78" {
    echo 'batch.intervall.ms = 7' >>job.conf
    run_it --check job.conf
    [ "$status" -eq 78 ]
    [ -z "$output" ]
    complains_of job.conf:4 "'batch.intervall.ms'" "'batch.interval.ms'"
}

@test "a wrong value gets its place and what it must be" {
    echo 'batch.interval.ms = soon' >>job.conf
    run_it --check job.conf
    [ "$status" -eq 78 ]
    complains_of job.conf:4 batch.interval.ms soon "whole number"
}

@test "what the protocol fixes is refused with the reason" {
    run_it --check -X producer.acks=1 job.conf
    [ "$status" -eq 78 ]
    complains_of --set producer.acks "in-sync"
}

@test "what librdkafka sees only when a client is made is found by --check" {
    run_it --check -X security.protocol=ssl -X ssl.ca.location=/nowhere.pem job.conf
    [ "$status" -eq 78 ]
    [ -z "$output" ]
    [[ $complaints == *ssl.ca.location* ]]
}

@test "a table's name must be one" {
    run_it --check -X output.table={topic} job.conf
    [ "$status" -eq 0 ]
    [[ $output == *"output.table = {topic}  # --set"* ]]
    run_it --check -X "output.table=my table" job.conf
    [ "$status" -eq 78 ]
    complains_of --set output.table "my table" "letters, digits"
}

@test "a list that is too long for a line comes from a file" {
    seq -f 'orders-topic-%06.0f' 4000 >topics
    grep -v input.topics job.conf >many.conf
    { cat many.conf; echo "input.topics = $(paste -sd, topics)"; } >long.conf
    run_it --check long.conf
    [ "$status" -eq 78 ]
    complains_of long.conf:3 '${file:PATH} takes a long value'
    echo 'input.topics = ${file:topics}' >>many.conf
    run_it --check many.conf
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
}

@test "a setting twice is refused" {
    printf 'fetch.max.records = 5\nmax.poll.records = 5\n' >>job.conf
    run_it --check job.conf
    [ "$status" -eq 78 ]
    complains_of job.conf:5 job.conf:4 max.poll.records fetch.max.records
}

@test "outputs may be on another cluster, but not with Kafka's transactions" {
    set -- --check --set output.bootstrap.servers=berlin:9092 --set "output.topic={topic}"
    run_it "$@" job.conf
    [ "$status" -eq 0 ]
    run_it "$@" --set delivery.mode=transactional job.conf
    [ "$status" -eq 78 ]
    complains_of "delivery.mode = transactional can't go with output.bootstrap.servers" "idempotent"
}

@test "a loop of topics is refused" {
    run_it --check -X output.topic=orders job.conf
    [ "$status" -eq 78 ]
    complains_of output.topic "'orders'" input.topics
}

@test "a section, a line without '=' and a zero byte are refused with their line" {
    for line in '[kafka]' 'job.name orders' 'a\0b = c'; do
        # shellcheck disable=SC2059
        printf "\n$line\n" >bad.conf
        run_it --check bad.conf
        [ "$status" -eq 78 ]
        complains_of bad.conf:2
    done
}

@test "what must be set is asked for" {
    for left_out in job.name bootstrap.servers input.topics; do
        grep -v "^$left_out" job.conf >less.conf
        run_it --check less.conf
        [ "$status" -eq 78 ]
        complains_of "$left_out"
    done
}

@test "a file that isn't there is named" {
    run_it --check nowhere.conf
    [ "$status" -eq 78 ]
    complains_of "'nowhere.conf'"
}

@test "times at odds are a warning with both values" {
    run_it --check -X heartbeat.interval.ms=20s job.conf
    [ "$status" -eq 0 ]
    complains_of warning "heartbeat.interval.ms = 20000" "session.timeout.ms = 10000"
}

# What people bring along from Spark and Kafka: the name, a value in its form there, what it becomes.
source_names() {
    cat <<'NAMES'
spark.streaming.stopGracefullyOnShutdown  true     shutdown.graceful = true
spark.streaming.stopGracefullyOnShutdown  FALSE    shutdown.graceful = false
spark.streaming.gracefulStopTimeout       90s      shutdown.timeout.ms = 90000
spark.streaming.gracefulStopTimeout       2min     shutdown.timeout.ms = 120000
spark.streaming.gracefulStopTimeout       30000    shutdown.timeout.ms = 30000
spark.streaming.backpressure.enabled      true     backpressure.enabled = true
spark.streaming.backpressure.initialRate  2000     backpressure.initial.rate = 2000
spark.streaming.backpressure.pid.proportional  0.9 backpressure.pid.proportional = 0.9
spark.streaming.backpressure.pid.integral 0.1      backpressure.pid.integral = 0.1
spark.streaming.backpressure.pid.derived  0.05     backpressure.pid.derived = 0.05
spark.streaming.backpressure.pid.minRate  250      backpressure.pid.min.rate = 250
spark.streaming.kafka.maxRatePerPartition 500      rate.max.per.partition = 500
spark.streaming.kafka.minRatePerPartition 2        rate.min.per.partition = 2
spark.streaming.kafka.consumer.poll.ms    5000     fetch.timeout.ms = 5000
spark.streaming.ui.retainedBatches        1000     ledger.keep.batches = 1000
spark.task.maxFailures                    8        task.max.failures = 8
spark.speculation                         true     speculation.enabled = true
spark.speculation.quantile                0.9      speculation.quantile = 0.9
spark.speculation.multiplier              3        speculation.multiplier = 3
spark.speculation.interval                50ms     speculation.interval.ms = 50
spark.speculation.minTaskRuntime          1s       speculation.min.runtime.ms = 1000
kafka.max.poll.records                    500      fetch.max.records = 500
max.poll.records                          500      fetch.max.records = 500
kafka.session.timeout.ms                  20000    session.timeout.ms = 20000
session.timeout.ms                        20s      session.timeout.ms = 20000
heartbeat.interval.ms                     6000     heartbeat.interval.ms = 6000
kafka.heartbeat.interval.ms               6000     heartbeat.interval.ms = 6000
max.poll.interval.ms                      300000   max.poll.interval.ms = 300000
kafka.request.timeout.ms                  40000    request.timeout.ms = 40000
request.timeout.ms                        40000    request.timeout.ms = 40000
processing.guarantee            exactly_once_v2    delivery.mode = transactional
errors.tolerance                          all      on.bad.record = set-aside
errors.tolerance                          none     on.bad.record = stop
errors.deadletterqueue.topic.name         dead     error.topic = dead
input.start                               latest   auto.offset.reset = latest
auto.offset.reset                         earliest auto.offset.reset = earliest
kafka.isolation.level             read_committed   isolation.level = read_committed
kafka.group.id                            mine     group.id = mine
NAMES
}

@test "every name that people bring along is accepted, in its own form" {
    while read -r name value becomes; do
        { cat job.conf; echo "$name = $value"; } >brought.conf
        run_it --check brought.conf
        [ "$status" -eq 0 ] || { echo "$name = $value: $complaints"; return 1; }
        [ -z "$complaints" ] || { echo "$name = $value: $complaints"; return 1; }
        [[ $output == *"$becomes  # brought.conf:4"* ]] ||
            { echo "$name = $value: no '$becomes' in: $output"; return 1; }
    done < <(source_names)
    # What Kafka's clients know and the job fixes is accepted as it must be.
    for name in enable.auto.commit kafka.enable.auto.commit consumer.enable.auto.commit; do
        run_it --check -X "$name=false" job.conf
        [ "$status" -eq 0 ]
        [ -z "$complaints" ]
        run_it --check -X "$name=true" job.conf
        [ "$status" -eq 78 ]
    done
}

@test "secrets are in no output, wherever they come from" {
    printf 'geheim\n' >password
    export ONCESINK_TEST_PASSWORD=geheim
    for value in geheim '${file:password}' '${env:ONCESINK_TEST_PASSWORD}'; do
        cp job.conf secret.conf
        printf 'sasl.password = %s\n' "$value" >>secret.conf
        run_it --check secret.conf
        [ "$status" -eq 0 ]
        [[ $output == *"sasl.password = [hidden]"* ]]
        [[ $output$complaints != *geheim* ]]
        printf 'sasl.password = %s\n' "$value" >>secret.conf
        run_it --check secret.conf
        [ "$status" -eq 78 ]
        [[ $output$complaints != *geheim* ]]
    done
    run_it --check -X 'log.level=${file:password}' job.conf
    [ "$status" -eq 78 ]
    [[ $output$complaints != *geheim* ]]
}

@test "the default of memory.max.bytes fits into the limit of the control group" {
    mkdir -p proc/self sys/fs/cgroup/{,memory/}pod/job
    export ONCESINK_ROOT=$PWD
    checks() { # $1: its groups; $2: the limit; $3: the file; $4: memory.max.bytes
        echo "$1" >proc/self/cgroup
        echo "$2" >"sys/fs/cgroup/$3"
        run_it --check job.conf
        [[ $output == *"memory.max.bytes = $4  # default"* ]] || { echo "$3: $2 gave: $output"; return 1; }
    }
    checks 4:memory:/pod/job $((48 << 20)) memory/memory.limit_in_bytes 33554432
    checks 0::/pod/job max pod/job/memory.max 50331648
    checks 0::/pod/job $((64 << 20)) pod/job/memory.max 50331648
    checks 0::/pod/job $((48 << 20)) pod/job/memory.max 33554432
    checks 0::/pod/job $((40 << 20)) pod/memory.max 25165824 # of a group around it
    checks 0::/pod/job $((10 << 20)) memory.max 4194304
    run_it --check -X memory.max.bytes=48MiB job.conf
    [[ $output == *"memory.max.bytes = 50331648  # --set"* ]]
}

@test "a secret on the command line is warned of: everybody can read it there" {
    printf 'geheim\n' >password
    for name in sasl.password consumer.sasl.password ssl.key.password; do
        run_it --check -X "$name=geheim" job.conf
        [ "$status" -eq 0 ]
        complains_of warning "--set $name" '${file:PATH}'
        [[ $output$complaints != *geheim* ]]
    done
    run_it --check -X 'sasl.password=${file:password}' -X client.id=geheim job.conf
    [ "$status" -eq 0 ]
    [ -z "$complaints" ]
}

@test "bad usage is one line and 64" {
    bad() {
        run_it "$@"
        [ "$status" -eq 64 ] && [ -z "$output" ] || { echo "$* gave $status: $output"; return 1; }
        complains_of "${@: -1}"
    }
    bad job.conf --wrong
    bad job.conf --set
    bad job.conf --set novalue
    bad job.conf -q
    bad job.conf other.conf
    run_it
    [ "$status" -eq 64 ]
    complains_of FILE
}

@test "a start says which settings have changed since the last one, but no secret" {
    start() { # ends when the ledger is open, as it can't listen there
        run_it -X http.listen=192.0.2.1:9 "$@" job.conf
        [[ $complaints == *"can't listen there"* ]] || { echo "$status: $complaints"; return 1; }
    }
    echo 'pipeline.sql = job.sql' >>job.conf
    echo 'INSERT INTO output (value) SELECT value FROM batch;' >job.sql
    start -X error.topic=bad
    [[ $complaints != *"settings have changed"* ]]
    start -X error.topic=bad
    [[ $complaints != *"settings have changed"* ]]
    echo 'INSERT INTO output (key, value) SELECT key, value FROM batch;' >job.sql
    start -X error.topic=worse -X batch.interval.ms=5s -X rate.max.per.partition=10 -X 'group.id=${file:job.sql}'
    for words in "error.topic: bad → worse" "batch.interval.ms: 1000 → 5000" "rate.max.per.partition: " \
            "group.id: orders → [hidden]" "CRC-32 of the SQL: "; do
        [[ $complaints == *"settings have changed: "*"$words"* ]] || { echo "no '$words' in: $complaints"; return 1; }
    done
}

@test "no table is created without the key that the job needs" {
    printf '%s\n' bootstrap.servers=127.0.0.1:1 input.topics=in output.table=t >t.conf
    run "$oncesinkd" --init --set job.name=keyed --set output.table.key=key t.conf
    [ "$status" -eq 78 ]
    [[ $output == *"needs one with a primary key"*"output.create.tables = true"* ]]
    run "$oncesinkd" --init --set job.name=plain t.conf
    [ "$status" -eq 0 ]
    [[ $output != *warning* ]]
}

@test "--end-time needs a time with its zone, and a job that runs" {
    for time in 2026-01-31 2026-01-31T12:00:00 2026-02-30T12:00:00Z 1769860800000 ""; do
        run_it --end-time "$time" job.conf
        [ "$status" -eq 64 ]
        complains_of "--end-time needs a time with its zone"
    done
    run_it job.conf --end-time
    complains_of "a value is missing after"
    run_it --end-time 2026-01-31T12:00:00Z --status job.conf
    [ "$status" -eq 64 ]
    complains_of "--end-time goes with none of"
}

@test "an option of Structured Streaming is refused, and our setting is named" {
    for pair in maxOffsetsPerTrigger=batch.max.records startingOffsets=input.start startingTimestamp=input.start \
        failOnDataLoss=on.data.loss checkpointLocation=ledger.path subscribe=input.topics \
        subscribePattern=input.topics kafka.startingoffsets=input.start; do
        run_it --check -X "${pair%=*}=1" job.conf
        [ "$status" -eq 78 ]
        complains_of "did you mean '${pair#*=}'?" "oncesink-rates(7)"
    done
}

@test "a list that would drop an entry of an earlier one is refused" {
    echo "output.create.tables = true" >>job.conf
    for list in exclude include; do
        run_it --check -X output.table=t -X output.table.$list=pw -X output.table.$list=pin job.conf
        [ "$status" -eq 78 ]
        complains_of "output.table.$list would replace the earlier list" "drop its entry pw"
    done
    printf 'output.table = t\noutput.table.exclude = pw\n' >>job.conf
    run_it --check -X output.table.exclude=pin job.conf
    complains_of "(job.conf:6)"
    run_it --check -X output.table.exclude=pin,pw -X input.topics=other job.conf
    [ -z "$complaints" ]
}
