-- The last hour, and a count for each day in UTC, of a table `bank` that a job fills with
-- --append. kafka_timestamp is milliseconds since 1970, or -1 for a record without a timestamp.
-- Both queries leave those records out.
-- For local days, replace 'UTC' with a zone like 'Asia/Tokyo'.
SELECT * FROM bank
WHERE kafka_timestamp >= (extract(epoch FROM now() - interval '1 hour') * 1000)::bigint;

SELECT (to_timestamp(kafka_timestamp / 1000) AT TIME ZONE 'UTC')::date AS day, count(*)
FROM bank WHERE kafka_timestamp >= 0 GROUP BY 1 ORDER BY 1;
