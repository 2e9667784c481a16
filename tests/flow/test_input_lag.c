/* How far the job is behind is known and in the ledger, though no plan is made. */
#include "support_mock.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "job/status/input_lag.h"
#include "ledger/ledger_status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RECORDS = 240, WAIT_MS = 60000 };

/* A job that has read nothing yet, and makes no plan. */
struct stuck {
    struct mock *mock;
    struct mock_ledger ledger;
    struct runtime runtime;
    struct active_batch active;
    struct topics topics;
    struct planner planner;
    struct input_lag lag;
};

static struct stuck *new_job(void)
{
    static const char *const TOPICS[] = {"dropped", "orders"};
    struct stuck *job = mem_zero(sizeof(*job));
    struct err err = {.kind = ERR_NONE};

    mock_ledger_open(&job->ledger);
    job->mock = mock_new(1);
    assert_true(ledger_begin(job->ledger.ledger, &err));
    for (size_t i = 0; i < 2; i++) {
        struct ledger_input input = {.topic = (char *)(uintptr_t)TOPICS[i], .leader_epoch = -1};

        mock_topic(job->mock, TOPICS[i], 1);
        mock_feed(job->mock, TOPICS[i], 0, 0, RECORDS);
        assert_true(ledger_input_put(job->ledger.ledger, &input, &err));
    }
    assert_true(ledger_commit(job->ledger.ledger, &err));
    strlist_add(&job->mock->config.input_topics, mem_text("orders"));
    job->runtime = (struct runtime){
        .config = &job->mock->config,
        .ledger = job->ledger.ledger,
        .admin = {[SIDE_INPUTS] = mock_client(job->mock, CLIENT_ADMIN)},
    };
    clock_init(&job->runtime.clock, &CLOCK_SYSTEM, 0);
    job->topics = (struct topics){
        .runtime = &job->runtime, .config = &job->mock->config, .active = &job->active};
    assert_true(ledger_inputs_load(job->ledger.ledger, &job->topics.inputs, &err));
    job->planner =
        (struct planner){.runtime = &job->runtime, .topics = &job->topics, .active = &job->active};
    return job;
}

static void free_job(struct stuck *job)
{
    input_lag_deinit(&job->lag);
    ledger_inputs_deinit(&job->topics.inputs);
    client_free(job->runtime.admin[SIDE_INPUTS], "end");
    strlist_deinit(&job->mock->config.input_topics);
    mock_free(job->mock);
    mock_ledger_close(&job->ledger);
    free(job);
}

static int64_t end_of(const struct stuck *job, const char *topic)
{
    return job->topics.inputs.items[ledger_inputs_find(&job->topics.inputs, topic, 0)].end_offset;
}

static void turn_until_known(struct stuck *job)
{
    int64_t until_ms = clock_monotonic_ms() + WAIT_MS;

    while (end_of(job, "orders") != RECORDS) {
        assert_true(clock_monotonic_ms() < until_ms);
        input_lag_turn(&job->lag, &job->planner);
    }
}

static bool ledger_tells(const struct stuck *job, const char *words)
{
    char *path = mem_print("%s/job.db", job->ledger.folder);
    char *status = NULL;
    struct err err = {.kind = ERR_NONE};
    bool found;

    assert_true(ledger_status_read(path, &status, &err));
    found = strstr(status, words) != NULL;
    free(status);
    free(path);
    return found;
}

static void a_job_that_makes_no_plan_knows_how_far_it_is_behind(void **state)
{
    struct stuck *job = new_job();

    (void)state;
    turn_until_known(job);
    assert_true(ledger_tells(job, "\"end_offset\":240,\"lag\":240"));
    assert_int_equal(end_of(job, "dropped"), -1); /* the settings don't have it any more */
    free_job(job);
}

static void a_busy_ledger_gets_it_later(void **state)
{
    struct stuck *job = new_job();
    struct err err = {.kind = ERR_NONE};

    (void)state;
    assert_true(ledger_begin(job->ledger.ledger, &err)); /* as while SQL runs */
    turn_until_known(job);
    assert_true(ledger_commit(job->ledger.ledger, &err));
    assert_false(ledger_tells(job, "\"lag\":240"));
    input_lag_turn(&job->lag, &job->planner);
    assert_true(ledger_tells(job, "\"lag\":240"));
    free_job(job);
}

static void brokers_are_asked_only_if_no_plan_does(void **state)
{
    struct stuck *job = new_job();

    (void)state;
    job->planner.ends.asked_ms = job->planner.log_ends_ms = clock_now_ms(&job->runtime.clock);
    input_lag_turn(&job->lag, &job->planner);
    assert_null(job->lag.question);
    strlist_add(&job->topics.left_out, mem_text("orders")); /* plans leave it out */
    input_lag_turn(&job->lag, &job->planner);
    assert_non_null(job->lag.question);
    strlist_deinit(&job->topics.left_out);
    free_job(job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_that_makes_no_plan_knows_how_far_it_is_behind),
        cmocka_unit_test(a_busy_ledger_gets_it_later),
        cmocka_unit_test(brokers_are_asked_only_if_no_plan_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
