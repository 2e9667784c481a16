/* A text of JSON that grows, piece by piece. The caller puts the punctuation, with json_put.
 *
 * Nothing here can fail. Bytes that aren't text become base64, and NaN and the infinities the texts
 * "NaN", "Infinity" and "-Infinity", since JSON has no numbers for them: so do Kafka Connect's
 * JsonConverter and Protobuf's JSON.
 *
 * The encoders write their bytes with it, too. A writer belongs to one thread at a time. */
#ifndef JSON_WRITER_H
#define JSON_WRITER_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Zero at first. Between records it is reset, and keeps its memory. */
struct json_writer {
    char *at; /* not a zero byte behind it; NULL = nothing was ever put */
    size_t size, room;
};

void json_writer_deinit(struct json_writer *writer);
void json_writer_reset(struct json_writer *writer);

/* For json_room. */
void json_writer_grow(struct json_writer *writer, size_t size);

/* Where the next `size` bytes may be written, never NULL; then add to writer->size what was. */
static inline char *json_room(struct json_writer *writer, size_t size)
{
    if (writer->room - writer->size <= size) {
        json_writer_grow(writer, size);
    }
    return writer->at + writer->size;
}

/* The bytes as they are. */
static inline void json_put(struct json_writer *writer, const void *bytes, size_t size)
{
    if (size > 0) {
        assert(bytes != NULL);
        memcpy(json_room(writer, size), bytes, size);
        writer->size += size;
    }
}

/* Ends a list or an object whose contents were put from `start` on, each with a comma before it.
 * `brackets` are "[]" or "{}". */
static inline void json_close_brackets(struct json_writer *writer, size_t start,
                                       const char *brackets)
{
    if (writer->size == start) {
        json_put(writer, brackets, 2);
        return;
    }
    writer->at[start] = brackets[0];
    json_put(writer, brackets + 1, 1);
}

/* In quotes, with escapes. What isn't UTF-8 becomes the letter U+FFFD. */
void json_put_string(struct json_writer *writer, const void *bytes, size_t size);

void json_put_int(struct json_writer *writer, int64_t number);
void json_put_uint(struct json_writer *writer, uint64_t number);

/* The shortest number that reads back the same; whole ones as 1.0, so that they stay real numbers
 * in SQL. */
void json_put_double(struct json_writer *writer, double number);
void json_put_float(struct json_writer *writer, float number);

/* In quotes, with the usual letters and `=` at the end. */
void json_put_base64(struct json_writer *writer, const void *bytes, size_t size);

/* The reverse, without quotes: appends the bytes. The `=` may be missing. `is_strict`: not in part,
 * and only with the alphabet that json_put_base64 has; else also with that of addresses. false: it
 * isn't base64, and nothing is appended. */
bool json_read_base64(struct json_writer *writer, const char *text, size_t size, bool is_strict);

#endif
