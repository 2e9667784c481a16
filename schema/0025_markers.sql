-- A new transactional producer reads the job's last committed record back (T10, the skipped marker). This is the offset after
-- that record; 0 = there is none to check.
ALTER TABLE oncesink_output ADD COLUMN committed_offset INTEGER NOT NULL DEFAULT 0 CHECK (committed_offset >= 0);

-- 1 = that record is aborted, and found_offset is its offset.
ALTER TABLE oncesink_loss ADD COLUMN is_aborted INTEGER NOT NULL DEFAULT 0 CHECK (is_aborted IN (0, 1));
