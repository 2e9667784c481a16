-- The name of a table, and the statements after which it can be a partition of a root. ATTACH
-- needs the root's columns and constraints, where output.create.tables has chosen its own.
--
--     psql -v ids="'sales'::regclass, 'sales_4'::regclass" -f before_attach.sql
WITH asked (root, loose) AS (SELECT a::oid, b::oid FROM (VALUES (:ids)) v (a, b)),
columns AS (
    SELECT attrelid = root AS is_root, attnum, attname, attnotnull, attgenerated,
           format_type(atttypid, atttypmod) || coalesce(
               (SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname)
                FROM pg_collation WHERE oid = attcollation AND collname <> 'default'), '') AS type,
           -- A cast to varchar(5) would cut a value off where an assignment refuses it.
           format_type(atttypid, -1) AS cast_type,
           pg_get_expr(adbin, adrelid) AS expression
    FROM asked JOIN pg_attribute ON attrelid IN (root, loose)
        LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attnum > 0 AND NOT attisdropped),
steps (step, id, ordinal, action) AS (
    SELECT step, id, coalesce(r.attnum, l.attnum), action
    FROM asked,
        (SELECT * FROM columns WHERE is_root) r
            FULL JOIN (SELECT * FROM columns WHERE NOT is_root) l USING (attname),
        LATERAL (VALUES
            (1, root, r.type IS NULL, format('ADD IF NOT EXISTS %I %s', attname, l.type)),
            (2, loose, l.type IS NULL AND r.attgenerated = '',
             concat(format('ADD %I %s', attname, r.type), ' DEFAULT ' || r.expression)),
            (2, loose, l.type <> r.type,
             format('ALTER %1$I TYPE %2$s USING %1$I::%3$s', attname, r.type, r.cast_type)),
            (3, loose, r.attgenerated <> coalesce(l.attgenerated, '') AND r.attgenerated <> '',
             format('DROP IF EXISTS %1$I, ADD %1$I %2$s GENERATED ALWAYS AS (%3$s) %4$s',
                    attname, r.type, r.expression,
                    CASE r.attgenerated WHEN 's' THEN 'STORED' ELSE 'VIRTUAL' END)),
            (4, loose, r.attnotnull AND l.attnotnull IS NOT TRUE,
             format('ALTER %I SET NOT NULL', attname))
        ) s (step, id, is_needed, action)
    WHERE is_needed
    UNION ALL
    SELECT 4, loose, NULL, format('ADD CONSTRAINT %I %s', conname, pg_get_constraintdef(r.oid))
    FROM asked JOIN pg_constraint r ON conrelid = root AND contype = 'c'
    WHERE NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = loose AND conname = r.conname)
    UNION ALL
    SELECT 4, loose, NULL, format('DROP CONSTRAINT %I', l.conname)
    FROM asked JOIN pg_constraint r ON r.conrelid = root AND r.contype = 'p'
        JOIN pg_constraint l ON l.conrelid = loose AND l.contype = 'p'
    WHERE pg_get_constraintdef(r.oid) <> pg_get_constraintdef(l.oid))
SELECT (pg_identify_object('pg_class'::regclass, loose, 0)).identity AS name,
       array_to_string(ARRAY (
           SELECT format('ALTER TABLE %s %s; ',
                         (pg_identify_object('pg_class'::regclass, id, 0)).identity,
                         string_agg(action, ', ' ORDER BY ordinal, action))
           FROM steps GROUP BY step, id ORDER BY step), '') AS statements
FROM asked
