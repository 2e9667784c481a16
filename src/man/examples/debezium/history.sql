-- Keeps one row for each change of each table. This is a second job beside the copy of
-- oncesink-debezium(7). It reads JSON with schemas. Run history-table.sql first; history.conf has
-- the job's settings.
--
-- `op` is r for a row of a snapshot, c for an insert, u for an update, d for a delete and t for a
-- truncate. `kafka_offset` orders the changes of a key. `after` is the new row, with decimals and
-- times converted, and with Debezium's placeholder for an unchanged TOAST value. An event that
-- Debezium repeats is there twice.
INSERT INTO db.history (topic, kafka_partition, kafka_offset, op, changed, key, after)
SELECT topic, partition, offset, kafka_value ->> '$.payload.op',
       kafka_value ->> '$.payload.source.ts_ms', typed_key,
       iif(kafka_value ->> '$.payload.op' = 't', NULL, typed_value)
FROM batch_changes WHERE kafka_value IS NOT NULL;
