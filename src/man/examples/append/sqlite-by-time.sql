-- The last hour, and a count for each day in UTC, of a table `bank` that a job fills with
-- --append. kafka_timestamp is milliseconds since 1970, or -1 for a record without a timestamp.
-- Both queries leave those records out.
-- For local days, add 'localtime' after 'unixepoch'. This needs sqlite3 3.38 or later.
SELECT * FROM bank WHERE kafka_timestamp >= unixepoch('now', '-1 hour') * 1000;

SELECT date(kafka_timestamp / 1000, 'unixepoch') AS day, count(*)
FROM bank WHERE kafka_timestamp >= 0 GROUP BY 1 ORDER BY 1;
