/* Which offsets a plan takes of each input partition. */
#include "core/plan_ranges.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct definition_input inputs_of_two[] = {
    {.topic = (char *)"a", .output = 0, .error_topic = (char *)"a_error"},
    {.topic = (char *)"b", .output = 1, .error_topic = (char *)"b_error"},
};
static struct definition_output outputs_of_two[] = {
    {.topic = (char *)"a_out", .partitions = 2},
    {.topic = (char *)"b_out", .partitions = 3},
};

static struct definition definition_of(enum partitioner partitioner)
{
    return (struct definition){
        .id = 1,
        .partitioner = partitioner,
        .inputs = inputs_of_two,
        .input_count = 2,
        .outputs = outputs_of_two,
        .output_count = 2,
    };
}

/* The definition's arrays are not of the heap: only what the plan made is freed. */
static void free_plan(struct batch *batch)
{
    batch->definition = (struct definition){0};
    batch_deinit(batch);
}

static void an_empty_input_makes_an_empty_batch(void **unused)
{
    struct definition definition = definition_of(PARTITIONER_SAME);
    struct batch batch = {.definition = definition};
    struct plan_input inputs[] = {{.input = 0, .partition = 0, .next = 5, .end = 5},
                                  {.input = 1, .partition = 0, .next = 9, .end = 7}};
    struct rate_split split = {.interval_ms = 1000};

    (void)unused;
    plan_ranges_fill(&split, 1, inputs, 2, &batch);
    assert_int_equal(batch.range_count, 0);
    free_plan(&batch);
}

static void only_partitions_with_records_have_ranges(void **unused)
{
    struct definition definition = definition_of(PARTITIONER_SAME);
    struct batch batch = {.definition = definition};
    struct plan_input inputs[] = {
        {.input = 0, .partition = 0, .next = 0, .end = 10, .log_end = 12, .leader_epoch = 3},
        {.input = 0, .partition = 1, .next = 4, .end = 4, .leader_epoch = -1},
        {.input = 0, .partition = 2, .next = 7, .end = 9, .leader_epoch = -1},
        {.input = 1, .partition = 2, .next = 1, .end = 2, .leader_epoch = 5},
    };
    struct rate_split split = {.interval_ms = 1000};

    (void)unused;
    plan_ranges_fill(&split, 1, inputs, 4, &batch);
    assert_int_equal(batch.range_count, 3);
    assert_int_equal(batch.ranges[0].from, 0);
    assert_int_equal(batch.ranges[0].until, 10);
    assert_int_equal(batch.ranges[0].end, 12); /* a transaction is open */
    assert_int_equal(batch.ranges[0].leader_epoch, 3);
    assert_int_equal(batch.ranges[1].partition, 2);
    assert_int_equal(batch.ranges[2].input, 1);
    assert_int_equal(batch_planned(&batch), 13);
    free_plan(&batch);
}

static void the_cap_cuts_the_ranges_and_says_so(void **unused)
{
    struct definition definition = definition_of(PARTITIONER_SAME);
    struct batch batch = {.definition = definition};
    struct plan_input inputs[] = {
        {.input = 0, .partition = 0, .next = 0, .end = 1000, .cap = 50},
        {.input = 0, .partition = 1, .next = 0, .end = 60, .cap = 50},
    };
    struct rate_split split = {.interval_ms = 2000};

    (void)unused;
    plan_ranges_fill(&split, 1, inputs, 2, &batch);
    assert_int_equal(batch.ranges[0].until, 100);
    assert_int_equal(batch.ranges[1].until, 60);
    assert_int_equal(batch.limited_by, LIMITED_CAP);
    assert_true(batch.rate < 0.5);
    free_plan(&batch);
    batch = (struct batch){.definition = definition_of(PARTITIONER_SAME)};
    split.backpressure = true; /* a rate is told although the caps cut first */
    split.rate = 5000;
    plan_ranges_fill(&split, 1, inputs, 2, &batch);
    assert_int_equal(batch.ranges[0].until, 100);
    assert_int_equal(batch.limited_by, LIMITED_CAP);
    assert_true(batch.rate > 4999.5 && batch.rate < 5000.5);
    free_plan(&batch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_input_makes_an_empty_batch),
        cmocka_unit_test(only_partitions_with_records_have_ranges),
        cmocka_unit_test(the_cap_cuts_the_ranges_and_says_so),
    };

    return cmocka_run_group_tests_name("batch_plan", tests, NULL, NULL);
}
