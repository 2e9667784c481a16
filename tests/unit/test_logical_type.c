/* What a value of a logical type becomes for each kind of column. In all texts here, ' stands for
 * ". */
#include "table/change/change.h"
#include "table/value/logical_type.h"

#include "base/count.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <yyjson.h>

#include <cmocka.h>

#define SAME "(as it is)"

struct example {
    enum field_kind type;
    int digits;
    enum column_kind column;
    const char *json;
    const char *form; /* bytes are in hex; behind a ! stand words of the fault */
};

static char *with_quotes(const char *text)
{
    char *copy = mem_text(text);

    for (char *at = copy; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return copy;
}

static yyjson_doc *must_read(const char *json)
{
    char *text = with_quotes(json);
    yyjson_doc *doc = change_json_read((struct bytes){.at = text, .size = (int64_t)strlen(text)});

    assert_non_null(doc);
    free(text);
    return doc;
}

/* Frees `out`. `fault`: NULL = there is none. */
static void assert_form(const char *json, struct buffer *out, const char *fault,
                        const char *expected)
{
    char *wanted = with_quotes(expected);

    buffer_put(out, "", 1);
    if (fault != NULL ? wanted[0] != '!' || strstr(fault, wanted + 1) == NULL
                      : strcmp(out->at, wanted) != 0) {
        fail_msg("%s means %s, and not %s", json, fault != NULL ? fault : out->at, wanted);
    }
    buffer_deinit(out);
    free(wanted);
}

static void assert_examples(const struct example *examples, size_t count)
{
    for (const struct example *example = examples; example < examples + count; example++) {
        const struct field_type type = {.kind = example->type, .digits = example->digits};
        struct conversion conversion = {.kind = example->column};
        yyjson_doc *doc = must_read(example->json);
        struct buffer out = {0};
        enum logical_form form =
            logical_type_put(&conversion, &type, yyjson_doc_get_root(doc), &out);

        if (form == LOGICAL_SAME) {
            buffer_put(&out, SAME, strlen(SAME));
        } else if (form == LOGICAL_BYTES) {
            struct buffer bytes = out;
            char hex[3];

            out = (struct buffer){0};
            for (size_t i = 0; i < bytes.size; i++) {
                snprintf(hex, sizeof(hex), "%02x", (unsigned char)bytes.at[i]);
                buffer_put(&out, hex, 2);
            }
            buffer_deinit(&bytes);
        }
        assert_int_equal(form == LOGICAL_NONE, conversion.fault != NULL);
        assert_form(example->json, &out, conversion.fault, example->form);
        yyjson_doc_free(doc);
    }
}

static void decimals_keep_each_digit(void **state)
{
    static const struct example EXAMPLES[] = {
        {FIELD_DECIMAL, 2, COLUMN_DECIMAL, "'B88='", "19.99"},
        {FIELD_DECIMAL, 2, COLUMN_TEXT, "'1234'", "-26588.24"},
        {FIELD_DECIMAL, 2, COLUMN_DECIMAL, "'AA=='", "0.00"},
        {FIELD_DECIMAL, 3, COLUMN_DECIMAL, "'/w=='", "-0.001"},
        {FIELD_DECIMAL, 0, COLUMN_DECIMAL, "'gA=='", "-128"},
        {FIELD_DECIMAL, 0, COLUMN_DECIMAL, "'AQAAAAAAAAAA'", "18446744073709551616"},
        {FIELD_DECIMAL, -2, COLUMN_DECIMAL, "'/w=='", "-100"},
        {FIELD_DECIMAL, -2, COLUMN_DECIMAL, "'AA=='", "0"},
        {FIELD_DECIMAL, 2, COLUMN_DECIMAL, "19.99", SAME},
        {FIELD_DECIMAL, 2, COLUMN_DECIMAL, "''", "!base64"},
        {FIELD_DECIMAL, 2, COLUMN_DECIMAL, "'19.99'", "!base64"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'scale':5,'value':'BMsv'}", "3.14159"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "'NaN'", SAME},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'value':'AQ=='}", "!no scale"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'scale':1.5,'value':'AQ=='}", "!no scale"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'scale':1}", "!base64"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'scale':1001,'value':'AQ=='}",
         "!1000 digits"},
        {FIELD_VARIABLE_DECIMAL, 0, COLUMN_DECIMAL, "{'scale':-9223372036854775808,'value':'AQ=='}",
         "!1000 digits"},
    };

    (void)state;
    assert_examples(EXAMPLES, COUNT(EXAMPLES));
}

static void days_reach_from_before_christ_to_infinity(void **state)
{
    static const struct example EXAMPLES[] = {
        {FIELD_DATE, 0, COLUMN_DATE, "20811", "2026-12-24"},
        {FIELD_DATE, 0, COLUMN_TEXT, "-1", "1969-12-31"},
        {FIELD_DATE, 0, COLUMN_DATE, "-719162", "0001-01-01"},
        {FIELD_DATE, 0, COLUMN_DATE, "-719163", "0001-12-31 BC"},
        {FIELD_DATE, 0, COLUMN_TEXT, "-719163", "0000-12-31"},
        {FIELD_DATE, 0, COLUMN_DATE, "2932897", "10000-01-01"},
        {FIELD_DATE, 0, COLUMN_DATE, "2145042905", "5874897-12-31"},
        {FIELD_DATE, 0, COLUMN_DATE, "2147483647", "infinity"},
        {FIELD_DATE, 0, COLUMN_DATE, "-2147483648", "-infinity"},
        {FIELD_DATE, 0, COLUMN_INTEGER, "20811", SAME},
        {FIELD_DATE, 0, COLUMN_DATE, "'2026-12-24'", SAME},
        {FIELD_DATE, 0, COLUMN_DATE, "'-0043-03-15'", "0044-03-15 BC"},
        {FIELD_DATE, 0, COLUMN_DATE, "''", SAME},
        {FIELD_DATE, 0, COLUMN_DATE, "{'year':2026,'month':12,'day':24}", "2026-12-24"},
        {FIELD_DATE, 0, COLUMN_DATE, "1.5", "!no whole number"},
        {FIELD_DATE, 0, COLUMN_DATE, "true", "!no whole number"},
    };

    (void)state;
    assert_examples(EXAMPLES, COUNT(EXAMPLES));
}

static void times_go_by_their_unit(void **state)
{
    static const struct example EXAMPLES[] = {
        {FIELD_TIME, 3, COLUMN_TIME, "49500123", "13:45:00.123"},
        {FIELD_TIME, 6, COLUMN_TIME, "49500123456", "13:45:00.123456"},
        {FIELD_TIME, 9, COLUMN_TIME, "1", "00:00:00.000000001"},
        {FIELD_TIME, 6, COLUMN_TIME, "86400000000", "24:00:00.000000"},
        {FIELD_TIME, 6, COLUMN_INTERVAL, "-3020399000000", "-838:59:59.000000"},
        {FIELD_TIME, 0, COLUMN_INTERVAL, "'13:45:00Z'", "13:45:00"},
        {FIELD_TIME, 0, COLUMN_TIME, "{'hours':13,'nanos':5}", "13:00:00.000000005"},
        {FIELD_DURATION, 6, COLUMN_INTERVAL, "5400000000", "01:30:00.000000"},
        {FIELD_DURATION, 6, COLUMN_INTERVAL, "-9223372036854775808", "-2562047788:00:54.775808"},
        {FIELD_DURATION, 0, COLUMN_INTERVAL, "1.5", "1.5"},
        {FIELD_DURATION, 0, COLUMN_TEXT, "1.5", SAME},
        {FIELD_TIMESTAMP, 6, COLUMN_TIMESTAMP, "1798119900123456", "2026-12-24T13:45:00.123456"},
        {FIELD_TIMESTAMP, 6, COLUMN_INSTANT, "1798119900123456", "2026-12-24T13:45:00.123456Z"},
        {FIELD_TIMESTAMP, 3, COLUMN_TIMESTAMP, "-1", "1969-12-31T23:59:59.999"},
        {FIELD_TIMESTAMP, 9, COLUMN_TEXT, "1", "1970-01-01T00:00:00.000000001"},
        {FIELD_INSTANT, 3, COLUMN_TEXT, "1500", "1970-01-01T00:00:01.500Z"},
        {FIELD_TIMESTAMP, 3, COLUMN_TIMESTAMP, "-62135596800001", "0001-12-31T23:59:59.999 BC"},
        {FIELD_TIMESTAMP, 6, COLUMN_TIMESTAMP, "9223372036825200000", "infinity"},
        {FIELD_TIMESTAMP, 3, COLUMN_TIMESTAMP, "-9223372036854775808", "-infinity"},
        {FIELD_TIMESTAMP, 3, COLUMN_TIMESTAMP, "9000000000000000000",
         "285200616-07-24T16:00:00.000"},
        {FIELD_TIMESTAMP, 6, COLUMN_DECIMAL, "1", SAME},
        {FIELD_TIMESTAMP, 6, COLUMN_TIMESTAMP, "9223372036854775808", "!64 bits"},
        {FIELD_TIMESTAMP, 6, COLUMN_TIMESTAMP, "{}", "!no whole number"},
        {FIELD_INSTANT, 0, COLUMN_INSTANT, "'2026-12-24T13:45:00+01:00'", SAME},
        {FIELD_INSTANT, 0, COLUMN_INSTANT, "'-infinity'", SAME},
        {FIELD_ZONED_TIME, 0, COLUMN_TIME, "'13:45:00Z'", SAME},
    };

    (void)state;
    assert_examples(EXAMPLES, COUNT(EXAMPLES));
}

static void bits_bytes_shapes_and_documents_go_by_their_column(void **state)
{
    static const struct example EXAMPLES[] = {
        {FIELD_BITS, 10, COLUMN_BITS, "'AwI='", "1000000011"},
        {FIELD_BITS, 12, COLUMN_TEXT, "'Aw=='", "000000000011"},
        {FIELD_BITS, 3, COLUMN_BITS, "''", "000"},
        {FIELD_BITS, 10, COLUMN_INTEGER, "'AwI='", "515"},
        {FIELD_BITS, 64, COLUMN_DECIMAL, "'//////////8='", "18446744073709551615"},
        {FIELD_BITS, 0, COLUMN_INTEGER, "'AAAAAAAAAAAB'", "!more than 64 bits"},
        {FIELD_BITS, 2147483647, COLUMN_BITS, "'BQ=='", "101"},
        {FIELD_BITS, 8, COLUMN_BITS, "'?'", "!base64"},
        {FIELD_BOOLEAN, 0, COLUMN_BITS, "true", "1"},
        {FIELD_BYTES, 0, COLUMN_BYTES, "'AAH/'", "0001ff"},
        {FIELD_BYTES, 0, COLUMN_BYTES, "''", ""},
        {FIELD_BYTES, 0, COLUMN_TEXT, "'AAH/'", SAME},
        {FIELD_BYTES, 0, COLUMN_BYTES, "'\\\\x00'", SAME},
        {FIELD_POINT, 0, COLUMN_POINT, "{'x':1.5,'y':'NaN'}", "(1.5,NaN)"},
        {FIELD_POINT, 0, COLUMN_POINT, "{'x':1.5}", "!needs x and y"},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'wkb':'AQEAAAD/','srid':4326}",
         "0101000020E6100000FF"},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'wkb':'AAAAAAH/','srid':4326}",
         "0020000001000010E6FF"},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'wkb':'AQEAACDmEAAA/w==','srid':4326}",
         "0101000020E6100000FF"},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'wkb':'AAH/','srid':4326}", "0001FF"},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'wkb':'AAH/','srid':null}", "0001FF"},
        {FIELD_GEOMETRY, 0, COLUMN_BYTES, "{'wkb':'AAH/','srid':4326}", "0001ff"},
        {FIELD_GEOMETRY, 0, COLUMN_JSON, "{'wkb':'AAH/'}", SAME},
        {FIELD_GEOMETRY, 0, COLUMN_GEOMETRY, "{'srid':4326}", "!needs its wkb"},
        {FIELD_JSON, 0, COLUMN_JSON, "'{\\'a\\':1}'", "{'a':1}"},
        {FIELD_JSON, 0, COLUMN_TEXT, "'{\\'a\\':1}'", SAME},
        {FIELD_JSON, 0, COLUMN_HSTORE, "'{\\'a\\':null,\\'b\\':1}'", "'a'=>NULL,'b'=>'1'"},
        {FIELD_JSON, 0, COLUMN_HSTORE, "'a=>1'", SAME},
        {FIELD_MAP, 0, COLUMN_HSTORE, "{'q\\'':'\\\\'}", "'q\\''=>'\\\\'"},
    };

    (void)state;
    assert_examples(EXAMPLES, COUNT(EXAMPLES));
}

#define DAY      "'type':'int32','name':'io.debezium.time.Date'"
#define DOCUMENT "'type':'string','name':'io.debezium.data.Json'"

static void a_value_becomes_the_same_wherever_it_stands(void **state)
{
    static const struct {
        const char *schema, *json, *form;
    } CASES[] = {
        {"{'type':'array','items':{" DAY "}}", "[1,null,[2]]",
         "['1970-01-02',null,['1970-01-03']]"},
        {"{'type':'map','keys':{'type':'string'},'values':{" DAY "}}", "{'a':1}",
         "{'a':'1970-01-02'}"},
        {"{'type':'struct','fields':[{'field':'d'," DAY "}]}", "{'d':1,'n':1.50}",
         "{'d':'1970-01-02','n':1.50}"},
        {"{'type':'array','items':{" DAY "}}", "[1,true]", "!no whole number"},
        {"{'type':'array','items':{" DOCUMENT "}}", "['[1]','2']", "[[1],2]"},
        {"{'type':'array','items':{" DOCUMENT "}}", "['1,2']", "!no JSON"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        struct conversion conversion = {.kind = COLUMN_JSON};
        yyjson_doc *schema = must_read(CASES[i].schema);
        yyjson_doc *doc = must_read(CASES[i].json);
        struct field_type type = {0};
        struct buffer out = {0};
        bool ok;

        field_type_read_connect(&type, yyjson_doc_get_root(schema));
        assert_true(logical_type_may_differ(&type));
        ok = logical_type_put_json(&conversion, &type, yyjson_doc_get_root(doc), &out);
        assert_form(CASES[i].json, &out, ok ? NULL : conversion.fault, CASES[i].form);
        field_type_deinit(&type);
        yyjson_doc_free(schema);
        yyjson_doc_free(doc);
    }
}

static void without_a_schema_the_column_tells_the_type(void **state)
{
    static const struct {
        const char *column, *json;
        bool is_from_mysql;
        enum field_kind type;
        int digits;
    } CASES[] = {
        {"numeric(12,2)", "'1234'", false, FIELD_DECIMAL, 2},
        {"numeric(12)", "'1234'", false, FIELD_DECIMAL, 0},
        {"numeric(12,2)[]", "['1234']", false, FIELD_DECIMAL, 2},
        {"numeric", "{}", false, FIELD_VARIABLE_DECIMAL, 0},
        {"money", "'1234'", false, FIELD_DECIMAL, 2},
        {"timestamp without time zone", "1", false, FIELD_TIMESTAMP, 6},
        {"timestamp(3) without time zone", "1", false, FIELD_TIMESTAMP, 3},
        {"time(3) without time zone", "1", false, FIELD_TIME, 3},
        {"time(3) without time zone", "1", true, FIELD_TIME, 6},
        {"interval", "1", false, FIELD_DURATION, 6},
        {"bit(10)", "'AwI='", false, FIELD_BITS, 10},
        {"bytea", "{'wkb':''}", false, FIELD_GEOMETRY, 0},
        {"jsonb", "'1'", false, FIELD_JSON, 0},
        {"date", "[1]", false, FIELD_ANY, 0},
        {"text", "1", false, FIELD_ANY, 0},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        char *text = mem_print("{\"name\":\"t\",\"database\":true,\"keys\":[],"
                               "\"columns\":[{\"name\":\"a\",\"type\":\"%s\"}]}",
                               CASES[i].column);
        struct table_def *def = table_def_new(text);
        yyjson_doc *doc = must_read(CASES[i].json);
        struct field_type type = {0};

        assert_int_equal(logical_type_by_column(&def->columns[0], yyjson_doc_get_root(doc),
                                                CASES[i].is_from_mysql, &type),
                         CASES[i].type != FIELD_ANY);
        assert_int_equal(type.kind, CASES[i].type);
        assert_int_equal(type.digits, CASES[i].digits);
        yyjson_doc_free(doc);
        table_def_free(def);
        free(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decimals_keep_each_digit),
        cmocka_unit_test(days_reach_from_before_christ_to_infinity),
        cmocka_unit_test(times_go_by_their_unit),
        cmocka_unit_test(bits_bytes_shapes_and_documents_go_by_their_column),
        cmocka_unit_test(a_value_becomes_the_same_wherever_it_stands),
        cmocka_unit_test(without_a_schema_the_column_tells_the_type),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
