/* Readings that are slower than others, against librdkafka's mock cluster: answers that are slow,
 * on one connection or on any, and each record once, in order. */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/reader.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PARTITIONS = 3,
    TAKE_MAX = 40,
    WAIT_MS_MAX = 60000,
    SLOW_MS = 20000,
    SLOW_BROKER = 1,
    OTHER_BROKER = 2,
    FETCH = 1,
};

static char topic[32];
static struct definition_input input = {.topic = topic};
static const struct definition DEFINITION = {.inputs = &input, .input_count = 1};

/* Partition 0 is led by the broker that will be slow. */
static struct source *open_source(struct mock *mock, int records)
{
    static int count;
    struct source *source = NULL;
    struct err err;

    snprintf(topic, sizeof(topic), "slower-%d", ++count);
    mock_topic(mock, topic, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        rd_kafka_mock_partition_set_leader(mock->cluster, topic, i,
                                           i == 0 ? SLOW_BROKER : OTHER_BROKER);
        for (int first = 0; first < records;
             first += 20) { /* a fetch is answered with one of them */
            mock_feed(mock, topic, i, first, 20);
        }
    }
    mock->config.speculation =
        (struct speculation_settings){.enabled = true, .quantile = 0.75, .multiplier = 1.5};
    mock->config.speculation.interval_ms = 1;
    mock->config.speculation.min_runtime_ms = 5;
    assert_true(source_new(&mock->config, CLIENT_INPUT, PARTITIONS, &source, &err));
    return source;
}

static void check_value(const rd_kafka_message_t *message, int64_t offset)
{
    char value[16];

    snprintf(value, sizeof(value), "%d", (int)offset);
    assert_int_equal(message->offset, offset);
    assert_int_equal(message->len, strlen(value));
    assert_memory_equal(message->payload, value, strlen(value));
}

/* Takes what is there of one partition, and checks that each record comes once, in order. */
static bool take_some(struct source *source, struct source_reading *reading, int64_t *next)
{
    rd_kafka_message_t *messages[TAKE_MAX];
    struct source_taken taken;
    struct err err = {.kind = ERR_NONE};

    if (!source_take(source, reading, messages, TAKE_MAX, &taken, &err)) {
        fail_msg("%s", err.text);
    }
    assert_int_equal(taken.trouble, SOURCE_FINE);
    for (size_t i = 0; i < taken.count; i++) {
        check_value(messages[i], (*next)++);
        rd_kafka_message_destroy(messages[i]);
    }
    return taken.count > 0 || reading->done;
}

/* Reads [from, until) of every partition. How many had a second reader? */
static size_t read_batch(const struct mock *mock, struct source *source, int64_t from,
                         int64_t until)
{
    struct source_reading readings[PARTITIONS] = {0};
    struct reader reader = {.source = source,
                            .config = mock->config,
                            .readings = readings,
                            .count = PARTITIONS,
                            .slow = {.looked_ms = INT64_MAX / 2}}; /* nothing fails */
    int64_t next[PARTITIONS] = {from, from, from};
    int64_t begun_ms = clock_monotonic_ms();
    size_t left = PARTITIONS;
    size_t seconds = 0;
    struct err err = {.kind = ERR_NONE};

    for (int32_t i = 0; i < PARTITIONS; i++) {
        readings[i].range = (struct range){
            .partition = i, .from = from, .until = until, .leader_epoch = -1, .end_epoch = -1};
    }
    assert_true(source_begin(source, &DEFINITION, readings, PARTITIONS, &err));
    while (left > 0) {
        struct pollfd fd = {.fd = source_fd(source), .events = POLLIN};
        bool moved = false;
        bool ended;

        left = 0;
        for (size_t i = 0; i < PARTITIONS; i++) {
            moved |= !readings[i].done && take_some(source, &readings[i], &next[i]);
            reader.slow.is_needed |= readings[i].is_slow;
            left += readings[i].done ? 0 : 1;
        }
        assert_true(reader_step(&reader, true, &ended, &err));
        assert_true(clock_monotonic_ms() - begun_ms < WAIT_MS_MAX);
        if (!moved) {
            poll(&fd, 1, source_wait_ms(source, 20));
        }
    }
    for (size_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(next[i], until);
        seconds += readings[i].slow.second_at_ms > 0 ? 1 : 0;
    }
    slow_fetch_end(&reader);
    return seconds;
}

static void a_second_reader_doesnt_wait_for_the_firsts_answer(void **state)
{
    struct mock *mock = *state;
    struct source *source = open_source(mock, 300);
    int64_t begun_ms;

    /* The first answer is the first reader's. */
    rd_kafka_mock_broker_push_request_error_rtts(mock->cluster, SLOW_BROKER, FETCH, 1,
                                                 RD_KAFKA_RESP_ERR_NO_ERROR, SLOW_MS);
    begun_ms = clock_monotonic_ms();
    assert_int_equal(read_batch(mock, source, 0, 300), 1);
    assert_true(clock_monotonic_ms() - begun_ms < SLOW_MS);
    source_free(source);
}

/* The partition goes from one consumer to the other, and back. */
static void each_record_comes_once_however_slow_the_answers_are(void **state)
{
    enum { BATCHES = 40, BATCH = 50 };
    struct mock *mock = *state;
    struct source *source = open_source(mock, BATCHES * BATCH);
    unsigned seed = 7;
    size_t seconds = 0;

    for (int i = 0; i < BATCHES; i++) {
        for (int n = 0; n < 3; n++) {
            seed = seed * 1103515245U + 12345U;
            rd_kafka_mock_broker_push_request_error_rtts(mock->cluster, SLOW_BROKER, FETCH, 1,
                                                         RD_KAFKA_RESP_ERR_NO_ERROR,
                                                         (int)(seed >> 16) % 60);
        }
        seconds += read_batch(mock, source, (int64_t)i * BATCH, (int64_t)(i + 1) * BATCH);
    }
    assert_in_range(seconds, 2, BATCHES * PARTITIONS);
    source_free(source);
}

/* The same when the second reader's answer is still on its way at the batch's end. */
static void a_source_ends_with_second_readers_at_work(void **state)
{
    struct mock *mock = *state;
    struct source *source = open_source(mock, 300);
    int64_t begun_ms = clock_monotonic_ms();

    for (int i = 0; i < 4; i++) {
        rd_kafka_mock_broker_push_request_error_rtts(mock->cluster, SLOW_BROKER, FETCH, 1,
                                                     RD_KAFKA_RESP_ERR_NO_ERROR, 1500);
    }
    read_batch(mock, source, 0, 20);
    source_free(source);
    assert_true(clock_monotonic_ms() - begun_ms < SLOW_MS);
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
        cmocka_unit_test_setup_teardown(a_second_reader_doesnt_wait_for_the_firsts_answer, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_record_comes_once_however_slow_the_answers_are, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_source_ends_with_second_readers_at_work, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
