/* Any bytes, as a JSON Schema and as a schema of Connect's JsonConverter, give a sound tree of
 * types. A first line of its own is a schema that the rest can refer to as "other". It is
 * also a value that is checked against the rest. */
#include "field_check.h"

#include "formats/json_schema.h"

#include <stdint.h>
#include <string.h>
#include <yyjson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = memchr(data, '\n', size);
    size_t first = line == NULL ? 0 : (size_t)(line - data);
    const struct schema_file files[] = {{"other", data, first}, {"", data + first, size - first}};
    yyjson_doc *doc = yyjson_read((const char *)data, size, 0);
    struct json_schema *schema = json_schema_new(files, 2);
    struct field_type type = {0};
    struct err err;

    (void)!json_schema_check(schema, (const char *)data, first, &err);
    json_schema_fields(schema, &type);
    json_schema_free(schema);
    field_check(&type);
    field_type_read_connect(&type, yyjson_doc_get_root(doc));
    (void)field_check_tree(&type, 0);
    field_type_deinit(&type);
    yyjson_doc_free(doc);
    return 0;
}
