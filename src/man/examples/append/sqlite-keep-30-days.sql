-- Deletes the rows that are older than 30 days from a table `bank` that a job fills with --append.
-- Run this each hour, while the job runs. Rows without a timestamp stay. The job doesn't read
-- deleted records again. New rows reuse the space, so the files don't shrink.
--
-- Run sqlite-before-writing.sql first, in the same session of sqlite3 3.38 or later.
--
-- Don't compare kafka_timestamp with datetime('now', '-30 days'). Each number is less than that
-- text, so the DELETE would empty the table.
CREATE INDEX IF NOT EXISTS bank_time ON bank (kafka_timestamp);
DELETE FROM bank WHERE kafka_timestamp BETWEEN 0 AND unixepoch('now', '-30 days') * 1000;
