-- A struct partition (diff_partitions.c) for each partitioned table and each partition, by oid.
-- It waits for no lock.
--
--     psql -f partitions.sql
SELECT c.oid AS id,
       (SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid AND relispartition) AS parent,
       nspname,
       relname,
       format('%I.%I', nspname, relname) AS sql_name,
       (SELECT concat(partstrat, ARRAY (SELECT attname FROM pg_attribute
                                        WHERE attrelid = c.oid AND attnum = ANY (partattrs)
                                        ORDER BY 1))
        FROM pg_partitioned_table WHERE partrelid = c.oid
       ) AS key,
       -- Columns that a later transaction has defined than the table's oldest one.
       (SELECT string_agg('/' || attname || '/', '')
        FROM (SELECT attname, age(xmin) < max(age(xmin)) OVER () AS is_newer
              FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) a
        WHERE is_newer
       ) AS new_columns
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE (relkind = 'p' OR (relispartition AND relkind IN ('r', 'f'))) AND relpersistence <> 't'
ORDER BY c.oid
