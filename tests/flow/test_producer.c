/* The producer: which requests it doesn't repeat (R9, the forgotten producer). */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/producer.h"

#include <unistd.h>

enum { PARTITIONS = 2, DRAIN_MS = 120000, DAY_MS = 24 * 3600 * 1000 };

static int cookies[2];

static void origin(void *arg, const void *cookie, struct record_origin *origin_out)
{
    int64_t *next = arg;

    (void)cookie;
    *origin_out = (struct record_origin){.offset = (*next)++};
}

static void release(void *arg, void *cookie)
{
    (void)arg;
    (void)cookie;
}

struct sending {
    struct outputs outputs;
    struct delivered delivered;
    struct producer *producer;
    int64_t next;
    int64_t timestamp_ms; /* of the records that are added */
};

static void sending_init(struct sending *sending, struct mock *mock, int64_t timestamp_ms)
{
    const struct producer_owner owner = {
        .origin = origin, .release = release, .arg = &sending->next};
    const struct producer_options options = {.config = &mock->config, .outputs = &sending->outputs};
    struct err err = {.kind = ERR_NONE};

    *sending = (struct sending){.timestamp_ms = timestamp_ms};
    delivered_init(&sending->delivered, 1, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        size_t at = outputs_add(&sending->outputs, "out", i);

        sending->outputs.items[at].reached = true;
    }
    assert_true(producer_new(&options, &sending->producer, &err));
    producer_begin_batch(sending->producer, &sending->delivered, &owner);
}

static void sending_deinit(struct sending *sending)
{
    producer_free(sending->producer);
    delivered_deinit(&sending->delivered);
    outputs_deinit(&sending->outputs);
}

static enum producer_answer add(struct sending *sending, size_t output)
{
    struct output_record record = {.output = output,
                                   .value = "x",
                                   .value_size = 1,
                                   .timestamp_ms = sending->timestamp_ms,
                                   .cookie = cookies};
    struct err err = {.kind = ERR_NONE};

    return producer_add(sending->producer, &record, &err);
}

static void drain(struct sending *sending)
{
    struct patience patience = mock_patience(DRAIN_MS);
    struct err err = {.kind = ERR_NONE};

    if (!producer_drain(sending->producer, &patience, &err)) {
        fail_msg("%s", err.text);
    }
}

static void a_request_in_doubt_is_repeated_only_with_young_records(void **state)
{
    enum { PRODUCE = 0 };
    const int64_t now_ms = CLOCK_SYSTEM.wall_ms(NULL);
    const struct {
        int64_t timestamp_ms;
        rd_kafka_resp_err_t failure;
        bool is_repeated;
    } cases[] = {
        {now_ms - DAY_MS / 3, RD_KAFKA_RESP_ERR__TRANSPORT, true},
        {now_ms - DAY_MS * 2 / 3, RD_KAFKA_RESP_ERR__TRANSPORT, false},
        {1, RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, false},
        {1, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, true},
        {-1, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND, false},
    };
    struct mock *mock = *state;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct sending sending;
        struct err err = {.kind = ERR_NONE};

        sending_init(&sending, mock, cases[i].timestamp_ms);
        rd_kafka_mock_push_request_errors(mock->cluster, PRODUCE, 1, cases[i].failure);
        assert_int_equal(add(&sending, 0), PRODUCER_TAKEN);
        producer_poll(sending.producer, 0);
        sleep(1); /* the main thread is busy for longer than librdkafka waits before it repeats */
        if (cases[i].is_repeated) {
            drain(&sending);
        } else {
            struct patience patience = mock_patience(DRAIN_MS);

            assert_false(producer_drain(sending.producer, &patience, &err));
            assert_int_equal(err.kind, ERR_PRODUCER);
            assert_int_equal(err.cause, cases[i].failure);
            producer_purge(sending.producer);
            assert_false(producer_is_drained(sending.producer));
        }
        sending_deinit(&sending);
    }
}

static int set_up(void **state)
{
    *state = mock_new(1);
    mock_topic(*state, "out", PARTITIONS);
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
        cmocka_unit_test(a_request_in_doubt_is_repeated_only_with_young_records),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
