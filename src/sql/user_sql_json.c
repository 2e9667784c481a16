/* SQLite's JSON functions again, faster: json(X), json_valid(X), json_type(X, P),
 * json_extract(X, P), X -> P and X ->> P.
 *
 * A statement mostly asks several things of one record. SQLite's own functions copy the record,
 * parse it and look for that parse again at each call. These keep what they read last
 * (formats/json_reader.h).
 *
 * They answer what is plain: valid JSON, and a path. All else SQLite's own functions answer, on a
 * connection that has them: broken texts and paths, and where SQLite's versions differ. So every
 * result is SQLite's, but three that would be wrong:
 *
 * - A name is found however the text writes it: Python has "gr\u00f6\u00dfe" for größe. SQLite 3.40
 *   compares the bytes. Its other functions still do, so json(X) writes the names plainly for them.
 *   (To wrap those makes them twice as slow.)
 * - A whole number of more than 64 bits keeps its digits (give_integer).
 * - A text with U+0000 is whole. SQLite 3.40 ends it there. Its json_each and json_tree still do,
 *   so the job warns of that.
 *
 * tests/ledger/test_user_sql_json.c compares them. */
#include "sql/user_sql_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "formats/json_reader.h"
#include "table/change.h"
#include "ledger/ledger_origin.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* SQLite 3.45 brought it. The library may be newer than the header, and may demand it; older ones
 * ignore it. */
#ifndef SQLITE_RESULT_SUBTYPE
#define SQLITE_RESULT_SUBTYPE 0x001000000
#endif

enum {
    DIGITS_MAX = 9,     /* of an index in a path */
    LOOKS_MAX = 1000,   /* in a batch, for a field whose name looks like a path */
    SUBTYPE_JSON = 'J', /* tells SQLite's other JSON functions that a text is JSON */
};

/* The functions. From ARROW on, a path may be a name alone. */
enum { JSON, VALID, TYPE, EXTRACT, ARROW, ARROW_TEXT, FUNCTION_COUNT };

struct json_function {
    struct user_sql_json *json;
    size_t which;
    sqlite3_stmt *own; /* asks SQLite's function */
};

struct user_sql_json {
    struct json_function functions[FUNCTION_COUNT];
    sqlite3 *db; /* has SQLite's functions */

    struct json_reader reader;
    bool found_by_escapes; /* the last path led over a name that has escapes in the text */

    /* Warnings that are still to be given, when their cause comes. */
    bool warns_of_names, warns_of_numbers, warns_of_zeros;
    unsigned looks; /* of json_warn_of_name in this batch */
};

/* ---- parsing ---- */

yyjson_val *user_sql_json_root(struct user_sql_json *json, sqlite3_value *value)
{
    const char *text;
    size_t size;

    if (sqlite3_value_type(value) != SQLITE_TEXT) {
        return NULL;
    }
    text = (const char *)sqlite3_value_text(value);
    size = (size_t)sqlite3_value_bytes(value);
    if (text == NULL) {
        return NULL; /* there was no memory for it */
    }
    return json_reader_read(&json->reader, text, size);
}

/* ---- paths ---- */

/* The first one of that name counts. *value: NULL = there is none. */
static void find_member(struct user_sql_json *json, yyjson_val **value, const char *name,
                        size_t size)
{
    yyjson_obj_iter keys = yyjson_obj_iter_with(*value);

    *value = NULL;
    for (yyjson_val *key; (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        if (yyjson_equals_strn(key, name, size)) {
            json->found_by_escapes |= yyjson_get_subtype(key) != YYJSON_SUBTYPE_NOESC;
            *value = yyjson_obj_iter_get_val(key);
            return;
        }
    }
}

/* The path has the name as JSON would have it: a backslash begins an escape. */
static bool find_name(struct user_sql_json *json, yyjson_val **value, const char *name, size_t size)
{
    char *quoted;
    yyjson_doc *doc;
    yyjson_val *plain;

    if (memchr(name, '\\', size) == NULL) {
        find_member(json, value, name, size);
        return true;
    }
    quoted = mem_print("\"%.*s\"", (int)size, name);
    doc = yyjson_read(quoted, size + 2, 0);
    plain = yyjson_doc_get_root(doc);
    if (plain != NULL) {
        find_member(json, value, yyjson_get_str(plain), yyjson_get_len(plain));
    }
    yyjson_doc_free(doc);
    free(quoted);
    return plain != NULL;
}

static const char *name_end(const char *at, const char *end, bool is_quoted)
{
    while (at < end && (unsigned char)*at >= ' ' &&
           (is_quoted ? *at != '"' : *at != '.' && *at != '[')) {
        at += is_quoted && *at == '\\' && at + 1 < end ? 2 : 1;
    }
    return at;
}

/* .name or ."name" */
static bool step_to_name(struct user_sql_json *json, const char **at, const char *end,
                         yyjson_val **value)
{
    bool is_quoted = (*at)[1] == '"';
    const char *name = *at + (is_quoted ? 2 : 1);
    const char *stop = name_end(name, end, is_quoted);

    if (stop <= name || (is_quoted && *stop != '"')) {
        return false;
    }
    *at = stop + (is_quoted ? 1 : 0);
    return find_name(json, value, name, (size_t)(stop - name));
}

/* [N], or [#-N] from the end */
static bool step_to_item(const char **at, yyjson_val **value)
{
    bool is_from_end = strncmp(*at, "[#-", 3) == 0;
    const char *digits = *at + (is_from_end ? 3 : 1);
    size_t count = strspn(digits, "0123456789");
    size_t size = yyjson_arr_size(*value);
    size_t index;

    if (**at != '[' || count == 0 || count > DIGITS_MAX || digits[count] != ']') {
        return false;
    }
    index = strtoul(digits, NULL, 10);
    if (is_from_end) {
        index = index <= size ? size - index : size;
    }
    *value = yyjson_arr_get(*value, index);
    *at = digits + count + 1;
    return true;
}

/* A path begins with $. After an arrow it may be one name alone. */
static bool json_find(const struct json_function *function, yyjson_val *root, sqlite3_value *path,
                      yyjson_val **found_out)
{
    const char *at;
    const char *end;
    bool ok = true;

    if (sqlite3_value_type(path) != SQLITE_TEXT) {
        return false;
    }
    at = (const char *)sqlite3_value_text(path);
    if (at == NULL) {
        return false;
    }
    end = at + sqlite3_value_bytes(path);
    *found_out = root;
    if (at[0] != '$') { /* SQLite's versions differ about numbers, quotes and several names */
        return function->which >= ARROW && at < end && strchr("\"0123456789", at[0]) == NULL &&
               name_end(at, end, false) == end &&
               find_name(function->json, found_out, at, (size_t)(end - at));
    }
    for (at++; ok && at < end;) {
        ok = *at == '.' ? step_to_name(function->json, &at, end, found_out)
                        : step_to_item(&at, found_out);
    }
    return ok;
}

/* The path has found nothing. Maybe its writer meant a field whose name looks like a path, as
 * geo.lat does. That is the whole path, or its rest after names that are there. */
static void json_warn_of_name(struct user_sql_json *json, sqlite3_value *path)
{
    const char *whole;
    yyjson_val *object = json->reader.root;
    const char *first;
    const char *rest;

    if (!json->warns_of_names || json->looks == LOOKS_MAX) {
        return;
    }
    whole = (const char *)sqlite3_value_text(path);
    if (whole == NULL) {
        return;
    }
    first = rest = strncmp(whole, "$.", 2) == 0 ? whole + 2 : whole;
    /* One plain name is simply missing. */
    if (strpbrk(rest, ".[") == NULL && !isdigit((unsigned char)whole[0])) {
        return;
    }
    json->looks++;
    while (yyjson_obj_get(object, rest) == NULL) {
        size_t size = strcspn(rest, ".");

        object = yyjson_obj_getn(object, rest, size);
        if (object == NULL || rest[size] == '\0' || strpbrk(rest + size + 1, ".[") == NULL) {
            return;
        }
        rest += size + 1;
    }
    log_warning("pipeline.sql: the path '%s' finds nothing, but a record has a field with the name "
                "%s. For that field write '$.%.*s\"%s\"'",
                whole, rest, (int)(rest - first), first, rest);
    json->warns_of_names = false;
}

/* ---- results ---- */

static bool number_is_whole(yyjson_val *number)
{
    const char *at = yyjson_get_raw(number) + 1; /* after the sign, or the first digit */

    while (*at >= '0' && *at <= '9') {
        at++;
    }
    return *at == '\0';
}

static const char *type_of(yyjson_val *value)
{
    switch (yyjson_get_type(value)) {
    case YYJSON_TYPE_NULL:
        return "null";
    case YYJSON_TYPE_BOOL:
        return yyjson_is_true(value) ? "true" : "false";
    case YYJSON_TYPE_RAW:
        return number_is_whole(value) ? "integer" : "real";
    case YYJSON_TYPE_STR:
        return "text";
    case YYJSON_TYPE_ARR:
        return "array";
    default:
        return "object";
    }
}

static bool give_json(sqlite3_context *context, yyjson_val *value)
{
    const struct json_function *function = sqlite3_user_data(context);
    const struct user_sql_json *json = function->json;
    size_t size;
    char *text;

    if (!json->found_by_escapes && memchr(json->reader.text, '\\', json->reader.size) != NULL) {
        return false; /* SQLite writes escapes as they were */
    }
    text = yyjson_val_write(value, 0, &size);
    if (text == NULL) {
        return false;
    }
    sqlite3_result_text64(context, text, size, free, SQLITE_UTF8);
    if (function->which != ARROW_TEXT) {
        sqlite3_result_subtype(context, SUBTYPE_JSON);
    }
    return true;
}

/* SQLite reads `text`, which is JSON. */
static bool give_as_sqlite(sqlite3_context *context, const char *text)
{
    const struct json_function *function = sqlite3_user_data(context);
    sqlite3_stmt *own = function->json->functions[ARROW_TEXT].own;
    bool ok = sqlite3_bind_text(own, 1, text, -1, SQLITE_STATIC) == SQLITE_OK &&
              sqlite3_bind_text(own, 2, "$", -1, SQLITE_STATIC) == SQLITE_OK &&
              sqlite3_step(own) == SQLITE_ROW;

    if (ok) {
        sqlite3_result_value(context, sqlite3_column_value(own, 0));
    }
    sqlite3_reset(own);
    sqlite3_clear_bindings(own);
    return ok;
}

/* SQLite's builds round differently, so SQLite has to read a long fraction. Up to 15 digits with
 * three of them after the point, all builds agree: no such number is near the middle between two
 * doubles. */
static bool give_real(sqlite3_context *context, const char *text)
{
    const char *point = strchr(text, '.');

    if (point != NULL && strlen(point) <= 4 && strlen(text) <= 16 && strpbrk(point, "eE") == NULL) {
        sqlite3_result_double(context, strtod(text, NULL));
        return true;
    }
    return give_as_sqlite(context, text);
}

/* SQLite would round what needs more than 64 bits, and two ids would become one. As a text it keeps
 * its digits; in new JSON it is a number again. */
static void give_integer(sqlite3_context *context, const char *text)
{
    const struct json_function *function = sqlite3_user_data(context);
    const int sign = *text == '-' ? -1 : 1;
    int64_t number = 0;
    bool fits = true;

    for (const char *at = text + (sign < 0 ? 1 : 0); fits && *at != '\0'; at++) {
        fits = !__builtin_mul_overflow(number, 10, &number) &&
               !__builtin_add_overflow(number, sign * (*at - '0'), &number);
    }
    if (fits) {
        sqlite3_result_int64(context, number);
        return;
    }
    sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
    sqlite3_result_subtype(context, SUBTYPE_JSON);
    if (function->json->warns_of_numbers) {
        log_warning("pipeline.sql: a record has a whole number of more than 64 bits. The SQL gets "
                    "it as a string with all its digits, where release 0.2 rounded it. A string "
                    "is greater than any number: to compare it, write CAST(… AS REAL)");
        function->json->warns_of_numbers = false;
    }
}

static void give_string(sqlite3_context *context, yyjson_val *value)
{
    sqlite3_result_text64(context, yyjson_get_str(value), yyjson_get_len(value), SQLITE_TRANSIENT,
                          SQLITE_UTF8);
}

static bool give_value(sqlite3_context *context, yyjson_val *value)
{
    switch (yyjson_get_type(value)) {
    case YYJSON_TYPE_NULL:
        return true; /* a function without a result gives NULL */
    case YYJSON_TYPE_BOOL:
        sqlite3_result_int(context, yyjson_is_true(value));
        return true;
    case YYJSON_TYPE_RAW:
        if (!number_is_whole(value)) {
            return give_real(context, yyjson_get_raw(value));
        }
        give_integer(context, yyjson_get_raw(value));
        return true;
    case YYJSON_TYPE_STR:
        give_string(context, value);
        return true;
    default:
        return give_json(context, value);
    }
}

/* With a zero byte after it. */
static struct bytes value_text(sqlite3_value *value)
{
    const char *text = (const char *)sqlite3_value_text(value);

    return (struct bytes){.at = text, .size = text == NULL ? -1 : sqlite3_value_bytes(value)};
}

static bool has_zero_escape(struct bytes text)
{
    return text.size > 0 &&
           memmem(text.at, (size_t)text.size, "\\u0000", strlen("\\u0000")) != NULL;
}

static int own_step(sqlite3_stmt *own, int argc, sqlite3_value **argv)
{
    int code = SQLITE_OK;

    for (int i = 0; code == SQLITE_OK && i < argc; i++) {
        code = sqlite3_bind_value(own, i + 1, argv[i]);
    }
    return code == SQLITE_OK ? sqlite3_step(own) : code;
}

/* SQLite has given a text that it may have ended at U+0000. As JSON it gives all of it. */
static void give_uncut(sqlite3_context *context, sqlite3_value **argv)
{
    const struct json_function *function = sqlite3_user_data(context);
    sqlite3_stmt *own = function->json->functions[ARROW].own;
    int code = own_step(own, 2, argv);

    if (code == SQLITE_ROW) {
        yyjson_doc *doc = change_json_read(value_text(sqlite3_column_value(own, 0)));

        if (yyjson_is_str(yyjson_doc_get_root(doc))) {
            give_string(context, yyjson_doc_get_root(doc));
        }
        yyjson_doc_free(doc);
    } else {
        sqlite3_result_error_code(context, code);
    }
    sqlite3_reset(own);
    sqlite3_clear_bindings(own);
}

static void ask_sqlite(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct json_function *function = sqlite3_user_data(context);
    const bool unquotes = function->which == EXTRACT || function->which == ARROW_TEXT;
    const int code = own_step(function->own, argc, argv);
    int type = SQLITE_NULL;

    if (code == SQLITE_ROW) {
        type = sqlite3_column_type(function->own, 0);
        sqlite3_result_value(context, sqlite3_column_value(function->own, 0));
    } else {
        sqlite3_result_error(context, sqlite3_errmsg(function->json->db), -1);
        sqlite3_result_error_code(context, code);
    }
    sqlite3_reset(function->own);
    sqlite3_clear_bindings(function->own);
    if (unquotes && type == SQLITE_TEXT && has_zero_escape(value_text(argv[0]))) {
        give_uncut(context, argv);
    }
    if (code == SQLITE_ROW && type == SQLITE_NULL && argc == 2 &&
        sqlite3_value_type(argv[1]) == SQLITE_TEXT &&
        user_sql_json_root(function->json, argv[0]) != NULL) {
        json_warn_of_name(function->json, argv[1]);
    }
}

/* False: SQLite's own function has to answer. */
static bool json_answer(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const struct json_function *function = sqlite3_user_data(context);
    yyjson_val *value = user_sql_json_root(function->json, argv[0]);

    if (value == NULL) {
        return false;
    }
    function->json->found_by_escapes = false;
    if (argc == 2 && !json_find(function, value, argv[1], &value)) {
        return false;
    }
    if (value == NULL) { /* the path leads nowhere: the result is NULL */
        json_warn_of_name(function->json, argv[1]);
        return true;
    }
    switch (function->which) {
    case JSON:
        function->json->found_by_escapes = true;
        return give_json(context, value);
    case VALID:
        sqlite3_result_int(context, 1);
        return true;
    case TYPE:
        sqlite3_result_text(context, type_of(value), -1, SQLITE_STATIC);
        return true;
    case ARROW:
        return give_json(context, value);
    default:
        return give_value(context, value);
    }
}

static void json_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    if (!json_answer(context, argc, argv)) {
        ask_sqlite(context, argc, argv);
    }
}

/* ---- all of them ---- */

bool user_sql_json_add(sqlite3 *db, struct user_sql_json **json_out)
{
    static const struct {
        const char *name;
        int argc;
        int flags;
        const char *own;
    } FUNCTIONS[FUNCTION_COUNT] = {
        [JSON] = {"json", 1, SQLITE_RESULT_SUBTYPE, "SELECT json(?)"},
        [VALID] = {"json_valid", 1, 0, "SELECT json_valid(?)"},
        [TYPE] = {"json_type", 2, 0, "SELECT json_type(?, ?)"},
        [EXTRACT] = {"json_extract", 2, SQLITE_RESULT_SUBTYPE, "SELECT json_extract(?, ?)"},
        [ARROW] = {"->", 2, SQLITE_RESULT_SUBTYPE, "SELECT ? -> ?"},
        [ARROW_TEXT] = {"->>", 2, SQLITE_RESULT_SUBTYPE, "SELECT ? ->> ?"},
    };
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    struct user_sql_json *json = mem_zero(sizeof(*json));
    bool ok;

    *json_out = json;
    ok = sqlite3_open_v2(":memory:", &json->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                         NULL) == SQLITE_OK;
    for (size_t i = 0; ok && i < FUNCTION_COUNT; i++) {
        struct json_function *function = &json->functions[i];

        *function = (struct json_function){.json = json, .which = i};
        ok =
            sqlite3_prepare_v2(json->db, FUNCTIONS[i].own, -1, &function->own, NULL) == SQLITE_OK &&
            sqlite3_create_function(db, FUNCTIONS[i].name, FUNCTIONS[i].argc,
                                    flags | FUNCTIONS[i].flags, function, json_call, NULL,
                                    NULL) == SQLITE_OK;
    }
    /* SQLite makes these two tables at their first use. Then the authorizer would refuse it. */
    return ok && sqlite3_exec(db, "SELECT 1 FROM json_each('0'), json_tree('0')", NULL, NULL,
                              NULL) == SQLITE_OK;
}

/* Does the text use json_each or json_tree? */
static bool walks_json(const char *text)
{
    for (struct sql_piece word = sql_token(&text); word.at < word.end; word = sql_token(&text)) {
        if (sql_is(word, "json_each") || sql_is(word, "json_tree")) {
            return true;
        }
    }
    return false;
}

bool user_sql_json_watch(struct user_sql *sql, struct err *err)
{
    static const char CUTS_SQL[] = "SELECT value = '' FROM json_each('[\"\\u0000\"]')";
    struct user_sql_json *json = sql->json;
    enum ledger_origin origin;

    if (!ledger_origin(sql->ledger, &origin, err)) {
        return false;
    }
    json->warns_of_names = true;
    json->warns_of_numbers = origin == ORIGIN_0_2;
    return !walks_json(sql->text) ||
           ledger_ask_if(sql->ledger, &json->warns_of_zeros, err, CUTS_SQL);
}

void user_sql_json_warn_of_zeros(struct user_sql_json *json, const struct batch_run *run)
{
    for (size_t i = run->first; json->warns_of_zeros && i < run->limit; i++) {
        const struct input_record *record = &run->records->items[i];

        if (has_zero_escape(record->key) || has_zero_escape(record->value)) {
            log_warning(
                "pipeline.sql: a record has a string with U+0000, and json_each and json_tree "
                "end a string there. With json_each(X) AS j, X ->> j.fullkey is all of it");
            json->warns_of_zeros = false;
        }
    }
}

void user_sql_json_forget(struct user_sql_json *json)
{
    json_reader_reset(&json->reader);
    json->looks = 0;
}

void user_sql_json_free(struct user_sql_json *json)
{
    if (json == NULL) {
        return;
    }
    user_sql_json_forget(json);
    for (size_t i = 0; i < FUNCTION_COUNT; i++) {
        sqlite3_finalize(json->functions[i].own);
    }
    sqlite3_close(json->db);
    free(json);
}
