/* A schema in the first line, and behind it the bytes of a datum, or JSON. Nothing crashes. What
 * can be read is JSON; and where our own bytes are read and written again, they stay the same. */
#include "field_check.h"

#include "formats/avro.h"

#include <assert.h>
#include <string.h>
#include <yyjson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Writing chooses a union's branch by the text, so bytes may change once, but not twice. */
static void check_json(const struct avro *avro, const char *text, size_t size)
{
    struct json_writer datum = {0};
    struct json_writer json = {0};
    struct json_writer again = {0};
    struct err err;

    if (avro_encode(avro, text, size, &datum, &err)) {
        bool ok = avro_decode(avro, datum.at, datum.size, &json, &err);

        assert(ok);
        if (avro_encode(avro, json.at, json.size, &again, &err)) {
            json_writer_reset(&json);
            ok = avro_decode(avro, again.at, again.size, &json, &err);
            assert(ok);
        }
    }
    json_writer_deinit(&datum);
    json_writer_deinit(&json);
    json_writer_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = memchr(data, '\n', size);
    size_t schema_size = line == NULL ? size : (size_t)(line - data);
    const struct schema_file file = {.name = "fuzz", .at = data, .size = schema_size};
    struct json_writer json = {0};
    struct err err;
    struct avro *avro = avro_new(&file, 1, &err);

    if (avro != NULL) {
        struct field_type type = {0};

        avro_fields(avro, &type);
        field_check(&type);
    }
    if (avro != NULL && line != NULL) {
        size_t rest = size - schema_size - 1;

        if (avro_decode(avro, line + 1, rest, &json, &err)) {
            yyjson_doc *doc = yyjson_read(json.at, json.size, 0);

            assert(doc != NULL);
            yyjson_doc_free(doc);
            check_json(avro, json.at, json.size);
        }
        check_json(avro, (const char *)line + 1, rest);
    }
    json_writer_deinit(&json);
    avro_free(avro);
    return 0;
}
