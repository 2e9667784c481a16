-- What a row can break by its own values, for postgres_suspects.c.
--
--     psql -v table="'orders'::regclass" -f table_constraints.sql
--
-- There is a row for each column, and then one for each CHECK and foreign key:
--
--     kind   name      text
--     'a'    its name  its full type and its collation, for a cast
--     'c'    ''        a condition that is true if the row `s` breaks the CHECK
--     'f'    ''        the same for the foreign key
--
-- `used` is 't' for a column that a condition reads. An empty condition means that a query can't
-- decide it. There are no rows if the table may refuse a row before its constraints do.
WITH asked AS (
    SELECT oid FROM pg_class
    WHERE oid = :table AND relkind = 'r' AND NOT relispartition AND NOT relrowsecurity
      AND NOT EXISTS (SELECT FROM pg_attribute
                      WHERE attrelid = :table AND attgenerated <> '' AND NOT attisdropped)
), constraints AS (
    SELECT k.* FROM pg_constraint k, asked
    WHERE conrelid = asked.oid AND contype IN ('c', 'f') AND conparentid = 0
)
SELECT 'a' AS kind, attname::text AS name,
    format_type(atttypid, atttypmod)
        || CASE WHEN attcollation <> 0 THEN ' COLLATE ' || attcollation::regcollation ELSE '' END
        AS text,
    EXISTS (SELECT FROM constraints WHERE attnum = ANY (conkey)) AS used
FROM pg_attribute, asked WHERE attrelid = asked.oid AND attnum > 0 AND NOT attisdropped

UNION ALL
-- A function that isn't immutable may read the rows before this one. Built-in functions aren't in
-- pg_depend, and read no table.
SELECT 'c', '',
    CASE WHEN 0 < ALL (conkey) AND NOT EXISTS (
             SELECT FROM pg_depend d
                 LEFT JOIN pg_operator o ON refclassid = o.tableoid AND refobjid = o.oid
             WHERE classid = 'pg_constraint'::regclass AND objid = k.oid
               AND refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
               AND (SELECT provolatile FROM pg_proc
                    WHERE oid = coalesce(oprcode::oid, refobjid)) <> 'i')
         THEN '(' || pg_get_expr(conbin, conrelid) || ') IS FALSE' END,
    false
FROM constraints k WHERE contype = 'c'

UNION ALL
-- The role must see all rows of the parent. MATCH FULL has more rules for nulls.
SELECT 'f', '', (
    SELECT format('%s AND NOT EXISTS (SELECT FROM %s %s p WHERE %s)',
        string_agg(format('s.%I IS NOT NULL', own.attname), ' AND '),
        CASE WHEN parent.relkind = 'r' THEN 'ONLY' END, confrelid::regclass,
        string_agg(format('p.%I OPERATOR(%s.%s) s.%I::%s', its.attname, oprnamespace::regnamespace,
                          oprname, own.attname, format_type(oprright, -1)), ' AND '))
    FROM pg_class parent, unnest(conkey, confkey, conpfeqop) AS pair (own_number, its_number, equals)
        JOIN pg_attribute own ON own.attrelid = conrelid AND own.attnum = own_number
        JOIN pg_attribute its ON its.attrelid = confrelid AND its.attnum = its_number
        JOIN pg_operator o ON o.oid = equals
    WHERE parent.oid = confrelid AND confrelid <> conrelid AND NOT parent.relrowsecurity
      AND has_table_privilege(confrelid, 'SELECT')
      AND has_schema_privilege(parent.relnamespace, 'USAGE')
      AND (confmatchtype = 's' OR cardinality(conkey) = 1)
    GROUP BY parent.relkind),
    false
FROM constraints WHERE contype = 'f';
