/* Ranges are in a table, so that a refusal can name them. */
#include "formats/json_reader.h"
#include "formats/proto_scalar.h"

#include <math.h>
#include <string.h>

/* What the integer types take. */
static const struct range {
    int64_t least;
    uint64_t most;
    const char *wanted;
} RANGES[PROTO_TYPES] = {
#define SIGNED_32   {INT32_MIN, INT32_MAX, "a whole number from -2147483648 to 2147483647"}
#define UNSIGNED_32 {0, UINT32_MAX, "a whole number from 0 to 4294967295"}
#define SIGNED_64                                                                                  \
    {INT64_MIN, INT64_MAX, "a whole number from -9223372036854775808 to 9223372036854775807"}
#define UNSIGNED_64 {0, UINT64_MAX, "a whole number from 0 to 18446744073709551615"}
    [PROTO_INT32] = SIGNED_32,     [PROTO_SINT32] = SIGNED_32,    [PROTO_SFIXED32] = SIGNED_32,
    [PROTO_UINT32] = UNSIGNED_32,  [PROTO_FIXED32] = UNSIGNED_32, [PROTO_INT64] = SIGNED_64,
    [PROTO_SINT64] = SIGNED_64,    [PROTO_SFIXED64] = SIGNED_64,  [PROTO_UINT64] = UNSIGNED_64,
    [PROTO_FIXED64] = UNSIGNED_64,
};

static bool take_integer(const struct range *range, yyjson_val *value, uint64_t *bits_out)
{
    yyjson_val number;
    double real;

    if (!json_read_number(value, &number)) {
        return false;
    }
    value = &number;
    if (yyjson_is_sint(value)) {
        *bits_out = (uint64_t)yyjson_get_sint(value);
        return yyjson_get_sint(value) >= range->least;
    }
    if (yyjson_is_uint(value)) {
        *bits_out = yyjson_get_uint(value);
        return *bits_out <= range->most;
    }
    real = yyjson_get_real(value); /* 5.0 and 1e3 are whole */
    if (trunc(real) != real || real < (double)range->least || real >= 0x1p64 ||
        (real >= 0 && (uint64_t)real > range->most)) {
        return false;
    }
    *bits_out = real < 0 ? (uint64_t)(int64_t)real : (uint64_t)real;
    return true;
}

/* SQLite has no booleans but 0 and 1. A map's key is a text. */
static bool take_bool(yyjson_val *value, uint64_t *bits_out)
{
    const char *text = json_number_text(value);
    bool is_true = yyjson_is_true(value) ||
                   (text != NULL && (strcmp(text, "true") == 0 || strcmp(text, "1") == 0));

    *bits_out = is_true;
    return is_true || yyjson_is_false(value) ||
           (text != NULL && (strcmp(text, "false") == 0 || strcmp(text, "0") == 0));
}

static bool take_enum(const struct proto_enum *enumeration, yyjson_val *value, uint64_t *bits_out)
{
    uint32_t found;

    if (yyjson_is_null(value) && enumeration->null) {
        *bits_out = 0;
        return true;
    }
    if (!yyjson_is_str(value)) {
        return take_integer(&RANGES[PROTO_INT32], value, bits_out);
    }
    found = proto_names_find(&enumeration->by_name, yyjson_get_str(value), yyjson_get_len(value));
    if (found == PROTO_NONE) {
        return false;
    }
    *bits_out = (uint64_t)(int64_t)enumeration->values[found].number;
    return true;
}

static const char *take_float(const struct proto_field *field, yyjson_val *value,
                              uint64_t *bits_out)
{
    bool is_float = field->type == PROTO_FLOAT;
    double real;
    float small;

    if (!json_read_real(value, &real) || (is_float && isfinite(real) && !isfinite((float)real))) {
        return "a number";
    }
    small = (float)real;
    *bits_out = 0;
    memcpy(bits_out, is_float ? (void *)&small : (void *)&real,
           is_float ? sizeof(small) : sizeof(real));
    return NULL;
}

const char *proto_scalar(const struct proto_field *field, yyjson_val *value, uint64_t *bits_out)
{
    const struct range *range = &RANGES[field->type];

    if (field->type == PROTO_DOUBLE || field->type == PROTO_FLOAT) {
        return take_float(field, value, bits_out);
    }
    if (field->type == PROTO_BOOL) {
        return take_bool(value, bits_out) ? NULL : "true or false";
    }
    if (field->type == PROTO_ENUM) {
        return take_enum(field->enumeration, value, bits_out) ? NULL : "a name of its enum";
    }
    if (!take_integer(range, value, bits_out)) {
        return range->wanted;
    }
    if (field->type == PROTO_SINT32 || field->type == PROTO_SINT64) {
        *bits_out = *bits_out << 1 ^ (0 - (*bits_out >> 63)); /* zigzag */
    }
    return NULL;
}
