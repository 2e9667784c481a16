/* The bytes don't tell which kind of number they are. Only their count can be checked. */
#include "formats/number.h"

#include "formats/json_writer.h"

static const struct {
    const char *name;
    size_t size;
} NUMBERS[] = {
    [FIELD_INT16] = {"short", 2},   [FIELD_INT32] = {"integer", 4},  [FIELD_INT64] = {"long", 8},
    [FIELD_FLOAT32] = {"float", 4}, [FIELD_FLOAT64] = {"double", 8},
};

bool number_decode(enum field_kind kind, const void *datum, size_t size, struct buffer *json,
                   struct err *err)
{
    const uint8_t *bytes = datum;
    uint64_t bits;

    assert(kind < sizeof(NUMBERS) / sizeof(NUMBERS[0]));
    assert(NUMBERS[kind].size > 0);
    if (size != NUMBERS[kind].size) {
        return err_set(err, ERR_CONTENT, 0,
                       "has %zu byte%s, but the format %s needs %zu; for a number that is written "
                       "as text, use the format plain",
                       size, size == 1 ? "" : "s", NUMBERS[kind].name, NUMBERS[kind].size);
    }
    bits = bytes[0] < 0x80 ? 0 : UINT64_MAX; /* the sign fills what a shorter integer lacks */
    for (size_t i = 0; i < size; i++) {
        bits = bits << 8 | bytes[i];
    }
    if (kind == FIELD_FLOAT64) {
        double number;

        memcpy(&number, &bits, sizeof(number));
        json_put_double(json, number);
    } else if (kind == FIELD_FLOAT32) {
        uint32_t low = (uint32_t)bits;
        float number;

        memcpy(&number, &low, sizeof(number));
        json_put_float(json, number);
    } else {
        json_put_int(json, (int64_t)bits);
    }
    return true;
}
