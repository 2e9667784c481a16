/* Fencing earlier producers, against librdkafka's mock cluster. */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/transaction.h"

enum { WAIT_MS_MAX = 30000, STEP_MS = 50, ANSWER_MS = 1000 };
enum { METADATA_KEY = 3, DYING = 1, COORDINATOR = 2 };

static bool is_asked_for_brokers(const struct mock *mock)
{
    size_t count = 0;
    rd_kafka_mock_request_t **requests = rd_kafka_mock_get_requests(mock->cluster, &count);
    bool is_asked = false;

    for (size_t i = 0; i < count; i++) {
        is_asked |= rd_kafka_mock_request_api_key(requests[i]) == METADATA_KEY;
    }
    rd_kafka_mock_request_destroy_array(requests, count);
    return is_asked;
}

/* Each call lets the producer try another broker, until it has one. */
static void await_request(const struct mock *mock, rd_kafka_t *producer)
{
    const int64_t begun_ms = clock_monotonic_ms();

    while (!is_asked_for_brokers(mock)) {
        assert_true(clock_monotonic_ms() - begun_ms < WAIT_MS_MAX);
        rd_kafka_error_destroy(rd_kafka_init_transactions(producer, STEP_MS));
    }
}

static void the_broker_dies_that_was_to_tell_of_the_others(void **state)
{
    const struct client_options options = {.purpose = CLIENT_TRANSACTIONAL_PRODUCER,
                                           .transactional_id = "job"};
    const struct patience patience = mock_patience(WAIT_MS_MAX);
    struct mock *mock = mock_new(2);
    struct err err = {.kind = ERR_NONE};
    rd_kafka_t *producer = NULL;

    (void)state;
    rd_kafka_destroy(mock->feeder); /* each request shall be the producer's */
    mock->feeder = NULL;
    rd_kafka_mock_coordinator_set(mock->cluster, "transaction", "job", COORDINATOR);
    rd_kafka_mock_broker_set_down(mock->cluster, COORDINATOR);
    rd_kafka_mock_broker_set_rtt(mock->cluster, DYING, ANSWER_MS);
    rd_kafka_mock_start_request_tracking(mock->cluster);
    assert_true(client_new(&mock->config, &options, &producer, &err));
    await_request(mock, producer);
    rd_kafka_mock_broker_set_down(mock->cluster, DYING);
    rd_kafka_mock_broker_set_up(mock->cluster, COORDINATOR);
    if (!transaction_fence(producer, &patience, &err)) {
        fail_msg("%s", err.text);
    }
    client_free(producer, "ending the producer");
    rd_kafka_mock_stop_request_tracking(mock->cluster);
    mock_free(mock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_broker_dies_that_was_to_tell_of_the_others),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
