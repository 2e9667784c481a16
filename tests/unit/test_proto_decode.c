/* Bytes that Google's Python library wrote become JSON, and the same bytes again. */
#include "proto_case.h"

static const char KINDS[] =
    "syntax = 'proto3'; package shop;"
    "message Kinds {"
    "  double real = 1; float small = 2; int64 big = 3; uint64 ubig = 4; int32 whole = 5;"
    "  fixed64 f64 = 6; fixed32 f32 = 7; bool paid = 8; string note = 9; bytes raw = 10;"
    "  uint32 count = 11; sfixed32 sf32 = 12; sfixed64 sf64 = 13; sint32 s32 = 14; sint64 s64 = 15;"
    "  Colour colour = 16;"
    "  enum Colour { NONE = 0; RED = 1; BLUE = -5; } }";

static void every_type_keeps_its_value(void **state)
{
    static const char WRITTEN[] =
        "\x09\x00\x00\x00\x00\x00\x00\x04\xc0\x15\xcd\xcc\xcc\x3d\x18\x80\x80\x80\x80\x80\x80"
        "\x80\x80\x80\x01\x20\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x28\xf9\xff\xff\xff\xff"
        "\xff\xff\xff\xff\x01\x31\x00\x00\x00\x00\x00\x00\x00\x80\x3d\xff\xff\xff\xff\x40\x01"
        "\x4a\x09\x4b\xc3\xb6\x6c\x6e\x20\x22\x78\x22\x52\x03\x00\xff\x10\x58\xff\xff\xff\xff"
        "\x0f\x65\x00\x00\x00\x80\x69\xff\xff\xff\xff\xff\xff\xff\xff\x70\xff\xff\xff\xff\x0f"
        "\x78\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x80\x01\xfb\xff\xff\xff\xff\xff\xff\xff"
        "\xff\x01";
    static const char JSON[] =
        "{\"real\":-2.5,\"small\":0.1,\"big\":-9223372036854775808,\"ubig\":18446744073709551615,"
        "\"whole\":-7,\"f64\":9223372036854775808,\"f32\":4294967295,\"paid\":true,"
        "\"note\":\"Köln \\\"x\\\"\",\"raw\":\"AP8Q\",\"count\":4294967295,\"sf32\":-2147483648,"
        "\"sf64\":-1,\"s32\":-2147483648,\"s64\":-9223372036854775808,\"colour\":\"BLUE\"}";
    struct proto *proto = schema(KINDS);

    (void)state;
    assert_decoded(named(proto, NULL), BYTES(WRITTEN), JSON);
    assert_encoded(named(proto, NULL), JSON, BYTES(WRITTEN));
    proto_free(proto);
}

static void what_is_not_in_the_bytes_has_its_default(void **state)
{
    struct proto *proto = schema(KINDS);

    (void)state;
    assert_decoded(
        named(proto, NULL), "", 0,
        "{\"real\":0.0,\"small\":0.0,\"big\":0,\"ubig\":0,\"whole\":0,\"f64\":0,\"f32\":0,"
        "\"paid\":false,\"note\":\"\",\"raw\":\"\",\"count\":0,\"sf32\":0,\"sf64\":0,"
        "\"s32\":0,\"s64\":0,\"colour\":\"NONE\"}");
    proto_free(proto);
}

static const char ORDER[] =
    "syntax = 'proto3'; package shop;"
    "message Order {"
    "  int64 order_id = 1; optional int32 cents = 2; Line first = 3;"
    "  oneof way { string post = 4; Line van = 5; }"
    "  repeated Line lines = 6; repeated int32 codes = 7; repeated string tags = 8;"
    "  map<string, int32> stock = 9; map<int32, Line> by_day = 10;"
    "  message Line { string name = 1; repeated Line parts = 2; } }";

static void messages_lists_and_maps_are_nested(void **state)
{
    static const char WRITTEN[] =
        "\x08\x05\x10\x00\x1a\x0a\x0a\x01\x61\x12\x03\x0a\x01\x62\x12\x00\x2a\x00\x32\x03\x0a"
        "\x01\x63\x32\x03\x0a\x01\x64\x3a\x0d\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\xac"
        "\x02\x42\x01\x78\x42\x00\x4a\x08\x0a\x04\x70\x65\x61\x72\x10\x03\x52\x10\x08\xfe\xff"
        "\xff\xff\xff\xff\xff\xff\xff\x01\x12\x03\x0a\x01\x65";
    static const char JSON[] =
        "{\"order_id\":5,\"cents\":0,\"first\":{\"name\":\"a\",\"parts\":["
        "{\"name\":\"b\",\"parts\":[]},{\"name\":\"\",\"parts\":[]}]},"
        "\"van\":{\"name\":\"\",\"parts\":[]},"
        "\"lines\":[{\"name\":\"c\",\"parts\":[]},{\"name\":\"d\",\"parts\":[]}],"
        "\"codes\":[1,-1,300],\"tags\":[\"x\",\"\"],\"stock\":{\"pear\":3},"
        "\"by_day\":{\"-2\":{\"name\":\"e\",\"parts\":[]}}}";
    struct proto *proto = schema(ORDER);

    (void)state;
    assert_decoded(named(proto, "shop.Order"), BYTES(WRITTEN), JSON);
    assert_encoded(named(proto, "shop.Order"), JSON, BYTES(WRITTEN));
    /* What can be absent isn't there. */
    assert_decoded(
        named(proto, "Order"), "", 0,
        "{\"order_id\":0,\"lines\":[],\"codes\":[],\"tags\":[],\"stock\":{},\"by_day\":{}}");
    proto_free(proto);
}

static void messages_of_google_have_a_json_of_their_own(void **state)
{
    static const char WRITTEN[] =
        "\x0a\x0b\x08\xa0\x9c\x90\xcd\x06\x10\x80\xe5\x9a\x77\x12\x16\x08\xff\xff\xff\xff\xff"
        "\xff\xff\xff\xff\x01\x10\x80\xb6\xca\x91\xfe\xff\xff\xff\xff\x01\x1a\x00\x22\x03\x0a"
        "\x01\x74\x2a\x35\x0a\x33\x0a\x01\x61\x12\x2e\x32\x2c\x0a\x09\x11\x00\x00\x00\x00\x00"
        "\x00\xf0\x3f\x0a\x09\x11\x00\x00\x00\x00\x00\x00\x04\x40\x0a\x02\x08\x00\x0a\x02\x20"
        "\x01\x0a\x0c\x2a\x0a\x0a\x08\x0a\x01\x62\x12\x03\x1a\x01\x63\x32\x2a\x0a\x23\x74\x79"
        "\x70\x65\x2e\x67\x6f\x6f\x67\x6c\x65\x61\x70\x69\x73\x2e\x63\x6f\x6d\x2f\x73\x68\x6f"
        "\x70\x2e\x4f\x72\x64\x65\x72\x2e\x4c\x69\x6e\x65\x12\x03\x0a\x01\x78\x3a\x0a\x0a\x03"
        "\x61\x5f\x62\x0a\x03\x63\x2e\x64";
    static const char JSON[] =
        "{\"at\":\"2026-03-01T10:00:00.250000000Z\",\"took\":-1.5,\"big\":0,\"text\":\"t\","
        "\"extra\":{\"a\":[1,2.5,null,true,{\"b\":\"c\"}]},"
        "\"any\":{\"@type\":\"type.googleapis.com/shop.Order.Line\",\"name\":\"x\"},"
        "\"mask\":\"a_b,c.d\"}";
    struct proto *proto =
        schema("syntax = 'proto3'; package shop;"
               "import 'google/protobuf/timestamp.proto'; import 'google/protobuf/duration.proto';"
               "import 'google/protobuf/wrappers.proto'; import 'google/protobuf/struct.proto';"
               "import 'google/protobuf/any.proto'; import 'google/protobuf/field_mask.proto';"
               "message Known {"
               "  google.protobuf.Timestamp at = 1; google.protobuf.Duration took = 2;"
               "  google.protobuf.Int64Value big = 3; google.protobuf.StringValue text = 4;"
               "  google.protobuf.Struct extra = 5; google.protobuf.Any any = 6;"
               "  google.protobuf.FieldMask mask = 7; }"
               "message Order { message Line { string name = 1; } }");

    (void)state;
    assert_decoded(named(proto, NULL), BYTES(WRITTEN), JSON);
    assert_encoded(named(proto, NULL), JSON, BYTES(WRITTEN));
    proto_free(proto);
}

static const char OLD[] =
    "message Old {"
    "  required int32 id = 1; optional int32 level = 2 [default = 7]; optional string name = 3;"
    "  optional string greeting = 4 [default = \"hi\\n\"]; repeated int32 codes = 5;"
    "  repeated int32 packed = 6 [packed = true]; optional group Place = 7 { optional string city "
    "= 1; }"
    "  optional Kind kind = 8; optional Kind other = 9 [default = B];"
    "  enum Kind { A = 1; B = 2; } }";

static void proto2_has_groups_and_defaults_of_its_own(void **state)
{
    static const char WRITTEN[] =
        "\x08\x01\x28\x01\x28\x02\x32\x02\x03\x04\x3b\x0a\x04\x4f\x73\x6c\x6f\x3c\x40\x02";
    struct proto *proto = schema(OLD);

    (void)state;
    assert_decoded(named(proto, NULL), BYTES(WRITTEN),
                   "{\"id\":1,\"level\":7,\"greeting\":\"hi\\n\",\"codes\":[1,2],\"packed\":[3,4],"
                   "\"place\":{\"city\":\"Oslo\"},\"kind\":\"B\",\"other\":\"B\"}");
    assert_encoded(
        named(proto, NULL),
        "{\"place\":{\"city\":\"Oslo\"},\"packed\":[3,4],\"codes\":[1,2],\"kind\":2,\"id\":1}",
        BYTES(WRITTEN));
    proto_free(proto);
}

static void the_last_value_counts_and_messages_add_up(void **state)
{
    struct proto *proto = schema(ORDER);
    const struct proto_message *order = named(proto, "Order");

    (void)state;
    /* Fields 99 and 98 are of a newer schema; the second one is a group with a group in it. */
    assert_decoded(
        order,
        BYTES("\x08\x01\x9a\x06\x02xy\x93\x06\x0b\x08\x01\x0c\x94\x06"
              "\x1a\x03\x0a\x01"
              "a\x22\x01p\x08\x02\x1a\x02\x12\x00\x2a\x00"),
        "{\"order_id\":2,\"first\":{\"name\":\"a\",\"parts\":[{\"name\":\"\",\"parts\":[]}]},"
        "\"van\":{\"name\":\"\",\"parts\":[]},\"lines\":[],\"codes\":[],\"tags\":[],"
        "\"stock\":{},\"by_day\":{}}");
    /* A list of numbers may be in pieces, packed or not. */
    assert_decoded(order, BYTES("\x38\x01\x3a\x02\x02\x03\x08\x04\x38\x05"),
                   "{\"order_id\":4,\"lines\":[],\"codes\":[1,2,3,5],\"tags\":[],\"stock\":{},"
                   "\"by_day\":{}}");
    proto_free(proto);
}

static void assert_refused(const struct proto_message *message, const char *bytes, size_t size,
                           const char *reason)
{
    struct buffer json = {0};
    struct err err = {0};
    char *copy = malloc(size > 0 ? size : 1);

    memcpy(copy, bytes, size);
    buffer_put(&json, "[", 1);
    assert_false(proto_decode(message, copy, size, 0, &json, &err));
    assert_int_equal(err.kind, ERR_CONTENT);
    assert_string_equal(err.text, reason);
    assert_written(&json, "[", 1);
    free(copy);
    buffer_deinit(&json);
}

static void damaged_bytes_are_refused(void **state)
{
    static const char CUT[] =
        "the bytes are not a valid shop.Order: they are truncated, damaged, or another message";
    char deep[3000];
    size_t size = sizeof(deep);
    struct proto *proto = schema(ORDER);
    const struct proto_message *order = named(proto, "Order");

    (void)state;
    assert_refused(order, BYTES("\x08"), CUT);
    assert_refused(order, BYTES("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"), CUT);
    assert_refused(order, BYTES("\x1a\x05\x0a"), CUT);
    assert_refused(order, BYTES("\x00\x01"), CUT);         /* field 0 */
    assert_refused(order, BYTES("\x93\x06\x08\x01"), CUT); /* a group without an end */
    assert_refused(order, BYTES("\x93\x06\x94\x07"), CUT); /* the end of another one */
    assert_refused(order, BYTES("{\"order_id\":5}"), CUT); /* JSON */
    assert_refused(
        order, BYTES("\x0a\x01x"),
        "the field 'order_id' of shop.Order was written with another type than the schema "
        "has");
    assert_refused(order, BYTES("\x3a\x01\xff"), "the numbers of the field 'codes' are damaged");

    /* Parts in parts: each level has a tag, and its size in two bytes. */
    while (size >= 3) {
        size_t inner = sizeof(deep) - size;

        size -= 3;
        deep[size] = 0x12;
        deep[size + 1] = (char)(inner | 0x80);
        deep[size + 2] = (char)(inner >> 7);
    }
    assert_refused(named(proto, "Order.Line"), deep + size, sizeof(deep) - size,
                   "Protobuf messages are nested deeper than the limit of 100 levels; the message "
                   "that is too deep has the type shop.Order.Line");
    /* Groups that only open. */
    memset(deep, 0x4b, sizeof(deep));
    assert_refused(named(proto, "Order.Line"), deep, sizeof(deep),
                   "more than 100 groups are nested, in a shop.Order.Line");
    proto_free(proto);
}

static void the_last_entry_with_a_key_counts(void **state)
{
    struct proto *proto = schema("message A { map<string, int32> m = 1; map<int32, A> n = 2; }");

    (void)state;
    assert_decoded(named(proto, NULL),
                   BYTES("\x0a\x05\x0a\x01k\x10\x01\x0a\x05\x0a\x01l\x10\x02"
                         "\x0a\x05\x0a\x01k\x10\x03"),
                   "{\"m\":{\"l\":2,\"k\":3},\"n\":{}}");
    /* The key 0, left out and written. The map inside has keys of its own. */
    assert_decoded(named(proto, NULL), BYTES("\x12\x00\x12\x08\x08\x00\x12\x04\x12\x00\x12\x00"),
                   "{\"m\":{},\"n\":{\"0\":{\"m\":{},\"n\":{\"0\":{\"m\":{},\"n\":{}}}}}}");
    proto_free(proto);
}

static void a_member_of_a_oneof_begins_anew_after_another(void **state)
{
    struct proto *proto =
        schema("message A { oneof o { A a = 1; int32 b = 2; } optional int32 c = 3; }");

    (void)state;
    assert_decoded(named(proto, NULL), BYTES("\x0a\x02\x18\x07\x10\x01\x0a\x00"), "{\"a\":{}}");
    proto_free(proto);
}

static void a_scale_below_zero_stands_for_zeros(void **state)
{
    struct proto *proto = schema("import 'confluent/type/decimal.proto';");
    const struct proto_message *decimal = named(proto, "confluent.type.Decimal");

    (void)state;
    assert_decoded(decimal, BYTES("\x0a\x01\x01\x18\xfd\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
                   "1000");
    assert_decoded(decimal, BYTES("\x0a\x01\xf4\x18\xff\xff\xff\xff\x0f"), "-120");
    assert_decoded(decimal, BYTES("\x18\xfd\xff\xff\xff\x0f"), "0");
    assert_refused(decimal, BYTES("\x18\xe9\x07"),
                   "a value of the type confluent.type.Decimal is out of range: a decimal may have "
                   "at most 1000 digits, and its scale must be between -1000 and 1000");
    proto_free(proto);
}

static void a_duration_with_two_signs_is_refused(void **state)
{
    struct proto *proto = schema("import 'google/protobuf/duration.proto';");

    (void)state;
    assert_refused(
        named(proto, "google.protobuf.Duration"), BYTES("\x08\x01\x10\xff\xff\xff\xff\x0f"),
        "the bytes are not a valid google.protobuf.Duration: they are truncated, damaged, or "
        "another message");
    proto_free(proto);
}

static void a_value_keeps_its_kind_on_the_way_through_json(void **state)
{
    static const char NUMBER[] = "\x11\x00\x00\x00\x00\x00\x00\xf0\x7f";
    static const char TEXT[] = "\x1a\x08Infinity";
    struct proto *proto = schema("import 'google/protobuf/struct.proto';");
    const struct proto_message *value = named(proto, "google.protobuf.Value");

    (void)state;
    assert_decoded(value, BYTES(NUMBER), "{\"@number\":\"Infinity\"}");
    assert_encoded(value, "{\"@number\":\"Infinity\"}", BYTES(NUMBER));
    assert_decoded(value, BYTES(TEXT), "\"Infinity\"");
    assert_encoded(value, "\"Infinity\"", BYTES(TEXT));
    proto_free(proto);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_type_keeps_its_value),
        cmocka_unit_test(what_is_not_in_the_bytes_has_its_default),
        cmocka_unit_test(messages_lists_and_maps_are_nested),
        cmocka_unit_test(messages_of_google_have_a_json_of_their_own),
        cmocka_unit_test(proto2_has_groups_and_defaults_of_its_own),
        cmocka_unit_test(the_last_value_counts_and_messages_add_up),
        cmocka_unit_test(damaged_bytes_are_refused),
        cmocka_unit_test(the_last_entry_with_a_key_counts),
        cmocka_unit_test(a_member_of_a_oneof_begins_anew_after_another),
        cmocka_unit_test(a_scale_below_zero_stands_for_zeros),
        cmocka_unit_test(a_duration_with_two_signs_is_refused),
        cmocka_unit_test(a_value_keeps_its_kind_on_the_way_through_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
