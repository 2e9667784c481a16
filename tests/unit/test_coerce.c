/* What a value without a type becomes for a column of PostgreSQL. */
#include "table/value/coerce.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define NO_UNIT "a number without a unit. Convert it to a time in your SQL"

static void assert_coerces(const char *type, const char *value, bool is_text, const char *expected)
{
    char *json = mem_print("{\"name\":\"t\",\"database\":true,\"utc\":true,"
                           "\"columns\":[{\"name\":\"c\",\"type\":\"%s\"}]}",
                           type);
    struct table_def *def = table_def_new(json);
    struct buffer room = {0};
    struct bytes found = {.at = value, .size = (int64_t)strlen(value)};
    char *text;

    found = coerce_value(def, &def->columns[0], found, is_text, &room);
    text = mem_print("%.*s", (int)found.size, found.at);
    assert_string_equal(text, expected);
    if (!coerce_applies_to(&def->columns[0])) {
        assert_string_equal(value, expected);
    }
    free(text);
    buffer_deinit(&room);
    table_def_free(def);
    free(json);
}

static void assert_becomes(const char *type, const char *value, const char *expected)
{
    assert_coerces(type, value, false, expected);
}

static void most_values_stay(void **state)
{
    (void)state;
    assert_becomes("text", "a\tb", "a\tb");
    assert_becomes("numeric", "1.500", "1.500");
    assert_becomes("jsonb", "[1]", "[1]");
    assert_becomes("integer", "", "");
}

static void a_whole_number_loses_its_fraction(void **state)
{
    (void)state;
    assert_becomes("bigint", "-700.00", "-700");
    assert_becomes("bigint", "700", "700");
    assert_becomes("bigint", "7.50", "7.50");
    assert_becomes("bigint", ".0", ".0");
}

static void a_whole_number_is_a_time_in_milliseconds(void **state)
{
    (void)state;
    assert_becomes("timestamp with time zone", "1500", "1970-01-01T00:00:01.500Z");
    assert_becomes("timestamp(3) without time zone", "-1", "1969-12-31T23:59:59.999Z");
    assert_becomes("timestamp with time zone", "2026-03-01", "2026-03-01");
    assert_becomes("timestamp with time zone", "1700000000000000", NO_UNIT);
    assert_becomes("timestamp with time zone", "1700000000", NO_UNIT);
    assert_becomes("interval", "5", NO_UNIT);
}

static void an_offset_and_a_signed_year_keep_their_meaning(void **state)
{
    (void)state;
    assert_becomes("timestamp without time zone", "2026-06-01T01:00:00.5+02:00",
                   "2026-05-31T23:00:00.500Z");
    assert_becomes("timestamp with time zone", "+10000-01-01T04:59:59Z", "10000-01-01T04:59:59Z");
    assert_becomes("date", "-0001-01-01", "0002-01-01 BC");
}

static void a_text_that_is_a_day_is_no_number(void **state)
{
    (void)state;
    assert_coerces("timestamp with time zone", "20261224", true, "20261224");
    assert_coerces("timestamp with time zone", "1700000000000", true, "2023-11-14T22:13:20Z");
}

static void only_exact_base64_is_decoded(void **state)
{
    (void)state;
    assert_becomes("bytea", "AAH/", "\\x0001ff");
    assert_becomes("bytea", "abc=", "\\x69b7");
    assert_becomes("bytea", "abd=", "abd=");
    assert_becomes("bytea", "abc", "abc");
    assert_becomes("bytea", "\\x00", "\\x00");
}

static void a_list_becomes_an_array(void **state)
{
    (void)state;
    assert_becomes("integer[]", "[[1,2],[3,null]]", "{{\"1\",\"2\"},{\"3\",NULL}}");
    assert_becomes("text[]", "[\"NULL\",\"a\\\"b\"]", "{\"NULL\",\"a\\\"b\"}");
    assert_becomes("jsonb[]", "[[1],\"s\"]", "{\"[1]\",\"\\\"s\\\"\"}");
    assert_becomes("text[]", "[]", "{}");
    assert_becomes("text[]", "{a,b}", "{a,b}");
}

static void an_item_is_coerced_like_a_single_value(void **state)
{
    (void)state;
    assert_becomes("bigint[]", "[7.0]", "{\"7\"}");
    assert_becomes("bytea[]", "[\"AAH/\"]", "{\"\\\\x0001ff\"}");
    assert_becomes("timestamp with time zone[]", "[1500,\"20261224\"]",
                   "{\"1970-01-01T00:00:01.500Z\",\"20261224\"}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_values_stay),
        cmocka_unit_test(a_whole_number_loses_its_fraction),
        cmocka_unit_test(a_whole_number_is_a_time_in_milliseconds),
        cmocka_unit_test(an_offset_and_a_signed_year_keep_their_meaning),
        cmocka_unit_test(a_text_that_is_a_day_is_no_number),
        cmocka_unit_test(only_exact_base64_is_decoded),
        cmocka_unit_test(a_list_becomes_an_array),
        cmocka_unit_test(an_item_is_coerced_like_a_single_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
