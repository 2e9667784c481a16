/* What the ledger says of its settled batches: how many records, and which of them has read an
 * offset. */
#include "support_ledger.h"

#include "ledger/ledger_audit.h"
#include "ledger/ledger_edit.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

enum { PARTITIONS = 2, BATCHES = 3, SIZE = 100 };

static void run_batch(struct ledger *ledger, int64_t number, int64_t from)
{
    struct batch batch;

    sample_batch(&batch, number, PARTITIONS, from, SIZE);
    must_plan(ledger, &batch);
    must_settle(ledger, &batch);
    batch_deinit(&batch);
}

/* Batches 1 to 3, each with 100 offsets of a[0] and of a[1]. */
static struct ledger *live(void)
{
    struct ledger *ledger = with_inputs(PARTITIONS);

    for (int64_t number = 1; number <= BATCHES; number++) {
        run_batch(ledger, number, (number - 1) * SIZE);
    }
    return ledger;
}

static int64_t batch_of(struct ledger *ledger, int64_t named, int64_t offset, int64_t above)
{
    struct provenance record = {.batch = named, .topic = "a", .partition = 1, .offset = offset};
    struct audit_range range;
    struct err err = {0};

    must(ledger_audit_range(ledger, &record, above, &range, &err));
    assert_true(range.batch == 0 || (range.from <= offset && offset < range.until));
    return range.batch;
}

static void a_record_belongs_to_the_batch_that_has_read_it(void **state)
{
    struct ledger *ledger = live();
    struct ledger_input back = {.topic = (char *)(uintptr_t)"a", .partition = 1, .next_offset = 0};
    struct err err = {0};

    (void)state;
    assert_int_equal(batch_of(ledger, 2, 150, 0), 2);
    assert_int_equal(batch_of(ledger, 3, 150, 0), 2); /* sent again when 3 was the last batch */
    assert_int_equal(batch_of(ledger, 3, 150, 2), 2);
    assert_int_equal(batch_of(ledger, 3, 900, 1), 0);
    assert_int_equal(batch_of(ledger, 1, 150, 0), 0); /* of an older topic with this name */
    must(ledger_begin(ledger, &err));
    must(ledger_input_put(ledger, &back, &err));
    must(ledger_commit(ledger, &err));
    assert_int_equal(batch_of(ledger, 3, 150, 0), 0); /* perhaps of a topic that was forgotten */
    assert_int_equal(batch_of(ledger, 2, 150, 0), 2);
    ledger_close(ledger);
}

static void recover_batch(struct ledger *ledger, int64_t number, int64_t from)
{
    struct batch batch;
    struct outcome outcome;
    struct err err = {0};

    sample_batch(&batch, number, PARTITIONS, from, SIZE);
    must_plan(ledger, &batch);
    outcome_make(&outcome, &batch);
    outcome.settlement.recovered = true;
    must(ledger_begin(ledger, &err));
    must(ledger_settle(ledger, &outcome.settlement, &err));
    must(ledger_commit(ledger, &err));
    outcome_free(&outcome);
    batch_deinit(&batch);
}

static void a_replayed_record_may_name_the_batch_before_a_recovered_one(void **state)
{
    struct ledger *ledger = live();
    struct ledger_input back = {.topic = (char *)(uintptr_t)"a", .next_offset = 0};
    struct err err = {0};

    (void)state;
    recover_batch(ledger, 4, 300);
    assert_int_equal(batch_of(ledger, 3, 350, 0), 4);
    assert_int_equal(batch_of(ledger, 2, 350, 0), 0);
    must(ledger_prune(ledger, 1, &err));
    assert_int_equal(batch_of(ledger, 3, 350, 0), 0); /* nothing tells what followed batch 3 */
    must(ledger_begin(ledger, &err));
    for (back.partition = 0; back.partition < PARTITIONS; back.partition++) {
        must(ledger_input_put(ledger, &back, &err));
    }
    must(ledger_commit(ledger, &err));
    recover_batch(ledger, 5, 0);
    assert_int_equal(batch_of(ledger, 4, 50, 0), 0); /* of the topic that was forgotten */
    ledger_close(ledger);
}

static void settled_batches_tell_their_records(void **state)
{
    struct ledger *ledger = live();
    struct audit audit = {0};
    struct ledger_audit_part *parts = NULL;
    size_t count = 0;
    struct err err = {0};

    (void)state;
    must(ledger_audit_load(ledger, 2, INT64_MAX, &audit, &err));
    assert_int_equal(audit.first, 2);
    assert_int_equal(audit.count, 2);
    assert_int_equal(audit.batches[1].records, PARTITIONS * SIZE);
    assert_int_equal(audit.batches[1].offsets_sum, PARTITIONS * SIZE * (SIZE - 1) / 2);
    assert_false(audit.batches[1].untold);
    must(ledger_audit_parts(ledger, 2, &parts, &count, &err));
    assert_int_equal(count, PARTITIONS);
    assert_int_equal(parts[1].from, 100);
    assert_int_equal(parts[1].until, 200);
    assert_int_equal(parts[1].records, SIZE);
    for (size_t i = 0; i < count; i++) {
        free(parts[i].topic);
    }
    free(parts);
    audit_deinit(&audit);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_record_belongs_to_the_batch_that_has_read_it, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_replayed_record_may_name_the_batch_before_a_recovered_one,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(settled_batches_tell_their_records, place_setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
