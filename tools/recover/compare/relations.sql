-- A struct relation (comparison.h) for each name, in their order. A missing table has no id.
--
--     psql -v names="'orders'" -f relations.sql
SELECT c.oid AS id,
       concat(
           -- A failover changes no table, but a connection that gets to a standby must be noticed.
           pg_is_in_recovery(),
           ARRAY (SELECT (oid, relfilenode) FROM pg_class WHERE oid = ANY (tree) ORDER BY oid),
           ARRAY (SELECT (attnum, attname, atttypid, atttypmod, attnotnull, attgenerated,
                          -- A renamed label changes rows, though it touches no table.
                          ARRAY (SELECT enumlabel
                                 FROM pg_enum, pg_type t
                                 WHERE t.oid = atttypid
                                   AND enumtypid IN (t.oid, typelem, typbasetype)
                                 ORDER BY enumsortorder))
                  FROM pg_attribute
                  WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
                  ORDER BY attnum),
           ARRAY (SELECT indkey::text
                  FROM pg_index
                  WHERE indrelid = c.oid AND indisunique AND indisvalid
                  ORDER BY 1),
           has_triggers, cascades_deletes, cascades_updates, filtered_in
       ) AS fingerprint,
       (SELECT string_agg(left((typtype = 'e')::text, 1), '' ORDER BY attnum)
        FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
       ) AS enums,
       -- Debezium may read any of the table's publications, so each must lack the column. The
       -- column prattrs is there from PostgreSQL 15 on.
       (SELECT string_agg(left((
                   SELECT bool_and(nullif(to_jsonb(r) -> 'prattrs', 'null') @> to_jsonb(attnum)
                                   IS FALSE) IS TRUE
                   FROM pg_publication p
                   LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
                   WHERE puballtables OR prrelid IS NOT NULL)::text, 1), '' ORDER BY attnum)
        FROM pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
       ) AS unlisted,
       NOT EXISTS (SELECT FROM pg_class WHERE oid = ANY (tree) AND relkind NOT IN ('r', 'p')
       ) AS is_table,
       c.relkind = 'p' AS is_partitioned,
       has_triggers, cascades_deletes, cascades_updates,
       filtered_in <> '{}' AS has_row_filter,
       (SELECT ',' || string_agg(pubname, ',') || ','
        FROM pg_publication
        WHERE filtered_in <> '{}' AND oid <> ALL (filtered_in) AND pubname !~ ','
       ) AS unfiltered_in
FROM unnest(ARRAY[:names]::text[]) WITH ORDINALITY AS asked (name, ordinal)
CROSS JOIN LATERAL parse_ident(name) parts
-- to_regclass fails without USAGE on the schema, which would hide all other tables.
LEFT JOIN pg_class c ON c.oid =
    CASE WHEN cardinality(parts) = 1 THEN to_regclass(name)::oid
         ELSE (SELECT r.oid
               FROM pg_class r JOIN pg_namespace n ON n.oid = relnamespace
               WHERE nspname = parts[1]::name AND relname = parts[2]::name)
    END,
LATERAL (
    -- As a replica, the session neither follows foreign keys nor runs ordinary triggers.
    SELECT current_setting('session_replication_role') = 'replica' AS is_replica,
           -- The table and its partitions. pg_partition_tree would wait for their locks.
           ARRAY (WITH RECURSIVE part (id) AS (
                      SELECT c.oid
                      UNION
                      SELECT inhrelid FROM pg_inherits, part
                      WHERE inhparent = id AND c.relkind = 'p')
                  SELECT id FROM part
           ) AS tree
    OFFSET 0
) a,
LATERAL (
    SELECT EXISTS (SELECT FROM pg_trigger
                   WHERE tgrelid = ANY (tree) AND NOT tgisinternal
                     AND tgenabled IN ('A', CASE WHEN is_replica THEN 'R' ELSE 'O' END::"char"))
           OR
           EXISTS (SELECT FROM pg_rewrite
                   WHERE ev_class = c.oid
                     AND ev_enabled IN ('A', CASE WHEN is_replica THEN 'R' ELSE 'O' END::"char")
           ) AS has_triggers,
           EXISTS (SELECT FROM pg_constraint f
                   WHERE contype = 'f' AND confrelid = ANY (tree) AND NOT is_replica
                     AND confdeltype IN ('c', 'n', 'd')
           ) AS cascades_deletes,
           EXISTS (SELECT FROM pg_constraint f
                   WHERE contype = 'f' AND confrelid = ANY (tree) AND NOT is_replica
                     AND confupdtype IN ('c', 'n', 'd')
                     AND NOT EXISTS (SELECT FROM pg_index
                                     WHERE indexrelid = f.conindid AND indisprimary)
           ) AS cascades_updates,
           ARRAY (SELECT prpubid FROM pg_publication_rel p
                  WHERE prrelid = ANY (tree || ARRAY (
                            WITH RECURSIVE ancestor (id) AS (
                                SELECT c.oid
                                UNION
                                SELECT inhparent FROM pg_inherits, ancestor WHERE inhrelid = id)
                            SELECT id FROM ancestor))
                    -- The column prqual is there from PostgreSQL 15 on.
                    AND to_jsonb(p) ->> 'prqual' IS NOT NULL
                  ORDER BY 1
           ) AS filtered_in
    OFFSET 0
) b
ORDER BY ordinal
