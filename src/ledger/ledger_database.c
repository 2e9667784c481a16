#include "ledger/ledger_database.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <assert.h>
#include <lz4.h>
#include <stdlib.h>

enum { KEEP_REFUSED = 10000 };

bool ledger_database_load(struct ledger *ledger, struct rows_place *written_out,
                          char staged_out[STAMP_SIZE], struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT batch, stamp, (SELECT stamp FROM oncesink_outbox) "
                                    "FROM oncesink_database");
    bool found = false;
    bool ok = true;

    memcpy(written_out->ledger, ledger->identity.uuid, UUID_SIZE);
    while (ledger_next(ledger, row, &ok, err)) {
        written_out->batch = sqlite3_column_int64(row, 0);
        found = ledger_text_copy(row, 1, written_out->stamp, STAMP_SIZE) &&
                ledger_text_copy(row, 2, staged_out, STAMP_SIZE);
    }
    return ok && (found || ledger_damaged(ledger, err, "the row of oncesink_database"));
}

bool ledger_database_put(struct ledger *ledger, const struct rows_place *found, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "UPDATE oncesink_database SET batch = ?, stamp = ?",
                      found->batch, found->stamp);
}

bool ledger_database_go_back(struct ledger *ledger, int64_t after_batch, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "DELETE FROM oncesink_set_aside WHERE batch > ?1 OR retry > ?1",
                      after_batch) &&
           ledger_run(ledger, err,
                      "INSERT OR REPLACE INTO oncesink_void_batches "
                      "SELECT ?1, batch FROM oncesink_ledger WHERE batch > ?1",
                      after_batch);
}

bool ledger_database_retried(struct ledger *ledger, int64_t after_batch, char **text_out,
                             struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err,
        "SELECT group_concat(' --record ' || error_topic, '') FROM (SELECT DISTINCT error_topic "
        "FROM oncesink_set_aside WHERE batch <= ?1 AND retry > ?1) HAVING count(*) > 0",
        after_batch);

    return ledger_take_text(ledger, row, text_out, err);
}

bool ledger_database_name(struct ledger *ledger, const char *name, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "UPDATE oncesink_database SET name = ?1 WHERE name <> ?1", name);
}

/* The rows are compressed, as SQLite writes each of their pages, and reads it to delete it. */
bool ledger_database_put_rows(struct ledger *ledger, struct rows *rows, struct err *err)
{
    enum { HASTE = 4 }; /* lz4's acceleration */
    size_t size;
    char *text = rows_pack(rows, &size);
    int room = size > 0 && size <= LZ4_MAX_INPUT_SIZE ? (int)size - 1 : 0;
    char *block = mem_grow(NULL, (size_t)room, 1);
    int shrunk = room > 0 ? LZ4_compress_fast(text, block, (int)size, room, HASTE) : 0;
    bool ok;

    assert(ledger->in_transaction);
    ok = ledger_draw_digits(rows->stamp, STAMP_SIZE, err) &&
         ledger_run(ledger, err, "REPLACE INTO oncesink_rows VALUES (1, ?, ?, ?)", rows->stamp,
                    (int64_t)size,
                    shrunk > 0 ? ledger_blob(block, shrunk) : ledger_blob(text, (int64_t)size));
    free(block);
    free(text);
    return ok;
}

static bool rows_inflate(const char *blob, int blob_size, int64_t size, struct rows *rows)
{
    enum { SHRINKS_MAX = 255 }; /* lz4 can't do better */
    char *text;
    bool ok;

    if (size <= blob_size || size > LZ4_MAX_INPUT_SIZE || size / SHRINKS_MAX > blob_size) {
        return size == blob_size && rows_unpack(blob, (size_t)size, rows);
    }
    text = mem_grow(NULL, (size_t)size, 1);
    ok = LZ4_decompress_safe(blob, text, blob_size, (int)size) == size &&
         rows_unpack(text, (size_t)size, rows);
    free(text);
    return ok;
}

bool ledger_database_rows(struct ledger *ledger, struct rows *rows, struct err *err)
{
    enum { STAMP, COUNT, SIZE, ROWS };
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT stamp, row_count, size, rows FROM oncesink_outbox "
                                    "LEFT JOIN oncesink_rows USING (stamp)");
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        const char *blob = sqlite3_column_blob(row, ROWS);

        ok = (ledger_text_copy(row, STAMP, rows->stamp, STAMP_SIZE) &&
              rows_inflate(blob, sqlite3_column_bytes(row, ROWS), sqlite3_column_int64(row, SIZE),
                           rows) &&
              (int64_t)rows_count(rows) == sqlite3_column_int64(row, COUNT)) ||
             ledger_damaged(ledger, err, "oncesink_rows");
    }
    return ok;
}

bool ledger_database_offsets(struct ledger *ledger, int64_t after_batch, char **text_out,
                             struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err,
        "WITH read AS (SELECT printf('''%s''[%d] offsets %d to %d', topic, partition, "
        "min(from_offset), max(until_offset) - 1) AS text FROM oncesink_batch_range "
        "WHERE batch > ? AND batch <= (SELECT batch FROM oncesink_database) GROUP BY topic, "
        "partition) "
        "SELECT group_concat(text, ', ') || iif((SELECT count(*) FROM read) > 3, ' and more', '') "
        "FROM (SELECT text FROM read LIMIT 3) HAVING count(*) > 0",
        after_batch);

    return ledger_take_text(ledger, row, text_out, err);
}

/* ---- rows that it refuses ---- */

void ledger_database_error_record(const struct ledger_refused_row *row, int64_t wall_ms,
                                  struct outbox *outbox)
{
    outbox_add(outbox, &(struct outbox_record){
                           .key.size = -1,
                           .value = {.at = row->value, .size = (int64_t)strlen(row->value)},
                           .headers.size = -1,
                           .timestamp_ms = wall_ms,
                           .topic = outbox_topic(outbox, row->error_topic),
                           .partition = row->error_partition,
                           .reason = row->reason,
                       });
}

/* What the stored outbox names of the inputs (S3) stays as it is. */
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
            ledger_database_error_record(&rows[i], wall_ms, &outbox);
        }
        blob = outbox_pack(&outbox, batch, whole, &size);
        ok = ledger_run(ledger, err, "UPDATE oncesink_outbox SET records = ?, data = ?",
                        (int64_t)outbox.count, ledger_blob(blob, (int64_t)size));
        free(blob);
    }
    outbox_deinit(&outbox);
    free(whole);
    return ok;
}

bool ledger_database_refuse(struct ledger *ledger, const struct batch *batch,
                            const struct ledger_refused_row *rows, size_t count, int64_t wall_ms,
                            struct err *err)
{
    bool ok = true;

    assert(ledger->in_transaction);
    for (size_t i = 0; ok && i < count; i++) {
        const struct ledger_refused_row *row = &rows[i];

        ok = ledger_run(
            ledger, err,
            "INSERT INTO oncesink_refused_row (stamp, position, batch, topic, partition, "
            "offset, value, reason, error_topic, error_partition, wall_ms) VALUES "
            "((SELECT stamp FROM oncesink_outbox), ?1, ?2, ?3, iif(?3 IS NULL, NULL, ?4), "
            "iif(?3 IS NULL, NULL, ?5), ?6, ?7, ?8, ?9, ?10)",
            (int64_t)row->position, batch->number, row->topic, row->partition, row->offset,
            row->value, row->reason, row->error_topic, row->error_partition, wall_ms);
    }
    return ok && outbox_extend(ledger, batch, rows, count, wall_ms, err) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_ledger SET total_set_aside = total_set_aside + ?",
                      (int64_t)count) &&
           ledger_run(ledger, err, "UPDATE oncesink_database SET total_refused = total_refused + ?",
                      (int64_t)count) &&
           ledger_run(ledger, err,
                      "DELETE FROM oncesink_refused_row WHERE refused <= (SELECT max(refused) FROM "
                      "oncesink_refused_row) - ? AND stamp <> (SELECT stamp FROM oncesink_outbox)",
                      KEEP_REFUSED);
}

bool ledger_database_left_out(struct ledger *ledger, bool *left_out, size_t count, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT position FROM oncesink_refused_row "
                                    "WHERE stamp = (SELECT stamp FROM oncesink_outbox)");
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
