/* What SQL sees of a record, and the record's raw bytes beside it. */
#include "protocol/records.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_translated_record_keeps_its_raw_bytes),
        cmocka_unit_test(the_end_of_the_raw_bytes_needs_no_copy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
