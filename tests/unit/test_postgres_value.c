/* What a value becomes for a column of each type. Both sides are as a line of COPY has them. */
#include "postgres/postgres_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void assert_becomes(const char *type, const char *value, const char *expected)
{
    struct json_writer line = {0};
    struct bytes bytes = {.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};

    postgres_value_put(&line, postgres_value_kind(type), bytes);
    json_put(&line, "", 1);
    assert_string_equal(line.at, expected);
    if (value != NULL && postgres_value_stays(postgres_value_kind(type), bytes)) {
        assert_string_equal(value, expected);
    }
    json_writer_deinit(&line);
}

static void most_values_stay(void **state)
{
    (void)state;
    assert_becomes("text", "a\\tb", "a\\tb");
    assert_becomes("numeric", "1.500", "1.500");
    assert_becomes("jsonb", "[1]", "[1]");
    assert_becomes("_int4", NULL, "\\N");
    assert_becomes("int4", "", "");
}

static void a_whole_number_loses_its_fraction(void **state)
{
    (void)state;
    assert_becomes("int8", "-700.00", "-700");
    assert_becomes("int8", "700", "700");
    assert_becomes("int8", "7.50", "7.50");
    assert_becomes("int8", ".0", ".0");
}

static void a_whole_number_is_a_time_in_milliseconds(void **state)
{
    (void)state;
    assert_becomes("timestamptz", "1500", "1970-01-01T00:00:01.500Z");
    assert_becomes("timestamp", "-1", "1969-12-31T23:59:59.999Z");
    assert_becomes("timestamptz", "2026-03-01", "2026-03-01");
    assert_becomes("timestamptz", "1700000000000000", "1700000000000000");
}

static void only_exact_base64_is_decoded(void **state)
{
    (void)state;
    assert_becomes("bytea", "AAH/", "\\\\x0001ff");
    assert_becomes("bytea", "abc=", "\\\\x69b7");
    assert_becomes("bytea", "abd=", "abd=");
    assert_becomes("bytea", "abc", "abc");
    assert_becomes("bytea", "\\\\x00", "\\\\x00");
}

static void a_list_becomes_an_array(void **state)
{
    (void)state;
    assert_becomes("_int4", "[[1,2],[3,null]]", "{{\"1\",\"2\"},{\"3\",NULL}}");
    assert_becomes("_text", "[\"NULL\",\"a\\\\\"b\"]", "{\"NULL\",\"a\\\\\"b\"}");
    assert_becomes("_jsonb", "[[1],\"s\"]", "{\"[1]\",\"\\\\\"s\\\\\"\"}");
    assert_becomes("_text", "[]", "{}");
    assert_becomes("_text", "{a,b}", "{a,b}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_values_stay),
        cmocka_unit_test(a_whole_number_loses_its_fraction),
        cmocka_unit_test(a_whole_number_is_a_time_in_milliseconds),
        cmocka_unit_test(only_exact_base64_is_decoded),
        cmocka_unit_test(a_list_becomes_an_array),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
