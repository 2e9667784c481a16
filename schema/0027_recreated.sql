-- The batches up to this one have read a deleted topic of the same name (I4, this topic's offset); 0 = none has.
ALTER TABLE oncesink_input ADD COLUMN recreated_after INTEGER NOT NULL DEFAULT 0;
UPDATE oncesink_input SET recreated_after = (
    SELECT ifnull(max(batch), 0) FROM oncesink_jump j
    WHERE (j.topic, j.partition) = (oncesink_input.topic, oncesink_input.partition) AND to_offset < from_offset AND NOT rewound);
