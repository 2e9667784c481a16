-- What the job has learned and can't learn again. Unlike oncesink_schema, this is no cache.
-- This step also keeps release 0.4 away from staged rows with the flags of 0.5, which it would misread.
CREATE TABLE oncesink_state (
    kind TEXT NOT NULL, -- README.md lists them
    name TEXT NOT NULL, -- of a topic or a table; empty if the value is the job's
    value TEXT NOT NULL,
    wall_ms INTEGER NOT NULL,
    PRIMARY KEY (kind, name)
) STRICT, WITHOUT ROWID;

-- Release 0.5 kept it among the registries' answers.
INSERT INTO oncesink_state SELECT * FROM oncesink_schema WHERE registry IN ('source', 'deletes', 'alter');
DELETE FROM oncesink_schema WHERE registry IN ('source', 'deletes', 'alter');

-- A new ledger has no row in oncesink_ledger yet.
INSERT INTO oncesink_state SELECT 'upgraded_from', '', user_version, 0 FROM pragma_user_version, oncesink_ledger;
