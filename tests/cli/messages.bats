#!/usr/bin/env bats
# oncesink-troubleshooting(7) and the source's messages agree: see messages.py. No Kafka.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    cd "$BATS_TEST_TMPDIR" || return
}

@test "each quoted message is in the source, and each kind of warning on the troubleshooting page" {
    python3 "$root/tests/cli/messages.py" "$root"
}

@test "a warning about rows without a kind, and a reworded message, are noticed" {
    mkdir tools
    cp -r "$root/src" .
    cp -r "$root/tools/recover" tools
    cat >>src/table/target/target.c <<'END'
    log_warning("a new " "warning");
    log_warning("%s", text);
    log_line(is_bad ? LOG_WARNING : LOG_INFO, "a new line");
    warning_say(WARN_ZERO_KEY, subject, "a new loss");
    drift_add_sign(drift, "a new sign", names, effect);
END
    echo '    log_warning("a rare message with its own fix");' >>src/ledger/ledger_open.c
    sed -i 's/the ledger is stale/the ledger is dusty/' src/man/oncesink-troubleshooting.7.md
    sed -i 's/the repair would delete/the repair would mislay/' src/man/oncesink-recover.8.md
    run python3 "$root/tests/cli/messages.py" .
    [ "$status" -eq 1 ]
    for words in 'a new '{warning,line,loss,sign} 'warnings: %s' 'is dusty' 'would mislay' 'WARN_ZERO_KEY has 2'; do
        [[ $output == *"$words"* ]] || { echo "$words: $output"; return 1; }
    done
    [[ $output != *'a rare message'* ]]
}

@test "a test that looks for a sentence that no program says is noticed" {
    mkdir tests tools
    cp -r "$root/src" .
    cp -r "$root/tools/recover" tools
    cat >tests/test_blind.py <<'END'
assert "the ledger is dusty" not in done.complaint
assert f"{count} records went up in smoke" in answer.text
job.service.await_log(r"waiting \d+ s for better weather")
assert "the ledger is stale" not in service.log() and "the table t is new and empty" in service.log()
END
    run python3 "$root/tests/cli/messages.py" .
    [ "$(grep -o '^test_blind.py:[0-9]*' <<<"$output" | sort | xargs)" = "$(echo test_blind.py:{1,2,3})" ]
}
