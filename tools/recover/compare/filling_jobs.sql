-- The jobs that fill a table, one of its partitions, or a table that it is a partition of.
--
--     psql -v id="'orders'::regclass" -f filling_jobs.sql
SELECT DISTINCT job
FROM oncesink_source, parse_ident(copy) parts, pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relname = parts[cardinality(parts)]::name
  AND CASE cardinality(parts) WHEN 1 THEN pg_table_is_visible(c.oid)
                              ELSE nspname = parts[1]::name END
  AND c.oid IN (SELECT (:id)::oid
                UNION SELECT relid FROM pg_partition_tree((:id)::oid)
                UNION SELECT relid FROM pg_partition_ancestors((:id)::oid))
ORDER BY job
