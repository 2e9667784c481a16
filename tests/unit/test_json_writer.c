/* What is put comes out as JSON that others read the same. */
#include "formats/json_writer.h"

#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <yyjson.h>

static void assert_text(struct buffer *writer, const char *expected)
{
    buffer_put(writer, "", 1);
    assert_string_equal(writer->at, expected);
    buffer_reset(writer);
}

static void texts_are_quoted_and_escaped(void **state)
{
    static const struct {
        const char *text, *expected;
    } CASES[] = {
        {"", "\"\""},
        {"plain, and longer than eight bytes", "\"plain, and longer than eight bytes\""},
        {"say \"yes\"\\", "\"say \\\"yes\\\"\\\\\""},
        {"\b\t\n\f\r\x01\x1f\x7f", "\"\\b\\t\\n\\f\\r\\u0001\\u001f\x7f\""},
        {"Köln, São Paulo, 東京, 🙂", "\"Köln, São Paulo, 東京, 🙂\""},
        {"1234567\"", "\"1234567\\\"\""},
    };
    struct buffer writer = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        json_put_string(&writer, CASES[i].text, strlen(CASES[i].text));
        assert_text(&writer, CASES[i].expected);
    }
    json_put_string(&writer, "a\0b", 3);
    assert_text(&writer, "\"a\\u0000b\"");
    buffer_deinit(&writer);
}

static void what_is_not_utf_8_becomes_a_letter_that_says_so(void **state)
{
    struct buffer writer = {0};

    (void)state;
    json_put_string(&writer, "K\xf6ln", 4);
    assert_text(&writer, "\"K\xEF\xBF\xBDln\"");
    json_put_string(&writer, "cut \xc3", 5);
    assert_text(&writer, "\"cut \xEF\xBF\xBD\"");
    json_put_string(&writer, "ö\xffö", 5);
    assert_text(&writer, "\"ö\xEF\xBF\xBDö\"");
    buffer_deinit(&writer);
}

/* One byte of each value at each place of a text: what looks at eight bytes at a time must not miss
 * one. */
static void every_byte_is_escaped_wherever_it_stands(void **state)
{
    struct buffer writer = {0};

    (void)state;
    for (size_t place = 0; place < 20; place++) {
        for (int byte = 0; byte < 0x80; byte++) {
            char text[20];
            yyjson_doc *doc;

            memset(text, 'a', sizeof(text));
            text[place] = (char)byte;
            json_put_string(&writer, text, sizeof(text));
            doc = yyjson_read(writer.at, writer.size, 0);
            assert_non_null(doc);
            assert_int_equal(yyjson_get_len(yyjson_doc_get_root(doc)), sizeof(text));
            assert_memory_equal(yyjson_get_str(yyjson_doc_get_root(doc)), text, sizeof(text));
            yyjson_doc_free(doc);
            buffer_reset(&writer);
        }
    }
    buffer_deinit(&writer);
}

static void whole_numbers_have_all_their_digits(void **state)
{
    struct buffer writer = {0};

    (void)state;
    json_put_int(&writer, INT64_MIN);
    assert_text(&writer, "-9223372036854775808");
    json_put_int(&writer, INT64_MAX);
    assert_text(&writer, "9223372036854775807");
    json_put_int(&writer, 0);
    assert_text(&writer, "0");
    json_put_uint(&writer, UINT64_MAX);
    assert_text(&writer, "18446744073709551615");
    buffer_deinit(&writer);
}

static void real_numbers_are_short_and_read_back_the_same(void **state)
{
    static const struct {
        double number;
        const char *expected;
    } DOUBLES[] = {
        {1, "1.0"},         {0.1, "0.1"},
        {-12.5, "-12.5"},   {1234567.891, "1234567.891"},
        {1e300, "1e300"},   {0.1 + 0.2, "0.30000000000000004"},
        {NAN, "\"NaN\""},   {INFINITY, "\"Infinity\""},
        {-0.0, "-0.0"},     {-INFINITY, "\"-Infinity\""},
        {5e-324, "5e-324"}, {DBL_MAX, "1.7976931348623157e308"},
    };
    static const struct {
        float number;
        const char *expected;
    } FLOATS[] = {
        {1, "1.0"},          {0.1F, "0.1"},
        {-19.99F, "-19.99"}, {0.33333334F, "0.33333334"},
        {1e-10F, "1e-10"},   {FLT_MAX, "3.4028235e38"},
        {0, "0.0"},          {16777216, "16777216.0"},
        {NAN, "\"NaN\""},    {-INFINITY, "\"-Infinity\""},
    };
    struct buffer writer = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(DOUBLES) / sizeof(DOUBLES[0]); i++) {
        json_put_double(&writer, DOUBLES[i].number);
        assert_text(&writer, DOUBLES[i].expected);
    }
    for (size_t i = 0; i < sizeof(FLOATS) / sizeof(FLOATS[0]); i++) {
        json_put_float(&writer, FLOATS[i].number);
        assert_text(&writer, FLOATS[i].expected);
    }
    for (uint32_t bits = 1; bits < 0x7f800000; bits += 99991) {
        float number;

        memcpy(&number, &bits, sizeof(number));
        json_put_float(&writer, number);
        buffer_put(&writer, "", 1);
        assert_true(strtof(writer.at, NULL) == number);
        buffer_reset(&writer);
    }
    buffer_deinit(&writer);
}

static void bytes_become_base64(void **state)
{
    static const char *const CASES[][2] = {
        {"", "\"\""},        {"f", "\"Zg==\""},          {"fo", "\"Zm8=\""},
        {"foo", "\"Zm9v\""}, {"foobar", "\"Zm9vYmFy\""}, {"\xff\xfe\xfb", "\"//77\""},
    };
    static const char *const WRONG[] = {"A", "AAAAA", "A===", "A=AA", "Zg=", "Z g=", "Zm_v"};
    struct buffer writer = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        json_put_base64(&writer, CASES[i][0], strlen(CASES[i][0]));
        assert_text(&writer, CASES[i][1]);
        assert_true(json_read_base64(&writer, CASES[i][1] + 1, strlen(CASES[i][1]) - 2, true));
        assert_text(&writer, CASES[i][0]);
    }
    for (size_t i = 0; i < sizeof(WRONG) / sizeof(WRONG[0]); i++) {
        assert_false(json_read_base64(&writer, WRONG[i], strlen(WRONG[i]), true));
        assert_int_equal(writer.size, 0);
    }
    buffer_deinit(&writer);
}

/* If each byte began a new search for the run's end, this would take hours. */
static void a_long_run_of_bytes_that_are_not_utf_8_is_read_once(void **state)
{
    enum { SIZE = 4 << 20 };
    static char bytes[SIZE];
    struct buffer writer = {0};

    (void)state;
    memset(bytes, 0xFF, SIZE);
    assert_false(json_put_exact_string(&writer, bytes, SIZE));
    assert_int_equal(writer.size, SIZE + 2);
    buffer_deinit(&writer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts_are_quoted_and_escaped),
        cmocka_unit_test(what_is_not_utf_8_becomes_a_letter_that_says_so),
        cmocka_unit_test(a_long_run_of_bytes_that_are_not_utf_8_is_read_once),
        cmocka_unit_test(every_byte_is_escaped_wherever_it_stands),
        cmocka_unit_test(whole_numbers_have_all_their_digits),
        cmocka_unit_test(real_numbers_are_short_and_read_back_the_same),
        cmocka_unit_test(bytes_become_base64),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
