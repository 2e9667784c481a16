/* A settled batch counts as there exactly when each of its records is in the outputs once, in
 * order. */
#include "protocol/audit.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <cmocka.h>

enum { BATCHES = 3, SIZE = 10 };

/* Batch b has read offsets [10 (b − 1), 10 b) of in[0] and of in[1]. */
static bool find_range(void *arg, const struct provenance *record, int64_t above,
                       struct audit_range *range_out, struct err *err)
{
    int64_t batch = record->offset / SIZE + 1;

    (void)arg;
    (void)err;
    assert_true(above < batch);
    *range_out =
        (struct audit_range){.batch = batch, .from = (batch - 1) * SIZE, .until = batch * SIZE};
    return true;
}

static struct audit begin(void)
{
    struct audit audit = {.first = 1, .count = BATCHES, .find_range = find_range};

    audit.batches = mem_array(BATCHES, sizeof(*audit.batches));
    for (size_t i = 0; i < BATCHES; i++) {
        audit.batches[i] =
            (struct audit_batch){.records = 2 * SIZE, .offsets_sum = (int64_t)SIZE * (SIZE - 1)};
    }
    audit_begin_output(&audit, 0, false);
    return audit;
}

static void add(struct audit *audit, int64_t batch, int32_t partition, int64_t offset)
{
    struct provenance record = {
        .batch = batch, .topic = "in", .partition = partition, .offset = offset};
    struct err err;

    assert_true(audit_add(audit, 0, "out", 0, 100 + offset, &record, &err));
}

/* The offsets from `from` on, up to `until`, as their own batches have sent them. */
static void add_all(struct audit *audit, int32_t partition, int64_t from, int64_t until)
{
    for (int64_t offset = from; offset < until; offset++) {
        add(audit, offset / SIZE + 1, partition, offset);
    }
}

static void assert_verdicts(struct audit *audit, enum audit_verdict first,
                            enum audit_verdict second, enum audit_verdict third)
{
    assert_int_equal(audit_judge(audit, 0), first);
    assert_int_equal(audit_judge(audit, 1), second);
    assert_int_equal(audit_judge(audit, 2), third);
    audit_deinit(audit);
}

static void what_is_there_once_and_in_order_is_proved(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 17); /* in[1] goes to two output partitions */
    audit_begin_output(&audit, 0, false);
    add_all(&audit, 1, 17, 30);
    assert_string_equal(audit.suspect, "");
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_THERE, AUDIT_THERE);
}

static void a_missing_record_is_noticed(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 15);
    add_all(&audit, 1, 16, 30);
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_DIFFERS, AUDIT_THERE);
}

static void a_record_that_comes_twice_is_named(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 25);
    add(&audit, 2, 1, 12);
    add_all(&audit, 1, 25, 30);
    assert_string_equal(audit.suspect,
                        "out[0] offset 112: in[1] offset 12 of batch 2 comes after offset 24 of "
                        "batch 3: it is there twice, or in the wrong place");
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_DIFFERS, AUDIT_THERE);
}

static void a_double_in_another_partition_does_not_stand_for_a_missing_one(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 15);
    add_all(&audit, 1, 16, 30);
    audit_begin_output(&audit, 0, false);
    add(&audit, 2, 1, 12);
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_DIFFERS, AUDIT_THERE);
}

static void what_was_sent_again_counts_for_the_batch_that_had_read_it(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 5);
    add_all(&audit, 1, 25, 30);
    for (int64_t offset = 5; offset < 25; offset++) {
        add(&audit, 2, 1, offset); /* batch 3 was in doubt then */
    }
    assert_int_equal(audit.behind, 20);
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_THERE, AUDIT_THERE);
}

static void what_an_output_has_deleted_cannot_be_told(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    audit_begin_output(&audit, 0, true);
    add_all(&audit, 1, 15, 29);
    assert_verdicts(&audit, AUDIT_UNTOLD, AUDIT_UNTOLD, AUDIT_DIFFERS);
    audit = begin();
    add_all(&audit, 0, 0, 30);
    add_all(&audit, 1, 0, 29);
    audit_begin_output(&audit, 0, true); /* and has nothing of ours */
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_THERE, AUDIT_UNTOLD);
}

static void outputs_that_are_read_side_by_side_keep_their_own_order_and_cut(void **state)
{
    struct audit audit = begin();
    struct err err;

    (void)state;
    audit_begin_output(&audit, 1, true);
    for (int64_t offset = 10; offset < 20; offset++) {
        const struct provenance later = {.batch = 3, .topic = "in", .offset = offset + 10};

        add(&audit, 2, 0, offset);
        assert_true(audit_add(&audit, 1, "out", 1, offset, &later, &err));
    }
    assert_string_equal(audit.suspect, "");
    assert_int_equal(audit.gone, 3);
    audit_deinit(&audit);
}

static void records_of_a_sql_pipeline_have_positions(void **state)
{
    struct audit audit = begin();
    struct provenance record = {.batch = 2};
    struct err err;

    (void)state;
    audit.batches[1] = (struct audit_batch){.records = 3, .offsets_sum = -1};
    for (record.offset = 0; record.offset < 3; record.offset++) {
        assert_true(audit_add(&audit, 0, "out", 0, record.offset, &record, &err));
    }
    assert_int_equal(audit_judge(&audit, 1), AUDIT_THERE);
    record.offset = 1;
    assert_true(audit_add(&audit, 0, "out", 0, 7, &record, &err));
    assert_string_equal(audit.suspect,
                        "out[0] offset 7: record 1 of batch 2 comes after offset 2 of batch 2: it "
                        "is there twice, or in the wrong place");
    assert_verdicts(&audit, AUDIT_DIFFERS, AUDIT_DIFFERS, AUDIT_DIFFERS);
}

static void a_record_right_behind_itself_is_named(void **state)
{
    struct audit audit = begin();

    (void)state;
    add(&audit, 2, 0, 0); /* sent again, and the first of its range */
    assert_string_equal(audit.suspect, "");
    add(&audit, 2, 0, 0);
    assert_non_null(strstr(audit.suspect, "offset 0 of batch 1 comes after offset 0 of batch 1"));
    audit_deinit(&audit);
}

static void two_records_that_changed_places_are_noticed(void **state)
{
    struct audit audit = begin();

    (void)state;
    add_all(&audit, 0, 0, 30);
    add(&audit, 1, 1, 1);
    add(&audit, 1, 1, 0);
    add_all(&audit, 1, 2, 30);
    assert_verdicts(&audit, AUDIT_DIFFERS, AUDIT_THERE, AUDIT_THERE);
}

static void a_sum_of_0_is_compared_too(void **state)
{
    struct audit audit = begin();

    (void)state;
    audit.batches[0] = audit.batches[1] = (struct audit_batch){.records = 1, .offsets_sum = 0};
    add(&audit, 1, 0, 0);
    add(&audit, 2, 0, SIZE + 1);
    assert_verdicts(&audit, AUDIT_THERE, AUDIT_DIFFERS, AUDIT_DIFFERS);
}

static void each_record_counts_for_its_own_batch(void **state)
{
    struct audit audit = begin();
    struct err err;

    (void)state;
    add(&audit, 2, 0, 12);
    add(&audit, 2, 0, 5); /* sent again, with the same batch in its header */
    assert_int_equal(audit.batches[0].found, 1);
    assert_int_equal(audit.batches[1].found, 1);
    /* With SQL, each batch has a position 0. */
    assert_true(audit_add(&audit, 0, "out", 0, 0, &(struct provenance){.batch = 2}, &err));
    assert_true(audit_add(&audit, 0, "out", 0, 1, &(struct provenance){.batch = 3}, &err));
    assert_int_equal(audit.batches[2].found, 1);
    audit_deinit(&audit);
}

static void batches_that_are_not_looked_at_are_passed_over(void **state)
{
    struct audit audit = begin();
    struct audit_batch *all = audit.batches;

    (void)state;
    audit.batches = &all[1];
    audit.first = 2;
    audit.count = 1;
    add_all(&audit, 0, 0, 30);
    assert_int_equal(all[0].found, 0);
    assert_int_equal(all[1].found, SIZE);
    assert_int_equal(all[2].found, 0);
    audit.batches = all;
    audit_deinit(&audit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_there_once_and_in_order_is_proved),
        cmocka_unit_test(a_missing_record_is_noticed),
        cmocka_unit_test(a_record_that_comes_twice_is_named),
        cmocka_unit_test(a_double_in_another_partition_does_not_stand_for_a_missing_one),
        cmocka_unit_test(what_was_sent_again_counts_for_the_batch_that_had_read_it),
        cmocka_unit_test(what_an_output_has_deleted_cannot_be_told),
        cmocka_unit_test(outputs_that_are_read_side_by_side_keep_their_own_order_and_cut),
        cmocka_unit_test(records_of_a_sql_pipeline_have_positions),
        cmocka_unit_test(a_record_right_behind_itself_is_named),
        cmocka_unit_test(two_records_that_changed_places_are_noticed),
        cmocka_unit_test(a_sum_of_0_is_compared_too),
        cmocka_unit_test(each_record_counts_for_its_own_batch),
        cmocka_unit_test(batches_that_are_not_looked_at_are_passed_over),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
