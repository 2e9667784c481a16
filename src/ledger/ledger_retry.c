#include "ledger/ledger_retry.h"

#include "ledger/ledger_internal.h"

#include <assert.h>

/* Without a topic: all. −1: all partitions, or offsets. */
#define IS_WANTED "(?1 IS NULL OR (topic = ?1 AND ?2 IN (partition, -1) AND ?3 IN (offset, -1)))"

static const struct ledger_record ALL = {.topic = NULL};

bool ledger_retry_reasons(struct ledger *ledger, const struct ledger_record *which,
                          void (*take)(void *arg, const char *reason, int64_t records), void *arg,
                          struct err *err)
{
    const struct ledger_record *wanted = which == NULL ? &ALL : which;
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT reason, count(*) FROM oncesink_set_aside WHERE retry IS NULL "
                    "AND " IS_WANTED " GROUP BY 1 ORDER BY 2 DESC, 1",
                    wanted->topic, wanted->partition, wanted->offset);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        take(arg, ledger_text(row, 0), sqlite3_column_int64(row, 1));
    }
    return ok;
}

bool ledger_retry_want(struct ledger *ledger, const struct ledger_record *which, struct err *err)
{
    const struct ledger_record *wanted = which == NULL ? &ALL : which;

    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "UPDATE oncesink_set_aside SET retry = 0 WHERE retry IS NULL AND " IS_WANTED,
                      wanted->topic, wanted->partition, wanted->offset);
}

/* NULL has no bytes, and an empty blob no address. */
static const void *take_blob(sqlite3_stmt *row, int column, int64_t *size_out)
{
    bool is_null = sqlite3_column_type(row, column) == SQLITE_NULL;
    const void *bytes = sqlite3_column_blob(row, column);

    *size_out = is_null ? -1 : sqlite3_column_bytes(row, column);
    return is_null || bytes != NULL ? bytes : "";
}

bool ledger_retry_load(struct ledger *ledger,
                       bool (*take)(void *arg, int64_t row, const struct ledger_record *record),
                       void *arg, struct err *err)
{
    enum { ROW, TOPIC, PARTITION, OFFSET, TIMESTAMP, KEY, VALUE, HEADERS };
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT set_aside, topic, partition, offset, timestamp_ms, key, value, headers "
                    "FROM oncesink_set_aside WHERE retry = 0 "
                    "ORDER BY topic, partition, offset, set_aside");
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        struct ledger_record record = {.topic = ledger_text(row, TOPIC),
                                       .partition = sqlite3_column_int(row, PARTITION),
                                       .offset = sqlite3_column_int64(row, OFFSET),
                                       .timestamp_ms = sqlite3_column_int64(row, TIMESTAMP)};

        record.key = take_blob(row, KEY, &record.key_size);
        record.value = take_blob(row, VALUE, &record.value_size);
        record.headers = take_blob(row, HEADERS, &record.headers_size);
        if (!take(arg, sqlite3_column_int64(row, ROW), &record)) {
            sqlite3_reset(row);
            break;
        }
    }
    return ok;
}

bool ledger_retry_done(struct ledger *ledger, int64_t batch, const int64_t *rows, size_t count,
                       struct err *err)
{
    bool ok = true;

    assert(ledger->in_transaction);
    for (size_t i = 0; ok && i < count; i++) {
        ok = ledger_run(ledger, err,
                        "UPDATE oncesink_set_aside SET retry = ?, key = NULL, value = NULL, "
                        "headers = NULL WHERE set_aside = ?",
                        batch, rows[i]);
    }
    return ok;
}

/* The answer is an enum ledger_aside. A start that was only found is that of a later copy. */
bool ledger_retry_find(struct ledger *ledger, const struct ledger_error_record *from,
                       enum ledger_aside *aside_out, struct err *err)
{
    int64_t aside;

    if (!ledger_ask(ledger, &aside, err,
                    "SELECT CASE WHEN EXISTS (SELECT 1 FROM oncesink_void_batches "
                    "WHERE ?1 > after_batch AND ?1 <= until_batch) OR NOT EXISTS "
                    "(SELECT 1 FROM oncesink_incarnation "
                    "WHERE incarnation = ?5 AND began_with <> 'found') THEN 3 "
                    "ELSE ifnull((SELECT iif(retry IS NULL, 1, 2) FROM oncesink_set_aside "
                    "WHERE batch = ?1 AND topic = ?2 AND partition = ?3 AND offset = ?4), 0) END",
                    from->batch, from->record.topic, from->record.partition, from->record.offset,
                    from->incarnation)) {
        return false;
    }
    *aside_out = (enum ledger_aside)aside;
    return true;
}

bool ledger_retry_take_back(struct ledger *ledger, const struct ledger_error_record *from,
                            int64_t wall_ms, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "INSERT INTO oncesink_set_aside (batch, topic, partition, offset, "
                      "timestamp_ms, key, value, headers, reason, error_topic, error_partition, "
                      "wall_ms, by_sql, retry) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 1, 0) "
                      "ON CONFLICT (batch, topic, partition, offset) DO UPDATE SET retry = 0 "
                      "WHERE retry IS NULL",
                      from->batch, LEDGER_RECORD(&from->record), from->reason, from->error_topic,
                      from->error_partition, wall_ms);
}

bool ledger_retry_void(struct ledger *ledger, int64_t after_batch, int64_t until_batch,
                       struct err *err)
{
    assert(ledger->in_transaction);
    return after_batch >= until_batch ||
           ledger_run(ledger, err,
                      "INSERT INTO oncesink_void_batches (after_batch, until_batch) VALUES (?, ?)",
                      after_batch, until_batch);
}
