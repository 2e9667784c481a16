/* JSON's single values become Avro's. Numbers are read from their text, so that no digit is
 * lost. */
#include "formats/avro_decimal.h"
#include "formats/avro_fit.h"
#include "formats/json_reader.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"
#include "formats/proto_wire.h"

#include <ctype.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

void avro_put_long_number(struct buffer *datum, int64_t number)
{
    proto_put_varint(datum, (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0));
}

/* ---- numbers ---- */

static bool read_whole(yyjson_val *value, int64_t *whole_out)
{
    const double end = 9223372036854775808.0;
    yyjson_val number;
    double real;

    if (!json_read_number(value, &number)) {
        return false;
    }
    if (yyjson_is_int(&number)) {
        *whole_out = yyjson_get_sint(&number);
        return yyjson_is_sint(&number) || yyjson_get_uint(&number) <= INT64_MAX;
    }
    real = yyjson_get_real(&number);
    if (real < -end || real >= end || real != trunc(real)) {
        return false;
    }
    *whole_out = (int64_t)real;
    return true;
}

/* Little-endian, as all our processors are. */
static bool put_real(struct buffer *datum, bool is_float, yyjson_val *value)
{
    double real;

    if (!json_read_real(value, &real) || (is_float && isinf((float)real) && !isinf(real))) {
        return false;
    }
    if (is_float) {
        buffer_put(datum, &(float){(float)real}, sizeof(float));
    } else {
        buffer_put(datum, &real, sizeof(real));
    }
    return true;
}

/* ---- times ---- */

static bool read_time(const struct avro_type *type, yyjson_val *value, int64_t *number_out)
{
    static const char ANY_DAY[] = "1970-01-01T";
    const int64_t day = 86400;
    const char *text = yyjson_get_str(value);
    size_t size = yyjson_get_len(value);
    int64_t seconds;
    uint32_t nanos;
    char clock[48];

    if (type->kind == AVRO_TIME && text != NULL && size < sizeof(clock) - sizeof(ANY_DAY)) {
        size = (size_t)snprintf(clock, sizeof(clock), "%s%s", ANY_DAY, text);
        text = clock;
    }
    if (text == NULL || !json_read_time(text, size, &seconds, &nanos)) {
        return read_whole(value, number_out);
    }
    if (type->kind == AVRO_DATE) {
        *number_out = seconds / day;
        return seconds % day == 0 && nanos == 0;
    }
    /* A local time has no zone; one with a zone would be moved. */
    return !(type->kind == AVRO_TIME && (seconds < 0 || seconds >= day)) &&
           !(type->kind == AVRO_LOCAL_TIMESTAMP && strpbrk(text + 10, "+-") != NULL) &&
           !ckd_mul(number_out, seconds, type->units) &&
           !ckd_add(number_out, *number_out, nanos / (1000000000 / type->units));
}

/* All that Avro writes as a number. */
static bool put_whole(struct buffer *datum, const struct avro_type *type, yyjson_val *value)
{
    bool is_int = type->kind == AVRO_INT || type->kind == AVRO_DATE ||
                  (type->kind == AVRO_TIME && type->digits == 3);
    int64_t number;

    if (!(type->kind == AVRO_INT || type->kind == AVRO_LONG ? read_whole(value, &number)
                                                            : read_time(type, value, &number)) ||
        (is_int && (number < INT32_MIN || number > INT32_MAX))) {
        return false;
    }
    avro_put_number(datum, number);
    return true;
}

/* ---- bytes ---- */

static bool put_letters(struct buffer *datum, const char *text, size_t size)
{
    const uint8_t *at = (const uint8_t *)text;
    char *to = buffer_room(datum, size);

    for (const uint8_t *end = at + size; at < end; at++) {
        if (*at > 0xC3) {
            return false; /* a letter above U+00FF */
        }
        *to++ = (char)(*at < 0x80 ? *at : (at[0] & 3) << 6 | (at[1] & 0x3F));
        at += *at >= 0x80;
    }
    datum->size = (size_t)(to - datum->at);
    return true;
}

static bool put_uuid(struct buffer *datum, const char *text, size_t size)
{
    uint8_t bytes[16] = {0};
    size_t digits = 0;

    for (size_t i = 0; i < size; i++) {
        char letter = (char)tolower((unsigned char)text[i]);

        if (letter == '-') {
            continue;
        }
        if (!isxdigit((unsigned char)letter) || digits == 2 * sizeof(bytes)) {
            return false;
        }
        bytes[digits / 2] =
            (uint8_t)(bytes[digits / 2] << 4 | (letter <= '9' ? letter - '0' : letter - 'a' + 10));
        digits++;
    }
    buffer_put(datum, bytes, sizeof(bytes));
    return digits == 2 * sizeof(bytes);
}

static bool put_decimal(struct buffer *datum, const struct avro_type *type, yyjson_val *value)
{
    const char *text = json_number_text(value);
    uint8_t bytes[AVRO_DECIMAL_BYTES];
    size_t size;
    size_t left = type->size;

    if (text == NULL || avro_read_decimal(text, yyjson_get_len(value), type->precision,
                                          type->digits, bytes, &size) != AVRO_DECIMAL_OK) {
        return false;
    }
    if (!type->is_fixed) {
        avro_put_number(datum, (int64_t)size);
    } else if (size > left) {
        return false;
    } else {
        memset(buffer_room(datum, left), bytes[sizeof(bytes) - size] >= 0x80 ? 0xFF : 0,
               left - size);
        datum->size += left - size;
    }
    buffer_put(datum, bytes + sizeof(bytes) - size, size);
    return true;
}

/* The bytes come first, and then move to make room for their number, which is known only then. */
static bool put_bytes(struct buffer *datum, const struct avro_type *type, yyjson_val *value,
                      enum avro_bytes_form form)
{
    const char *text = yyjson_get_str(value);
    size_t start = datum->size;
    size_t size;
    size_t before;
    bool is_read;

    if (text == NULL) {
        return false;
    }
    if (form == AVRO_LETTERS) {
        is_read = put_letters(datum, text, yyjson_get_len(value));
    } else if (type->kind == AVRO_UUID) {
        is_read = put_uuid(datum, text, yyjson_get_len(value));
    } else {
        is_read = json_read_base64(datum, text, yyjson_get_len(value), true);
    }
    if (!is_read) {
        return false;
    }
    size = datum->size - start;
    if (type->is_fixed) {
        return size == type->size;
    }
    avro_put_number(datum, (int64_t)size);
    before = datum->size - start - size;
    if (size > 0) {
        char number[16];

        memcpy(number, datum->at + start + size, before);
        memmove(datum->at + start + before, datum->at + start, size);
        memcpy(datum->at + start, number, before);
    }
    return true;
}

/* ---- all of them ---- */

static bool put_symbol(struct buffer *datum, const struct avro_type *type, yyjson_val *value)
{
    const struct avro_part *symbol = avro_part_named(type, value);

    if (symbol != NULL) {
        avro_put_number(datum, symbol - type->parts);
    }
    return symbol != NULL;
}

/* SQLite has no other true and false than 1 and 0. */
static bool put_boolean(struct buffer *datum, yyjson_val *value)
{
    const char *number = yyjson_get_raw(value);
    bool is_one = number != NULL && strcmp(number, "1") == 0;

    if (!yyjson_is_bool(value) && !is_one && (number == NULL || strcmp(number, "0") != 0)) {
        return false;
    }
    buffer_put(datum, is_one || yyjson_is_true(value) ? "\1" : "\0", 1);
    return true;
}

bool avro_put_scalar(struct buffer *datum, const struct avro_type *type, yyjson_val *value,
                     enum avro_bytes_form form)
{
    switch (type->kind) {
    case AVRO_NULL:
        return yyjson_is_null(value);
    case AVRO_BOOLEAN:
        return put_boolean(datum, value);
    case AVRO_INT:
    case AVRO_LONG:
    case AVRO_DATE:
    case AVRO_TIME:
    case AVRO_TIMESTAMP:
    case AVRO_LOCAL_TIMESTAMP:
        return put_whole(datum, type, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return put_real(datum, type->kind == AVRO_FLOAT, value);
    case AVRO_STRING:
        if (!yyjson_is_str(value)) {
            return false;
        }
        avro_put_number(datum, (int64_t)yyjson_get_len(value));
        buffer_put(datum, yyjson_get_str(value), yyjson_get_len(value));
        return true;
    case AVRO_ENUM:
        return put_symbol(datum, type, value);
    case AVRO_DECIMAL:
        return form == AVRO_LETTERS ? put_bytes(datum, type, value, form)
                                    : put_decimal(datum, type, value);
    case AVRO_BYTES:
    case AVRO_FIXED:
    case AVRO_UUID:
        return put_bytes(datum, type, value, form);
    case AVRO_ARRAY:
    case AVRO_MAP:
    case AVRO_UNION:
    case AVRO_RECORD:
        break;
    }
    return false;
}
