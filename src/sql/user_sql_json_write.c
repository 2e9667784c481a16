/* SQLite's functions that write JSON again, only where the library would give another result.
 *
 * - Since 3.52 they write 19.99 * 1.19 as 23.788099999999997, whatever SQLITE_DBCONFIG_FP_DIGITS
 *   says. These write 15 digits, as the older ones do.
 * - Before 3.45, json_set and its like miss a name that the text has with escapes.
 *
 * New JSON is built here. An edit is left to SQLite's own function on another connection, with
 * mended arguments, which takes about twice as long. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "sql/json_path.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    FLAGS = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | SQLITE_SUBTYPE |
        SQLITE_RESULT_SUBTYPE,
};

/* ---- new JSON ---- */

static void append_string(sqlite3_str *json, struct bytes text)
{
    static const char ESCAPED[] = "\"\\\b\f\n\r\t";
    int64_t done = 0;

    sqlite3_str_append(json, "\"", 1);
    for (int64_t i = 0; i < text.size; i++) {
        const unsigned char letter = (unsigned char)text.at[i];

        if (letter < ' ' || letter == '"' || letter == '\\') {
            const char *escaped = letter == 0 ? NULL : strchr(ESCAPED, letter);

            sqlite3_str_append(json, text.at + done, (int)(i - done));
            done = i + 1;
            if (escaped != NULL) {
                sqlite3_str_appendf(json, "\\%c", "\"\\bfnrt"[escaped - ESCAPED]);
            } else {
                sqlite3_str_appendf(json, "\\u%04x", letter);
            }
        }
    }
    sqlite3_str_append(json, text.at + done, (int)(text.size - done));
    sqlite3_str_append(json, "\"", 1);
}

/* `name` may be NULL. False: the context has the error. */
static bool append_item(sqlite3_context *context, sqlite3_str *json, sqlite3_value *name,
                        sqlite3_value *value)
{
    if (name != NULL) {
        append_string(json, user_sql_bytes(name));
        sqlite3_str_append(json, ":", 1);
    }
    switch (sqlite3_value_type(value)) {
    case SQLITE_NULL:
        sqlite3_str_appendall(json, "null");
        return true;
    case SQLITE_INTEGER:
        sqlite3_str_appendf(json, "%lld", sqlite3_value_int64(value));
        return true;
    case SQLITE_FLOAT:
        sqlite3_str_appendf(json, "%!0.15g", sqlite3_value_double(value));
        return true;
    case SQLITE_TEXT:
        if (sqlite3_value_subtype(value) == SUBTYPE_JSON) {
            const struct bytes text = user_sql_bytes(value);

            sqlite3_str_append(json, text.at, (int)text.size);
        } else {
            append_string(json, user_sql_bytes(value));
        }
        return true;
    default:
        sqlite3_result_error(context, "JSON cannot hold BLOB values", -1);
        return false;
    }
}

/* Frees `json`. `ok`: the context has no error. */
static void give_built(sqlite3_context *context, sqlite3_str *json, bool ok)
{
    const int size = sqlite3_str_length(json);

    if (ok && sqlite3_str_errcode(json) == SQLITE_OK) {
        sqlite3_result_text(context, sqlite3_str_finish(json), size, sqlite3_free);
        sqlite3_result_subtype(context, SUBTYPE_JSON);
        return;
    }
    if (ok) {
        sqlite3_result_error_code(context, sqlite3_str_errcode(json));
    }
    sqlite3_free(sqlite3_str_finish(json));
}

static void quote_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    sqlite3_str *json = sqlite3_str_new(NULL);

    (void)argc;
    give_built(context, json, append_item(context, json, NULL, argv[0]));
}

/* json_array and json_object. Their user data, and that of the aggregates, are their brackets. */
static void build_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const char *brackets = sqlite3_user_data(context);
    const bool has_names = brackets[0] == '{';
    sqlite3_str *json = sqlite3_str_new(NULL);
    bool ok = !has_names || argc % 2 == 0;

    if (!ok) {
        sqlite3_result_error(context, "json_object() requires an even number of arguments", -1);
    }
    sqlite3_str_append(json, brackets, 1);
    for (int i = 0; ok && i < argc; i += 1 + has_names) {
        if (has_names && sqlite3_value_type(argv[i]) != SQLITE_TEXT) {
            sqlite3_result_error(context, "json_object() labels must be TEXT", -1);
            ok = false;
        }
        sqlite3_str_append(json, ",", i > 0);
        ok = ok && append_item(context, json, has_names ? argv[i] : NULL, argv[i + has_names]);
    }
    sqlite3_str_append(json, brackets + 1, 1);
    give_built(context, json, ok);
}

/* Of json_group_array and json_group_object. */
struct json_group {
    sqlite3_str *items; /* one for each row, with a zero byte after it; empty if its name is NULL */
    size_t first;       /* the bytes before this one have left the window */
};

static void group_step(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct json_group *group = sqlite3_aggregate_context(context, sizeof(*group));

    if (group == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if (group->items == NULL) {
        group->items = sqlite3_str_new(NULL);
    }
    if (argc == 1 || sqlite3_value_type(argv[0]) != SQLITE_NULL) {
        append_item(context, group->items, argc == 1 ? NULL : argv[0], argv[argc - 1]);
    }
    sqlite3_str_append(group->items, "", 1);
    if (sqlite3_str_errcode(group->items) != SQLITE_OK) {
        sqlite3_result_error_code(context, sqlite3_str_errcode(group->items));
    }
}

static void group_inverse(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct json_group *group = sqlite3_aggregate_context(context, 0);

    (void)argc;
    (void)argv;
    if (group != NULL && group->first < (size_t)sqlite3_str_length(group->items)) {
        group->first += strlen(sqlite3_str_value(group->items) + group->first) + 1;
    }
}

static void group_value(sqlite3_context *context)
{
    const struct json_group *group = sqlite3_aggregate_context(context, 0);
    const char *brackets = sqlite3_user_data(context);
    sqlite3_str *json = sqlite3_str_new(NULL);

    sqlite3_str_append(json, brackets, 1);
    if (group != NULL) {
        const char *items = sqlite3_str_value(group->items);
        const size_t size = (size_t)sqlite3_str_length(group->items);

        for (size_t at = group->first; at < size; at += strlen(items + at) + 1) {
            sqlite3_str_append(json, ",", items[at] != '\0' && sqlite3_str_length(json) > 1);
            sqlite3_str_appendall(json, items + at);
        }
    }
    sqlite3_str_append(json, brackets + 1, 1);
    give_built(context, json, true);
}

static void group_final(sqlite3_context *context)
{
    const struct json_group *group = sqlite3_aggregate_context(context, 0);

    group_value(context);
    if (group != NULL) {
        sqlite3_free(sqlite3_str_finish(group->items));
    }
}

static bool builders_add(sqlite3 *db)
{
    static char array[] = "[]";
    static char object[] = "{}";

    return sqlite3_create_function(db, "json_quote", 1, FLAGS, NULL, quote_call, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_create_function(db, "json_array", -1, FLAGS, array, build_call, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_create_function(db, "json_object", -1, FLAGS, object, build_call, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_create_window_function(db, "json_group_array", 1, FLAGS, array, group_step,
                                          group_final, group_value, group_inverse,
                                          NULL) == SQLITE_OK &&
           sqlite3_create_window_function(db, "json_group_object", 2, FLAGS, object, group_step,
                                          group_final, group_value, group_inverse,
                                          NULL) == SQLITE_OK;
}

/* ---- edits ---- */

/* json_set, json_insert, json_replace or json_remove. The ledger's connection owns it. */
struct json_editor {
    const char *name;
    bool has_values;           /* one after each path */
    sqlite3 *db;               /* has SQLite's function */
    sqlite3_stmt **statements; /* call it, by the number of arguments; NULL = not needed yet */
    sqlite3_value **argv;      /* of the call that is under way */
};

/* Python escapes what isn't ASCII, and PHP the slash, too. */
static bool path_may_be_escaped(const char *at, const char *end)
{
    while (at < end && (unsigned char)*at < 0x80 && *at != '/') {
        at++;
    }
    return at < end;
}

/* argument(N). A parameter would lose its subtype. */
static void editor_argument(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct json_editor *editor = sqlite3_user_data(context);
    const int index = sqlite3_value_int(argv[0]);
    const bool is_path = editor->has_values ? index % 2 == 1 : index > 0;
    sqlite3_value *value = editor->argv[index];
    const char *path = is_path ? (const char *)sqlite3_value_text(value) : NULL;

    if (path != NULL && path_may_be_escaped(path, path + strlen(path)) &&
        sqlite3_value_type(editor->argv[0]) == SQLITE_TEXT) {
        const struct bytes text = user_sql_bytes(editor->argv[0]);
        struct json_reader reader = {.is_verbatim = true};

        json_reader_read(&reader, text.at, (size_t)text.size);
        sqlite3_result_text(context, json_path_respell(&reader, path), -1, free);
        json_reader_reset(&reader);
    } else if (sqlite3_value_type(value) == SQLITE_FLOAT && isfinite(sqlite3_value_double(value))) {
        quote_call(context, argc, &value);
    } else {
        sqlite3_result_value(context, value);
    }
}

static void editor_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct json_editor *editor = sqlite3_user_data(context);
    sqlite3_stmt **statement = &editor->statements[argc];

    if (*statement == NULL) {
        struct buffer text = {0};

        strbuf_add(&text, "SELECT %s(", editor->name);
        for (int i = 0; i < argc; i++) {
            strbuf_add(&text, "%sargument(%d)", i > 0 ? ", " : "", i);
        }
        strbuf_add(&text, ")");
        sqlite3_prepare_v2(editor->db, text.at, -1, statement, NULL);
        buffer_deinit(&text);
    }
    editor->argv = argv;
    if (*statement != NULL && sqlite3_step(*statement) == SQLITE_ROW) {
        sqlite3_result_value(context, sqlite3_column_value(*statement, 0));
    } else {
        sqlite3_result_error(context, sqlite3_errmsg(editor->db), -1);
        sqlite3_result_error_code(context, sqlite3_errcode(editor->db));
    }
    sqlite3_reset(*statement);
}

static void editor_free(void *arg)
{
    struct json_editor *editor = arg;
    sqlite3_stmt *statement;

    while (editor->db != NULL && (statement = sqlite3_next_stmt(editor->db, NULL)) != NULL) {
        sqlite3_finalize(statement);
    }
    sqlite3_close(editor->db);
    free(editor->statements);
    free(editor);
}

static bool editor_add(sqlite3 *db, const char *name, bool has_values)
{
    const size_t argc_max = (size_t)sqlite3_limit(db, SQLITE_LIMIT_FUNCTION_ARG, -1);
    struct json_editor *editor = mem_zero(sizeof(*editor));

    editor->name = name;
    editor->has_values = has_values;
    editor->statements = mem_zero((argc_max + 1) * sizeof(sqlite3_stmt *));
    if (sqlite3_open_v2(":memory:", &editor->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                        NULL) != SQLITE_OK ||
        sqlite3_create_function(editor->db, "argument", 1, SQLITE_UTF8 | SQLITE_RESULT_SUBTYPE,
                                editor, editor_argument, NULL, NULL) != SQLITE_OK) {
        editor_free(editor);
        return false;
    }
    return sqlite3_create_function_v2(db, name, -1, FLAGS, editor, editor_call, NULL, NULL,
                                      editor_free) == SQLITE_OK;
}

/* ---- all of them ---- */

bool user_sql_json_write_add(sqlite3 *db, const char *text, int version)
{
    const bool for_digits = version >= 3052000;
    bool for_names = false;

    for (struct sql_piece word = sql_token(&text); word.at < word.end; word = sql_token(&text)) {
        for_names |= version < 3045000 && strncmp(word.at, "'$", 2) == 0 &&
                     path_may_be_escaped(word.at, word.end);
    }
    if (!for_digits && !for_names) {
        return true;
    }
    return editor_add(db, "json_set", true) && editor_add(db, "json_insert", true) &&
           editor_add(db, "json_replace", true) &&
           (for_digits ? builders_add(db) : editor_add(db, "json_remove", false));
}
