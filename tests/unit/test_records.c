/* What SQL sees of a record, and the record's raw bytes beside it. */
#include "protocol/records.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

static struct bytes text(const char *value)
{
    return (struct bytes){.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};
}

static void assert_text(struct bytes bytes, const char *value)
{
    if (value == NULL) {
        assert_int_equal(bytes.size, -1);
    } else {
        assert_int_equal(bytes.size, strlen(value));
        assert_memory_equal(bytes.at, value, strlen(value) + 1); /* and the zero byte */
    }
}

static void add(struct records *records, uint32_t range, const char *key, const char *value)
{
    const struct input_record record = {
        .key = text(key), .value = text(value), .headers.size = -1, .range = range};

    records_add(records, &record);
}

static struct translated untyped(struct bytes bytes)
{
    return (struct translated){.text = bytes};
}

static void a_translated_record_keeps_its_raw_bytes(void **state)
{
    struct records records = {0};
    struct raw_bytes raw;

    (void)state;
    add(&records, 1, "k1", "v1");
    records_translate(&records, 0, untyped(records.items[0].key), untyped(text("{\"a\":1}")), NULL);
    add(&records, 0, NULL, "v2");
    add(&records, 0, "k3", "v3");
    records_translate(&records, 2, untyped(records.items[2].key), untyped(records.items[2].value),
                      "is damaged");
    records_sort(&records, 2);

    assert_text(records.items[0].value, "v2");
    raw = records_raw(&records, &records.items[0]);
    assert_text(raw.key, NULL);
    assert_text(raw.value, "v2");
    assert_null(raw.fault);
    raw = records_raw(&records, &records.items[1]);
    assert_text(raw.value, "v3");
    assert_string_equal(raw.fault, "is damaged");
    assert_text(records.items[2].key, "k1");
    assert_text(records.items[2].value, "{\"a\":1}");
    raw = records_raw(&records, &records.items[2]);
    assert_text(raw.key, "k1");
    assert_text(raw.value, "v1");
    assert_int_equal(records.faults, 1);
    assert_int_equal(records_count_range(&records, 0), 2);
    assert_int_equal(records_count_range(&records, 1), 1);
    assert_int_equal(records_count_range(&records, 2), 0);
    records_deinit(&records);
}

/* JSON behind a schema's id isn't copied. */
static void the_end_of_the_raw_bytes_needs_no_copy(void **state)
{
    static const char VALUE[] = "\0\0\0\0\1{\"a\":1}";
    const struct input_record record = {
        .key.size = -1, .value = {.at = VALUE, .size = sizeof(VALUE) - 1}, .headers.size = -1};
    struct records records = {0};
    struct bytes json;
    size_t taken;

    (void)state;
    records_add(&records, &record);
    json = (struct bytes){.at = records.items[0].value.at + 5,
                          .size = records.items[0].value.size - 5};
    taken = records.bytes.taken;
    records_translate(&records, 0, untyped(records.items[0].key), untyped(json), NULL);
    assert_int_equal(records.bytes.taken, taken);
    assert_text(records.items[0].value, "{\"a\":1}");
    assert_int_equal(records_raw(&records, &records.items[0]).value.size, sizeof(VALUE) - 1);
    records_deinit(&records);
}

static void a_record_is_found_by_its_range_and_offset(void **state)
{
    struct records records = {0};

    (void)state;
    add(&records, 0, "", NULL);
    add(&records, 2, "k", "v");
    records.items[1].offset = 7;
    records_sort(&records, 3);
    assert_int_equal(records_find(&records, 0, 0), 0);
    assert_int_equal(records_find(&records, 2, 7), 1);
    assert_int_equal(records_find(&records, 1, 7), -1);
    assert_int_equal(records_find(&records, 2, 6), -1);
    assert_int_equal(records_find(&records, 2, 8), -1);
    assert_text(records.items[0].key, ""); /* an empty key isn't null */
    records_deinit(&records);
}

/* Each way in which six records can come from three ranges. */
static void the_sort_keeps_each_ranges_order(void **state)
{
    enum { COUNT = 6, RANGES = 3, WAYS = 729 };

    (void)state;
    for (uint32_t way = 0; way < WAYS; way++) {
        struct records records = {0};

        for (uint32_t i = 0, digits = way; i < COUNT; i++, digits /= RANGES) {
            add(&records, digits % RANGES, "k", "v");
            records.items[i].offset = digits % RANGES * COUNT + i;
        }
        records_sort(&records, RANGES);
        for (size_t i = 1; i < COUNT; i++) {
            assert_true(records.items[i - 1].offset < records.items[i].offset);
        }
        records_deinit(&records);
    }
}

static void add_translated(struct records *records, const char *raw_key, const char *raw_value,
                           const char *key, const char *value)
{
    add(records, 0, raw_key, raw_value);
    records_translate(records, records->count - 1, untyped(text(key)), untyped(text(value)), NULL);
}

/* The record's index, or −1. NULL = any. */
static int64_t find_text(struct records *records, const char *key, const char *value)
{
    const struct bytes texts[] = {text(key), text(value)};
    const struct input_record *found = records_find_text(records, key == NULL ? NULL : &texts[0],
                                                         value == NULL ? NULL : &texts[1]);

    return found == NULL ? -1 : found - records->items;
}

static void a_text_finds_its_raw_bytes_unless_other_bytes_have_given_it_too(void **state)
{
    struct records records = {0};

    (void)state;
    add_translated(&records, "a", "x", "A", "X");
    add_translated(&records, "a", "y", "A", "Y");
    add_translated(&records, "b", "y", "B", "Y");
    add_translated(&records, "other b", "other x", "B", "X");
    add(&records, 0, "C", "Z");
    add(&records, 0, "D", "Z");
    records_translate(&records, 5, untyped(text("D")), untyped(text("Z")), "is damaged");
    assert_int_equal(find_text(&records, "A", NULL), 0);
    assert_int_equal(find_text(&records, NULL, "Y"), 1);
    assert_int_equal(find_text(&records, "B", NULL), -1);
    assert_int_equal(find_text(&records, NULL, "X"), -1);
    assert_int_equal(find_text(&records, "B", "X"), 3);
    assert_int_equal(find_text(&records, NULL, "A"), -1);
    assert_int_equal(find_text(&records, "C", NULL), -1);
    assert_int_equal(find_text(&records, "D", NULL), -1);
    records_deinit(&records);
}

static void only_a_second_cursor_mixes_records(void **state)
{
    struct records records = {0};

    (void)state;
    assert_false(records_scan_open(&records)->is_mixed);
    assert_true(records_scan_open(&records)->is_mixed);
}

static void the_beginning_of_the_raw_bytes_gets_a_copy_with_its_own_end(void **state)
{
    struct records records = {0};

    (void)state;
    add(&records, 0, NULL, "value");
    records_translate(&records, 0, untyped(text(NULL)),
                      untyped((struct bytes){.at = records.items[0].value.at, .size = 3}), NULL);
    assert_text(records.items[0].value, "val");
    records_deinit(&records);
}

/* So many that their slots collide. */
static void records_that_share_a_key_or_a_value_are_told_apart(void **state)
{
    static const char *const TEXTS[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    enum { COUNT = sizeof(TEXTS) / sizeof(TEXTS[0]) };
    struct records records = {0};

    (void)state;
    for (int i = 0; i < COUNT * COUNT; i++) {
        add_translated(&records, TEXTS[i / COUNT], TEXTS[i % COUNT], TEXTS[i / COUNT],
                       TEXTS[i % COUNT]);
    }
    for (int i = 0; i < COUNT * COUNT; i++) {
        assert_int_equal(find_text(&records, TEXTS[i / COUNT], TEXTS[i % COUNT]), i);
    }
    records_deinit(&records);
}

static void short_values_are_whole_again_byte_for_byte(void **state)
{
    static const char *const VALUES[] = {
        "{\"schema\":{\"a\":1},\"payload\":1}",
        "{\"schema\":{\"a\":1},\"payload\":2}",
        "{\"schema\":{\"a\":2},\"payload\":3}",
        "{\"schema\":{\"a\":2}",
        "{\"schema\":{\"a\":2} or anything",
        "{\"schema\":{",
        "{\"schema\":{,\"payload\":",
        "",
        NULL,
    };
    enum { COUNT = sizeof(VALUES) / sizeof(VALUES[0]) };
    struct records records = {0};

    (void)state;
    for (size_t i = 0; i < 2 * (size_t)COUNT; i++) {
        records_add_short(&records, &(struct input_record){.key.size = -1,
                                                           .value = text(VALUES[i / 2]),
                                                           .headers.size = -1,
                                                           .range = 3 * (i % 2)});
    }
    assert_text(records.items[3].value, ",\"payload\":2}");
    assert_int_equal(records.schema_count, 6); /* three in each range */
    for (size_t i = 0; i < 2 * (size_t)COUNT; i++) {
        assert_text(records_make_whole(&records, i)->value, VALUES[i / 2]);
    }
    records_deinit(&records);
}

static void short_values_count_with_a_quarter_of_their_whole_size(void **state)
{
    enum { COUNT = 100, SCHEMA_BYTES = 4000 };
    char *value = mem_print("{\"schema\":{%*s},\"payload\":1}", SCHEMA_BYTES, "");
    struct records records = {0};

    (void)state;
    for (int i = 0; i < COUNT; i++) {
        records_add_short(&records, &(struct input_record){
                                        .key.size = -1, .value = text(value), .headers.size = -1});
    }
    assert_in_range(records_size(&records), COUNT * SCHEMA_BYTES / 4, COUNT * SCHEMA_BYTES / 3);
    records_deinit(&records);
    free(value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_translated_record_keeps_its_raw_bytes),
        cmocka_unit_test(the_end_of_the_raw_bytes_needs_no_copy),
        cmocka_unit_test(a_record_is_found_by_its_range_and_offset),
        cmocka_unit_test(the_sort_keeps_each_ranges_order),
        cmocka_unit_test(a_text_finds_its_raw_bytes_unless_other_bytes_have_given_it_too),
        cmocka_unit_test(only_a_second_cursor_mixes_records),
        cmocka_unit_test(short_values_are_whole_again_byte_for_byte),
        cmocka_unit_test(short_values_count_with_a_quarter_of_their_whole_size),
        cmocka_unit_test(the_beginning_of_the_raw_bytes_gets_a_copy_with_its_own_end),
        cmocka_unit_test(records_that_share_a_key_or_a_value_are_told_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
