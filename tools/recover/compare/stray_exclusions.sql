-- The entries of source.exclude.columns that name no column, as config_columns_have reads them.
-- A partition counts only if it is among the tables to compare: its entry doesn't cover its root.
--
--     psql -v given="'public.accounts.iban', '{16384}'" -f stray_exclusions.sql
SELECT entry
FROM (SELECT :given) given (setting, ids),
     unnest(string_to_array(setting, ',')) item,
     btrim(item, E' \t\r\n') entry,
     lower(entry COLLATE "C") wanted
WHERE entry <> '' AND NOT EXISTS (
    SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
                lower((nspname || '.' || relname || '.') COLLATE "C") prefix,
                LATERAL (SELECT FROM pg_attribute
                         WHERE starts_with(wanted, prefix) AND attrelid = c.oid AND attnum > 0
                           AND prefix || lower(attname COLLATE "C") = wanted
                         OFFSET 0) a
    WHERE relkind = 'p' OR relkind = 'r' AND NOT relispartition OR c.oid = ANY (ids::oid[]))
