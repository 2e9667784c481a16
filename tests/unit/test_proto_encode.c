/* JSON becomes Protobuf, or the message names the field that doesn't fit. */
#include "formats/proto_types.h"
#include "proto_case.h"
#include "formats/json_writer.h"

#include <inttypes.h>

static const char ORDER[] =
    "syntax = 'proto3'; package shop; import 'google/protobuf/timestamp.proto';"
    "import 'google/protobuf/duration.proto'; import 'google/protobuf/wrappers.proto';"
    "message Order {"
    "  int32 unit_price = 1; bool paid = 2; double weight = 3; string note = 4; bytes raw = 5;"
    "  uint64 big = 6; optional int32 left = 7; oneof way { string post = 8; string van = 9; }"
    "  Status status = 10; repeated int32 codes = 11; map<string, int32> stock = 12; Order part = "
    "13;"
    "  google.protobuf.Timestamp at = 14; google.protobuf.Duration took = 15;"
    "  google.protobuf.Int32Value boxed = 16; map<bool, int32> yes = 17; float small = 18;"
    "  enum Status { NEW = 0; SENT = 2; } }";

static void what_people_write_in_sql_is_taken(void **state)
{
    static const struct {
        const char *json, *bytes;
        size_t size;
    } CASES[] = {
        {"{}", BYTES("")},
        {"{\"unit_price\":5}", BYTES("\x08\x05")},
        {"{\"unitPrice\":5}", BYTES("\x08\x05")},
        {"{\"unit_price\":\"5\"}", BYTES("\x08\x05")},
        {"{\"unit_price\":5.0}", BYTES("\x08\x05")},
        {"{\"unit_price\":null,\"left\":null,\"part\":null}", BYTES("")},
        {"{\"unit_price\":0,\"left\":0}", BYTES("\x38\x00")},
        {"{\"paid\":1}", BYTES("\x10\x01")},
        {"{\"paid\":0}", BYTES("")},
        {"{\"weight\":\"NaN\"}", BYTES("\x19\x00\x00\x00\x00\x00\x00\xf8\x7f")},
        {"{\"weight\":2}", BYTES("\x19\x00\x00\x00\x00\x00\x00\x00\x40")},
        {"{\"raw\":\"_-8\"}", BYTES("\x2a\x02\xff\xef")},
        {"{\"raw\":\"/+8=\"}", BYTES("\x2a\x02\xff\xef")},
        {"{\"big\":18446744073709551615}", BYTES("\x30\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {"{\"status\":\"SENT\"}", BYTES("\x50\x02")},
        {"{\"status\":7}", BYTES("\x50\x07")},
        {"{\"at\":\"1970-01-01 00:00:05\"}", BYTES("\x72\x02\x08\x05")},
        {"{\"at\":\"1970-01-01T01:00:00+01:00\"}", BYTES("\x72\x00")},
        {"{\"took\":\"1.000000002s\"}", BYTES("\x7a\x04\x08\x01\x10\x02")},
        {"{\"took\":3}", BYTES("\x7a\x02\x08\x03")},
        {"{\"took\":-1e-9}", BYTES("\x7a\x0b\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {"{\"took\":10000000000.000000001}", BYTES("\x7a\x08\x08\x80\xc8\xaf\xa0\x25\x10\x01")},
        {"{\"boxed\":0}", BYTES("\x82\x01\x00")},
        {"{\"yes\":{\"true\":1}}", BYTES("\x8a\x01\x04\x08\x01\x10\x01")},
        {"{\"van\":\"\"}", BYTES("\x4a\x00")},
        /* by number, whatever the order was */
        {"{\"part\":{\"codes\":[1]},\"paid\":true}", BYTES("\x10\x01\x6a\x03\x5a\x01\x01")},
    };
    struct proto *proto = schema(ORDER);

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_encoded(named(proto, NULL), CASES[i].json, CASES[i].bytes, CASES[i].size);
    }
    proto_free(proto);
}

/* As Confluent's Python library writes them. */
static void a_decimal_keeps_its_digits(void **state)
{
    struct proto *proto = schema("syntax = 'proto3'; import 'confluent/type/decimal.proto';"
                                 "message A { confluent.type.Decimal a = 1; }");

    (void)state;
    assert_encoded(named(proto, "A"), "{\"a\":12.50}",
                   BYTES("\x0a\x08\x0a\x02\x04\xe2\x10\x04\x18\x02"));
    assert_decoded(named(proto, "A"), BYTES("\x0a\x08\x0a\x02\x04\xe2\x10\x04\x18\x02"),
                   "{\"a\":12.50}");
    assert_decoded(named(proto, "A"), BYTES("\x0a\x07\x0a\x01\xff\x10\x01\x18\x02"),
                   "{\"a\":-0.01}");
    assert_decoded(named(proto, "A"), BYTES("\x0a\x00"), "{\"a\":0}");
    proto_free(proto);
}

static void what_does_not_fit_is_named(void **state)
{
    static const char WHOLE[] = " wants a whole number from -2147483648 to 2147483647, not ";
    static const struct {
        const char *json, *field, *reason;
    } CASES[] = {
        {"{\"unit_price\":\"x\"}", "unit_price", "\"x\""},
        {"{\"unit_price\":2147483648}", "unit_price", "2147483648"},
        {"{\"unit_price\":1.5}", "unit_price", "1.5"},
        {"{\"unit_price\":\"12\\u00003\"}", "unit_price", "\"12\\u00003\""},
        {"{\"unit_price\":1e300}", "unit_price", "1e300"},
        {"{\"unit_price\":[1]}", "unit_price", "[1]"},
        {"{\"codes\":[1,null]}", "codes", "null"},
        {"{\"boxed\":true}", "boxed", "true"},
        {"{\"part\":{\"part\":{\"left\":-2147483649}}}", "left", "-2147483649"},
        {"{\"paid\":2}", NULL, "the field 'paid' of shop.Order wants true or false, not 2"},
        {"{\"small\":1e39}", NULL, "the field 'small' of shop.Order wants a number, not 1e39"},
        {"{\"note\":5}", NULL, "the field 'note' of shop.Order wants a string, not 5"},
        {"{\"raw\":\"a\"}", NULL,
         "the field 'raw' of shop.Order wants a string with base64, not \"a\""},
        {"{\"big\":-1}", NULL,
         "the field 'big' of shop.Order wants a whole number from 0 to 18446744073709551615, not "
         "-1"},
        {"{\"status\":\"LOST\"}", NULL,
         "the field 'status' of shop.Order wants a name of its enum, not \"LOST\""},
        {"{\"codes\":1}", NULL, "the field 'codes' of shop.Order wants a list, not 1"},
        {"{\"stock\":[]}", NULL, "the field 'stock' of shop.Order wants an object, not []"},
        {"{\"part\":\"{}\"}", NULL,
         "the field 'part' of shop.Order wants an object (in SQL, json() makes one of a string), "
         "not "
         "\"{}\""},
        {"{\"at\":5}", NULL,
         "the field 'at' of shop.Order wants a time as \"2026-03-01T10:00:00Z\", not 5"},
        {"{\"took\":\"long\"}", NULL,
         "the field 'took' of shop.Order wants a number of seconds, or a string as \"1.5s\", not "
         "\"long\""},
        {"{\"post\":\"a\",\"van\":\"b\"}", NULL,
         "only one of the fields 'post' and 'van' of shop.Order can be set"},
        {"{\"unit_prise\":5}", NULL, "shop.Order has no field 'unit_prise', but 'unit_price'"},
        {"{\"unitPrice\":5,\"unit_price\":5}", NULL,
         "the field 'unit_price' of shop.Order is there twice"},
        {"[]", NULL, "the field 'value' of shop.Order wants an object, not []"},
        {"{\"unit_price\":", NULL,
         "a shop.Order must be given as JSON, and this isn't JSON: unexpected end of data at byte "
         "14"},
    };
    struct proto *proto = schema(ORDER);
    struct buffer datum = {0};

    (void)state;
    buffer_put(&datum, "before", 6);
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char reason[ERR_TEXT_MAX];
        struct err err = {0};

        snprintf(reason, sizeof(reason), "the field '%s' of shop.Order%s%s", CASES[i].field, WHOLE,
                 CASES[i].reason);
        assert_false(
            proto_encode(named(proto, NULL), CASES[i].json, strlen(CASES[i].json), &datum, &err));
        assert_int_equal(err.kind, ERR_CONTENT);
        assert_string_equal(err.text, CASES[i].field == NULL ? CASES[i].reason : reason);
        assert_written(&datum, BYTES("before"));
    }
    buffer_deinit(&datum);
    proto_free(proto);
}

static void a_required_field_must_be_there(void **state)
{
    struct proto *proto = schema("message Old { required int32 id = 1; }");
    struct buffer datum = {0};
    struct err err = {0};

    (void)state;
    assert_false(proto_encode(named(proto, "Old"), "{}", 2, &datum, &err));
    assert_string_equal(err.text, "the field 'id' of Old is required");
    assert_encoded(named(proto, "Old"), "{\"id\":0}", BYTES("\x08\x00"));
    buffer_deinit(&datum);
    proto_free(proto);
}

/* ---- any message comes back ---- */

static uint32_t seed;

static uint32_t any_number(uint32_t below)
{
    seed = seed * 1664525 + 1013904223;
    return (seed >> 8) % below;
}

static uint64_t any_bits(void)
{
    uint64_t bits = 0;

    for (int i = 0; i < 4; i++) {
        bits = bits << 16 | any_number(65536);
    }
    return bits >> any_number(64);
}

static void put_any_message(struct buffer *json, const struct proto_message *message,
                            unsigned depth);

static void put_any_value(struct buffer *json, const struct proto_field *field, unsigned depth)
{
    static const char *const TEXTS[] = {"", "a", "Köln", "\"\\\n\t",
                                        "a text that is somewhat longer"};
    const char *text = TEXTS[any_number(5)];
    uint64_t bits = any_bits();

    switch (field->type) {
    case PROTO_DOUBLE:
        json_put_double(json, (double)(int64_t)bits / 64);
        break;
    case PROTO_FLOAT:
        json_put_float(json, (float)(int32_t)bits / 64);
        break;
    case PROTO_INT64:
    case PROTO_SFIXED64:
    case PROTO_SINT64:
        json_put_int(json, (int64_t)bits);
        break;
    case PROTO_UINT64:
    case PROTO_FIXED64:
        json_put_uint(json, bits);
        break;
    case PROTO_UINT32:
    case PROTO_FIXED32:
        json_put_uint(json, (uint32_t)bits);
        break;
    case PROTO_BOOL:
        buffer_put(json, bits % 2 == 0 ? "true" : "false", bits % 2 == 0 ? 4 : 5);
        break;
    case PROTO_STRING:
        json_put_string(json, text, strlen(text));
        break;
    case PROTO_BYTES:
        json_put_base64(json, &bits, bits % 8);
        break;
    case PROTO_ENUM:
        text = field->enumeration->values[bits % field->enumeration->count].name;
        json_put_string(json, text, strlen(text));
        break;
    case PROTO_MESSAGE:
    case PROTO_GROUP:
        put_any_message(json, field->message, depth + 1);
        break;
    case PROTO_INT32:
    case PROTO_SFIXED32:
    case PROTO_SINT32:
    case PROTO_NAMED:
    case PROTO_TYPES:
    default:
        json_put_int(json, (int32_t)bits);
        break;
    }
}

static void put_any_list(struct buffer *json, const struct proto_field *field, unsigned depth)
{
    uint32_t count = depth > 3 ? 0 : any_number(4);

    buffer_put(json, field->map ? "{" : "[", 1);
    for (uint32_t i = 0; i < count; i++) {
        buffer_put(json, ",", i > 0);
        if (field->map) {
            buffer_put(json, "\"", 1);
            json_put_uint(json, i); /* fits every key but bool */
            buffer_put(json, "\":", 2);
            put_any_value(json, &field->message->fields[1], depth + 1);
        } else {
            put_any_value(json, field, depth + 1);
        }
    }
    buffer_put(json, field->map ? "}" : "]", 1);
}

/* As proto_decode writes it. */
static void put_any_message(struct buffer *json, const struct proto_message *message,
                            unsigned depth)
{
    size_t start = json->size;
    uint32_t oneof = PROTO_NONE; /* whose member is there */

    for (size_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];
        bool optional = field->presence && !field->repeated;

        if (optional && ((field->oneof != PROTO_NONE && field->oneof == oneof) || depth > 3 ||
                         any_number(2) == 0)) {
            continue;
        }
        oneof = field->oneof == PROTO_NONE ? oneof : field->oneof;
        buffer_put(json, field->key.at, field->key.size);
        if (field->repeated) {
            put_any_list(json, field, depth);
        } else {
            put_any_value(json, field, depth);
        }
    }
    if (json->size == start) {
        buffer_put(json, "{", 1);
    } else {
        json->at[start] = '{';
    }
    buffer_put(json, "}", 1);
}

static void any_message_comes_back(void **state)
{
    struct proto *proto =
        schema("syntax = 'proto3'; message All {"
               "  double a = 1; float b = 2; int64 c = 3; uint64 d = 4; int32 e = 5; fixed64 f = 6;"
               "  fixed32 g = 7; bool h = 8; string i = 9; bytes j = 10; uint32 k = 11;"
               "  sfixed32 l = 12; sfixed64 m = 13; sint32 n = 14; sint64 o = 15; E p = 16;"
               "  optional double q = 17; optional sint64 r = 18; optional string s = 5000;"
               "  oneof t { int32 u = 20; All v = 21; bytes w = 22; }"
               "  repeated double aa = 31; repeated bool ab = 32; repeated sint64 ac = 33;"
               "  repeated string ad = 34; repeated All ae = 35; repeated fixed32 af = 36;"
               "  repeated E ag = 37; repeated int32 ah = 38 [packed = false];"
               "  map<string, All> ba = 41; map<sint64, string> bb = 42; map<fixed32, E> bc = 43;"
               "  enum E { ZERO = 0; ONE = 1; FAR = 100000; BELOW = -1; } }");
    const struct proto_message *message = named(proto, NULL);
    struct buffer json = {0};
    struct buffer datum = {0};
    struct buffer back = {0};

    (void)state;
    for (uint32_t i = 0; i < 500; i++) {
        struct err err = {0};

        seed = i;
        buffer_reset(&json);
        buffer_reset(&datum);
        buffer_reset(&back);
        put_any_message(&json, message, 0);
        if (!proto_encode(message, json.at, json.size, &datum, &err) ||
            !proto_decode(message, datum.at, datum.size, 0, &back, &err)) {
            fail_msg("seed %" PRIu32 ": %s", i, err.text);
        }
        buffer_put(&json, "", 1);
        buffer_put(&back, "", 1);
        assert_string_equal(back.at, json.at);
    }
    buffer_deinit(&json);
    buffer_deinit(&datum);
    buffer_deinit(&back);
    proto_free(proto);
}

static void nothing_that_was_chosen_gets_lost(void **state)
{
    static const char ONEOF[] = "{\"a\":1,\"b\":2,\"c\":3}";
    static const char ANY[] = "{\"d\":{\"@type\":\"x/Other\",\"value\":\"\",\"note\":1}}";
    struct proto *proto = schema("import 'google/protobuf/any.proto'; message A {"
                                 "  oneof x { int32 a = 1; int32 c = 3; } oneof y { int32 b = 2; }"
                                 "  optional google.protobuf.Any d = 4; }");
    struct buffer datum = {0};
    struct err err = {0};

    (void)state;
    assert_false(proto_encode(named(proto, NULL), BYTES(ONEOF), &datum, &err));
    assert_string_equal(err.text, "only one of the fields 'a' and 'c' of A can be set");
    assert_false(proto_encode(named(proto, NULL), BYTES(ANY), &datum, &err));
    assert_non_null(strstr(err.text, "wants only \"@type\" and \"value\""));
    buffer_deinit(&datum);
    proto_free(proto);
}

static bool is_that_name(const void *that, const char *name)
{
    return strcmp(that, name) == 0;
}

static void a_message_that_was_read_does_not_leave_as_another(void **state)
{
    static const struct {
        const char *read, *json, *chosen;
    } CASES[] = {
        {"Paid", "{\"id\":7}", "Paid"},
        {"Cancelled", "{\"id\":7}", NULL},
        {"Order.Line", "{\"id\":7}", NULL},
        {"Cancelled", "{\"id\":7,\"@type\":\"Cancelled\"}", "Cancelled"},
        {"Cancelled", "{\"id\":7,\"@type\":\"type.googleapis.com/Paid\"}", "Paid"},
        {"Order", "{\"id\":7}", "Paid"}, /* only a part of an Order */
    };
    struct proto *proto = schema("syntax = 'proto3'; message Paid { int64 id = 1; }"
                                 "message Cancelled { int64 id = 1; }"
                                 "message Order { int64 id = 1; string note = 2;"
                                 "  message Line { int64 id = 1; } }");

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct err err = {0};
        const struct proto_message *message = proto_choose(
            proto, CASES[i].json, strlen(CASES[i].json), is_that_name, CASES[i].read, &err);

        assert_ptr_equal(message, CASES[i].chosen == NULL ? NULL : named(proto, CASES[i].chosen));
        assert_true(message != NULL || strstr(err.text, CASES[i].read) != NULL);
    }
    proto_free(proto);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_people_write_in_sql_is_taken),
        cmocka_unit_test(a_decimal_keeps_its_digits),
        cmocka_unit_test(what_does_not_fit_is_named),
        cmocka_unit_test(a_required_field_must_be_there),
        cmocka_unit_test(any_message_comes_back),
        cmocka_unit_test(nothing_that_was_chosen_gets_lost),
        cmocka_unit_test(a_message_that_was_read_does_not_leave_as_another),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
