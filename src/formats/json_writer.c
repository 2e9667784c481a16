/* Most bytes of a text need no escape, so it is copied in runs between those that do. */
#include "formats/json_writer.h"

#include "base/text.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <yyjson.h>

/* ---- texts ---- */

static bool is_plain(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x80 && byte != '"' && byte != '\\';
}

/* Copies eight bytes; false: they aren't all plain. */
static bool copy_eight(char *to, const uint8_t *bytes)
{
    const uint64_t ones = 0x0101010101010101;
    const uint64_t tops = ones << 7;
    uint64_t eight;
    uint64_t quote;
    uint64_t slash;

    memcpy(&eight, bytes, sizeof(eight));
    memcpy(to, &eight, sizeof(eight));
    quote = eight ^ ones * '"';
    slash = eight ^ ones * '\\';
    /* x - ones sets the top bit of a byte that is zero; a false alarm costs little. */
    return ((eight | (eight - ones * 0x20) | (quote - ones) | (slash - ones)) & tops) == 0;
}

/* Copies the plain bytes at the beginning, and returns how many they are. Writes up to `size`. */
static size_t copy_plain(char *to, const uint8_t *bytes, size_t size)
{
    enum { STEP = 8 };
    size_t at = 0;

    while (size - at >= STEP && copy_eight(to + at, bytes + at)) {
        at += STEP;
    }
    /* The last eight again, with those that are left. */
    if (size >= STEP && size - at < STEP && copy_eight(to + size - STEP, bytes + size - STEP)) {
        return size;
    }
    while (at < size && is_plain(bytes[at])) {
        to[at] = (char)bytes[at];
        at++;
    }
    return at;
}

/* Puts what isn't plain at the beginning, and returns its size: a byte with an escape, or a run of
 * letters that aren't ASCII. With `is_valid`, a byte that isn't UTF-8 stays, and clears that. */
static size_t put_special(struct buffer *writer, const uint8_t *bytes, size_t size, bool *is_valid)
{
    static const char SHORT[] = {['\b'] = 'b', ['\t'] = 't',  ['\n'] = 'n', ['\f'] = 'f',
                                 ['\r'] = 'r', ['\"'] = '\"', ['\\'] = '\\'};
    size_t run = 0;

    if (bytes[0] < sizeof(SHORT) && SHORT[bytes[0]] != '\0') {
        buffer_put(writer, (char[]){'\\', SHORT[bytes[0]]}, 2);
        return 1;
    }
    if (bytes[0] < 0x20) {
        writer->size += (size_t)snprintf(buffer_room(writer, 7), 7, "\\u%04x", bytes[0]);
        return 1;
    }
    while (run < size && bytes[run] >= 0x80) {
        run++;
    }
    for (size_t at = 0; at < run; at++) {
        const size_t valid = text_valid((const char *)bytes + at, run - at);

        buffer_put(writer, bytes + at, valid);
        at += valid;
        if (at < run && is_valid == NULL) {
            buffer_put(writer, "\xEF\xBF\xBD", 3);
        } else if (at < run) {
            buffer_put(writer, bytes + at, 1);
            *is_valid = false;
        }
    }
    return run;
}

static inline void put_string(struct buffer *writer, const void *bytes, size_t size, bool *is_valid)
{
    const uint8_t *at = bytes;

    *buffer_room(writer, size + 2) = '"';
    writer->size++;
    while (size > 0) {
        size_t done = copy_plain(buffer_room(writer, size + 1), at, size);

        writer->size += done;
        if (done < size) {
            done += put_special(writer, at + done, size - done, is_valid);
        }
        at += done;
        size -= done;
    }
    buffer_put(writer, "\"", 1);
}

void json_put_string(struct buffer *writer, const void *bytes, size_t size)
{
    put_string(writer, bytes, size, NULL);
}

bool json_put_exact_string(struct buffer *writer, const void *bytes, size_t size)
{
    bool is_valid = true;

    put_string(writer, bytes, size, &is_valid);
    return is_valid;
}

void json_put_base64(struct buffer *writer, const void *bytes, size_t size)
{
    static const char LETTERS[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
    enum { PAD = 64 };
    const uint8_t *from = bytes;
    char *to = buffer_room(writer, (size + 2) / 3 * 4 + 2);
    char *start = to;

    *to++ = '"';
    for (; size > 0; from += 3) {
        size_t taken = size < 3 ? size : 3;
        uint32_t bits = (uint32_t)from[0] << 16 | (taken > 1 ? (uint32_t)from[1] << 8 : 0) |
                        (taken > 2 ? from[2] : 0);

        *to++ = LETTERS[bits >> 18];
        *to++ = LETTERS[bits >> 12 & 63];
        *to++ = LETTERS[taken > 1 ? bits >> 6 & 63 : PAD];
        *to++ = LETTERS[taken > 2 ? bits & 63 : PAD];
        size -= taken;
    }
    *to++ = '"';
    writer->size += (size_t)(to - start);
}

static int base64_value(char letter)
{
    if (letter >= 'A' && letter <= 'Z') {
        return letter - 'A';
    }
    if (letter >= 'a' && letter <= 'z') {
        return letter - 'a' + 26;
    }
    if (letter >= '0' && letter <= '9') {
        return letter - '0' + 52;
    }
    if (letter == '+' || letter == '-') {
        return 62;
    }
    return letter == '/' || letter == '_' ? 63 : -1;
}

bool json_read_base64(struct buffer *writer, const char *text, size_t size, bool is_strict)
{
    size_t letters = size;
    uint32_t bits = 0;
    char *to;

    while (letters > 0 && text[letters - 1] == '=') {
        letters--;
    }
    if (letters % 4 == 1 ||
        (is_strict && letters < size && (size % 4 != 0 || size - letters > 2))) {
        return false;
    }
    to = buffer_room(writer, letters);
    for (size_t i = 0; i < letters; i++) {
        int value = base64_value(text[i]);

        if (value < 0 || (is_strict && (text[i] == '-' || text[i] == '_'))) {
            return false;
        }
        bits = bits << 6 | (uint32_t)value;
        if (i % 4 != 0) {
            *to++ = (char)(bits >> (6 - i % 4 * 2));
        }
    }
    writer->size = (size_t)(to - writer->at);
    return true;
}

/* ---- numbers ---- */

char *json_digits(uint64_t number, char *end)
{
    static const char PAIRS[] = "00010203040506070809101112131415161718192021222324"
                                "25262728293031323334353637383940414243444546474849"
                                "50515253545556575859606162636465666768697071727374"
                                "75767778798081828384858687888990919293949596979899";

    for (; number >= 100; number /= 100) {
        end -= 2;
        memcpy(end, PAIRS + number % 100 * 2, 2);
    }
    if (number >= 10) {
        end -= 2;
        memcpy(end, PAIRS + number * 2, 2);
        return end;
    }
    *--end = (char)('0' + number);
    return end;
}

void json_put_uint(struct buffer *writer, uint64_t number)
{
    char text[20];
    char *end = text + sizeof(text);
    char *at = json_digits(number, end);

    if (number < 10) { /* a size that the compiler knows needs no call */
        buffer_put(writer, at, 1);
    } else {
        buffer_put(writer, at, (size_t)(end - at));
    }
}

void json_put_int(struct buffer *writer, int64_t number)
{
    if (number < 0) {
        buffer_put(writer, "-", 1);
    }
    json_put_uint(writer, number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
}

/* Most numbers are short decimals, and these are millionths. With 15 digits no two of them are the
 * same double, so it is the shortest, too. false: it isn't one. */
static bool put_millionths(struct buffer *writer, double number)
{
    const double most = 1e15;
    const double unit = 1e6;
    double millionths = rint(fabs(number) * unit);
    uint64_t whole;
    char text[32];
    char *end = text + sizeof(text);
    char *at;

    if (!(millionths < most) || millionths / unit != fabs(number)) {
        return false;
    }
    whole = (uint64_t)millionths / (uint64_t)unit;
    /* The 1 keeps the zeros behind the point. */
    at = json_digits((uint64_t)millionths % (uint64_t)unit + (uint64_t)unit, end);
    while (end > at + 2 && end[-1] == '0') {
        end--;
    }
    *at = '.';
    at = json_digits(whole, at);
    if (signbit(number)) {
        *--at = '-';
    }
    buffer_put(writer, at, (size_t)(end - at));
    return true;
}

void json_put_double(struct buffer *writer, double number)
{
    char memory[512];
    yyjson_alc pool;
    yyjson_val value = {0};
    size_t size = 0;
    const char *text;

    if (!isfinite(number)) {
        const char *infinity = number > 0 ? "\"Infinity\"" : "\"-Infinity\"";

        text = isnan(number) ? "\"NaN\"" : infinity;
        buffer_put(writer, text, strlen(text));
        return;
    }
    if (put_millionths(writer, number)) {
        return;
    }
    yyjson_alc_pool_init(&pool, memory, sizeof(memory));
    yyjson_set_real(&value, number);
    text = yyjson_val_write_opts(&value, 0, &pool, &size, NULL);
    buffer_put(writer, text, size);
}

/* 0.1f as a double is 0.10000000149011612. So the decimal with the fewest digits is looked for that
 * is the same float. */
void json_put_float(struct buffer *writer, float number)
{
    const double LEAST = 1e-13;   /* above it, 22 digits behind the point tell all floats apart; */
    const double MOST = 16777216; /* from here on a float is whole */
    double power = 1;
    double size = fabs((double)number);

    if (size >= LEAST && size < MOST) {
        double rounded = rint(size);

        while ((float)rounded != (float)size) {
            power *= 10;
            rounded = rint(size * power) / power;
        }
        json_put_double(writer, number < 0 ? -rounded : rounded);
        return;
    }
    if (size > 0 && isfinite(number)) {
        char text[32];
        int digits = 0; /* behind the point */

        do {
            snprintf(text, sizeof(text), "%.*e", digits++, (double)number);
        } while (strtof(text, NULL) != number);
        json_put_double(writer, strtod(text, NULL));
        return;
    }
    json_put_double(writer, (double)number);
}
