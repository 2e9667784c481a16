/* A topic that was deleted and recreated has the old one's offsets. So a table that finds or
 * orders its rows by kafka_offset mixes the two up. This tells whether it does, and the way out.
 * Pure. */
#ifndef OLD_OFFSETS_H
#define OLD_OFFSETS_H

#include "base/err.h"
#include "table/def/table_def.h"

/* What the table does with kafka_offset, from the least harmful use on. */
enum offset_use {
    OFFSET_UNUSED,
    OFFSET_FOR_RETRY,   /* the table has a key, so a retry compares it */
    OFFSET_IN_WIDE_KEY, /* with other columns, which may tell the two topics apart */
    /* From here on, the new topic's records overwrite old rows, or are dropped. */
    OFFSET_IS_VERSION,
    OFFSET_WITH_TOPIC, /* a unique key has only it, kafka_topic and perhaps kafka_partition */
    OFFSET_WITHOUT_TOPIC,
};

/* `def`: NULL = there is no table. `version`: output.table.version, or NULL. */
enum offset_use old_offsets_use(const struct table_def *def, const char *version);

/* SQL: the row has an offset that may be the topic's. The caller frees it. */
char *old_offsets_condition(const struct table_def *def, enum offset_use use, const char *topic);

/* For a table with such rows, and a use from OFFSET_IS_VERSION on: ERR_DECISION. Returns false. */
bool old_offsets_refuse(const struct table_def *def, enum offset_use use, const char *topic,
                        int64_t wall_ms, struct err *err);

#endif
