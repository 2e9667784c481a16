#include "ledger/ledger_retry.h"

#include "ledger/ledger_internal.h"

#include <assert.h>

bool ledger_retry_reasons(struct ledger *ledger, const struct ledger_record *which,
                          int64_t after_batch,
                          void (*take)(void *arg, const char *reason, int64_t records), void *arg,
                          struct err *err)
{
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT reason, count(*) FROM oncesink_set_aside WHERE retry IS NULL "
                    "AND " LEDGER_IS_WANTED " GROUP BY 1 ORDER BY 2 DESC, 1",
                    which->topic, which->partition, which->offset, after_batch);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        take(arg, ledger_text(row, 0), sqlite3_column_int64(row, 1));
    }
    return ok;
}

bool ledger_retry_want(struct ledger *ledger, const struct ledger_record *which,
                       int64_t after_batch, struct err *err)
{

    assert(ledger->in_transaction);
    return ledger_run(
        ledger, err,
        "UPDATE oncesink_set_aside SET retry = 0 WHERE retry IS NULL AND " LEDGER_IS_WANTED,
        which->topic, which->partition, which->offset, after_batch);
}

bool ledger_retry_cancel(struct ledger *ledger, const char *topic, int64_t *count_out,
                         struct err *err)
{
    const int64_t before = sqlite3_total_changes64(ledger->db);
    bool ok;

    assert(ledger->in_transaction);
    ok = ledger_run(ledger, err,
                    "UPDATE oncesink_set_aside SET retry = NULL WHERE retry = 0 AND topic = ?",
                    topic) &&
         ledger_run(ledger, err,
                    "UPDATE oncesink_refused_row SET retry = NULL WHERE retry = 0 AND topic = ?",
                    topic);
    *count_out = sqlite3_total_changes64(ledger->db) - before;
    return ok;
}

/* Where brokers tell no topic ids, only the jump of `forget` shows it. */
bool ledger_retry_old_until(struct ledger *ledger, const char *topic, int64_t *batch_out,
                            struct err *err)
{
    return ledger_ask(ledger, batch_out, err,
                      "SELECT max(batch) FROM (SELECT recreated_after AS batch FROM oncesink_input "
                      "WHERE topic = ?1 UNION ALL SELECT batch FROM oncesink_jump "
                      "WHERE topic = ?1 AND to_offset < from_offset AND rewound = 0)",
                      topic);
}

bool ledger_retry_unsure_until(struct ledger *ledger, int64_t *batch_out, struct err *err)
{
    return ledger_ask(ledger, batch_out, err, "SELECT unsure_until FROM oncesink_database");
}

bool ledger_retry_count_waiting(struct ledger *ledger, int64_t *count_out, struct err *err)
{
    return ledger_ask(ledger, count_out, err,
                      "SELECT (SELECT count(*) FROM oncesink_set_aside WHERE retry IS NULL) + "
                      "(SELECT count(*) FROM oncesink_refused_row WHERE retry IS NULL)");
}

bool ledger_retry_count_unsent(struct ledger *ledger, int64_t after_batch, int64_t *count_out,
                               struct err *err)
{
    return ledger_ask(ledger, count_out, err,
                      "SELECT count(*) FROM oncesink_set_aside_records "
                      "WHERE error_topic = '' AND batch > ?",
                      after_batch);
}

/* NULL has no bytes, and an empty blob no address. */
static const void *take_blob(sqlite3_stmt *row, int column, int64_t *size_out)
{
    bool is_null = sqlite3_column_type(row, column) == SQLITE_NULL;
    const void *bytes = sqlite3_column_blob(row, column);

    *size_out = is_null ? -1 : sqlite3_column_bytes(row, column);
    return is_null || bytes != NULL ? bytes : "";
}

/* A negative number names a row of oncesink_refused_row. */
bool ledger_retry_load(struct ledger *ledger, int64_t batch,
                       bool (*take)(void *arg, int64_t row, const struct ledger_record *record),
                       void *arg, struct err *err)
{
    enum { ROW, TOPIC, PARTITION, OFFSET, TIMESTAMP, KEY, VALUE, HEADERS };
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT set_aside, topic, partition, offset, timestamp_ms, key, value, headers "
                    "FROM oncesink_set_aside WHERE retry = ?1 UNION ALL "
                    "SELECT -refused, topic, partition, offset, record_timestamp_ms, record_key, "
                    "record_value, record_headers FROM oncesink_refused_row "
                    "WHERE retry = ?1 AND record_timestamp_ms IS NOT NULL "
                    "ORDER BY topic, partition, offset",
                    batch);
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
    bool ok;

    assert(ledger->in_transaction);
    ok = ledger_run(ledger, err, "UPDATE oncesink_database SET retried = ?", batch);
    for (size_t i = 0; ok && i < count; i++) {
        ok = rows[i] >= 0
                 ? ledger_run(ledger, err,
                              "UPDATE oncesink_set_aside SET retry = ? WHERE set_aside = ?", batch,
                              rows[i])
                 : ledger_run(ledger, err,
                              "UPDATE oncesink_refused_row SET retry = ? WHERE refused = ?", batch,
                              -rows[i]);
    }
    return ok;
}

bool ledger_retry_has(struct ledger *ledger, int64_t batch, bool *has_out, struct err *err)
{
    return ledger_ask_if(ledger, has_out, err,
                         "SELECT EXISTS (SELECT 1 FROM oncesink_set_aside WHERE retry = ?1) "
                         "OR EXISTS (SELECT 1 FROM oncesink_refused_row WHERE retry = ?1)",
                         batch);
}

/* A start that was only found is that of a later copy. Its batches count if the job has gone on
 * behind them. */
bool ledger_retry_is_void(struct ledger *ledger, int64_t batch, const char *incarnation,
                          bool *is_out, struct err *err)
{
    return ledger_ask_if(ledger, is_out, err,
                         "SELECT EXISTS (SELECT 1 FROM oncesink_void_batches "
                         "WHERE ?1 > after_batch AND ?1 <= until_batch) "
                         "OR (?1 > (SELECT followed FROM oncesink_database) AND NOT EXISTS "
                         "(SELECT 1 FROM oncesink_incarnation "
                         "WHERE incarnation = ?2 AND began_with <> 'found'))",
                         batch, incarnation);
}

/* The answer is an enum ledger_aside. */
bool ledger_retry_find(struct ledger *ledger, const struct ledger_error_record *from,
                       enum ledger_aside *aside_out, struct err *err)
{
    int64_t aside = LEDGER_ASIDE_VOID;
    bool is_void;

    if (!ledger_retry_is_void(ledger, from->batch, from->incarnation, &is_void, err) ||
        (!is_void && !ledger_ask(ledger, &aside, err,
                                 "SELECT iif(retry IS NULL, 1, 2) FROM oncesink_set_aside "
                                 "WHERE batch = ? AND topic = ? AND partition = ? AND offset = ?",
                                 from->batch, from->record.topic, from->record.partition,
                                 from->record.offset))) {
        return false;
    }
    *aside_out = (enum ledger_aside)aside;
    return true;
}

/* The total lacks what another ledger has set aside. */
bool ledger_retry_take_back(struct ledger *ledger, const struct ledger_error_record *from,
                            int64_t wall_ms, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "UPDATE oncesink_ledger SET total_set_aside = total_set_aside + 1 "
                      "WHERE NOT EXISTS (SELECT 1 FROM oncesink_incarnation "
                      "WHERE incarnation = ? AND began_with <> 'found') "
                      "AND NOT EXISTS (SELECT 1 FROM oncesink_set_aside s "
                      "WHERE s.batch = ? AND topic = ? AND partition = ? AND offset = ?)",
                      from->incarnation, from->batch, from->record.topic, from->record.partition,
                      from->record.offset) &&
           ledger_run(ledger, err,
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
