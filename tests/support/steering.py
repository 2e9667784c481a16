"""What an administrator types to steer the tutorial's job as a service, and what the commands print.
test_readme.py follows these steps. Each step is a list of commands, settings and samples for `manual.resembles`."""

STEERING = {
    "kill": [
        "systemctl kill --signal=KILL oncesinkd@payments\n",

        "journalctl -u oncesinkd@payments -o cat\n",

        "…\n"
        "ready: job 'payments', ledger payments.db (…, batch 4), start …\n"
        "batch 5 settled: 1500 records of 1500 offsets in 307 ms, 0 ms after its tick, rate 115361/s, limited by cap\n",

        "oncesink-recover audit /etc/oncesink/payments.conf\n",

        "batches 1 to 5: all are there exactly once, with 5,098 records\n",
    ],
    "reload": [
        "rate.max.per.partition    = 1000\n",

        "systemctl reload oncesinkd@payments\n",

        "SIGHUP: the settings were read again\n"
        "rate.max.per.partition = 1000 from now on\n",
    ],
    "cap one topic": [
        "kafka-topics.sh --bootstrap-server localhost:9092 --create --topic refunds --partitions 1\n"
        "seq 20000 | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic refunds\n",

        "input.topics              = payments,refunds\n"
        "rate.max.per.partition    = payments=1000\n"
        "backpressure.enabled      = false\n",

        "systemctl restart oncesinkd@payments\n",

        "sqlite3 -readonly -box /var/lib/oncesink/payments/payments.db \\\n"
        "    'SELECT topic, sum(lag) AS lag FROM lag GROUP BY topic'\n",

        "┌──────────┬────────┐\n"
        "│  topic   │  lag   │\n"
        "├──────────┼────────┤\n"
        "│ payments │ 478402 │\n"
        "│ refunds  │ 0      │\n"
        "└──────────┴────────┘\n",
    ],
    "outage": [
        "systemctl stop oncesinkd@payments\n"
        "echo '{\"version\": 1, \"partitions\": [{\"topic\": \"payments\", \"partition\": 0, \"offset\": -1}]}' >lost.json\n"
        "kafka-delete-records.sh --bootstrap-server localhost:9092 --offset-json-file lost.json\n"
        "systemctl start oncesinkd@payments\n",

        "input 'payments' …, and the others go on; … offset 7200 is needed next, but the log begins at 168184: lost to retention. …\n",

        "systemctl stop oncesinkd@payments\n"
        "oncesink-recover mend /etc/oncesink/payments.conf\n",

        "to decide: payments[0] has lost its records from offset 7,200 to 168,183. …\n"
        "    to go on so: oncesink-recover accept-loss /etc/oncesink/payments.conf\n"
        "…\n",

        "oncesink-recover accept-loss --yes /etc/oncesink/payments.conf\n"
        "systemctl start oncesinkd@payments\n",

        "input 'payments'[0]: offsets 7200 to 168183 are lost to retention; going on after them …\n",
    ],
    "flood": [
        "systemctl stop oncesinkd@payments\n"
        "oncesink-recover skip --to-end --input payments --reason 'load test' /etc/oncesink/payments.conf\n",

        "…\n"
        "payments[1] jumps from offset 7698 to 165243\n"
        "payments[2] jumps from offset 7694 to 161821\n"
        "Up to 311,673 records are given up, without dead letters. What is in the outputs stays.\n"
        "To skip exactly these: oncesink-recover skip … --reason 'load test' --yes\n"
        "…\n",

        "systemctl start oncesinkd@payments\n"
        "oncesink-recover audit /etc/oncesink/payments.conf\n",

        "batches 1 to 11: all are there exactly once, with 40,098 records\n"
        "…\n"
        "payments[1] offsets 7698 to 165242 were skipped after batch 11: load test\n"
        "payments[2] offsets 7694 to 161820 were skipped after batch 11: load test\n",
    ],
    "backfill": [
        "job.name               = backfill\n"
        "bootstrap.servers      = localhost:9092\n"
        "input.topics           = invoices\n"
        "input.start            = 2026-01-30T00:00:00Z\n"
        "output.topic           = invoices-backfill\n"
        "output.create.topics   = true\n"
        "rate.max.per.partition = 1000\n",

        "oncesinkd --end-time 2026-01-31T00:00:00Z backfill.conf\n",

        "… info: batch 1 settled: 1000 records of 1000 offsets in 15 ms, 213 ms after its tick, limited by cap\n"
        "…\n"
        "… notice: reached the end: 1,440 records in …; the end time was 2026-01-31T00:00:00Z\n",
    ],
}
