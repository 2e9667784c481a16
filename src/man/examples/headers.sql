-- Adds the header `tenant`, and removes the header `trace`.
INSERT INTO output (key, value, timestamp, headers)
SELECT key, value, timestamp,
       set_header(headers, 'tenant', value ->> 'tenant', 'trace', NULL)
FROM batch;
