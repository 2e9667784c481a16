/* A partition is read on by somebody else: is its log still the one that was read before? */
#include "job/core/source_partition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { BEFORE = 9 }; /* the last record that was read, with leader epoch 3 */

static void the_record_before_tells_whether_the_log_is_the_same(void **state)
{
    (void)state;
    assert_int_equal(source_partition_compare(BEFORE, 3, BEFORE, 3), SOURCE_LOG_SAME);
    assert_int_equal(source_partition_compare(BEFORE, 3, BEFORE, 4), SOURCE_LOG_OTHER);
    assert_int_equal(source_partition_compare(BEFORE, 3, BEFORE, 2), SOURCE_LOG_OTHER);
}

/* A marker stood there, or it was compacted. In one epoch an offset is written once; a later epoch
 * may have begun before that offset or behind it. */
static void without_that_record_only_its_epoch_proves_it(void **state)
{
    (void)state;
    assert_int_equal(source_partition_compare(BEFORE, 3, 12, 3), SOURCE_LOG_SAME);
    assert_int_equal(source_partition_compare(BEFORE, 3, 12, 4), SOURCE_LOG_UNKNOWN);
}

static void old_formats_without_epochs_are_believed(void **state)
{
    (void)state;
    assert_int_equal(source_partition_compare(BEFORE, -1, BEFORE, 4), SOURCE_LOG_SAME);
    assert_int_equal(source_partition_compare(BEFORE, 3, 12, -1), SOURCE_LOG_SAME);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_record_before_tells_whether_the_log_is_the_same),
        cmocka_unit_test(without_that_record_only_its_epoch_proves_it),
        cmocka_unit_test(old_formats_without_epochs_are_believed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
