/* Fuzzes records in Protobuf. Whatever the bytes are,
 *
 *   - they are refused with a message of one line, and nothing is written;
 *   - or they become JSON that a parser takes, within the limit, and no object has a name twice.
 *     What the encoder makes of it, if it does, is decoded to the same JSON.
 *
 * A Duration isn't among them: it is a number, whose last digits may get lost. */
#include "formats/decoded.h"
#include "formats/proto.h"

#include <assert.h>
#include <stdlib.h>
#include <yyjson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char SCHEMA[] =
    "import 'google/protobuf/timestamp.proto';"
    "import 'google/protobuf/struct.proto'; import 'google/protobuf/any.proto';"
    "import 'google/protobuf/wrappers.proto'; import 'google/protobuf/field_mask.proto';"
    "import 'confluent/type/decimal.proto';"
    "message All {"
    "  optional double a = 1; optional sint64 b = 2; repeated int32 c = 3; repeated fixed32 d = 4;"
    "  optional string e = 5 [default = 'x']; optional bytes f = 6; optional bool g = 7;"
    "  optional All h = 8; repeated All i = 9; map<string, All> j = 10; map<bool, float> k = 11;"
    "  oneof l { int32 m = 12; All n = 13; string o = 14; }"
    "  optional google.protobuf.Timestamp p = 15;"
    "  optional google.protobuf.Struct r = 17; optional google.protobuf.Any s = 18;"
    "  optional google.protobuf.Int64Value t = 19; optional google.protobuf.FieldMask u = 20;"
    "  optional confluent.type.Decimal v = 21; optional group W = 22 { optional All x = 1; }"
    "  optional google.protobuf.Value q = 16;"
    "  oneof z { bool aa = 24; google.protobuf.NullValue ab = 25; }"
    "  repeated E y = 23; enum E { ONE = 1; TWO = 2; } }";

static bool decode(const struct proto_message *message, const void *bytes, size_t size,
                   struct buffer *json)
{
    struct err err = {0};
    bool ok = proto_decode(message, bytes, size, DECODED_MERGES, json, &err);

    assert(ok || (err.kind == ERR_CONTENT && strlen(err.text) > 10 && json->size == 0));
    assert(json->size <= decoded_bytes_max(size));
    return ok;
}

static void check_names(yyjson_val *value)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(value);
    yyjson_arr_iter items = yyjson_arr_iter_with(value);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&members)) != NULL;) {
        yyjson_val *member = yyjson_obj_iter_get_val(name);

        assert(yyjson_obj_getn(value, yyjson_get_str(name), yyjson_get_len(name)) == member);
        check_names(member);
    }
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        check_names(item);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct proto *proto;
    const struct schema_file file = {"all.proto", SCHEMA, sizeof(SCHEMA) - 1};
    const struct proto_message *message;
    struct buffer json = {0};
    struct buffer datum = {0};
    struct buffer again = {0};
    struct err err = {0};

    if (proto == NULL) {
        proto = proto_new(&file, 1, &err);
        assert(proto != NULL);
    }
    message = proto_named(proto, NULL);
    if (decode(message, data, size, &json)) {
        yyjson_doc *doc = yyjson_read(json.at, json.size, YYJSON_READ_NUMBER_AS_RAW);

        assert(doc != NULL);
        check_names(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
        if (proto_encode(message, json.at, json.size, &datum, &err)) {
            assert(decode(message, datum.at, datum.size, &again));
            assert(again.size == json.size && memcmp(again.at, json.at, json.size) == 0);
        }
    }
    buffer_deinit(&json);
    buffer_deinit(&datum);
    buffer_deinit(&again);
    return 0;
}
