#!/usr/bin/env bats
# tools/setup and tools/library, on systems that stand-ins in PATH play. The sources are tiny, and
# their makers are a folder. test_package.py runs the real ones.

setup() {
    local program
    cd "$BATS_TEST_TMPDIR" || return
    mkdir -p tools bin makers mine source/src
    cp "$BATS_TEST_DIRNAME"/../../tools/{setup,library} tools/
    for program in ar as awk bash cat cp curl cut dirname env find grep gzip mkdir mktemp mv rm sh \
        sha256sum sort tail tar tr; do
        ln -s "$(PATH=/usr/bin command -v $program)" bin/
    done
    ln -s "$(command -v gcc)" "$(command -v cmake)" bin/
    pin 'int answer = 42;'
    unset ONCESINK_SOURCES
}

# pin CODE: the makers publish a yyjson of that code.
pin() {
    local sum
    echo "$1" | tee source/src/yyjson.h >source/src/yyjson.c
    tar -czf makers/y.tar.gz source
    sum=$(sha256sum <makers/y.tar.gz | cut -d ' ' -f 1)
    printf "yyjson 1 $sum %s\n" debian:pool/y.tar.gz "file://$PWD/makers/y.tar.gz" >tools/sources.txt
}

there() { PATH=$PWD/bin XDG_CACHE_HOME=$PWD/cache "$@"; }
stand_in() { rm -f "$1" && printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# A user without root, on a system with apt that has all packages but those that match $1.
user_lacks() {
    grep -oE '[a-z0-9+-]+' tools/setup | grep -vxE "$1" | sed 's/$/ installed/' >installed
    stand_in bin/dpkg-query 'cat installed'
    stand_in bin/apt-get 'echo "apt got $*"'
    stand_in bin/id 'echo 1000'
    stand_in bin/pkg-config true
    stand_in tools/library 'shift 2; echo "built $*"'
}

@test "without apt a source comes from its makers, and is built once" {
    there tools/library build made yyjson
    nm made/yyjson-1/lib/libyyjson.a | grep answer
    rm -r makers
    there tools/library build made yyjson
}

@test "a source comes through apt's list of mirrors" {
    mkdir -p mirror lists/auxfiles
    mv makers mirror/pool
    echo "copy:$PWD/mirror" >debian.list
    echo "deb mirror+file://$PWD/debian.list stable main" >sources.list
    echo "Dir::Etc::sourcelist \"$PWD/sources.list\"; Dir::Etc::sourceparts \"$PWD/mine\";" >apt.conf
    echo "Dir::State::lists \"$PWD/lists\"; Dir::Cache \"$PWD/mine\";" >>apt.conf
    APT_CONFIG=$PWD/apt.conf tools/library build made yyjson
    ls lists/auxfiles/*debian.list # apt keeps the list here, and not in the system's folder
}

@test "a source with another checksum is refused" {
    tar -czf makers/y.tar.gz source tools
    run there tools/library build made yyjson
    [[ $status == 1 && $output == *"is refused: its checksum"*ONCESINK_SOURCES* && -z $(ls made) ]]
}

@test "with ONCESINK_SOURCES only that folder is read, and the checksum picks the file" {
    tar -czf mine/another.tar.gz source tools
    ONCESINK_SOURCES=mine run there tools/library build made yyjson
    [[ $status == 1 && $output == *"no archive in mine"*makers/y.tar.gz* ]]
    there tools/library fetch mine yyjson
    rm -r makers
    ONCESINK_SOURCES=mine there tools/library build made yyjson
}

@test "a build that fails shows why, and leaves nothing" {
    pin '#error broken'
    run there tools/library build made yyjson
    [[ $status == 1 && $output == *"#error broken"* && -z $(ls made) ]]
}

@test "without root, one command installs what is missing, also if sudo refuses" {
    user_lacks 'curl|lowdown'
    for _ in without_sudo refused; do
        run there tools/setup build
        [ "$status" = 1 ]
        [ "${lines[-1]}" = "    apt-get update && apt-get install -y --no-install-recommends curl lowdown" ]
        stand_in bin/sudo false
    done
    stand_in bin/sudo '"$@"'
    [[ $(there tools/setup build) == *"apt got"*"curl lowdown"*"built librdkafka yyjson"* ]]
}

@test "one message names each program that is missing or too old, before anything is installed" {
    user_lacks curl
    stand_in bin/gcc 'echo "gcc (Debian 12.2.0-14+deb12u1) 12.2.0"'
    stand_in bin/python3 'echo "Python 3.9.2"'
    stand_in bin/java 'echo "openjdk 25 2025-09-16"'
    stand_in bin/javac 'echo "javac 26.0.1"'
    stand_in bin/go '[ "$1" = version ] && echo "go version go1.26.4 linux/amd64"'
    run there tools/setup bench
    [ "$status" = 1 ]
    [ "$output" = "setup: these programs must be in PATH. On Debian, tools/toolchain installs all but Go:
    gcc 16 or later (found: 12.2.0)
    python3 3.15 or later (found: 3.9.2)
    mvn 3.10 or later (found: none)
    go 1.27 or later (found: 1.26.4)" ]
}

@test "an environment is made anew for another Python or another list, and only then" {
    user_lacks nothing
    stand_in pip true
    python_is() {
        stand_in bin/python3 "case \$1 in
            --version) echo Python $1 ;;
            -c) echo \$0 ;;
            -m) mkdir -p \$3/bin; cp pip \$3/bin ;;
            esac"
    }
    ln -s "$(command -v cmp)" bin/
    echo mkdocs==1 >tools/site.txt
    python_is 3.15.0
    [[ $(there tools/setup site) == *installing* ]]
    [ -z "$(there tools/setup site)" ]
    python_is 3.16.0
    [[ $(there tools/setup site) == *installing* ]]
    echo mkdocs==2 >tools/site.txt
    [[ $(there tools/setup site) == *installing* ]]
}

@test "with dnf, the command is dnf's" {
    user_lacks nothing
    rm bin/{apt-get,dpkg-query}
    stand_in bin/dnf false
    stand_in bin/rpm '[ "$3" != libpq-devel ]'
    run there tools/setup build
    [[ $status == 1 && ${lines[-1]} == "    dnf install -y libpq-devel" ]]
}

@test "an optional package needs no root" {
    user_lacks lowdown
    run there tools/setup build
    [[ $status == 0 && $output == *"going on without"*lowdown* ]]
}

@test "SQLite is built only where the system's is too old" {
    user_lacks nothing
    ln -sf "$(command -v pkg-config)" bin/
    for version in 3.37.2 3.40.1; do
        printf 'Name: SQLite\nDescription:\nVersion: %s\n' $version >sqlite3.pc
        PKG_CONFIG_PATH=$PWD there tools/setup build >$version
    done
    [ "$(grep -l 'built sqlite' 3.*)" = 3.37.2 ]
}
