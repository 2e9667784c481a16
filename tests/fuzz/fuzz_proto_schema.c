/* Fuzzes schemas of Protobuf, as .proto text and compiled. Whatever the bytes are, they are refused
 * with a message of one line, or they make a schema that records can be read with. */
#include "field_check.h"

#include "formats/decoded.h"
#include "formats/proto.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_import(void *size, const char *name)
{
    assert(strlen(name) < *(const size_t *)size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct schema_file file = {"f", data, size};
    struct err err = {0};
    struct proto *proto = proto_new(&file, 1, &err);
    const struct proto_message *message = proto == NULL ? NULL : proto_named(proto, NULL);
    struct buffer out = {0};

    assert(proto != NULL || (err.kind == ERR_SETTINGS && strlen(err.text) > 10));
    proto_imports(&file, check_import, &size);
    assert(proto == NULL || !proto_index_is_unsure(proto) || memmem(data, size, "map", 3) != NULL);
    if (message != NULL) {
        struct field_type type = {0};

        proto_fields(message, &type);
        field_check(&type);
        /* The schema itself is a record as good as any other. */
        if (!proto_decode(message, "", 0, 0, &out, &err) ||
            !proto_decode(message, data, size, 0, &out, &err)) {
            assert(err.kind == ERR_CONTENT);
        }
        assert(out.size <= decoded_bytes_max(0) + decoded_bytes_max(size));
        buffer_reset(&out);
        if (!proto_encode(message, "{}", 2, &out, &err)) {
            assert(err.kind == ERR_CONTENT);
        }
        proto_put_index(message, &out);
    }
    buffer_deinit(&out);
    proto_free(proto);
    return 0;
}
