/* The types of Protobuf's messages, also as Connect's ProtobufConverter writes them. */
#include "field_case.h"
#include "proto_case.h"

#define HEAD                                                                                       \
    "syntax = 'proto3'; package shop; import 'confluent/meta.proto';"                              \
    "import 'confluent/type/decimal.proto'; import 'google/protobuf/timestamp.proto';"             \
    "import 'google/protobuf/duration.proto'; import 'google/protobuf/wrappers.proto';"            \
    "import 'google/protobuf/struct.proto'; import 'google/protobuf/any.proto';"                   \
    "import 'google/type/date.proto'; import 'google/type/timeofday.proto';"

/* Of the first message. Frees the schema. */
static struct field_type type_taken(struct proto *proto)
{
    struct field_type type = {0};

    assert_non_null(proto);
    proto_fields(named(proto, NULL), &type);
    proto_free(proto);
    return type;
}

static struct field_type type_of(const char *text)
{
    return type_taken(schema(text));
}

static void a_field_is_required_if_the_json_always_has_it(void **state)
{
    (void)state;
    assert_made(type_of(HEAD "message M { sint32 a = 1; optional string b = 2;"
                             "oneof c { bool d = 3; bytes e = 4; } repeated float f = 5;"
                             "map<int32, double> g = 6; E h = 7; enum E { A = 0; } }"),
                "{a:int32!,b:text,d:boolean,e:bytes,f:[float32!]!,g:<float64!>!,h:text!}!");
}

static void an_unsigned_number_has_a_type_that_holds_it(void **state)
{
    (void)state;
    assert_made(type_of(HEAD "message M { uint32 a = 1; fixed64 b = 2; }"),
                "{a:int64!,b:decimal(0,20)!}!");
}

static void well_known_messages_are_what_their_json_is(void **state)
{
    (void)state;
    assert_made(type_of(HEAD "message M { google.protobuf.Timestamp a = 1;"
                             "google.protobuf.Duration b = 2; google.protobuf.Int64Value c = 3;"
                             "google.protobuf.Struct d = 4; google.protobuf.Value e = 5;"
                             "google.protobuf.ListValue f = 6; google.protobuf.Any g = 7;"
                             "confluent.type.Decimal h = 8; google.protobuf.NullValue i = 9; }"),
                "{a:instant(9),b:duration,c:int64,d:<any>,e:any,f:[any],g:any,h:variable,i:any}!");
    assert_made(type_of(HEAD "message M { google.type.Date a = 1; google.type.TimeOfDay b = 2; }"),
                "{a:date{year:int32!,month:int32!,day:int32!},"
                "b:time(9){hours:int32!,minutes:int32!,seconds:int32!,nanos:int32!}}!");
}

static void options_tell_a_scale_and_a_small_integer(void **state)
{
    (void)state;
    assert_made(
        type_of(
            HEAD
            "message M {"
            "repeated confluent.type.Decimal a = 1 [(confluent.field_meta) = {"
            "  params: [{ value: '10', key: 'precision' }, { key: 'scale', value: '2' }] }];"
            "google.protobuf.Int32Value b = 2 [deprecated = true,"
            "  (confluent.field_meta).params = { key: 'connect.type' value: 'int16' }];"
            "confluent.type.Decimal c = 3 [(confluent.field_meta) = { doc: 'scale' tags: ['2'] },"
            "  (other) = { key: 'scale', value: '2' }]; }"),
        "{a:[decimal(2,10)!]!,b:int16,c:variable}!");
}

static void a_compiled_schema_has_these_options_too(void **state)
{
    /* message M { int32 a = 1 [(confluent.field_meta) = {params: {connect.type: int8}}]; } */
    const struct schema_file file = {"f", BYTES("\x22\x29\x0a\x01M\x12\x24\x0a\x01"
                                                "a\x18\x01\x28\x05"
                                                "\x42\x19\x82\x44\x16\x12\x14\x0a\x0c"
                                                "connect.type\x12\x04int8"
                                                "\x20\x01")};
    struct err err;

    (void)state;
    assert_made(type_taken(proto_new(&file, 1, &err)), "{a:int16}!");
}

static void a_struct_of_debezium_is_known_by_its_name_and_its_fields(void **state)
{
    (void)state;
    assert_made(type_of(HEAD "message M { VariableScaleDecimal a = 1; Geography b = 2;"
                             "Point c = 3; MyGeometry d = 4;"
                             "message VariableScaleDecimal { int32 scale = 1; bytes value = 2; }"
                             "message Geography { bytes wkb = 1; int32 srid = 2; }"
                             "message Point { double x = 1; double y = 2; }"
                             "message MyGeometry { bytes wkb = 1; int32 srid = 2; } }"),
                "{a:variable{scale:int32!,value:bytes!},b:geometry{wkb:bytes!,srid:int32!},"
                "c:{x:float64!,y:float64!},d:{wkb:bytes!,srid:int32!}}!");
}

static void a_change_event_of_debezium_has_lost_its_meanings(void **state)
{
    struct field_type event =
        type_of(HEAD "message Envelope { Value before = 1; Value after = 2;"
                     "Source source = 3; string op = 4; message Value { int64 at = 1; }"
                     "message Source { string connector = 1; } }");
    struct field_type other =
        type_of(HEAD "message Envelope { string source = 1; string op = 2; }");

    (void)state;
    assert_true(event.has_lost_logical_types);
    assert_false(other.has_lost_logical_types);
    assert_made(event, "{before:{at:int64!},after:{at:int64!},source:{connector:text!},op:text!}!");
    field_type_deinit(&other);
}

static void a_message_inside_itself_has_no_type(void **state)
{
    (void)state;
    assert_made(type_of(HEAD "message M { M a = 1; repeated M b = 2; map<string, M> c = 3; }"),
                "{a:any,b:[any]!,c:<any>!}!");
    assert_made(type_of("package google.protobuf; message Struct { optional Struct v = 1; }"),
                "any");
    assert_made(type_of("package google.protobuf; message Struct { repeated Struct v = 1; }"),
                "[any]!");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_field_is_required_if_the_json_always_has_it),
        cmocka_unit_test(an_unsigned_number_has_a_type_that_holds_it),
        cmocka_unit_test(well_known_messages_are_what_their_json_is),
        cmocka_unit_test(options_tell_a_scale_and_a_small_integer),
        cmocka_unit_test(a_compiled_schema_has_these_options_too),
        cmocka_unit_test(a_struct_of_debezium_is_known_by_its_name_and_its_fields),
        cmocka_unit_test(a_change_event_of_debezium_has_lost_its_meanings),
        cmocka_unit_test(a_message_inside_itself_has_no_type),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
