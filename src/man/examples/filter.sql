-- Forwards the orders from Germany unchanged.
INSERT INTO output (key, value, headers, timestamp)
SELECT key, value, headers, timestamp FROM batch WHERE value ->> 'country' = 'DE';
