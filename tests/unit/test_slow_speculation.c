/* Which readings are slower than the others, and how long a reading was waited for. */
#include "job/guards/slow_fetch_rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

enum { READINGS_MAX = 9, HELPED = 1000000 };

static const struct speculation_settings DEFAULTS = {
    .enabled = true,
    .quantile = 0.75,
    .multiplier = 1.5,
    .interval_ms = 100,
    .min_runtime_ms = 100,
};

struct line {
    const char *why;
    double quantile; /* 0 = default */
    double multiplier;
    int64_t min_runtime_ms; /* −1 = default */
    int64_t finished[READINGS_MAX];
    size_t finished_count;
    int64_t running[READINGS_MAX]; /* HELPED + run time: had one already */
    size_t running_count;
    unsigned slow; /* bit i: running[i] */
};

static const struct line TABLE[] = {
    {"two of three are enough, floor(0.75 × 3)", 0, 0, -1, {10, 20}, 2, {101}, 1, 1},
    {"one of three is not", 0, 0, -1, {10}, 1, {101, 5000}, 2, 0},
    {"three of four", 0, 0, -1, {10, 10, 10}, 3, {101}, 1, 1},
    {"two of four are too few", 0, 0, -1, {10, 10}, 2, {9000, 9000}, 2, 0},
    {"one of two, floor(1.5)", 0, 0, -1, {10}, 1, {101}, 1, 1},
    {"a single task is compared with nothing", 0, 0, -1, {0}, 0, {90000}, 1, 0},
    {"none is finished", 0, 0, -1, {0}, 0, {90000, 90000}, 2, 0},
    {"one at least, at a quantile of next to nothing", 1e-9, 0, -1, {0}, 0, {9000, 9000}, 2, 0},
    {"and then it is enough", 1e-9, 0, -1, {10}, 1, {9000, 50}, 2, 1},
    {"quantile 1: all of them, so never", 1, 0, -1, {10, 10, 10}, 3, {9000}, 1, 0},
    {"longer than the min runtime, not as long", 0, 0, -1, {10, 20}, 2, {100}, 1, 0},
    {"longer than 1.5 x the median, not as long", 0, 0, -1, {200, 200}, 2, {300}, 1, 0},
    {"one more", 0, 0, -1, {200, 200}, 2, {301}, 1, 1},
    {"the median of two is between them", 0, 0, -1, {200, 400}, 2, {450}, 1, 0},
    {"and one more", 0, 0, -1, {200, 400}, 2, {451}, 1, 1},
    {"a mean with a half: 1.5 x 200.5 = 300.75", 0, 0, -1, {200, 201}, 2, {300}, 1, 0},
    {"above 300.75", 0, 0, -1, {200, 201}, 2, {301}, 1, 1},
    {"of three the middle one, in any order", 0, 0, -1, {900, 100, 200}, 3, {300}, 1, 0},
    {"above it", 0, 0, -1, {900, 100, 200}, 3, {301}, 1, 1},
    {"of four the mean of 200 and 300", 0, 0, -1, {900, 200, 300, 100}, 4, {375}, 1, 0},
    {"above 375", 0, 0, -1, {900, 200, 300, 100}, 4, {376}, 1, 1},
    {"each that is slow", 0, 0, -1, {10, 10, 10, 10, 10, 10}, 6, {500, 50, 101}, 3, 1 | 4},
    {"once a batch", 0, 0, -1, {10, 10, 10, 10, 10, 10}, 6, {HELPED + 500, 101}, 2, 2},
    {"another multiplier", 0, 3, -1, {100, 100}, 2, {300}, 1, 0},
    {"above it", 0, 3, -1, {100, 100}, 2, {301}, 1, 1},
    {"no min runtime: whatever was waited for", 0, 0, 0, {0, 0}, 2, {1}, 1, 1},
    {"but not what wasn't", 0, 0, 0, {0, 0}, 2, {0}, 1, 0},
};

static void the_table_of_who_is_slow(void **state)
{
    (void)state;
    for (size_t n = 0; n < sizeof(TABLE) / sizeof(TABLE[0]); n++) {
        const struct line *line = &TABLE[n];
        struct speculation_settings settings = DEFAULTS;
        struct source_reading readings[2 * READINGS_MAX] = {0};
        size_t count = line->running_count + line->finished_count;
        size_t slow[2 * READINGS_MAX];
        unsigned bits = 0;
        size_t found;

        settings.quantile = line->quantile > 0 ? line->quantile : settings.quantile;
        settings.multiplier = line->multiplier > 0 ? line->multiplier : settings.multiplier;
        settings.min_runtime_ms =
            line->min_runtime_ms >= 0 ? line->min_runtime_ms : settings.min_runtime_ms;
        for (size_t i = 0; i < count; i++) {
            readings[i].range.until = 1;
            readings[i].done = i >= line->running_count;
            readings[i].waited_ms = readings[i].done ? line->finished[i - line->running_count]
                                                     : line->running[i] % HELPED;
            readings[i].slow.was_slower = !readings[i].done && line->running[i] >= HELPED;
        }
        found = slow_fetch_rules_compare(&settings, readings, count, slow);
        for (size_t i = 0; i < found; i++) {
            assert_true(i == 0 || slow[i] > slow[i - 1]);
            bits |= 1U << slow[i];
        }
        if (bits != line->slow) {
            fail_msg("%s: %#x instead of %#x", line->why, bits, line->slow);
        }
    }
}

/* Their range has nothing: they were done before anybody waited. */
static void partitions_without_records_are_compared_with_nothing(void **state)
{
    struct source_reading readings[] = {{.done = true},
                                        {.done = true},
                                        {.done = true},
                                        {.range.until = 1, .waited_ms = 5000},
                                        {.range.until = 1, .waited_ms = 5000}};
    size_t slow[5];

    (void)state;
    assert_int_equal(slow_fetch_rules_compare(&DEFAULTS, readings, 5, slow), 0);
}

static void what_lies_between_two_looks_that_found_nothing_was_waited_for(void **state)
{
    struct source_reading reading = {.asked_ms = 1000};

    (void)state;
    source_reading_asked(&reading, false, true, 1002);
    assert_int_equal(reading.waited_ms, 2);
    source_reading_asked(&reading, false, true, 1500);
    assert_int_equal(reading.waited_ms, 500);
    source_reading_asked(&reading, true, false, 1540); /* an event woke us */
    assert_int_equal(reading.waited_ms, 540);
    assert_int_equal(reading.silent_ms, 0);
}

static void records_that_lie_there_while_the_output_is_full_are_no_slowness(void **state)
{
    struct source_reading reading = {.asked_ms = 1000};

    (void)state;
    source_reading_asked(&reading, true, false, 1005);
    for (int64_t now_ms = 2000; now_ms < 60000; now_ms += 1000) {
        source_reading_asked(&reading, true, false, now_ms); /* each time some; seldom asked */
    }
    assert_int_equal(reading.waited_ms, 5);
}

static void what_came_while_nobody_looked_counts_for_a_look_at_most(void **state)
{
    enum { LOOK_MS = 100 };
    struct source_reading reading = {.asked_ms = 1000};

    (void)state;
    source_reading_asked(&reading, false, true, 1010);
    source_reading_asked(&reading, true, false, 5000); /* the output was full for so long */
    assert_int_equal(reading.waited_ms, 10 + LOOK_MS);
    source_reading_asked(&reading, false, true, 5100); /* had some a moment ago: not waited for */
    assert_int_equal(reading.waited_ms, 10 + LOOK_MS);
    source_reading_asked(&reading, false, true, 5150);
    assert_int_equal(reading.waited_ms, 60 + LOOK_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_of_who_is_slow),
        cmocka_unit_test(partitions_without_records_are_compared_with_nothing),
        cmocka_unit_test(what_lies_between_two_looks_that_found_nothing_was_waited_for),
        cmocka_unit_test(records_that_lie_there_while_the_output_is_full_are_no_slowness),
        cmocka_unit_test(what_came_while_nobody_looked_counts_for_a_look_at_most),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
