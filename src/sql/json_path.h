/* Follows a path of SQLite's JSON functions, by the rules of SQLite 3.40. Any thread.
 *
 *     $   .name   ."name"   [N]   [#-N], from the end
 *
 * Unlike there, a name is found however the text or the path escapes it. */
#ifndef JSON_PATH_H
#define JSON_PATH_H

#include "formats/json_reader.h"

struct json_path {
    struct yyjson_val *value;        /* that it leads to; NULL = none */
    struct yyjson_val *escaped_name; /* the last name on the way that has escapes in the text */
    const char *mistake;             /* the path's rest from its mistake on; NULL = none was met */
};

/* From the reader's root. `may_be_short`: a.b stands for $.a.b, and [0] for $[0]. */
struct json_path json_path_follow(const struct json_reader *reader, const char *path,
                                  bool may_be_short);

/* The path with its names escaped as the text has them. The reader must be verbatim. The caller
 * frees the result. */
char *json_path_respell(const struct json_reader *reader, const char *path);

/* Resolves the escapes of a string without its quotes. The document's root is the result; the
 * caller frees it. NULL: JSON has no such string. */
struct yyjson_doc *json_path_unescape(const char *string, size_t size);

#endif
