/* The three tables that the user's SQL sees, and batch_time().
 *
 * They are SQLite's virtual tables: a module's functions answer as if there were a table. `batch`
 * gives the records' bytes without copying them. When such bytes come back in a row for `output`,
 * user_sql_passthrough.c finds their record. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "config/config_list.h"

#include <stdlib.h>
#include <string.h>

enum {
    VALUE_SHOWN = 260, /* bytes of it in a message */
    NO_TIMESTAMP = -1, /* Kafka's: the record has none */
};

static const char BAD_TIMESTAMP[] = "is no timestamp (ms since 1970, or -1 for none)";

struct batch_cursor {
    sqlite3_vtab_cursor base;
    struct user_sql *sql;
    struct records_scan *scan;
    size_t at;
    bool reads_bytes; /* the statement names key or value */
};

struct user_sql *user_table_sql(sqlite3_vtab *table)
{
    return ((struct user_table *)table)->sql;
}

__attribute__((format(printf, 2, 3))) static int refuse(sqlite3_vtab *table, const char *format,
                                                        ...)
{
    va_list args;

    va_start(args, format);
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_vmprintf(format, args);
    va_end(args);
    return SQLITE_ERROR;
}

static int refuse_value(sqlite3_vtab *table, const char *what, const char *value, const char *why)
{
    return refuse(table, "%s: '%.*s' %s", what, err_fit(value, VALUE_SHOWN), value, why);
}

/* ---- what all of them have ---- */

int user_table_declare(struct user_table table, const char *text, sqlite3_vtab **table_out)
{
    struct user_sql *sql = table.sql;
    const enum user_sql_phase phase = sql->phase;
    int code;

    sql->phase = USER_SQL_OFF; /* SQLite compiles the text, which is ours */
    code = sqlite3_declare_vtab(sql->ledger->db, text);
    sql->phase = phase;
    if (code == SQLITE_OK) { /* The user's views and triggers may use it, too. */
        code = sqlite3_vtab_config(sql->ledger->db, SQLITE_VTAB_INNOCUOUS);
    }
    if (code == SQLITE_OK) {
        *table_out = memcpy(mem_zero(sizeof(table)), &table, sizeof(table));
    }
    return code;
}

int user_table_connect(sqlite3 *, void *sql, int, const char *const *argv, sqlite3_vtab **table_out,
                       char **)
{
    static const char *const TABLES[][2] = {
        {"batch", "CREATE TABLE batch (topic TEXT, partition INTEGER, offset INTEGER, "
                  "timestamp INTEGER, key TEXT, value TEXT, headers BLOB)"},
        {"batch_changes", "CREATE TABLE batch_changes (topic TEXT, partition INTEGER, "
                          "offset INTEGER, timestamp INTEGER, key TEXT, value TEXT, "
                          "kafka_key TEXT, kafka_value TEXT, is_last INTEGER, "
                          "typed_key TEXT HIDDEN, typed_value TEXT HIDDEN)"},
        {"output", "CREATE TABLE output (topic, partition, key, value, headers, timestamp)"},
        {"set_aside", "CREATE TABLE set_aside (topic, partition, offset, reason)"},
    };
    size_t which = 0;

    while (strcmp(TABLES[which][0], argv[0]) != 0) {
        which++;
    }
    return user_table_declare((struct user_table){.sql = sql}, TABLES[which][1], table_out);
}

int user_table_disconnect(sqlite3_vtab *table)
{
    free(table);
    return SQLITE_OK;
}

int user_table_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    enum { ROWS = 25000 };

    (void)table;
    info->estimatedRows = ROWS;
    info->estimatedCost = (double)ROWS * 40; /* so it is read once, other tables by their keys */
    return SQLITE_OK;
}

/* With size −1 SQLite knows that a zero byte follows, and needs no copy to put one there. */
static void give_bytes(sqlite3_context *context, const struct bytes *bytes, bool *is_text)
{
    if (bytes->size < 0) {
        sqlite3_result_null(context);
    } else if (*is_text || memchr(bytes->at, '\0', (size_t)bytes->size) == NULL) {
        *is_text = true;
        sqlite3_result_text(context, bytes->at, -1, SQLITE_STATIC);
    } else {
        sqlite3_result_text64(context, bytes->at, (sqlite3_uint64)bytes->size, SQLITE_STATIC,
                              SQLITE_UTF8);
    }
}

void user_table_give(sqlite3_context *context, struct user_sql *sql, struct input_record *record,
                     enum batch_column column)
{
    const struct batch *batch = sql->run->batch;
    const struct range *range = &batch->ranges[record->range];

    sql->last = record;
    switch (column) {
    case BATCH_TOPIC:
        sqlite3_result_text(context, batch->definition.inputs[range->input].topic, -1,
                            SQLITE_STATIC);
        break;
    case BATCH_PARTITION:
        sqlite3_result_int(context, range->partition);
        break;
    case BATCH_OFFSET:
        sqlite3_result_int64(context, record->offset);
        break;
    case BATCH_TIMESTAMP:
        sqlite3_result_int64(context, record->timestamp_ms);
        break;
    case BATCH_KEY:
        if (!user_sql_json_refuse_zero(sql->json, context, record->key)) {
            give_bytes(context, &record->key, &record->key_is_text);
        }
        break;
    case BATCH_VALUE:
        if (!user_sql_json_refuse_zero(sql->json, context, record->value)) {
            give_bytes(context, &record->value, &record->value_is_text);
        }
        break;
    case BATCH_HEADERS:
        if (record->headers.size >= 0) {
            sqlite3_result_blob64(context, record->headers.at, (sqlite3_uint64)record->headers.size,
                                  SQLITE_STATIC);
        }
        break;
    }
}

/* ---- batch ---- */

static int batch_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    info->idxNum = (int)(info->colUsed & (1U << BATCH_KEY | 1U << BATCH_VALUE));
    return user_table_best_index(table, info);
}

static int batch_open(sqlite3_vtab *table, sqlite3_vtab_cursor **cursor_out)
{
    struct batch_cursor *cursor = mem_zero(sizeof(*cursor));

    cursor->sql = user_table_sql(table);
    cursor->scan = records_scan_open(cursor->sql->run->records);
    *cursor_out = &cursor->base;
    return SQLITE_OK;
}

static int batch_close(sqlite3_vtab_cursor *cursor)
{
    records_scan_close(((struct batch_cursor *)cursor)->scan);
    free(cursor);
    return SQLITE_OK;
}

static void skip_set_aside(struct batch_cursor *cursor)
{
    const struct batch_run *run = cursor->sql->run;

    while (cursor->at < run->limit && run->records->items[cursor->at].fate >= RECORD_SET_ASIDE) {
        cursor->at++;
    }
}

static int batch_filter(sqlite3_vtab_cursor *base, int index, const char *, int, sqlite3_value **)
{
    struct batch_cursor *cursor = (struct batch_cursor *)base;

    cursor->reads_bytes = index != 0;
    cursor->scan->columns |= (unsigned)index;
    cursor->at = cursor->sql->run->first;
    skip_set_aside(cursor);
    return SQLITE_OK;
}

static int batch_next(sqlite3_vtab_cursor *base)
{
    struct batch_cursor *cursor = (struct batch_cursor *)base;

    cursor->at++;
    skip_set_aside(cursor);
    if (cursor->reads_bytes) {
        records_prefetch(cursor->sql->run->records, cursor->at);
    }
    return SQLITE_OK;
}

static int batch_eof(sqlite3_vtab_cursor *base)
{
    const struct batch_cursor *cursor = (struct batch_cursor *)base;

    if (cursor->at < cursor->sql->run->limit) {
        return false;
    }
    cursor->scan->is_mixed = true; /* rows that come now were sorted or stored */
    return true;
}

static int batch_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    const struct batch_cursor *cursor = (struct batch_cursor *)base;
    struct input_record *record = &cursor->sql->run->records->items[cursor->at];

    user_table_give(context, cursor->sql, record, (enum batch_column)column);
    return SQLITE_OK;
}

static int batch_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *row_out)
{
    *row_out = (sqlite3_int64)((struct batch_cursor *)base)->at;
    return SQLITE_OK;
}

/* ---- output and set_aside: rows go in; user_sql_access.c refuses to read them ---- */

/* In a call of xUpdate the new row's columns begin here. */
enum { ROW = 2 };

static const char *value_text(sqlite3_value *value)
{
    const unsigned char *text = sqlite3_value_text(value);

    return text == NULL ? "" : (const char *)text;
}

static bool output_check_topic(sqlite3_vtab *table, const char *what, const char *topic)
{
    const struct batch_run *run = user_table_sql(table)->run;
    const char *why = config_topic_fault(topic, &run->batch->definition, run->two_clusters);

    return why == NULL || refuse_value(table, what, topic, why) == SQLITE_OK;
}

/* The index of a row's topic in the outbox. False: the row is refused. */
static bool output_find_topic(sqlite3_vtab *table, sqlite3_value *given, uint32_t *topic_out)
{
    struct user_sql *sql = user_table_sql(table);
    struct outbox *outbox = sql->run->outbox;
    bool is_default = sqlite3_value_type(given) == SQLITE_NULL;
    const char *topic = is_default ? sql->run->default_topic : value_text(given);

    if (topic == NULL) {
        refuse(table, "output: the job has several output topics (output.topic has {topic}), so "
                      "each row must name its topic");
        return false;
    }
    if (!is_default) { /* no record is to blame for the name in output.topic */
        const char *why = strlen(topic) < (size_t)sqlite3_value_bytes(given)
                              ? "is followed by a zero byte, which no topic's name has"
                              : outbox_topic_refusal(outbox, topic);

        if (why != NULL) {
            refuse_value(table, "output", topic, why);
            return false;
        }
    }
    if (!(is_default && sql->was_default_topic) && !outbox_topic_is_last(outbox, topic)) {
        if (!output_check_topic(table, "output", topic)) {
            return false;
        }
        outbox_topic(outbox, topic);
    }
    sql->was_default_topic = is_default;
    *topic_out = (uint32_t)outbox->last_topic;
    return true;
}

/* *number stays if the value is NULL. False: the row is refused, and `why` says it. */
static bool output_read_number(sqlite3_vtab *table, sqlite3_value *value, int64_t min, int64_t max,
                               const char *why, int64_t *number)
{
    int type = sqlite3_value_type(value);

    if (type == SQLITE_NULL) {
        return true;
    }
    *number = sqlite3_value_int64(value);
    return (type == SQLITE_INTEGER && *number >= min && *number <= max) ||
           refuse_value(table, "output", value_text(value), why) == SQLITE_OK;
}

/* Puts a row into the outbox. The caller has checked its topic and its numbers. */
static int output_put(sqlite3_vtab *table, struct outbox_record *record)
{
    struct user_sql *sql = user_table_sql(table);
    struct batch_run *run = sql->run;
    const struct input_record *input = user_sql_passthrough_find(sql, record);
    char *made = NULL;
    struct err err;

    if (record->headers.size > 0 && (record->same & OUTBOX_HEADERS) == 0 &&
        !user_sql_headers_read(&record->headers, &made)) {
        return refuse(table, "output: headers are those that batch has, or "
                             "set_header(headers, 'name', 'value')");
    }
    if (run->write_row != NULL) {
        const struct raw_bytes raw =
            input != NULL ? records_raw(run->records, input) : (struct raw_bytes){0};

        if (!run->write_row(run->write_arg, run->outbox->topics[record->topic], input, &raw, record,
                            &made, &err)) {
            free(made);
            return refuse(table, "output: %s", err.text);
        }
    }
    outbox_add(run->outbox, record);
    mem_free_rare(made);
    if (run->outbox_max > 0 && outbox_size(run->outbox) > (size_t)run->outbox_max) {
        return SQLITE_NOMEM; /* as if SQLite had no room for the row */
    }
    return SQLITE_OK;
}

static int output_add(sqlite3_vtab *table, int argc, sqlite3_value **argv, sqlite3_int64 *row_out)
{
    enum { OUT_TOPIC = ROW, OUT_PARTITION, OUT_KEY, OUT_VALUE, OUT_HEADERS, OUT_TIMESTAMP };
    int64_t partition = OUTBOX_BY_KEY;
    int64_t timestamp_ms = user_table_sql(table)->run->time_ms;
    uint32_t topic = 0;
    struct outbox_record record;

    (void)argc;
    if (!output_read_number(table, argv[OUT_PARTITION], 0, INT32_MAX, "is no partition",
                            &partition) ||
        !output_read_number(table, argv[OUT_TIMESTAMP], NO_TIMESTAMP, INT64_MAX, BAD_TIMESTAMP,
                            &timestamp_ms) ||
        !output_find_topic(table, argv[OUT_TOPIC], &topic)) {
        return SQLITE_ERROR;
    }
    record = (struct outbox_record){
        .key = user_sql_bytes(argv[OUT_KEY]),
        .value = user_sql_bytes(argv[OUT_VALUE]),
        .headers = user_sql_bytes(argv[OUT_HEADERS]),
        .timestamp_ms = timestamp_ms,
        .topic = topic,
        .partition = (int32_t)partition,
    };
    *row_out = (sqlite3_int64)user_table_sql(table)->run->outbox->count + 1;
    return output_put(table, &record);
}

static int set_aside_add(sqlite3_vtab *table, int argc, sqlite3_value **argv,
                         sqlite3_int64 *row_out)
{
    enum { ASIDE_TOPIC = ROW, ASIDE_PARTITION, ASIDE_OFFSET, ASIDE_REASON };
    struct batch_run *run = user_table_sql(table)->run;
    const char *topic = value_text(argv[ASIDE_TOPIC]);
    int partition = sqlite3_value_int(argv[ASIDE_PARTITION]);
    int64_t offset = sqlite3_value_int64(argv[ASIDE_OFFSET]);
    int64_t range = batch_find_range(run->batch, topic, partition);
    int64_t found = range < 0 ? -1 : records_find(run->records, (size_t)range, offset);

    (void)argc;
    if (topic[0] == '\0') {
        return refuse(table, "set_aside: a row needs topic, partition and offset, as batch has "
                             "them, and a reason");
    }
    if (found < (int64_t)run->first || (size_t)found >= run->limit ||
        run->records->items[found].fate >= RECORD_SET_ASIDE) {
        return refuse(table, "set_aside: the batch has no record '%.*s'[%d] offset %lld",
                      err_fit(topic, VALUE_SHOWN), topic, partition, (long long)offset);
    }
    if (sqlite3_value_type(argv[ASIDE_REASON]) == SQLITE_NULL) {
        return refuse(table, "set_aside: the reason of '%s'[%d] offset %lld is NULL", topic,
                      partition, (long long)offset);
    }
    if (definition_error_topic(&run->batch->definition, 0)[0] != '\0' &&
        !output_check_topic(
            table, "set_aside",
            run->batch->definition.inputs[run->batch->ranges[range].input].error_topic)) {
        return SQLITE_ERROR;
    }
    if (run->records->items[found].fate == RECORD_IN_BATCH) { /* the first reason counts */
        run->records->items[found].fate = RECORD_LEAVING;
        batch_run_add_aside(run, (size_t)found, value_text(argv[ASIDE_REASON]));
    }
    *row_out = (sqlite3_int64)run->aside_count;
    return SQLITE_OK;
}

/* ---- functions of the batch ---- */

/* value_schema(TOPIC, PARTITION, OFFSET). A column of `batch` could make a join ambiguous. */
static void value_schema_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct batch_run *run = ((const struct user_sql *)sqlite3_user_data(context))->run;
    const int64_t range =
        run == NULL ? -1
                    : batch_find_range(run->batch, value_text(argv[0]), sqlite3_value_int(argv[1]));
    const int64_t found =
        range < 0 ? -1 : records_find(run->records, (size_t)range, sqlite3_value_int64(argv[2]));

    (void)argc;
    if (found >= 0) {
        sqlite3_result_text(context,
                            records_raw(run->records, &run->records->items[found]).schema_name, -1,
                            SQLITE_STATIC);
    }
}

static void batch_time_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct user_sql *sql = sqlite3_user_data(context);

    (void)argc;
    (void)argv;
    if (sql->run != NULL) {
        sqlite3_result_int64(context, sql->run->time_ms);
    }
}

/* ---- all of them ---- */

bool user_sql_add_tables(struct user_sql *sql, struct err *err)
{
    static const sqlite3_module BATCH = {
        .xConnect = user_table_connect,
        .xBestIndex = batch_best_index,
        .xDisconnect = user_table_disconnect,
        .xOpen = batch_open,
        .xClose = batch_close,
        .xFilter = batch_filter,
        .xNext = batch_next,
        .xEof = batch_eof,
        .xColumn = batch_column,
        .xRowid = batch_rowid,
    };
    static const sqlite3_module OUTPUT = {
        .xConnect = user_table_connect,
        .xBestIndex = user_table_best_index,
        .xDisconnect = user_table_disconnect,
        .xUpdate = output_add,
    };
    static const sqlite3_module SET_ASIDE = {
        .xConnect = user_table_connect,
        .xBestIndex = user_table_best_index,
        .xDisconnect = user_table_disconnect,
        .xUpdate = set_aside_add,
    };
    const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;
    sqlite3 *db = sql->ledger->db;

    if (sqlite3_create_module(db, "batch", &BATCH, sql) == SQLITE_OK &&
        sqlite3_create_module(db, "output", &OUTPUT, sql) == SQLITE_OK &&
        sqlite3_create_module(db, "set_aside", &SET_ASIDE, sql) == SQLITE_OK &&
        user_sql_headers_add(db) &&
        sqlite3_create_function(db, "batch_time", 0, flags, sql, batch_time_function, NULL, NULL) ==
            SQLITE_OK &&
        sqlite3_create_function(db, "value_schema", 3, flags, sql, value_schema_function, NULL,
                                NULL) == SQLITE_OK &&
        user_sql_changes_add(sql) && user_sql_json_add(db, &sql->json)) {
        return true;
    }
    return ledger_error(sql->ledger, err, "cannot prepare for the user's SQL");
}
