/* How far a batch reads each input partition, and when what is known of their ends counts. */
#include "config_case.h"

#include "job/core/plan_ends.h"
#include "job/runtime/runtime.h"
#include "job/status/input_lag.h"
#include "support_batch.h"

/* A planner that knows where the inputs end, and has planned nothing yet. */
struct planning {
    struct config *config;
    struct runtime runtime;
    struct active_batch active;
    struct topics topics;
    struct reader reader;
    struct planner planner;
};

static void set_up(struct planning *planning, const char *settings, struct ledger_input *inputs,
                   struct listed_offset *ends, size_t count)
{
    *planning = (struct planning){.config = config_case_good(settings)};
    planning->runtime.config = planning->config;
    planning->topics =
        (struct topics){.active = &planning->active, .inputs = {.items = inputs, .count = count}};
    sample_definition(&planning->topics.definition, 1, 1);
    planning->planner = (struct planner){.runtime = &planning->runtime,
                                         .topics = &planning->topics,
                                         .active = &planning->active,
                                         .reader = &planning->reader,
                                         .ends = {.items = ends, .count = count}};
}

static void tear_down(struct planning *planning)
{
    group_assignment_deinit(&planning->topics.assignment);
    definition_deinit(&planning->topics.definition);
    config_free(planning->config);
}

static void an_empty_input_makes_an_empty_batch(void **unused)
{
    struct ledger_input inputs[] = {{.topic = "a", .next_offset = 5},
                                    {.topic = "b", .next_offset = 9}};
    struct listed_offset ends[] = {{.offset = 5}, {.offset = 7}};
    struct rate_split split = {.interval_ms = 1000};
    struct planning planning;
    struct batch batch = {0};

    (void)unused;
    set_up(&planning, "", inputs, ends, 2);
    assert_false(plan_ranges(&planning.planner, &split, &batch));
    assert_int_equal(batch.range_count, 0);
    batch_deinit(&batch);
    tear_down(&planning);
}

static void only_partitions_with_records_have_ranges(void **unused)
{
    struct ledger_input inputs[] = {
        {.topic = "a", .partition = 0, .end_offset = 12, .leader_epoch = 3},
        {.topic = "a", .partition = 1, .next_offset = 4, .leader_epoch = -1},
        {.topic = "a", .partition = 2, .next_offset = 7, .leader_epoch = -1},
        {.topic = "b", .partition = 2, .next_offset = 1, .leader_epoch = 5},
    };
    struct listed_offset ends[] = {
        {.offset = 10, .leader_epoch = 4}, {.offset = 4}, {.offset = 9}, {.offset = 2}};
    struct rate_split split = {.interval_ms = 1000};
    struct planning planning;
    struct batch batch = {0};

    (void)unused;
    set_up(&planning, "", inputs, ends, 4);
    assert_false(plan_ranges(&planning.planner, &split, &batch));
    assert_int_equal(batch.range_count, 3);
    assert_int_equal(batch.ranges[0].from, 0);
    assert_int_equal(batch.ranges[0].until, 10);
    assert_int_equal(batch.ranges[0].end, 12); /* a transaction is open */
    assert_int_equal(batch.ranges[0].leader_epoch, 3);
    assert_int_equal(batch.ranges[0].end_epoch, 4);
    assert_int_equal(batch.ranges[1].partition, 2);
    assert_int_equal(batch.ranges[1].end, 9);
    assert_int_equal(batch.ranges[2].input, 1);
    assert_int_equal(batch_planned(&batch), 13);
    batch_deinit(&batch);
    tear_down(&planning);
}

static void the_cap_cuts_the_ranges_and_says_so(void **unused)
{
    struct ledger_input inputs[] = {{.topic = "a", .partition = 0}, {.topic = "a", .partition = 1}};
    struct listed_offset ends[] = {{.offset = 1000}, {.offset = 60}};
    struct rate_split split = {.interval_ms = 2000};
    struct planning planning;
    struct batch batch = {0};

    (void)unused;
    set_up(&planning, "rate.max.per.partition = 50\n", inputs, ends, 2);
    assert_true(plan_ranges(&planning.planner, &split, &batch));
    assert_int_equal(batch.ranges[0].until, 100);
    assert_int_equal(batch.ranges[1].until, 60);
    assert_int_equal(batch.limited_by, LIMITED_CAP);
    assert_true(batch.rate < 0.5);
    batch_deinit(&batch);
    split.backpressure = true; /* a rate is told although the caps cut first */
    split.rate = 5000;
    plan_ranges(&planning.planner, &split, &batch);
    assert_int_equal(batch.ranges[0].until, 100);
    assert_int_equal(batch.limited_by, LIMITED_CAP);
    assert_true(batch.rate > 4999.5 && batch.rate < 5000.5);
    batch_deinit(&batch);
    tear_down(&planning);
}

/* The group gives a partition before its topic was counted: when that is taken over, nothing else
 * shows that there are more inputs than ends. */
static void ends_that_were_asked_for_other_partitions_dont_count(void **unused)
{
    struct ledger_input inputs[] = {{.topic = "a", .partition = 0}, {.topic = "a", .partition = 1}};
    struct listed_offset ends[] = {{.offset = 0}, {0}};
    struct planning planning;

    (void)unused;
    set_up(&planning, "", inputs, ends, 2);
    planning.topics.assignment.shared = true;
    group_assignment_set(&planning.topics.assignment, "a", 0, PARTITION_OWNED);
    group_assignment_set(&planning.topics.assignment, "a", 1, PARTITION_ASSIGNED);
    planning.planner.ends.count = 1;
    planning.planner.ends.assignment_changes = planning.topics.assignment.changes;
    assert_true(plan_ends_reached(&planning.planner));
    group_assignment_set(&planning.topics.assignment, "a", 1, PARTITION_OWNED);
    assert_false(plan_ends_reached(&planning.planner));
    tear_down(&planning);
}

static void records_that_wait_in_partitions_of_others_arent_told(void **unused)
{
    struct ledger_input inputs[] = {{.topic = "a", .partition = 0}, {.topic = "a", .partition = 1}};
    struct written written[] = {{.told = true}, {.told = true}};
    const struct input_lag lag = {.written = written, .written_count = 2};
    struct planning planning;

    (void)unused;
    set_up(&planning, "", inputs, NULL, 2);
    planning.topics.assignment.shared = true;
    group_assignment_set(&planning.topics.assignment, "a", 1, PARTITION_OWNED);
    assert_int_equal(input_lag_waiting(&lag, &planning.topics), 1);
    tear_down(&planning);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_input_makes_an_empty_batch),
        cmocka_unit_test(only_partitions_with_records_have_ranges),
        cmocka_unit_test(the_cap_cuts_the_ranges_and_says_so),
        cmocka_unit_test(ends_that_were_asked_for_other_partitions_dont_count),
        cmocka_unit_test(records_that_wait_in_partitions_of_others_arent_told),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
