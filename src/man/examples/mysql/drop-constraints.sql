-- Drops the foreign keys and second unique indexes of a schema in the copy, and disables its
-- triggers. The table public.dropped keeps the statements that restore them. Run this in psql,
-- with the variable `schema` set. See oncesink-mysql(7), The definitions.
BEGIN;
SET LOCAL search_path = '';
CREATE TABLE IF NOT EXISTS public.dropped (step int, removal text, restoration text);
WITH tables AS (
    SELECT oid, oid::regclass AS name, oid IN (SELECT conrelid FROM pg_constraint WHERE contype = 'p') AS has_key
    FROM pg_class WHERE relnamespace = :'schema'::regnamespace AND NOT relispartition
), noted AS (
    INSERT INTO public.dropped
    SELECT 1, format('DROP INDEX %s', indexrelid::regclass), replace(pg_get_indexdef(indexrelid), ' ON ONLY ', ' ON ')
    FROM pg_index JOIN tables t ON t.oid = indrelid
    WHERE indisunique AND has_key AND indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE contype <> 'f')
    UNION ALL
    SELECT CASE contype WHEN 'f' THEN 2 ELSE 1 END, format('ALTER TABLE %s DROP CONSTRAINT %I', name, conname),
           format('ALTER TABLE %s ADD CONSTRAINT %I %s', name, conname, pg_get_constraintdef(c.oid))
    FROM pg_constraint c JOIN tables t ON t.oid = conrelid
    WHERE conparentid = 0 AND (contype IN ('f', 'x') OR contype = 'u' AND has_key)
    UNION ALL
    SELECT 3, format('ALTER TABLE %s DISABLE TRIGGER %I', name, tgname), format('ALTER TABLE %s ENABLE TRIGGER %I', name, tgname)
    FROM pg_trigger JOIN tables t ON t.oid = tgrelid WHERE NOT tgisinternal AND tgenabled = 'O'
    RETURNING step, removal
) SELECT removal FROM noted ORDER BY step DESC \gexec
COMMIT;
