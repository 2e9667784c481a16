#!/usr/bin/env bash
# run.sh [NAME...]: fuzzes these targets of the preset `fuzz`, or all, one after another.
#
#   ONCESINK_FUZZ_SECONDS   for each target; default: 30, and 180 with ONCESINK_SOAK=1
#   ONCESINK_SEED           libFuzzer's seed; default: a random one
#
# Each target begins with corpus/NAME, which is only read. Its log and a failing input stay in
# build/fuzz/found.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1

seconds=30
[ -z "${ONCESINK_SOAK:-}" ] || seconds=180
seconds=${ONCESINK_FUZZ_SECONDS:-$seconds}
seed=${ONCESINK_SEED:-$((RANDOM * 32768 + RANDOM + 1))}
found=build/fuzz/found
# For libFuzzer, 0 means no end, or a seed of its own.
if ! [[ "$seconds $seed" =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]]; then
    echo "ONCESINK_FUZZ_SECONDS and ONCESINK_SEED must be whole numbers above 0" >&2
    exit 64
fi
[ $# -gt 0 ] || set -- tests/fuzz/corpus/*
mkdir -p "$found" && grown=$(mktemp -d) || exit 1
trap 'rm -rf "$grown"' EXIT

echo "ONCESINK_SEED=$seed"
bad=0
for name in "${@##*/}"; do
    program=build/fuzz/tests/fuzz/fuzz_$name log=$found/$name.log
    options=(-seed="$seed" -max_total_time="$seconds" -timeout=60 -close_fd_mask=3
        -entropic_scale_per_exec_time=1 -print_funcs=0 -artifact_prefix="$found/$name-"
        "$grown/$name" "tests/fuzz/corpus/$name")
    [ ! -f "tests/fuzz/$name.dict" ] || options+=(-dict="tests/fuzz/$name.dict")
    mkdir -p "$grown/$name"
    # A search for leaks takes as long as many inputs. So there is one at the exit, and only if that
    # finds a leak, one after each input that was kept.
    if "$program" -detect_leaks=0 "${options[@]}" >"$log" 2>&1; then
        echo "$name passed with the seed $seed: $(grep -a '^Done ' "$log")"
        continue
    fi
    bad=1
    if grep -aq 'ERROR: LeakSanitizer' "$log"; then
        sed -i '/Test unit written to/d' "$log" # an empty one
        "$program" -runs=0 "${options[@]}" >>"$log" 2>&1
    fi
    grep -av '^#[0-9]' "$log" | head -n 50
    echo "FAILED $name with the seed $seed; see $log"
    sed -n "s|.*Test unit written to |FAILED input, to run it again: $program |p" "$log"
done
exit $bad
