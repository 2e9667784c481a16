#include "ledger/ledger_refused.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <assert.h>
#include <stdlib.h>

#define STAGED_STAMP "(SELECT stamp FROM oncesink_outbox)"
#define IS_FIT       "(record_timestamp_ms IS NOT NULL OR row IS NOT NULL)"

/* Of a row without an error_position, only the value tells its error record. With OR in place of
 * the union, SQLite reads all rows of the batch. */
#define IS_OF_ERROR_ROW                                                                            \
    "refused IN (SELECT refused FROM oncesink_refused_row "                                        \
    "WHERE batch = ?1 AND error_position = ?2 AND error_topic <> '' "                              \
    "UNION ALL SELECT refused FROM oncesink_refused_row "                                          \
    "WHERE batch = ?1 AND error_position IS NULL AND value = CAST(?3 AS TEXT))"

void ledger_row_origin_deinit(struct ledger_row_origin *origin)
{
    free(origin->topic);
    free(origin->error_topic);
}

static struct outbox_record refused_dead_letter(const struct ledger_refused_row *row,
                                                int64_t wall_ms, struct outbox *outbox)
{
    return (struct outbox_record){
        .key.size = -1,
        .value = {.at = row->value, .size = (int64_t)strlen(row->value)},
        .headers.size = -1,
        .timestamp_ms = wall_ms,
        .topic = outbox_topic(outbox, row->origin.error_topic),
        .partition = row->error_partition,
        .reason = row->reason,
    };
}

void ledger_refused_error_record(const struct ledger_refused_row *row, int64_t wall_ms,
                                 struct outbox *outbox)
{
    const struct outbox_record record = refused_dead_letter(row, wall_ms, outbox);

    outbox_add(outbox, &record);
}

void *ledger_refused_pack(const struct ledger_refused_row *row, size_t *size_out)
{
    struct rows_table one = *row->table;
    void *packed;

    one.lines = (struct buffer){0};
    one.count = 0;
    buffer_grow(&one.lines, (size_t)row->line.size); /* gcc's analyzer misses it in buffer_put */
    buffer_put(&one.lines, row->line.at, (size_t)row->line.size);
    rows_close(&one);
    packed = rows_pack(&(struct rows){.tables = &one, .table_count = 1}, size_out);
    buffer_deinit(&one.lines);
    return packed;
}

/* As a parameter, SQLite would hold the blob in memory a second time. */
static bool outbox_replace(struct ledger *ledger, size_t records, const void *blob, size_t size,
                           struct err *err)
{
    sqlite3_blob *handle = NULL;
    bool ok = ledger_run(ledger, err, "UPDATE oncesink_outbox SET records = ?, data = zeroblob(?)",
                         (int64_t)records, (int64_t)size);

    if (ok && (sqlite3_blob_open(ledger->db, "main", "oncesink_outbox", "data", 1, 1, &handle) !=
                   SQLITE_OK ||
               sqlite3_blob_write(handle, blob, (int)size, 0) != SQLITE_OK)) {
        ok = ledger_error(ledger, err, "cannot write the batch's output records");
    }
    sqlite3_blob_close(handle);
    return ok;
}

/* What the stored outbox names of the inputs (S3, references to the input) stays as it is. */
static bool outbox_extend(struct ledger *ledger, const struct batch *batch,
                          const struct ledger_refused_row *rows, size_t count, int64_t wall_ms,
                          struct err *err)
{
    bool *whole = mem_array(batch->definition.input_count, sizeof(*whole));
    struct outbox outbox = {0};
    void *blob = NULL;
    size_t size = 0;
    bool ok =
        ledger_outbox_load(ledger, &blob, &size, err) &&
        (outbox_unpack(blob, size, batch, &outbox) || ledger_damaged(ledger, err, "the outbox"));

    free(blob);
    if (ok) {
        for (size_t i = 0; i < count; i++) {
            const struct outbox_record record = refused_dead_letter(&rows[i], wall_ms, &outbox);

            outbox_borrow(&outbox, &record);
        }
        blob = outbox_pack(&outbox, batch, whole, &size);
        ok = outbox_replace(ledger, outbox.count, blob, size, err);
        free(blob);
    }
    outbox_deinit(&outbox);
    free(whole);
    return ok;
}

static bool refused_insert(struct ledger *ledger, int64_t batch,
                           const struct ledger_refused_row *row, int64_t error_position,
                           int64_t wall_ms, struct err *err)
{
    const struct ledger_row_origin *origin = &row->origin;
    const struct ledger_record *record = &row->record;

    if (!ledger_run(ledger, err,
                    "INSERT INTO oncesink_refused_row (stamp, position, batch, topic, partition, "
                    "offset, value, reason, error_topic, error_partition, wall_ms, error_position) "
                    "VALUES (" STAGED_STAMP ", ?1, ?2, ?3, iif(?3 IS NULL, NULL, ?4), "
                    "iif(?3 IS NULL, NULL, ?5), ?6, ?7, ?8, ?9, ?10, ?11)",
                    (int64_t)row->position, batch, origin->topic, origin->partition, origin->offset,
                    row->value, row->reason, origin->error_topic, row->error_partition, wall_ms,
                    error_position)) {
        return false;
    }
    if (record->topic == NULL) {
        size_t size;
        void *packed = ledger_refused_pack(row, &size);
        bool ok = ledger_run(
            ledger, err,
            "UPDATE oncesink_refused_row SET row = ? WHERE refused = last_insert_rowid()",
            ledger_blob(packed, (int64_t)size));

        free(packed);
        return ok;
    }
    return ledger_run(ledger, err,
                      "UPDATE oncesink_refused_row SET record_timestamp_ms = ?, record_key = ?, "
                      "record_value = ?, record_headers = ? WHERE refused = last_insert_rowid()",
                      record->timestamp_ms, ledger_blob(record->key, record->key_size),
                      ledger_blob(record->value, record->value_size),
                      ledger_blob(record->headers, record->headers_size));
}

bool ledger_refused_put(struct ledger *ledger, const struct batch *batch,
                        const struct ledger_refused_row *rows, size_t count, int64_t wall_ms,
                        struct err *err)
{
    int64_t outputs = 0;
    bool ok;

    assert(ledger->in_transaction);
    ok = ledger_ask(ledger, &outputs, err, "SELECT records FROM oncesink_outbox");
    for (size_t i = 0; ok && i < count; i++) {
        ok = refused_insert(ledger, batch->number, &rows[i], outputs + (int64_t)i, wall_ms, err);
    }
    return ok &&
           (count == 0 || rows[0].origin.error_topic[0] == '\0' ||
            outbox_extend(ledger, batch, rows, count, wall_ms, err)) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_ledger SET total_set_aside = total_set_aside + ?",
                      (int64_t)count) &&
           ledger_run(ledger, err, "UPDATE oncesink_database SET total_refused = total_refused + ?",
                      (int64_t)count);
}

bool ledger_refused_left_out(struct ledger *ledger, bool *left_out, size_t count, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT position FROM oncesink_refused_row "
                                    "WHERE stamp = " STAGED_STAMP);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        size_t position = (size_t)sqlite3_column_int64(row, 0);

        if (position < count) {
            left_out[position] = true;
        } else {
            ok = ledger_damaged(ledger, err, "a position in oncesink_refused_row");
        }
    }
    return ok;
}

/* ---- a person gives a row up ---- */

bool ledger_refused_staged(struct ledger *ledger, int64_t *batch_out, int64_t *rows_out,
                           struct err *err)
{
    return ledger_ask(ledger, batch_out, err,
                      "SELECT batch FROM oncesink_ledger WHERE " STAGED_STAMP " IS NOT NULL") &&
           ledger_ask(ledger, rows_out, err, "SELECT row_count FROM oncesink_outbox");
}

bool ledger_refused_is_staged(struct ledger *ledger, const struct ledger_record *record,
                              bool *is_out, struct err *err)
{
    return ledger_ask_if(ledger, is_out, err,
                         "SELECT 1 FROM oncesink_batch_range WHERE " STAGED_STAMP " IS NOT NULL "
                         "AND batch = (SELECT batch FROM oncesink_ledger) AND topic = ?1 "
                         "AND partition = ?2 AND ?3 >= from_offset AND ?3 < until_offset",
                         record->topic, record->partition, record->offset);
}

bool ledger_refused_skip(struct ledger *ledger, int64_t position, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "REPLACE INTO oncesink_skip_row VALUES (" STAGED_STAMP ", ?)",
                      position);
}

bool ledger_refused_is_skipped(struct ledger *ledger, int64_t position, bool *is_out,
                               struct err *err)
{
    return ledger_ask_if(ledger, is_out, err,
                         "SELECT 1 FROM oncesink_skip_row WHERE stamp = " STAGED_STAMP
                         " AND position = ?",
                         position);
}

/* ---- a person wants rows retried ---- */

bool ledger_refused_reasons(struct ledger *ledger, const struct ledger_record *which,
                            int64_t after_batch,
                            void (*take)(void *arg, const char *reason, int64_t rows), void *arg,
                            int64_t *unfit, struct err *err)
{
    enum { REASON, FIT, COUNT };
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT reason, " IS_FIT ", count(*) FROM oncesink_refused_row "
                    "WHERE retry IS NULL AND " LEDGER_IS_WANTED " GROUP BY 1, 2 ORDER BY 3 DESC, 1",
                    which->topic, which->partition, which->offset, after_batch);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        if (sqlite3_column_int(row, FIT) == 0) {
            *unfit += sqlite3_column_int64(row, COUNT);
        } else {
            take(arg, ledger_text(row, REASON), sqlite3_column_int64(row, COUNT));
        }
    }
    return ok;
}

bool ledger_refused_want(struct ledger *ledger, const struct ledger_record *which,
                         int64_t after_batch, struct err *err)
{

    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "UPDATE oncesink_refused_row SET retry = 0 "
                      "WHERE retry IS NULL AND " IS_FIT " AND " LEDGER_IS_WANTED,
                      which->topic, which->partition, which->offset, after_batch);
}

/* The answer is an enum ledger_aside. */
bool ledger_refused_find(struct ledger *ledger, const struct ledger_error_row *from,
                         enum ledger_aside *aside_out, struct err *err)
{
    int64_t aside = LEDGER_ASIDE_VOID;
    bool is_void;

    if (!ledger_retry_is_void(ledger, from->batch, from->incarnation, &is_void, err) ||
        (!is_void &&
         !ledger_ask(ledger, &aside, err,
                     "SELECT min(iif(retry IS NULL, 1, 2)) FROM oncesink_refused_row "
                     "WHERE " IS_OF_ERROR_ROW " AND " IS_FIT,
                     from->batch, from->position, ledger_blob(from->value.at, from->value.size)))) {
        return false;
    }
    *aside_out = (enum ledger_aside)aside;
    return true;
}

bool ledger_refused_topic(struct ledger *ledger, const struct ledger_error_row *from,
                          char **topic_out, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err, "SELECT topic FROM oncesink_refused_row WHERE " IS_OF_ERROR_ROW " LIMIT 1",
        from->batch, from->position, ledger_blob(from->value.at, from->value.size));

    return ledger_take_text(ledger, row, topic_out, err);
}

bool ledger_refused_want_one(struct ledger *ledger, const struct ledger_error_row *from,
                             struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "UPDATE oncesink_refused_row SET retry = 0 WHERE refused = (SELECT refused "
                      "FROM oncesink_refused_row WHERE " IS_OF_ERROR_ROW " AND " IS_FIT
                      " AND retry IS NULL)",
                      from->batch, from->position, ledger_blob(from->value.at, from->value.size));
}

/* ---- a batch retries them ---- */

#define ROWS_OF_RETRY                                                                              \
    "FROM oncesink_refused_row WHERE retry = ? AND row IS NOT NULL "                               \
    "ORDER BY batch, position, refused"

bool ledger_refused_load(struct ledger *ledger,
                         bool (*take)(void *arg, int64_t id, struct rows *one), void *arg,
                         struct err *err)
{
    enum { ID, ROW };
    sqlite3_stmt *row =
        ledger_rows(ledger, err, "SELECT -refused, row " ROWS_OF_RETRY, LEDGER_RETRY_WANTED);
    bool wants_more = true;
    bool ok = true;

    while (wants_more && ledger_next(ledger, row, &ok, err)) {
        const void *blob = sqlite3_column_blob(row, ROW);
        struct rows one = {0};

        if (rows_unpack(blob, (size_t)sqlite3_column_bytes(row, ROW), &one) &&
            one.table_count == 1 && rows_count(&one) == 1) {
            wants_more = take(arg, sqlite3_column_int64(row, ID), &one);
        } else {
            ok = ledger_damaged(ledger, err, "a row in oncesink_refused_row");
        }
        rows_deinit(&one);
    }
    sqlite3_reset(row);
    return ok;
}

/* The error partition stands for an unknown partition, so the row's next error record goes there,
 * too. */
bool ledger_refused_origins(struct ledger *ledger, int64_t batch,
                            struct ledger_row_origin **origins, size_t *count, struct err *err)
{
    enum { TOPIC, PARTITION, OFFSET, ERROR_TOPIC };
    sqlite3_stmt *row = ledger_rows(
        ledger, err,
        "SELECT topic, ifnull(partition, error_partition), offset, error_topic " ROWS_OF_RETRY,
        batch);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        bool has_topic = sqlite3_column_type(row, TOPIC) != SQLITE_NULL;

        *origins = mem_grow(*origins, *count + 1, sizeof(**origins));
        (*origins)[(*count)++] = (struct ledger_row_origin){
            .topic = has_topic ? mem_text(ledger_text(row, TOPIC)) : NULL,
            .partition = sqlite3_column_int(row, PARTITION),
            .offset = sqlite3_column_int64(row, OFFSET),
            .error_topic = mem_text(ledger_text(row, ERROR_TOPIC)),
        };
    }
    return ok;
}
