-- R10, the stored id: the batch in doubt is sent with this producer id and epoch. Null = the next producer can't inherit one.
ALTER TABLE oncesink_ledger ADD COLUMN producer_id INTEGER CHECK (producer_id >= 0);
ALTER TABLE oncesink_ledger ADD COLUMN producer_epoch INTEGER NOT NULL DEFAULT 0 CHECK (producer_epoch BETWEEN 0 AND 32767);

-- The sequence number after the last record of producer_id that the job has counted as delivered. Other ids begin at 0.
ALTER TABLE oncesink_output ADD COLUMN producer_id INTEGER;
ALTER TABLE oncesink_output ADD COLUMN next_sequence INTEGER NOT NULL DEFAULT 0 CHECK (next_sequence BETWEEN 0 AND 2147483647);

-- Under output.table.rules = append, a column kafka_schema was a field's unless its table had a certain comment.
-- Nothing reads that comment any more, so these tables are noted here (append_check_schema_column).
INSERT INTO oncesink_state
SELECT 'schema_column', name, '', 0 FROM sqlite_schema
WHERE type = 'table' AND instr(sql, 'kafka_schema') AND NOT instr(sql, 'oncesink: rules of 0.8')
UNION
SELECT 'schema_column', path, '', 0 FROM oncesink_schema
WHERE registry = 'postgresql' AND instr(answer, '"name":"kafka_schema"') AND NOT instr(answer, ',"of_0_8":true');
UPDATE oncesink_schema SET answer = replace(answer, ',"of_0_8":true', '') WHERE registry = 'postgresql';
