#include "postgres/postgres_value.h"

#include "formats/json_time.h"

#include <stdlib.h>
#include <yyjson.h>

enum {
    TIME_DIGITS_MAX = 15, /* of milliseconds: beyond the year 30000 */
    LIST_DEPTH_MAX = 6,   /* PostgreSQL's arrays have no more dimensions */
};

enum postgres_kind postgres_value_kind(const char *type)
{
    static const struct {
        const char *type;
        enum postgres_kind kind;
    } KINDS[] = {
        {"json", POSTGRES_JSON},        {"jsonb", POSTGRES_JSON},   {"int2", POSTGRES_INTEGER},
        {"int4", POSTGRES_INTEGER},     {"int8", POSTGRES_INTEGER}, {"timestamp", POSTGRES_TIME},
        {"timestamptz", POSTGRES_TIME}, {"bytea", POSTGRES_BYTES},  {"_json", POSTGRES_JSON_LIST},
        {"_jsonb", POSTGRES_JSON_LIST},
    };

    for (size_t i = 0; i < sizeof(KINDS) / sizeof(KINDS[0]); i++) {
        if (strcmp(KINDS[i].type, type) == 0) {
            return KINDS[i].kind;
        }
    }
    return type[0] == '_' ? POSTGRES_LIST : POSTGRES_PLAIN;
}

/* ---- numbers ---- */

/* So many bytes are a sign and digits; 0 = there is no digit. */
static int64_t value_whole_size(struct bytes value)
{
    int64_t sign = value.size > 0 && value.at[0] == '-' ? 1 : 0;
    int64_t size = sign;

    while (size < value.size && value.at[size] >= '0' && value.at[size] <= '9') {
        size++;
    }
    return size > sign ? size : 0;
}

static struct bytes value_without_zeros(struct bytes value)
{
    int64_t size = value.size;

    while (size > 0 && value.at[size - 1] == '0') {
        size--;
    }
    if (size > 1 && value.at[size - 1] == '.' && value_whole_size(value) == size - 1) {
        value.size = size - 1;
    }
    return value;
}

static bool value_put_time(struct json_writer *line, struct bytes value)
{
    size_t begin = line->size;
    int64_t ms = 0;
    int64_t rest;

    if (value.size == 0 || value.size > TIME_DIGITS_MAX || value_whole_size(value) != value.size) {
        return false;
    }
    for (int64_t i = value.at[0] == '-' ? 1 : 0; i < value.size; i++) {
        ms = 10 * ms + (value.at[i] - '0');
    }
    ms = value.at[0] == '-' ? -ms : ms;
    rest = (ms % 1000 + 1000) % 1000;
    json_put_time(line, (ms - rest) / 1000, (uint32_t)rest * 1000000);
    line->size -= 2; /* its quotes */
    memmove(line->at + begin, line->at + begin + 1, line->size - begin);
    return true;
}

/* ---- bytes ---- */

/* Only what an encoder would write, so that no two of these become the same bytes. */
static bool value_put_bytes(struct json_writer *line, struct bytes value)
{
    struct json_writer bytes = {0};
    struct json_writer again = {0};
    bool is_base64 = json_read_base64(&bytes, value.at, (size_t)value.size, true);

    json_put_base64(&again, bytes.at, bytes.size); /* in quotes */
    is_base64 = is_base64 && again.size == (size_t)value.size + 2 &&
                memcmp(again.at + 1, value.at, (size_t)value.size) == 0;
    json_writer_deinit(&again);
    if (is_base64) {
        rows_escape_blob(line, (struct bytes){.at = bytes.at, .size = (int64_t)bytes.size});
    }
    json_writer_deinit(&bytes);
    return is_base64;
}

/* ---- lists ---- */

static void value_put_item(struct json_writer *array, yyjson_val *item, bool stays_json)
{
    bool is_text = yyjson_is_str(item) && !stays_json;
    size_t size = yyjson_get_len(item);
    char *made = is_text ? NULL : yyjson_val_write(item, 0, &size);
    const char *text = is_text ? yyjson_get_str(item) : made;

    json_put(array, "\"", 1);
    for (size_t i = 0; text != NULL && i < size; i++) {
        json_put(array, "\\", text[i] == '"' || text[i] == '\\' ? 1 : 0);
        json_put(array, &text[i], 1);
    }
    json_put(array, "\"", 1);
    free(made);
}

/* NOLINTNEXTLINE(misc-no-recursion): LIST_DEPTH_MAX */
static void value_put_items(struct json_writer *array, yyjson_val *list, bool stays_json, int depth)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);

    json_put(array, "{", 1);
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        json_put(array, ",", items.idx > 1 ? 1 : 0);
        if (yyjson_is_null(item)) {
            json_put(array, "NULL", strlen("NULL"));
        } else if (yyjson_is_arr(item) && !stays_json && depth < LIST_DEPTH_MAX) {
            value_put_items(array, item, false, depth + 1);
        } else {
            value_put_item(array, item, stays_json);
        }
    }
    json_put(array, "}", 1);
}

static bool value_put_list(struct json_writer *line, struct bytes value, bool stays_json)
{
    struct json_writer text = {0};
    yyjson_doc *doc;
    bool is_list;

    rows_unescape(&text, value);
    doc = yyjson_read(text.at, text.size, YYJSON_READ_NUMBER_AS_RAW);
    is_list = yyjson_is_arr(yyjson_doc_get_root(doc));
    if (is_list) {
        json_writer_reset(&text);
        value_put_items(&text, yyjson_doc_get_root(doc), stays_json, 1);
        rows_escape(line, text.at, text.size);
    }
    yyjson_doc_free(doc);
    json_writer_deinit(&text);
    return is_list;
}

bool postgres_value_stays(enum postgres_kind kind, struct bytes value)
{
    return !postgres_value_may_change(kind) || value.size < 0 ||
           (kind == POSTGRES_INTEGER && value_without_zeros(value).size == value.size);
}

void postgres_value_put(struct json_writer *line, enum postgres_kind kind, struct bytes value)
{
    bool is_put = false;

    if (value.size < 0) {
        json_put(line, "\\N", 2);
        return;
    }
    switch (kind) {
    case POSTGRES_PLAIN:
    case POSTGRES_JSON:
        break;
    case POSTGRES_INTEGER:
        value = value_without_zeros(value);
        break;
    case POSTGRES_TIME:
        is_put = value_put_time(line, value_without_zeros(value));
        break;
    case POSTGRES_BYTES:
        is_put = value_put_bytes(line, value);
        break;
    case POSTGRES_LIST:
    case POSTGRES_JSON_LIST:
        is_put = value_put_list(line, value, kind == POSTGRES_JSON_LIST);
        break;
    }
    if (!is_put) {
        json_put(line, value.at, (size_t)value.size);
    }
}
