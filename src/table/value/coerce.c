#include "table/value/coerce.h"

#include "base/log.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"
#include "protocol/rows.h"
#include "table/change/change.h"

#include <ctype.h>
#include <yyjson.h>

#define PUT(out, literal) buffer_put(out, literal, sizeof(literal) - 1)

#define DEBEZIUM_ADVICE                                                                            \
    "For Debezium's records without a schema set output.table.types = debezium, which holds for "  \
    "later batches and retries; else convert it in SQL"

enum {
    TIME_DIGITS_MAX = 15,    /* of milliseconds: beyond the year 30000 */
    FRACTION_DIGITS_MAX = 6, /* of a second, in PostgreSQL */
    LIST_DEPTH_MAX = 6,      /* PostgreSQL's arrays have no more dimensions */
};

/* A value on its way to a column. */
struct coercion {
    const struct table_def *def;
    struct column *column;
    struct bytes value;
    bool is_text;
};

static struct bytes room_bytes(const struct buffer *room)
{
    return (struct bytes){.at = room->size == 0 ? "" : room->at, .size = (int64_t)room->size};
}

bool coerce_applies_to(const struct column *column)
{
    enum column_kind kind = column->kind;

    return column->is_list || kind == COLUMN_INTEGER || kind == COLUMN_BYTES ||
           (kind >= COLUMN_DATE && kind <= COLUMN_INTERVAL);
}

/* ---- numbers ---- */

static struct bytes without_zero_fraction(struct bytes value)
{
    int64_t size = value.size;

    while (size > 0 && value.at[size - 1] == '0') {
        size--;
    }
    if (size > 1 && value.at[size - 1] == '.' && rows_looks_like_number(value)) {
        value.size = size - 1;
    }
    return value;
}

/* ---- times ---- */

/* The text has an offset from UTC that isn't zero, such as -04:00, after its time of day. */
static bool has_offset(struct bytes text)
{
    const char *end = text.at + text.size;
    const char *at = memchr(text.at, ':', (size_t)text.size);
    bool is_behind_sign = false;

    for (; at != NULL && at < end; at++) {
        is_behind_sign |= *at == '+' || *at == '-';
        if (is_behind_sign && *at >= '1' && *at <= '9') {
            return true;
        }
    }
    return false;
}

/* The text is a date, or a date and a time, with no time zone after it. */
static bool has_no_zone(struct bytes text)
{
    const char *end = text.at + text.size;
    const char *at = memchr(text.at, ':', (size_t)text.size);

    for (; at != NULL && at < end; at++) {
        if (*at == '+' || *at == '-' || isalpha((unsigned char)*at)) {
            return false;
        }
    }
    return text.size > 0 && isdigit((unsigned char)text.at[0]);
}

static void warn_of_zone(const struct coercion *coercion)
{
    struct column *column = coercion->column;

    if (column->kind == COLUMN_TIMESTAMP && warning_is_due(WARN_DROPPED_ZONE, column->subject) &&
        has_offset(coercion->value)) {
        warning_say(WARN_DROPPED_ZONE, column->subject,
                    "%s: the column %s has no time zone, so PostgreSQL drops that of %.*s. Make it "
                    "a timestamptz to keep the moment",
                    coercion->def->name, column->name, (int)coercion->value.size,
                    coercion->value.at);
    }
    if (column->kind == COLUMN_INSTANT && !coercion->def->postgres.is_utc &&
        has_no_zone(coercion->value)) {
        warning_say(WARN_MISSING_ZONE, column->subject,
                    "%s: the column %s gets %.*s, which has no zone, so PostgreSQL takes it for "
                    "its own local time. For UTC put a Z after it, or add "
                    "options=-cTimeZone%%3DUTC to output.database",
                    coercion->def->name, column->name, (int)coercion->value.size,
                    coercion->value.at);
    }
}

static struct bytes convert_timestamp(const struct coercion *coercion, struct buffer *room)
{
    struct bytes number = without_zero_fraction(coercion->value);
    int64_t digits = number.size - (number.size > 0 && number.at[0] == '-' ? 1 : 0);
    int64_t ms = 0;
    int64_t rest;

    if (!rows_looks_like_number(number) || memchr(number.at, '.', (size_t)number.size) != NULL) {
        warn_of_zone(coercion);
        return coercion->value;
    }
    /* PostgreSQL reads the string 20261224 as a day, and 14 digits as a day with a time. */
    if (coercion->is_text && ((digits >= 6 && digits <= 10) || digits == 14)) {
        return coercion->value;
    }
    /* As milliseconds these are in the first months of 1970, or after the year 2286. */
    if (((digits >= 8 && digits <= 10) || digits >= 14)) {
        warning_say(WARN_UNKNOWN_UNIT, coercion->column->subject,
                    "%s: the column %s takes %.*s for milliseconds since 1970, but its unit may be "
                    "another one. " DEBEZIUM_ADVICE,
                    coercion->def->name, coercion->column->name, (int)number.size, number.at);
    }
    if (digits > TIME_DIGITS_MAX) {
        return coercion->value;
    }
    for (int64_t i = number.size - digits; i < number.size; i++) {
        ms = 10 * ms + (number.at[i] - '0');
    }
    ms = number.at[0] == '-' ? -ms : ms;
    rest = (ms % 1000 + 1000) % 1000;
    json_put_time(room, (ms - rest) / 1000, (uint32_t)rest * 1000000);
    return (struct bytes){.at = room->at + 1, .size = (int64_t)room->size - 2}; /* no quotes */
}

static void warn_of_number(const struct coercion *coercion)
{
    static const char *const READINGS[] = {[COLUMN_DATE] = "year, month and day",
                                           [COLUMN_TIME] = "hours, minutes and seconds",
                                           [COLUMN_INTERVAL] = "seconds"};
    struct column *column = coercion->column;
    bool is_day =
        column->kind == COLUMN_DATE && coercion->value.size == (int64_t)strlen("20261224");

    if (coercion->is_text || is_day) {
        return;
    }
    if (rows_looks_like_number(coercion->value)) {
        warning_say(WARN_NUMBER_AS_TIME, column->subject,
                    "%s: the column %s gets the number %.*s, which PostgreSQL reads as %s, if at "
                    "all. " DEBEZIUM_ADVICE,
                    coercion->def->name, column->name, (int)coercion->value.size,
                    coercion->value.at, READINGS[column->kind]);
    }
}

/* PostgreSQL takes such a text without a word, and drops a part of it. */
static bool column_cuts_time(const struct column *column, struct bytes text)
{
    const char *end = text.at + text.size;
    const char *colon = memchr(text.at, ':', (size_t)text.size);
    const int kept = column->size == COLUMN_NO_SIZE ? FRACTION_DIGITS_MAX : column->size;
    const char *point;

    if (colon == NULL || colon - text.at < 2) {
        return false;
    }
    for (const char *at = colon - 2; column->kind == COLUMN_DATE && at < end; at++) {
        if (*at >= '1' && *at <= '9') {
            return true; /* not midnight in UTC */
        }
    }
    if (column->kind == COLUMN_TIME &&
        (memchr(text.at, '-', (size_t)(colon - text.at)) != NULL ||
         (has_offset(text) && strstr(column->type, "with time zone") == NULL))) {
        return true;
    }
    point = memchr(colon, '.', (size_t)(end - colon));
    for (int i = 1; point != NULL && i < end - point && isdigit((unsigned char)point[i]); i++) {
        if (i > kept && point[i] != '0') {
            return true;
        }
    }
    return false;
}

static void warn_of_cut_time(const struct coercion *coercion, struct bytes text)
{
    struct column *column = coercion->column;

    if (warning_is_due(WARN_CUT_TIME, column->subject) && column_cuts_time(column, text)) {
        warning_say(WARN_CUT_TIME, column->subject,
                    "%s: the column %s, a %s, keeps only a part of %.*s. To keep such values "
                    "whole, give it a wider type, or text",
                    coercion->def->name, column->name, column->type, (int)text.size, text.at);
    }
}

/* ---- bytes ---- */

/* Decodes base64 only in its canonical form, so that no two texts become the same bytes. */
static struct bytes convert_bytes(struct bytes value, struct buffer *room)
{
    static const char DIGITS[] = "0123456789abcdef";
    struct buffer bytes = {0};
    bool is_base64 = json_read_base64(&bytes, value.at, (size_t)value.size, true);

    json_put_base64(room, bytes.at, bytes.size); /* in quotes */
    is_base64 = is_base64 && room->size == (size_t)value.size + 2 &&
                memcmp(room->at + 1, value.at, (size_t)value.size) == 0;
    room->size = 0;
    PUT(room, "\\x");
    for (size_t i = 0; is_base64 && i < bytes.size; i++) {
        unsigned char byte = (unsigned char)bytes.at[i];

        buffer_put(room, (char[]){DIGITS[byte >> 4], DIGITS[byte & 15]}, 2);
    }
    buffer_deinit(&bytes);
    return is_base64 ? room_bytes(room) : value;
}

/* ---- one value, or one item of an array ---- */

bool coerce_keeps(const struct column *column, struct bytes value)
{
    return column->kind == COLUMN_INTEGER && !column->is_list &&
           without_zero_fraction(value).size == value.size;
}

static struct bytes convert_one(const struct coercion *coercion, struct buffer *room)
{
    enum column_kind kind = coercion->column->kind;

    room->size = 0;
    if (kind == COLUMN_INTEGER) {
        return without_zero_fraction(coercion->value);
    }
    if (kind == COLUMN_TIMESTAMP || kind == COLUMN_INSTANT) {
        const struct bytes text = convert_timestamp(coercion, room);

        warn_of_cut_time(coercion, text);
        return text;
    }
    if (kind == COLUMN_DATE || kind == COLUMN_TIME) {
        warn_of_cut_time(coercion, coercion->value);
    }
    if (kind == COLUMN_BYTES) {
        return convert_bytes(coercion->value, room);
    }
    if (kind == COLUMN_DATE || kind == COLUMN_TIME || kind == COLUMN_INTERVAL) {
        warn_of_number(coercion);
    }
    return coercion->value;
}

/* ---- lists ---- */

static void put_item(const struct coercion *list, yyjson_val *json, struct buffer *array)
{
    bool is_text = yyjson_is_str(json) && list->column->kind != COLUMN_JSON;
    size_t size = yyjson_get_len(json);
    char *json_text = is_text ? NULL : change_json_write(json, &size);
    struct coercion item = *list;
    struct buffer room = {0};
    struct bytes text;

    item.value =
        (struct bytes){.at = is_text ? yyjson_get_str(json) : json_text, .size = (int64_t)size};
    item.is_text = is_text;
    text = convert_one(&item, &room);
    PUT(array, "\"");
    for (int64_t i = 0; i < text.size; i++) {
        buffer_put(array, "\\", text.at[i] == '"' || text.at[i] == '\\' ? 1 : 0);
        buffer_put(array, &text.at[i], 1);
    }
    PUT(array, "\"");
    buffer_deinit(&room);
    free(json_text);
}

/* pg_type.typdelim. */
static const char *list_delimiter(const struct column *column)
{
    if (column->kind == COLUMN_GEOMETRY) {
        return ":";
    }
    return column->shape == SHAPE_BOX ? ";" : ",";
}

static void put_items(const struct coercion *coercion, yyjson_val *list, struct buffer *array,
                      int depth)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);

    PUT(array, "{");
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        buffer_put(array, list_delimiter(coercion->column), items.idx > 1 ? 1 : 0);
        if (yyjson_is_null(item)) {
            PUT(array, "NULL");
        } else if (yyjson_is_arr(item) && coercion->column->kind != COLUMN_JSON &&
                   depth < LIST_DEPTH_MAX) {
            put_items(coercion, item, array, depth + 1);
        } else {
            put_item(coercion, item, array);
        }
    }
    PUT(array, "}");
}

struct bytes coerce_value(const struct table_def *def, struct column *column, struct bytes value,
                          bool is_text, struct buffer *room)
{
    const struct coercion coercion = {
        .def = def, .column = column, .value = value, .is_text = is_text};
    yyjson_doc *doc;

    if (!column->is_list) {
        return convert_one(&coercion, room);
    }
    doc = yyjson_read(value.at, (size_t)value.size, YYJSON_READ_NUMBER_AS_RAW);
    if (yyjson_is_arr(yyjson_doc_get_root(doc))) {
        room->size = 0;
        put_items(&coercion, yyjson_doc_get_root(doc), room, 1);
        value = room_bytes(room);
    }
    yyjson_doc_free(doc);
    return value;
}
