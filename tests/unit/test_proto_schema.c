/* Schemas as text and compiled: what is read, what is passed over, and what is refused. */
#include "proto_case.h"

static void the_text_of_a_schema_may_have_everything(void **state)
{
    static const char TEXT[] =
        "// A comment\n"
        "syntax = \"proto3\";\n"
        "/* another { */ package shop.orders;\n"
        "option java_package = \"com.shop\";\n"
        "option (company.owner) = { name: \"a;b\" list: [1, 2] inner { x: 'y' } };\n"
        "import public \"company/options.proto\";\n"
        "service Orders { rpc Get(Order) returns (stream Order) { option (http) = { get: \"/x\" }; "
        "} }\n"
        "extend google.protobuf.FieldOptions { string owner = 50001; }\n"
        "message Order {\n"
        "  reserved 2, 15, 9 to 11, 100 to max; reserved \"foo\", 'bar';\n"
        "  option deprecated = true; ;\n"
        "  int64 id = 0x1 [(company.owner).team = \"x\", deprecated = true, (other) = { a: \"]\" "
        "}];\n"
        "  string message = 3 [json_name = \"theMessage\"];\n"
        "  .shop.orders.Order.Size size = 4;\n"
        "  Order.Size optional = 5; Size enum_ = 6; repeated Size repeated = 7 [packed=false];\n"
        "  enum Size { option allow_alias = true; SMALL = 0 [(x) = 1]; TINY = 0; LARGE = -0x2;\n"
        "    reserved 5 to 9; }\n"
        "  message Size2 { Size size = 1; Other.Deep deep = 2; }\n"
        "  Size2 last = 536870911;\n"
        "}\n"
        "message Other { message Deep { Order order = 1; } };\n";
    struct proto *proto = schema(TEXT);

    (void)state;
    assert_string_equal(proto_name(named(proto, NULL)), "shop.orders.Order");
    assert_string_equal(proto_name(named(proto, "Other.Deep")), "shop.orders.Other.Deep");
    assert_string_equal(proto_name(named(proto, ".shop.orders.Other")), "shop.orders.Other");
    assert_null(proto_named(proto, "Order.Size")); /* an enum */
    assert_null(proto_named(proto, "Deep"));
    assert_encoded(named(proto, NULL),
                   "{\"id\":1,\"theMessage\":\"m\",\"size\":\"TINY\",\"optional\":\"LARGE\","
                   "\"repeated\":[\"LARGE\",\"SMALL\"],\"last\":{\"deep\":{\"order\":{}}}}",
                   BYTES("\x08\x01\x1a\x01m\x28\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"
                         "\x38\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\x38\x00"
                         "\xfa\xff\xff\xff\x0f\x04\x12\x02\x0a\x00"));
    assert_decoded(named(proto, NULL), "", 0,
                   "{\"id\":0,\"message\":\"\",\"size\":\"SMALL\",\"optional\":\"SMALL\","
                   "\"enum_\":\"SMALL\",\"repeated\":[]}");
    proto_free(proto);
}

static void editions_choose_presence_and_encoding(void **state)
{
    struct proto *proto =
        schema("edition = '2023'; option features.field_presence = IMPLICIT;"
               "message A { int32 a = 1; int32 b = 2 [features.field_presence = EXPLICIT];"
               "  repeated int32 c = 3 [features.repeated_field_encoding = EXPANDED];"
               "  repeated int32 d = 4; A e = 5 [features.message_encoding = DELIMITED]; }");

    (void)state;
    assert_encoded(named(proto, NULL), "{\"a\":0,\"b\":0,\"c\":[1,2],\"d\":[1,2],\"e\":{\"a\":1}}",
                   BYTES("\x10\x00\x18\x01\x18\x02\x22\x02\x01\x02\x2b\x08\x01\x2c"));
    assert_decoded(named(proto, NULL), "", 0, "{\"a\":0,\"c\":[],\"d\":[]}");
    proto_free(proto);
}

static void defaults_are_read_as_c_has_them(void **state)
{
    struct proto *proto = schema(
        "message A { optional int32 a = 1 [default = -0x10]; optional bool b = 2 [default = true];"
        "  optional double c = 3 [default = - inf]; optional float d = 4 [default = 1e-1];"
        "  optional string e = 5 [default = '\\'\\x41\\102\\u00f6\\U0001F600' \"\\t\"];"
        "  optional bytes f = 6 [default = '\\377\\0']; optional uint64 g = 7"
        "  [default = 18446744073709551615]; }");

    (void)state;
    assert_decoded(named(proto, NULL), "", 0,
                   "{\"a\":-16,\"b\":true,\"c\":\"-Infinity\",\"d\":0.1,\"e\":\"'ABö😀\\t\","
                   "\"f\":\"/wA=\",\"g\":18446744073709551615}");
    proto_free(proto);
}

static void what_is_wrong_is_named_with_its_line(void **state)
{
    static const struct {
        const char *text, *reason;
    } CASES[] = {
        {"message A {\n  int32 a;\n}", "shop.proto:2: ';' stands where '=' should be"},
        {"message A {\n  int32 a = 1;",
         "shop.proto:2: the text ends where a field's type should be"},
        {"message A { int32 a = 0; }",
         "shop.proto:1: 0 stands where the field's number from 1 to 536870911 should be"},
        {"message A { int32 a = x; }",
         "shop.proto:1: 'x' stands where the field's number should be"},
        {"\n/* a", "shop.proto:2: this comment has no end"},
        {"import \"a\n\";", "shop.proto:1: this string has no end"},
        {"syntax = 'proto4';",
         "shop.proto:1: \"proto4\" isn't known here, only proto2, proto3 and the editions 2023 and "
         "2024"},
        {"{\"type\": \"record\"}",
         "shop.proto:1: '{' stands where a message, an enum or an import should be"},
        {"message A { B b = 1; }", "the field 'b' of A has the type B, which isn't in the schema"},
        {"import 'b.proto'; import 'c.proto'; message A { B b = 1; }",
         "the field 'b' of A has the type B, which isn't in the schema; of its imports these are "
         "missing: b.proto, c.proto; protoc --include_imports --descriptor_set_out=FILE writes a "
         "schema with all its imports"},
        {"message A {} message A {}", "the schema defines A twice"},
        {"message A { int32 a = 1; int32 b = 1; }",
         "two fields of A have the same number or the same name; one of these fields is 'b'. "
         "Correct the schema"},
        {"\nmessage A {}\n\x1a", "shop.proto:3: the control character 0x1A (Ctrl-Z) stands where a "
                                 "message, an enum or an import should be"},
        {"message A { int32\xc2\xa0x = 1; }",
         "shop.proto:1: a non-breaking space stands where the field's name should be"},
        {"syntax = “proto3”;",
         "shop.proto:1: the curly quote “ stands where a string in quotes should be"},
        {"message Köln {}", "shop.proto:1: 'ö' stands where '{' should be"},
        {"message K\xf6ln {}",
         "shop.proto:1: the byte 0xF6, which isn't UTF-8, stands where '{' should be"},
        {"\n\x07x.proto\x22\x05\x0a", "shop.proto: the compiled schema is damaged: it ends too "
                                      "early, or has bytes that mean nothing"},
        {"option features.field_presence = NEVER;",
         "shop.proto:1: the feature field_presence = NEVER isn't known here"},
        {"option features = { byte_order: BIG };",
         "shop.proto:1: the feature byte_order = BIG isn't known here"},
        {"message A { optional int32 a = 1 [default = ten]; }",
         "the default of the field 'a' of A isn't of the field's type: ten"},
        {"message A { optional E a = 1 [default = Y]; enum E { X = 1; } }",
         "the default of the field 'a' of A isn't of the field's type: Y"},
        {"enum E {}", "the enum E has no values"},
    };
    char deep[4096] = "";

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct schema_file file = {"shop.proto", CASES[i].text, strlen(CASES[i].text)};
        struct err err = {0};

        assert_null(proto_new(&file, 1, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
        assert_string_equal(err.text, CASES[i].reason);
    }
    for (int i = 0; i < 300; i++) {
        strncat(deep, "message A {", sizeof(deep) - strlen(deep) - 1);
    }
    {
        struct schema_file file = {"shop.proto", deep, strlen(deep)};
        struct err err = {0};

        assert_null(proto_new(&file, 1, &err));
        assert_string_equal(err.text, "shop.proto:1: more than 100 messages are nested");
    }
}

static void files_import_each_other(void **state)
{
    static const char MONEY[] = "package common; message Money { int64 cents = 1; }";
    static const char ORDER[] = "import 'common/money.proto'; package shop; import 'options.proto';"
                                "import 'google/type/date.proto';"
                                "message Order { optional common.Money total = 1;"
                                "  optional google.type.Date day = 2; }";
    const struct schema_file files[] = {
        {"common/money.proto", MONEY, sizeof(MONEY) - 1},
        {"common/money.proto", MONEY, sizeof(MONEY) - 1}, /* two others import it */
        {"orders-value", ORDER, sizeof(ORDER) - 1},
    };
    struct err err = {0};
    struct proto *proto = proto_new(files, 3, &err);

    (void)state;
    assert_non_null(proto);
    assert_encoded(named(proto, NULL), "{\"total\":{\"cents\":5},\"day\":{\"year\":2026}}",
                   BYTES("\x0a\x02\x08\x05\x12\x03\x08\xea\x0f"));
    proto_free(proto);
}

/* What protoc made of `message Old` in test_proto_decode.c. */
static const char COMPILED[] =
    "\x0a\x09\x6f\x6c\x64\x2e\x70\x72\x6f\x74\x6f\x22\xe9\x01\x0a\x03\x4f\x6c\x64\x12\x0a"
    "\x0a\x02\x69\x64\x18\x01\x20\x02\x28\x05\x12\x10\x0a\x05\x6c\x65\x76\x65\x6c\x18\x02"
    "\x20\x01\x28\x05\x3a\x01\x37\x12\x0c\x0a\x04\x6e\x61\x6d\x65\x18\x03\x20\x01\x28\x09"
    "\x12\x15\x0a\x08\x67\x72\x65\x65\x74\x69\x6e\x67\x18\x04\x20\x01\x28\x09\x3a\x03\x68"
    "\x69\x0a\x12\x0d\x0a\x05\x63\x6f\x64\x65\x73\x18\x05\x20\x03\x28\x05\x12\x12\x0a\x06"
    "\x70\x61\x63\x6b\x65\x64\x18\x06\x20\x03\x28\x05\x42\x02\x10\x01\x12\x19\x0a\x05\x70"
    "\x6c\x61\x63\x65\x18\x07\x20\x01\x28\x0a\x32\x0a\x2e\x4f\x6c\x64\x2e\x50\x6c\x61\x63"
    "\x65\x12\x17\x0a\x04\x6b\x69\x6e\x64\x18\x08\x20\x01\x28\x0e\x32\x09\x2e\x4f\x6c\x64"
    "\x2e\x4b\x69\x6e\x64\x12\x1b\x0a\x05\x6f\x74\x68\x65\x72\x18\x09\x20\x01\x28\x0e\x32"
    "\x09\x2e\x4f\x6c\x64\x2e\x4b\x69\x6e\x64\x3a\x01\x42\x1a\x15\x0a\x05\x50\x6c\x61\x63"
    "\x65\x12\x0c\x0a\x04\x63\x69\x74\x79\x18\x01\x20\x01\x28\x09\x22\x14\x0a\x04\x4b\x69"
    "\x6e\x64\x12\x05\x0a\x01\x41\x10\x01\x12\x05\x0a\x01\x42\x10\x02";

static void a_compiled_schema_is_the_same(void **state)
{
    struct schema_file file = {"old.desc", COMPILED, sizeof(COMPILED) - 1};
    char set[sizeof(COMPILED) + 2] = {0x0a, (char)(0x80 | (sizeof(COMPILED) - 1)), 1};

    (void)state;
    memcpy(set + 3, COMPILED, sizeof(COMPILED) - 1);
    for (int round = 0; round < 2; round++) {
        struct err err = {0};
        struct proto *proto = proto_new(&file, 1, &err);

        assert_non_null(proto);
        assert_decoded(
            named(proto, "Old"),
            BYTES("\x08\x01\x28\x01\x28\x02\x32\x02\x03\x04\x3b\x0a\x04\x4f\x73\x6c\x6f"
                  "\x3c\x40\x02"),
            "{\"id\":1,\"level\":7,\"greeting\":\"hi\\n\",\"codes\":[1,2],\"packed\":[3,4],"
            "\"place\":{\"city\":\"Oslo\"},\"kind\":\"B\",\"other\":\"B\"}");
        proto_free(proto);
        file = (struct schema_file){"old.set", set, sizeof(set)}; /* a set with this file */
    }
}

static void a_damaged_compiled_schema_is_refused(void **state)
{
    (void)state;
    for (size_t size = 5; size < sizeof(COMPILED) - 1; size++) {
        char *cut = malloc(size);
        struct schema_file file = {"old.desc", cut, size};
        struct err err = {0};
        struct proto *proto;

        memcpy(cut, COMPILED, size);
        proto = proto_new(&file, 1, &err);
        assert_true(proto == NULL || size == 11); /* a file with a name and nothing else */
        proto_free(proto);
        free(cut);
    }
}

static void assert_index(const struct proto *proto, const char *name, const char *bytes,
                         size_t size)
{
    struct buffer written = {0};
    const uint8_t *at = (const uint8_t *)bytes;
    size_t left = size + 2; /* the message behind it */

    assert_ptr_equal(proto_indexed(proto, &at, &left), named(proto, name));
    assert_int_equal(left, 2);
    assert_ptr_equal(at, bytes + size);
    proto_put_index(named(proto, name), &written);
    assert_written(&written, bytes, size);
    buffer_deinit(&written);
}

static void indexes_say_which_message_follows(void **state)
{
    static const struct {
        const char *bytes;
        size_t size;
    } NONE[] = {{BYTES("")},         {BYTES("\x80")},         {BYTES("\x02")},
                {BYTES("\x02\x06")}, {BYTES("\x04\x00\x04")}, {BYTES("\x06\x00\x00\x00")}};
    struct proto *proto =
        schema("syntax = 'proto3'; message A { message B {}"
               "  map<string, string> tags = 1; message C {} } enum E { X = 0; } message D {}");
    const uint8_t *at = (const uint8_t *)"\x01\x01";
    size_t size = 2;

    (void)state;
    assert_index(proto, "A", BYTES("\x00"));
    assert_index(proto, "D", BYTES("\x02\x02"));
    assert_index(proto, "A.B", BYTES("\x04\x00\x00"));
    assert_index(proto, "A.C", BYTES("\x04\x00\x02"));
    /* As some clients wrote it, not doubled. */
    assert_ptr_equal(proto_indexed(proto, &at, &size), named(proto, "D"));
    for (size_t i = 0; i < sizeof(NONE) / sizeof(NONE[0]); i++) {
        at = (const uint8_t *)NONE[i].bytes;
        size = NONE[i].size;
        assert_null(proto_indexed(proto, &at, &size));
        assert_ptr_equal(at, NONE[i].bytes);
        assert_int_equal(size, NONE[i].size);
    }
    proto_free(proto);
}

static void every_form_of_the_language_is_read(void **state)
{
    static const struct {
        const char *text, *bytes, *json;
    } CASES[] = {
        {"edition = '2023'; option features = { enum_type: OPEN, [pb.java] { x: 1 } "
         "field_presence: IMPLICIT }; message A { int32 a = 1; }",
         "", "{\"a\":0}"},
        {"edition = '2023'; message A { int32 a = 1 [features = { field_presence: 2 }]; }", "",
         "{\"a\":0}"},
        {"edition = '2023'; message A { int32 a = 1; } option features.field_presence = IMPLICIT;"
         "option features.(pb.go).api_level = API_OPEN;",
         "", "{\"a\":0}"},
        {"edition = '2024'; export message A { local enum E { X = 0; Y = 1; } E a = 1; }",
         "\x08\x01", "{\"a\":\"Y\"}"},
        {"message A { local message = 1; } enum local { reserved = 1; }", "\x08\x01",
         "{\"message\":\"reserved\"}"},
        {"message A { optional .B\n.C . /* */ E a = 1; } message B { message C { enum E { Y = 1; } "
         "} }",
         "\x08\x01", "{\"a\":\"Y\"}"},
        {"message A { p.E a = 1; } enum E { Y = 1; } package p;", "\x08\x01", "{\"a\":\"Y\"}"},
        {"\n// \x1b\nmessage A { int32 a = 1; }", "\x08\x01", "{\"a\":1}"},
        /* Two files in a row. */
        {"syntax = 'proto3'; package p; message A { int32 n = 2; q.B b = 1; }"
         "syntax = 'proto2'; package q; message B { optional int32 n = 1; }",
         "\x0a\x02\x10\x01", "{\"n\":0,\"b\":{}}"},
        /* Only its name is that of a time. */
        {"package google.protobuf; message Timestamp { optional sint64 seconds = 1; }", "\x08\x01",
         "{\"seconds\":-1}"},
        {"import 'google/protobuf/api.proto'; message A { google.protobuf.Option a = 1; }",
         "\x0a\x03\x0a\x01x", "{\"a\":{\"name\":\"x\"}}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct proto *proto = schema(CASES[i].text);

        assert_decoded(named(proto, NULL), CASES[i].bytes, strlen(CASES[i].bytes), CASES[i].json);
        proto_free(proto);
    }
}

static void note_import(void *names, const char *name)
{
    buffer_put(names, name, strlen(name));
    buffer_put(names, " ", 1);
}

static void the_imports_that_need_a_file_are_listed(void **state)
{
    static const char TEXT[] = "syntax = 'proto3'; import 'a.proto'; // import 'no.proto';\n"
                               "import 'google/protobuf/type.proto'; message A { B import = 1; }"
                               "import public 'b/' 'c.proto';";
    struct buffer names = {0};

    (void)state;
    proto_imports(&(struct schema_file){"shop.proto", BYTES(TEXT)}, note_import, &names);
    proto_imports(&(struct schema_file){"old.desc", BYTES(COMPILED)}, note_import, &names);
    assert_written(&names, BYTES("a.proto b/c.proto "));
    buffer_deinit(&names);
}

/* Compiles a FileDescriptorProto from its JSON, with the descriptor.proto that is built in. */
static struct proto *compiled(const char *json, struct err *err)
{
    struct proto *own = schema("import 'google/protobuf/descriptor.proto';");
    struct buffer bytes = {0};
    struct proto *proto;

    if (!proto_encode(named(own, "google.protobuf.FileDescriptorProto"), json, strlen(json), &bytes,
                      err)) {
        fail_msg("%s", err->text);
    }
    proto = proto_new(&(struct schema_file){"f", bytes.at, bytes.size}, 1, err);
    buffer_deinit(&bytes);
    proto_free(own);
    return proto;
}

static void a_map_has_sizes_also_where_messages_are_delimited(void **state)
{
    struct err err = {0};
    struct proto *proto = compiled(
        "{\"name\":\"f\",\"syntax\":\"editions\",\"edition\":\"EDITION_2023\","
        "\"options\":{\"features\":{\"message_encoding\":\"DELIMITED\"}},\"message_type\":["
        "{\"name\":\"M\",\"field\":[{\"name\":\"m\",\"number\":1,\"label\":3,\"type_name\":\"E\"}],"
        "\"nested_type\":[{\"name\":\"E\",\"options\":{\"map_entry\":true},\"field\":["
        "{\"name\":\"key\",\"number\":1,\"type\":5},{\"name\":\"value\",\"number\":2,\"type_name\":"
        "\"N\"}]},"
        "{\"name\":\"N\",\"field\":[{\"name\":\"a\",\"number\":1,\"type\":5}]}]}]}",
        &err);

    (void)state;
    assert_non_null(proto);
    assert_decoded(named(proto, NULL), BYTES("\x0a\x06\x08\x01\x12\x02\x08\x05"),
                   "{\"m\":{\"1\":{\"a\":5}}}");
    assert_encoded(named(proto, NULL), "{\"m\":{\"1\":{\"a\":5}}}",
                   BYTES("\x0a\x06\x08\x01\x12\x02\x08\x05"));
    /* The entry has a place in a compiled schema's indexes. */
    assert_index(proto, "M.N", BYTES("\x04\x00\x02"));
    assert_false(proto_index_is_unsure(proto));
    proto_free(proto);
}

static void what_a_compiled_schema_has_is_understood_or_refused(void **state)
{
    static const struct {
        const char *json, *reason;
    } CASES[] = {
        {"{\"name\":\"f\",\"syntax\":\"proto4\"}", "its syntax or edition isn't known"},
        {"{\"name\":\"f\",\"syntax\":\"editions\"}", "its syntax or edition isn't known"},
        {"{\"edition\":1000,\"options\":{\"features\":{\"field_presence\":4}}}",
         "the value 4 of the feature 1 isn't known"},
        {"{\"message_type\":[{\"name\":\"A\",\"field\":[{\"name\":\"a\",\"number\":1,\"type\":5,"
         "\"label\":4}]}]}",
         "a field that can't be read"},
    };
    static const char CUT_OPTIONS[] = "\x0a\x01x\x42\x02\x92\x03";
    struct err err = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_null(compiled(CASES[i].json, &err));
        assert_non_null(strstr(err.text, CASES[i].reason));
    }
    assert_null(proto_new(&(struct schema_file){"f", BYTES(CUT_OPTIONS)}, 1, &err));
    assert_string_equal(err.text, "f: the compiled schema is damaged: options that can't be read");
}

static void a_text_tells_when_serializers_count_its_messages_differently(void **state)
{
    struct proto *before = schema("message A { map<string, string> tags = 1; message B {} }");
    struct proto *behind =
        schema("message A { message B {} map<string, string> tags = 1; }"
               "message C { extend A { optional group G = 9 {} } message D {} }");

    (void)state;
    assert_true(proto_index_is_unsure(before));
    assert_false(proto_index_is_unsure(behind));
    assert_index(behind, "C.D", BYTES("\x04\x02\x02"));
    proto_free(before);
    proto_free(behind);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_of_a_schema_may_have_everything),
        cmocka_unit_test(editions_choose_presence_and_encoding),
        cmocka_unit_test(defaults_are_read_as_c_has_them),
        cmocka_unit_test(what_is_wrong_is_named_with_its_line),
        cmocka_unit_test(files_import_each_other),
        cmocka_unit_test(a_compiled_schema_is_the_same),
        cmocka_unit_test(a_damaged_compiled_schema_is_refused),
        cmocka_unit_test(indexes_say_which_message_follows),
        cmocka_unit_test(every_form_of_the_language_is_read),
        cmocka_unit_test(the_imports_that_need_a_file_are_listed),
        cmocka_unit_test(a_map_has_sizes_also_where_messages_are_delimited),
        cmocka_unit_test(what_a_compiled_schema_has_is_understood_or_refused),
        cmocka_unit_test(a_text_tells_when_serializers_count_its_messages_differently),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
