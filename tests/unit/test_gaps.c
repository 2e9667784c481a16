/* The gaps of a partition, against an array with a flag for each offset. */
#include "job/core/gaps.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { OFFSETS = 400, GAP_MAX = 12, ROUNDS = 200, STEPS = 25 };

static void a_range_passes_the_gaps_that_it_reaches(void **unused)
{
    struct gaps gaps = {0};

    (void)unused;
    assert_int_equal(gaps_extend(&gaps, 7), 7);
    gaps_add(&gaps, (struct gap){.from = 10, .until = 1000});
    gaps_add(&gaps, (struct gap){.from = 1005, .until = 2000});
    assert_int_equal(gaps_extend(&gaps, 9), 9);
    assert_int_equal(gaps_extend(&gaps, 10), 1000);
    assert_int_equal(gaps_extend(&gaps, 14), 1004);
    assert_int_equal(gaps_extend(&gaps, 16), 2001);
    gaps_deinit(&gaps);
}

static void assert_gaps_are(const struct gaps *gaps, const bool *is_gap)
{
    int64_t below = 0;

    for (int64_t offset = 0; offset < OFFSETS; offset++) {
        assert_int_equal(gaps_below(gaps, offset), below);
        if (is_gap[offset]) {
            below++;
        } else {
            assert_int_equal(gaps_extend(gaps, offset - below), offset);
        }
    }
}

static void overlapping_gaps_count_each_offset_once(void **unused)
{
    unsigned seed = 1;

    (void)unused;
    for (int round = 0; round < ROUNDS; round++) {
        bool is_gap[OFFSETS] = {false};
        struct gaps gaps = {0};
        int64_t next = rand_r(&seed) % OFFSETS;
        int64_t passed = 0;

        for (int step = 0; step < STEPS; step++) {
            struct gap gap = {.from = rand_r(&seed) % (OFFSETS - GAP_MAX)};

            gap.until = gap.from + 1 + rand_r(&seed) % GAP_MAX;
            gaps_add(&gaps, gap);
            for (int64_t offset = gap.from; offset < gap.until; offset++) {
                is_gap[offset] = true;
            }
        }
        assert_gaps_are(&gaps, is_gap);
        for (int64_t offset = 0; offset < next; offset++) {
            passed += is_gap[offset] ? 1 : 0;
            is_gap[offset] = false;
        }
        assert_int_equal(gaps_take(&gaps, next), passed);
        assert_gaps_are(&gaps, is_gap);
        gaps_deinit(&gaps);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_passes_the_gaps_that_it_reaches),
        cmocka_unit_test(overlapping_gaps_count_each_offset_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
