/* Where the inputs end, as the next plan knows it. */
#include "core/open_transactions.h"
#include "core/plan_ends.h"
#include "support_batch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* The group gives a partition before its topic was counted: when that is taken over, nothing else
 * shows that there are more inputs than ends. */
static void ends_that_were_asked_for_other_partitions_dont_count(void **state)
{
    struct active_batch active = {.phase = PHASE_IDLE};
    struct ledger_input items[] = {{.topic = "a", .partition = 0}, {.topic = "a", .partition = 1}};
    struct topics topics = {
        .active = &active, .inputs = {.items = items, .count = 2}, .shards = {.shared = true}};
    struct listed_offset ends[] = {{.topic = "a", .partition = 0}, {0}};
    struct planner planner = {
        .topics = &topics, .active = &active, .ends = ends, .end_count = 1, .ends_counted_ms = 0};

    (void)state;
    sample_definition(&topics.definition, 1, 1);
    shards_set(&topics.shards, "a", 0, SHARD_OURS);
    shards_set(&topics.shards, "a", 1, SHARD_GIVEN);
    planner.ends_changes = topics.shards.changes;
    assert_true(plan_end_offsets_reached(&planner));
    shards_set(&topics.shards, "a", 1, SHARD_OURS);
    assert_false(plan_end_offsets_reached(&planner));
    shards_deinit(&topics.shards);
    definition_deinit(&topics.definition);
}

static void open_transactions_of_others_arent_told(void **state)
{
    struct ledger_input items[] = {{.topic = "a", .partition = 0}, {.topic = "a", .partition = 1}};
    struct topics topics = {.inputs = {.items = items, .count = 2}, .shards = {.shared = true}};
    struct written written[] = {{.told = true}, {.told = true}};
    const struct planner planner = {.topics = &topics, .written = written, .written_count = 2};

    (void)state;
    sample_definition(&topics.definition, 1, 1);
    shards_set(&topics.shards, "a", 1, SHARD_OURS);
    assert_int_equal(open_transactions_count(&planner), 1);
    shards_deinit(&topics.shards);
    definition_deinit(&topics.definition);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ends_that_were_asked_for_other_partitions_dont_count),
        cmocka_unit_test(open_transactions_of_others_arent_told),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
