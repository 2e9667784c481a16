# Finds checks in bats files that can't fail. Under `set -e`, bash goes on after `! A`, and after a
# false A in `A && B`. Both are fine as a condition, before ||, in (…), and in a one-line function.

{ line = line $0 }
/(\\|&&|\|)$/ { next } # the command goes on

{
    gsub(/\\./, "", line)
    gsub(/'[^']*'|"[^"]*"|(^| )#.*/, "", line)
    sub(/^ *[a-z_]+\(\) \{.*\}/, "", line)
    gsub(/ \]\]/, ")", line)
    gsub(/\[\[ /, "(", line)
    while (gsub(/\([^()]*\)/, "", line)) {}
    gsub(/; \}/, "", line)
    count = split(line, commands, ";")
    for (i = 1; i <= count; i++) {
        command = commands[i]
        if (command ~ /^ *(if|elif|while|until) /) continue
        sub(/.*\|\|/, "", command)
        if (command ~ /&&|^ *((then|else|do) +)?! /) {
            print FILENAME ":" FNR ": this check can't fail: give each command its own line, or add `|| false`"
            found = 1
        }
    }
    line = ""
}

END { exit found }
