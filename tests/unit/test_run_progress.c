/* The words for how far a run with --until-end is. */
#include "job/status/run_progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_says(char *text, const char *expected)
{
    assert_string_equal(text, expected);
    free(text);
}

static void share_and_time_follow_the_offsets_and_the_rate_the_records(void **state)
{
    struct run_progress run = {.ms = 2000, .records = 3000, .offsets = 5000, .left = 15000};

    (void)state;
    assert_says(run_progress_text(&run), "25% done: 3,000 records, 1,500 a second, about 6 s left");
    run.left = 1;
    assert_says(run_progress_text(&run),
                "99% done: 3,000 records, 1,500 a second, about 0.0 s left");
    run.left = 450000;
    assert_says(run_progress_text(&run),
                "1% done: 3,000 records, 1,500 a second, about 3 min left");
    run.left *= 50;
    assert_says(run_progress_text(&run),
                "0% done: 3,000 records, 1,500 a second, about 2.5 h left");
    assert_says(run_progress_text(&(struct run_progress){.ms = 5, .left = 7}),
                "0% done: 0 records");
}

static void only_a_run_with_nothing_left_has_reached_the_end(void **state)
{
    struct run_progress run = {.ms = 300, .records = 1, .set_aside = 1};

    (void)state;
    assert_says(run_progress_last_text(&run), "reached the end: 1 record in 0.3 s, 1 set aside");
    run = (struct run_progress){.ms = 3000, .records = 2, .left = 1000};
    assert_says(run_progress_last_text(&run),
                "interrupted: 2 records in 3 s; up to 1,000 left for the next run");
    run.left = -1;
    assert_says(run_progress_last_text(&run),
                "interrupted: 2 records in 3 s; how many are left for the next run isn't known");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(share_and_time_follow_the_offsets_and_the_rate_the_records),
        cmocka_unit_test(only_a_run_with_nothing_left_has_reached_the_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
