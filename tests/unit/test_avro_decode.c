/* Avro as others write it becomes the JSON that the header promises, and goes back byte for byte.
 * The bytes are those of fastavro 1.14. */
#include "avro_case.h"

static const char ORDER_SCHEMA[] =
    "{'type':'record','name':'Order','namespace':'shop','fields':[{'name':'id','type':'long'},"
    "{'name':'quantity','type':'int'},{'name':'price','type':'double'},{'name':'weight',"
    "'type':'float'},{'name':'paid','type':'boolean'},{'name':'nothing','type':'null'},"
    "{'name':'city','type':'string'},{'name':'photo','type':'bytes'},{'name':'hash',"
    "'type':{'type':'fixed','name':'Hash','size':4}},{'name':'status','type':{'type':'enum',"
    "'name':'Status','symbols':['NEW','PAID','SENT']}},{'name':'before','type':['null',"
    "'Status'],'default':null},{'name':'note','type':['null','string'],'default':null},"
    "{'name':'tags','type':{'type':'array','items':'string'}},{'name':'stock',"
    "'type':{'type':'map','values':'int'}},{'name':'address','type':{'type':'record',"
    "'name':'Address','fields':[{'name':'street','type':'string'},{'name':'number',"
    "'type':'int'}]}},{'name':'billing','type':['null','shop.Address'],'default':null}]}";
static const char ORDER_BYTES[] =
    "ffffffffffffffffff01feffffff0f0000000000002940cdcccc3d010a4bc3b66c6e0c666f6f6261720001feff02"
    "0200020e73617920796573040261066e65770004084f736c6f060a506f72746f01001a4c616e67652053747261c3"
    "9f650e02024201";
static const char ORDER_JSON[] =
    "{'id':-9223372036854775808,'quantity':2147483647,'price':12.5,'weight':0.1,'paid':true,"
    "'nothing':null,'city':'Köln','photo':'Zm9vYmFy','hash':'AAH+/w==','status':'PAID',"
    "'before':'NEW','note':'say yes','tags':['a','new'],'stock':{'Oslo':3,'Porto':-1},"
    "'address':{'street':'Lange Straße','number':7},'billing':{'street':'B','number':-1}}";

static void a_record_is_read_and_written_as_others_do(void **state)
{
    (void)state;
    avro_case_expect(avro_case_decode(ORDER_SCHEMA, ORDER_BYTES), ORDER_JSON);
    avro_case_expect(avro_case_encode(ORDER_SCHEMA, ORDER_JSON), ORDER_BYTES);
}

static void of_a_key_that_a_map_has_twice_the_last_value_counts(void **state)
{
    (void)state;
    avro_case_expect(avro_case_decode("{'type':'map','values':'int'}", "0602610202620402610600"),
                     "{'b':2,'a':3}");
    avro_case_expect(avro_case_decode("{'type':'map','values':{'type':'map','values':'int'}}",
                                      "040261000261040261020261040000"),
                     "{'a':{'a':2}}");
}

static void each_type_has_its_json(void **state)
{
    static const struct {
        const char *schema, *bytes, *json;
    } CASES[] = {
        {"'long'", "01", "-1"},
        {"'long'", "ffffffffffffffffff01", "-9223372036854775808"},
        {"'int'", "d804", "300"},
        {"'boolean'", "01", "true"},
        {"'null'", "", "null"},
        {"'double'", "000000000000e0bf", "-0.5"},
        {"'double'", "000000000000f87f", "'NaN'"},
        {"'float'", "cdcccc3d", "0.1"},
        {"'float'", "000080ff", "'-Infinity'"},
        {"'string'", "0a4bc3b66c6e", "'Köln'"},
        {"'string'", "00", "''"},
        {"'bytes'", "0400ff", "'AP8='"},
        {"{'type':'array','items':'int'}", "0602040600", "[1,2,3]"},
        {"{'type':'array','items':'int'}", "00", "[]"},
        {"{'type':'map','values':'string'}", "020261026200", "{'a':'b'}"},
        {"['null','string','long']", "040e", "7"},
        {"['null','string']", "00", "null"},
        {"{'type':'record','name':'Node','fields':[{'name':'v','type':'int'},{'name':'next','type':"
         "['null','Node'],'default':null}]}",
         "020204020600", "{'v':1,'next':{'v':2,'next':{'v':3,'next':null}}}"},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "04fb1e", "-12.50"},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "0205", "0.05"},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "0200", "0.00"},
        {"{'type':'bytes','logicalType':'decimal','precision':5}", "040080", "128"},
        {"{'type':'bytes','logicalType':'decimal','precision':5}", "04ff7f", "-129"},
        {"{'type':'bytes','logicalType':'decimal','precision':40,'scale':20}",
         "22fc5f36df8a3f240c475343a06931c0f52e", "-12345678901234567890.12345678901234567890"},
        {"{'type':'fixed','logicalType':'decimal','name':'F','size':12,'precision':20,'scale':1}",
         "ffffffffffffffffffffffff", "-0.1"},
        {"{'type':'int','logicalType':'date'}", "01", "'1969-12-31'"},
        {"{'type':'int','logicalType':'date'}", "8cb502", "'2024-02-29'"},
        {"{'type':'int','logicalType':'time-millis'}", "feefb252", "'23:59:59.999'"},
        {"{'type':'long','logicalType':'time-micros'}", "02", "'00:00:00.000001'"},
        {"{'type':'long','logicalType':'timestamp-millis'}", "c08de284d568",
         "'2026-12-24T13:45:00.000Z'"},
        {"{'type':'long','logicalType':'timestamp-micros'}", "01", "'1969-12-31T23:59:59.999999Z'"},
        {"{'type':'long','logicalType':'timestamp-nanos'}", "02",
         "'1970-01-01T00:00:00.000000001Z'"},
        {"{'type':'long','logicalType':'local-timestamp-millis'}", "c08de284d568",
         "'2026-12-24T13:45:00.000'"},
        {"{'type':'long','logicalType':'local-timestamp-micros'}", "82bcb99eadd8b106",
         "'2026-12-24T13:45:00.000001'"},
        {"{'type':'string','logicalType':'uuid'}",
         "4835663162336331652d306131622d346332642d386533662d303132333435363738396162",
         "'5f1b3c1e-0a1b-4c2d-8e3f-0123456789ab'"},
        {"{'type':'int','logicalType':'color'}", "0a", "5"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_decode(CASES[i].schema, CASES[i].bytes), CASES[i].json);
        avro_case_expect(avro_case_encode(CASES[i].schema, CASES[i].json), CASES[i].bytes);
    }
}

/* What others may write, and we don't. */
static void other_forms_of_the_bytes_are_read(void **state)
{
    static const struct {
        const char *schema, *bytes, *json;
    } CASES[] = {
        /* two blocks, the first with its size */
        {"{'type':'array','items':'int'}", "03040204020600", "[1,2,3]"},
        {"{'type':'map','values':'int'}", "01060261020202620400", "{'a':1,'b':2}"},
        /* more sign than needed */
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "080000000c", "0.12"},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "00", "0.00"},
        {"{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
         "5f1b3c1e0a1b4c2d8e3f0123456789ab", "'5f1b3c1e-0a1b-4c2d-8e3f-0123456789ab'"},
        {"{'type':'array','items':'null'}", "0600", "[null,null,null]"},
        {"{'type':'record','name':'R','fields':[]}", "", "{}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_decode(CASES[i].schema, CASES[i].bytes), CASES[i].json);
    }
}

static void what_is_no_valid_logical_type_is_its_plain_type(void **state)
{
    static const struct {
        const char *schema, *bytes, *json;
    } CASES[] = {
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':'2'}", "0205", "'BQ=='"},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':-2}", "0205", "'BQ=='"},
        {"{'type':'bytes','logicalType':'decimal','precision':2,'scale':3}", "0205", "'BQ=='"},
        {"{'type':'bytes','logicalType':'decimal'}", "0205", "'BQ=='"},
        {"{'type':'string','logicalType':'date'}", "0261", "'a'"},
        {"{'type':'fixed','name':'U','size':1,'logicalType':'uuid'}", "05", "'BQ=='"},
        /* years with five digits, and a day's 25th hour */
        {"{'type':'long','logicalType':'timestamp-millis'}", "80f0fea1fa9d73", "253402300800000"},
        {"{'type':'int','logicalType':'date'}", "c282e602", "2932897"},
        {"{'type':'int','logicalType':'time-millis'}", "80f0b252", "86400000"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_decode(CASES[i].schema, CASES[i].bytes), CASES[i].json);
        avro_case_expect(avro_case_encode(CASES[i].schema, CASES[i].json), CASES[i].bytes);
    }
}

static void damaged_bytes_are_refused_and_their_place_is_named(void **state)
{
    static const struct {
        const char *schema, *bytes, *error;
    } CASES[] = {
        {"'long'", "", "! the bytes end here"},
        {"'long'", "80", "! the bytes end here"},
        {"'long'", "ffffffffffffffffffff01", "! a number has more than 64 bits"},
        {"'int'", "80808080808080808001", "! has more than 32 bits"},
        {"'int'", "0200", "! 1 bytes follow the last value"},
        {"'boolean'", "02", "! is neither true nor false"},
        {"'double'", "00000000", "! the bytes end here"},
        {"'string'", "0a61", "! its size is wrong for the 1 bytes that are left"},
        {"'string'", "01", "! its size is wrong for the 0 bytes that are left"},
        {"['null','int']", "04", "! is none of the 2 types of a union"},
        {"{'type':'enum','name':'E','symbols':['A']}", "01", "! is none of the 1 symbols"},
        {"{'type':'array','items':{'type':'record','name':'R','fields':[{'name':'city','type':"
         "{'type':'map','values':'string'}}]}}",
         "0400020261", "! [1].city[0]: the bytes end here"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        avro_case_expect(avro_case_decode(CASES[i].schema, CASES[i].bytes), CASES[i].error);
    }
}

static void a_record_that_is_cut_short_is_refused_wherever_the_cut_is(void **state)
{
    (void)state;
    for (size_t size = 0; size < sizeof(ORDER_BYTES) - 1; size += 2) {
        char *cut = mem_print("%.*s", (int)size, ORDER_BYTES);
        char *answer = avro_case_decode(ORDER_SCHEMA, cut);

        assert_int_equal(answer[0], '!');
        free(answer);
        free(cut);
    }
}

/* Each of these would take years, or more memory than there is. */
static void a_few_bytes_cannot_ask_for_endless_work(void **state)
{
    static const char *const SCHEMAS[] = {
        "{'type':'array','items':'null'}",
        "{'type':'array','items':{'type':'fixed','name':'F','size':0}}",
        "{'type':'array','items':{'type':'record','name':'R','fields':[]}}",
        ("{'type':'array','items':"
         "{'type':'record','name':'R','fields':[{'name':'a','type':'null'}]}}"),
    };
    char *schema = mem_text("'null'"); /* then each type has the one before twice: 2^40 nulls */
    char *answer;

    (void)state;
    for (size_t i = 0; i < sizeof(SCHEMAS) / sizeof(SCHEMAS[0]); i++) {
        answer = avro_case_decode(SCHEMAS[i], "80808080808080808001");
        assert_non_null(strstr(answer, "too many values that take no bytes"));
        free(answer);
    }
    for (int i = 0; i < 40; i++) {
        char *name = i == 0 ? mem_text("null") : mem_print("R%d", i - 1);
        char *outer = mem_print("{'type':'record','name':'R%d','fields':[{'name':'a','type':%s},"
                                "{'name':'b','type':'%s'}]}",
                                i, schema, name);

        free(name);
        free(schema);
        schema = outer;
    }
    answer = avro_case_decode(schema, "");
    assert_non_null(strstr(answer, "too many values that take no bytes"));
    free(answer);
    free(schema);
}

static void values_are_inside_each_other_only_so_far(void **state)
{
    static const char SCHEMA[] = "{'type':'record','name':'R','fields':[{'name':'a','type':'R'}]}";
    char *answer = avro_case_decode(SCHEMA, "");

    (void)state;
    assert_non_null(strstr(answer, ".a.a.a: more than 200 values are inside each other"));
    free(answer);
}

static void a_few_bytes_cannot_ask_for_endless_json(void **state)
{
    char *schema = mem_print("{'type':'array','items':{'type':'record','name':'R','fields':"
                             "[{'name':'f%0900d','type':'null'}]}}",
                             0);
    char *answer = avro_case_decode(schema, "80800800"); /* 65,536 items */

    (void)state;
    assert_non_null(strstr(answer, "too large as JSON: the limit is 32 MiB"));
    free(answer);
    free(schema);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_is_read_and_written_as_others_do),
        cmocka_unit_test(of_a_key_that_a_map_has_twice_the_last_value_counts),
        cmocka_unit_test(each_type_has_its_json),
        cmocka_unit_test(other_forms_of_the_bytes_are_read),
        cmocka_unit_test(what_is_no_valid_logical_type_is_its_plain_type),
        cmocka_unit_test(damaged_bytes_are_refused_and_their_place_is_named),
        cmocka_unit_test(a_record_that_is_cut_short_is_refused_wherever_the_cut_is),
        cmocka_unit_test(a_few_bytes_cannot_ask_for_endless_work),
        cmocka_unit_test(values_are_inside_each_other_only_so_far),
        cmocka_unit_test(a_few_bytes_cannot_ask_for_endless_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
