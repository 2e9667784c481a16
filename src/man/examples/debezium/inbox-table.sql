-- The table that inbox.sql fills. Create it in the database `copy`, as `loader`.
CREATE TABLE inbox (id uuid PRIMARY KEY, aggregateid text, type text, payload jsonb, handled timestamptz);
