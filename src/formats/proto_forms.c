/* Each form is two fields, or a list, so none of them needs its schema. */
#include "formats/proto_forms.h"

#include "formats/avro_decimal.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { SECOND_NS = 1000000000, FRACTION_DIGITS = 9 };

bool proto_take_pair(struct proto_bytes in, struct proto_value *first, struct proto_value *second)
{
    while (in.at < in.end) {
        struct proto_value value;

        if (!proto_take_value(&in, &value) ||
            (value.number == first->number && value.wire != first->wire) ||
            (value.number == second->number && value.wire != second->wire)) {
            return false;
        }
        if (value.number == first->number || value.number == second->number) {
            *(value.number == first->number ? first : second) = value;
        }
    }
    return true;
}

/* Not by recursion: a byte is enough to open a group. */
bool proto_take_group(struct proto_bytes *in, struct proto_value *value)
{
    uint32_t open[PROTO_DEPTH_MAX] = {value->number};
    size_t depth = 1;

    value->contents = in->at;
    value->bits = 0;
    while (in->at < in->end) {
        struct proto_bytes ahead = *in;
        struct proto_value inner;
        uint64_t tag;

        if (!proto_take_varint(&ahead, &tag)) {
            return false;
        }
        if ((tag & 7) == PROTO_GROUP_BEGIN) {
            if (depth == PROTO_DEPTH_MAX) {
                value->bits = PROTO_DEPTH_MAX + 1;
                return false;
            }
            open[depth++] = (uint32_t)(tag >> 3);
            in->at = ahead.at;
        } else if ((tag & 7) == PROTO_GROUP_END) {
            if (tag >> 3 != open[--depth]) {
                return false;
            }
            if (depth == 0) {
                value->bits = (uint64_t)(in->at - value->contents);
                in->at = ahead.at;
                return true;
            }
            in->at = ahead.at;
        } else if (!proto_take_value(in, &inner)) {
            return false;
        }
    }
    return false;
}

void proto_put_value_number(struct buffer *json, uint64_t bits)
{
    static const char BEFORE[] = "{\"" PROTO_NUMBER_MEMBER "\":";
    const double most = 9007199254740992; /* above, not every whole number is a double */
    double number;

    memcpy(&number, &bits, sizeof(number));
    if (!isfinite(number)) {
        buffer_put(json, BEFORE, strlen(BEFORE));
        json_put_double(json, number);
        buffer_put(json, "}", 1);
    } else if (fabs(number) > most || trunc(number) != number || (number == 0 && bits != 0)) {
        json_put_double(json, number);
    } else {
        json_put_int(json, (int64_t)number);
    }
}

bool proto_refuse_bytes(const struct proto_message *message, struct err *err)
{
    return err_set(err, ERR_CONTENT, 0,
                   "the bytes are not a valid %s: they are truncated, damaged, or another message",
                   message->name);
}

const struct proto_message *proto_any_type(const struct proto *proto, const char *url, size_t size)
{
    const char *slash = memrchr(url, '/', size);
    const char *name = slash == NULL ? url : slash + 1;
    uint32_t found = proto_names_find(&proto->types, name, size - (size_t)(name - url));

    return found < proto->message_count ? proto->messages[found] : NULL;
}

/* ---- to JSON ---- */

/* Seconds with a fraction of up to nine digits: 1, 1.5, -0.25 */
static void put_duration(struct buffer *json, int64_t seconds, int32_t nanos)
{
    char text[FRACTION_DIGITS + 1];
    size_t size = sizeof(text);

    buffer_put(json, "-", seconds == 0 && nanos < 0);
    json_put_int(json, seconds);
    if (nanos == 0) {
        return;
    }
    /* The point replaces the 1 that keeps the zeros behind it. */
    *json_digits((uint64_t)abs(nanos) + SECOND_NS, text + size) = '.';
    while (text[size - 1] == '0') {
        size--;
    }
    buffer_put(json, text, size);
}

/* "name,address.city" */
static bool put_mask(struct buffer *json, struct proto_bytes in)
{
    struct buffer paths = {0};
    struct proto_value value;
    size_t count = 0;
    bool ok = true;

    while (ok && in.at < in.end) {
        ok = proto_take_value(&in, &value) && (value.number != 1 || value.wire == PROTO_SIZED);
        if (ok && value.number == 1) {
            buffer_put(&paths, ",", count++ > 0);
            buffer_put(&paths, value.contents, value.bits);
        }
    }
    json_put_string(json, paths.at, paths.size);
    buffer_deinit(&paths);
    return ok;
}

enum { DECIMAL_DIGITS = 1000 }; /* that avro_decimal.h can do */

/* Bytes, precision and scale: 12.50. A scale below 0 stands for zeros behind the digits. */
static bool put_decimal(const struct proto_message *message, struct proto_bytes in,
                        struct buffer *json, struct err *err)
{
    struct proto_value number = {.number = 1, .wire = PROTO_SIZED};
    struct proto_value third = {.number = 3, .wire = PROTO_VARINT};
    size_t start = json->size;

    if (!proto_take_pair(in, &number, &third)) {
        return proto_refuse_bytes(message, err);
    }
    const int32_t scale = (int32_t)third.bits;

    if (number.bits > AVRO_DECIMAL_BYTES || scale > DECIMAL_DIGITS || scale < -DECIMAL_DIGITS) {
        return err_set(err, ERR_CONTENT, 0,
                       "a value of the type %s is out of range: a decimal may have at most %d "
                       "digits, and its scale must be between -%d and %d",
                       message->name, DECIMAL_DIGITS, DECIMAL_DIGITS, DECIMAL_DIGITS);
    }
    avro_put_decimal(json, number.contents, number.bits, scale < 0 ? 0 : (uint32_t)scale);
    if (scale < 0 && json->at[start] != '0') {
        memset(buffer_room(json, (size_t)-scale), '0', (size_t)-scale);
        json->size += (size_t)-scale;
    }
    return true;
}

static bool put_seconds(enum proto_form form, struct proto_bytes in, struct buffer *json)
{
    struct proto_value first = {.number = 1, .wire = PROTO_VARINT};
    struct proto_value second = {.number = 2, .wire = PROTO_VARINT};
    int64_t seconds;
    int32_t nanos;

    if (!proto_take_pair(in, &first, &second)) {
        return false;
    }
    seconds = (int64_t)first.bits;
    nanos = (int32_t)second.bits;
    if (nanos <= -SECOND_NS || nanos >= SECOND_NS) {
        return false;
    }
    if (form == PROTO_DURATION) {
        /* Both parts have the same sign. */
        if ((seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0)) {
            return false;
        }
        put_duration(json, seconds, nanos);
        return true;
    }
    if (nanos < 0) {
        return false;
    }
    /* Always nine digits, so that they sort as texts. */
    json_put_time_parts(json, JSON_TIME_UTC, seconds, (uint32_t)nanos, FRACTION_DIGITS);
    return true;
}

bool proto_put_form(const struct proto_message *message, struct proto_bytes in, struct buffer *json,
                    struct err *err)
{
    if (message->form == PROTO_DECIMAL) {
        return put_decimal(message, in, json, err);
    }
    if (message->form == PROTO_FIELD_MASK) {
        return put_mask(json, in) || proto_refuse_bytes(message, err);
    }
    return put_seconds(message->form, in, json) || proto_refuse_bytes(message, err);
}

/* ---- from JSON ---- */

/* Fields 1 and 2, if they aren't zero. */
static void put_pair(struct buffer *datum, int64_t seconds, int32_t nanos)
{
    if (seconds != 0) {
        buffer_put(datum, "\x08", 1);
        proto_put_varint(datum, (uint64_t)seconds);
    }
    if (nanos != 0) {
        buffer_put(datum, "\x10", 1);
        proto_put_varint(datum, (uint64_t)(int64_t)nanos);
    }
}

/* "1.5s" as Protobuf's own JSON has it, or 1.5. A zero byte stands behind the text. */
static bool read_duration(const char *text, size_t size, struct buffer *datum)
{
    const char *end = text + size;
    bool negative = size > 0 && *text == '-';
    int64_t seconds = 0;
    int32_t nanos = 0;
    int digits = 0;
    char *number_end;
    double number = strtod(text, &number_end);
    char plain[64];

    if (number_end == end && memchr(text, 'e', size) != memchr(text, 'E', size)) {
        size = (size_t)snprintf(plain, sizeof(plain), "%.9f", number); /* without the exponent */
        return size < sizeof(plain) && read_duration(plain, size, datum);
    }
    for (text += negative; text < end && isdigit((unsigned char)*text); text++, digits++) {
        if (seconds > INT64_MAX / 10 - 1) {
            return false;
        }
        seconds = seconds * 10 + (*text - '0');
    }
    if (digits > 0 && text < end && *text == '.') {
        int32_t unit = SECOND_NS;

        for (text++; text < end && isdigit((unsigned char)*text); text++) {
            unit /= 10;
            nanos += (*text - '0') * unit;
        }
    }
    text += text < end && *text == 's';
    if (digits == 0 || text != end) {
        return false;
    }
    put_pair(datum, negative ? -seconds : seconds, negative ? -nanos : nanos);
    return true;
}

static void read_mask(const char *text, size_t size, struct buffer *datum)
{
    const char *end = text + size;
    const char *comma = size == 0 ? NULL : text;

    while (comma != NULL) {
        size_t length;

        comma = memchr(text, ',', (size_t)(end - text));
        length = (size_t)((comma == NULL ? end : comma) - text);
        buffer_put(datum, "\x0a", 1);
        proto_put_varint(datum, length);
        buffer_put(datum, text, length);
        text += length + (comma != NULL);
    }
}

/* With as many digits behind the point as the number has there. */
static bool read_decimal(const char *text, size_t size, struct buffer *datum)
{
    const char *point = memchr(text, '.', size);
    uint32_t digits = 0; /* in all */
    uint32_t scale = 0;
    uint8_t bytes[AVRO_DECIMAL_BYTES];
    size_t count;

    for (const char *at = text; at < text + size; at++) {
        digits += isdigit((unsigned char)*at) != 0;
        scale += point != NULL && at > point;
    }
    if (digits > DECIMAL_DIGITS || memchr(text, 'e', size) != memchr(text, 'E', size) ||
        avro_read_decimal(text, size, DECIMAL_DIGITS, scale, bytes, &count) != AVRO_DECIMAL_OK) {
        return false;
    }
    buffer_put(datum, "\x0a", 1);
    proto_put_varint(datum, count);
    buffer_put(datum, bytes + AVRO_DECIMAL_BYTES - count, count);
    buffer_put(datum, "\x10", 1);
    proto_put_varint(datum, digits);
    if (scale > 0) {
        buffer_put(datum, "\x18", 1);
        proto_put_varint(datum, scale);
    }
    return true;
}

bool proto_read_form(enum proto_form form, const char *text, size_t size, struct buffer *datum)
{
    int64_t seconds;
    uint32_t nanos;

    if (form == PROTO_DURATION) {
        return read_duration(text, size, datum);
    }
    if (form == PROTO_FIELD_MASK) {
        read_mask(text, size, datum);
        return true;
    }
    if (form == PROTO_DECIMAL) {
        return read_decimal(text, size, datum);
    }
    if (!json_read_time(text, size, &seconds, &nanos)) {
        return false;
    }
    put_pair(datum, seconds, (int32_t)nanos);
    return true;
}

const char *proto_form_wanted(enum proto_form form)
{
    if (form == PROTO_DURATION) {
        return "a number of seconds, or a string as \"1.5s\"";
    }
    if (form == PROTO_DECIMAL) {
        return "a decimal number, without an exponent";
    }
    if (form == PROTO_FIELD_MASK) {
        return "a string with names of fields and commas";
    }
    return "a time as \"2026-03-01T10:00:00Z\"";
}
