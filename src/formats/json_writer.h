/* Appends JSON values to a buffer. The caller puts the punctuation, with buffer_put.
 *
 * Nothing here can fail. Bytes that aren't text become base64, and NaN and the infinities the texts
 * "NaN", "Infinity" and "-Infinity", since JSON has no numbers for them: so do Kafka Connect's
 * JsonConverter and Protobuf's JSON.
 * Any thread. */
#ifndef JSON_WRITER_H
#define JSON_WRITER_H

#include "base/buffer.h"

#include <stddef.h>
#include <stdint.h>

/* Ends a list or an object whose contents were put from `start` on, each with a comma before it.
 * `brackets` are "[]" or "{}". */
static inline void json_close_brackets(struct buffer *writer, size_t start, const char *brackets)
{
    if (writer->size == start) {
        buffer_put(writer, brackets, 2);
        return;
    }
    writer->at[start] = brackets[0];
    buffer_put(writer, brackets + 1, 1);
}

/* In quotes, with escapes. What isn't UTF-8 becomes the letter U+FFFD. */
void json_put_string(struct buffer *writer, const void *bytes, size_t size);

/* The same, but all bytes stay as they are. Returns false if they aren't UTF-8. */
bool json_put_exact_string(struct buffer *writer, const void *bytes, size_t size);

/* Puts the digits before `end`, and returns where they begin. */
char *json_digits(uint64_t number, char *end);

void json_put_int(struct buffer *writer, int64_t number);
void json_put_uint(struct buffer *writer, uint64_t number);

/* The shortest number that reads back the same; whole ones as 1.0, so that they stay real numbers
 * in SQL. */
void json_put_double(struct buffer *writer, double number);
void json_put_float(struct buffer *writer, float number);

/* In quotes, with the usual letters and `=` at the end. */
void json_put_base64(struct buffer *writer, const void *bytes, size_t size);

/* The reverse, without quotes: appends the bytes. The `=` may be missing. `is_strict`: not in part,
 * and only with the alphabet that json_put_base64 has; else also with that of addresses. false: it
 * isn't base64, and nothing is appended. */
bool json_read_base64(struct buffer *writer, const char *text, size_t size, bool is_strict);

#endif
