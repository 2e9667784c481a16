-- R10, the stored id: the batch in doubt is sent with this producer id and epoch. Null = the next producer can't inherit one.
ALTER TABLE oncesink_ledger ADD COLUMN producer_id INTEGER CHECK (producer_id >= 0);
ALTER TABLE oncesink_ledger ADD COLUMN producer_epoch INTEGER NOT NULL DEFAULT 0 CHECK (producer_epoch BETWEEN 0 AND 32767);

-- The sequence number after the last record of producer_id that the job has counted as delivered. Other ids begin at 0.
ALTER TABLE oncesink_output ADD COLUMN producer_id INTEGER;
ALTER TABLE oncesink_output ADD COLUMN next_sequence INTEGER NOT NULL DEFAULT 0 CHECK (next_sequence BETWEEN 0 AND 2147483647);
