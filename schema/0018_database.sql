-- What the job has written into the database of output.database. One row.
CREATE TABLE oncesink_database (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    name TEXT NOT NULL DEFAULT '', -- as last reached; '' = the job has had none
    batch INTEGER NOT NULL DEFAULT 0 CHECK (batch >= 0),
    stamp TEXT NOT NULL DEFAULT '' CHECK ((stamp = '') = (batch = 0)),
    total_rows INTEGER NOT NULL DEFAULT 0 CHECK (total_rows >= 0),
    total_refused INTEGER NOT NULL DEFAULT 0 CHECK (total_refused >= 0)
) STRICT;
INSERT INTO oncesink_database (id) VALUES (1);

-- The staged batch's rows for it; null = the batch doesn't go there.
ALTER TABLE oncesink_outbox ADD COLUMN stamp TEXT CHECK (length(stamp) = 16);
ALTER TABLE oncesink_outbox ADD COLUMN row_count INTEGER CHECK ((row_count IS NULL) = (stamp IS NULL));
ALTER TABLE oncesink_outbox ADD COLUMN rows BLOB CHECK ((rows IS NULL) = (stamp IS NULL));

-- Rows that it has refused. They are left out of their batch, and go to an error topic.
CREATE TABLE oncesink_refused_row (
    refused INTEGER PRIMARY KEY,
    stamp TEXT NOT NULL,
    position INTEGER NOT NULL CHECK (position >= 0), -- among the batch's rows
    batch INTEGER NOT NULL CHECK (batch >= 1),
    topic TEXT, -- of the record that it was made of; null = unknown
    partition INTEGER,
    offset INTEGER,
    value TEXT NOT NULL, -- JSON: table and values
    reason TEXT NOT NULL,
    error_topic TEXT NOT NULL,
    error_partition INTEGER NOT NULL CHECK (error_partition >= 0),
    wall_ms INTEGER NOT NULL,
    UNIQUE (stamp, position)
) STRICT;

-- The view has them behind the records.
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
             wall_ms, NULL
      FROM oncesink_refused_row
      ORDER BY 1, 2);
