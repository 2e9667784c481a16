/* Texts are looked at 16 bytes at a time, in a copy that has 16 zero bytes behind it. Neither
 * a shape nor a scalar has a zero byte, so each loop ends there at the latest. */
#include "formats/json_shape.h"

#include "base/mem.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum { CHUNK = 16 };

/* Operators work on each byte. Bytes beyond ASCII are negative. */
typedef signed char chunk __attribute__((vector_size(CHUNK)));

/* A piece of the shape, and the scalar that follows it. */
struct shape_step {
    const char *piece; /* in the sample */
    size_t size;
    yyjson_val *scalar; /* NULL: the text ends */
};

struct json_shape {
    yyjson_doc *doc;
    size_t count;
    struct shape_step steps[JSON_SHAPE_VALUES_MAX + 1];
    char sample[JSON_SHAPE_BYTES_MAX + CHUNK];
    char text[JSON_SHAPE_BYTES_MAX + CHUNK]; /* read last; the tree's scalars point into it */
};

static chunk chunk_at(const char *at)
{
    chunk bytes;

    memcpy(&bytes, at, CHUNK);
    return bytes;
}

/* The first byte for which a comparison holds; CHUNK = none. */
static size_t chunk_first(chunk holds)
{
    uint64_t halves[2];

    memcpy(halves, &holds, CHUNK);
    return halves[0] != 0   ? (unsigned)__builtin_ctzll(le64toh(halves[0])) / 8
           : halves[1] != 0 ? (unsigned)__builtin_ctzll(le64toh(halves[1])) / 8 + 8
                            : CHUNK;
}

/* ---- scalars: each function returns where its part ends; NULL = yyjson must judge it ---- */

/* `at` is behind the first quote; the result is at the second. */
static char *string_end(char *at)
{
    for (size_t plain = CHUNK; plain == CHUNK; at += plain) {
        chunk bytes = chunk_at(at);

        plain = chunk_first((bytes == '"') | (bytes == '\\') | (bytes < ' '));
    }
    return *at == '"' ? at : NULL;
}

static char *digits_end(char *at)
{
    const char *begin = at;

    while (*at >= '0' && *at <= '9') {
        at++;
    }
    return at > begin ? at : NULL;
}

static char *number_end(char *at)
{
    at += *at == '-' ? 1 : 0;
    at = *at == '0' ? at + 1 : digits_end(at);
    if (at != NULL && *at == '.') {
        at = digits_end(at + 1);
    }
    if (at != NULL && (*at == 'e' || *at == 'E')) {
        at = digits_end(at + (at[1] == '+' || at[1] == '-' ? 2 : 1));
    }
    return at;
}

/* Puts the scalar into the tree. A string gets its zero byte; a number has no room for one yet. */
static char *scalar_read(char *at, yyjson_val *scalar)
{
    char *end;

    switch (*at) {
    case '"':
        end = string_end(++at);
        if (end != NULL) {
            unsafe_yyjson_set_strn(scalar, at, (size_t)(end - at));
            *end++ = '\0';
        }
        return end;
    case 't':
        unsafe_yyjson_set_bool(scalar, true);
        return memcmp(at, "true", 4) == 0 ? at + 4 : NULL;
    case 'f':
        unsafe_yyjson_set_bool(scalar, false);
        return memcmp(at, "false", 5) == 0 ? at + 5 : NULL;
    case 'n':
        unsafe_yyjson_set_null(scalar);
        return memcmp(at, "null", 4) == 0 ? at + 4 : NULL;
    default:
        end = number_end(at);
        if (end != NULL) {
            unsafe_yyjson_set_raw(scalar, at, (size_t)(end - at));
        }
        return end;
    }
}

/* ---- the sample ---- */

/* The tree's values lie one behind the other, in the order of the text. */
static void shape_find_steps(struct json_shape *shape)
{
    yyjson_val *values = yyjson_doc_get_root(shape->doc);
    const char *piece = shape->sample;
    const char *at = piece;

    for (size_t i = 0; i < yyjson_doc_get_val_count(shape->doc); i++) {
        const char *begin = at + strspn(at, "{}[],: \t\r\n");

        if (yyjson_is_ctn(&values[i])) {
            continue;
        }
        at = begin + (*begin == '"' ? strcspn(begin + 1, "\"") + 2 : strcspn(begin, "}], \t\r\n"));
        if (at[strspn(at, " \t\r\n")] != ':') { /* else it is a name */
            shape->steps[shape->count++] = (struct shape_step){
                .piece = piece, .size = (size_t)(begin - piece), .scalar = &values[i]};
            piece = at;
        }
    }
    shape->steps[shape->count] = (struct shape_step){.piece = piece, .size = strlen(piece)};
}

struct json_shape *json_shape_new(const char *sample, size_t size)
{
    struct json_shape *shape;
    yyjson_doc *doc;

    if (size > JSON_SHAPE_BYTES_MAX || memchr(sample, '\\', size) != NULL) {
        return NULL;
    }
    doc = yyjson_read(sample, size, YYJSON_READ_NUMBER_AS_RAW);
    if (doc == NULL || yyjson_doc_get_val_count(doc) > JSON_SHAPE_VALUES_MAX) {
        yyjson_doc_free(doc);
        return NULL;
    }
    shape = mem_grow(NULL, 1, sizeof(*shape)); /* to zero so much, jemalloc takes new pages */
    shape->doc = doc;
    shape->count = 0;
    memset(mempcpy(shape->sample, sample, size), 0, CHUNK);
    shape_find_steps(shape);
    return shape;
}

void json_shape_free(struct json_shape *shape)
{
    if (shape != NULL) {
        yyjson_doc_free(shape->doc);
        free(shape);
    }
}

/* ---- other texts ---- */

static bool piece_is_at(const struct shape_step *step, const char *at)
{
    for (size_t done = 0;; done += CHUNK) {
        size_t same = chunk_first(chunk_at(at + done) != chunk_at(step->piece + done));

        if (done + same >= step->size || same < CHUNK) {
            return done + same >= step->size;
        }
    }
}

yyjson_val *json_shape_read(struct json_shape *shape, const char *text, size_t size)
{
    char *at = shape->text;

    if (size > JSON_SHAPE_BYTES_MAX) {
        return NULL;
    }
    memset(mempcpy(at, text, size), 0, CHUNK);
    for (const struct shape_step *step = shape->steps; at != NULL && piece_is_at(step, at);
         step++) {
        if (step > shape->steps) {
            *at = '\0'; /* ends the number before */
        }
        at += step->size;
        if (step->scalar == NULL) {
            return at == shape->text + size ? yyjson_doc_get_root(shape->doc) : NULL;
        }
        at = scalar_read(at, step->scalar);
    }
    return NULL;
}
