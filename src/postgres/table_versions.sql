-- A row for each name, with a number that changes whenever a column of the table does: that
-- rewrites the column's row in the catalog. It must equal `version` of table_definitions.sql.
--
--     psql -v names="'orders', 'shop.items'" -f table_versions.sql
SELECT version
FROM (SELECT ordinal, to_regclass(name) AS oid
      FROM unnest(ARRAY[:names]) WITH ORDINALITY AS asked (name, ordinal) OFFSET 0) c,
    LATERAL (SELECT sum(xmin::text::bigint) AS version
             FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) summary
ORDER BY ordinal;
