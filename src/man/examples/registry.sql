-- Reads JSON after a schema registry's five-byte prefix, and sends it without the prefix.
CREATE TEMP VIEW plain AS
SELECT *, CAST(substr(CAST(value AS BLOB), 6) AS TEXT) AS json FROM batch;

INSERT INTO output (key, value) SELECT key, json FROM plain WHERE json ->> 'country' = 'DE';
