#!/usr/bin/env bats
# What `cmake -B build` finds, what it has tools/library build, and what it says of the rest. The tree
# has tiny stand-ins for librdkafka's source and for its patches.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    cd "$BATS_TEST_TMPDIR" || return
    export XDG_CACHE_HOME=$PWD/cache PKG_CONFIG_LIBDIR=$PWD PKG_CONFIG_PATH=
    for module in sqlite3 yyjson zlib liblz4 libzstd libsasl2 openssl libmicrohttpd libcurl libpq; do
        system_has $module 99
    done
    mkdir tree
    ln -s "$root"/* tree/
    rm -f tree/tools tree/build
    cp -r "$root/tools" tree/
    rm tree/tools/librdkafka/*.patch
    patch_adds first

    mkdir -p sources rdkafka/packaging/cmake/try_compile
    cat >rdkafka/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(stand_in NONE)
file(GLOB added *.added)
file(WRITE system "${CMAKE_SYSTEM_PROCESSOR}")
install(FILES system DESTINATION lib RENAME librdkafka.a)
install(FILES ${added} DESTINATION include)
END
    source_is librdkafka 2.8.0 rdkafka >tree/tools/sources.txt
    export ONCESINK_SOURCES=$PWD/sources
    made=cache/oncesink/librdkafka-2.8.0
}

system_has() { printf 'Name: %s\nDescription:\nVersion: %s\n' "$1" "$2" >"$1.pc"; }

# source_is NAME VERSION FOLDER: packs the folder, and prints its line of sources.txt.
source_is() {
    tar -czf "sources/$1.tar.gz" "$3"
    echo "$1 $2 $(sha256sum <"sources/$1.tar.gz" | cut -d ' ' -f 1) file://$PWD/sources/$1.tar.gz"
}

patch_adds() { printf -- '--- /dev/null\n+++ b/%s.added\n@@ -0,0 +1 @@\n+x\n' "$1" >"tree/tools/librdkafka/$1.patch"; }

configure() { cmake -S "$PWD/tree" -B "$PWD/build" -G Ninja "$@"; }

@test "the optional libraries may be missing, and the summary tells what that costs" {
    run configure -DJEMALLOC=OFF -DLOWDOWN=OFF
    [ "$status" -eq 0 ]
    [[ $output == *jemalloc-devel*"can't read MySQL"*"no man pages"*libcmocka-dev* ]]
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
    [ ! -e $made ]
}

@test "librdkafka is built once, even if the system has one" {
    system_has rdkafka 99
    [[ $(configure) == *"$made, with Oncesink's patches"*"building librdkafka"* ]]
    [ -f $made/include/first.added ]
    rm -r build sources
    run configure
    [[ $status == 0 && $output != *building* ]]
}

@test "a build makes librdkafka again when a patch is added, changed or removed" {
    configure
    patch_adds second
    ninja -C build build.ninja
    [ -f $made/include/second.added ]
    sed -i s/+x/+y/ tree/tools/librdkafka/second.patch
    ninja -C build build.ninja
    [ "$(cat $made/include/second.added)" = y ]
    rm tree/tools/librdkafka/second.patch
    ninja -C build build.ninja
    [ ! -e $made/include/second.added ]
}

@test "without its source, no outdated librdkafka is taken" {
    configure
    patch_adds second
    rm sources/*
    run configure
    [[ $status == 1 && $output == *ONCESINK_SOURCES*"could not build librdkafka"* ]]
}

@test "a librdkafka that an option names must have exactly our patches" {
    tree/tools/library build own librdkafka
    configure -DONCESINK_RDKAFKA_ROOT="$PWD/own/librdkafka-2.8.0"
    patch_adds second
    run configure
    [[ $status == 1 && $(tr -s ' \n' ' ' <<<"$output") == *"lacks this release's second.patch"*"tools/library build"* ]]
    tree/tools/library build own librdkafka
    rm tree/tools/librdkafka/first.patch
    run configure
    [[ $status == 1 && $(tr -s ' \n' ' ' <<<"$output") == *"has a patch that this release doesn't have"* ]]
    rm own/*/stamp
    run configure
    [[ $status == 1 && $(tr -s ' \n' ' ' <<<"$output") == *"has no stamp"* ]]
    [ ! -e $made ]
    configure -DONCESINK_RDKAFKA_ROOT=
}

@test "yyjson is built if the system has none" {
    rm yyjson.pc
    mkdir -p json/src
    touch json/src/yyjson.{c,h}
    source_is yyjson 0.10.0 json >>tree/tools/sources.txt
    [[ $(configure) == *"building yyjson"* ]]
}

@test "a cross build has a librdkafka of its own" {
    configure -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=other
    [ "$(cat build/libraries/librdkafka-2.8.0/lib/librdkafka.a)" = other ]
    [ ! -e $made ]
}
