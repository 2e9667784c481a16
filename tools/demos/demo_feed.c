#include "demos/demo_feed.h"

#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>

enum {
    BROKER = 1, /* the only one */
    API_PRODUCE = 0,
    HOLD_MS = 600000,
    FLUSH_MS_MAX = 30000,
};

/* librdkafka warns that the cluster is a mock. */
static void ignore_log(const rd_kafka_t *, int, const char *, const char *)
{
}

static void on_delivered(rd_kafka_t *host, const rd_kafka_message_t *message, void *opaque)
{
    (void)host;
    (void)opaque;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        demo_give_up("feeding: %s", rd_kafka_err2str(message->err));
    }
}

static void make_topic(const struct demo_feed *feed, const char *topic)
{
    rd_kafka_resp_err_t error =
        rd_kafka_mock_topic_create(feed->cluster, topic, DEMO_PARTITIONS, 1);

    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) {
        demo_give_up("mock topic %s: %s", topic, rd_kafka_err2str(error));
    }
}

static void feed_order(const struct demo_feed *feed, int32_t partition, int64_t number)
{
    static const char *const SHOPS[] = {"Lisbon", "Oslo", "Porto", "Vienna"};
    char key[32];
    char cents[32] = "null";
    char value[128];
    int key_size = snprintf(key, sizeof(key), "customer-%" PRId64, number * 7 % 1000);
    int value_size;

    if (number % 100 != 0) {
        snprintf(cents, sizeof(cents), "%" PRId64, 100 + (number * 31 + partition) % 5000);
    }
    value_size =
        snprintf(value, sizeof(value), "{\"order\": %" PRId64 ", \"shop\": \"%s\", \"cents\": %s}",
                 number, SHOPS[(number + partition) % 4], cents);

    const rd_kafka_vu_t fields[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = feed->topics.input},
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition},
        {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {.ptr = key, .size = (size_t)key_size}},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {.ptr = value, .size = (size_t)value_size}},
        {.vtype = RD_KAFKA_VTYPE_HEADER, .u.header = {.name = "origin", .val = "demo", .size = 4}},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
    };
    rd_kafka_error_t *error =
        rd_kafka_produceva(feed->host, fields, sizeof(fields) / sizeof(fields[0]));

    if (error != NULL) {
        demo_give_up("feeding: %s", rd_kafka_error_string(error));
    }
}

void demo_feed_open(struct demo_feed *feed)
{
    static const char *const SETTINGS[][2] = {
        {"test.mock.num.brokers", "1"},
        {"enable.idempotence", "true"}, /* so that an order's number is its offset */
    };
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char text[512];

    *feed = (struct demo_feed){0};
    for (size_t i = 0; i < sizeof(SETTINGS) / sizeof(SETTINGS[0]); i++) {
        if (rd_kafka_conf_set(conf, SETTINGS[i][0], SETTINGS[i][1], text, sizeof(text)) !=
            RD_KAFKA_CONF_OK) {
            demo_give_up("%s", text);
        }
    }
    rd_kafka_conf_set_log_cb(conf, ignore_log);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivered);
    feed->host = rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof(text));
    if (feed->host == NULL) {
        demo_give_up("%s", text);
    }
    feed->cluster = rd_kafka_handle_mock_cluster(feed->host);
    feed->topics = (struct demo_topics){
        .bootstrap = rd_kafka_mock_cluster_bootstraps(feed->cluster),
        .input = "orders",
        .errors = "orders_error",
        .partitions = DEMO_PARTITIONS,
    };
    make_topic(feed, feed->topics.input);
    make_topic(feed, feed->topics.errors);
    for (int64_t i = 0; i < DEMO_ORDERS; i++) {
        feed_order(feed, (int32_t)(i % DEMO_PARTITIONS), i / DEMO_PARTITIONS);
    }
    if (rd_kafka_flush(feed->host, FLUSH_MS_MAX) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        demo_give_up("feeding takes too long");
    }
}

void demo_feed_set_output(struct demo_feed *feed, const char *topic)
{
    make_topic(feed, topic);
    feed->topics.output = topic;
}

void demo_feed_hold(struct demo_feed *feed, int nth)
{
    for (int i = 1; i <= nth; i++) {
        rd_kafka_mock_broker_push_request_error_rtts(feed->cluster, BROKER, API_PRODUCE, 1,
                                                     RD_KAFKA_RESP_ERR_NO_ERROR,
                                                     i == nth ? HOLD_MS : 0);
    }
}

bool demo_feed_holds(const struct demo_feed *feed)
{
    size_t left = 0;

    rd_kafka_mock_broker_error_stack_cnt(feed->cluster, BROKER, API_PRODUCE, &left);
    return left == 0;
}

void demo_feed_close(struct demo_feed *feed)
{
    rd_kafka_destroy(feed->host); /* the cluster goes with it */
    *feed = (struct demo_feed){0};
}
