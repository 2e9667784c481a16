-- Sends invalid orders to the dead-letter topic, and forwards the others.
--
-- For a number that may have decimals, write: ifnull(json_type(value, '$.amount'), '') NOT IN
-- ('integer', 'real'). Without ifnull, a record that lacks the field would pass.
INSERT INTO set_aside
SELECT topic, partition, offset, reason
FROM (SELECT *, CASE
          WHEN value IS NULL                                THEN 'no value'
          WHEN NOT json_valid(value)                        THEN 'not JSON'
          WHEN json_type(value, '$.shop') IS NOT 'text'     THEN 'shop: not a string'
          WHEN json_type(value, '$.cents') IS NOT 'integer' THEN 'cents: not an integer'
      END AS reason FROM batch)
WHERE reason IS NOT NULL;

INSERT INTO output (key, value, headers, timestamp)
SELECT key, value, headers, timestamp FROM batch;
