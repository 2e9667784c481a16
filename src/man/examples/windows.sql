-- Sends each shop's revenue per minute of event time (tumbling windows). A window closes when all
-- partitions are 30 s past its end. Late records are set aside.
--
-- For a quiet topic, set pipeline.idle.ms to 90 s or more. The SQL runs only once without records,
-- and the last window must be over by then.
CREATE TABLE IF NOT EXISTS minute (
    start INTEGER, shop TEXT, cents INTEGER NOT NULL, PRIMARY KEY (start, shop)) STRICT;
CREATE TABLE IF NOT EXISTS closed (id INTEGER PRIMARY KEY, until INTEGER NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS reached (
    topic TEXT, partition INTEGER, time INTEGER NOT NULL, seen INTEGER NOT NULL,
    PRIMARY KEY (topic, partition)) STRICT;

-- Each partition's watermark. Timestamps in the future count as now.
INSERT INTO reached
SELECT topic, partition, max(min(timestamp, batch_time())), batch_time() FROM batch GROUP BY 1, 2
ON CONFLICT DO UPDATE SET time = max(time, excluded.time), seen = excluded.seen;

-- Idle partitions don't hold a window open.
DELETE FROM reached WHERE seen < batch_time() - 60000 OR NOT EXISTS (SELECT 1 FROM batch);

-- Put your checks here.
INSERT INTO set_aside
SELECT topic, partition, offset, 'late' FROM batch WHERE timestamp < (SELECT until FROM closed);

INSERT INTO minute
SELECT timestamp / 60000 * 60000, value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1, 2
ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;

INSERT INTO closed
SELECT 1, (ifnull(min(time), batch_time()) - 30000) / 60000 * 60000 FROM reached
WHERE true ON CONFLICT DO UPDATE SET until = max(until, excluded.until);

INSERT INTO output (key, value)
SELECT shop, json_object('minute', start, 'cents', cents)
FROM minute WHERE start < (SELECT until FROM closed);
DELETE FROM minute WHERE start < (SELECT until FROM closed);
