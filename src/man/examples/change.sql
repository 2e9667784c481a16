-- Forwards orders over 100 euros, renames `amount` to `total`, and removes `card`.
--
-- Renaming a missing field creates the field as null.
-- Python and PHP escape names beyond ASCII. The arrows, json_set and json_remove still find an
-- escaped name. For json_each, and for paths that the SQL computes, write json(value), which
-- unescapes the names.
INSERT INTO set_aside
SELECT topic, partition, offset, 'amount: not a number' FROM batch
WHERE NOT json_valid(value) OR value ->> 'amount' GLOB '*[^-0-9.]*'
   OR NOT ifnull(json_valid(value ->> 'amount'), 0);

INSERT INTO output (key, value, headers, timestamp)
SELECT key, json_remove(json_set(value, '$.total', value -> 'amount'), '$.amount', '$.card'),
       headers, timestamp
FROM batch WHERE CAST(value ->> 'amount' AS REAL) > 100;
