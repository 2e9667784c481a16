/* What a row that has changed between the two looks tells, and what a table's verdict is. */
#include "recover/compare/verdict.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_row_that_changes_only_in_the_source_differs_only_with_proof(void **state)
{
    struct changed_row row = {
        .kind = DIFF_OTHER_VALUES, .has_changed = {[IN_SOURCE] = true}, .has_key = true};

    (void)state;
    assert_int_equal(verdict_of_row(&row), VERDICT_UNPROVEN);
    row.is_caught_up = true;
    assert_int_equal(verdict_of_row(&row), VERDICT_DIFFERS);
    row.has_new_records = true;
    assert_int_equal(verdict_of_row(&row), VERDICT_UNPROVEN);
    row.has_changed[IN_COPY] = true;
    assert_int_equal(verdict_of_row(&row), VERDICT_EQUAL);
    row.has_changed[IN_SOURCE] = false;
    assert_int_equal(verdict_of_row(&row), VERDICT_UNPROVEN);
}

static void a_missing_row_may_have_come_and_gone_or_be_filtered(void **state)
{
    struct changed_row row = {.kind = DIFF_MISSING,
                              .has_changed = {[IN_SOURCE] = true},
                              .has_key = true,
                              .is_caught_up = true};

    (void)state;
    assert_int_equal(verdict_of_row(&row), VERDICT_DIFFERS);
    row.has_row_filter = true;
    assert_int_equal(verdict_of_row(&row), VERDICT_UNPROVEN);
    row.has_row_filter = false;
    row.has_new_records = true;
    assert_int_equal(verdict_of_row(&row), VERDICT_UNPROVEN);
    row.kind = DIFF_EQUAL;
    assert_int_equal(verdict_of_row(&row), VERDICT_EQUAL);
}

static void a_repaired_table_is_equal_only_if_each_row_was_written(void **state)
{
    struct diff_table table = {.counts = {2}, .written = {2}, .changing = 1};

    (void)state;
    assert_int_equal(verdict_of(&table), VERDICT_EQUAL);
    table.written[0] = 1;
    assert_int_equal(verdict_of(&table), VERDICT_DIFFERS);
    table.changed_meanwhile = 1;
    assert_int_equal(verdict_of(&table), VERDICT_UNPROVEN);
    table.stale = 1;
    assert_int_equal(verdict_of(&table), VERDICT_DIFFERS);
}

static void each_doubt_alone_keeps_a_table_from_being_equal(void **state)
{
    char reason[] = "it has no key";

    (void)state;
    assert_int_equal(verdict_of(&(struct diff_table){0}), VERDICT_EQUAL);
    assert_int_equal(verdict_of(&(struct diff_table){.not_compared = reason}), VERDICT_UNPROVEN);
    assert_int_equal(verdict_of(&(struct diff_table){.err.kind = ERR_DECISION}), VERDICT_UNPROVEN);
    assert_int_equal(verdict_of(&(struct diff_table){.unproven.size = 1}), VERDICT_UNPROVEN);
    assert_int_equal(verdict_of(&(struct diff_table){.comparison.unproven.size = 1}),
                     VERDICT_UNPROVEN);
    assert_int_equal(verdict_of(&(struct diff_table){.filtered = 1}), VERDICT_UNPROVEN);
    assert_int_equal(verdict_of(&(struct diff_table){.one_sided = 1}), VERDICT_UNPROVEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_row_that_changes_only_in_the_source_differs_only_with_proof),
        cmocka_unit_test(a_missing_row_may_have_come_and_gone_or_be_filtered),
        cmocka_unit_test(a_repaired_table_is_equal_only_if_each_row_was_written),
        cmocka_unit_test(each_doubt_alone_keeps_a_table_from_being_equal),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
