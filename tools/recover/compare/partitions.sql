-- A struct partition (diff_partitions.c) for each partitioned table and each partition, by oid.
-- It waits for no lock.
--
--     psql -f partitions.sql
SELECT c.oid AS id,
       (SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid AND relispartition) AS parent,
       has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS is_readable,
       nspname,
       relname,
       format('%I.%I', nspname, relname) AS sql_name,
       -- A letter for the strategy, and the columns, each behind a slash.
       (SELECT concat(partstrat, (SELECT string_agg('/' || attname, '' ORDER BY n)
                                  FROM unnest(partattrs::int2[]) WITH ORDINALITY k (attnum, n)
                                      JOIN pg_attribute USING (attnum)
                                  WHERE attrelid = c.oid))
        FROM pg_partitioned_table WHERE partrelid = c.oid
       ) AS key,
       -- The columns behind the last one that the table's oldest transaction has defined.
       (SELECT string_agg('/' || attname || '/', '')
        FROM (SELECT attname, attnum > first_value(attnum)
                                       OVER (ORDER BY age(xmin) DESC, attnum DESC) AS is_new
              FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) a
        WHERE is_new
       ) AS new_columns
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE (relkind = 'p' OR (relispartition AND relkind IN ('r', 'f'))) AND relpersistence <> 't'
ORDER BY c.oid
