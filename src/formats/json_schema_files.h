/* A JSON Schema as it is kept: the parsed files. Only json_schema*.c include this. */
#ifndef JSON_SCHEMA_FILES_H
#define JSON_SCHEMA_FILES_H

#include "formats/json_schema.h"

#include <yyjson.h>

struct json_file {
    char *name;
    yyjson_doc *doc; /* NULL = it isn't JSON */
    const struct json_file *all;
    size_t count;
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

/* ---- json_schema_pattern.c ---- */

/* Holds the string `value` against the keyword `pattern` of this schema. False: the pattern can't
 * be checked. */
MUST_CHECK bool json_pattern_match(struct json_schema *schema, yyjson_val *pattern,
                                   yyjson_val *value, bool *matches_out);
void json_patterns_free(struct json_pattern *first); /* accepts NULL */

#endif
