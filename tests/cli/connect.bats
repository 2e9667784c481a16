#!/usr/bin/env bats
# oncesinkd --from-connect: a JDBC sink's settings become a job's.
# shellcheck disable=SC2016 # ${topic} and $1 are the connector's

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    samples=$root/tests/fuzz/corpus/connect
    confluent=connector.class=io.confluent.connect.jdbc.JdbcSinkConnector
    flat=(transforms=f transforms.f.type=io.debezium.transforms.ExtractNewRecordState)
    kafka=org.apache.kafka.connect.transforms
    keyed=("$confluent" insert.mode=upsert pk.mode=record_key)
    cd "$BATS_TEST_TMPDIR" || exit
}

# Translates the file $2 into job.conf, with the exit code $1. A job takes the result if that is 0,
# and not otherwise. No password may show.
translate() {
    run bash -c 'oncesinkd --from-connect "$1" >job.conf' -- "$2"
    echo "$output"
    cat job.conf
    [ "$status" -eq "$1" ]
    [[ $output$(<job.conf) != *s3cret* ]]
    local code=0
    oncesinkd --check -X bootstrap.servers=localhost:9092 job.conf >/dev/null || code=$?
    [ "$code" -eq "$1" ]
}

# The same for the smallest sink of Debezium, with the further settings $2...
sink() {
    printf '%s\n' name=n connector.class=io.debezium.connector.jdbc.JdbcSinkConnector topics=t \
        connection.url=jdbc:postgresql://localhost/d "${@:2}" | sed 's/\\/&&/g' >sink.properties
    translate "$1" sink.properties
}

# The same with a RegexRouter from $2 to $3.
routed() {
    sink "$1" transforms=r transforms.r.type=org.apache.kafka.connect.transforms.RegexRouter \
        "transforms.r.regex=$2" "transforms.r.replacement=$3" "${@:4}"
}

has() {
    for line; do grep -qxF -- "$line" job.conf; done
}

@test "Debezium's sink is translated" {
    translate 0 "$samples/debezium.json"
    diff - <(grep -v '^#' job.conf) <<'END'
job.name = shop
input.start = group:connect-shop
input.start.takeover = true
output.database = postgresql://loader@localhost:5432/copy
input.topics = ^(shop\.public\..*)$
output.table.match = ([^.]+)\.([^.]+)\.([^.]+)
output.table = {3}
output.table.names = lower
output.table.key = key
output.table.upsert = merge
output.table.rules = jdbc
output.table.deletes = apply
output.table.exclude = größe, users.pin
output.create.tables = true
output.create.columns = true
END
    [[ $output == *bootstrap.servers*truncates*database.password*converter* ]]
}

@test "Confluent's sink is translated" {
    translate 0 "$samples/confluent.properties"
    has 'job.name = orders-oncesink' 'input.start = group:orders' 'error.topic = dead' \
        'output.table = {schema}.{table}' 'output.table.key.fields = orderId' \
        'output.table.rename = orderId:number' 'output.table.deleted.column = __deleted'
    grep -F 'loader%40shop@localhost/copy?sslmode=verify-full&options=-csearch_path%3Dsales' job.conf
}

@test "files as people save them are read alike" {
    translate 0 "$samples/debezium.json"
    mv job.conf expected
    sed -E '/^  ("config"|\},|"tasks"|"type")/d' "$samples/debezium.json" >bare
    for file in bare "$samples"/debezium.*; do
        sed '1s/^/\xef\xbb\xbf/; s/$/\r/' "$file" >windows
        for saved in "$file" windows; do
            translate 0 "$saved"
            diff expected job.conf
        done
    done
}

@test "any other file gets a message with its line" {
    for text in '{"a": "\\n",\n"b": s3cret}' '{\n"a": {"b": "s3cret"}}' 'a=b\ns3cret' \
        'a=b\nc=s3cret\\u12' '\n"name": "s3cret",' '{\n"a": "\\u0000"}' '{\n"a": "s3cret'; do
        printf '%b' "$text" >broken
        translate 78 broken
        [[ $output == *broken:2:* ]]
    done
    sink 78 connector.class=JdbcSinkConnector
    [[ $output == *'connector.class must be'* ]]
    run oncesinkd --from-connect sink.properties -X job.name=other
    [ "$status" -eq 64 ]
}

@test "by default a sink inserts, and ignores deletes and the other sink's settings" {
    sink 0 pk.mode=record_key
    has 'output.table.key = none' 'output.table.deletes = ignore'
    [[ $output == *'pk.mode is left out'* ]]
    sink 0 primary.key.mode=record_key
    [[ $output == *'updates the row'*'moves the row'* ]]
}

@test "each topic keeps its table" {
    sink 0 topics=S.p.A,S.q.B 'collection.name.format=Copy.${topic}'
    has 'output.table = copy.{topic}'
    sink 0 topics=S.p.A,S.q.B quote.identifiers=true
    has 'output.table = S_{schema}_{table}'
    sink 0 topics=S.p.A,S.q.B 'table.name.format=x_${source.table}'
    has 'output.table = x_{table}'
    sink 0 "$confluent" topics=d.p.A,d.q.B
    has 'output.table = {schema}.{table}'
    routed 0 '(?:\w+)\.(?:\w+)\.(\w+)' 'a_$1' topics=s.p.a,s.p.b
    has 'output.table = a_{table}'
    routed 0 's.p.(.*)' '$1' "$confluent" topics= 'topics.regex=s.p.*'
    has 'output.table = {1}'
    [[ $output == *'matches each topic'*'no dot'* ]]
    routed 0 'old-(.*)' '$1' topics=old-a
    has 'output.table = a'
}

@test "a router becomes output.table.match" {
    local all=(topics= 'topics.regex=.*')
    routed 0 'old-(.*)' '$1' topics=old-a,old-b,c
    has 'output.table.match = old-(.*)' 'output.table = {1}'
    routed 0 '(?:eu|us)\.(?<t>[\w-\.]+)_\d+' 'T.${t}_$10' "${all[@]}"
    has 'output.table.match = (eu|us)\.([\w.-]+)_\d+' 'output.table = t_{2}_{2}0'
    [[ $output != *'Check output.table'* ]]
    routed 0 'a(.*)' '$0_$1' "${all[@]}"
    has 'output.table.match = (a(.*))' 'output.table = {1}_{2}'
    routed 0 '.*\.(.*)' '$1' topics=eu.a,us.a,us.b
    has 'output.table = {1}'
    sink 0 "${all[@]}" quote.identifiers=true
    has 'output.table.match = (.*)' 'output.table = {1}'
    routed 0 's\.(.*)' '$1' "$confluent" topics= 'topics.regex=s\..*'
    has 'output.table = {schema}.{table}'
}

@test "placeholders stay where only they are right for a topic that the router misses" {
    routed 0 '[^.]*[.]([^.]*)[.](.*)' '$1.$2' "$confluent" topics= 'topics.regex=shop[.].*'
    has 'output.table = {schema}.{table}'
    routed 0 '.*[.](.*)' '$1' topics= 'topics.regex=.*' 'table.name.format=x_${topic}'
    has 'output.table = x_{table}'
    routed 0 '.*[.](.*)' '$1' topics= 'topics.regex=shop[.].*' 'table.name.format=x_${topic}'
    has 'output.table = x_{1}'
}

@test "a router that would give other tables says why" {
    while read -r regex why; do
        routed 78 "$regex" 'x$1' topics=ab-c,ab-d 'table.name.format=k_${topic}'
        grep "^TODO: .*$why" job.conf
    done <<'END'
(.*?)-(.*) lazy
(?:a|ab)(.*) first alternative
(?:ab)?(.*) optional
(?i)AB(.*) POSIX
[[a]b]+(.*) POSIX
ab-(c) misses
END
}

@test "output.table.match is checked with the settings" {
    sink 0
    for match in '' a '(a' '(.*?)' '(?:a)' '(\p{L})' '([a\-z])'; do
        run oncesinkd --check -X bootstrap.servers=localhost:9092 -X 'output.table={1}' \
            ${match:+-X "output.table.match=$match"} job.conf
        [ "$status" -eq 78 ]
        [[ $output == *@(needs a group|output.table.match: )* ]]
    done
}

@test "a delete must pass both the transform and the sink" {
    while read -r setting enabled deletes; do
        sink 0 "${flat[@]}" primary.key.mode=record_key "transforms.f.$setting" \
            "delete.enabled=$enabled"
        has "output.table.deletes = $deletes"
    done <<'END'
delete.tombstone.handling.mode=drop true ignore
delete.tombstone.handling.mode=tombstone true apply
delete.tombstone.handling.mode=tombstone false ignore
delete.tombstone.handling.mode=rewrite-with-tombstone false mark
delete.handling.mode=rewrite true mark
drop.tombstones=false true apply
drop.tombstones=true true ignore
END
    sink 78 "${flat[@]}" primary.key.mode=record_key delete.enabled=true \
        transforms.f.delete.tombstone.handling.mode=rewrite-with-tombstone
}

@test "the mark of a delete follows a renamed __deleted" {
    sink 0 "${flat[@]}" transforms=f,r primary.key.mode=record_key \
        transforms.f.delete.tombstone.handling.mode=rewrite transforms.r.renames=__deleted:isGone \
        'transforms.r.type=org.apache.kafka.connect.transforms.ReplaceField$Value'
    has 'output.table.deleted.column = isgone'
}

@test "excluded fields add up, and a new name is lowered as the sink does" {
    sink 0 "${flat[@]}" transforms=f,r transforms.r.exclude=a transforms.r.renames=oldB:newB \
        'transforms.r.type=org.apache.kafka.connect.transforms.ReplaceField$Value' \
        field.exclude.list=c
    has 'output.table.exclude = a, c' 'output.table.rename = oldB:newb'
    echo transforms=r >>sink.properties
    sed -i /ExtractNewRecordState/d sink.properties
    translate 78 sink.properties
}

@test "what has no translation is named without its value" {
    for setting in insert.mode=update primary.key.mode=record_header delete.enabled=s3cret \
        use.time.zone=CET truncate.enabled=true hibernate.a=s3cret value.converter=s3cret \
        consumer.override.sasl.mechanism=s3cret 'connection.username=${file:/a:b}' \
        connection.url=jdbc:oracle:thin:me/s3cret@localhost \
        connection.url=jdbc:postgresql://{me:s3cret@localhost/d,me:s3cret?@localhost/d} \
        connection.url=jdbc:postgresql://localhost/d{'?sslpassword','?user=u;password'}=s3cret \
        value.converter.schema.registry.url=http://me:s3cret@localhost; do
        sink 78 "$setting"
        [[ $output == *"Not translated: ${setting%%=*} (line 5)" ]]
    done
    sink 0 connection.password= s3cret=rest
}

@test "a setting that the connector ignores becomes a comment" {
    for name in consumer.auto.offset.reset db.timezone connection.ssl transforms.f.regex \
        transforms.unlisted.{type,add.fields,replace.null.with.default}; do
        sink 0 "${flat[@]}" "$name=s3cret"
        grep "^# $name .*is left out" job.conf
    done
}

@test "a TODO says what would differ" {
    while read -r setting difference; do
        sink 78 "$confluent" "${flat[@]}" transforms.f.add.headers=op "$setting"
        grep "^TODO: ${setting%%=*} .*$difference" job.conf
        [ "$(grep -c ^TODO job.conf)" -eq 1 ]
    done <<'END'
db.timezone=CET in UTC
connection.sslmode=require connect without
timestamp.fields.list=at milliseconds
value.converter.schema.content=x decode
transforms.f.predicate=p all records
transforms.f.add.fields=op wouldn't fill
transforms.f.route.by.field=a by the topic
transforms.f.replace.null.with.default=true write NULL
transforms.f.type=org.apache.kafka.connect.transforms.MaskField$Value unmasked
END
}

@test "variables stay in the database's address" {
    U=me H=localhost P=5432 sink 0 'connection.username=${env:U}@a' \
        'connection.url=jdbc:postgresql://${env:H}:${env:P}/d?sslrootcert=${env:U}'
    has 'output.database = postgresql://${env:U}%40a@${env:H}:${env:P}/d?sslrootcert=${env:U}'
    sink 78 'connection.url=${env:URL}'
    sink 78 'connection.username=${env:U:-s3cret}'
}

@test "the consumer's login is translated without its secrets" {
    sink 0 consumer.override.{security.protocol=SSL,ssl.truststore.password=s3cret}
    [[ $output == *ssl.ca.location* ]]
    printf 'consumer.override.%s\n' security.protocol=SASL_SSL sasl.mechanism=PLAIN \
        sasl.jaas.config=s3cret >>sink.properties
    oncesinkd --from-connect sink.properties >job.conf
    has 'security.protocol = SASL_SSL' 'sasl.mechanism = PLAIN'
    [[ $(<job.conf) == *sasl.username*sasl.password* && $(<job.conf) != *s3cret* ]]
}

@test "ValueToKey takes the key from the value" {
    local all=("${keyed[@]}"
        "${flat[@]}" "transforms.k.type=$kafka.ValueToKey" transforms.k.fields=id
        "transforms.e.type=$kafka.ExtractField\$Key" transforms.e.field=id
        "transforms.r.type=$kafka.ReplaceField\$Value")
    sink 0 "${all[@]}" transforms=f,k delete.enabled=true
    has 'output.table.key = value' 'output.table.key.fields = id' 'output.table.deletes = ignore'
    sink 0 "${all[@]}" transforms=r,k,e pk.fields=id transforms.r.renames=n:id
    has 'output.table.key.fields = n'
    sink 78 "${all[@]}" transforms=k,e pk.fields=other
    sink 78 "${all[@]}" transforms=k,r transforms.r.renames=id:n
    sink 78 "${all[@]}" transforms=k,f
}

@test "TimestampConverter is translated for milliseconds and ISO strings without an offset" {
    while read -r code setting; do
        sink "$code" transforms=t "transforms.t.type=$kafka.TimestampConverter\$Value" \
            transforms.t.{field=at,target.type=Timestamp,"$setting"}
    done <<'END'
0 unix.precision=milliseconds
0 format=yyyy-MM-dd HH:mm:ss
0 format=yyyy-MM-dd'T'HH:mm:ss.SSS'Z'
78 format=yyyy-MM-dd'T'HH:mm:ssXXX
78 format=yyyy-MM-dd HH:mm:ss.SSSSSS
78 format=yyyy-MM-dd
78 unix.precision=seconds
78 target.type=Date
END
}

@test "ReplaceField leaves the key and the mark of a delete alone" {
    local all=("${keyed[@]}"
        pk.fields=id transforms=r "transforms.r.type=$kafka.ReplaceField\$Value")
    sink 0 "${all[@]}" delete.enabled=true transforms.r.exclude=id,a,__deleted
    has 'output.table.exclude = a, __deleted'
    sink 0 "${all[@]}" transforms.r.exclude=__deleted
    sink 78 "${all[@]}" transforms.r.renames=id:ID
    sink 0 "${all[@]}" transforms.r.renames=id:ID quote.sql.identifiers=never
}

@test "a key may be a whole string, or the record's place" {
    sink 0 "${keyed[@]}" pk.fields=id key.converter=org.apache.kafka.connect.storage.StringConverter
    has 'key.format = string'
    sink 0 "${keyed[@]}" pk.mode=kafka
    has 'output.table.key = none'
    sink 78 "${keyed[@]}" pk.mode=kafka pk.fields=t,p,o
    routed 78 t u primary.key.mode=kafka
}

@test "the job creates nothing that would differ from the sink's" {
    sink 0 "${keyed[@]}" pk.mode=kafka auto.{create,evolve}=true
    [ "$(grep '^output.create' job.conf | tr -s ' ')" = 'output.create.columns = true' ]
    sink 0 schema.evolution=basic transforms=t "transforms.t.type=$kafka.TimestampConverter\$Value" \
        transforms.t.{field=at,target.type=Timestamp}
    [ "$(grep -c '^output.create' job.conf)" = 0 ]
}

@test "comments tell of Debezium's versions, the way back and the latency" {
    sink 0 "${keyed[@]}" "${flat[@]}" delete.enabled=true auto.evolve=true
    [[ $output == *3.1*'be ignore'*3.2*'be apply'*'way back'*batch.interval.ms* ]]
    sink 0 "${keyed[@]}" "${flat[@]}" transforms.f.delete.handling.mode=rewrite
    [[ $output == *3.1*'be mark'*3.2*'be ignore'* ]]
    sink 0 "${keyed[@]}" "${flat[@]}" delete.enabled=true transforms.f.drop.tombstones=false
    [[ $output != *'Debezium 3.1'* && $output != *'way back'* ]]
}
