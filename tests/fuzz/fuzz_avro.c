/* A schema in the first line, and behind it the bytes of a datum, or JSON. Without a second line
 * all is the schema. Nothing crashes.
 * What can be read is JSON, and what we have written can be read. */
#include "field_check.h"

#include "formats/avro.h"

#include <assert.h>
#include <string.h>
#include <yyjson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CHECKED_BYTES_MAX = 1 << 20 }; /* to parse more would only test the fuzzer's own limits */

/* Defaults can make a datum that is past a limit of the decoder. */
static bool is_past_limit(const struct err *err)
{
    return strstr(err->text, "the limit is") != NULL ||
           strstr(err->text, "inside each other") != NULL;
}

static void check_json(const struct avro *avro, const char *text, size_t size,
                       const struct avro_choices *choices)
{
    struct buffer datum = {0};
    struct buffer json = {0};
    struct err err;

    if (avro_encode_bare(avro, text, size, choices, &datum, &err) &&
        datum.size <= CHECKED_BYTES_MAX) {
        /* A record without fields has no bytes, and leaves the buffer NULL. */
        bool ok =
            avro_decode(avro, datum.size > 0 ? datum.at : "", datum.size, 0, NULL, &json, &err);

        assert(ok || is_past_limit(&err));
    }
    buffer_deinit(&datum);
    buffer_deinit(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = memchr(data, '\n', size);
    size_t schema_size = line == NULL ? size : (size_t)(line - data);
    const struct schema_file file = {.name = "fuzz", .at = data, .size = schema_size};
    struct avro_choices choices = {0};
    struct buffer json = {0};
    struct err err;
    struct avro *avro = avro_new(&file, 1, &err);

    if (avro != NULL) {
        struct field_type type = {0};

        avro_fields(avro, &type);
        field_check(&type);
    }
    if (avro != NULL && line != NULL) {
        size_t rest = size - schema_size - 1;

        if (avro_decode(avro, line + 1, rest, 0, &choices, &json, &err) &&
            json.size <= CHECKED_BYTES_MAX) {
            yyjson_doc *doc = yyjson_read(json.at, json.size, 0);

            assert(doc != NULL);
            yyjson_doc_free(doc);
            check_json(avro, json.at, json.size, &choices);
        }
        check_json(avro, (const char *)line + 1, rest, &choices);
    }
    buffer_deinit(&json);
    avro_choices_deinit(&choices);
    avro_free(avro);
    return 0;
}
