/* A shared job's offsets in its database: what is claimed, and where a partition begins. */
#include "protocol/shared_offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void rows_stay_in_order_and_are_replaced(void **state)
{
    char first[] = "a";
    char second[] = "a-b";
    struct shared_offsets rows = {0};

    (void)state;
    (void)shared_offsets_put(&rows, &(struct shared_offset){.topic = second, .partition = 1});
    (void)shared_offsets_put(&rows, &(struct shared_offset){.topic = first, .partition = 10});
    (void)shared_offsets_put(&rows, &(struct shared_offset){.topic = first, .partition = 2});
    shared_offsets_put(&rows, &rows.items[1])->next_offset = 7;
    assert_int_equal(rows.count, 3);
    assert_int_equal(rows.items[0].partition, 2);
    assert_int_equal(shared_offsets_find(&rows, "a", 10)->next_offset, 7);
    assert_ptr_equal(shared_offsets_find(&rows, "a-b", 1), &rows.items[2]);
    assert_null(shared_offsets_find(&rows, "a", 1));
    assert_true(shared_offsets_have_topic(&rows, "a-b"));
    assert_false(shared_offsets_have_topic(&rows, "a-"));
    assert_false(shared_offsets_have_topic(&rows, "b"));
    shared_offsets_deinit(&rows);
}

/* The database is at 100. */
static void a_claim_skips_no_dead_letter(void **state)
{
    static const struct {
        int64_t group, first_unsent, claimed;
    } ROWS[] = {
        {100, -1, 100}, {80, -1, 80},  {80, 90, 80}, {100, 90, 100}, /* the group tells */
        {-1, -1, 100},  {-1, 90, 90},                                /* it has forgotten */
        {120, -1, 100}, {120, 90, 90},                               /* the database was restored */
        {0, 90, 0},     {-1, 0, 0},                                  /* 0 is an offset, too */
        {-1, 110, 100},                                              /* never beyond the database */
    };

    (void)state;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        const struct shared_offset row = {.next_offset = 100, .first_unsent = ROWS[i].first_unsent};

        assert_int_equal(shared_offset_claim(&row, ROWS[i].group), ROWS[i].claimed);
    }
}

enum marker { NOBODY, STRANGER, LONE, LONE_IN_BATCH, MEMBER };

/* A mark is of batch 5. */
static struct shared_first first_of(enum marker marker, int64_t group, int64_t alone)
{
    return (struct shared_first){
        .group = {.has_offset = marker != NOBODY,
                  .ours = marker > STRANGER,
                  .text = {.hold = marker == MEMBER ? MARK_HELD : MARK_ALONE,
                           .batch = 5,
                           .slices = marker == LONE_IN_BATCH ? 0 : 1}},
        .group_offset = group,
        .group_has_topic = marker != NOBODY,
        .alone_offset = alone,
        .alone_batch = alone < 0 ? 0 : 5,
        .database_has_topic = alone >= 0,
    };
}

static void a_job_that_ran_alone_must_be_settled(void **state)
{
    static const struct {
        int64_t group;
        enum marker marker;
        enum shared_beginning beginning;
    } ROWS[] = {
        {100, LONE, BEGIN_AT_ALONE},      {90, LONE, BEGIN_UNSETTLED},
        {110, LONE, BEGIN_UNSETTLED},     {100, LONE_IN_BATCH, BEGIN_UNSETTLED},
        {100, STRANGER, BEGIN_UNSETTLED}, {-1, NOBODY, BEGIN_UNSETTLED},
        {90, MEMBER, BEGIN_UNSETTLED},    {100, MEMBER, BEGIN_AT_ALONE},
        {150, MEMBER, BEGIN_AT_ALONE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        const struct shared_first first = first_of(ROWS[i].marker, ROWS[i].group, 100);

        assert_int_equal(shared_offset_begin(&first), ROWS[i].beginning);
    }
}

static void only_a_topic_that_nobody_has_read_begins_by_the_setting(void **state)
{
    struct shared_first first = first_of(NOBODY, -1, -1);

    (void)state;
    assert_int_equal(shared_offset_begin(&first), BEGIN_AT_RESET);
    first.group_has_topic = true;
    assert_int_equal(shared_offset_begin(&first), BEGIN_AT_START);

    first = first_of(MEMBER, 100, -1);
    assert_int_equal(shared_offset_begin(&first), BEGIN_OTHER_DATABASE);
    first.database_has_topic = true; /* it was restored to a time before the partition came */
    assert_int_equal(shared_offset_begin(&first), BEGIN_AT_START);

    first = first_of(LONE, 100, -1);
    assert_int_equal(shared_offset_begin(&first), BEGIN_OTHER_DATABASE);
    first.alone_batch = 5; /* it has had no batch since the topic came */
    assert_int_equal(shared_offset_begin(&first), BEGIN_AT_GROUP);
}

static void a_job_that_ran_alone_may_have_ended_at_offset_0(void **state)
{
    const struct shared_first first = first_of(LONE, 0, 0);

    (void)state;
    assert_int_equal(shared_offset_begin(&first), BEGIN_AT_ALONE);
}

static void only_two_known_ids_can_differ(void **state)
{
    const struct shared_offset known = {.topic_id = "a"};
    const struct shared_offset unknown = {.topic_id = ""};

    (void)state;
    assert_true(shared_offset_is_of_other_topic(&known, "b"));
    assert_false(shared_offset_is_of_other_topic(&known, "a"));
    assert_false(shared_offset_is_of_other_topic(&known, ""));
    assert_false(shared_offset_is_of_other_topic(&unknown, "b"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_stay_in_order_and_are_replaced),
        cmocka_unit_test(a_claim_skips_no_dead_letter),
        cmocka_unit_test(a_job_that_ran_alone_must_be_settled),
        cmocka_unit_test(only_a_topic_that_nobody_has_read_begins_by_the_setting),
        cmocka_unit_test(a_job_that_ran_alone_may_have_ended_at_offset_0),
        cmocka_unit_test(only_two_known_ids_can_differ),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
