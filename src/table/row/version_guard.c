/* A partition is read in the order of its offsets, so its later record always wins. That holds even
 * when the offsets start again, as in a topic that was deleted and created. Only a retried record
 * is compared with the row's offset. Between partitions, timestamps decide. */
#include "table/row/version_guard.h"

#include "base/strbuf.h"

/* IS NOT FALSE: a row that another program has written may have NULL in the column. If `column` is
 * NULL, the record always wins. */
static char *version_guard_not_lower(const struct column *column, const char *values)
{
    if (column == NULL) {
        return mem_text("true");
    }
    return mem_print("(%s.%s >= t.%s) IS NOT FALSE", values, column->sql_name, column->sql_name);
}

/* ---- versions that may be texts ---- */

#define TWO_LENGTHS                                                                                \
    "output.table.version: texts of different lengths have no order, even if only their parts "    \
    "between dots differ in length. The row has "
#define ISO_PATTERN                                                                                \
    "^[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?(Z|[+-][0-9:]{2,5})?$"

/* SQL about one version. */
struct version_sql {
    char *text;
    char *is_text;
    char *digits; /* a row value that sorts as the number does */
    char *is_time;
    /* The same for a time. Its fraction stands apart: neither database keeps 9 digits. */
    char *time;
};

static struct version_sql version_sql_new(const struct version_guard *guard, const char *table)
{
    const char *name = guard->version->sql_name;
    const bool is_json = !guard->is_ledger && guard->version->kind == COLUMN_JSON;
    char *text = mem_print(is_json ? "(%s.%s #>> '{}')" : "CAST(%s.%s AS text)", table, name);
    char *zone = mem_print("ltrim(substr(%s, 20), '.0123456789')", text);
    char *seconds = mem_print(guard->is_ledger ? "julianday(substr(%s, 1, 19) || %s)"
                                               : "CAST(substr(%s, 1, 19) || %s AS timestamptz)",
                              text, zone);
    struct version_sql sql = {
        .text = text,
        .digits = mem_print("(length(ltrim(%s, '0')), ltrim(%s, '0'))", text, text),
        .time =
            mem_print("(%s, CAST('0' || substr(%s, 20, length(%s) - 19 - length(%s)) AS numeric))",
                      seconds, text, text, zone),
    };

    if (guard->is_ledger) {
        sql.is_text = mem_print("typeof(%s.%s) = 'text'", table, name);
        sql.is_time = mem_print("%s LIKE '____-__-_____:__:__%%' AND %s NOT NULL", text, seconds);
    } else {
        sql.is_text =
            is_json ? mem_print("jsonb_typeof(%s.%s) = 'string'", table, name) : mem_text("true");
        sql.is_time = mem_print("%s ~ '" ISO_PATTERN "'", text);
    }
    free(zone);
    free(seconds);
    return sql;
}

static void version_sql_deinit(struct version_sql *sql)
{
    free(sql->text);
    free(sql->is_text);
    free(sql->digits);
    free(sql->is_time);
    free(sql->time);
}

/* SQL for the text with 0 for each digit. The caller frees it. */
static char *version_sql_pattern(const char *text)
{
    struct buffer sql = {0};

    for (int digit = 1; digit <= 9; digit++) {
        strbuf_add(&sql, "replace(");
    }
    strbuf_add(&sql, "%s", text);
    for (int digit = 1; digit <= 9; digit++) {
        strbuf_add(&sql, ", '%d', '0')", digit);
    }
    return strbuf_take(&sql);
}

/* Compares the record's version with the row's: `op` is > or >=. NULL in SQL if the row has none.
 * Digits compare as numbers, and ISO times as times. Other texts need one length, and so does each
 * part of one such as 10.5. Plain SQL can't raise an error, so a call that fails and repeats its
 * argument refuses the record. */
static char *version_guard_compare(const struct version_guard *guard, const char *values,
                                   const char *op)
{
    const struct column *column = guard->version;
    char *plain = mem_print("%s.%s %s t.%s", values, column->sql_name, op, column->sql_name);
    struct version_sql new;
    struct version_sql old;
    struct buffer all = {0};
    char *patterns[2];

    if (!guard->is_ledger &&
        (column->is_list || (column->kind != COLUMN_TEXT && column->kind != COLUMN_JSON))) {
        return plain;
    }
    new = version_sql_new(guard, values);
    old = version_sql_new(guard, "t");
    strbuf_add(&all, "CASE WHEN NOT (%s OR %s) OR (%s) IS NULL THEN %s", new.is_text, old.is_text,
               plain, plain);
    strbuf_add(&all, " WHEN ltrim(%s || %s, '0123456789') = '' THEN %s %s %s", new.text, old.text,
               new.digits, op, old.digits);
    strbuf_add(&all, " WHEN %s AND %s THEN %s %s %s", new.is_time, old.is_time, new.time, op,
               old.time);
    patterns[0] = version_sql_pattern(new.text);
    patterns[1] = version_sql_pattern(old.text);
    strbuf_add(&all,
               " WHEN length(%s) = length(%s) AND (ltrim(%s || %s, '0123456789.') <> '' OR %s = %s)"
               " THEN %s %s %s",
               new.text, old.text, new.text, old.text, patterns[0], patterns[1], new.text, op,
               old.text);
    free(patterns[0]);
    free(patterns[1]);
    strbuf_add(&all,
               guard->is_ledger ? " ELSE json_type('0', '" TWO_LENGTHS
                                  "' || length(%s) || ' characters') END"
                                : " ELSE ('" REFUSAL TWO_LENGTHS
                                  "' || length(%s) || ' characters')::integer = 0 END",
               old.text);
    version_sql_deinit(&new);
    version_sql_deinit(&old);
    free(plain);
    return strbuf_take(&all);
}

static char *version_guard_not_older(const struct version_guard *guard, const char *values)
{
    char *comparison = version_guard_compare(guard, values, ">=");
    char *condition = mem_print("(%s) IS NOT FALSE", comparison);

    free(comparison);
    return condition;
}

/* ---- conditions ---- */

/* `within` decides if the record and the row are from one partition, and else kafka_timestamp does.
 * Either column may be NULL. The table must have kafka_partition. */
static char *version_guard_by(const struct version_guard *guard, const struct column *within,
                              const char *values)
{
    char *first = version_guard_not_lower(within, values);
    char *second = version_guard_not_lower(guard->parts[FROM_TIMESTAMP], values);
    struct buffer same = {0};
    char *both;

    for (enum column_source source = FROM_TOPIC; source <= FROM_PARTITION; source++) {
        const struct column *column = guard->parts[source];

        if (column != NULL) {
            strbuf_list(&same, " AND ", "%s.%s = t.%s", values, column->sql_name, column->sql_name);
        }
    }
    both = mem_print("CASE WHEN %s THEN %s ELSE %s END", strbuf_text(&same), first, second);
    buffer_deinit(&same);
    free(first);
    free(second);
    return both;
}

static char *version_guard_for_retry(const struct version_guard *guard, const char *values)
{
    const struct column *offset = guard->parts[FROM_OFFSET];
    const struct column *timestamp = guard->parts[FROM_TIMESTAMP];

    if (offset != NULL && guard->parts[FROM_PARTITION] != NULL) {
        return version_guard_by(guard, offset, values);
    }
    if (offset != NULL && guard->is_one_partition) {
        return version_guard_not_lower(offset, values);
    }
    if (timestamp == NULL) {
        return NULL;
    }
    if (guard->is_judged && guard->has_key && guard->version == NULL) {
        return version_guard_not_lower(timestamp, values); /* no later record has written the row */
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
    char *not_lower = version_guard_not_older(guard, values);
    char *is_higher = version_guard_compare(guard, values, ">");
    char *is_alive = version_guard_not_lower(guard->parts[FROM_DELETED], values);
    char *is_later = version_guard_for_retry(guard, values);
    const char *without_columns = guard->is_judged ? "true" : is_alive; /* no delete has followed */
    char *all = mem_print("(%s AND ((%s AND %s) OR %s))", not_lower, is_higher, is_alive,
                          is_later != NULL ? is_later : without_columns);

    free(not_lower);
    free(is_higher);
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
                               : version_guard_not_older(guard, values);
    }
    if (guard->is_retry) {
        return version_guard_for_retried_write(guard, values);
    }
    if (guard->parts[FROM_PARTITION] != NULL && guard->parts[FROM_TIMESTAMP] != NULL) {
        return version_guard_by(guard, NULL, values);
    }
    return NULL;
}

/* Without a key, equal rows can't be told apart, so a delete takes any of them. */
bool version_guard_spares_newer(const struct version_guard *guard)
{
    return guard->has_key && guard->parts[FROM_PARTITION] != NULL &&
           guard->parts[FROM_TIMESTAMP] != NULL;
}

/* A tombstone has no version, so only the kafka_* columns decide. */
char *version_guard_for_delete(const struct version_guard *guard, const char *values)
{
    if (guard->is_retry) {
        return version_guard_for_retry(guard, values);
    }
    return version_guard_spares_newer(guard) ? version_guard_by(guard, NULL, values) : NULL;
}

char *version_guard_for_truncate(const struct version_guard *guard, const char *values)
{
    const struct column *topic = guard->parts[FROM_TOPIC];

    return topic == NULL
               ? NULL
               : mem_print("(%s.%s = t.%s) IS NOT FALSE", values, topic->sql_name, topic->sql_name);
}
