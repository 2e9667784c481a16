-- Keeps the last record of each key in a table. A tombstone deletes its key.
CREATE TABLE IF NOT EXISTS latest (key TEXT PRIMARY KEY, value TEXT) STRICT;

INSERT INTO latest SELECT key, value FROM batch
WHERE true ON CONFLICT DO UPDATE SET value = excluded.value;

DELETE FROM latest WHERE value IS NULL AND key IN (SELECT key FROM batch);
