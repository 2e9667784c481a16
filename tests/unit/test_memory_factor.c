/* How the memory follows the rate and the distance. */
#include "job/core/memory_factor.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MIB = 1 << 20, UNIT = 48 * MIB, MAX = 5, FAST_MIB_S = 400 };

struct job {
    struct memory_factor factor;
    int64_t now_ms;
};

static struct job job_at(int64_t round_trip_us, int max)
{
    struct job job = {0};

    memory_factor_init(&job.factor, UNIT, max, 0);
    job.factor.input_round_trip_us = round_trip_us;
    return job;
}

static void job_take(struct job *job, int64_t mib_s, int64_t for_ms)
{
    for (int64_t i = 0; i < for_ms; i++) {
        (void)memory_factor_add(&job->factor, mib_s * MIB / 1000, ++job->now_ms);
    }
}

static int responses(const struct job *job)
{
    return memory_factor_for(&job->factor, MEMORY_FOR_RESPONSES);
}

static void a_nearby_job_keeps_its_memory_at_any_rate(void **)
{
    struct job job = job_at(1000, MAX);

    job_take(&job, 10 * FAST_MIB_S, 1000);
    assert_int_equal(responses(&job), 1);
}

static void a_distant_backlog_gets_larger_responses_and_batches(void **)
{
    struct job job = job_at(20000, MAX);

    job_take(&job, FAST_MIB_S / 4, 100);
    assert_int_equal(responses(&job), MAX);
    assert_int_equal(memory_factor_for(&job.factor, MEMORY_FOR_BATCHES), 4);
}

static void one_partition_that_only_round_trips_hold_gets_more(void **)
{
    struct job job = job_at(100000, MAX);

    job_take(&job, 5, 500); /* half a MiB in each round trip */
    assert_int_equal(responses(&job), 2);
}

static void distant_outputs_count_as_distant_inputs_do(void **)
{
    struct job job = job_at(200, MAX);

    job.factor.output_round_trip_us = 70000;
    job_take(&job, FAST_MIB_S, 1000);
    assert_int_equal(memory_factor_for(&job.factor, MEMORY_FOR_SEND_WINDOW), MAX);
}

static void a_distant_job_with_a_low_rate_keeps_its_memory(void **)
{
    struct job job = job_at(20000, MAX);

    job_take(&job, 10, 10000);
    assert_int_equal(responses(&job), 1);
}

static void the_memory_outlasts_a_pause_and_is_given_back_after_a_backlog(void **)
{
    struct job job = job_at(20000, MAX);

    job_take(&job, FAST_MIB_S, 1000);
    job_take(&job, 1, 1000);
    assert_int_equal(responses(&job), MAX);
    job_take(&job, 1, 3000);
    assert_int_equal(responses(&job), 1);
}

static void a_limit_is_never_exceeded(void **)
{
    for (int max = 1; max <= MAX; max++) {
        struct job job = job_at(200000, max);

        job_take(&job, FAST_MIB_S, 2000);
        assert_int_equal(responses(&job), max);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_nearby_job_keeps_its_memory_at_any_rate),
        cmocka_unit_test(a_distant_backlog_gets_larger_responses_and_batches),
        cmocka_unit_test(one_partition_that_only_round_trips_hold_gets_more),
        cmocka_unit_test(distant_outputs_count_as_distant_inputs_do),
        cmocka_unit_test(a_distant_job_with_a_low_rate_keeps_its_memory),
        cmocka_unit_test(the_memory_outlasts_a_pause_and_is_given_back_after_a_backlog),
        cmocka_unit_test(a_limit_is_never_exceeded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
