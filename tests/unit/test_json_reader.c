/* Texts that are read by the shape of an earlier one: each has the tree that yyjson makes of it. */
#include "formats/json_reader.h"
#include "formats/json_shape.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { TEXT_SIZE = 2 * JSON_SHAPE_BYTES_MAX };

/* A scalar stands for each @. */
static const char *const SHAPES[] = {
    "@",
    " [@,@] ",
    "{}",
    "{\"a\":@}",
    "[[],{},@,[{\"\":@}]]",
    "{ \"größe\" :\t@ ,\r\n\"a name of many, many: [{bytes}]\": {\"b\":[@, @]}, \"sixteen\":  @}\n",
};

static const char *const SCALARS[] = {
    "0",
    "-0",
    "17",
    "-1.50",
    "1e5",
    "0.1E-07",
    "2e+999",
    "123456789012345678901234567890",
    "true",
    "false",
    "null",
    "\"\"",
    "\":\"",
    "\"},{ ]\"",
    "\"sixteen letters.\"",
    "\"a string that is longer than 32 bytes\"",
};

/* The scalars follow each other from `first` on. Returns the size. */
static size_t text_make(const char *shape, size_t first, char *text)
{
    char *to = text;

    for (; *shape != '\0'; shape++) {
        to = *shape == '@' ? stpcpy(to, SCALARS[first++ % COUNT(SCALARS)]) : mempcpy(to, shape, 1);
    }
    return (size_t)(to - text);
}

static void assert_tree(yyjson_val *root, const char *text, size_t size)
{
    yyjson_doc *doc = yyjson_read(text, size, YYJSON_READ_NUMBER_AS_RAW);

    if (doc == NULL || !yyjson_equals(root, yyjson_doc_get_root(doc))) {
        fail_msg("%.*s", (int)size, text);
    }
    for (size_t i = 0; i < yyjson_doc_get_val_count(doc); i++) {
        if (yyjson_is_str(root + i) || yyjson_is_raw(root + i)) { /* a zero byte ends it */
            assert_int_equal(strlen(unsafe_yyjson_get_str(root + i)), yyjson_get_len(root + i));
        }
    }
    yyjson_doc_free(doc);
}

static void any_scalar_takes_the_place_of_any_other(void **state)
{
    char text[TEXT_SIZE];

    (void)state;
    for (size_t n = 0; n < COUNT(SHAPES) * COUNT(SCALARS); n++) {
        const char *form = SHAPES[n / COUNT(SCALARS)];
        struct json_shape *shape = json_shape_new(text, text_make(form, n, text));

        for (size_t other = 0; other < COUNT(SCALARS); other++) {
            size_t size = text_make(form, other, text);

            assert_tree(json_shape_read(shape, text, size), text, size);
        }
        json_shape_free(shape);
    }
}

static void assert_right_if_read(struct json_shape *shape, const char *text, size_t size)
{
    yyjson_val *root = json_shape_read(shape, text, size);

    if (root != NULL) {
        assert_tree(root, text, size);
    }
}

/* At each place the text ends, or a byte is missing, added or changed. */
static void a_spoilt_text_is_refused_or_read_rightly(void **state)
{
    static const char BYTES[] = "\"\\,]}01-+.e \x1f\x7f\x80"; /* and the zero byte */
    char text[TEXT_SIZE];
    char spoilt[TEXT_SIZE];

    (void)state;
    for (size_t n = 0; n < COUNT(SHAPES) * COUNT(SCALARS); n++) {
        size_t size = text_make(SHAPES[n / COUNT(SCALARS)], n, text);
        struct json_shape *shape = json_shape_new(text, size);

        for (size_t at = 0; at <= size; at++) {
            assert_right_if_read(shape, text, at);
            memcpy(spoilt, text, at);
            for (size_t gone = 0; gone <= 1 && at + gone <= size; gone++) {
                memcpy(spoilt + at, text + at + gone, size - at - gone);
                assert_right_if_read(shape, spoilt, size - gone);
                memcpy(spoilt + at + 1, text + at + gone, size - at - gone);
                for (size_t i = 0; i < sizeof(BYTES); i++) {
                    spoilt[at] = BYTES[i];
                    assert_right_if_read(shape, spoilt, size - gone + 1);
                }
            }
        }
        json_shape_free(shape);
    }
}

static void a_shape_ends_at_its_limits(void **state)
{
    char text[TEXT_SIZE];
    struct json_shape *shape;

    (void)state;
    assert_null(json_shape_new("", 0));
    assert_null(json_shape_new("[1", 2));
    assert_null(json_shape_new("\"\\n\"", 4));
    memset(text, '1', sizeof(text));
    assert_null(json_shape_new(text, JSON_SHAPE_BYTES_MAX + 1));
    shape = json_shape_new(text, JSON_SHAPE_BYTES_MAX);
    assert_tree(json_shape_read(shape, text, JSON_SHAPE_BYTES_MAX), text, JSON_SHAPE_BYTES_MAX);
    assert_null(json_shape_read(shape, text, JSON_SHAPE_BYTES_MAX + 1));
    text[0] = '"'; /* never closed */
    assert_null(json_shape_read(shape, text, JSON_SHAPE_BYTES_MAX));
    json_shape_free(shape);

    for (size_t items = 1; items <= JSON_SHAPE_VALUES_MAX; items++) {
        text[2 * items - 2] = items == 1 ? '[' : ',';
        text[2 * items] = ']';
        shape = json_shape_new(text, 2 * items + 1);
        assert_int_equal(shape != NULL, items < JSON_SHAPE_VALUES_MAX);
        json_shape_free(shape);
    }
}

/* Returns the number of the last text's shape. */
static uint64_t read_some(struct json_reader *reader, const char *shape, size_t count)
{
    char text[TEXT_SIZE];

    for (size_t i = 0; i < count; i++) {
        size_t size = text_make(shape, i, text);

        assert_tree(json_reader_read(reader, text, size), text, size);
    }
    return reader->shape_number;
}

static void the_reader_follows_the_shape_that_most_texts_have(void **state)
{
    struct json_reader reader = {0};
    uint64_t before;

    (void)state;
    assert_int_equal(read_some(&reader, "[@]", 10), 1);
    assert_int_equal(read_some(&reader, "[@,@]", 1), 0);
    assert_null(json_reader_read(&reader, "[", 1));
    assert_int_equal(read_some(&reader, "[@]", 1), 1);
    assert_int_equal(read_some(&reader, "[@,@]", 10), 2);

    assert_int_equal(read_some(&reader, "[\"ä\",@]", 1000), 0);
    assert_in_range(reader.shapes, 3, 12); /* it seldom tries again, */
    before = read_some(&reader, "[@]", 200);
    assert_true(before > 0); /* … but it does */

    json_reader_reset(&reader);
    assert_true(read_some(&reader, "[@]", 10) > before);
    json_reader_reset(&reader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_scalar_takes_the_place_of_any_other),
        cmocka_unit_test(a_spoilt_text_is_refused_or_read_rightly),
        cmocka_unit_test(a_shape_ends_at_its_limits),
        cmocka_unit_test(the_reader_follows_the_shape_that_most_texts_have),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
