#include "table/value/logical_type_time.h"

#include "base/strbuf.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <yyjson.h>

enum {
    DAY_S = 86400,
    SECOND_NS = 1000000000,
    /* PostgreSQL's last day and its year. Debezium writes the infinities beyond them. */
    DAYS_MAX = 2145042905,
    YEAR_MAX = 5874897,
    CLOCK_SIZE = 80,
};

#define TICKS_MAX INT64_C(9223372036000000000) /* the same for timestamps, in any unit */

#define PUT(out, literal) buffer_put(out, literal, sizeof(literal) - 1)

static int64_t ticks_of_a_second(int digits)
{
    int64_t ticks = 1;

    while (digits-- > 0) {
        ticks *= 10;
    }
    return ticks;
}

static void put_infinity(struct buffer *out, bool is_negative)
{
    buffer_put(out, "-", is_negative ? 1 : 0);
    PUT(out, "infinity");
}

/* ISO 8601 has a year 0, and a sign before years that don't have four digits. PostgreSQL has
 * neither. A zero byte follows the text. */
static void put_for_postgres(struct buffer *out, const char *text, size_t size)
{
    char *rest;
    long long year = strtoll(text, &rest, 10);
    char digits[32];

    if (year > YEAR_MAX || year < -YEAR_MAX) {
        put_infinity(out, year < 0);
        return;
    }
    buffer_put(out, digits,
               (size_t)snprintf(digits, sizeof(digits), "%04lld", year > 0 ? year : 1 - year));
    buffer_put(out, rest, size - (size_t)(rest - text));
    if (year <= 0) {
        PUT(out, " BC");
    }
}

static bool has_odd_year(const char *text)
{
    bool has_sign = (text[0] == '+' || text[0] == '-') && text[1] >= '0' && text[1] <= '9';

    return has_sign || strncmp(text, "0000-", strlen("0000-")) == 0;
}

bool logical_type_put_signed_year(struct bytes text, struct buffer *out)
{
    char copy[CLOCK_SIZE];

    if (text.size < 1 || text.size >= CLOCK_SIZE || (text.at[0] != '+' && text.at[0] != '-')) {
        return false;
    }
    snprintf(copy, sizeof(copy), "%.*s", (int)text.size, text.at);
    if (!has_odd_year(copy) || copy[1 + strspn(copy + 1, "0123456789")] != '-') {
        return false;
    }
    put_for_postgres(out, copy, strlen(copy));
    return true;
}

const char *logical_type_find_offset(struct bytes text)
{
    const char *end = text.at + text.size;
    const char *sign = memchr(text.at, ':', (size_t)text.size);

    if (text.size > 8 && text.at[8] == 'T' && isdigit((unsigned char)text.at[7])) {
        sign = text.at + 8; /* ISO 8601 without separators: 20261224T134500+0200 */
    }
    while (sign != NULL && sign < end && *sign != '+' && *sign != '-') {
        sign++;
    }
    if (sign == NULL || sign == end) {
        return NULL;
    }
    for (const char *at = sign + 1; at < end && (isdigit((unsigned char)*at) || *at == ':'); at++) {
        if (*at != '0' && *at != ':') {
            return sign;
        }
    }
    return NULL;
}

bool logical_type_put_utc(struct bytes text, struct buffer *out)
{
    struct buffer quoted = {0};
    int64_t seconds;
    uint32_t nanos;

    if (!json_read_time(text.at, (size_t)text.size, &seconds, &nanos)) {
        return false;
    }
    json_put_time(&quoted, seconds, nanos);
    buffer_put(out, quoted.at + 1, quoted.size - 2);
    buffer_deinit(&quoted);
    return true;
}

static bool takes_days(enum column_kind kind)
{
    return kind == COLUMN_DATE || kind == COLUMN_TIMESTAMP || kind == COLUMN_INSTANT;
}

static void put_date_time(const struct conversion *conversion, unsigned parts, int64_t seconds,
                          uint32_t nanos, int digits, struct buffer *out)
{
    size_t begin = out->size;
    char text[CLOCK_SIZE];
    size_t size;

    json_put_time_parts(out, parts, seconds, nanos, digits);
    size = out->size - begin - 2; /* without its quotes */
    assert(size < sizeof(text));
    memcpy(text, out->at + begin + 1, size);
    text[size] = '\0';
    out->size = begin;
    if (takes_days(conversion->kind) && has_odd_year(text)) {
        put_for_postgres(out, text, size);
    } else {
        buffer_put(out, text, size);
    }
}

/* A timestamp without a zone is taken as UTC where the column needs one. */
static void put_timestamp(const struct conversion *conversion, const struct field_type *type,
                          int64_t ticks, struct buffer *out)
{
    int64_t second = ticks_of_a_second(type->digits);
    int64_t rest = (ticks % second + second) % second;
    bool has_zone = type->kind == FIELD_INSTANT || conversion->kind == COLUMN_INSTANT;

    if (ticks >= TICKS_MAX || ticks <= -TICKS_MAX) {
        put_infinity(out, ticks < 0);
        return;
    }
    put_date_time(conversion, has_zone ? JSON_TIME_UTC : JSON_TIME_DAY | JSON_TIME_CLOCK,
                  (ticks - rest) / second, (uint32_t)(rest * (SECOND_NS / second)), type->digits,
                  out);
}

/* As 13:45:00.123, which is both a time of day and an interval. MySQL's times may be negative, and
 * have hundreds of hours. */
static void put_clock(const struct field_type *type, int64_t ticks, struct buffer *out)
{
    uint64_t second = (uint64_t)ticks_of_a_second(type->digits);
    uint64_t amount = ticks < 0 ? -(uint64_t)ticks : (uint64_t)ticks;
    uint64_t seconds = amount / second;
    char text[CLOCK_SIZE];
    int size =
        snprintf(text, sizeof(text), "%s%02" PRIu64 ":%02" PRIu64 ":%02" PRIu64 ".%0*" PRIu64,
                 ticks < 0 ? "-" : "", seconds / 3600, seconds / 60 % 60, seconds % 60,
                 type->digits, amount % second);

    buffer_put(out, text, (size_t)size);
}

/* The time is a string already. Only two cases need another form: a year that PostgreSQL spells
 * differently, and a time with a Z for an interval column. */
static enum logical_form put_time_text(const struct conversion *conversion,
                                       const struct field_type *type, const char *text, size_t size,
                                       struct buffer *out)
{
    if (takes_days(conversion->kind) && has_odd_year(text)) {
        put_for_postgres(out, text, size);
        return LOGICAL_TEXT;
    }
    if (conversion->kind == COLUMN_INTERVAL && type->kind == FIELD_TIME && size > 0 &&
        text[size - 1] == 'Z') {
        buffer_put(out, text, size - 1);
        return LOGICAL_TEXT;
    }
    return LOGICAL_SAME;
}

/* Gives back the number of which Avro's decoder has made the text. */
static enum logical_form put_time_number(const struct field_type *type, const char *text,
                                         struct buffer *out)
{
    const int64_t second = ticks_of_a_second(type->digits);
    char whole[CLOCK_SIZE];
    int64_t seconds;
    uint32_t nanos;
    int64_t ticks;

    snprintf(whole, sizeof(whole), "%s%s", type->kind == FIELD_TIME ? "1970-01-01T" : "", text);
    if (!json_read_time(whole, strlen(whole), &seconds, &nanos) ||
        ckd_mul(&ticks, seconds, second) || ckd_add(&ticks, ticks, nanos / (SECOND_NS / second))) {
        return LOGICAL_SAME;
    }
    json_put_int(out, type->kind == FIELD_DATE ? seconds / DAY_S : ticks);
    return LOGICAL_NUMBER;
}

static long member_number(yyjson_val *object, const char *name)
{
    const char *digits = yyjson_get_raw(yyjson_obj_get(object, name));

    return digits == NULL ? 0 : strtol(digits, NULL, 10);
}

/* Protobuf's google.type.Date and TimeOfDay. The database checks the ranges of their numbers. */
static void put_time_object(const struct field_type *type, yyjson_val *json, struct buffer *out)
{
    char text[2 * CLOCK_SIZE];
    int size;

    if (type->kind == FIELD_DATE) {
        size = snprintf(text, sizeof(text), "%04ld-%02ld-%02ld", member_number(json, "year"),
                        member_number(json, "month"), member_number(json, "day"));
    } else {
        size = snprintf(text, sizeof(text), "%02ld:%02ld:%02ld.%09ld", member_number(json, "hours"),
                        member_number(json, "minutes"), member_number(json, "seconds"),
                        member_number(json, "nanos"));
    }
    buffer_put(out, text, (size_t)size);
}

/* Debezium's time.precision.mode = structured. The database checks the ranges of the numbers. */
static void put_structured(const struct conversion *conversion, const struct field_type *type,
                           yyjson_val *json, struct buffer *out)
{
    const char *special = yyjson_get_str(yyjson_obj_get(json, "specialValue"));
    const bool has_day = type->kind != FIELD_TIME && type->kind != FIELD_ZONED_TIME;
    const long offset = member_number(json, "offsetSeconds");
    struct buffer text = {0};

    if (special != NULL && strcasestr(special, "infinity") != NULL) {
        put_infinity(out, special[0] == '-' || strcasestr(special, "negative") != NULL);
        return;
    }
    if (has_day) {
        strbuf_add(&text, "%04ld-%02ld-%02ld%s", member_number(json, "year"),
                   member_number(json, "month"), member_number(json, "day"),
                   type->kind == FIELD_DATE ? "" : "T");
    }
    if (type->kind != FIELD_DATE) {
        strbuf_add(&text, "%02ld:%02ld:%02ld.%09ld", member_number(json, "hour"),
                   member_number(json, "minute"), member_number(json, "second"),
                   member_number(json, "nanos"));
    }
    if (type->kind == FIELD_ZONED_TIME || offset != 0) {
        strbuf_add(&text, "%c%02ld:%02ld", offset < 0 ? '-' : '+', labs(offset / 3600),
                   labs(offset / 60 % 60));
        if (offset % 60 != 0) {
            strbuf_add(&text, ":%02ld", labs(offset % 60));
        }
    } else if (has_day && type->kind != FIELD_DATE &&
               (type->kind == FIELD_INSTANT || conversion->kind == COLUMN_INSTANT)) {
        strbuf_add(&text, "Z");
    }
    if (has_day && has_odd_year(text.at)) {
        put_for_postgres(out, text.at, text.size);
    } else {
        buffer_put(out, text.at, text.size);
    }
    buffer_deinit(&text);
}

/* Each part has its own sign. */
static void put_structured_duration(yyjson_val *json, struct buffer *out)
{
    const long micros = member_number(json, "nanos") / 1000;

    strbuf_add(out, "%+ld years %+ld months %+ld days %+ld hours %+ld minutes %+ld seconds",
               member_number(json, "years"), member_number(json, "months"),
               member_number(json, "days"), member_number(json, "hours"),
               member_number(json, "minutes"), member_number(json, "seconds"));
    strbuf_add(out, " %+ld microseconds", micros);
}

/* A column for text or JSON keeps the object, which stored tables have there. */
static enum logical_form put_structured_time(const struct conversion *conversion,
                                             const struct field_type *type, yyjson_val *json,
                                             struct buffer *out)
{
    if (!yyjson_is_obj(json) || conversion->kind < COLUMN_DATE ||
        conversion->kind > COLUMN_INTERVAL) {
        return LOGICAL_SAME;
    }
    if (type->kind == FIELD_DURATION) {
        put_structured_duration(json, out);
    } else {
        put_structured(conversion, type, json, out);
    }
    return LOGICAL_TEXT;
}

/* unix-seconds of output.table.types, which may have a fraction. */
static enum logical_form put_seconds(struct conversion *conversion, const char *digits,
                                     struct buffer *out)
{
    const long double year_10000_s = 253402300800;
    const long double seconds = digits == NULL ? year_10000_s : strtold(digits, NULL);

    if (fabsl(seconds) >= year_10000_s) {
        conversion->fault =
            "its type is unix-seconds, and it is no such number before the year 10000";
        return LOGICAL_NONE;
    }
    put_timestamp(conversion, &(struct field_type){.kind = FIELD_INSTANT, .digits = 6},
                  llroundl(seconds * 1000000), out);
    return LOGICAL_TEXT;
}

static bool keeps_number(const struct conversion *conversion)
{
    enum column_kind kind = conversion->kind;

    if (kind == COLUMN_INTEGER || kind == COLUMN_REAL || kind == COLUMN_DECIMAL) {
        return true;
    }
    return conversion->keeps_times &&
           (kind == COLUMN_TEXT || kind == COLUMN_ANY || kind == COLUMN_JSON);
}

enum logical_form logical_type_put_time(struct conversion *conversion,
                                        const struct field_type *type, yyjson_val *json,
                                        struct buffer *out)
{
    const char *digits = yyjson_get_raw(json);
    char *end = NULL;
    int64_t number;

    if (type->is_structured) {
        return put_structured_time(conversion, type, json, out);
    }
    if (type->kind == FIELD_ZONED_TIME) {
        return LOGICAL_SAME;
    }
    if (yyjson_is_str(json) && type->was_number && conversion->refuses_text) {
        return put_time_number(type, yyjson_get_str(json), out);
    }
    if (yyjson_is_str(json)) {
        return put_time_text(conversion, type, yyjson_get_str(json), yyjson_get_len(json), out);
    }
    if (keeps_number(conversion)) {
        return LOGICAL_SAME;
    }
    if (yyjson_is_obj(json) && (type->kind == FIELD_DATE || type->kind == FIELD_TIME)) {
        put_time_object(type, json, out);
        return LOGICAL_TEXT;
    }
    if (type->kind == FIELD_INSTANT && type->digits == 0) {
        return put_seconds(conversion, digits, out);
    }
    /* Protobuf's Duration is seconds with a fraction, which only an interval needs as a text. */
    if (type->kind == FIELD_DURATION && type->digits == 0) {
        if (conversion->kind != COLUMN_INTERVAL || digits == NULL) {
            return LOGICAL_SAME;
        }
        buffer_put(out, digits, yyjson_get_len(json));
        return LOGICAL_TEXT;
    }
    errno = 0;
    number = digits == NULL ? 0 : strtoll(digits, &end, 10);
    if (digits == NULL || errno != 0 || end != digits + yyjson_get_len(json)) {
        conversion->fault = "its type is a time, and it is no whole number of 64 bits";
        return LOGICAL_NONE;
    }
    if (type->kind == FIELD_TIME || type->kind == FIELD_DURATION) {
        put_clock(type, number, out);
    } else if (type->kind != FIELD_DATE) {
        put_timestamp(conversion, type, number, out);
    } else if (number > DAYS_MAX || number < -DAYS_MAX) {
        put_infinity(out, number < 0);
    } else {
        put_date_time(conversion, JSON_TIME_DAY, number * DAY_S, 0, 0, out);
    }
    return LOGICAL_TEXT;
}

/* SQL Server and Oracle send more than six digits of a second as nanoseconds, which no column of
 * PostgreSQL can tell. And a column without a precision takes milliseconds for microseconds. */
static bool ticks_are_unlikely(const struct field_type *type, int64_t ticks)
{
    const int64_t year_1_s = INT64_C(-62135596800);
    const int64_t year_10000_s = INT64_C(253402300800);
    const int64_t year_2000_ms = INT64_C(946684800000);
    const int64_t year_2100_ms = INT64_C(4102444800000);
    const int64_t time_max_s = INT64_C(839) * 3600; /* MySQL's */
    const int64_t second = ticks_of_a_second(type->digits);

    if (type->kind == FIELD_TIME) {
        return ticks / second >= time_max_s;
    }
    if (type->digits == 6 && ticks >= year_2000_ms && ticks < year_2100_ms) {
        return ticks % second != 0; /* a whole second may be a birthday in January 1970 */
    }
    return (ticks / second >= year_10000_s && ticks < TICKS_MAX) ||
           (ticks / second < year_1_s - INT64_C(366) * DAY_S && ticks > -TICKS_MAX);
}

bool logical_type_has_wrong_unit(const struct field_type *type, yyjson_val *json)
{
    const char *digits = yyjson_get_raw(json);

    return (type->kind == FIELD_TIME || type->kind == FIELD_TIMESTAMP) && digits != NULL &&
           ticks_are_unlikely(type, strtoll(digits, NULL, 10));
}
