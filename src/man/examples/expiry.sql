-- Reports devices that have been silent for a minute, and forgets them.
CREATE TABLE IF NOT EXISTS device (name TEXT PRIMARY KEY, until INTEGER NOT NULL) STRICT;
CREATE INDEX IF NOT EXISTS device_until ON device (until);

INSERT INTO device SELECT key, batch_time() + 60000 FROM batch
WHERE true ON CONFLICT DO UPDATE SET until = excluded.until;

INSERT INTO output (key, value) SELECT name, 'silent' FROM device WHERE until <= batch_time();
DELETE FROM device WHERE until <= batch_time();
