/* The table `batch_changes`: the records of `batch` as changes of rows, for tables that follow a
 * topic.
 *
 * - They come in the order of time (table/change/change_order.h).
 * - `key` and `value` are what the row is made of: without the schema that Kafka Connect writes,
 *   and of a change event (Debezium) the row after the change. NULL: the row was deleted.
 * - `typed_key` and `typed_value` are the same, with the value that each typed field means.
 *
 * The functions field() and key_field() give a JSON field as text, with all its digits. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "base/text.h"
#include "sql/json_path.h"
#include "table/change/change.h"
#include "table/change/change_order.h"
#include "table/value/logical_type.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* After a record's topic, partition, offset and timestamp. */
enum { KEY = BATCH_KEY, VALUE, KAFKA_KEY, KAFKA_VALUE, IS_LAST, TYPED_KEY, TYPED_VALUE };

struct changes_cursor {
    sqlite3_vtab_cursor base;
    struct user_sql *sql;
    struct records_scan *scan;
    uint32_t *order;
    bool *is_last; /* beside it: no later record of its topic has the same key; NULL = not asked */
    size_t count, at;

    /* Of the record at `at`. */
    bool is_read;
    struct change change;
    struct change_schemas schemas;
    struct buffer texts[TYPED_VALUE + 1]; /* of columns that had to be made, once they are */
};

/* ---- the last record of each key ---- */

static bool same_key(const struct batch_run *run, uint32_t a, uint32_t b)
{
    const struct input_record *left = &run->records->items[a];
    const struct input_record *right = &run->records->items[b];

    return bytes_are_equal(&left->key, &right->key) &&
           run->batch->ranges[left->range].input == run->batch->ranges[right->range].input;
}

/* From the newest on: the first of each key is its last one. */
static void mark_last(struct changes_cursor *cursor)
{
    const struct batch_run *run = cursor->sql->run;
    size_t room = 16;
    uint32_t *seen; /* index of a record, and 1; 0 = free */

    while (room < 2 * cursor->count) {
        room *= 2;
    }
    seen = mem_array(room, sizeof(*seen));
    cursor->is_last = mem_grow(cursor->is_last, cursor->count + 1, sizeof(*cursor->is_last));
    for (size_t i = cursor->count; i-- > 0;) {
        uint32_t record = cursor->order[i];
        uint64_t hash = bytes_fnv(BYTES_FNV_FIRST, run->records->items[record].key);
        size_t at = (hash ^ hash >> 32) & (room - 1);

        cursor->is_last[i] = true;
        if (run->records->items[record].key.size < 0) {
            continue; /* without a key, each is a change of its own */
        }
        while (seen[at] != 0 && !same_key(run, seen[at] - 1, record)) {
            at = (at + 1) & (room - 1);
        }
        cursor->is_last[i] = seen[at] == 0;
        seen[at] = seen[at] == 0 ? record + 1 : seen[at];
    }
    free(seen);
}

/* ---- the table ---- */

/* The plan's number has a bit for each column that is read. */
static int changes_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    info->idxNum = (int)(info->colUsed & ((2U << TYPED_VALUE) - 1));
    return user_table_best_index(table, info);
}

static int changes_open(sqlite3_vtab *table, sqlite3_vtab_cursor **cursor_out)
{
    struct changes_cursor *cursor = mem_zero(sizeof(*cursor));

    cursor->sql = user_table_sql(table);
    cursor->scan = records_scan_open(cursor->sql->run->records);
    *cursor_out = &cursor->base;
    return SQLITE_OK;
}

static void changes_go_to(struct changes_cursor *cursor, size_t at)
{
    cursor->at = at;
    cursor->is_read = false;
    change_deinit(&cursor->change);
    for (size_t i = 0; i <= TYPED_VALUE; i++) {
        cursor->texts[i].size = 0;
    }
}

static int changes_close(sqlite3_vtab_cursor *base)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;

    records_scan_close(cursor->scan);
    change_deinit(&cursor->change);
    change_schemas_deinit(&cursor->schemas);
    for (size_t i = 0; i <= TYPED_VALUE; i++) {
        buffer_deinit(&cursor->texts[i]);
    }
    free(cursor->order);
    free(cursor->is_last);
    free(cursor);
    return SQLITE_OK;
}

static int changes_filter(sqlite3_vtab_cursor *base, int columns, const char *, int,
                          sqlite3_value **)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;
    const struct batch_run *run = cursor->sql->run;

    free(cursor->order);
    cursor->order = change_order(run->records, run->first, run->limit, &cursor->count);
    if ((columns & 1 << IS_LAST) != 0) {
        mark_last(cursor);
    }
    if ((columns & (1 << KEY | 1 << KAFKA_KEY)) != 0) {
        cursor->scan->columns |= 1U << BATCH_KEY;
    }
    if ((columns & (1 << VALUE | 1 << KAFKA_VALUE)) != 0) {
        cursor->scan->columns |= 1U << BATCH_VALUE;
    }
    changes_go_to(cursor, 0);
    return SQLITE_OK;
}

static int changes_next(sqlite3_vtab_cursor *base)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;

    changes_go_to(cursor, cursor->at + 1);
    return SQLITE_OK;
}

static int changes_eof(sqlite3_vtab_cursor *base)
{
    const struct changes_cursor *cursor = (struct changes_cursor *)base;

    if (cursor->at < cursor->count) {
        return false;
    }
    cursor->scan->is_mixed = true; /* rows that come now were sorted or stored */
    return true;
}

/* Gives `key`, `value`, or one of their typed forms. */
static void changes_give_part(struct changes_cursor *cursor, sqlite3_context *context, int column)
{
    const struct batch_run *run = cursor->sql->run;
    struct input_record *record = &run->records->items[cursor->order[cursor->at]];
    bool is_key = column == KEY || column == TYPED_KEY;
    struct buffer *text = &cursor->texts[column];
    struct conversion conversion = {.kind = COLUMN_JSON};
    struct change_part part;

    if (user_sql_json_refuse_zero(cursor->sql->json, context,
                                  is_key ? record->key : record->value)) {
        return;
    }
    if (!cursor->is_read) {
        change_read(&cursor->change, &cursor->schemas, run->batch, run->records,
                    cursor->order[cursor->at]);
        cursor->is_read = true;
    }
    part = is_key ? cursor->change.key : cursor->change.row;
    if (!is_key && cursor->change.op == CHANGE_TRUNCATE) { /* it deletes no key's row */
        part.json = cursor->change.event;
    }
    if (column < TYPED_KEY || part.json == NULL || !logical_type_may_differ(part.type)) {
        part.type = NULL;
    }
    if (part.type == NULL && part.text.at == (is_key ? record->key.at : record->value.at)) {
        user_table_give(context, cursor->sql, record, is_key ? BATCH_KEY : BATCH_VALUE);
    } else if (part.type == NULL && part.text.size >= 0) {
        sqlite3_result_text64(context, part.text.at, (sqlite3_uint64)part.text.size,
                              SQLITE_TRANSIENT, SQLITE_UTF8);
    } else if (part.json == NULL) {
        sqlite3_result_null(context);
    } else if (text->size > 0 || logical_type_put_json(&conversion, part.type, part.json, text)) {
        sqlite3_result_text64(context, text->at, text->size, SQLITE_TRANSIENT, SQLITE_UTF8);
    } else {
        sqlite3_result_error(context, conversion.fault, -1);
    }
}

static int changes_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;
    struct input_record *record = &cursor->sql->run->records->items[cursor->order[cursor->at]];

    cursor->sql->last = record;
    if (column < KEY) {
        user_table_give(context, cursor->sql, record, (enum batch_column)column);
    } else if (column == KAFKA_KEY || column == KAFKA_VALUE) {
        user_table_give(context, cursor->sql, record,
                        column == KAFKA_KEY ? BATCH_KEY : BATCH_VALUE);
    } else if (column == IS_LAST) {
        sqlite3_result_int(context, cursor->is_last[cursor->at]);
    } else {
        changes_give_part(cursor, context, column);
    }
    return SQLITE_OK;
}

/* The place in the order of time. */
static int changes_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *row_out)
{
    *row_out = (sqlite3_int64)((struct changes_cursor *)base)->at;
    return SQLITE_OK;
}

/* ---- functions ---- */

/* The field as text: without its quotes, or as JSON writes it. A name that no field has may be
 * a path, as $.total.amount is. */
static void give_field(sqlite3_context *context, yyjson_val *object, sqlite3_value *name)
{
    const char *at = (const char *)sqlite3_value_text(name);
    yyjson_val *value =
        at == NULL ? NULL : yyjson_obj_getn(object, at, (size_t)sqlite3_value_bytes(name));
    size_t size;
    char *text;

    if (value == NULL && at != NULL && at[0] == '$' && (at[1] == '.' || at[1] == '[')) {
        const struct json_path path =
            json_path_follow(&(struct json_reader){.root = object}, at, false);

        if (path.mistake != NULL) {
            text = mem_print("field(): the path '%s' has a mistake near '%s'", at, path.mistake);
            sqlite3_result_error(context, text, -1);
            free(text);
        }
        value = path.value;
    }
    if (value == NULL || yyjson_is_null(value)) {
        return;
    }
    if (yyjson_is_str(value) || yyjson_is_raw(value)) { /* a number is its digits */
        sqlite3_result_text64(context, json_number_text(value), yyjson_get_len(value),
                              SQLITE_TRANSIENT, SQLITE_UTF8);
        return;
    }
    text = change_json_write(value, &size);
    sqlite3_result_text64(context, text, size, free, SQLITE_UTF8);
}

/* field(JSON, NAME). What is no object has no fields. */
static void field_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct user_sql *sql = sqlite3_user_data(context);
    const char *text = (const char *)sqlite3_value_text(argv[0]);
    const int64_t size = sqlite3_value_bytes(argv[0]);
    const size_t mark = text == NULL ? 0 : text_mark(text, (size_t)size);
    yyjson_val *object;
    yyjson_doc *odd;

    (void)argc;
    if (text == NULL || text[mark + strspn(text + mark, " \t\r\n")] != '{') {
        return; /* a plain key: the text parsed last is needed again */
    }
    object = user_sql_json_root(sql->json, argv[0]);
    if (object != NULL) {
        give_field(context, object, argv[1]);
        return;
    }
    odd = change_json_read((struct bytes){.at = text + mark, .size = size - (int64_t)mark});
    give_field(context, yyjson_doc_get_root(odd), argv[1]);
    yyjson_doc_free(odd);
}

/* key_field(KEY, NAME): the same, or the whole key if it has no such field. */
static void key_field_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    sqlite3_result_value(context, argv[0]);
    field_function(context, argc, argv);
}

/* ---- both ---- */

bool user_sql_changes_add(struct user_sql *sql)
{
    static const sqlite3_module CHANGES = {
        .xConnect = user_table_connect,
        .xBestIndex = changes_best_index,
        .xDisconnect = user_table_disconnect,
        .xOpen = changes_open,
        .xClose = changes_close,
        .xFilter = changes_filter,
        .xNext = changes_next,
        .xEof = changes_eof,
        .xColumn = changes_column,
        .xRowid = changes_rowid,
    };
    const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_DETERMINISTIC;
    sqlite3 *db = sql->ledger->db;

    return sqlite3_create_module(db, "batch_changes", &CHANGES, sql) == SQLITE_OK &&
           sqlite3_create_function(db, "field", 2, flags, sql, field_function, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_create_function(db, "key_field", 2, flags, sql, key_field_function, NULL,
                                   NULL) == SQLITE_OK;
}
