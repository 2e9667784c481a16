-- Forwards orders over 100 euros, renames `amount` to `total`, and removes `card`.
INSERT INTO set_aside
SELECT topic, partition, offset, 'amount: not a number' FROM batch
WHERE NOT json_valid(value) OR value ->> 'amount' GLOB '*[^-0-9.]*'
   OR NOT ifnull(json_valid(value ->> 'amount'), 0);

INSERT INTO output (key, value, headers, timestamp)
SELECT key, json_remove(json_set(value, '$.total', value -> 'amount'), '$.amount', '$.card'),
       headers, timestamp
FROM batch WHERE CAST(value ->> 'amount' AS REAL) > 100;
