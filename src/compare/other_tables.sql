-- Each user's table, unless it has one of these oids, or is a partition of a table that has.
--
--     psql -v ids="0" -f other_tables.sql
SELECT nspname || '.' || relname AS name
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r'
  -- A temporary or UNLOGGED table can't have a topic.
  AND relpersistence = 'p'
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
