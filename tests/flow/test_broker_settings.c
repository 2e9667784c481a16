/* Brokers that don't tell their own settings: the mock cluster has no DescribeConfigs. A real Kafka
 * answers in tests/broker/groups/test_idle_marks.py. */
#include "support_mock.h"

#include "kafka/broker_settings.h"
#include "kafka/list_offsets.h"

#include <unistd.h>

enum { MINUTE_MS = 60000 };

static void step_for(struct broker_settings *settings, int64_t time_ms)
{
    for (int64_t passed = 0; passed < time_ms; passed += 20) {
        broker_settings_step(settings);
        usleep(20000);
    }
}

static void nothing_is_known_before_an_answer(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct broker_settings *settings = broker_settings_new(admin, DELIVERY_IDEMPOTENT);

    assert_int_equal(broker_settings_mark_age_ms(settings), 10 * MINUTE_MS);
    broker_settings_free(settings);
    broker_settings_free(NULL);
    client_free(admin, "test");
}

static void a_cluster_that_does_not_answer_is_no_obstacle(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct patience patience = mock_patience(120000);
    struct listed_offset item = {.topic = "any", .partition = 0};
    struct err err = {.kind = ERR_NONE};
    struct broker_settings *settings = broker_settings_new(admin, DELIVERY_TRANSACTIONAL);

    mock_topic(mock, "any", 1);
    assert_true(
        list_offsets_get(admin, OFFSET_LOG_END, &item, 1, &patience, &err)); /* brokers are known */
    step_for(settings, 2000);
    assert_int_equal(broker_settings_mark_age_ms(settings), 10 * MINUTE_MS);
    broker_settings_free(settings); /* a question may still be under way */
    client_free(admin, "test");
}

static void brokers_that_are_away_are_no_obstacle(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct broker_settings *settings = broker_settings_new(admin, DELIVERY_TRANSACTIONAL);

    mock_away(mock, 2);
    step_for(settings, 1500);
    assert_int_equal(broker_settings_mark_age_ms(settings), 10 * MINUTE_MS);
    mock_back(mock, 2);
    broker_settings_free(settings);
    client_free(admin, "test");
}

static int set_up(void **state)
{
    *state = mock_new(2);
    return 0;
}

static int tear_down(void **state)
{
    mock_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_is_known_before_an_answer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_cluster_that_does_not_answer_is_no_obstacle, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(brokers_that_are_away_are_no_obstacle, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
