/* Reads one JSON text after the other, and keeps the tree of the last. One thread at a time. */
#ifndef JSON_READER_H
#define JSON_READER_H

#include <stddef.h>

/* Zero at first. */
struct json_reader {
    /* The caller's choice: strings and names keep their escapes. Such a reader takes exactly what
     * SQLite 3.40 takes: also lone surrogates, bytes that aren't UTF-8, and 2000 levels. The text
     * ends at a zero byte. */
    bool is_verbatim;

    /* Of the text that was read last. */
    char *text;
    size_t size;
    struct yyjson_val *root;

    /* The reader's own. */
    size_t room;            /* of `text` */
    struct yyjson_doc *doc; /* holds `root` */
    char *pool;             /* `doc` lies here if it surely fits, which saves allocations */
};

/* The tree holds until the next call; its numbers are YYJSON_TYPE_RAW. The same text again costs
 * only a comparison. NULL: it isn't JSON, or too deep. */
struct yyjson_val *json_reader_read(struct json_reader *reader, const char *text, size_t size);

/* Frees all that it holds. It can go on reading. */
void json_reader_reset(struct json_reader *reader);

/* For the encoders, which read numbers as YYJSON_TYPE_RAW: a number as it stands in the JSON, or a
 * text, which may have one. NULL: the value is neither. */
const char *json_number_text(struct yyjson_val *value);

/* False: that text isn't one number from its first byte to its last. */
bool json_read_number(struct yyjson_val *value, struct yyjson_val *number_out);

/* The same, but it also takes the texts "NaN", "Infinity" and "-Infinity". */
bool json_read_real(struct yyjson_val *value, double *real_out);

/* A newer SQLite calls a text with more levels malformed. The words say what is wrong with it. */
enum { JSON_READER_DEPTH_MAX = 1000 };
#define JSON_READER_TOO_DEEP "is too deep: more than 1000 lists and objects are inside each other"

bool json_reader_is_deep(const char *text, size_t size);

#endif
