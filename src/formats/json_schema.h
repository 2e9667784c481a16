/* A JSON Schema: what it says about the types of a record's values, and whether a value fits it.
 * Records that are read aren't checked, so they may have other values, and further fields. One
 * thread at a time. */
#ifndef JSON_SCHEMA_H
#define JSON_SCHEMA_H

#include "base/err.h"
#include "formats/field_type.h"
#include "formats/schema_file.h"

struct json_schema;

/* Never fails: records can be read without their schema. The texts aren't needed later. */
struct json_schema *json_schema_new(const struct schema_file *files, size_t count);
void json_schema_free(struct json_schema *schema); /* accepts NULL */

/* Its `title`. Without one: the title behind its `$ref`, that `$ref`, or its `$id`. The text lives
 * as long as the schema; NULL = there is none. */
const char *json_schema_name(const struct json_schema *schema);

/* Fills a zero type, which borrows nothing. What can't be read or found is FIELD_ANY. */
void json_schema_fields(const struct json_schema *schema, struct field_type *type);

/* ERR_CONTENT: it isn't JSON, or doesn't fit; the text names the field. A few keywords can't be
 * checked, as `contains`. A value whose fit depends on such a keyword is refused, too. */
MUST_CHECK bool json_schema_check(struct json_schema *schema, const char *json, size_t size,
                                  struct err *err);

#endif
