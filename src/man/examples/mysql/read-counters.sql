-- Run this in MySQL. It prints statements for PostgreSQL that set each sequence to the table's
-- AUTO_INCREMENT counter, so that no deleted row's number is used again. The statements fail if a
-- table or sequence is missing. See oncesink-mysql(7), Cut-over.
/*!80000 SET information_schema_stats_expiry = 0 */;
SELECT concat('SELECT setval(coalesce(pg_get_serial_sequence($$', table_schema, '."', t.table_name, '"$$, $$',
              column_name, '$$), $$"a sequence for ', t.table_name, '"$$), ', auto_increment, ', false);')
FROM information_schema.tables t JOIN information_schema.columns USING (table_schema, table_name)
WHERE table_schema = database() AND extra LIKE '%auto_increment%';
