-- The staged batch's rows for the database. They have a table of their own, so that the next batch's
-- can be written while the outbox still belongs to the batch before.
CREATE TABLE oncesink_rows (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    stamp TEXT NOT NULL, -- as in oncesink_outbox
    size INTEGER NOT NULL, -- of their text
    rows BLOB NOT NULL -- the text; a block of lz4 if it is shorter than that
) STRICT;
INSERT INTO oncesink_rows SELECT 1, stamp, length(rows), rows FROM oncesink_outbox WHERE stamp IS NOT NULL;

-- The table is made anew, since DROP COLUMN fails where a user's view names something that isn't there any more.
PRAGMA legacy_alter_table = ON;
CREATE TABLE oncesink_outbox_new (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    records INTEGER NOT NULL CHECK (records >= 0),
    stamp TEXT CHECK (length(stamp) = 16), -- null = the batch doesn't go to a database
    row_count INTEGER CHECK ((row_count IS NULL) = (stamp IS NULL)),
    data BLOB NOT NULL
) STRICT;
INSERT INTO oncesink_outbox_new SELECT id, records, stamp, row_count, data FROM oncesink_outbox;
DROP TABLE oncesink_outbox;
ALTER TABLE oncesink_outbox_new RENAME TO oncesink_outbox;
PRAGMA legacy_alter_table = OFF;
