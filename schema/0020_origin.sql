-- The schema that the ledger had when the upgrade with this step began; null in one that was made later. Where releases
-- give different results for a record, the tables that were there keep those of their release.
ALTER TABLE oncesink_ledger ADD COLUMN origin INTEGER CHECK (origin >= 1);

-- Those tables, as far as they can't carry a trigger that says so: the database's, and virtual ones.
-- Releases 0.4 to 0.8 have filled in both, and made the triggers. Step 30 replaces them.
CREATE TABLE oncesink_old_table (
    in_database INTEGER NOT NULL CHECK (in_database IN (0, 1)),
    name TEXT NOT NULL, -- in the database: as PostgreSQL reads it, as in oncesink_schema.path
    PRIMARY KEY (in_database, name)
) STRICT, WITHOUT ROWID;
