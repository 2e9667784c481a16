-- A refused row can be retried. `retry` is as in oncesink_set_aside: 0 = the next start does it, else the batch that has.
ALTER TABLE oncesink_refused_row ADD COLUMN retry INTEGER CHECK (retry >= 0);
ALTER TABLE oncesink_refused_row ADD COLUMN error_position INTEGER CHECK (error_position >= 0); -- in the batch's outbox
-- What is retried is the record, if it is here: then it has a timestamp. Else it is the row, laid out as in oncesink_rows.
ALTER TABLE oncesink_refused_row ADD COLUMN record_timestamp_ms INTEGER;
ALTER TABLE oncesink_refused_row ADD COLUMN record_key BLOB;
ALTER TABLE oncesink_refused_row ADD COLUMN record_value BLOB;
ALTER TABLE oncesink_refused_row ADD COLUMN record_headers BLOB;
ALTER TABLE oncesink_refused_row ADD COLUMN row BLOB;
CREATE INDEX oncesink_refused_row_batch ON oncesink_refused_row (batch, error_position);
CREATE INDEX oncesink_refused_row_retry ON oncesink_refused_row (retry, topic, partition, offset) WHERE retry IS NOT NULL;

-- Rows that were refused before are made from their JSON. These stay without one, and can't be retried:
--   - the JSON isn't exact: the row had a zero byte, or a text that wasn't UTF-8;
--   - the job has read the row's record again: it went back, or gave the batch up.
UPDATE oncesink_refused_row AS r SET row = (
    SELECT CAST(replace(replace(replace(substr(r.value ->> 'table', length('db.') + 1), '\', '\\'), char(9), '\t'), char(10), '\n')
                || group_concat(char(9) || replace(replace(replace(c.key, '\', '\\'), char(9), '\t'), char(10), '\n'), '')
                || iif(r.topic IS NULL, '', char(9) || 'oncesink_deletes') || char(10)
                || '0 0 0'
                || group_concat(char(9) || ifnull(replace(replace(replace(replace(c.value,
                                '\', '\\'), char(9), '\t'), char(10), '\n'), char(13), '\r'), '\N'), '')
                || iif(r.topic IS NULL, '', char(9) || (r.value -> 'was' IS NOT NULL)) || char(10, 10) AS BLOB)
    FROM json_each(ifnull(r.value -> 'is', r.value -> 'was')) c)
WHERE json_valid(value) AND instr(value, '\u0000') = 0 AND instr(value, char(65533)) = 0 AND instr(value, '\ufffd') = 0
  AND NOT EXISTS (SELECT 1 FROM oncesink_void_batches WHERE r.batch > after_batch AND r.batch <= until_batch)
  AND r.batch <= (SELECT batch FROM oncesink_ledger)
  AND NOT EXISTS (SELECT 1 FROM oncesink_batch b WHERE b.batch = r.batch AND b.planned_wall_ms > r.wall_ms);

-- Rows that a person has given up (oncesink-recover skip --row): if the database refuses one, it is set aside instead of
-- stopping the job.
CREATE TABLE oncesink_skip_row (
    stamp TEXT NOT NULL,
    position INTEGER NOT NULL CHECK (position >= 0),
    PRIMARY KEY (stamp, position)
) STRICT, WITHOUT ROWID;

-- The view shows the rows that are still set aside.
DROP VIEW oncesink_set_aside_records;
CREATE VIEW oncesink_set_aside_records AS
SELECT batch, topic, partition, offset, reason, key, value, headers, timestamp_ms, error_topic, error_partition,
       strftime('%Y-%m-%dT%H:%M:%fZ', wall_ms / 1000.0, 'unixepoch') AS time,
       retry
FROM (SELECT 0 AS is_row, set_aside AS place, batch, topic, partition, offset, reason,
             (SELECT text FROM oncesink_set_aside_text t WHERE t.set_aside = s.set_aside AND t.field = 'key') AS key,
             (SELECT text FROM oncesink_set_aside_text t WHERE t.set_aside = s.set_aside AND t.field = 'value') AS value,
             CASE WHEN headers IS NULL THEN NULL ELSE 'x''' || lower(hex(headers)) || '''' END AS headers,
             timestamp_ms, error_topic, error_partition, wall_ms, retry
      FROM oncesink_set_aside s
      WHERE retry IS NULL OR retry = 0
      UNION ALL
      SELECT 1, refused, batch, topic, partition, offset, reason, NULL, value, NULL, wall_ms, error_topic, error_partition,
             wall_ms, retry
      FROM oncesink_refused_row
      WHERE retry IS NULL OR retry = 0
      ORDER BY 1, 2);
