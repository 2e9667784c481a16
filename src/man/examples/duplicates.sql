-- Sends only the first record of each id within an hour.
--
-- To deduplicate by key, write key instead of value ->> 'id'. To keep the ids for ever, remove the
-- DELETE; each id takes about 100 bytes.
CREATE TABLE IF NOT EXISTS seen (
    id TEXT PRIMARY KEY, topic TEXT, partition INTEGER, offset INTEGER, until INTEGER) STRICT;
CREATE INDEX IF NOT EXISTS seen_until ON seen (until);

DELETE FROM seen WHERE until <= batch_time();

INSERT INTO set_aside
SELECT topic, partition, offset, 'no id' FROM batch
WHERE NOT json_valid(value) OR ifnull(value ->> 'id', '') = '';

INSERT INTO seen SELECT value ->> 'id', topic, partition, offset, batch_time() + 3600000 FROM batch
WHERE true ON CONFLICT DO NOTHING;

INSERT INTO output (key, value, headers, timestamp)
SELECT b.key, b.value, b.headers, b.timestamp FROM batch b JOIN seen s ON s.id = b.value ->> 'id'
WHERE (s.topic, s.partition, s.offset) = (b.topic, b.partition, b.offset);
