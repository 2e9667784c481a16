-- The jobs that fill a table, one of its partitions, or a table that it is a partition of. Only a
-- job with source.database is in oncesink_source. Each job names its topics and tables in
-- oncesink_job: a shared job in an object, and any other in the first element of an array.
--
--     psql -v id="'orders'::regclass" -f filling_jobs.sql
WITH family (id) AS (
    SELECT (:id)::oid
    UNION SELECT relid FROM pg_partition_tree((:id)::oid)
    UNION SELECT relid FROM pg_partition_ancestors((:id)::oid))
SELECT job, NULL AS topic
FROM oncesink_source, parse_ident(copy) parts, pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relname = parts[cardinality(parts)]::name
  AND CASE cardinality(parts) WHEN 1 THEN pg_table_is_visible(c.oid)
                              ELSE nspname = parts[1]::name END
  AND c.oid IN (TABLE family)
UNION
SELECT job, filled ->> 'topic'
FROM oncesink_job,
    jsonb_array_elements(coalesce(offsets -> 0 -> 'tables', offsets -> 'tables', '[]')) filled
WHERE (filled ->> 'oid')::oid IN (TABLE family)
ORDER BY job
