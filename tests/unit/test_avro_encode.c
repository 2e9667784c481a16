/* JSON as SQL makes it becomes Avro, or the error names the field and what it wants. */
#include "avro_case.h"

#define FIELD(type) "{'type':'record','name':'R','fields':[{'name':'f','type':" type "}]}"

static const char MONEY[] = "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}";

static void values_may_have_other_forms(void **state)
{
    static const struct {
        const char *schema, *json, *bytes;
    } CASES[] = {
        {"'long'", "'12'", "18"},
        {"'long'", "12.0", "18"},
        {"'long'", "1.2e1", "18"},
        {"'int'", "-0.0", "00"},
        {"'double'", "1", "000000000000f03f"},
        {"'double'", "'0.5'", "000000000000e03f"},
        {"'boolean'", "1", "01"},
        {"'boolean'", "0", "00"},
        {"'bytes'", "'AP8'", "0400ff"},
        {MONEY, "12.5", "0404e2"},
        {MONEY, "'12.50'", "0404e2"},
        {MONEY, "1.25e1", "0404e2"},
        {MONEY, "1250e-2", "0404e2"},
        {MONEY, "12.500000", "0404e2"},
        {MONEY, "-1.28", "0280"},
        {MONEY, "1.28", "040080"},
        {MONEY, "0e9", "0200"},
        {"{'type':'int','logicalType':'date'}", "'1970-01-02T00:00:00Z'", "02"},
        {"{'type':'int','logicalType':'date'}", "1", "02"},
        {"{'type':'int','logicalType':'time-millis'}", "'00:00'", "00"},
        {"{'type':'long','logicalType':'timestamp-millis'}", "'1970-01-01 00:00:01'", "d00f"},
        {"{'type':'long','logicalType':'timestamp-millis'}", "'1970-01-01T01:00:01+01:00'", "d00f"},
        {"{'type':'long','logicalType':'timestamp-millis'}", "'1970-01-01T00:00:00.0019Z'", "02"},
        {"{'type':'long','logicalType':'timestamp-millis'}", "1000", "d00f"},
        {"{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
         "'5F1B3C1E-0A1B-4C2D-8E3F-0123456789AB'", "5f1b3c1e0a1b4c2d8e3f0123456789ab"},
        {FIELD("'int'"), " { 'f' : 1, 'g' : null } ", "02"},
        {FIELD("'int'"), "{'f':1,'f':2}", "02"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_encode(CASES[i].schema, CASES[i].json), CASES[i].bytes);
    }
}

static void what_does_not_fit_is_named_with_what_is_wanted(void **state)
{
    static const struct {
        const char *schema, *json, *error;
    } CASES[] = {
        {"'int'", "", "! not JSON: input length is 0 at byte 0"},
        {FIELD("'int'"), "{'f':2147483648}",
         "! f: must be a whole number of 32 bits, not 2147483648"},
        {FIELD("'long'"), "{'f':12.5}", "! f: must be a whole number of 64 bits, not 12.5"},
        {FIELD("'long'"), "{'f':9223372036854775808}",
         "! f: must be a whole number of 64 bits, not 9223372036854775808"},
        {FIELD("'float'"), "{'f':1e39}", "! f: must be a number, not 1e39"},
        {FIELD("'string'"), "{'f':12}", "! f: must be a string, not 12"},
        {FIELD("'string'"), "{'f':null}", "! f: must be a string, not null"},
        {FIELD("'boolean'"), "{'f':2}", "! f: must be true or false, not 2"},
        {FIELD("'bytes'"), "{'f':'?'}", "! f: must be base64, not '?'"},
        {FIELD("{'type':'fixed','name':'F','size':2}"), "{'f':'AA=='}",
         "! f: must be base64 of 2 bytes, not 'AA=='"},
        {FIELD("{'type':'enum','name':'E','symbols':['NEW','PAID']}"), "{'f':'OLD'}",
         "! f: must be 'NEW' or 'PAID', not 'OLD'"},
        {FIELD("['null','int','string']"), "{'f':[]}",
         "! f: must be null, a whole number of 32 bits or a string, not a list"},
        {FIELD("{'type':'array','items':{'type':'map','values':'int'}}"), "{'f':[{},{'a':'b'}]}",
         "! f[1].a: must be a whole number of 32 bits, not 'b'"},
        {FIELD("{'type':'int','logicalType':'date'}"), "{'f':'2026-02-30'}",
         "! f: must be a day as '2026-12-24', not '2026-02-30'"},
        {FIELD("{'type':'long','logicalType':'local-timestamp-millis'}"),
         "{'f':'2026-12-24T10:00:00+01:00'}",
         "! f: must be a time as '2026-12-24T13:45:00', not '2026-12-24T10:00:00+01:00'"},
        {MONEY, "12.345",
         "! must be a number of at most 4 digits, 2 of them after the point, not 12.345"},
        {MONEY, "123.4",
         "! must be a number of at most 4 digits, 2 of them after the point, not 123.4"},
        {MONEY, "1e999999999999999999999",
         "! must be a number of at most 4 digits, 2 of them after the point, not "
         "1e999999999999999999999"},
        {FIELD("'int'"), "{}", "! f: is missing, and the schema has no default for it"},
        {FIELD("'int'"), "{'f':1,'g':0}", "! g: the schema has no such field"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_encode(CASES[i].schema, CASES[i].json), CASES[i].error);
    }
}

static void missing_fields_get_their_defaults(void **state)
{
    static const struct {
        const char *field, *bytes;
    } CASES[] = {
        {"'type':'int','default':-1", "01"},
        {"'type':['null','int']", "00"},
        {"'type':['int','null'],'default':3", "0006"},
        {"'type':'null'", ""},
        {"'type':'string','default':'none'", "086e6f6e65"},
        {"'type':'bytes','default':'\\u0000\\u00ffa'", "0600ff61"},
        {"'type':['bytes','string'],'default':'a'", "000261"},
        {"'type':{'type':'bytes','logicalType':'decimal','precision':4},'default':'\\u0080'",
         "0280"},
        {"'type':{'type':'long','logicalType':'timestamp-millis'},'default':0", "00"},
        {"'type':{'type':'record','name':'I','fields':[{'name':'a','type':'int','default':1},"
         "{'name':'b','type':'int'}]},'default':{'b':2}",
         "0204"},
        /* defaults that many schemas have, and that don't fit */
        {"'type':['null','string'],'default':'null'", "02086e756c6c"},
        {"'type':['null','int'],'default':'none'", "00"},
    };
    char *answer;

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *schema =
            mem_print("{'type':'record','name':'R','fields':[{'name':'f',%s}]}", CASES[i].field);

        avro_case_expect(avro_case_encode(schema, "{}"), CASES[i].bytes);
        free(schema);
    }
    /* One that needs itself is none. */
    answer = avro_case_encode("{'type':'record','name':'R','fields':[{'name':'f','type':'R',"
                              "'default':{}}]}",
                              "{}");
    assert_string_equal(answer, "! f: is missing, and the schema's default doesn't fit it");
    free(answer);
}

static void a_union_takes_the_branch_that_fits_best(void **state)
{
    static const struct {
        const char *types, *json;
        unsigned branch;
    } CASES[] = {
        {"'double','long'", "1", 1},
        {"'double','long'", "1.0", 0},
        {"'int','long'", "3000000000", 1},
        {"'long','string'", "'12'", 1},
        {"'bytes','string'", "'abcd'", 1},
        {"'string',{'type':'enum','name':'E','symbols':['A']}", "'A'", 1},
        {"'string',{'type':'enum','name':'E','symbols':['A']}", "'B'", 0},
        {"'string',{'type':'int','logicalType':'date'}", "'2026-12-24'", 1},
        {"'string',{'type':'long','logicalType':'timestamp-millis'}", "'2026-12-24'", 0},
        {"'string',{'type':'long','logicalType':'timestamp-millis'}", "'12'", 0},
        {"'string','null'", "null", 1},
        {"{'type':'map','values':'int'},{'type':'record','name':'R','fields':"
         "[{'name':'a','type':'int'}]}",
         "{'a':1}", 1},
        {"{'type':'map','values':'int'},{'type':'record','name':'R','fields':"
         "[{'name':'a','type':'int'}]}",
         "{'b':1}", 0},
        {"{'type':'record','name':'A','fields':[{'name':'a','type':'int'}]},"
         "{'type':'record','name':'B','fields':[{'name':'a','type':'string'}]}",
         "{'a':'x'}", 1},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *schema = mem_print("[%s,'boolean']", CASES[i].types);
        char *answer = avro_case_encode(schema, CASES[i].json);

        if (answer[0] != '0' || answer[1] != (char)('0' + 2 * CASES[i].branch)) {
            fail_msg("%s of %s: %s", CASES[i].json, schema, answer);
        }
        free(answer);
        free(schema);
    }
}

#define RECORD(name, type)                                                                         \
    "{'type':'record','name':'" name "','fields':[{'name':'id','type':" type "}]}"

static const char EVENTS[] =
    "[" RECORD("shop.Paid", "'long'") "," RECORD("shop.Cancelled", "'long'") "]";

static void a_value_that_fits_two_records_must_name_one(void **state)
{
    static const char LISTS[] = "[" RECORD("A", "{'type':'array','items':'int'}") "," RECORD(
        "B", "{'type':'array','items':'string'}") "]";
    char *answer = avro_case_encode(EVENTS, "{'id':7}");

    (void)state;
    assert_non_null(strstr(answer, "may be shop.Paid or shop.Cancelled"));
    free(answer);
    avro_case_expect(avro_case_encode(EVENTS, "{'shop.Cancelled':{'id':7}}"), "020e");
    avro_case_expect(avro_case_encode(EVENTS, "{'Cancelled':{'id':7}}"), "020e");
    avro_case_expect(avro_case_encode("['int','long']", "{'long':7}"), "020e");
    avro_case_expect(avro_case_encode(LISTS, "{'id':[1]}"), "00020200");
    avro_case_expect(avro_case_encode(LISTS, "{'id':['a']}"), "0202026100");
}

static void assert_type_is_kept(const char *schema, const char *bytes, size_t size)
{
    struct avro *avro = avro_case_schema(schema);
    struct avro_choices choices = {0};
    struct buffer json = {0};
    struct buffer datum = {0};
    struct err err;

    assert_true(avro_decode(avro, bytes, size, 0, &choices, &json, &err));
    assert_true(avro_encode(avro, json.at, json.size, &choices, &datum, &err));
    assert_int_equal(datum.size, size);
    assert_memory_equal(datum.at, bytes, size);
    buffer_deinit(&json);
    buffer_deinit(&datum);
    avro_choices_deinit(&choices);
    avro_free(avro);
}

static void a_value_keeps_the_type_that_it_was_read_with(void **state)
{
    (void)state;
    assert_type_is_kept(EVENTS, "\2\16", 2);
    assert_type_is_kept("['int','long']", "\2\16", 2);
    assert_type_is_kept("['string','bytes']", "\2\2a", 3);
    assert_type_is_kept("['string',{'type':'enum','name':'E','symbols':['A']}]", "\0\2A", 3);
    assert_type_is_kept("[" RECORD("R", "'string'") ",{'type':'map','values':'string'}]",
                        "\2\2\4id\4\37\b\0", 9);
    assert_type_is_kept("{'type':'record','name':'R','fields':[{'name':'a','type':['int','long']},"
                        "{'name':'b','type':['int','long']}]}",
                        "\0\16\2\16", 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_may_have_other_forms),
        cmocka_unit_test(what_does_not_fit_is_named_with_what_is_wanted),
        cmocka_unit_test(missing_fields_get_their_defaults),
        cmocka_unit_test(a_union_takes_the_branch_that_fits_best),
        cmocka_unit_test(a_value_that_fits_two_records_must_name_one),
        cmocka_unit_test(a_value_keeps_the_type_that_it_was_read_with),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
