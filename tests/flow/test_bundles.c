/* Records go out in bundles, whether they come whole or are made later: they arrive as single
 * ones would, and each cookie comes back once. The mock cluster doesn't look at sequence
 * numbers; broker/topics/test_bundles.py does. */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/producer.h"
#include "protocol/provenance.h"

#include <stdio.h>
#include <string.h>

enum { PARTITIONS = 3, RECORDS = 1500, LARGE = 10000, PRODUCE = 0, WAIT_MS = 120000 };

static char filler[LARGE + RECORDS];
static int64_t now_ms; /* old records wouldn't be sent again (R9) */

/* A record is the number of its cookie. */
struct sending {
    struct mock *mock;
    char topic[16];
    struct outputs outputs;
    struct delivered delivered;
    struct producer *producer;
    int released[RECORDS]; /* their addresses are the cookies */
};

static bool is_made_later; /* all tests run with each value */

static int number_of(const struct sending *sending, const void *cookie)
{
    return (int)((const int *)cookie - sending->released);
}

/* Sizes of −1 are null. Each kind of record meets each other one. */
static int key_size(int n)
{
    return n % 5 - 1;
}

static int value_size(int n)
{
    return n % 97 == 0 ? LARGE : n % 7 * 30 - (n % 14 == 0 ? 1 : 0);
}

static int64_t timestamp_of(int n)
{
    return now_ms + (n % 2 == 0 ? n : -1000 * n);
}

static void make(const void *arg, void *const *cookies, size_t index, size_t count,
                 struct output_record *record_out, char *text)
{
    int n = number_of(arg, cookies[index]);

    (void)count;
    *record_out = (struct output_record){
        .key = key_size(n) < 0 ? NULL : filler + n,
        .key_size = key_size(n) < 0 ? 0 : (size_t)key_size(n),
        .value = value_size(n) < 0 ? NULL : filler + n,
        .value_size = value_size(n) < 0 ? 0 : (size_t)value_size(n),
        .timestamp_ms = timestamp_of(n),
        .reason = n % 13 == 0 ? "why" : NULL,
    };
    if (n % 11 == 0) {
        record_out->headers = rd_kafka_headers_new(1);
        rd_kafka_header_add(record_out->headers, "own", -1, filler + n, 2);
    }
    if (n % 17 != 0) {
        record_out->provenance = text;
        record_out->provenance_size =
            (size_t)snprintf(text, PROVENANCE_TEXT_SIZE, "%0*d", n % 19, n);
    }
}

static void origin(void *arg, const void *cookie, struct record_origin *origin_out)
{
    *origin_out = (struct record_origin){.offset = number_of(arg, cookie)};
}

static void release(void *arg, void *cookie)
{
    (void)arg;
    ++*(int *)cookie;
}

/* The outputs have one partition more than the topic. */
static void sending_open(struct sending *sending, struct mock *mock, size_t batch_bytes_max)
{
    static int topics;
    const struct producer_owner owner = {
        .origin = origin, .release = release, .make = is_made_later ? make : NULL, .arg = sending};
    const struct producer_options options = {
        .config = &mock->config, .outputs = &sending->outputs, .batch_bytes_max = batch_bytes_max};
    struct err err = {.kind = ERR_NONE};

    *sending = (struct sending){.mock = mock};
    snprintf(sending->topic, sizeof(sending->topic), "out%d", topics++);
    mock_topic(mock, sending->topic, PARTITIONS);
    delivered_init(&sending->delivered, 1, PARTITIONS + 1);
    for (int32_t i = 0; i <= PARTITIONS; i++) {
        size_t at = outputs_add(&sending->outputs, sending->topic, i);

        sending->outputs.items[at].reached = true;
        sending->outputs.items[at].next = 0;
    }
    assert_true(producer_new(&options, &sending->producer, &err));
    producer_begin_batch(sending->producer, &sending->delivered, &owner);
    assert_int_equal(producer_makes_records(sending->producer), is_made_later);
}

/* The first `count` records were added. */
static void sending_close(struct sending *sending, int count)
{
    producer_free(sending->producer);
    for (int n = 0; n < RECORDS; n++) {
        assert_int_equal(sending->released[n], n < count ? 1 : 0);
    }
    delivered_deinit(&sending->delivered);
    outputs_deinit(&sending->outputs);
}

static void add(struct sending *sending, int n, size_t output)
{
    struct output_record record = {.later_size = (size_t)(key_size(n) + value_size(n) + 20)};
    void *cookie = &sending->released[n];
    char text[PROVENANCE_TEXT_SIZE];
    struct err err = {.kind = ERR_NONE};
    enum producer_answer answer;

    if (!is_made_later) {
        make(sending, &cookie, 0, 1, &record, text);
    }
    record.output = output;
    record.timestamp_ms = timestamp_of(n);
    record.cookie = cookie;
    while ((answer = producer_add(sending->producer, &record, &err)) == PRODUCER_FULL) {
        producer_await_room(sending->producer, 10);
    }
    assert_int_equal(answer, PRODUCER_TAKEN);
}

static bool drain(struct sending *sending, struct err *err)
{
    struct patience patience = mock_patience(WAIT_MS);

    return producer_drain(sending->producer, &patience, err);
}

static int64_t end_of(const struct sending *sending, int32_t partition)
{
    int64_t low = -1;
    int64_t high = -1;

    assert_int_equal(rd_kafka_query_watermark_offsets(sending->mock->feeder, sending->topic,
                                                      partition, &low, &high, WAIT_MS),
                     0);
    return high;
}

static void assert_bytes(const void *at, size_t size, int n, int expected_size)
{
    assert_int_equal(at == NULL ? -1 : (int)size, expected_size);
    if (expected_size > 0) {
        assert_memory_equal(at, filler + n, size);
    }
}

static void assert_record(const rd_kafka_message_t *message, int n)
{
    rd_kafka_headers_t *headers = NULL;
    char found[64] = "";
    char expected[64] = "";
    const char *name;
    const void *value;
    size_t size;
    int used = 0;

    assert_bytes(message->key, message->key_len, n, key_size(n));
    assert_bytes(message->payload, message->len, n, value_size(n));
    assert_int_equal(rd_kafka_message_timestamp(message, NULL), timestamp_of(n));
    rd_kafka_message_headers(message, &headers);
    for (size_t i = 0; headers && !rd_kafka_header_get_all(headers, i, &name, &value, &size); i++) {
        used += snprintf(found + used, sizeof(found) - (size_t)used, "%s=%.*s ", name, (int)size,
                         (const char *)value);
    }
    used = n % 11 == 0 ? snprintf(expected, sizeof(expected), "own=%.2s ", filler + n) : 0;
    used += n % 13 == 0 ? snprintf(expected + used, 32, "oncesink.error=why ") : 0;
    if (n % 17 != 0) {
        snprintf(expected + used, 32, "oncesink=%0*d ", n % 19, n);
    }
    assert_string_equal(found, expected);
}

/* All records went to the partitions in turns. */
static void assert_all_arrived(const struct sending *sending)
{
    rd_kafka_t *consumer = mock_client(sending->mock, CLIENT_INPUT);
    rd_kafka_topic_partition_list_t *all = rd_kafka_topic_partition_list_new(PARTITIONS);

    for (int32_t p = 0; p < PARTITIONS; p++) {
        const struct delivered_entry *entry = delivered_at(&sending->delivered, 0, (size_t)p);

        assert_int_equal(end_of(sending, p), RECORDS / PARTITIONS);
        assert_int_equal(sending->outputs.items[p].next, RECORDS / PARTITIONS);
        assert_false(sending->outputs.items[p].has_gap);
        assert_int_equal(entry->records, RECORDS / PARTITIONS);
        assert_int_equal(entry->offset, RECORDS - PARTITIONS + p);
        rd_kafka_topic_partition_list_add(all, sending->topic, p)->offset = 0;
    }
    rd_kafka_poll_set_consumer(consumer);
    assert_int_equal(rd_kafka_assign(consumer, all), 0);
    for (int count = 0; count < RECORDS;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, WAIT_MS);

        assert_non_null(message);
        if (message->err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
            assert_int_equal(message->err, 0);
            assert_record(message, (int)message->offset * PARTITIONS + message->partition);
            count++;
        }
        rd_kafka_message_destroy(message);
    }
    rd_kafka_topic_partition_list_destroy(all);
    client_free(consumer, "the consumer");
}

static void send_all(struct mock *mock, size_t batch_bytes_max)
{
    struct sending sending;
    struct err err = {.kind = ERR_NONE};

    sending_open(&sending, mock, batch_bytes_max);
    for (int n = 0; n < RECORDS; n++) {
        add(&sending, n, (size_t)(n % PARTITIONS));
    }
    if (!drain(&sending, &err)) {
        fail_msg("%s", err.text);
    }
    assert_all_arrived(&sending);
    sending_close(&sending, RECORDS);
}

static void records_of_all_kinds_arrive_in_their_order(void **state)
{
    send_all(*state, 0);
    send_all(*state, 20000); /* a request has several bundles, and a large record is one alone */
    send_all(*state, 500);   /* each record is */
}

/* No connection ends here: it could take the answer to another partition's request with it, which
 * the mock cluster would then write twice. broker/topics/test_bundles.py loses answers. */
static void a_request_that_is_sent_again_has_the_same_records(void **state)
{
    struct mock *mock = *state;

    rd_kafka_mock_push_request_errors(
        mock->cluster, PRODUCE, 5, RD_KAFKA_RESP_ERR_NO_ERROR,
        RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR,
        RD_KAFKA_RESP_ERR_NO_ERROR, RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION);
    send_all(mock, 20000);
}

static void a_purge_takes_the_open_bundles_too(void **state)
{
    struct sending sending;
    struct err err = {.kind = ERR_NONE};

    sending_open(&sending, *state, 0);
    add(&sending, 0, 0);
    assert_true(drain(&sending, &err));
    add(&sending, 1, 0);
    add(&sending, 2, 1);
    producer_purge_unsent(sending.producer);
    assert_true(producer_is_drained(sending.producer));
    assert_false(drain(&sending, &err));
    assert_int_equal(end_of(&sending, 0), 1);
    assert_int_equal(end_of(&sending, 1), 0);
    sending_close(&sending, 3);
}

static void nothing_is_sent_behind_a_bundle_that_was_not_taken(void **state)
{
    struct sending sending;
    struct err err = {.kind = ERR_NONE};

    sending_open(&sending, *state, 0);
    add(&sending, 0, 0);
    assert_true(drain(&sending, &err)); /* now it knows the partitions */
    add(&sending, 1, PARTITIONS);
    add(&sending, 2, 0);
    assert_false(drain(&sending, &err));
    assert_int_equal(err.cause, RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION);
    assert_true(producer_is_drained(sending.producer));
    assert_int_equal(end_of(&sending, 0), 1);
    sending_close(&sending, 3);
}

/* librdkafka asserts that a bundle is no larger than it was told. */
static void headers_count_with_all_their_bytes(void **state)
{
    static const char NAME[300] = "a"; /* zero bytes belong to it */
    struct sending sending;
    struct output_record record = {
        .headers = rd_kafka_headers_new(1), .timestamp_ms = now_ms, .cookie = sending.released};
    struct err err = {.kind = ERR_NONE};

    sending_open(&sending, *state, 0);
    rd_kafka_header_add(record.headers, NAME, sizeof(NAME), NULL, 0);
    rd_kafka_header_add(record.headers, PROVENANCE_HEADER, -1, filler, LARGE);
    assert_int_equal(producer_add(sending.producer, &record, &err), PRODUCER_TAKEN);
    assert_true(drain(&sending, &err));
    assert_int_equal(end_of(&sending, 0), 1);
    sending_close(&sending, 1);
}

static int set_up(void **state)
{
    for (size_t i = 0; i < sizeof(filler); i++) {
        filler[i] = (char)('a' + i * i % 23);
    }
    now_ms = CLOCK_SYSTEM.wall_ms(NULL);
    *state = mock_new(1);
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
        cmocka_unit_test(records_of_all_kinds_arrive_in_their_order),
        cmocka_unit_test(a_request_that_is_sent_again_has_the_same_records),
        cmocka_unit_test(a_purge_takes_the_open_bundles_too),
        cmocka_unit_test(nothing_is_sent_behind_a_bundle_that_was_not_taken),
    };
    const struct CMUnitTest of_whole_records[] = {
        cmocka_unit_test(headers_count_with_all_their_bytes),
    };
    int failed = cmocka_run_group_tests(of_whole_records, set_up, tear_down);

    failed += cmocka_run_group_tests_name("whole", tests, set_up, tear_down);
    is_made_later = true;
    return failed + cmocka_run_group_tests_name("made later", tests, set_up, tear_down);
}
