/* A record's headers in the user's SQL. `batch` gives them as one block of bytes
 * (protocol/packed_headers.h), which `output` takes. To make new ones, there are
 *
 *     header(headers, name)                  the value of the last header with that name, or NULL
 *     set_header(headers, name, value, …)    the same headers, but these; NULL takes one out
 *     an object of JSON in place of such a block, as people write it first */
#include "sql/user_sql_internal.h"

#include "protocol/packed_headers.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* ---- an object of JSON ---- */

static void header_add_field(struct buffer *block, yyjson_val *name, yyjson_val *field)
{
    struct bytes value = {.size = -1};
    char *written = NULL;

    if (yyjson_is_str(field)) {
        value = (struct bytes){.at = yyjson_get_str(field), .size = (int64_t)yyjson_get_len(field)};
    } else if (!yyjson_is_null(field)) {
        written = yyjson_val_write(field, 0, NULL);
        value =
            (struct bytes){.at = written, .size = written == NULL ? -1 : (int64_t)strlen(written)};
    }
    packed_headers_add(
        block, (struct bytes){.at = yyjson_get_str(name), .size = (int64_t)yyjson_get_len(name)},
        value);
    free(written);
}

/* False: it is none. */
static bool pack_object(struct bytes text, struct buffer *block)
{
    yyjson_doc *doc = yyjson_read(text.at, (size_t)text.size, YYJSON_READ_NUMBER_AS_RAW);
    yyjson_val *object = yyjson_doc_get_root(doc);
    yyjson_obj_iter names = yyjson_obj_iter_with(object);
    bool ok = yyjson_is_obj(object);

    for (yyjson_val *name; ok && (name = yyjson_obj_iter_next(&names)) != NULL;) {
        header_add_field(block, name, yyjson_obj_iter_get_val(name));
    }
    yyjson_doc_free(doc);
    return ok;
}

static bool is_block(struct bytes bytes)
{
    struct bytes name;
    struct bytes value;

    while (packed_headers_take(&bytes, &name, &value)) {
    }
    return bytes.size <= 0;
}

bool user_sql_headers_read(struct bytes *headers, char **made_out)
{
    struct buffer block = {0};

    *made_out = NULL;
    if (is_block(*headers)) {
        return true;
    }
    if (!pack_object(*headers, &block)) {
        return false;
    }
    *made_out = block.at;
    *headers = (struct bytes){.at = block.at, .size = block.at == NULL ? -1 : (int64_t)block.size};
    return true;
}

/* ---- functions ---- */

struct bytes user_sql_bytes(sqlite3_value *value)
{
    const void *at;

    if (sqlite3_value_type(value) == SQLITE_NULL) {
        return (struct bytes){.size = -1};
    }
    at = sqlite3_value_blob(value); /* a number becomes text */
    return (struct bytes){.at = at == NULL ? "" : at, .size = sqlite3_value_bytes(value)};
}

static void header_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct bytes rest = user_sql_bytes(argv[0]);
    struct bytes wanted = user_sql_bytes(argv[1]);
    struct bytes name;
    struct bytes value;

    (void)argc;
    while (packed_headers_take(&rest, &name, &value)) {
        if (!bytes_are_equal(&name, &wanted)) {
            continue;
        }
        if (value.size < 0) {
            sqlite3_result_null(context);
        } else {
            sqlite3_result_text64(context, value.at, (sqlite3_uint64)value.size, SQLITE_TRANSIENT,
                                  SQLITE_UTF8);
        }
    }
}

/* Names stand at odd places among the arguments. */
static bool header_is_set(int argc, sqlite3_value **argv, struct bytes name)
{
    for (int i = 1; i < argc; i += 2) {
        const struct bytes set = user_sql_bytes(argv[i]);

        if (bytes_are_equal(&name, &set)) {
            return true;
        }
    }
    return false;
}

static void set_header_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct bytes rest = argc > 0 ? user_sql_bytes(argv[0]) : (struct bytes){.size = -1};
    struct bytes name;
    struct bytes value;
    char *made = NULL;
    struct buffer block = {0};

    if (argc < 3 || argc % 2 == 0 || !user_sql_headers_read(&rest, &made)) {
        sqlite3_result_error(
            context, "set_header takes headers (those of batch, or NULL), a name and its value",
            -1);
        return;
    }
    while (packed_headers_take(&rest, &name, &value)) {
        if (!header_is_set(argc, argv, name)) {
            packed_headers_add(&block, name, value);
        }
    }
    for (int i = 1; i < argc; i += 2) {
        value = user_sql_bytes(argv[i + 1]);
        if (value.size >= 0) {
            packed_headers_add(&block, user_sql_bytes(argv[i]), value);
        }
    }
    free(made);
    if (block.at != NULL) {
        sqlite3_result_blob64(context, block.at, block.size, free);
    }
}

bool user_sql_headers_add(sqlite3 *db)
{
    const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_DETERMINISTIC;

    return sqlite3_create_function(db, "header", 2, flags, NULL, header_function, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_create_function(db, "set_header", -1, flags, NULL, set_header_function, NULL,
                                   NULL) == SQLITE_OK;
}
