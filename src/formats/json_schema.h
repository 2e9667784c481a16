/* What a JSON Schema says about the types of a record's values. Nobody checks the record against
 * the schema, so a record may have other values, and further fields. Any thread. */
#ifndef JSON_SCHEMA_H
#define JSON_SCHEMA_H

#include "formats/field_type.h"
#include "formats/schema_file.h"

/* Fills a zero type. What can't be read or found is FIELD_ANY; the records need no schema. */
void json_schema_fields(const struct schema_file *files, size_t count, struct field_type *type);

#endif
