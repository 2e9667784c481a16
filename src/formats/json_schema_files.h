/* A JSON Schema as it is kept: the parsed files. Only json_schema*.c include this. */
#ifndef JSON_SCHEMA_FILES_H
#define JSON_SCHEMA_FILES_H

#include "formats/json_schema.h"

#include <regex.h>
#include <yyjson.h>

struct json_file {
    char *name;
    yyjson_doc *doc; /* NULL = it isn't JSON */
    const struct json_file *all;
    size_t count;
};

/* A keyword `pattern`. It is compiled when the first value needs it. */
struct json_pattern {
    yyjson_val *text;
    bool is_compiled; /* false: POSIX can't express it */
    regex_t regex;
    struct json_pattern *next;
};

struct json_schema {
    struct json_pattern *patterns;
    struct json_file *files; /* the last one is the schema itself */
    size_t count;
};

/* A reference is FILE, FILE#FRAGMENT or #FRAGMENT. Moves *file along. NULL: it leads nowhere. */
yyjson_val *json_follow(const char *reference, const struct json_file **file);

/* The only item that isn't null, of a list of types or of schemas. NULL = several, or none. */
yyjson_val *json_only_choice(yyjson_val *choices, bool *has_null);

#endif
