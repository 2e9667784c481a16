#include "table/def/old_offsets.h"

#include "base/mem.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

static enum offset_use key_use(const struct table_def *def, const struct table_key *key)
{
    size_t counts[COLUMN_SOURCES] = {0};

    for (size_t i = 0; i < key->count; i++) {
        counts[def->columns[key->columns[i]].source]++;
    }
    if (counts[FROM_OFFSET] == 0) {
        return OFFSET_FOR_RETRY;
    }
    if (counts[FROM_TOPIC] + counts[FROM_PARTITION] + counts[FROM_OFFSET] < key->count) {
        return OFFSET_IN_WIDE_KEY;
    }
    return counts[FROM_TOPIC] > 0 ? OFFSET_WITH_TOPIC : OFFSET_WITHOUT_TOPIC;
}

enum offset_use old_offsets_use(const struct table_def *def, const char *version)
{
    const struct column *offset = def == NULL ? NULL : def->parts[FROM_OFFSET];
    enum offset_use use = OFFSET_UNUSED;

    for (size_t i = 0; offset != NULL && i < def->key_count; i++) {
        enum offset_use one = key_use(def, &def->keys[i]);

        use = one > use ? one : use;
    }
    if (use != OFFSET_UNUSED && use < OFFSET_IS_VERSION && version != NULL &&
        strcasecmp(version, offset->name) == 0) {
        return OFFSET_IS_VERSION;
    }
    return use;
}

char *old_offsets_condition(const struct table_def *def, enum offset_use use, const char *topic)
{
    const struct column *column = use == OFFSET_WITHOUT_TOPIC ? NULL : def->parts[FROM_TOPIC];
    const char *offset = def->parts[FROM_OFFSET]->sql_name;

    return column == NULL ? mem_print("%s >= 0", offset)
                          : mem_print("%s = '%s' AND %s >= 0", column->sql_name, topic, offset);
}

bool old_offsets_refuse(const struct table_def *def, enum offset_use use, const char *topic,
                        int64_t wall_ms, struct err *err)
{
    const struct column *column = def->parts[FROM_TOPIC];
    char *condition;

    if (use == OFFSET_WITH_TOPIC && column != NULL) {
        return err_set(err, ERR_DECISION, 0,
                       "a unique key of the table %s has kafka_offset, so the new topic's records "
                       "would overwrite the old topic's rows. First give the old rows another "
                       "topic name: UPDATE %s SET %s = '%s@%" PRId64 "' WHERE %s = '%s';",
                       def->name, def->name, column->sql_name, topic, wall_ms / 1000,
                       column->sql_name, topic);
    }
    if (use != OFFSET_IS_VERSION) {
        return err_set(
            err, ERR_DECISION, 0,
            "a unique key of the table %s has kafka_offset, so the new topic's records would "
            "overwrite the old topic's rows. First set output.table to a new table",
            def->name);
    }
    condition = old_offsets_condition(def, use, topic);
    err_set(err, ERR_DECISION, 0,
            "kafka_offset is the version column of the table %s, so the new topic's records would "
            "be dropped as older than the existing rows. First reset that column: UPDATE %s SET %s "
            "= -1 WHERE %s;",
            def->name, def->name, def->parts[FROM_OFFSET]->sql_name, condition);
    free(condition);
    return false;
}
