-- The table that history.sql fills. Create it in the database `copy`, as `loader`.
CREATE TABLE history (
    topic text, kafka_partition int, kafka_offset bigint,
    op text, changed timestamptz, key jsonb, after jsonb
);
