-- What a job that fills only a database needs when its ledger or its database goes back (D5, the state beside the offsets).

-- Where the job began with the partition, if that isn't first_offset; -1 = nobody knows.
ALTER TABLE oncesink_input ADD COLUMN began_offset INTEGER CHECK (began_offset >= -1);

-- The last batch that has retried records or rows.
ALTER TABLE oncesink_database ADD COLUMN retried INTEGER NOT NULL DEFAULT 0 CHECK (retried >= 0);
-- The last batch of a lost or later ledger behind which this one has gone on.
ALTER TABLE oncesink_database ADD COLUMN followed INTEGER NOT NULL DEFAULT 0 CHECK (followed >= 0);
-- That ledger may have retried, or read again, what the batches up to this one have set aside.
ALTER TABLE oncesink_database ADD COLUMN unsure_until INTEGER NOT NULL DEFAULT 0 CHECK (unsure_until >= 0);

-- Earlier versions have noted neither. A start that was only found tells that the ledger was mended, or has begun anew.
UPDATE oncesink_database SET retried = max(
    (SELECT ifnull(max(retry), 0) FROM oncesink_set_aside WHERE retry IS NOT NULL),
    (SELECT ifnull(max(retry), 0) FROM oncesink_refused_row WHERE retry IS NOT NULL),
    iif(EXISTS (SELECT 1 FROM oncesink_incarnation WHERE began_with = 'found'), batch, 0));
UPDATE oncesink_input AS i SET began_offset = -1
WHERE EXISTS (SELECT 1 FROM oncesink_incarnation WHERE began_with = 'found')
   OR EXISTS (SELECT 1 FROM oncesink_setting WHERE name = 'the job has begun anew')
   OR EXISTS (SELECT 1 FROM oncesink_jump j
              WHERE j.topic = i.topic AND j.partition = i.partition AND to_offset < from_offset AND rewound = 0);
