#!/usr/bin/env bats
# Completion in bash: tools/completion.bash offers what the programs' --help has.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PATH=$root/build/${ONCESINK_PRESET:-debug}:$PATH
    source "$root/tools/completion.bash"
}

# What bash offers for a line that ends with the last word, one a line.
offered() {
    COMP_WORDS=("$@")
    COMP_CWORD=$(($# - 1))
    COMPREPLY=()
    _oncesink "$1" "${!#}" "${COMP_WORDS[COMP_CWORD - 1]}"
    printf '%s\n' "${COMPREPLY[@]}"
}

# Every long option in a program's --help.
options_of() { "$@" --help | grep -oE '^ +(-., )? *--[a-z-]+=?' | grep -oE -- '--.*' | sort; }

@test "every option, command and setting is offered" {
    diff <(offered oncesinkd -- | sort) <(options_of oncesinkd)
    for program in oncesink-recover oncesink-simulate; do
        diff <(offered $program --) <(printf '%s\n' --help --usage --version)
        commands=$(offered $program '')
        [ "$(wc -w <<<"$commands")" -ge 3 ]
        for command in $commands; do
            $program "$command" --help >/dev/null
            diff <(offered $program "$command" -- | sort) <(options_of $program "$command")
        done
    done
    diff <(offered oncesinkd --set '' | sort) \
        <(oncesinkd --help | grep -oE '^  [a-z]+(\.[a-z]+)+ ' | tr -d ' ' | sed 's/$/=/' | sort)
}

@test "values are offered where --help names them, also after a '='" {
    [ "$(offered oncesink-recover resolve x.conf --assume '' | xargs)" = 'delivered missing' ]
    [ "$(offered oncesink-recover resolve x.conf -a d)" = delivered ]
    [ "$(offered oncesink-recover resolve x.conf --assume = | xargs)" = 'delivered missing' ]
    [ "$(offered oncesink-recover resolve x.conf --assume = m)" = missing ]
    [ "$(offered oncesinkd --set = job.n)" = job.name= ]
    [ "$(offered oncesink-simulate run -X job.n)" = job.name= ]
}

@test "file names are left to bash" {
    complete -p oncesinkd | grep -q -- '-o default'
    for line in 'oncesinkd or' 'oncesinkd --config or' 'oncesink-recover status or' \
        'oncesink-recover backup a or' 'oncesink-simulate run --config or'; do
        # shellcheck disable=SC2086
        [ -z "$(offered $line)" ]
    done
}
