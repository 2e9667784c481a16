-- These facts were only in the texts of events. The texts stay, for people; no program reads them from now on.

-- When a quota last throttled an idempotent producer (R3, the settle wait); 0 = never.
ALTER TABLE oncesink_ledger ADD COLUMN throttled_wall_ms INTEGER NOT NULL DEFAULT 0;
UPDATE oncesink_ledger SET throttled_wall_ms = (
    SELECT ifnull(max(wall_ms), 0) FROM oncesink_event WHERE text = 'a quota of the brokers has throttled the producer');

-- Why a person has skipped these offsets (I7, the jump); null for other jumps.
ALTER TABLE oncesink_jump ADD COLUMN reason TEXT;
UPDATE oncesink_jump SET reason = printf('skipped %s[%d] offsets %d to %d: ', topic, partition, from_offset, to_offset - 1)
WHERE rewound AND to_offset > from_offset;
UPDATE oncesink_jump SET reason = ifnull((
    SELECT substr(text, length(reason) + 1) FROM oncesink_event
    WHERE kind = 'operator' AND instr(text, reason) = 1 ORDER BY event DESC LIMIT 1), '')
WHERE reason IS NOT NULL;

-- 1 = records of the partition were lost, sent again or duplicated. So older ones may stand behind newer ones.
ALTER TABLE oncesink_output ADD COLUMN may_be_unordered INTEGER NOT NULL DEFAULT 0 CHECK (may_be_unordered IN (0, 1));
UPDATE oncesink_output SET may_be_unordered = 1 WHERE printf('%s[%d]', topic, partition) IN (
    SELECT replace(substr(text, 1, instr(text, ']')), '''', '') FROM oncesink_event WHERE kind IN ('double', 'operator'));

-- Batches whose rows the database has lost. A person has let the job go on without them.
CREATE TABLE oncesink_lost_batches (
    after_batch INTEGER NOT NULL,
    until_batch INTEGER NOT NULL
) STRICT;
INSERT INTO oncesink_lost_batches
SELECT CAST(span AS INTEGER) - 1, CAST(substr(span, instr(span, ' to ') + 4) AS INTEGER)
FROM (SELECT substr(text, instr(text, ' lacks the rows of the batches ') + 31) AS span FROM oncesink_event
      WHERE kind = 'operator' AND text GLOB 'The database * lacks the rows of the batches *');

-- The name of a warning that a table may be wrong; null for other events.
ALTER TABLE oncesink_event ADD COLUMN warning TEXT;
UPDATE oncesink_event SET warning = substr(text, 1, instr(text, ': ') - 1)
WHERE kind = 'topic' AND substr(text, 1, instr(text, ': ') - 1) IN (
    'drift', 'erased-value', 'unknown-old-key', 'zero-key', 'update-without-row', 'repeated-key-change', 'repeated-events',
    'expired-retry', 'unknown-envelope', 'wrong-key', 'narrow-column', 'guessed-type', 'ambiguous-value', 'name-clash');

-- 1 = the topic was created again without this partition. The row stays, since batches refer to it.
ALTER TABLE oncesink_input ADD COLUMN is_retired INTEGER NOT NULL DEFAULT 0 CHECK (is_retired IN (0, 1));
DROP VIEW oncesink_lag;
CREATE VIEW oncesink_lag AS
SELECT topic, partition, next_offset, end_offset,
       max(end_offset - next_offset, 0) AS lag,
       strftime('%Y-%m-%dT%H:%M:%fZ', end_ms / 1000.0, 'unixepoch') AS seen,
       records
FROM oncesink_input
WHERE NOT is_retired
ORDER BY topic, partition;
