-- A table of the source. The application writes its messages here, in the transaction of its own
-- changes. See inbox.sql.
CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb);
