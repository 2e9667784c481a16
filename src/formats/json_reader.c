/* yyjson parses the texts. This keeps the last one, since a statement mostly asks several things
 * of one record. */
#include "formats/json_reader.h"

#include "base/mem.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum {
    DEPTH_MAX = 900, /* every SQLite since 3.40 reads so many levels; some read no 1001 */
    VERBATIM_DEPTH_MAX = 2000,
    POOL_BYTES = 32 * 1024,
};

/* In valid JSON a backslash is in a string, and the next character belongs to it. */
static bool is_deeper(const char *text, size_t size, int64_t depth_max)
{
    int64_t depth = 0;
    bool quoted = false;

    for (size_t i = 0; i < size && depth <= depth_max; i++) {
        if (text[i] == '\\') {
            i++;
        } else if (text[i] == '"') {
            quoted = !quoted;
        } else if (!quoted) {
            depth += text[i] == '{' || text[i] == '[';
            depth -= text[i] == '}' || text[i] == ']';
        }
    }
    return depth > depth_max;
}

bool json_reader_is_deep(const char *text, size_t size)
{
    return is_deeper(text, size, JSON_READER_DEPTH_MAX);
}

/* `at` is after a backslash, and before `end`. */
static bool escape_is_valid(const char *at, const char *end)
{
    for (int i = 1; *at == 'u' && i <= 4; i++) {
        if (at + i == end || !isxdigit((unsigned char)at[i])) {
            return false;
        }
    }
    return strchr("\"\\/bfnrtu", *at) != NULL;
}

/* Escapes each escape, so that parsing brings it back. `out` has room for twice the size. Returns
 * its size, or 0 if a string has a wrong escape or a control character: yyjson lets these pass. */
static size_t text_escape(const char *at, size_t size, char *out)
{
    const char *end = at + strnlen(at, size);
    char *to = out;
    bool quoted = false;

    for (; at < end; *to++ = *at++) {
        if (*at == '\\') {
            if (++at == end || !escape_is_valid(at, end)) {
                return 0;
            }
            to = mempcpy(to, "\\\\\\", *at == '"' || *at == '\\' ? 3 : 2);
        } else if (quoted && (unsigned char)*at < ' ') {
            return 0;
        } else {
            quoted ^= *at == '"';
        }
    }
    return (size_t)(to - out);
}

static yyjson_val *text_parse(struct json_reader *reader, char *text, size_t size)
{
    const yyjson_read_flag flags = reader->is_verbatim ? YYJSON_READ_ALLOW_INVALID_UNICODE : 0;
    bool fits = yyjson_read_max_memory_usage(size, 0) <= POOL_BYTES;
    yyjson_alc pool;

    if (reader->pool == NULL) {
        reader->pool = mem_grow(NULL, POOL_BYTES, 1);
    }
    yyjson_doc_free(reader->doc);
    fits = fits && yyjson_alc_pool_init(&pool, reader->pool, POOL_BYTES);
    reader->doc =
        yyjson_read_opts(text, size, flags | YYJSON_READ_NUMBER_AS_RAW, fits ? &pool : NULL, NULL);
    /* A text with few values can't be deep, and most are spared the look. */
    if (yyjson_doc_get_val_count(reader->doc) > DEPTH_MAX &&
        is_deeper(text, size, reader->is_verbatim ? VERBATIM_DEPTH_MAX : DEPTH_MAX)) {
        return NULL;
    }
    return yyjson_doc_get_root(reader->doc);
}

yyjson_val *json_reader_read(struct json_reader *reader, const char *text, size_t size)
{
    if (reader->room > 0 && size == reader->size && memcmp(text, reader->text, size) == 0) {
        return reader->root;
    }
    if (size >= reader->room) {
        reader->room = size + 1;
        reader->text = mem_grow(reader->text, reader->room, 1);
    }
    memcpy(reader->text, text, size);
    reader->size = size;
    if (reader->is_verbatim) {
        char *escaped = mem_grow(NULL, size + 1, 2);

        reader->root = text_parse(reader, escaped, text_escape(text, size, escaped));
        free(escaped);
    } else {
        reader->root = text_parse(reader, reader->text, size);
    }
    return reader->root;
}

void json_reader_reset(struct json_reader *reader)
{
    yyjson_doc_free(reader->doc);
    free(reader->pool);
    free(reader->text);
    *reader = (struct json_reader){.is_verbatim = reader->is_verbatim};
}

/* ---- numbers ---- */

const char *json_number_text(yyjson_val *value)
{
    return yyjson_is_raw(value) ? yyjson_get_raw(value) : yyjson_get_str(value);
}

bool json_read_number(yyjson_val *value, yyjson_val *number_out)
{
    const char *text = json_number_text(value);

    return text != NULL &&
           yyjson_read_number(text, number_out, 0, NULL, NULL) == text + yyjson_get_len(value);
}

bool json_read_real(yyjson_val *value, double *real_out)
{
    yyjson_val number;

    if (json_read_number(value, &number)) {
        *real_out = yyjson_get_num(&number);
    } else if (yyjson_equals_str(value, "NaN")) {
        *real_out = NAN;
    } else if (yyjson_equals_str(value, "Infinity")) {
        *real_out = INFINITY;
    } else if (yyjson_equals_str(value, "-Infinity")) {
        *real_out = -INFINITY;
    } else {
        return false;
    }
    return true;
}
