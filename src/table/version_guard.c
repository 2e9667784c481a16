/* A partition is read in the order of its offsets, so its later record always counts. That holds
 * also when the offsets begin anew, as in a topic that was made again. Only a record that is
 * retried has to be held against the row's offset. Between partitions the timestamps decide. */
#include "table/version_guard.h"

#include "table/strbuf.h"

/* A row that others have written may have NULL there. */
static char *newest_not_lower(const struct column *column, const char *values)
{
    return mem_print("(%s.%s >= t.%s) IS NOT FALSE", values, column->sql_name, column->sql_name);
}

/* The table has kafka_partition. */
static char *newest_same_partition(const struct newest *newest, const char *values)
{
    struct buffer same = {0};

    for (enum column_source source = FROM_TOPIC; source <= FROM_PARTITION; source++) {
        const struct column *column = newest->parts[source];

        if (column != NULL) {
            script_list(&same, " AND ", "%s.%s = t.%s", values, column->sql_name, column->sql_name);
        }
    }
    return script_take(&same);
}

/* `within`, `between`: the column that decides within a partition, and between two; NULL = the
 * record counts. */
static char *newest_by(const struct newest *newest, const struct column *within,
                       const struct column *between, const char *values)
{
    char *same = newest_same_partition(newest, values);
    char *first = within == NULL ? mem_text("true") : newest_not_lower(within, values);
    char *second = between == NULL ? mem_text("true") : newest_not_lower(between, values);
    char *both = mem_print("CASE WHEN %s THEN %s ELSE %s END", same, first, second);

    free(same);
    free(first);
    free(second);
    return both;
}

static char *newest_for_retry(const struct newest *newest, const char *values)
{
    const struct column *offset = newest->parts[FROM_OFFSET];
    const struct column *timestamp = newest->parts[FROM_TIMESTAMP];

    if (offset != NULL && newest->parts[FROM_PARTITION] != NULL) {
        return newest_by(newest, offset, timestamp, values);
    }
    if (offset != NULL && newest->is_one_partition) {
        return newest_not_lower(offset, values);
    }
    return timestamp == NULL ? NULL : newest_not_lower(timestamp, values);
}

char *newest_for_write(const struct newest *newest, const char *values)
{
    if (newest->version != NULL) {
        return newest_not_lower(newest->version, values);
    }
    if (newest->is_retry) {
        return newest_for_retry(newest, values);
    }
    if (newest->parts[FROM_PARTITION] != NULL && newest->parts[FROM_TIMESTAMP] != NULL) {
        return newest_by(newest, NULL, newest->parts[FROM_TIMESTAMP], values);
    }
    return NULL;
}

/* A tombstone has no version, and a delete counts when it is read. */
char *newest_for_delete(const struct newest *newest, const char *values)
{
    return newest->is_retry ? newest_for_retry(newest, values) : NULL;
}
