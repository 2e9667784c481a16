-- The staged batch's rows for the database. They have a table of their own, so that the next batch's
-- can be written while the outbox still belongs to the batch before.
CREATE TABLE oncesink_rows (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    stamp TEXT NOT NULL, -- as in oncesink_outbox
    size INTEGER NOT NULL, -- of their text
    rows BLOB NOT NULL -- the text; a block of lz4 if it is shorter than that
) STRICT;
INSERT INTO oncesink_rows SELECT 1, stamp, length(rows), rows FROM oncesink_outbox WHERE stamp IS NOT NULL;
ALTER TABLE oncesink_outbox DROP COLUMN rows;
