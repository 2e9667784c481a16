-- What each shop has taken in.
CREATE TABLE IF NOT EXISTS revenue (shop TEXT PRIMARY KEY, cents INTEGER);

-- Orders without a price go to a dead-letter topic.
INSERT INTO set_aside
SELECT topic, partition, offset, 'no price' FROM batch
WHERE NOT json_valid(value) OR json_type(value, '$.cents') IS NOT 'integer';

-- The others are sent on as they are.
INSERT INTO output (partition, key, value, headers, timestamp)
SELECT partition, key, value, headers, timestamp FROM batch;

-- The table adds them up.
INSERT INTO revenue (shop, cents)
SELECT value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1
ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;
