# A rule file for Prometheus, with the alerts of oncesink-monitoring(7).
#
# Change two names: give each of your jobs a rule like OncesinkAbsent, in place of "orders", and put
# the name of your scrape job into OncesinkUnreachable. `for` lets a restart pass without an alert.
groups:
  - name: oncesink
    rules:
      - alert: OncesinkFailed
        expr: oncesink_up == 0
        for: 1m
        annotations:
          summary: "Job {{ $labels.job_name }} has failed."
      - alert: OncesinkAbsent
        expr: absent(oncesink_up{job_name="orders"})
        for: 1m
        annotations:
          summary: "Job {{ $labels.job_name }} is stopped, or has wrong settings."
      - alert: OncesinkUnreachable
        expr: up{job="oncesink"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} doesn't answer."
      - alert: OncesinkMetricsStale
        expr: time() - oncesink_metrics_timestamp_seconds > 60
        annotations:
          summary: "Job {{ $labels.job_name }} was killed, or hangs."
      - alert: OncesinkLag
        expr: oncesink_input_lag > 100000
        annotations:
          summary: "Job {{ $labels.job_name }} is more than 100,000 offsets behind in {{ $labels.topic }}[{{ $labels.partition }}]."
      - alert: OncesinkLagSeconds
        expr: oncesink_input_lag_seconds > 300
        annotations:
          summary: "Job {{ $labels.job_name }} is more than five minutes behind in {{ $labels.topic }}[{{ $labels.partition }}]."
      - alert: OncesinkBlocked
        expr: min_over_time(oncesink_held_up[5m]) > 0
        annotations:
          summary: "Job {{ $labels.job_name }} has been blocked for five minutes."
      - alert: OncesinkSlowBatch
        expr: oncesink_in_doubt_batches > 0 and time() - oncesink_last_batch_timestamp_seconds > 600
        annotations:
          summary: "Job {{ $labels.job_name }} has a batch in doubt, and has settled none for ten minutes."
      - alert: OncesinkMissingInput
        expr: oncesink_missing_inputs > 0
        annotations:
          summary: "Job {{ $labels.job_name }} has an input that is missing or paused."
      - alert: OncesinkDuplicates
        expr: increase(oncesink_doubled_records_total[1h]) > 0
        annotations:
          summary: "Job {{ $labels.job_name }} has noticed duplicates in an output."
      - alert: OncesinkDeadLetters
        expr: increase(oncesink_set_aside_records_total[1h]) > 0
        annotations:
          summary: "Job {{ $labels.job_name }} has set records aside."
      - alert: OncesinkCopyWarning
        expr: increase(oncesink_copy_warnings_total[1h]) > 0
        annotations:
          summary: "Job {{ $labels.job_name }} warns that a table may be wrong: {{ $labels.kind }}."
      - alert: OncesinkFirstCopyWarning
        expr: oncesink_copy_warnings_total > 0 unless oncesink_copy_warnings_total offset 1h
        annotations:
          summary: "Job {{ $labels.job_name }} warns that a table may be wrong: {{ $labels.kind }}."
