-- Deletes the rows that are older than 30 days from a table `bank` that a job fills with --append.
-- Run this each hour, while the job runs. Rows without a timestamp stay. The job doesn't read
-- deleted records again. New rows reuse the space, so the files don't shrink.
CREATE INDEX CONCURRENTLY IF NOT EXISTS bank_time ON bank (kafka_timestamp);
DELETE FROM bank
WHERE kafka_timestamp BETWEEN 0 AND (extract(epoch FROM now() - interval '30 days') * 1000)::bigint;
