-- An empty error_topic says that a record or row has no dead letter (on.bad.record = keep). Such ones are never pruned, and
-- may be many. So the indexes for pruning leave them out.
DROP INDEX oncesink_set_aside_kept;
CREATE INDEX oncesink_set_aside_kept ON oncesink_set_aside (set_aside) WHERE by_sql = 1 AND retry IS NULL AND error_topic <> '';
CREATE INDEX oncesink_refused_row_sent ON oncesink_refused_row (batch) WHERE error_topic <> '';
