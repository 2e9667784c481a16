/* What limits a batch, and whether the next one waits for its tick. */
#include "config_case.h"

#include "config/config_renew.h"
#include "config/config_table.h"
#include "job/core/plan.h"
#include "job/runtime/runtime.h"
#include "ledger/ledger.h"

#define CAP          "rate.max.per.partition = 10\n"
#define BACKPRESSURE "backpressure.enabled = true\n"
#define RECORDS      "batch.max.records = 1000\n"

static void only_a_batch_that_its_size_has_cut_is_followed_at_once(void **state)
{
    static const struct {
        const char *settings;
        enum limited_by limited;
        bool at_once;
    } CASES[] = {
        {"", LIMITED_RECORDS, true},
        {"", LIMITED_MEMORY, true},
        {"", LIMITED_NONE, false},
        {RECORDS, LIMITED_RECORDS, true},
        {RECORDS, LIMITED_MEMORY, true},
        {CAP, LIMITED_CAP, false},
        {CAP RECORDS, LIMITED_RECORDS, false},
        {CAP, LIMITED_MEMORY, false},
        {BACKPRESSURE, LIMITED_RECORDS, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(*CASES); i++) {
        struct config *config = config_case_good(CASES[i].settings);
        struct runtime runtime = {.config = config};

        assert_int_equal(plan_next_at_once(&runtime, CASES[i].limited), CASES[i].at_once);
        config_free(config);
    }
}

/* 2,000 records a second in 10 minutes, with a cap of 10,000: all of them, or the job would fall
 * behind for ever. */
static void the_default_of_batch_max_records_yields_to_a_limit_by_rate(void **state)
{
    static const struct {
        const char *settings;
        int64_t takes;
    } CASES[] = {
        {"", 1000000},
        {"rate.max.per.partition = 10000\n", 1200000},
        {"rate.max.per.partition = 10000\nbatch.max.records = 1000000\n", 1000000},
        {"backpressure.enabled = true\nbackpressure.initial.rate = 10000\n", 1200000},
        {"backpressure.enabled = true\n", 1000000}, /* the first batch has no rate */
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(*CASES); i++) {
        struct config *config = config_case_good(CASES[i].settings);
        const struct ledger_identity identity = {0};
        struct runtime runtime = {.config = config, .identity = &identity};
        const struct planner planner = {
            .runtime = &runtime, .reader = &(struct reader){0}, .tick = {.interval_ms = 600000}};
        struct rate_estimate estimate;
        struct rate_share share = {.latest = 1200000, .cap = config_cap_of(config, "in", 0)};
        struct rate_split split;
        enum limited_by limited;

        rate_estimate_init(&estimate);
        split = plan_split(&planner, &estimate, 600000);
        rate_split(&split, &share, 1, &limited);
        assert_int_equal(share.until, CASES[i].takes);
        config_free(config);
    }
}

/* SIGHUP can do that. */
static void a_default_that_is_written_out_counts_as_set(void **state)
{
    struct config *config = config_case_good("");
    struct config *fresh = config_case_good("batch.max.records = 1000000\n");
    bool login;

    (void)state;
    assert_false(config_row_is_set(config, "batch.max.records"));
    config_renew(config, fresh, &login);
    config_free(fresh);
    assert_true(config_row_is_set(config, "batch.max.records"));
    config_free(config);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_batch_that_its_size_has_cut_is_followed_at_once),
        cmocka_unit_test(the_default_of_batch_max_records_yields_to_a_limit_by_rate),
        cmocka_unit_test(a_default_that_is_written_out_counts_as_set),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
