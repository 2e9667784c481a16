-- What the outputs are compressed with, unless the settings say. The releases before this step promised none.
ALTER TABLE oncesink_ledger ADD COLUMN codec TEXT NOT NULL DEFAULT 'none' CHECK (codec IN ('lz4', 'gzip', 'none'));
