-- The tables that keep a form other than today's: oncesink-tables(7), "Forms". Before this step, ledger/upgrade.c has
-- stored them. A table of the ledger has its form as the text in a trigger, which never fires: SQLite drops the trigger
-- with the table, and keeps it when the table is renamed. Virtual tables and PostgreSQL's have a row in oncesink_state.
CREATE VIEW oncesink_table_forms AS
SELECT name, substr(text, length(rtrim(text, 'abcdefghijklmnopqrstuvwxyz- ')) + 1) AS form, 0 AS in_database
FROM (SELECT tbl_name AS name, substr(sql, 1, length(sql) - length('''; END')) AS text
      FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'oncesink_form_*')
UNION ALL
SELECT name, value, kind = 'database_form' FROM oncesink_state WHERE kind IN ('form', 'database_form');

-- The two columns stay, unused, since DROP COLUMN fails where a user's view names something that isn't there any more.
UPDATE oncesink_ledger SET origin = NULL, upgraded_from = NULL;
DROP TABLE oncesink_old_table;

-- A job that began before step 23 has skipped each topic that is named like an output.
UPDATE OR IGNORE oncesink_state SET kind = 'patterns', value = 'undecided' WHERE kind = 'upgraded_from';

-- A cached definition no longer tells of a table's comment.
UPDATE oncesink_schema SET answer = replace(answer, ',"of_0_8":true', '') WHERE registry = 'postgresql';
