/* Finds which parts of a row for `output` are those of an input record, unchanged.
 *
 * `batch` gives bytes without a copy, so mostly their address tells. But SQLite copies them when it
 * sorts, and a join reads several records at a time. For plain records that only costs a copy. A
 * translated record would lose its raw bytes, so then it is looked for by its text.
 *
 * Only then, and only for columns that the statement reads: a key that the SQL has made must not
 * get another record's bytes because it has that record's text by chance. */
#include "sql/user_sql_internal.h"

static bool is_unchanged(const struct bytes *bytes, const struct bytes *of_input)
{
    return bytes->size > 0 && bytes->at == of_input->at && bytes->size == of_input->size;
}

static bool is_read(const struct user_sql *sql, enum batch_column column)
{
    return (sql->run->records->scan.columns & 1U << column) != 0;
}

/* A translated record with the row's value, or else with its key; NULL = none. */
static const struct input_record *find_by_text(const struct user_sql *sql,
                                               const struct outbox_record *record)
{
    const struct bytes *key = is_read(sql, BATCH_KEY) ? &record->key : NULL;
    const struct bytes *value = is_read(sql, BATCH_VALUE) ? &record->value : NULL;
    const struct input_record *found = NULL;

    if (key != NULL && value != NULL) {
        found = records_find_text(sql->run->records, key, value);
    }
    if (found == NULL && value != NULL && value->size >= 0) {
        found = records_find_text(sql->run->records, NULL, value);
    }
    if (found == NULL && key != NULL && key->size >= 0) {
        found = records_find_text(sql->run->records, key, NULL);
    }
    return found;
}

/* The parts of the row that have the text of that translated record. */
static unsigned same_texts(const struct user_sql *sql, const struct outbox_record *record,
                           const struct input_record *input, bool only_nulls)
{
    const struct raw_bytes raw = records_raw(sql->run->records, input);
    unsigned same = 0;

    if (is_read(sql, BATCH_KEY) && raw.key.size >= 0 && (!only_nulls || record->key.size < 0) &&
        bytes_are_equal(&record->key, &input->key)) {
        same |= OUTBOX_KEY;
    }
    if (is_read(sql, BATCH_VALUE) && raw.value.size >= 0 &&
        (!only_nulls || record->value.size < 0) && bytes_are_equal(&record->value, &input->value)) {
        same |= OUTBOX_VALUE;
    }
    return same;
}

const struct input_record *user_sql_passthrough_find(const struct user_sql *sql,
                                                     struct outbox_record *record)
{
    struct records_scan *scan = &sql->run->records->scan;
    const struct input_record *input = sql->last;
    const struct input_record *found = NULL;

    scan->is_straight = false;
    if (input == NULL) {
        return NULL;
    }
    record->same = (is_unchanged(&record->key, &input->key) ? OUTBOX_KEY : 0U) |
                   (is_unchanged(&record->value, &input->value) ? OUTBOX_VALUE : 0U) |
                   (is_unchanged(&record->headers, &input->headers) ? OUTBOX_HEADERS : 0U);
    if (input->raw != 0 && (!scan->is_mixed || (record->same & OUTBOX_VALUE) != 0)) {
        scan->is_straight = !scan->is_mixed && record->same != 0;
        /* Avro's null has bytes, but SQL's NULL has no address. */
        record->same |= same_texts(sql, record, input, true);
    } else if (input->raw != 0) {
        found = find_by_text(sql, record);
    }
    if (found != NULL) {
        input = found;
        record->same = same_texts(sql, record, input, false);
        if (record->headers.size > 0 && bytes_are_equal(&record->headers, &input->headers)) {
            record->same |= OUTBOX_HEADERS;
            record->headers = input->headers;
        }
        /* The outbox copies no part that is the same, and SQLite's copy ends with this row. */
        record->key = (record->same & OUTBOX_KEY) != 0 ? input->key : record->key;
        record->value = (record->same & OUTBOX_VALUE) != 0 ? input->value : record->value;
    }
    record->range = input->range;
    record->offset = input->offset;
    return input;
}
