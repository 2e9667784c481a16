/* How types are found by their names, and what is said of a schema that is none. */
#include "avro_case.h"

static void a_schema_refers_to_types_of_files_before_it(void **state)
{
    static const char ADDRESS[] = "{\"type\":\"record\",\"name\":\"shop.Address\",\"fields\":"
                                  "[{\"name\":\"city\",\"type\":\"string\"}]}";
    static const char ORDER[] = "{\"type\":\"record\",\"name\":\"Order\",\"namespace\":\"shop\","
                                "\"fields\":[{\"name\":\"to\",\"type\":\"Address\"},"
                                "{\"name\":\"from\",\"type\":[\"null\",\"shop.Address\"]}]}";
    const struct schema_file files[] = {{"shop.Address", ADDRESS, sizeof(ADDRESS) - 1},
                                        {"order", ORDER, sizeof(ORDER) - 1}};
    struct buffer json = {0};
    struct err err = {0};
    struct avro *avro = avro_new(files, 2, &err);

    (void)state;
    assert_non_null(avro);
    assert_true(avro_decode(avro, "\2a\2\2b", 5, 0, NULL, &json, &err));
    buffer_put(&json, "", 1);
    assert_string_equal(json.at, "{\"to\":{\"city\":\"a\"},\"from\":{\"city\":\"b\"}}");
    buffer_deinit(&json);
    avro_free(avro);
    assert_null(avro_new(files + 1, 1, &err));
    assert_int_equal(err.kind, ERR_SETTINGS);
    assert_non_null(strstr(err.text,
                           "shop.Order: field to: the schema has no type "
                           "\"shop.Address\", and neither do the schemas that it refers to"));
}

static void names_are_looked_for_in_their_namespace(void **state)
{
    static const struct {
        const char *outer, *inner, *reference;
    } CASES[] = {
        {"", "", "F"},
        {",'namespace':'a'", "", "F"},
        {",'namespace':'a'", "", "a.F"},
        {",'namespace':'a'", ",'namespace':'b'", "b.F"},
        {",'namespace':'a'", ",'namespace':''", "F"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *inner = mem_print("{'type':'fixed','name':'F','size':1%s}", CASES[i].inner);
        char *schema = mem_print("{'type':'record','name':'R'%s,'fields':[{'name':'a','type':%s},"
                                 "{'name':'b','type':'%s'}]}",
                                 CASES[i].outer, inner, CASES[i].reference);

        avro_case_expect(avro_case_decode(schema, "0000"), "{'a':'AA==','b':'AA=='}");
        free(schema);
        free(inner);
    }
}

static void a_schema_that_is_none_is_refused_with_the_reason(void **state)
{
    static const struct {
        const char *schema, *error;
    } CASES[] = {
        {"", "an Avro schema must be JSON: input length is 0 in line 1"},
        {"{\n\n'type':\xc2\xa0'int'}",
         "an Avro schema must be JSON: a non-breaking space in line 3"},
        {"{“type”:'int'}", "an Avro schema must be JSON: a curly quote in line 1"},
        {"{'id':1,'schema':'int'}", "this is a registry"},
        {"'{}'", "the schema stands in quotes"},
        {"{'type':'record','name':'R','fields':[{'name':'f','type':'int'},{'name':'f','type':'int'}"
         "]}",
         "R: two fields have the name f"},
        {"record", "an Avro schema must be JSON: "},
        {"7", "a type must be a name, an object or a list, not "},
        {"{}", "an object of the schema has no 'type'"},
        {"'strin'", "the schema has no type 'strin'"},
        {"{'type':'array'}", "an array has no 'items'"},
        {"{'type':'map','items':'int'}", "a map has no 'values'"},
        {"{'type':'record','fields':[]}", "a record has no name"},
        {"{'type':'record','name':'R'}", "R has no list of fields"},
        {"{'type':'enum','name':'E'}", "E has no list of symbols"},
        {"{'type':'enum','name':'E','symbols':[1]}", "E: a field or a symbol has no name"},
        {"{'type':'fixed','name':'F'}", "F has no valid size"},
        {"{'type':'fixed','name':'F','size':-1}", "F has no valid size"},
        {"{'type':'record','name':'R','fields':[7]}", "R: a field or a symbol has no name"},
        {"{'type':'record','name':'R','fields':[{'name':'f'}]}", "R: field f: it has no type"},
        {"{'type':'record','name':'R','fields':[{'name':'a\\nb','type':'int'}]}",
         "R: a name has a quote, a backslash or a control character: "},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *schema = avro_case_quoted(CASES[i].schema);
        char *error = avro_case_quoted(CASES[i].error);
        const struct schema_file file = {"test", schema, strlen(schema)};
        struct err err = {0};

        assert_null(avro_new(&file, 1, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
        if (strncmp(err.text, error, strlen(error)) != 0) {
            fail_msg("%s: %s", schema, err.text);
        }
        free(schema);
        free(error);
    }
}

static void types_are_inside_each_other_only_so_far(void **state)
{
    enum { LEVELS = 100000 };
    char *schema = mem_zero(LEVELS + 1);
    const struct schema_file file = {"test", schema, LEVELS};
    struct err err = {0};

    (void)state;
    memset(schema, '[', LEVELS / 2);
    memset(schema + LEVELS / 2, ']', LEVELS / 2);
    assert_null(avro_new(&file, 1, &err));
    assert_string_equal(err.text, "more than 200 types are inside each other");
    free(schema);
}

static void a_byte_order_mark_and_comments_are_skipped(void **state)
{
    (void)state;
    avro_case_expect(avro_case_decode("\xef\xbb\xbf/* a */ // b\n'int'", "02"), "1");
}

/* A union of records. Each has `fields` fields of the record before it, with a default. */
static struct avro *new_chain(int count, int fields, const char *first_default, struct err *err)
{
    struct buffer text = {0};
    struct schema_file file = {.name = "test"};
    struct avro *avro;
    char *quoted;

    for (int i = 0; i < count; i++) {
        text.size +=
            (size_t)snprintf(buffer_room(&text, 100), 100,
                             "%c{'type':'record','name':'R%d','fields':", i == 0 ? '[' : ',', i);
        for (int f = 0; f < fields; f++) {
            char *type = i == 0 ? mem_print("'string','default':'%s'", first_default)
                                : mem_print("'R%d','default':{}", i - 1);
            char *field = mem_print("%c{'name':'f%d','type':%s}", f == 0 ? '[' : ',', f, type);

            buffer_put(&text, field, strlen(field));
            free(field);
            free(type);
        }
        buffer_put(&text, "]}", 2);
    }
    buffer_put(&text, "]", 2);
    file.at = quoted = avro_case_quoted(text.at);
    file.size = strlen(quoted);
    avro = avro_new(&file, 1, err);
    free(quoted);
    buffer_deinit(&text);
    return avro;
}

/* Each default needs the one before it: without a limit they overflow the stack. */
static void many_types_may_refer_to_each_other(void **state)
{
    struct err err;
    struct avro *avro = new_chain(30000, 1, "", &err);

    (void)state;
    assert_non_null(avro);
    avro_free(avro);
}

static void defaults_and_names_have_limits(void **state)
{
    char *long_text = mem_print("%050000d", 0);
    char *schema = mem_print("{\"type\":\"fixed\",\"size\":1,\"name\":\"%.1001s\"}", long_text);
    struct err err;

    (void)state;
    assert_null(new_chain(1, 1000, long_text, &err));
    assert_string_equal(err.text, "the schema's defaults have more than 32 MiB");
    assert_null(avro_new(&(struct schema_file){"test", schema, strlen(schema)}, 1, &err));
    assert_non_null(strstr(err.text, "a name has more than 1000 bytes"));
    free(schema);
    free(long_text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schema_refers_to_types_of_files_before_it),
        cmocka_unit_test(names_are_looked_for_in_their_namespace),
        cmocka_unit_test(a_schema_that_is_none_is_refused_with_the_reason),
        cmocka_unit_test(types_are_inside_each_other_only_so_far),
        cmocka_unit_test(a_byte_order_mark_and_comments_are_skipped),
        cmocka_unit_test(many_types_may_refer_to_each_other),
        cmocka_unit_test(defaults_and_names_have_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
