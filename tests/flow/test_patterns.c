/* Patterns in input.topics, against the topics of a mock cluster. */
#include "support_mock.h"

#include "base/mem.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "job/guards/patterns.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct mock *new_mock(const char *inputs)
{
    struct mock *mock = mock_new(1);
    struct config *config = &mock->config;
    struct err err;

    config->output_topic = strdup("{topic}_out");
    config->error_topic = strdup("{topic}_error");
    assert_true(config_list_read(inputs, &config->input_topics, &err));
    config_inputs_split(config);
    return mock;
}

static void free_mock(struct mock *mock)
{
    strlist_deinit(&mock->config.input_topics);
    strlist_deinit(&mock->config.input_patterns);
    strlist_deinit(&mock->config.input_skipped);
    free(mock->config.output_topic);
    free(mock->config.error_topic);
    mock_free(mock);
}

/* The inputs, with a blank behind each. */
static void assert_inputs(struct mock *mock, rd_kafka_t *admin, const char *wanted)
{
    struct patience patience = mock_patience(120000);
    struct config *config = &mock->config;
    char names[256] = "";
    struct err err;

    assert_true(patterns_find(config, admin, NULL, &patience, &err));
    for (size_t i = 0; i < config->input_topics.count; i++) {
        size_t used = strlen(names);

        snprintf(names + used, sizeof(names) - used, "%s ", config->input_topics.items[i]);
    }
    assert_string_equal(names, wanted);
}

static void the_list_follows_the_cluster(void **state)
{
    struct mock *mock = new_mock("orders.b,^orders");
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);

    (void)state;
    assert_inputs(mock, admin, "orders.b ");
    mock_topic(mock, "orders.c", 1);
    mock_topic(mock, "orders.b", 1);
    mock_topic(mock, "orders.b_out", 1);
    mock_topic(mock, "returns", 1);
    assert_inputs(mock, admin, "orders.b orders.c ");
    mock_topic(mock, "orders.a", 1);
    assert_inputs(mock, admin, "orders.b orders.a orders.c ");
    assert_inputs(mock, admin, "orders.b orders.a orders.c ");
    client_free(admin, "end");
    free_mock(mock);
}

/* The settings name as many as fit, and the pattern finds one more. */
static void more_topics_than_a_job_may_have_are_refused(void **state)
{
    struct mock *mock = new_mock("^t");
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct patience patience = mock_patience(120000);
    struct config *config = &mock->config;
    struct err err = {.kind = ERR_NONE};

    (void)state;
    while (config->input_named < TOPICS_MAX / 2) {
        strlist_add(&config->input_topics, mem_print("named-%zu", config->input_named++));
    }
    assert_true(patterns_find(config, admin, NULL, &patience, &err));
    mock_topic(mock, "t", 1);
    assert_false(patterns_find(config, admin, NULL, &patience, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_non_null(strstr(err.text, "finds 5001 topics"));
    assert_int_equal(config->input_topics.count, TOPICS_MAX / 2);
    client_free(admin, "end");
    free_mock(mock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_list_follows_the_cluster),
        cmocka_unit_test(more_topics_than_a_job_may_have_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
