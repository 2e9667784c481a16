/* Where the job begins in a topic that its ledger doesn't know. */
#include "support_mock.h"

#include "base/mem.h"
#include "base/strlist.h"
#include "job/core/keeper.h"
#include "job/core/topics_inputs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECORDS = 10 }; /* in each topic, before the job knows it */

/* A job with auto.offset.reset = latest. Its ledger is new. */
struct starting {
    struct mock *mock;
    struct ledger_identity identity;
    struct runtime runtime;
    struct active_batch active;
    struct topics topics;
    struct definition_input inputs[2];
    struct mock_ledger ledger;
};

static struct starting *new_job(void)
{
    static const char *const TOPICS[] = {"first", "second"};
    struct starting *job = mem_zero(sizeof(*job));
    struct patience patience = mock_patience(120000);
    struct config *config;
    struct err err = {.kind = ERR_NONE};

    mock_ledger_open(&job->ledger);
    job->runtime.ledger = job->ledger.ledger;
    job->mock = mock_new(1);
    config = &job->mock->config;
    config->start = CONFIG_START_LATEST;
    config->output_topic = "{topic}_out";
    for (size_t i = 0; i < 2; i++) {
        job->inputs[i].topic = (char *)(uintptr_t)TOPICS[i];
        mock_topic(job->mock, TOPICS[i], 1);
        mock_feed(job->mock, TOPICS[i], 0, 0, RECORDS);
        strlist_add(&config->input_topics, mem_text(TOPICS[i]));
    }
    config->input_named = 2;
    job->runtime.config = config;
    job->runtime.identity = &job->identity;
    job->runtime.loop.stop.fd = -1;
    job->runtime.admin[SIDE_INPUTS] = mock_client(job->mock, CLIENT_ADMIN);
    job->runtime.admin[SIDE_OUTPUTS] = job->runtime.admin[SIDE_INPUTS];
    clock_init(&job->runtime.clock, &CLOCK_SYSTEM, 0);
    job->topics = (struct topics){.runtime = &job->runtime,
                                  .config = config,
                                  .active = &job->active,
                                  .keeper = &KEEPER_LEDGER};
    assert_true(topics_open(&job->topics, &err));
    assert_true(topic_sides_refresh(&job->topics.metadata, &patience, &err));
    job->topics.definition.inputs = job->inputs;
    return job;
}

static void free_job(struct starting *job)
{
    job->topics.definition = (struct definition){0};
    topics_close(&job->topics);
    client_free(job->runtime.admin[SIDE_INPUTS], "end");
    strlist_deinit(&job->mock->config.input_topics);
    mock_free(job->mock);
    mock_ledger_close(&job->ledger);
    free(job);
}

/* The settings name so many of the topics now. */
static void take_up(struct starting *job, size_t topics)
{
    struct err err = {.kind = ERR_NONE};

    job->topics.definition.input_count = topics;
    if (!topics_inputs_take_up(&job->topics, &err)) {
        fail_msg("%s", err.text);
    }
}

static int64_t begins_at(const struct starting *job, const char *topic)
{
    const struct ledger_input *input = topics_inputs_find(&job->topics, topic, 0);

    assert_non_null(input);
    return input->next_offset;
}

static void a_topic_that_is_added_begins_where_auto_offset_reset_says(void **state)
{
    struct starting *job = new_job();

    (void)state;
    take_up(job, 1);
    assert_int_equal(begins_at(job, "first"), RECORDS);
    take_up(job, 2);
    assert_int_equal(begins_at(job, "first"), RECORDS);
    assert_int_equal(begins_at(job, "second"), RECORDS);
    free_job(job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_topic_that_is_added_begins_where_auto_offset_reset_says),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
