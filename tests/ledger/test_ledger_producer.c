/* R10, the stored id: the producer id, and the outputs' sequence numbers. */
#include "support_ledger.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>

static const struct producer_id FIRST = {.id = INT64_MAX, .epoch = INT16_MAX};
static const struct producer_id SECOND = {.id = 0};
static const struct ledger_output OUTPUT = {
    .topic = (char *)(uintptr_t)"out", .next_offset = 50, .sequence = INT32_MAX};

static void put_id(struct ledger *ledger, struct producer_id id)
{
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(ledger_producer_id_put(ledger, id, &err));
    must(ledger_commit(ledger, &err));
}

/* A batch is in doubt, and FIRST has sent records to OUTPUT. */
static struct ledger *with_batch(struct batch *batch_out, enum delivery_mode mode)
{
    struct ledger *ledger = with_inputs(1);
    struct err err = {0};

    sample_batch(batch_out, 1, 1, 0, 100);
    batch_out->definition.delivery = mode;
    must_plan(ledger, batch_out);
    put_id(ledger, FIRST);
    must(ledger_begin(ledger, &err));
    must(ledger_output_put(ledger, &OUTPUT, &err));
    must(ledger_commit(ledger, &err));
    return ledger;
}

static struct ledger *restart(struct ledger *ledger, const char *incarnation)
{
    ledger_close(ledger);
    ledger = must_open(&place);
    must_start(ledger, incarnation);
    return ledger;
}

static int32_t sequence_of(struct ledger *ledger)
{
    struct ledger_outputs rows;
    struct err err = {0};
    int32_t sequence;

    must(ledger_outputs_load(ledger, &rows, &err));
    sequence = rows.items[ledger_outputs_find(&rows, OUTPUT.topic, 0)].sequence;
    ledger_outputs_deinit(&rows);
    return sequence;
}

static void a_start_keeps_the_id_only_while_a_batch_is_in_doubt(void **state)
{
    struct batch batch;
    struct ledger *ledger = restart(with_batch(&batch, DELIVERY_IDEMPOTENT), "000000b1");

    (void)state;
    assert_int_equal(ledger_identity(ledger)->producer.id, FIRST.id);
    assert_int_equal(ledger_identity(ledger)->producer.epoch, FIRST.epoch);
    assert_int_equal(sequence_of(ledger), INT32_MAX);
    must_settle(ledger, &batch);
    ledger = restart(ledger, "000000b2");
    assert_int_equal(ledger_identity(ledger)->producer.id, -1);
    assert_int_equal(sequence_of(ledger), 0);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void a_transactional_batch_in_doubt_keeps_no_id(void **state)
{
    struct batch batch;
    struct ledger *ledger = restart(with_batch(&batch, DELIVERY_TRANSACTIONAL), "000000b1");

    (void)state;
    assert_int_equal(ledger_identity(ledger)->producer.id, -1);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void a_new_id_begins_at_0_where_the_place_has_not_moved(void **state)
{
    struct batch batch;
    struct ledger *ledger = with_batch(&batch, DELIVERY_IDEMPOTENT);

    (void)state;
    put_id(ledger, SECOND);
    ledger = restart(ledger, "000000b1");
    assert_int_equal(ledger_identity(ledger)->producer.id, SECOND.id);
    assert_int_equal(sequence_of(ledger), 0);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void a_place_that_a_person_moves_removes_the_id(void **state)
{
    struct batch batch;
    struct ledger *ledger = with_batch(&batch, DELIVERY_IDEMPOTENT);
    struct err err = {0};

    (void)state;
    must(ledger_begin(ledger, &err));
    must(ledger_output_move(ledger, &OUTPUT, &err));
    ledger_rollback(ledger);
    assert_int_equal(ledger_identity(ledger)->producer.id, FIRST.id);

    must(ledger_begin(ledger, &err));
    must(ledger_output_move(ledger, &OUTPUT, &err));
    must(ledger_commit(ledger, &err));
    ledger = restart(ledger, "000000b1");
    assert_int_equal(ledger_identity(ledger)->producer.id, -1);
    batch_deinit(&batch);
    ledger_close(ledger);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, place_setup, place_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_start_keeps_the_id_only_while_a_batch_is_in_doubt),
        TEST(a_transactional_batch_in_doubt_keeps_no_id),
        TEST(a_new_id_begins_at_0_where_the_place_has_not_moved),
        TEST(a_place_that_a_person_moves_removes_the_id),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
