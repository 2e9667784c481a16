/* The life of a batch: every move, and what the moves change. */
#include "protocol/active_batch.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

struct move_row {
    enum batch_phase from;
    enum batch_move move;
    enum batch_phase to;
};

static const struct move_row ALLOWED[] = {
    {PHASE_IDLE, MOVE_PLAN, PHASE_PLANNED},
    {PHASE_IDLE, MOVE_FIND, PHASE_IN_DOUBT},
    {PHASE_PLANNED, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_PLANNED, MOVE_STAGE, PHASE_STAGED},
    {PHASE_STAGED, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_DELIVERING, MOVE_FAIL, PHASE_BROKEN},
    {PHASE_DELIVERING, MOVE_ACKNOWLEDGE, PHASE_DELIVERED},
    {PHASE_BROKEN, MOVE_DESTROY, PHASE_IN_DOUBT},
    {PHASE_IN_DOUBT, MOVE_READ_BACK, PHASE_READ_BACK},
    {PHASE_READ_BACK, MOVE_DOUBT, PHASE_IN_DOUBT},
    {PHASE_READ_BACK, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_DELIVERED, MOVE_SETTLE, PHASE_IDLE},
    {PHASE_DELIVERED, MOVE_DROP, PHASE_IDLE},
    {PHASE_PLANNED, MOVE_DROP, PHASE_IDLE},
    {PHASE_STAGED, MOVE_DROP, PHASE_IDLE},
    {PHASE_READ_BACK, MOVE_DROP, PHASE_IDLE},
};
enum { ALLOWED_COUNT = sizeof(ALLOWED) / sizeof(ALLOWED[0]) };

static const struct move_row *row_of(int phase, int move)
{
    for (size_t i = 0; i < ALLOWED_COUNT; i++) {
        if ((int)ALLOWED[i].from == phase && (int)ALLOWED[i].move == move) {
            return &ALLOWED[i];
        }
    }
    return NULL;
}

static void exactly_the_drawn_moves_are_allowed(void **unused)
{
    (void)unused;
    for (int phase = 0; phase < PHASE_COUNT; phase++) {
        for (int move = 0; move < MOVE_COUNT; move++) {
            const struct move_row *row = row_of(phase, move);

            assert_int_equal(active_batch_allows((enum batch_phase)phase, (enum batch_move)move),
                             row != NULL);
            if (row != NULL) {
                assert_int_equal(active_batch_next(row->from, row->move), row->to);
            }
        }
    }
}

/* ---- what is known to be delivered ---- */

static struct active_batch planned(enum delivery_mode delivery)
{
    struct active_batch active = {0};
    struct batch plan = {.number = 7, .range_count = 1};

    plan.ranges = mem_array(1, sizeof(*plan.ranges));
    plan.ranges[0] = (struct range){.from = 10, .until = 20};
    plan.definition.delivery = delivery;
    active_batch_plan(&active, &plan, 1);
    assert_null(plan.ranges);
    assert_int_equal(active.phase, PHASE_PLANNED);
    active_batch_move(&active, MOVE_DELIVER);
    return active;
}

static void a_batch_whose_producer_failed_counts_as_recovered_until_the_next_plan(void **unused)
{
    struct active_batch active = planned(DELIVERY_IDEMPOTENT);
    struct batch next = {.number = 8};

    (void)unused;
    assert_false(active.recovered);
    delivered_add(&active.delivered, 0, 0, 10, 0);
    active_batch_move(&active, MOVE_FAIL);
    assert_true(active.recovered);
    active_batch_move(&active, MOVE_DESTROY);
    active_batch_move(&active, MOVE_READ_BACK);
    assert_int_equal(active.found_delivered, 1);
    active_batch_move(&active, MOVE_DELIVER);
    active_batch_move(&active, MOVE_ACKNOWLEDGE);
    active_batch_move(&active, MOVE_SETTLE);
    active_batch_plan(&active, &next, 1);
    assert_false(active.recovered);
    assert_int_equal(active.found_delivered, 0);
    active_batch_deinit(&active);
}

/* Acknowledged isn't committed. */
static void only_the_marks_say_what_of_a_transactional_batch_is_there(void **unused)
{
    struct active_batch active = planned(DELIVERY_TRANSACTIONAL);
    int64_t *until = mem_array(1, sizeof(*until));
    int64_t *records = mem_array(1, sizeof(*records));

    (void)unused;
    delivered_add(&active.delivered, 0, 0, 10, 0);
    delivered_add(&active.delivered, 0, 0, 11, 0);
    assert_int_equal(active_batch_records(&active, 0), 2);
    assert_int_equal(active_batch_missing_from(&active, 0), 12);
    active_batch_move(&active, MOVE_FAIL);
    active_batch_move(&active, MOVE_DESTROY);
    assert_int_equal(active_batch_missing_from(&active, 0), 10);
    until[0] = 15; /* one offset had no record */
    records[0] = 4;
    active_batch_take_marks(&active, until, records, 2, false);
    active_batch_move(&active, MOVE_READ_BACK);
    assert_int_equal(active.found_delivered, 4);
    assert_int_equal(active_batch_missing_from(&active, 0), 15);
    active_batch_move(&active, MOVE_DELIVER);
    delivered_add(&active.delivered, 0, 0, 15, 0);
    assert_int_equal(active_batch_records(&active, 0), 5);
    assert_int_equal(active_batch_missing_from(&active, 0), 16);
    active_batch_deinit(&active);
}

/* Its slices are committed in the outbox's order, whatever outputs the records go to. */
static void a_staged_batch_goes_on_behind_the_position_in_the_mark(void **unused)
{
    struct active_batch active = {0};
    struct batch plan = {.number = 7, .definition.delivery = DELIVERY_TRANSACTIONAL};

    (void)unused;
    active_batch_plan(&active, &plan, 2);
    active_batch_stage(&active, 2);
    outbox_topic(&active.outbox, "out");
    for (size_t i = 0; i < 6; i++) {
        outbox_add(&active.outbox, &(struct outbox_record){.output = i % 2});
    }
    active_batch_move(&active, MOVE_DELIVER);
    for (int64_t i = 0; i < 5; i++) {
        delivered_add(&active.delivered, 0, (size_t)i % 2, i, 0); /* but not committed */
    }
    active_batch_move(&active, MOVE_FAIL);
    active_batch_move(&active, MOVE_DESTROY);
    active_batch_take_position(&active, 3, 1, false);
    active_batch_move(&active, MOVE_READ_BACK);
    for (int64_t i = 0; i < 6; i++) {
        assert_int_equal(delivered_has(&active.delivered, 0, (size_t)i % 2, i, 0), i < 3);
    }
    assert_int_equal(active.found_delivered, 3);
    assert_int_equal(active.slices, 1);
    assert_false(active.complete);
    active_batch_take_position(&active, (int64_t)active.outbox.count + 1, 2, true);
    assert_int_equal(active_batch_records(&active, 0), active.outbox.count);
    active_batch_deinit(&active);
}

static void fail_and_read_back(struct active_batch *active)
{
    active_batch_move(active, MOVE_FAIL);
    active_batch_move(active, MOVE_DESTROY);
    active_batch_move(active, MOVE_READ_BACK);
    active_batch_move(active, MOVE_DELIVER);
}

/* Each pause before a new producer is longer than the one before, until something gets through. */
static void producers_are_counted_until_more_is_delivered(void **unused)
{
    struct active_batch active = planned(DELIVERY_IDEMPOTENT);

    (void)unused;
    for (int i = 1; i <= 3; i++) {
        fail_and_read_back(&active);
        assert_int_equal(active.producers_replaced, i);
    }
    delivered_add(&active.delivered, 0, 0, 10, 0);
    fail_and_read_back(&active);
    assert_int_equal(active.producers_replaced, 1);
    active_batch_deinit(&active);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_the_drawn_moves_are_allowed),
        cmocka_unit_test(a_batch_whose_producer_failed_counts_as_recovered_until_the_next_plan),
        cmocka_unit_test(only_the_marks_say_what_of_a_transactional_batch_is_there),
        cmocka_unit_test(a_staged_batch_goes_on_behind_the_position_in_the_mark),
        cmocka_unit_test(producers_are_counted_until_more_is_delivered),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
