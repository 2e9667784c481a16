/* yyjson parses the texts. This keeps the last one, since a statement mostly asks several things
 * of one record. */
#include "formats/json_reader.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum {
    DEPTH_MAX = 900, /* every SQLite since 3.40 reads so many levels; some read no 1001 */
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

static yyjson_val *text_parse(struct json_reader *reader)
{
    bool fits = yyjson_read_max_memory_usage(reader->size, 0) <= POOL_BYTES;
    yyjson_alc pool;

    if (reader->pool == NULL) {
        reader->pool = mem_grow(NULL, POOL_BYTES, 1);
    }
    yyjson_doc_free(reader->doc);
    fits = fits && yyjson_alc_pool_init(&pool, reader->pool, POOL_BYTES);
    reader->doc = yyjson_read_opts(reader->text, reader->size, YYJSON_READ_NUMBER_AS_RAW,
                                   fits ? &pool : NULL, NULL);
    /* A text with few values can't be deep, and most are spared the look. */
    if (yyjson_doc_get_val_count(reader->doc) > DEPTH_MAX &&
        is_deeper(reader->text, reader->size, DEPTH_MAX)) {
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
    reader->root = text_parse(reader);
    return reader->root;
}

void json_reader_reset(struct json_reader *reader)
{
    yyjson_doc_free(reader->doc);
    free(reader->pool);
    free(reader->text);
    *reader = (struct json_reader){0};
}
