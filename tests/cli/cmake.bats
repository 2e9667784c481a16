#!/usr/bin/env bats
# What `cmake -B build` finds, and what it says of the rest. Nothing is compiled.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    cd "$BATS_TEST_TMPDIR" || return
    export XDG_CACHE_HOME=$PWD/cache PKG_CONFIG_LIBDIR=$PWD PKG_CONFIG_PATH=
    for module in rdkafka sqlite3 yyjson zlib liblz4 libzstd libsasl2 openssl libmicrohttpd libcurl libpq; do
        system_has $module 99
    done
}

system_has() { printf 'Name: %s\nDescription:\nVersion: %s\n' "$1" "$2" >"$1.pc"; }

# rdkafka_in FOLDER HEADER_TEXT
rdkafka_in() {
    mkdir -p "$1"/{lib,include/librdkafka}
    touch "$1/lib/librdkafka.a"
    echo "$2" >"$1/include/librdkafka/rdkafka.h"
}

configure() { cmake -S "$root" -B "$PWD/build" -G Ninja "$@"; }

@test "the system's libraries are enough, and the summary tells what that costs" {
    run configure -DJEMALLOC=OFF -DLOWDOWN=OFF
    [ "$status" -eq 0 ]
    [[ $output == *"It is unpatched"*jemalloc-devel*"can't read MySQL"*"no man pages"*libcmocka-dev* ]]
    system_has cmocka 1.1
    configure
    ctest --test-dir build -N | grep -c unit/test_tick
    [ "$(grep -c -e -Werror build/compile_commands.json)" -eq 0 ]
}

@test "one run names the packages of all that is missing or too old" {
    rm libpq.pc
    system_has sqlite3 3.37
    run configure -DONCESINK_TESTS=ON
    [ "$status" -eq 1 ]
    [[ $output == *"apt-get install libsqlite3-dev libpq-dev libcmocka-dev"* ]]
    [[ $output == *"dnf install sqlite-devel libpq-devel libcmocka-devel"* ]]
}

@test "a patched librdkafka comes before the system's, unless that is asked for" {
    rdkafka_in cache/oncesink/librdkafka-2.8.0 '#define ONCESINK_RDKAFKA_ONE_REQUEST'
    [[ $(configure) == *"librdkafka-2.8.0, with Oncesink's patches"* ]]
    [[ $(configure -DONCESINK_SYSTEM_RDKAFKA=ON) == *"It is unpatched"* ]]
}

@test "a librdkafka with the patches of an earlier release gets a warning" {
    local made=cache/oncesink/librdkafka-2.8.0
    rdkafka_in $made '#define ONCESINK_RDKAFKA_ONE_REQUEST'
    sha256sum "$root"/tools/librdkafka/*.patch >$made/stamp
    run configure
    [ "$status" -eq 0 ]
    [[ $output != *Warning* ]]
    sed -i /aborted-twice/d $made/stamp
    run configure
    [ "$status" -eq 0 ]
    [[ $output == *Warning*aborted-twice.patch*tools/setup* ]]
}

@test "a preset takes no unpatched librdkafka for a patched one" {
    run configure --preset release
    [ "$status" -eq 1 ]
    [[ $output == *"No librdkafka 2.8"* ]]
    rdkafka_in own ''
    run configure --preset release -DONCESINK_RDKAFKA_ROOT=own
    [ "$status" -eq 1 ]
    [[ $output == *lacks*.patch* ]]
}
