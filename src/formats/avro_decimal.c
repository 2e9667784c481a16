/* Numbers of up to eight bytes, which nearly all are, take a short way. Longer ones are kept in
 * parts of 32 bits, the lowest first, and become digits nine at a time. */
#include "formats/avro_decimal.h"

#include "formats/avro_schema.h"
#include "formats/json_writer.h"

#include <assert.h>
#include <ctype.h>

enum {
    PARTS = AVRO_DECIMAL_BYTES / 4,
    GROUP = 9, /* digits */
    GROUP_UNIT = 1000000000,
    TEXT_DIGITS = 1024, /* of AVRO_DECIMAL_BYTES, in whole groups */
};

static_assert(AVRO_DECIMAL_BYTES % 4 == 0 && AVRO_DECIMAL_BYTES * 2409 / 1000 < TEXT_DIGITS - GROUP,
              "a byte is 2.409 digits");

/* ---- to text ---- */

/* `text`: digits without a sign. */
static void put_point(struct buffer *json, bool negative, const char *text, size_t size,
                      uint32_t digits)
{
    size_t whole = size > digits ? size - digits : 0;
    char *to = buffer_room(json, size + digits + 3);
    char *start = to;

    if (negative) {
        *to++ = '-';
    }
    memcpy(to, whole > 0 ? text : "0", whole > 0 ? whole : 1);
    to += whole > 0 ? whole : 1;
    if (digits > 0) {
        size_t zeros = digits - (size - whole);

        *to++ = '.';
        memset(to, '0', zeros);
        memcpy(to + zeros, text + whole, size - whole);
        to += digits;
    }
    json->size += (size_t)(to - start);
}

/* The amount of a two's complement; returns how many parts it has. */
static size_t load_parts(const uint8_t *bytes, size_t size, bool negative, uint32_t parts[PARTS])
{
    uint32_t carry = negative;

    memset(parts, 0, PARTS * sizeof(*parts));
    for (size_t i = 0; i < size; i++) {
        uint32_t byte = (negative ? bytes[size - 1 - i] ^ 0xFFU : bytes[size - 1 - i]) + carry;

        carry = byte >> 8;
        parts[i / 4] |= (byte & 0xFF) << i % 4 * 8;
    }
    return (size + 3) / 4;
}

void avro_put_decimal(struct buffer *json, const uint8_t *bytes, size_t size, uint32_t digits)
{
    bool negative = size > 0 && bytes[0] >= 0x80;
    char text[TEXT_DIGITS];
    char *end = text + sizeof(text);
    char *at = end;

    assert(size <= AVRO_DECIMAL_BYTES);
    if (size <= sizeof(uint64_t)) {
        uint64_t number = negative ? UINT64_MAX : 0;

        for (size_t i = 0; i < size; i++) {
            number = number << 8 | bytes[i];
        }
        at = json_digits(negative ? 0 - number : number, end);
    } else {
        uint32_t parts[PARTS];
        size_t count = load_parts(bytes, size, negative, parts);

        do {
            uint64_t rest = 0;
            char *group = at - GROUP;

            for (size_t i = count; i-- > 0;) {
                rest = rest << 32 | parts[i];
                parts[i] = (uint32_t)(rest / GROUP_UNIT);
                rest %= GROUP_UNIT;
            }
            memset(group, '0', GROUP);
            json_digits(rest, at);
            at = group;
            while (count > 0 && parts[count - 1] == 0) {
                count--;
            }
        } while (count > 0);
        while (at < end - 1 && *at == '0') {
            at++;
        }
    }
    put_point(json, negative, at, (size_t)(end - at), digits);
}

/* ---- from text ---- */

/* A number's digits without zeros before and behind them, and the power of ten of the last one. */
struct digits {
    char text[AVRO_DECIMAL_DIGITS];
    size_t size;
    int64_t power;
    bool negative, too_many;
};

static void add_digit(struct digits *number, char digit, size_t *zeros)
{
    if (digit == '0') {
        *zeros += number->size > 0;
        return;
    }
    if (number->size + *zeros >= sizeof(number->text)) {
        number->too_many = true;
        return;
    }
    memset(number->text + number->size, '0', *zeros);
    number->size += *zeros;
    number->text[number->size++] = digit;
    *zeros = 0;
}

static bool read_exponent(const char *at, const char *end, int64_t *power)
{
    const int64_t most = 1000000;
    bool negative = at < end && *at == '-';
    int64_t number = 0;

    at += at < end && (*at == '-' || *at == '+');
    if (at == end) {
        return false;
    }
    for (; at < end; at++) {
        if (!isdigit((unsigned char)*at)) {
            return false;
        }
        number = number < most ? number * 10 + (*at - '0') : number;
    }
    *power += negative ? -number : number;
    return true;
}

static bool read_digits(const char *at, const char *end, struct digits *number)
{
    size_t zeros = 0; /* since the last other digit */
    bool is_behind = false;
    bool any = false;

    number->negative = at < end && *at == '-';
    at += number->negative;
    for (; at < end && (isdigit((unsigned char)*at) || (*at == '.' && !is_behind)); at++) {
        if (*at == '.') {
            is_behind = true;
            continue;
        }
        any = true;
        number->power -= is_behind;
        add_digit(number, *at, &zeros);
    }
    number->power += (int64_t)zeros;
    return any && (at == end ||
                   ((*at == 'e' || *at == 'E') && read_exponent(at + 1, end, &number->power)));
}

/* The amount of `number` with so many zeros behind it; returns how many parts it has. */
static size_t make_parts(const struct digits *number, size_t zeros, uint32_t parts[PARTS + 1])
{
    size_t count = 0;

    for (size_t i = 0; i < number->size + zeros; i++) {
        uint64_t carry = i < number->size ? (uint64_t)(number->text[i] - '0') : 0;

        for (size_t part = 0; part < count; part++) {
            carry += (uint64_t)parts[part] * 10;
            parts[part] = (uint32_t)carry;
            carry >>= 32;
        }
        if (carry > 0) {
            parts[count++] = (uint32_t)carry;
        }
    }
    return count;
}

enum avro_decimal_fault avro_read_decimal(const char *text, size_t size, uint32_t precision,
                                          uint32_t digits, uint8_t bytes[AVRO_DECIMAL_BYTES],
                                          size_t *size_out)
{
    struct digits number;
    uint32_t parts[PARTS + 1] = {0};
    uint32_t carry;
    size_t count;
    size_t used = 0;
    int64_t zeros;

    assert(precision <= AVRO_DECIMAL_DIGITS);
    number.size = 0; /* not all of it: that would take longer than the rest */
    number.power = 0;
    number.too_many = false;
    if (!read_digits(text, text + size, &number)) {
        return AVRO_DECIMAL_NONE;
    }
    zeros = number.size == 0 ? 0 : number.power + digits;
    if (number.too_many || zeros + (int64_t)number.size > precision) {
        return AVRO_DECIMAL_LONG;
    }
    if (zeros < 0) {
        return AVRO_DECIMAL_FINE;
    }
    count = make_parts(&number, (size_t)zeros, parts) * 4 + 1;
    carry = number.negative;
    for (size_t i = 0; i < count && i < AVRO_DECIMAL_BYTES; i++) {
        uint32_t byte = (parts[i / 4] >> i % 4 * 8) & 0xFF;
        uint8_t sign = number.negative && number.size > 0 ? 0xFF : 0;

        byte = (number.negative ? byte ^ 0xFF : byte) + carry;
        carry = byte >> 8;
        bytes[AVRO_DECIMAL_BYTES - 1 - i] = (uint8_t)byte;
        /* The highest bit is the sign, so a byte more is needed where it would be wrong. */
        if ((uint8_t)byte != sign) {
            used = i + 1 + (((uint8_t)byte ^ sign) >= 0x80);
        }
    }
    *size_out = used == 0 ? 1 : used;
    return AVRO_DECIMAL_OK;
}
