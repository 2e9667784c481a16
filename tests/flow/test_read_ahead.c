/* What is read of the next batch while one is delivered. */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/source_internal.h"
#include "job/guards/slow_fetch_probe.h"
#include "job/stage/read_ahead.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS_MAX = 120000, PARTITIONS = 2, RECORDS = 2000, PLENTY = 1 << 20 };

static char topic[24]; /* each test has one of its own */
static struct definition_input input = {.topic = topic, .error_topic = ""};
static struct range ranges[PARTITIONS];
static const struct batch BATCH = {
    .definition = {.inputs = &input, .input_count = 1},
    .ranges = ranges,
    .range_count = PARTITIONS,
};

struct reading {
    struct source *source;
    struct read_ahead ahead;
    int64_t from[PARTITIONS];
    int32_t epochs[PARTITIONS];
    struct records records;
};

/* Partition 0 from 100 on and partition 1 from 300 on. */
static void begin(struct mock *mock, struct reading *reading, int64_t until, size_t bytes_max)
{
    static int count;
    struct err err;

    snprintf(topic, sizeof(topic), "ahead-%d", ++count);
    mock_topic(mock, topic, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        mock_feed(mock, topic, i, 0, RECORDS);
        ranges[i] = (struct range){
            .partition = i, .from = i == 0 ? 100 : 300, .until = until, .leader_epoch = -1};
    }
    *reading = (struct reading){0};
    assert_true(source_new(&mock->config, CLIENT_INPUT, PARTITIONS, &reading->source, &err));
    read_ahead_begin(&reading->ahead, reading->source, &BATCH,
                     (struct batch_loader){.bytes_max = bytes_max});
    assert_false(read_ahead_is_enough(&reading->ahead));
}

static void step(struct reading *reading, int64_t end_ms)
{
    if (!read_ahead_step(&reading->ahead)) {
        poll(NULL, 0, 10);
    }
    assert_true(clock_monotonic_ms() < end_ms);
}

static void read_on(struct mock *mock, struct reading *reading, size_t bytes_max)
{
    int64_t end_ms = clock_monotonic_ms() + WAIT_MS_MAX;

    begin(mock, reading, RECORDS, bytes_max);
    while (!read_ahead_is_enough(&reading->ahead)) {
        step(reading, end_ms);
    }
    assert_false(read_ahead_step(&reading->ahead));
    read_ahead_take(&reading->ahead, reading->from, reading->epochs, &reading->records);
    assert_false(read_ahead_step(&reading->ahead));
}

static void end(struct reading *reading)
{
    records_deinit(&reading->records);
    source_free(reading->source);
    read_ahead_drop(&reading->ahead);
}

static void all_of_a_small_batch_is_read(void **state)
{
    struct reading reading;

    read_on(*state, &reading, PLENTY);
    assert_int_equal(reading.from[0], RECORDS);
    assert_int_equal(reading.from[1], RECORDS);
    assert_int_equal(reading.records.count, 2 * RECORDS - 400);
    assert_int_equal(reading.source->pace, SOURCE_BETWEEN); /* nobody waits for records now */
    records_sort(&reading.records, PARTITIONS);
    for (int64_t i = 0; i < RECORDS - 100; i++) {
        const struct input_record *record = &reading.records.items[i];
        char value[16];

        snprintf(value, sizeof(value), "%d", (int)i + 100);
        assert_int_equal(record->range, 0);
        assert_int_equal(record->offset, i + 100);
        assert_string_equal(record->value.at, value);
    }
    end(&reading);
}

static void a_large_batch_takes_no_more_memory_than_it_may(void **state)
{
    enum { LITTLE = 20000, ONE_TAKE = 100000 };
    struct reading reading;

    read_on(*state, &reading, LITTLE);
    assert_true(records_size(&reading.records) < LITTLE + ONE_TAKE);
    assert_true(reading.records.count < RECORDS);
    assert_int_equal(reading.from[0] - 100 + reading.from[1] - 300, reading.records.count);
    end(&reading);
}

/* One take fills a batch. Both partitions have records fetched, so only the turn decides. */
static void the_next_batch_goes_on_with_the_next_partition(void **state)
{
    const struct batch_loader loader = {.bytes_max = 1};
    int64_t end_ms = clock_monotonic_ms() + WAIT_MS_MAX;
    struct reading reading;

    begin(*state, &reading, RECORDS, loader.bytes_max);
    for (size_t i = 0; i < PARTITIONS; i++) {
        while (rd_kafka_queue_length(reading.ahead.readings[i].partition->queue) <=
               SOURCE_TAKE_MAX) {
            poll(NULL, 0, 10);
            assert_true(clock_monotonic_ms() < end_ms);
        }
    }
    for (size_t i = 0; i < PARTITIONS; i++) {
        assert_true(read_ahead_step(&reading.ahead));
        assert_true(read_ahead_is_enough(&reading.ahead));
        assert_int_equal(reading.ahead.records.items[0].range, i);
        ranges[i].from = reading.ahead.readings[i].next;
        read_ahead_begin(&reading.ahead, reading.source, &BATCH, loader);
    }
    end(&reading);
}

/* A probe finds no record there. */
static void an_empty_rest_is_left_to_the_batchs_turn(void **state)
{
    struct mock *mock = *state;
    int64_t end_ms = clock_monotonic_ms() + WAIT_MS_MAX;
    struct reading reading;

    begin(mock, &reading, RECORDS + 10, PLENTY);
    while (reading.ahead.records.count < 2 * RECORDS - 400) {
        step(&reading, end_ms);
    }
    reading.source->readings[0].partition->slow.probe =
        slow_fetch_probe_new(&mock->config, CLIENT_INPUT, topic, 0, 0, 0);
    reading.source->slow.probe_count++;
    while (reading.ahead.source != NULL) {
        step(&reading, end_ms);
    }
    assert_false(read_ahead_is_enough(&reading.ahead));
    read_ahead_take(&reading.ahead, reading.from, reading.epochs, &reading.records);
    assert_int_equal(reading.from[0], RECORDS);
    end(&reading);
}

/* The error stands behind records in the queue, and is taken together with the last of them. */
static void records_that_an_error_takes_along_are_left_to_the_batchs_turn(void **state)
{
    enum { FETCH = 1, FETCHED_MS = 1500 };
    struct mock *mock = *state;
    int64_t end_ms = clock_monotonic_ms() + WAIT_MS_MAX;
    struct reading reading;

    begin(mock, &reading, RECORDS + 10, PLENTY);
    poll(NULL, 0, FETCHED_MS);
    rd_kafka_mock_push_request_errors(mock->cluster, FETCH, 1,
                                      RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED);
    poll(NULL, 0, FETCHED_MS);
    while (reading.ahead.source != NULL) {
        step(&reading, end_ms);
    }
    read_ahead_take(&reading.ahead, reading.from, reading.epochs, &reading.records);
    assert_int_equal(reading.from[0] - 100 + reading.from[1] - 300, reading.records.count);
    end(&reading);
}

static int set_up(void **state)
{
    struct mock *mock = mock_new(2);

    mock->config.batch_interval_ms = 1000;
    *state = mock;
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
        cmocka_unit_test(all_of_a_small_batch_is_read),
        cmocka_unit_test(a_large_batch_takes_no_more_memory_than_it_may),
        cmocka_unit_test(the_next_batch_goes_on_with_the_next_partition),
        cmocka_unit_test(an_empty_rest_is_left_to_the_batchs_turn),
        cmocka_unit_test(records_that_an_error_takes_along_are_left_to_the_batchs_turn),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
