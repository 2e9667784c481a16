#include "ledger/ledger_database.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <assert.h>
#include <lz4.h>
#include <stdlib.h>

bool ledger_database_load(struct ledger *ledger, struct rows_written *written_out,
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

bool ledger_database_put(struct ledger *ledger, const struct rows_written *found, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "UPDATE oncesink_database SET batch = ?, stamp = ?",
                      found->batch, found->stamp);
}

bool ledger_database_accept_loss(struct ledger *ledger, const struct rows_written *found,
                                 struct err *err)
{
    return ledger_run(ledger, err,
                      "INSERT INTO oncesink_lost_batches SELECT ?, batch FROM oncesink_database",
                      found->batch) &&
           ledger_database_put(ledger, found, err);
}

bool ledger_database_repeats(struct ledger *ledger, struct ledger_repeats *repeats_out,
                             struct err *err)
{
    return ledger_ask(ledger, &repeats_out->retried, err,
                      "SELECT retried FROM oncesink_database") &&
           ledger_ask(ledger, &repeats_out->reread, err,
                      "SELECT max(unsure_until, (SELECT ifnull(max(until_batch), 0) "
                      "FROM oncesink_void_batches)) FROM oncesink_database");
}

/* The database may have another batch under the number of the staged one. So the ledger forgets
 * what the staged one has set aside and retried. */
bool ledger_database_catch_up(struct ledger *ledger, const struct ledger_catch_up *to,
                              struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "DELETE FROM oncesink_set_aside WHERE batch > ?", to->settled) &&
           ledger_run(ledger, err, "DELETE FROM oncesink_refused_row WHERE batch > ?",
                      to->settled) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_set_aside SET retry = iif(batch > ?2, 0, NULL) "
                      "WHERE retry = 0 OR retry > ?1",
                      to->settled, to->unsure_until) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_refused_row SET retry = iif(batch > ?2, 0, NULL) "
                      "WHERE retry = 0 OR retry > ?1",
                      to->settled, to->unsure_until) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_database SET followed = ?, retried = max(retried, ?), "
                      "unsure_until = max(unsure_until, ?)",
                      to->batch, to->retried, to->unsure_until);
}

bool ledger_database_go_back(struct ledger *ledger, int64_t after_batch, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "DELETE FROM oncesink_set_aside WHERE batch > ?1 "
                      "OR (retry > ?1 AND error_topic <> '')",
                      after_batch) &&
           ledger_run(ledger, err, "UPDATE oncesink_set_aside SET retry = 0 WHERE retry > ?",
                      after_batch) &&
           ledger_run(ledger, err, "DELETE FROM oncesink_refused_row WHERE batch > ?",
                      after_batch) &&
           ledger_run(ledger, err, "UPDATE oncesink_refused_row SET retry = 0 WHERE retry > ?",
                      after_batch) &&
           ledger_run(ledger, err,
                      "INSERT OR REPLACE INTO oncesink_void_batches "
                      "SELECT ?1, batch FROM oncesink_ledger WHERE batch > ?1",
                      after_batch);
}

bool ledger_database_count_retried(struct ledger *ledger, int64_t after_batch, int64_t written,
                                   int64_t *count_out, struct err *err)
{
    return ledger_ask(
        ledger, count_out, err,
        "SELECT count(*) FROM (SELECT batch, retry FROM oncesink_set_aside "
        "WHERE error_topic = '' UNION ALL SELECT batch, retry FROM oncesink_refused_row) "
        "WHERE batch <= ?1 AND retry > ?1 AND retry <= ?2",
        after_batch, written);
}

bool ledger_database_retried(struct ledger *ledger, int64_t after_batch, char **text_out,
                             struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err,
        "SELECT group_concat(' --record ' || error_topic, '') FROM (SELECT DISTINCT error_topic "
        "FROM oncesink_set_aside WHERE batch <= ?1 AND retry > ?1 AND error_topic <> '') "
        "HAVING count(*) > 0",
        after_batch);

    return ledger_take_text(ledger, row, text_out, err);
}

bool ledger_database_name(struct ledger *ledger, const char *name, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "UPDATE oncesink_database SET name = ?1 WHERE name <> ?1", name);
}

/* The rows are compressed, as SQLite writes each of their pages, and reads it to delete it. */
void ledger_database_pack_rows(struct rows *rows)
{
    enum { HASTE = 4 }; /* lz4's acceleration */
    size_t size;
    char *text;
    char *block;
    int room;
    int shrunk;

    if (rows->blob.at != NULL) {
        return;
    }
    text = rows_pack(rows, &size);
    room = size > 0 && size <= LZ4_MAX_INPUT_SIZE ? (int)size - 1 : 0;
    block = mem_grow(NULL, (size_t)room, 1);
    shrunk = room > 0 ? LZ4_compress_fast(text, block, (int)size, room, HASTE) : 0;
    rows->text_size = size;
    rows->blob = shrunk > 0 ? (struct buffer){.at = block, .size = (size_t)shrunk}
                            : (struct buffer){.at = text, .size = size};
    free(shrunk > 0 ? text : block);
}

bool ledger_database_put_rows(struct ledger *ledger, struct rows *rows, struct err *err)
{
    bool ok;

    assert(ledger->in_transaction);
    ledger_database_pack_rows(rows);
    ok = ledger_draw_digits(rows->stamp, STAMP_SIZE, err) &&
         ledger_run(ledger, err, "REPLACE INTO oncesink_rows VALUES (1, ?, ?, ?)", rows->stamp,
                    (int64_t)rows->text_size, ledger_blob(rows->blob.at, (int64_t)rows->blob.size));
    buffer_deinit(&rows->blob);
    return ok;
}

#define SET_STAMP " SET stamp = ? WHERE stamp = (SELECT stamp FROM oncesink_outbox)"

bool ledger_database_restamp(struct ledger *ledger, char stamp_out[STAMP_SIZE], struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_draw_digits(stamp_out, STAMP_SIZE, err) &&
           ledger_run(ledger, err, "UPDATE oncesink_rows" SET_STAMP, stamp_out) &&
           ledger_run(ledger, err, "UPDATE oncesink_refused_row" SET_STAMP, stamp_out) &&
           ledger_run(ledger, err, "UPDATE oncesink_skip_row" SET_STAMP, stamp_out) &&
           ledger_run(ledger, err, "UPDATE oncesink_outbox SET stamp = ?", stamp_out);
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

/* rows_changed also counts the rows for the database. It misses what a view's trigger changes. */
bool ledger_database_staged_effects(struct ledger *ledger,
                                    struct ledger_staged_effects *effects_out, struct err *err)
{
    return ledger_ask_if(ledger, &effects_out->has_changed_tables, err,
                         "SELECT 1 FROM oncesink_batch, oncesink_outbox "
                         "WHERE state = 'staged' AND rows_changed IS NOT row_count UNION ALL "
                         "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name COLLATE "
                         "NOCASE IN (SELECT name FROM sqlite_schema WHERE type = 'view')") &&
           ledger_ask_if(ledger, &effects_out->has_skipped_row, err,
                         "SELECT 1 FROM oncesink_skip_row JOIN oncesink_outbox USING (stamp)");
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
