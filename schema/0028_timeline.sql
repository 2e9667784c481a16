-- K5, the timeline: does this file continue the ledger that ledger.topic has? Each commit of a process with that setting
-- stores these columns. They are null if there was none.
ALTER TABLE oncesink_ledger ADD COLUMN timeline TEXT;                   -- the random id of that process
ALTER TABLE oncesink_ledger ADD COLUMN timeline_topic TEXT;             -- NAME/ID
ALTER TABLE oncesink_ledger ADD COLUMN timeline_commits INTEGER;        -- counts on through all timelines
ALTER TABLE oncesink_ledger ADD COLUMN timeline_acknowledged INTEGER;   -- the topic had this commit by then
ALTER TABLE oncesink_ledger ADD COLUMN timeline_batch INTEGER;          -- below `batch`: the job has run without the setting

-- The last batch that was planned when the incarnation began (K8, the last writer); null = unknown.
ALTER TABLE oncesink_incarnation ADD COLUMN after_batch INTEGER;
