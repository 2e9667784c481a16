/* A record's headers as one block, and blocks that are none. */
#include "protocol/packed_headers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct bytes text(const char *value)
{
    return (struct bytes){.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};
}

static void assert_bytes(struct bytes bytes, const char *value)
{
    assert_int_equal(bytes.size, text(value).size);
    if (value != NULL) {
        assert_memory_equal(bytes.at, value, strlen(value));
    }
}

static void headers_come_back_in_order(void **state)
{
    static const char LAYOUT[] = "\0\0\0\1a\0\0\0\2xy\0\0\0\0\xff\xff\xff\xff\0\0\0\1b\0\0\0\0";
    struct buffer block = {0};
    struct bytes rest;
    struct bytes name;
    struct bytes value;

    (void)state;
    packed_headers_add(&block, text("a"), text("xy"));
    packed_headers_add(&block, text(""), text(NULL));
    packed_headers_add(&block, text("b"), text(""));
    assert_int_equal(block.size, sizeof(LAYOUT) - 1);
    assert_memory_equal(block.at, LAYOUT, block.size);
    rest = (struct bytes){.at = block.at, .size = (int64_t)block.size};
    assert_true(packed_headers_take(&rest, &name, &value));
    assert_bytes(name, "a");
    assert_bytes(value, "xy");
    assert_true(packed_headers_take(&rest, &name, &value));
    assert_bytes(name, "");
    assert_bytes(value, NULL);
    assert_true(packed_headers_take(&rest, &name, &value));
    assert_bytes(name, "b");
    assert_bytes(value, "");
    assert_false(packed_headers_take(&rest, &name, &value));
    buffer_deinit(&block);
}

static void what_is_cut_short_ends_there(void **state)
{
    struct buffer block = {0};

    (void)state;
    packed_headers_add(&block, text("name"), text("value"));
    for (size_t cut = 0; cut < block.size; cut++) {
        char *copy = malloc(cut == 0 ? 1 : cut); /* a sanitizer sees a byte too much */
        struct bytes rest = {.at = copy, .size = (int64_t)cut};
        struct bytes name;
        struct bytes value;

        memcpy(copy, block.at, cut);
        assert_false(packed_headers_take(&rest, &name, &value));
        free(copy);
    }
    buffer_deinit(&block);
}

static void a_header_without_a_name_is_none(void **state)
{
    struct bytes rest = {.at = "\xff\xff\xff\xff\0\0\0\0", .size = 8};
    struct bytes name;
    struct bytes value;

    (void)state;
    assert_false(packed_headers_take(&rest, &name, &value));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(headers_come_back_in_order),
        cmocka_unit_test(what_is_cut_short_ends_there),
        cmocka_unit_test(a_header_without_a_name_is_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
