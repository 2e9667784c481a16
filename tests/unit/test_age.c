/* The lag in time of one partition. */
#include "job/status/age.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { OLD_MS = 1000, START_MS = 1000000 };

/* Returns since when the oldest record waits. */
static int64_t see(struct age *age, int64_t settled, int64_t end, int64_t now_ms)
{
    age_see(age, (struct age_offsets){.settled = settled, .end = end}, now_ms);
    return age_since_ms(age);
}

/* A job that has stood at offset 10 of 100 since its start, and has just asked. */
static struct age stuck(void)
{
    struct age age = {0};

    assert_int_equal(see(&age, 10, 100, START_MS), AGE_UNKNOWN);
    assert_false(age_is_due(&age, START_MS + AGE_ASK_MS - 1));
    assert_true(age_is_due(&age, START_MS + AGE_ASK_MS));
    assert_int_equal(age_ask(&age, START_MS + AGE_ASK_MS), 10);
    return age;
}

static void a_job_that_keeps_up_never_asks(void **state)
{
    struct age age = {0};

    (void)state;
    assert_int_equal(see(&age, 0, 0, START_MS), AGE_NONE);
    for (int64_t i = 1; i < 100; i++) {
        assert_int_equal(see(&age, i - 1, i, START_MS + i * 1000), START_MS + i * 1000);
        assert_false(age_is_due(&age, START_MS + i * 1000 + 999));
    }
}

static void a_stuck_job_asks_once(void **state)
{
    struct age age = stuck();

    (void)state;
    age_found(&age, OLD_MS);
    assert_int_equal(see(&age, 10, 500, INT64_C(2) * START_MS), OLD_MS);
    assert_false(age_is_due(&age, INT64_C(2) * START_MS));
    assert_int_equal(see(&age, 500, 500, INT64_C(3) * START_MS), AGE_NONE);
}

static void without_a_timestamp_in_the_past_the_first_sight_counts(void **state)
{
    static const int64_t TIMESTAMPS[] = {-1, 0, INT64_MAX};

    (void)state;
    for (size_t i = 0; i < sizeof(TIMESTAMPS) / sizeof(TIMESTAMPS[0]); i++) {
        struct age age = stuck();

        age_found(&age, TIMESTAMPS[i]);
        assert_int_equal(see(&age, 10, 500, INT64_C(2) * START_MS), START_MS);
    }
}

static void the_age_of_a_lasting_backlog_never_drops_to_zero(void **state)
{
    struct age age = stuck();

    (void)state;
    age_found(&age, OLD_MS);
    assert_int_equal(see(&age, 100, 200, INT64_C(2) * START_MS), OLD_MS);
    assert_true(age_is_due(&age, INT64_C(2) * START_MS));
    assert_int_equal(age_ask(&age, INT64_C(2) * START_MS), 100);
    age_found(&age, START_MS);
    assert_int_equal(age_since_ms(&age), START_MS);
    assert_int_equal(see(&age, 200, 201, INT64_C(2) * START_MS + 1),
                     INT64_C(2) * START_MS + 1); /* it keeps up */
}

static void markers_and_gaps_are_no_records(void **state)
{
    struct age age = stuck();

    (void)state;
    age_found_none(&age, 100);
    assert_int_equal(see(&age, 10, 100, INT64_C(2) * START_MS), AGE_NONE);
    assert_int_equal(see(&age, 10, 101, INT64_C(3) * START_MS), INT64_C(3) * START_MS);
    assert_int_equal(age_ask(&age, INT64_C(4) * START_MS), 100);
}

static void a_late_answer_is_ignored(void **state)
{
    struct age age = stuck();

    (void)state;
    see(&age, 100, 100, INT64_C(2) * START_MS);
    see(&age, 100, 101, INT64_C(3) * START_MS);
    age_found(&age, OLD_MS);
    assert_int_equal(age_since_ms(&age), INT64_C(3) * START_MS);
}

static void a_failed_question_is_repeated_later(void **state)
{
    struct age age = stuck();

    (void)state;
    age_failed(&age, INT64_C(2) * START_MS);
    assert_int_equal(age_since_ms(&age), START_MS);
    assert_false(age_is_due(&age, INT64_C(2) * START_MS + AGE_RETRY_MS - 1));
    assert_true(age_is_due(&age, INT64_C(2) * START_MS + AGE_RETRY_MS));
}

static void a_partition_that_is_lost_or_goes_back_is_unknown(void **state)
{
    struct age age = stuck();

    (void)state;
    age_found(&age, OLD_MS);
    assert_int_equal(see(&age, 10, -1, INT64_C(2) * START_MS), AGE_UNKNOWN);
    assert_int_equal(see(&age, 100, 100, INT64_C(2) * START_MS), AGE_NONE);
    assert_int_equal(see(&age, 0, 100, INT64_C(2) * START_MS), AGE_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_that_keeps_up_never_asks),
        cmocka_unit_test(a_stuck_job_asks_once),
        cmocka_unit_test(without_a_timestamp_in_the_past_the_first_sight_counts),
        cmocka_unit_test(the_age_of_a_lasting_backlog_never_drops_to_zero),
        cmocka_unit_test(markers_and_gaps_are_no_records),
        cmocka_unit_test(a_late_answer_is_ignored),
        cmocka_unit_test(a_failed_question_is_repeated_later),
        cmocka_unit_test(a_partition_that_is_lost_or_goes_back_is_unknown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
