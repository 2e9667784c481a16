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
#include "sql/user_sql_internal.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* Behind a record's topic, partition, offset and timestamp. */
enum { KEY = BATCH_KEY, VALUE, KAFKA_KEY, KAFKA_VALUE, IS_LAST };

/* What a key or value says about the row. */
struct content {
    bool is_known;
    struct bytes text;
    char *made;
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
        if (size > 0 && NAMES[i][0] == name[0] && strlen(NAMES[i]) == size &&
            memcmp(NAMES[i], name, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Faster than strspn where there is no blank, as mostly. */
const char *user_sql_skip_blanks(const char *at)
{
    while (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\n') {
        at++;
    }
    return at;
}

/* A glance at the first name tells of most records that they have no envelope. */
static bool may_be_envelope(const struct bytes *bytes)
{
    const char *at = user_sql_skip_blanks(bytes->size < 0 ? "" : bytes->at);
    const char *end;

    if (*at != '{') {
        return false;
    }
    at = user_sql_skip_blanks(at + 1);
    if (*at++ != '"') {
        return false;
    }
    for (end = at; *end >= '_' && *end <= 'z';) {
        end++;
    }
    return *end == '"' && user_sql_is_envelope_name(at, (size_t)(end - at));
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
                                : user_sql_json_write(value, NULL);
}

struct bytes user_sql_unwrap(const struct bytes *bytes, char **made_out)
{
    yyjson_doc *doc;
    yyjson_val *inner;
    struct bytes text = *bytes;

    *made_out = NULL;
    if (!may_be_envelope(bytes)) {
        return text;
    }
    doc = user_sql_json_read(*bytes);
    inner = yyjson_doc_get_root(doc);
    if (yyjson_obj_size(inner) == 2 && yyjson_obj_get(inner, "schema") != NULL &&
        yyjson_obj_get(inner, "payload") != NULL) {
        inner = yyjson_obj_get(inner, "payload");
    }
    if (is_change_record(inner)) {
        inner = yyjson_equals_str(yyjson_obj_get(inner, "op"), "d")
                    ? NULL
                    : yyjson_obj_get(inner, "after"); /* MongoDB's is a text with JSON in it */
    }
    if (inner != yyjson_doc_get_root(doc)) {
        text.at = *made_out = field_text(inner);
        text.size = text.at == NULL ? -1 : (int64_t)strlen(text.at);
    }
    yyjson_doc_free(doc);
    return text;
}

/* ---- the order of time ---- */

/* Where the changes from `at` on stop being in order. */
static size_t changes_run_end(const struct change *changes, size_t at, size_t count)
{
    while (at + 1 < count && changes[at].time_ms <= changes[at + 1].time_ms) {
        at++;
    }
    return at < count ? at + 1 : count;
}

/* Each partition's changes are in order already, so neighbours are merged until one is left.
 * Of equal times the earlier change stays first. Takes the array. */
static struct change *changes_sort(struct change *changes, size_t count)
{
    while (changes_run_end(changes, 0, count) < count) {
        struct change *merged = mem_grow(NULL, count, sizeof(*merged));

        for (size_t to = 0; to < count;) {
            size_t middle = changes_run_end(changes, to, count);
            size_t end = changes_run_end(changes, middle, count);

            for (size_t left = to, right = middle; to < end; to++) {
                bool is_left = right == end ||
                               (left < middle && changes[left].time_ms <= changes[right].time_ms);

                merged[to] = changes[is_left ? left++ : right++];
            }
        }
        free(changes);
        changes = merged;
    }
    return changes;
}

struct change *user_sql_changes(const struct user_sql_run *run, size_t *count_out)
{
    struct change *changes = mem_grow(NULL, run->limit - run->first + 1, sizeof(*changes));
    const struct input_record *before = NULL;
    int64_t time_ms = 0;
    size_t count = 0;

    for (size_t i = run->first; i < run->limit; i++) {
        const struct input_record *record = &run->records->items[i];

        if (record->place >= RECORD_SET_ASIDE) {
            continue;
        }
        if (before == NULL || before->range != record->range || time_ms < record->timestamp_ms) {
            time_ms = record->timestamp_ms;
        }
        changes[count++] =
            (struct change){.time_ms = time_ms, .record = (uint32_t)i, .is_last = true};
        before = record;
    }
    *count_out = count;
    return changes_sort(changes, count);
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

    free(cursor->key.made);
    free(cursor->value.made);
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
    free(cursor->changes);
    cursor->changes = user_sql_changes(cursor->sql->run, &cursor->count);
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
    const struct bytes *own = column == KEY ? &record->key : &record->value;

    cursor->sql->last = record;
    if (content != NULL && !content->is_known) {
        free(content->made);
        content->text = user_sql_unwrap(own, &content->made);
        content->is_known = true;
    }
    if (content != NULL && content->text.at != own->at) {
        sqlite3_result_text(context, content->made, -1, SQLITE_TRANSIENT);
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

/* The field as text: without its quotes, or as JSON writes it. */
static void give_field(sqlite3_context *context, yyjson_val *object, sqlite3_value *name)
{
    const char *at = (const char *)sqlite3_value_text(name);
    yyjson_val *value =
        at == NULL ? NULL : yyjson_obj_getn(object, at, (size_t)sqlite3_value_bytes(name));
    size_t size;
    char *text;

    if (value == NULL || yyjson_is_null(value)) {
        return;
    }
    if (yyjson_is_str(value) || yyjson_is_raw(value)) { /* a number is its digits */
        sqlite3_result_text64(context,
                              yyjson_is_str(value) ? yyjson_get_str(value) : yyjson_get_raw(value),
                              yyjson_get_len(value), SQLITE_TRANSIENT, SQLITE_UTF8);
        return;
    }
    text = user_sql_json_write(value, &size);
    sqlite3_result_text64(context, text, size, free, SQLITE_UTF8);
}

/* field(JSON, NAME). What is no object has no fields. */
static void field_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct user_sql *sql = sqlite3_user_data(context);
    const char *text = (const char *)sqlite3_value_text(argv[0]);
    yyjson_val *object;
    yyjson_doc *odd;

    (void)argc;
    if (text == NULL || *user_sql_skip_blanks(text) != '{') {
        return; /* a plain key: the text parsed last is needed again */
    }
    object = user_sql_json_root(sql->json, argv[0]);
    if (object != NULL) {
        give_field(context, object, argv[1]);
        return;
    }
    odd = user_sql_json_read((struct bytes){.at = text, .size = sqlite3_value_bytes(argv[0])});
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
