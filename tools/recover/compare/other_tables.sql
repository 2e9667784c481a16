-- Each user's table, except those with these oids, their partitions and their roots.
--
--     psql -v ids="0" -f other_tables.sql
SELECT nspname, relname, relkind = 'r' AS is_ordinary
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE (relkind = 'r' OR relkind = 'p' AND NOT relispartition)
  AND NOT EXISTS (SELECT FROM unnest(ARRAY[:ids]::oid[]) id WHERE pg_partition_root(id) = c.oid)
  AND nspname !~ '^(pg_|information_schema$)'
  AND NOT ARRAY[:ids]::oid[] &&
      CASE WHEN relispartition
           THEN ARRAY (WITH RECURSIVE ancestor (id) AS (
                           SELECT c.oid
                           UNION
                           SELECT inhparent FROM pg_inherits, ancestor WHERE inhrelid = id)
                       SELECT id FROM ancestor)
           ELSE ARRAY[c.oid]
      END
ORDER BY nspname, relname
