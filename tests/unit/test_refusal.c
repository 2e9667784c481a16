/* What an output topic's settings tell about a record before it is sent. That the brokers judge in
 * the same way is shown by tests/broker/topics/test_refused_record.py. */
#include "job/guards/refusal.h"

#include "config_case.h"

#include <stdio.h>

enum { HOUR_MS = 3600000, MINUTE_MS = 60000, EMPTY_BYTES = 68 };

static const int64_t NOW_MS = INT64_C(1800000000000);

static struct topic_info any_topic(void)
{
    return (struct topic_info){.max_message_bytes = -1,
                               .timestamp_before_max_ms = INT64_MAX,
                               .timestamp_after_max_ms = INT64_MAX};
}

static struct output_record any_record(void)
{
    return (struct output_record){.key = "k", .key_size = 1, .timestamp_ms = NOW_MS};
}

static struct refusal judge(const struct output_record *record, const struct topic_info *topic,
                            bool compressed)
{
    const struct refusal_view view = {.topic = topic, .compressed = compressed, .wall_ms = NOW_MS};
    struct refusal refusal = {.certainty = REFUSAL_SURE};

    refusal_foresee(record, &view, &refusal);
    return refusal;
}

static void nothing_is_known_of_a_topic_without_settings(void **state)
{
    struct output_record record = {.value = "", .value_size = 1U << 30, .timestamp_ms = 1};
    struct topic_info topic = any_topic();

    (void)state;
    assert_int_equal(judge(&record, NULL, false).certainty, REFUSAL_NONE);
    assert_int_equal(judge(&record, &topic, false).certainty, REFUSAL_NONE);
}

static void a_record_is_too_large_with_all_that_it_carries(void **state)
{
    struct output_record record = any_record();
    struct topic_info topic = any_topic();
    struct refusal refusal;

    (void)state;
    record.value = "";
    record.value_size = 100;
    record.provenance = "job/ledger";
    record.provenance_size = 10;
    record.headers = rd_kafka_headers_new(1);
    rd_kafka_header_add(record.headers, "name", -1, "12345", 5);
    topic.max_message_bytes = EMPTY_BYTES + 1 + 100 + (2 + 8 + 10) + (2 + 4 + 5);
    assert_int_equal(judge(&record, &topic, false).certainty, REFUSAL_NONE);
    topic.max_message_bytes--;
    refusal = judge(&record, &topic, false);
    assert_int_equal(refusal.certainty, REFUSAL_SURE);
    assert_string_equal(refusal.why,
                        "it has 200 bytes and isn't compressed, and max.message.bytes is 199");
    refusal = judge(&record, &topic, true);
    assert_int_equal(refusal.certainty, REFUSAL_OPEN);
    assert_string_equal(refusal.why, "it has 200 bytes, and max.message.bytes is 199");
    rd_kafka_headers_destroy(record.headers);
}

static void a_compacted_topic_takes_an_empty_key_but_no_null(void **state)
{
    struct output_record record = any_record();
    struct topic_info topic = any_topic();
    struct refusal refusal;

    (void)state;
    record.key_size = 0;
    topic.compacted = true;
    assert_int_equal(judge(&record, &topic, true).certainty, REFUSAL_NONE);
    record.key = NULL;
    refusal = judge(&record, &topic, true);
    assert_int_equal(refusal.certainty, REFUSAL_SURE);
    assert_string_equal(refusal.why, "it has no key, and cleanup.policy is compact");
}

static void timestamps_are_judged_by_the_clock(void **state)
{
    static const struct {
        int64_t timestamp_ms;
        int64_t beyond_ms; /* 0 = allowed */
        const char *why;
    } CASES[] = {
        {NOW_MS, 0, NULL},
        {NOW_MS + HOUR_MS, 0, NULL},
        {NOW_MS + HOUR_MS + 1, 1,
         "its timestamp is 3600 s ahead, and message.timestamp.after.max.ms is 3600000"},
        {NOW_MS - MINUTE_MS, 0, NULL},
        {NOW_MS - MINUTE_MS - 1000, 1000,
         "its timestamp is 61 s old, and message.timestamp.before.max.ms is 60000"},
        {INT64_MAX, INT64_MAX - NOW_MS - HOUR_MS, NULL},
        {0, NOW_MS - MINUTE_MS, NULL},
        {-1, 0, NULL}, /* none */
        {INT64_MIN, 0, NULL},
    };
    struct output_record record = any_record();
    struct topic_info topic = any_topic();

    (void)state;
    topic.timestamp_after_max_ms = HOUR_MS;
    topic.timestamp_before_max_ms = MINUTE_MS;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct refusal refusal;

        record.timestamp_ms = CASES[i].timestamp_ms;
        topic.log_append_time = false;
        refusal = judge(&record, &topic, false);
        assert_int_equal(refusal.certainty,
                         CASES[i].beyond_ms > 0 ? REFUSAL_BY_CLOCK : REFUSAL_NONE);
        if (CASES[i].beyond_ms > 0) {
            assert_int_equal(refusal.beyond_ms, CASES[i].beyond_ms);
        }
        if (CASES[i].why != NULL) {
            assert_string_equal(refusal.why, CASES[i].why);
        }
        topic.log_append_time = true; /* the broker replaces it */
        assert_int_equal(judge(&record, &topic, false).certainty, REFUSAL_NONE);
    }
}

static void our_clock_counts_for_a_minute_after_the_broker_has_agreed(void **state)
{
    const struct refusal late = {.certainty = REFUSAL_BY_CLOCK, .beyond_ms = HOUR_MS};
    const struct refusal large = {.certainty = REFUSAL_SURE};
    const struct refusal open = {.certainty = REFUSAL_OPEN};
    struct refusal_clock clock = {0};

    (void)state;
    assert_true(refusal_is_sure(&large, &clock, 1000));
    assert_false(refusal_is_sure(&open, &clock, 1000));
    assert_false(refusal_is_sure(&late, &clock, 1000));
    refusal_clock_note(&clock, &large, true, 1000); /* says nothing about clocks */
    assert_false(refusal_is_sure(&late, &clock, 1000));
    refusal_clock_note(&clock, &late, true, 1000);
    assert_true(refusal_is_sure(&late, &clock, 1000 + MINUTE_MS - 1));
    assert_false(refusal_is_sure(&open, &clock, 1000));
    assert_false(refusal_is_sure(&late, &clock, 1000 + MINUTE_MS));
}

static void our_clock_never_counts_again_when_the_broker_has_taken_what_it_refuses(void **state)
{
    const struct refusal just = {.certainty = REFUSAL_BY_CLOCK, .beyond_ms = MINUTE_MS};
    const struct refusal late = {.certainty = REFUSAL_BY_CLOCK, .beyond_ms = MINUTE_MS + 1};
    struct refusal_clock clock = {0};

    (void)state;
    refusal_clock_note(&clock, &late, true, 1000);
    refusal_clock_note(&clock, &just, false, 1000); /* clocks differ a little */
    assert_true(refusal_is_sure(&late, &clock, 1000));
    refusal_clock_note(&clock, &late, false, 1000);
    assert_false(refusal_is_sure(&late, &clock, 1000));
    refusal_clock_note(&clock, &late, true, 2000);
    assert_false(refusal_is_sure(&late, &clock, 2000));
}

static void advice_is_for_the_reason_and_names_compression_where_there_is_none(void **state)
{
#define RAISE                                                                                      \
    "kafka-configs.sh --bootstrap-server localhost:9092 --alter --topic out --add-config "         \
    "max.message.bytes=6000"
    static const struct {
        const char *settings;
        int cause;
        const char *advice;
    } CASES[] = {
        {"", RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE,
         "producer.compression.type=lz4, as the output isn't compressed; or " RAISE},
        {"compression.codec = none\n", RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
         "producer.compression.type=lz4, as the output isn't compressed; or " RAISE},
        {"producer.compression.type = zstd\n", RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RAISE},
        {"compression.codec = gzip\n", RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RAISE},
        {"", RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
         "the topic's message.timestamp.after.max.ms or .before.max.ms"},
        {"", RD_KAFKA_RESP_ERR_INVALID_RECORD,
         "a record without a key needs another cleanup.policy than compact; one with a key was "
         "refused by a check of schemas, see the topic's confluent.value.schema.validation or "
         "redpanda.value.schema.id.validation"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct config *config = config_case_good(CASES[i].settings);
        char *advice = refusal_advice(config, "none", "out", CASES[i].cause, 5000);

        assert_string_equal(advice, CASES[i].advice);
        free(advice);
        config_free(config);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_known_of_a_topic_without_settings),
        cmocka_unit_test(a_record_is_too_large_with_all_that_it_carries),
        cmocka_unit_test(a_compacted_topic_takes_an_empty_key_but_no_null),
        cmocka_unit_test(timestamps_are_judged_by_the_clock),
        cmocka_unit_test(our_clock_counts_for_a_minute_after_the_broker_has_agreed),
        cmocka_unit_test(our_clock_never_counts_again_when_the_broker_has_taken_what_it_refuses),
        cmocka_unit_test(advice_is_for_the_reason_and_names_compression_where_there_is_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
