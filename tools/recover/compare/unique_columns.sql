-- The columns on which a unique index or an exclusion constraint of a table or its partitions may
-- depend. If one depends on the whole row or on a generated column, these are all columns.
--
--     psql -v id="'orders'::regclass" -f unique_columns.sql
WITH RECURSIVE tree (id) AS (
    SELECT (:id)::oid
    UNION
    SELECT inhrelid FROM pg_inherits, tree WHERE inhparent = id)
SELECT DISTINCT a.attname
FROM tree
JOIN pg_index ON indrelid = id AND (indisunique OR indisexclusion)
JOIN pg_attribute used
    ON used.attrelid = id
   AND (used.attnum = ANY (indkey)
        OR concat(indexprs, indpred) ~ format('varattno (0|%s) ', used.attnum))
JOIN pg_attribute a ON a.attrelid = id AND (a.attnum = used.attnum OR used.attgenerated <> '')
