/* A topic that isn't there or can't go on, beside others that can. */
#include "support_mock.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "config/config_names.h"
#include "job/core/keeper.h"
#include "job/core/topics.h"
#include "job/core/topics_outputs.h"
#include "job/guards/clusters.h"
#include "job/guards/create.h"
#include "job/guards/lost.h"
#include "job/guards/topic_pause.h"
#include "job/stage/stage_internal.h"
#include "kafka/client_cluster.h"

#include <stdlib.h>
#include <string.h>

/* Long waits take 30 s. */
enum { SHORT_MS = 10000 };

/* A job that reads "gone" and "there", and runs. Of the two only "there" exists. */
struct side_by_side {
    struct mock *mock;
    struct mock_ledger ledger;
    struct runtime runtime;
    struct active_batch active;
    struct topics topics;
    struct ledger_input known[1];
};

static struct side_by_side *new_job(void)
{
    struct side_by_side *job = mem_zero(sizeof(*job));
    struct patience patience = mock_patience(120000);
    struct topics *topics = &job->topics;
    struct config *config;
    struct err err = {.kind = ERR_NONE};

    job->mock = mock_new(1);
    config = &job->mock->config;
    config->names = config_names_new(); /* messages name the address */
    mock_topic(job->mock, "there", 1);
    mock_topic(job->mock, "there_out", 1);
    strlist_add(&config->input_topics, mem_text("gone"));
    strlist_add(&config->input_topics, mem_text("there"));
    config->input_named = 2;
    config->output_topic = "{topic}_out";
    config->error_topic = "{topic}_error";
    config->create_topics = true;
    mock_ledger_open(&job->ledger);
    job->runtime = (struct runtime){
        .config = config, .ledger = job->ledger.ledger, .loop = {.stop = {.fd = -1}}};
    job->runtime.admin[SIDE_INPUTS] = mock_client(job->mock, CLIENT_ADMIN);
    job->runtime.admin[SIDE_OUTPUTS] = job->runtime.admin[SIDE_INPUTS];
    clock_init(&job->runtime.clock, &CLOCK_SYSTEM, 0);
    *topics = (struct topics){.runtime = &job->runtime,
                              .config = config,
                              .active = &job->active,
                              .keeper = &KEEPER_LEDGER};
    topics->definition.input_count = 1; /* the start is over */
    assert_true(topics_open(topics, &err));
    assert_true(topic_sides_refresh(&topics->metadata, &patience, &err));
    for (enum side side = 0; side < SIDES; side++) {
        client_cluster_ask(job->runtime.admin[side], topics->clusters[side]);
    }
    return job;
}

static void free_job(struct side_by_side *job)
{
    job->topics.definition.input_count = 0;
    job->topics.inputs = (struct ledger_inputs){0};
    topics_close(&job->topics);
    client_free(job->runtime.admin[SIDE_INPUTS], "end");
    strlist_deinit(&job->mock->config.input_topics);
    config_names_free(job->mock->config.names);
    mock_free(job->mock);
    mock_ledger_close(&job->ledger);
    free(job);
}

static void a_missing_topic_is_called_by_its_purpose(void **state)
{
    struct side_by_side *job = new_job();
    struct err err;

    (void)state;
    create_refuse(job->runtime.config, &job->topics.metadata, "gone_error", &err);
    assert_non_null(strstr(err.text, "the dead-letter topic 'gone_error' isn't there"));
    create_refuse(job->runtime.config, &job->topics.metadata, "gone_out", &err);
    assert_non_null(strstr(err.text, "the output topic 'gone_out' isn't there"));
    free_job(job);
}

static bool hold(struct side_by_side *job, enum err_kind kind, const char *topic)
{
    struct err why = {.kind = ERR_NONE};

    err_set(&why, kind, 0, "a test");
    err_about(&why, topic);
    return topic_pause_add_one(&job->topics, &why);
}

static void the_missing_outputs_of_a_sql_pipeline_are_told_together(void **state)
{
    struct side_by_side *job = new_job();
    char *names[] = {"orders", "there_out", "refunds", "others"};
    const struct strlist named = {.items = names, .count = 4};
    struct patience patience = mock_patience(120000);
    struct definition definition;
    struct err err;

    (void)state;
    staging_name_topics(&job->topics, &named);
    assert_true(topic_sides_refresh(&job->topics.metadata, &patience, &err));
    assert_true(hold(job, ERR_DECISION, "gone"));
    assert_false(topics_definition_make(&job->topics, &definition, &err));
    assert_non_null(strstr(err.text, "the output topic 'orders' isn't there"));
    assert_non_null(strstr(err.text, "; also missing: 'refunds', 'others'"));
    free_job(job);
}

static void an_output_without_its_records_was_emptied_or_cut(void **state)
{
    struct side_by_side *job = new_job();
    struct output output = {.topic = "there_out", .next = 5};
    struct err err;

    (void)state;
    assert_false(lost_refuse(&job->topics, &output, 0, &err));
    assert_non_null(
        strstr(err.text, "had records up to offset 4, and was emptied (cause: truncated"));
    assert_false(lost_refuse(&job->topics, &output, 3, &err));
    assert_non_null(
        strstr(err.text, "had records up to offset 4, and now goes on at 3 (cause: truncated by"));
    free_job(job);
}

static void assert_waits_shortly(struct side_by_side *job)
{
    int64_t began_ms = clock_monotonic_ms();
    struct err err = {.kind = ERR_NONE};

    if (!topics_wait(&job->topics, &err)) {
        fail_msg("%s", err.text);
    }
    assert_true(clock_monotonic_ms() - began_ms < SHORT_MS);
}

static void a_topic_that_is_tried_again_holds_up_no_other(void **state)
{
    struct side_by_side *job = new_job();

    (void)state;
    assert_true(hold(job, ERR_DECISION, "gone"));
    topic_pause_try_all(&job->topics);
    assert_false(topics_is_paused(&job->topics, "gone"));
    assert_waits_shortly(job);
    assert_true(topics_is_paused(&job->topics, "gone"));
    free_job(job);
}

/* A SQL pipeline learns its outputs in the middle of a batch. */
static void a_batch_does_not_wait_for_a_topic_that_was_deleted(void **state)
{
    struct side_by_side *job = new_job();

    (void)state;
    job->known[0] = (struct ledger_input){.topic = "gone"};
    job->topics.inputs = (struct ledger_inputs){.items = job->known, .count = 1};
    job->active.phase = PHASE_PLANNED;
    assert_waits_shortly(job);
    assert_false(topics_is_paused(&job->topics, "gone")); /* it is left out */
    free_job(job);
}

static void any_trouble_that_would_stop_the_job_stops_its_topic_only(void **state)
{
    static const enum err_kind STOP[] = {ERR_DECISION, ERR_SETTINGS, ERR_FAILED};
    static const enum err_kind PASS[] = {ERR_TEMPORARY, ERR_PRODUCER};

    (void)state;
    for (size_t i = 0; i < sizeof(STOP) / sizeof(STOP[0]); i++) {
        struct side_by_side *job = new_job();

        assert_false(hold(job, STOP[i], "")); /* it is about all */
        assert_true(hold(job, STOP[i], "gone_out"));
        assert_true(topics_is_paused(&job->topics, "gone"));
        assert_false(hold(job, STOP[i], "there")); /* no other one is left */
        free_job(job);
    }
    for (size_t i = 0; i < sizeof(PASS) / sizeof(PASS[0]); i++) {
        struct side_by_side *job = new_job();

        assert_false(hold(job, PASS[i], "gone"));
        free_job(job);
    }
}

static void await_leaders(struct side_by_side *job, bool all_led)
{
    const struct topic_info *info;
    struct patience patience = mock_patience(120000);
    struct err err = {.kind = ERR_NONE};

    do {
        assert_true(topic_sides_refresh(&job->topics.metadata, &patience, &err));
        info = topic_sides_find(&job->topics.metadata, SIDE_INPUTS, "gone");
    } while ((info->leaderless_since_ms == 0) != all_led);
}

static void a_partition_without_a_leader_stops_its_topic_until_it_has_one(void **state)
{
    struct side_by_side *job = new_job();
    struct topic_info *info;
    struct err err;

    (void)state;
    mock_topic(job->mock, "gone", 2);
    mock_topic(job->mock, "gone_out", 2);
    rd_kafka_mock_partition_set_leader(job->mock->cluster, "gone", 1, -1);
    await_leaders(job, false);
    assert_waits_shortly(job);
    assert_false(topics_is_paused(&job->topics, "gone")); /* an election may be under way */

    info = (struct topic_info *)topic_sides_find(&job->topics.metadata, SIDE_INPUTS, "gone");
    assert_int_equal(info->leaderless, 1);
    info->leaderless_since_ms -= 30000;
    assert_false(topic_pause_check_leader(&job->topics, "gone", &err));
    assert_waits_shortly(job);
    assert_true(topics_is_paused(&job->topics, "gone"));

    rd_kafka_mock_partition_set_leader(job->mock->cluster, "gone", 1, 1);
    await_leaders(job, true);
    assert_waits_shortly(job);
    assert_false(topics_is_paused(&job->topics, "gone"));
    free_job(job);
}

static void only_a_transactional_job_tells_of_an_output_without_a_leader(void **state)
{
    struct side_by_side *job = new_job();
    struct topics *topics = &job->topics;
    struct topic_info *info;
    struct definition_output output = {.topic = "there_out", .partitions = 1};
    const struct definition definition = {.outputs = &output, .output_count = 1};
    struct err err;

    (void)state;
    info = (struct topic_info *)topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output.topic);
    info->leaderless_since_ms = 7;
    assert_true(topics_outputs_arrange(topics, &definition, &err));
    assert_int_equal(topics->leaderless_told_ms, 0);

    topics->keeper = &KEEPER_GROUP;
    assert_true(topics_outputs_arrange(topics, &definition, &err));
    assert_int_equal(topics->leaderless_told_ms, 7);
    free_job(job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_missing_topic_is_called_by_its_purpose),
        cmocka_unit_test(the_missing_outputs_of_a_sql_pipeline_are_told_together),
        cmocka_unit_test(an_output_without_its_records_was_emptied_or_cut),
        cmocka_unit_test(a_topic_that_is_tried_again_holds_up_no_other),
        cmocka_unit_test(a_batch_does_not_wait_for_a_topic_that_was_deleted),
        cmocka_unit_test(any_trouble_that_would_stop_the_job_stops_its_topic_only),
        cmocka_unit_test(a_partition_without_a_leader_stops_its_topic_until_it_has_one),
        cmocka_unit_test(only_a_transactional_job_tells_of_an_output_without_a_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
