#include "table/value/coerce.h"

#include "base/count.h"
#include "config/config.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"
#include "protocol/rows.h"
#include "table/change/change.h"
#include "table/value/logical_type_time.h"

#include <ctype.h>
#include <yyjson.h>

#define PUT(out, literal) buffer_put(out, literal, sizeof(literal) - 1)

enum { LIST_DEPTH_MAX = 6 }; /* PostgreSQL's arrays have no more dimensions */

/* Why a time has two readings. coerce_value puts the reason in the time's place. */
static const char NO_UNIT[] = "a number without a unit. Convert it to a time in your SQL";
static const char NO_ORDER[] = "the day or the month may come first. If the day comes first (else "
                               "write MDY), add to output.database: options=-cDateStyle%3DDMY";
static const char NO_ZONE[] = "a time without a zone, and the server isn't on UTC. For UTC (else "
                              "the zone's name), add to output.database: options=-cTimeZone%3DUTC";
static const char TWO_ZONES[] = "its zone's name has several meanings. Send an offset such as "
                                "+02:00, or convert it in SQL";
static const char LOST_ZONE[] = "the column has no time zone, and the value names one. Make the "
                                "column a timestamptz";

/* A value on its way to a column. */
struct coercion {
    const struct table_def *def;
    const struct column *column;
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

/* PostgreSQL reads the string 20261224 as a day, and 14 digits as a day with a time. */
static bool digits_are_a_day(int64_t count)
{
    return (count >= 6 && count <= 8) || count == 14;
}

bool coerce_lacks_unit(enum column_kind kind, struct bytes value, bool is_text)
{
    const struct bytes number = without_zero_fraction(value);
    const int64_t digits = number.size - (number.size > 0 && number.at[0] == '-' ? 1 : 0);

    if (kind < COLUMN_DATE || kind > COLUMN_INTERVAL || !rows_looks_like_number(number)) {
        return false;
    }
    if (kind != COLUMN_TIMESTAMP && kind != COLUMN_INSTANT) {
        return !is_text && !(kind == COLUMN_DATE && number.size == (int64_t)strlen("20261224"));
    }
    if (memchr(number.at, '.', (size_t)number.size) != NULL) {
        return !is_text;
    }
    /* As milliseconds these are in the first months of 1970, or after the year 2286. */
    return !(is_text && digits_are_a_day(digits)) &&
           ((digits >= 8 && digits <= 10) || digits >= 14);
}

static bool time_lacks_zone(const struct table_def *def, enum column_kind kind, struct bytes text)
{
    const char *end = text.at + text.size;

    if (kind != COLUMN_INSTANT || def->postgres.is_utc || text.size < 1) {
        return false;
    }
    for (const char *at = memchr(text.at, ':', (size_t)text.size); at != NULL && at < end; at++) {
        if (*at == '+' || *at == '-' || isalpha((unsigned char)*at)) {
            return false;
        }
    }
    return isdigit((unsigned char)text.at[0]) &&
           (!rows_looks_like_number(text) || digits_are_a_day(text.size));
}

/* As 04.03.2026 or 3/4/26, which PostgreSQL reads by its DateStyle. */
static bool time_begins_with_day_or_month(struct bytes text)
{
    const int64_t size = text.size > 1 && isdigit((unsigned char)text.at[1]) ? 2 : 1;

    return text.size > size + 1 && isdigit((unsigned char)text.at[0]) && text.at[size] != '\0' &&
           strchr("./- ", text.at[size]) != NULL && isdigit((unsigned char)text.at[size + 1]);
}

/* The first word that follows the clock, or `after` if that isn't empty. Empty = there is none. */
static struct bytes time_next_word(struct bytes text, struct bytes after)
{
    const char *end = text.at + text.size;
    const char *at;
    int64_t size = 0;

    /* The usual 12:00:00Z needs no search. */
    if (text.size < 2 || (end[-1] == 'Z' && isdigit((unsigned char)end[-2]))) {
        return (struct bytes){0};
    }
    at = after.size > 0 ? after.at + after.size : memchr(text.at, ':', (size_t)text.size);
    if (at == NULL || (after.size == 0 && (at == text.at || !isdigit((unsigned char)at[-1])))) {
        return (struct bytes){0};
    }
    while (at < end && !isalpha((unsigned char)*at)) {
        at++;
    }
    while (at + size < end && isalpha((unsigned char)at[size])) {
        size++;
    }
    return (struct bytes){.at = at, .size = size};
}

/* `list` has words with a blank behind each. Only the first three letters count. */
static bool word_is_in(struct bytes word, const char *list)
{
    const size_t size = word.size < 3 ? (size_t)word.size : 3;

    for (const char *at = list; *at != '\0'; at = strchr(at, ' ') + 1) {
        if (strncasecmp(at, word.at, size) == 0 && at[size] == ' ') {
            return true;
        }
    }
    return false;
}

/* As EST+2. PostgreSQL reads that by POSIX, where + is west. Etc/GMT+2 is a name, and means so. */
static bool word_has_offset(struct bytes text, struct bytes word)
{
    const char *next = word.at + word.size;

    return word.at[-1] != '/' && next < text.at + text.size && (*next == '+' || *next == '-');
}

/* PostgreSQL drops a zone's name for a timestamp, and takes IST for Israel's. */
static const char *time_doubt_zone(enum column_kind kind, struct bytes text)
{
    static const char HARMLESS[] = "z ut utc gmt zul etc am pm ad bc at on jan feb mar apr may jun "
                                   "jul aug sep oct nov dec mon tue wed thu fri sat sun ";

    for (struct bytes word = {0}; (word = time_next_word(text, word)).size > 0;) {
        if (word_is_in(word, HARMLESS)) {
            continue;
        }
        if (kind == COLUMN_TIMESTAMP) {
            return LOST_ZONE;
        }
        return word_has_offset(text, word) || (word.size == 3 && word_is_in(word, "ist cst ast "))
                   ? TWO_ZONES
                   : NULL;
    }
    return NULL;
}

/* Appends the text with +02:00 for GMT+02:00 or UTC+02:00. False: it has no such zone. */
static bool time_put_bare_offset(struct bytes text, struct buffer *out)
{
    for (struct bytes word = {0}; (word = time_next_word(text, word)).size > 0;) {
        if (word_has_offset(text, word) && word_is_in(word, "ut utc gmt ")) {
            const char *sign = word.at + word.size;

            buffer_put(out, text.at, (size_t)(word.at - text.at));
            buffer_put(out, sign, (size_t)(text.at + text.size - sign));
            return true;
        }
    }
    return false;
}

const char *coerce_doubt_time(const struct table_def *def, const struct table_settings *settings,
                              enum column_kind kind, struct bytes text)
{
    while (text.size > 0 && isblank((unsigned char)text.at[0])) {
        text = (struct bytes){.at = text.at + 1, .size = text.size - 1};
    }
    if (kind == COLUMN_TIME || kind == COLUMN_INTERVAL) {
        return NULL;
    }
    if (!settings->names_date_style && time_begins_with_day_or_month(text)) {
        return NO_ORDER;
    }
    if (!settings->names_time_zone && time_lacks_zone(def, kind, text)) {
        return NO_ZONE;
    }
    return kind == COLUMN_DATE ? NULL : time_doubt_zone(kind, text);
}

const char *coerce_doubt_in(struct bytes value)
{
    static const char *const DOUBTS[] = {NO_UNIT, NO_ORDER, NO_ZONE, TWO_ZONES, LOST_ZONE};

    for (size_t i = 0; value.size > 0 && i < COUNT(DOUBTS); i++) {
        if (memmem(value.at, (size_t)value.size, DOUBTS[i], strlen(DOUBTS[i])) != NULL) {
            return DOUBTS[i];
        }
    }
    return NULL;
}

bool coerce_keeps_clock(const struct table_def *def, const struct table_settings *settings,
                        const struct column *column)
{
    return table_def_is_in_key(def, column) || (settings != NULL && settings->version != NULL &&
                                                strcmp(settings->version, column->name) == 0);
}

static struct bytes convert_time(const struct coercion *coercion, struct buffer *room)
{
    const enum column_kind kind = coercion->column->kind;
    const struct bytes value = coercion->value;
    const struct bytes number = without_zero_fraction(value);
    const int64_t digits = number.size - (number.size > 0 && number.at[0] == '-' ? 1 : 0);
    const struct table_settings *settings = coercion->def->postgres.settings;
    const char *doubt = NULL;
    int64_t ms = 0;
    int64_t rest;

    if (coerce_lacks_unit(kind, value, coercion->is_text)) {
        doubt = NO_UNIT;
    } else if (settings != NULL && (coercion->is_text || !rows_looks_like_number(value))) {
        doubt = coerce_doubt_time(coercion->def, settings, kind, value);
    }
    if (doubt == NULL && kind != COLUMN_INTERVAL && time_put_bare_offset(value, room)) {
        if (kind != COLUMN_TIMESTAMP || logical_type_find_offset(value) == NULL) {
            return room_bytes(room);
        }
        doubt = LOST_ZONE;
    }
    if (doubt != NULL) {
        return (struct bytes){.at = doubt, .size = (int64_t)strlen(doubt)};
    }
    if (kind == COLUMN_TIME || kind == COLUMN_INTERVAL) {
        return value;
    }
    if (logical_type_put_signed_year(value, room)) {
        return room_bytes(room);
    }
    if (kind == COLUMN_TIMESTAMP && logical_type_find_offset(value) != NULL &&
        !coerce_keeps_clock(coercion->def, settings, coercion->column)) {
        return logical_type_put_utc(value, room)
                   ? room_bytes(room)
                   : (struct bytes){.at = LOST_ZONE, .size = sizeof(LOST_ZONE) - 1};
    }
    if (kind == COLUMN_DATE || !rows_looks_like_number(number) ||
        memchr(number.at, '.', (size_t)number.size) != NULL ||
        (coercion->is_text && digits_are_a_day(digits))) {
        return value;
    }
    for (int64_t i = number.size - digits; i < number.size; i++) {
        ms = 10 * ms + (number.at[i] - '0');
    }
    ms = number.at[0] == '-' ? -ms : ms;
    rest = (ms % 1000 + 1000) % 1000;
    json_put_time(room, (ms - rest) / 1000, (uint32_t)rest * 1000000);
    return (struct bytes){.at = room->at + 1, .size = (int64_t)room->size - 2}; /* no quotes */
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

bool coerce_is_base64(struct bytes value)
{
    struct buffer room = {0};
    const bool is_base64 = convert_bytes(value, &room).at != value.at;

    buffer_deinit(&room);
    return is_base64;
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
    if (kind == COLUMN_BYTES) {
        return convert_bytes(coercion->value, room);
    }
    if (kind >= COLUMN_DATE && kind <= COLUMN_INTERVAL) {
        return convert_time(coercion, room);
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

struct bytes coerce_value(const struct table_def *def, const struct column *column,
                          struct bytes value, bool is_text, struct buffer *room)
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
