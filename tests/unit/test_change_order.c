/* What a batch tells about a record: the other half of its change of a key, and its tombstone. */
#include "table/change/change_order.h"

#include "protocol/packed_headers.h"
#include "table/change/repeats.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define OLD_KEY "{\"id\":1}"
#define NEW_KEY "{\"id\":2}"

static struct bytes text(const char *value)
{
    return (struct bytes){.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};
}

struct record_case {
    uint32_t range;
    const char *key, *value, *header, *other_key;
};

static void record_add(struct records *records, struct record_case added)
{
    struct buffer block = {0};
    struct input_record record = {.range = added.range,
                                  .offset = (int64_t)records->count,
                                  .key = text(added.key),
                                  .value = text(added.value),
                                  .headers = text(NULL)};

    if (added.header != NULL) {
        packed_headers_add(&block, text(added.header), text(added.other_key));
        record.headers = (struct bytes){.at = block.at, .size = (int64_t)block.size};
    }
    records_add(records, &record);
    buffer_deinit(&block);
}

static void the_delete_comes_right_before_its_insert_whichever_is_read_first(void **state)
{
    enum { DELETE, OTHER, INSERT, COUNT };
    static const uint32_t JOINED[COUNT] = {OTHER, DELETE, INSERT};
    uint32_t orders[][COUNT] = {{DELETE, OTHER, INSERT}, {OTHER, INSERT, DELETE}};
    struct definition_input input = {.topic = "in"};
    struct range ranges[] = {{.partition = 0}, {.partition = 1}};
    const struct batch batch = {
        .definition = {.inputs = &input, .input_count = 1}, .ranges = ranges, .range_count = 2};
    struct records records = {0};
    const struct batch_run run = {.batch = &batch, .records = &records};

    (void)state;
    record_add(&records, (struct record_case){
                             .key = OLD_KEY, .header = "__debezium.newkey", .other_key = NEW_KEY});
    record_add(&records, (struct record_case){.range = 1, .key = NEW_KEY});
    record_add(&records, (struct record_case){.range = 1,
                                              .key = NEW_KEY,
                                              .value = NEW_KEY,
                                              .header = "__debezium.oldkey",
                                              .other_key = OLD_KEY});
    for (size_t i = 0; i < 2; i++) {
        bool *is_paired = change_order_join_keys(&run, orders[i], COUNT);

        assert_memory_equal(orders[i], JOINED, sizeof(JOINED));
        assert_true(is_paired[DELETE] && is_paired[INSERT] && !is_paired[OTHER]);
        free(is_paired);
    }
    records_deinit(&records);
}

/* True: `next` is the tombstone of a record with that key in the first range. */
static bool is_tombstone_of(const char *key, struct record_case next)
{
    struct records records = {0};
    struct tombstones tombstones = {0};
    bool follows;

    record_add(&records, (struct record_case){.key = key, .value = "{}"});
    record_add(&records, next);
    follows = tombstones_follow(&tombstones, &records, &records.items[0]);
    assert_false(tombstones_follow(&tombstones, &records, &records.items[1]));
    free((void *)tombstones.slots);
    records_deinit(&records);
    return follows;
}

#define FOLLOWS(first, ...) is_tombstone_of(first, (struct record_case){__VA_ARGS__})

static void a_tombstone_has_a_key_and_a_null_value_which_may_be_wrapped(void **state)
{
    (void)state;
    assert_true(FOLLOWS("1", .key = "1"));
    assert_true(FOLLOWS("1", .key = "1", .value = "{\"schema\":{},\"payload\":null}"));
    assert_false(FOLLOWS("1", .key = "1", .value = "{\"id\":1,\"payload\":null}"));
    assert_false(FOLLOWS("1", .key = "1", .value = ""));
    assert_false(FOLLOWS("1", .key = "2"));
    assert_false(FOLLOWS("1", .key = "1", .range = 1));
    assert_false(FOLLOWS("", .key = ""));
    assert_false(FOLLOWS(NULL, .key = NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_delete_comes_right_before_its_insert_whichever_is_read_first),
        cmocka_unit_test(a_tombstone_has_a_key_and_a_null_value_which_may_be_wrapped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
