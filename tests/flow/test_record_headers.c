/* What records of an error topic say of their input record, as librdkafka reads them back. */
#include "support_mock.h"

#include "job/core/range_reader.h"
#include "kafka/record_headers.h"
#include "protocol/packed_headers.h"

#include <stdlib.h>
#include <string.h>

enum { HEADERS_MAX = 6 };

#define OF_A_COPY "1/cbf43926/0123456789ab/00ff00ff/7/orders/2/17/0"
#define OF_SQL    "2/cbf43926/0123456789ab/00ff00ff/7/40"

/* Names and values by turns; and what is to be found. */
static const struct {
    const char *headers[2 * HEADERS_MAX];
    const char *topic;  /* NULL = it is no error record */
    const char *packed; /* names of the input's headers, each with a comma */
} RECORDS[] = {
    {{"was", "it", "oncesink.error", "too large", "oncesink", OF_A_COPY}, "orders", "was,"},
    {{"was", "it", "oncesink.input", "orders[2]:17", "oncesink.error", "no JSON", "oncesink",
      OF_SQL},
     "orders",
     "was,"},
    /* the input is an error topic */
    {{"oncesink.input", "first[0]:1", "oncesink.error", "no id", "oncesink.input", "orders[2]:17",
      "oncesink.error", "no JSON", "oncesink", OF_SQL},
     "orders",
     "oncesink.input,oncesink.error,"},
    /* of an earlier version */
    {{"oncesink.error", "no JSON", "oncesink", OF_SQL}, "", ""},
    /* sent on by SQL from an error topic */
    {{"oncesink.error", "no JSON", "was", "it", "oncesink", OF_SQL}, NULL, NULL},
    {{"oncesink.error", "no JSON"}, NULL, NULL},
};
enum { COUNT = sizeof(RECORDS) / sizeof(RECORDS[0]) };

static void produce(struct mock *mock, const char *const *headers)
{
    rd_kafka_headers_t *list = rd_kafka_headers_new(HEADERS_MAX);

    for (size_t i = 0; i < HEADERS_MAX && headers[2 * i] != NULL; i++) {
        rd_kafka_header_add(list, headers[2 * i], -1, headers[2 * i + 1], -1);
    }
    assert_int_equal(rd_kafka_producev(mock->feeder, RD_KAFKA_VTYPE_TOPIC, "errors",
                                       RD_KAFKA_VTYPE_PARTITION, 0, RD_KAFKA_VTYPE_HEADERS, list,
                                       RD_KAFKA_VTYPE_END),
                     0);
}

static void check_packed(const rd_kafka_message_t *message, const char *names)
{
    size_t size;
    char *block = record_headers_pack_input(message, &size);
    struct bytes rest = {.at = block, .size = (int64_t)size};
    struct bytes name;
    struct bytes value;
    char found[100] = "";

    while (packed_headers_take(&rest, &name, &value)) {
        strncat(found, name.at, (size_t)name.size);
        strcat(found, ",");
    }
    assert_string_equal(found, names);
    free(block);
}

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    const char *topic = RECORDS[message->offset].topic;
    struct provenance provenance;
    char *reason = NULL;

    (void)span;
    (void)err;
    ++*(int *)arg;
    assert_int_equal(record_headers_input(message, &provenance, &reason), topic != NULL);
    if (topic != NULL) {
        assert_string_equal(provenance.topic, topic);
        assert_string_equal(reason, provenance.offset == 17 && message->offset == 0 ? "too large"
                                                                                    : "no JSON");
        assert_int_equal(provenance.offset, topic[0] == '\0' ? 40 : 17);
        check_packed(message, RECORDS[message->offset].packed);
    }
    free(reason);
    return true;
}

static void an_error_record_gives_back_its_input_record(void **state)
{
    struct mock *mock = mock_new(1);
    struct patience patience = mock_patience(120000);
    struct range_span span = {.topic = "errors", .until = COUNT};
    struct range_reader *reader = NULL;
    struct err err = {0};
    int found = 0;

    (void)state;
    mock_topic(mock, "errors", 1);
    for (size_t i = 0; i < COUNT; i++) {
        produce(mock, RECORDS[i].headers);
    }
    assert_int_equal(rd_kafka_flush(mock->feeder, 20000), 0);
    assert_true(range_reader_new(&mock->config, CLIENT_OUTPUT, &reader, &err));
    assert_true(range_reader_read(reader, &span, 1, on_found, &found, &patience, &err));
    assert_int_equal(found, COUNT);
    range_reader_free(reader);
    mock_free(mock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_error_record_gives_back_its_input_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
