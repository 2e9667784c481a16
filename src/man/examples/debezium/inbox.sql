-- Fills an inbox from Debezium's outbox router, and reads JSON with schemas. First run
-- outbox-table.sql in the source and inbox-table.sql in the copy, and add outbox.properties to the
-- connector of oncesink-debezium(7). inbox.conf has the job's settings.
--
-- The receiver takes the rows whose `handled` is NULL, and sets `handled` in the transaction of
-- its own work. A message that Debezium repeats finds its row by `id`, and `handled` keeps its
-- value. So each message is handled once, as long as you keep its row.
INSERT INTO db.inbox (id, aggregateid, type, payload)
SELECT header(headers, 'id'), key ->> 'payload', header(headers, 'type'), value ->> 'payload' FROM batch;
