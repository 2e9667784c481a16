/* What SQL and tables see of a record: its text, and its type. */
#include "config_case.h"
#include "field_case.h"

#include "job/serde/schema.h"
#include "job/serde/serde.h"

#define BYTES(text) ((struct bytes){.at = (text), .size = sizeof(text) - 1})

static void assert_text(struct bytes bytes, const char *wanted)
{
    assert_int_equal(bytes.size, strlen(wanted));
    assert_memory_equal(bytes.at, wanted, strlen(wanted));
}

/* ---- numbers ---- */

/* A batch of one record, which has only a key. */
struct fixture {
    struct config *config;
    struct serde *serde;
    struct records records;
};

static void fixture_init(struct fixture *fixture, const char *format, struct bytes key)
{
    char *settings = mem_print("pipeline.sql = p.sql\nkey.format = %s\n", format);
    struct err err;

    *fixture = (struct fixture){.config = config_case_good(settings)};
    assert_true(serde_open(fixture->config, NULL, NULL, NULL, &fixture->serde, &err));
    records_add(&fixture->records,
                &(struct input_record){.key = key, .value.size = -1, .headers.size = -1});
    free(settings);
}

static struct raw_bytes fixture_read(struct fixture *fixture)
{
    struct err err;

    assert_true(serde_read(fixture->serde, &fixture->records, 0, "in", NULL, &err));
    return records_raw(&fixture->records, &fixture->records.items[0]);
}

static void fixture_deinit(struct fixture *fixture)
{
    records_deinit(&fixture->records);
    serde_close(fixture->serde);
    config_free(fixture->config);
}

static void assert_number(const char *format, struct bytes key, const char *text, const char *type)
{
    struct fixture fixture;
    struct raw_bytes raw;

    fixture_init(&fixture, format, key);
    raw = fixture_read(&fixture);
    assert_null(raw.fault);
    assert_text(fixture.records.items[0].key, text);
    assert_type(raw.key_type, type);
    assert_null(raw.value_type);
    assert_int_equal(raw.key.size, key.size);
    assert_memory_equal(raw.key.at, key.at, (size_t)key.size);
    fixture_deinit(&fixture);
}

static void a_serialized_number_is_its_text_with_a_type(void **state)
{
    (void)state;
    assert_number("long", BYTES("\0\0\0\0\0\0\x04\xd2"), "1234", "int64!");
    assert_number("long", BYTES("\x80\0\0\0\0\0\0\0"), "-9223372036854775808", "int64!");
    assert_number("integer", BYTES("\xff\xff\xff\xfe"), "-2", "int32!");
    assert_number("short", BYTES("\x7f\xff"), "32767", "int16!");
    assert_number("short", BYTES("\x80\0"), "-32768", "int16!");
    assert_number("double", BYTES("\xbf\xf8\0\0\0\0\0\0"), "-1.5", "float64!");
    assert_number("double", BYTES("\x7f\xf8\0\0\0\0\0\0"), "NaN", "float64!");
    assert_number("float", BYTES("\xbd\xcc\xcc\xcd"), "-0.1", "float32!");
    assert_number("org.apache.kafka.connect.converters.LongConverter", BYTES("\0\0\0\0\0\0\0\7"),
                  "7", "int64!");
    assert_number("org.apache.kafka.connect.converters.FloatConverter", BYTES("\x40\0\0\0"), "2.0",
                  "float32!");
}

static void a_number_of_another_size_is_a_fault(void **state)
{
    struct fixture fixture;

    (void)state;
    fixture_init(&fixture, "integer", BYTES("\0\0\0\0\1\0\0\7"));
    assert_non_null(
        strstr(fixture_read(&fixture).fault, "key: has 8 bytes, but the format integer needs 4"));
    fixture_deinit(&fixture);
    fixture_init(&fixture, "long", BYTES(""));
    assert_non_null(strstr(fixture_read(&fixture).fault, "has 0 bytes"));
    fixture_deinit(&fixture);
}

static void a_null_key_stays_null(void **state)
{
    struct fixture fixture;

    (void)state;
    fixture_init(&fixture, "long", (struct bytes){.size = -1});
    assert_null(fixture_read(&fixture).fault);
    assert_int_equal(fixture.records.items[0].key.size, -1);
    fixture_deinit(&fixture);
}

static void a_sample_gets_its_type_and_keeps_its_text(void **state)
{
    struct fixture fixture;

    (void)state;
    fixture_init(&fixture, "long", BYTES("123"));
    serde_give_types(fixture.serde, &fixture.records, 0);
    assert_text(fixture.records.items[0].key, "123");
    assert_type(records_raw(&fixture.records, &fixture.records.items[0]).key_type, "int64!");
    fixture_deinit(&fixture);
}

/* ---- schemas ---- */

static struct schema *schema_of(enum schema_kind kind, const char *text, const char *message)
{
    char *json = field_case_json(text);
    const struct schema_file file = {"", json, strlen(json)};
    struct err err;
    struct schema *schema = schema_new(kind, &file, 1, message, &err);

    assert_non_null(schema);
    free(json);
    return schema;
}

/* The result has no text. */
static struct translated decoded(struct schema *schema, struct bytes data, const char *wanted)
{
    struct buffer room = {0};
    struct translated made;
    struct err err;

    assert_true(schema_decode(schema, data, NULL, 0, NULL, &room, &made, &err));
    if (wanted == NULL) {
        assert_int_equal(made.text.size, -1);
    } else {
        assert_text(made.text, wanted);
    }
    buffer_deinit(&room);
    made.text = (struct bytes){.size = -1};
    return made;
}

static void a_text_without_quotes_is_told_from_json(void **state)
{
    struct schema *avro = schema_of(SCHEMA_AVRO, "['null','string']", NULL);
    struct schema *json = schema_of(SCHEMA_JSON, "{'type':'string'}", NULL);

    (void)state;
    assert_false(decoded(avro, BYTES("\0"), NULL).is_unquoted);
    assert_false(decoded(json, BYTES("null"), NULL).is_unquoted);
    assert_true(decoded(avro, BYTES("\2\10null"), "null").is_unquoted);
    assert_type(decoded(avro, BYTES("\2\0"), "").type, "text");
    assert_true(schema_describe(avro, BYTES("12")).is_unquoted);
    assert_true(decoded(json, BYTES("\"12\""), "12").is_unquoted);
    assert_type(decoded(json, BYTES("\"12\""), "12").type, "text!");
    schema_free(avro);
    schema_free(json);
}

/* `wanted` is the JSON, or "! " and words of the error. */
static void assert_read(struct schema *schema, struct bytes data, unsigned options,
                        const char *wanted)
{
    char *json = field_case_json(wanted);
    struct buffer room = {0};
    struct translated made;
    struct err err;

    if (schema_decode(schema, data, NULL, options, NULL, &room, &made, &err)) {
        assert_text(made.text, json);
    } else if (wanted[0] != '!' || strstr(err.text, wanted + 2) == NULL) {
        fail_msg("%s instead of %s", err.text, wanted);
    }
    buffer_deinit(&room);
    free(json);
}

static void no_part_of_a_protobuf_record_is_cut(void **state)
{
    struct schema *schema = schema_of(
        SCHEMA_PROTOBUF, "syntax = 'proto3'; message A { int32 a = 1; string s = 2; }", "");

    (void)state;
    assert_read(schema, BYTES("\10\x80\xe4\x97\xd0\x12"), DECODED_MERGES,
                "! 'a' of A has a number");
    assert_read(schema, BYTES("\10\1\10\2"), 0, "! 'a' of A occurs more than once");
    assert_read(schema, BYTES("\10\1\10\2"), DECODED_MERGES, "{'a':2,'s':''}");
    assert_read(schema, BYTES("\30\1\10\7\40\2"), 0, "{'a':7,'s':''}");
    assert_read(schema, BYTES("\30\1\10\7\40\2"), DECODED_KEEPS_UNKNOWN,
                "{'a':7,'s':'','@unknown':'GAEgAg=='}");
    assert_read(schema, BYTES("\22\1\xfc"), 0, "! 's' isn't UTF-8");
    assert_read(schema, BYTES("\22\1\xfc"), DECODED_KEEPS_BYTES, "{'a':0,'s':'\xfc'}");
    schema_free(schema);
}

static void an_index_with_two_readings_is_refused(void **state)
{
    struct schema *schema = schema_of(
        SCHEMA_PROTOBUF, "message A { map<int32, int32> m = 1; message B {} message C {} }", NULL);

    (void)state;
    assert_read(schema, BYTES("\4\0\0"), 0, "{}");
    assert_read(schema, BYTES("\4\0\2"), 0, "! may be one of two");
    schema_free(schema);
}

static void branches_that_look_alike_are_named(void **state)
{
    const unsigned both = DECODED_NAMES_RECORDS | DECODED_NAMES_TEXTS;
    struct schema *schema = schema_of(
        SCHEMA_AVRO,
        "{'type':'array','items':['string','bytes',"
        "{'type':'record','name':'In','fields':[{'name':'a','type':'int'}]},"
        "{'type':'record','name':'Out','fields':[{'name':'a','type':'int'}]},"
        "{'type':'record','name':'Own','fields':[{'name':'b','type':'int'}]},"
        "{'type':'record','name':'On','fields':[]},{'type':'record','name':'Off','fields':[]}]}",
        NULL);

    (void)state;
    assert_read(schema, BYTES("\6\6\2\10\2\12\0"), 0, "[{'a':1},{'b':1},{}]");
    assert_read(schema, BYTES("\6\6\2\10\2\12\0"), both,
                "[{'@type':'Out','a':1},{'b':1},{'@type':'On'}]");
    assert_read(schema, BYTES("\4\0\2A\2\2A\0"), DECODED_NAMES_RECORDS, "['A','QQ==']");
    assert_read(schema, BYTES("\4\0\2A\2\2A\0"), both, "['A',{'@type':'bytes','value':'QQ=='}]");
    assert_read(schema, BYTES("\2\0\2\xfc\0"), both, "! isn't UTF-8");
    assert_read(schema, BYTES("\2\0\2\xfc\0"), DECODED_KEEPS_BYTES, "['\xfc']");
    schema_free(schema);
}

static void each_message_has_one_type_that_stays(void **state)
{
    const char *text = "syntax = 'proto3'; message A { int32 a = 1; } message B { bool b = 1; }";
    struct schema *schema = schema_of(SCHEMA_PROTOBUF, text, NULL);
    struct schema *named = schema_of(SCHEMA_PROTOBUF, text, "B");
    const struct field_type *first = decoded(schema, BYTES("\0"), "{\"a\":0}").type;

    (void)state;
    assert_type(decoded(schema, BYTES("\2\2"), "{\"b\":false}").type, "{b:boolean!}!");
    assert_ptr_equal(decoded(schema, BYTES("\0\10\1"), "{\"a\":1}").type, first);
    assert_type(first, "{a:int32!}!");
    assert_type(schema_describe(named, BYTES("{}")).type, "{b:boolean!}!");
    schema_free(schema);
    schema_free(named);
}

static void assert_written(enum schema_kind kind, const char *text, struct bytes sent,
                           struct bytes wanted)
{
    struct schema *schema = schema_of(kind, text, NULL);
    struct buffer data = {0};
    struct err err;

    if (!schema_encode(schema, &sent, NULL, &data, &err)) {
        fail_msg("%s as %s: %s", sent.at, text, err.text);
    }
    assert_int_equal(data.size, wanted.size);
    assert_memory_equal(data.at, wanted.at, data.size);
    buffer_deinit(&data);
    schema_free(schema);
}

static void bytes_have_a_length_only_without_a_registry(void **state)
{
    struct schema *of_registry = schema_of(SCHEMA_AVRO, "'bytes'", NULL);
    struct schema *of_file = schema_of(SCHEMA_AVRO, "'bytes'", "");

    (void)state;
    (void)decoded(of_registry, BYTES("\4hi"), "BGhp");
    (void)decoded(of_file, BYTES("\4hi"), "aGk=");
    assert_written(SCHEMA_AVRO, "'bytes'", BYTES("BGhp"), BYTES("\4hi"));
    schema_free(of_registry);
    schema_free(of_file);
}

static void what_was_read_without_quotes_can_be_written(void **state)
{
    (void)state;
    assert_written(SCHEMA_AVRO, "{'type':'enum','name':'E','symbols':['A','true']}", BYTES("true"),
                   BYTES("\2"));
    assert_written(SCHEMA_AVRO, "{'type':'int','logicalType':'date'}", BYTES("1970-01-03"),
                   BYTES("\4"));
    assert_written(SCHEMA_AVRO, "['null','bytes']", BYTES("1234"), BYTES("\2\6\xd7\x6d\xf8"));
    assert_written(SCHEMA_AVRO, "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
                   BYTES("61616161-6161-6161-6161-616161616161"), BYTES("aaaaaaaaaaaaaaaa"));
    assert_written(SCHEMA_AVRO, "['null','string']", BYTES("null"), BYTES("\2\10null"));
    assert_written(SCHEMA_AVRO, "['string',{'type':'map','values':'int'}]", BYTES("{}"),
                   BYTES("\2\0"));
    assert_written(SCHEMA_JSON, "{'type':'string'}", BYTES("123"), BYTES("\"123\""));
    assert_written(SCHEMA_JSON, "{'enum':['1']}", BYTES("1"), BYTES("\"1\""));
    assert_written(SCHEMA_JSON, "{'type':'integer'}", BYTES("123"), BYTES("123"));
}

static void a_whole_value_that_is_not_utf8_is_kept_or_refused(void **state)
{
    struct schema *schema = schema_of(SCHEMA_AVRO, "'string'", NULL);

    (void)state;
    assert_read(schema, BYTES("\6\xef\xbf\xbd"), 0, "\xef\xbf\xbd");
    assert_read(schema, BYTES("\2\xff"), 0, "! isn't UTF-8");
    assert_read(schema, BYTES("\2\xff"), DECODED_KEEPS_BYTES, "\xff");
    schema_free(schema);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_serialized_number_is_its_text_with_a_type),
        cmocka_unit_test(a_number_of_another_size_is_a_fault),
        cmocka_unit_test(a_null_key_stays_null),
        cmocka_unit_test(a_sample_gets_its_type_and_keeps_its_text),
        cmocka_unit_test(a_text_without_quotes_is_told_from_json),
        cmocka_unit_test(no_part_of_a_protobuf_record_is_cut),
        cmocka_unit_test(an_index_with_two_readings_is_refused),
        cmocka_unit_test(branches_that_look_alike_are_named),
        cmocka_unit_test(each_message_has_one_type_that_stays),
        cmocka_unit_test(bytes_have_a_length_only_without_a_registry),
        cmocka_unit_test(what_was_read_without_quotes_can_be_written),
        cmocka_unit_test(a_whole_value_that_is_not_utf8_is_kept_or_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
