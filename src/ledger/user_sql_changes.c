/* The table `batch_changes`: the records of `batch` as changes of rows, for tables that follow a
 * topic (output.table).
 *
 * - They come in the order of time. Within a partition that is the order of the offsets.
 *   Partitions are merged by their timestamps, so that the newest record of a key comes last, even
 *   if the key has moved to another partition.
 * - `key` and `value` are what the row is made of: without the schema that Kafka Connect writes,
 *   and of a change record (Debezium) the row after the change. NULL: the row was deleted.
 *
 * The functions field() and key_field() give a JSON field as text, with all its digits. */
#include "ledger/user_sql_internal.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* Behind a record's topic, partition, offset and timestamp. */
enum { KEY = BATCH_KEY, VALUE, KAFKA_KEY, KAFKA_VALUE, IS_LAST };

struct change {
    int64_t time_ms; /* the latest timestamp of its partition so far */
    uint32_t record; /* its index */
    bool is_last;    /* no later one of its topic has the same key */
};

/* What a key or value says about the row. */
struct content {
    bool is_known;
    bool is_whole; /* all of it */
    char *text;    /* else this part; NULL = null */
};

struct changes_cursor {
    sqlite3_vtab_cursor base;
    struct user_sql *sql;
    struct change *changes;
    size_t count, at;
    struct content key, value; /* of the change at `at` */
};

/* ---- envelopes ---- */

/* Debezium's, and Kafka Connect's `schema` and `payload`. */
bool user_sql_is_envelope_name(const char *name, size_t size)
{
    static const char *const NAMES[] = {"before", "after", "source",  "op",     "ts_ms",
                                        "ts_us",  "ts_ns", "payload", "schema", "transaction"};

    for (size_t i = 0; i < sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        if (strlen(NAMES[i]) == size && memcmp(NAMES[i], name, size) == 0) {
            return true;
        }
    }
    return false;
}

/* A glance at the first name tells of most records that they have no envelope. */
static bool may_be_envelope(const struct bytes *bytes)
{
    const char *at = bytes->at;
    const char *name;

    if (bytes->size <= 0) {
        return false;
    }
    at += strspn(at, " \t\r\n");
    if (*at != '{') {
        return false;
    }
    at++;
    at += strspn(at, " \t\r\n");
    if (*at != '"') {
        return false;
    }
    name = at + 1;
    at = name + strcspn(name, "\"");
    return user_sql_is_envelope_name(name, (size_t)(at - name));
}

static bool is_change_record(yyjson_val *value)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(value);
    yyjson_val *op = yyjson_obj_get(value, "op");

    if (!yyjson_is_str(op) || yyjson_get_len(op) != 1 ||
        strchr("crud", yyjson_get_str(op)[0]) == NULL ||
        (yyjson_obj_get(value, "after") == NULL && yyjson_obj_get(value, "before") == NULL)) {
        return false;
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (!user_sql_is_envelope_name(yyjson_get_str(name), yyjson_get_len(name))) {
            return false;
        }
    }
    return true;
}

/* The text of a value, as a column or a key has it; NULL = null. The caller frees it. */
static char *field_text(yyjson_val *value)
{
    if (value == NULL || yyjson_is_null(value)) {
        return NULL;
    }
    return yyjson_is_str(value) ? mem_text(yyjson_get_str(value))
                                : yyjson_val_write(value, 0, NULL);
}

static void content_read(const struct bytes *bytes, struct content *content)
{
    yyjson_doc *doc = may_be_envelope(bytes)
                          ? yyjson_read(bytes->at, (size_t)bytes->size, YYJSON_READ_NUMBER_AS_RAW)
                          : NULL;
    yyjson_val *root = yyjson_doc_get_root(doc);
    yyjson_val *inner = root;

    if (yyjson_obj_size(inner) == 2 && yyjson_obj_get(inner, "schema") != NULL &&
        yyjson_obj_get(inner, "payload") != NULL) {
        inner = yyjson_obj_get(inner, "payload");
    }
    if (is_change_record(inner)) {
        inner = yyjson_equals_str(yyjson_obj_get(inner, "op"), "d")
                    ? NULL
                    : yyjson_obj_get(inner, "after"); /* MongoDB's is a text with JSON in it */
    }
    free(content->text);
    *content = (struct content){.is_known = true,
                                .is_whole = inner == root,
                                .text = inner == root ? NULL : field_text(inner)};
    yyjson_doc_free(doc);
}

char *user_sql_row_text(const struct bytes *bytes)
{
    struct content content = {0};

    content_read(bytes, &content);
    return !content.is_whole ? content.text : bytes->size < 0 ? NULL : mem_text(bytes->at);
}

/* ---- the order of time ---- */

static int change_compare(const void *a, const void *b)
{
    const struct change *left = a;
    const struct change *right = b;

    if (left->time_ms != right->time_ms) {
        return left->time_ms < right->time_ms ? -1 : 1;
    }
    return (left->record > right->record) - (left->record < right->record);
}

static void add_changes(struct changes_cursor *cursor)
{
    const struct user_sql_run *run = cursor->sql->run;
    const struct input_record *before = NULL;
    int64_t time_ms = 0;
    bool is_sorted = true;

    cursor->changes =
        mem_grow(cursor->changes, run->limit - run->first + 1, sizeof(*cursor->changes));
    cursor->count = 0;
    for (size_t i = run->first; i < run->limit; i++) {
        const struct input_record *record = &run->records->items[i];

        if (record->place >= RECORD_SET_ASIDE) {
            continue;
        }
        if (before == NULL || before->range != record->range || time_ms < record->timestamp_ms) {
            is_sorted &= before == NULL || time_ms <= record->timestamp_ms;
            time_ms = record->timestamp_ms;
        }
        cursor->changes[cursor->count++] =
            (struct change){.time_ms = time_ms, .record = (uint32_t)i, .is_last = true};
        before = record;
    }
    if (!is_sorted) {
        qsort(cursor->changes, cursor->count, sizeof(*cursor->changes), change_compare);
    }
}

static uint64_t hash_key(const struct bytes *key)
{
    uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */

    for (int64_t i = 0; i < key->size; i++) {
        hash = (hash ^ (unsigned char)key->at[i]) * UINT64_C(1099511628211);
    }
    return hash ^ (hash >> 32);
}

static bool same_key(const struct user_sql_run *run, uint32_t a, uint32_t b)
{
    const struct input_record *left = &run->records->items[a];
    const struct input_record *right = &run->records->items[b];

    return left->key.size == right->key.size &&
           memcmp(left->key.at, right->key.at, (size_t)left->key.size) == 0 &&
           run->batch->ranges[left->range].input == run->batch->ranges[right->range].input;
}

/* From the newest on: the first of each key is its last one. */
static void mark_last(struct changes_cursor *cursor)
{
    const struct user_sql_run *run = cursor->sql->run;
    size_t room = 16;
    uint32_t *seen; /* index of a record, and 1; 0 = free */

    while (room < 2 * cursor->count) {
        room *= 2;
    }
    seen = mem_array(room, sizeof(*seen));
    for (size_t i = cursor->count; i-- > 0;) {
        struct change *change = &cursor->changes[i];
        const struct bytes *key = &run->records->items[change->record].key;
        size_t at;

        if (key->size < 0) {
            continue; /* without a key, each is a change of its own */
        }
        at = hash_key(key) & (room - 1);
        while (seen[at] != 0 && !same_key(run, seen[at] - 1, change->record)) {
            at = (at + 1) & (room - 1);
        }
        change->is_last = seen[at] == 0;
        seen[at] = seen[at] == 0 ? change->record + 1 : seen[at];
    }
    free(seen);
}

/* ---- the table ---- */

/* The plan's number says whether `is_last` is read. */
static int changes_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    info->idxNum = (info->colUsed & (UINT64_C(1) << IS_LAST)) != 0;
    return user_table_best_index(table, info);
}

static int changes_open(sqlite3_vtab *table, sqlite3_vtab_cursor **cursor_out)
{
    struct changes_cursor *cursor = mem_zero(sizeof(*cursor));

    cursor->sql = user_table_sql(table);
    *cursor_out = &cursor->base;
    return SQLITE_OK;
}

static void changes_go_to(struct changes_cursor *cursor, size_t at)
{
    cursor->at = at;
    cursor->key.is_known = cursor->value.is_known = false;
}

static int changes_close(sqlite3_vtab_cursor *base)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;

    free(cursor->key.text);
    free(cursor->value.text);
    free(cursor->changes);
    free(cursor);
    return SQLITE_OK;
}

static int changes_filter(sqlite3_vtab_cursor *base, int needs_last, const char *name, int argc,
                          sqlite3_value **argv)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;

    (void)name;
    (void)argc;
    (void)argv;
    add_changes(cursor);
    if (needs_last != 0) {
        mark_last(cursor);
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

    return cursor->at >= cursor->count;
}

static int changes_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    struct changes_cursor *cursor = (struct changes_cursor *)base;
    const struct change *change = &cursor->changes[cursor->at];
    struct input_record *record = &cursor->sql->run->records->items[change->record];
    struct content *content = column == KEY     ? &cursor->key
                              : column == VALUE ? &cursor->value
                                                : NULL;

    cursor->sql->last = record;
    if (content != NULL && !content->is_known) {
        content_read(column == KEY ? &record->key : &record->value, content);
    }
    if (content != NULL && !content->is_whole) {
        sqlite3_result_text(context, content->text, -1, SQLITE_TRANSIENT);
    } else if (column == IS_LAST) {
        sqlite3_result_int(context, change->is_last);
    } else {
        user_table_give(context, cursor->sql, record,
                        column == KAFKA_KEY     ? BATCH_KEY
                        : column == KAFKA_VALUE ? BATCH_VALUE
                                                : (enum batch_column)column);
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

/* The field as text: without its quotes, or as JSON writes it. False: there is none. */
static bool give_field(sqlite3_context *context, yyjson_val *object, sqlite3_value *name)
{
    const char *at = (const char *)sqlite3_value_text(name);
    yyjson_val *value =
        at == NULL ? NULL : yyjson_obj_getn(object, at, (size_t)sqlite3_value_bytes(name));
    size_t size;
    char *text;

    if (value == NULL || yyjson_is_null(value)) {
        return false;
    }
    if (yyjson_is_str(value) || yyjson_is_raw(value)) { /* a number is its digits */
        sqlite3_result_text64(context,
                              yyjson_is_str(value) ? yyjson_get_str(value) : yyjson_get_raw(value),
                              yyjson_get_len(value), SQLITE_TRANSIENT, SQLITE_UTF8);
        return true;
    }
    text = yyjson_val_write(value, 0, &size);
    if (text != NULL) {
        sqlite3_result_text64(context, text, size, free, SQLITE_UTF8);
    }
    return text != NULL;
}

/* field(JSON, NAME). What is no object has no fields. */
static void field_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct user_sql *sql = sqlite3_user_data(context);
    const char *text = (const char *)sqlite3_value_text(argv[0]);
    yyjson_val *object;
    yyjson_doc *deep;

    (void)argc;
    if (text == NULL || text[strspn(text, " \t\r\n")] != '{') {
        return; /* a plain key: the text parsed last is needed again */
    }
    object = user_sql_json_root(sql->json, argv[0]);
    if (object != NULL) {
        give_field(context, object, argv[1]);
        return;
    }
    deep = yyjson_read(text, (size_t)sqlite3_value_bytes(argv[0]), YYJSON_READ_NUMBER_AS_RAW);
    give_field(context, yyjson_doc_get_root(deep), argv[1]);
    yyjson_doc_free(deep);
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
