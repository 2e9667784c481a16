/* A partition is read in the order of its offsets, so its later record always wins. That holds even
 * when the offsets start again, as in a topic that was deleted and created. Only a retried record
 * is compared with the row's offset. Between partitions, timestamps decide. */
#include "table/row/version_guard.h"

#include "base/strbuf.h"

/* IS NOT FALSE: a row that another program has written may have NULL in the column. */
static char *version_guard_not_lower(const struct column *column, const char *values)
{
    return mem_print("(%s.%s >= t.%s) IS NOT FALSE", values, column->sql_name, column->sql_name);
}

/* True in SQL if the record and the row are from one partition. The table must have
 * kafka_partition. */
static char *version_guard_same_partition(const struct version_guard *guard, const char *values)
{
    struct buffer same = {0};

    for (enum column_source source = FROM_TOPIC; source <= FROM_PARTITION; source++) {
        const struct column *column = guard->parts[source];

        if (column != NULL) {
            strbuf_list(&same, " AND ", "%s.%s = t.%s", values, column->sql_name, column->sql_name);
        }
    }
    return strbuf_take(&same);
}

/* `within`, `between`: the column that decides within a partition, and between two partitions. NULL
 * = the record always wins. */
static char *version_guard_by(const struct version_guard *guard, const struct column *within,
                              const struct column *between, const char *values)
{
    char *same = version_guard_same_partition(guard, values);
    char *first = within == NULL ? mem_text("true") : version_guard_not_lower(within, values);
    char *second = between == NULL ? mem_text("true") : version_guard_not_lower(between, values);
    char *both = mem_print("CASE WHEN %s THEN %s ELSE %s END", same, first, second);

    free(same);
    free(first);
    free(second);
    return both;
}

static char *version_guard_for_retry(const struct version_guard *guard, const char *values)
{
    const struct column *offset = guard->parts[FROM_OFFSET];
    const struct column *timestamp = guard->parts[FROM_TIMESTAMP];

    if (offset != NULL && guard->parts[FROM_PARTITION] != NULL) {
        return version_guard_by(guard, offset, timestamp, values);
    }
    if (offset != NULL && guard->is_one_partition) {
        return version_guard_not_lower(offset, values);
    }
    if (timestamp == NULL) {
        return NULL;
    }
    /* A row of the same millisecond may be the newer one, unless this batch has written it. */
    return mem_print("(%s.%s > t.%s OR (%s.%s = t.%s AND %s)) IS NOT FALSE", values,
                     timestamp->sql_name, timestamp->sql_name, values, timestamp->sql_name,
                     timestamp->sql_name, guard->is_own_row != NULL ? guard->is_own_row : "false");
}

bool version_guard_knows_age(struct column *const *parts, bool is_one_partition)
{
    return parts[FROM_TIMESTAMP] != NULL ||
           (parts[FROM_OFFSET] != NULL && (parts[FROM_PARTITION] != NULL || is_one_partition));
}

/* A soft delete leaves the row's version as it was, so that version tells nothing about the delete.
 * There, and between equal versions, the kafka_* columns decide. A write has 0 for kafka_deleted,
 * which is lower only than a deleted row's. */
static char *version_guard_for_retried_version(const struct version_guard *guard,
                                               const char *values)
{
    const struct column *deleted = guard->parts[FROM_DELETED];
    const char *version = guard->version->sql_name;
    char *not_lower = version_guard_not_lower(guard->version, values);
    char *is_alive = deleted == NULL ? mem_text("true") : version_guard_not_lower(deleted, values);
    char *is_later = version_guard_for_retry(guard, values);
    char *all = mem_print("(%s AND ((%s.%s > t.%s AND %s) OR %s))", not_lower, values, version,
                          version, is_alive, is_later != NULL ? is_later : is_alive);

    free(not_lower);
    free(is_alive);
    free(is_later);
    return all;
}

static char *version_guard_for_retried_write(const struct version_guard *guard, const char *values)
{
    char *condition = version_guard_for_retry(guard, values);

    if (condition == NULL && guard->spares_marked && guard->parts[FROM_DELETED] != NULL) {
        char *is_alive = version_guard_not_lower(guard->parts[FROM_DELETED], values);

        condition = mem_print("(%s OR %s)", is_alive,
                              guard->is_own_row != NULL ? guard->is_own_row : "false");
        free(is_alive);
    }
    return condition;
}

char *version_guard_for_write(const struct version_guard *guard, const char *values)
{
    if (guard->version != NULL) {
        return guard->is_retry ? version_guard_for_retried_version(guard, values)
                               : version_guard_not_lower(guard->version, values);
    }
    if (guard->is_retry) {
        return version_guard_for_retried_write(guard, values);
    }
    if (guard->parts[FROM_PARTITION] != NULL && guard->parts[FROM_TIMESTAMP] != NULL) {
        return version_guard_by(guard, NULL, guard->parts[FROM_TIMESTAMP], values);
    }
    return NULL;
}

/* A tombstone has no version, so a delete always wins, unless it is retried. */
char *version_guard_for_delete(const struct version_guard *guard, const char *values)
{
    return guard->is_retry ? version_guard_for_retry(guard, values) : NULL;
}

char *version_guard_for_truncate(const struct version_guard *guard, const char *values)
{
    const struct column *topic = guard->parts[FROM_TOPIC];

    return topic == NULL
               ? NULL
               : mem_print("(%s.%s = t.%s) IS NOT FALSE", values, topic->sql_name, topic->sql_name);
}
