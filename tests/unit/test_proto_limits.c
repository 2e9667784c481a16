/* Large schemas and records of Protobuf: they cost what their size says, or a limit is named. */
#include "formats/proto_wire.h"
#include "proto_case.h"
#include "formats/json_writer.h"

static void put(struct buffer *text, const char *piece)
{
    buffer_put(text, piece, strlen(piece));
}

/* The piece so many times, with 1, 2, 3 … for each '#'. */
static void put_many(struct buffer *text, const char *piece, uint32_t count)
{
    for (uint32_t i = 1; i <= count; i++) {
        for (const char *at = piece; *at != '\0'; at++) {
            if (*at == '#') {
                json_put_uint(text, i);
            } else {
                buffer_put(text, at, 1);
            }
        }
    }
}

static struct proto *schema_of_many(const char *before, const char *piece, uint32_t count,
                                    const char *behind, struct err *err)
{
    struct buffer text = {0};
    struct proto *proto;

    put(&text, before);
    put_many(&text, piece, count);
    put(&text, behind);
    proto = proto_new(&(struct schema_file){"f", text.at, text.size}, 1, err);
    buffer_deinit(&text);
    return proto;
}

/* Frees the schema and the record. */
static void assert_past_limit(struct proto *proto, struct buffer *record, const char *limit)
{
    struct buffer json = {0};
    struct err err = {0};

    assert_non_null(proto);
    assert_false(
        proto_decode(named(proto, NULL), record->at, record->size, DECODED_MERGES, &json, &err));
    assert_int_equal(err.kind, ERR_CONTENT);
    assert_non_null(strstr(err.text, limit));
    assert_true(json.room < 2 * decoded_bytes_max(record->size));
    buffer_deinit(&json);
    buffer_deinit(record);
    proto_free(proto);
}

static void a_record_that_grows_too_much_is_refused(void **state)
{
    struct buffer record = {0};
    struct err err = {0};

    (void)state;
    for (int i = 0; i < 50000; i++) {
        buffer_put(&record, BYTES("\x0a\x00"));
    }
    assert_past_limit(
        schema_of_many("syntax = 'proto3'; message A { repeated B b = 1; } message B {",
                       "string attribute_# = #;", 1000, "}", &err),
        &record, "the limit is 32 MiB");

    /* Each byte is a long name. */
    record = (struct buffer){0};
    put(&record, "\x0a");
    proto_put_varint(&record, 500000);
    put_many(&record, "\x01", 500000);
    assert_past_limit(
        schema_of_many("message A { repeated E e = 1; } enum E { ", "X", 900, " = 1; }", &err),
        &record, "the limit is 32 MiB");
}

static void copies_of_messages_in_parts_count_for_the_limit(void **state)
{
    enum { DEPTH = 90, TEXT_SIZE = 2500000, TAGS_SIZE = 7 };
    struct buffer record = {0};

    (void)state;
    /* Each depth has an empty part, and one with all the rest, whose size takes four bytes. */
    for (size_t depth = DEPTH; depth > 0; depth--) {
        buffer_put(&record, BYTES("\x0a\x00\x0a"));
        proto_put_varint(&record, (depth - 1) * TAGS_SIZE + 5 + TEXT_SIZE);
    }
    put(&record, "\x12");
    proto_put_varint(&record, TEXT_SIZE);
    put_many(&record, "x", TEXT_SIZE);
    assert_past_limit(schema("message A { optional A a = 1; optional string s = 2; }"), &record,
                      "the limit is 32 MiB");
}

static void fields_that_leave_no_trace_have_a_limit_too(void **state)
{
    struct buffer record = {0};
    struct err err = {0};

    (void)state;
    for (int i = 0; i < 50000; i++) {
        buffer_put(&record, BYTES("\x0a\x00"));
    }
    assert_past_limit(schema_of_many("message A { repeated B b = 1; } message B {",
                                     "optional int32 f# = #;", 10000, "}", &err),
                      &record, "set or not: the limit is 134 million plus 64 for each byte");
}

/* With a cost that grows with the square, this would take many minutes. */
static void many_oneofs_cost_what_as_many_fields_do(void **state)
{
    enum { COUNT = 100000, RECORDS = 10 };
    struct buffer record = {0};
    struct buffer json = {0};
    struct err err = {0};
    struct proto *proto =
        schema_of_many("message A {", "oneof o# { bool f# = #; }", COUNT, "}", &err);

    (void)state;
    for (uint32_t i = 1; i <= COUNT; i++) {
        proto_put_varint(&record, i << 3);
        put(&record, "\x01");
    }
    for (int i = 0; i < RECORDS; i++) {
        buffer_reset(&json);
        assert_true(proto_decode(named(proto, NULL), record.at, record.size, 0, &json, &err));
    }
    buffer_put(&json, "", 1);
    assert_encoded(named(proto, NULL), json.at, record.at, record.size);
    buffer_deinit(&json);
    buffer_deinit(&record);
    proto_free(proto);
}

static void many_imports_take_the_memory_of_their_names(void **state)
{
    enum { COUNT = 10000 };
    struct err err = {0};
    struct proto *proto = schema_of_many("", "import 'f#.proto';", COUNT, "", &err);

    (void)state;
    assert_non_null(proto);
    assert_true(proto->texts.taken < (size_t)100 * COUNT);
    proto_free(proto);
    assert_null(schema_of_many("", "import 'f#.proto';", COUNT, "message A { B b = 1; }", &err));
    assert_non_null(strstr(err.text, "f4.proto, f5.proto, and more; protoc --include_imports"));
}

static void a_schema_past_a_limit_is_refused_with_it(void **state)
{
    struct err err = {0};

    (void)state;
    assert_null(schema_of_many("package ", "p", PROTO_NAME_BYTES_MAX, "; message A {}", &err));
    assert_non_null(strstr(err.text, "longer than the limit of 1000 bytes"));
    assert_null(schema_of_many("enum E {", "X=1;", PROTO_PARTS_MAX, "}", &err));
    assert_non_null(strstr(err.text, "more than the limit of 1000000 "));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_that_grows_too_much_is_refused),
        cmocka_unit_test(copies_of_messages_in_parts_count_for_the_limit),
        cmocka_unit_test(fields_that_leave_no_trace_have_a_limit_too),
        cmocka_unit_test(many_oneofs_cost_what_as_many_fields_do),
        cmocka_unit_test(many_imports_take_the_memory_of_their_names),
        cmocka_unit_test(a_schema_past_a_limit_is_refused_with_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
