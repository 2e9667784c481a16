#include "kafka/client_quota.h"

#include "base/clock.h"
#include "base/log.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LOG_EVERY_MS = 3600000,
    RECENT_MS = 30000,
    NEXT_ANSWER_MS = 1000, /* from the end of one wait until the next one is known */
    HELD_MS_MAX = 180000,  /* librdkafka repeats its report sooner */
    /* With Kafka's defaults, a quota's window is between these lengths. */
    WINDOW_S_MIN = 10,
    WINDOW_S_MAX = 12,
};

/* CLOCK_MONOTONIC; 0 = never. By rd_kafka_type_t: producers write, the others read. */
static _Atomic int64_t logged_ms[2];
static _Atomic int64_t exceeded_ms, producer_exceeded_ms, fetches_held_until_ms;

/* The record that the job waits for. Main thread. */
static struct {
    char topic[256];
    int32_t partition;
    char text[512];
    int64_t told_ms, logged_ms; /* CLOCK_MONOTONIC; 0 = there is none */
} held;

static void on_throttle(rd_kafka_t *client, const char *broker, int32_t broker_id, int wait_ms,
                        void *opaque)
{
    bool writes = rd_kafka_type(client) == RD_KAFKA_PRODUCER;
    int64_t now_ms = clock_monotonic_ms();

    (void)broker_id;
    (void)opaque;
    if (wait_ms <= 0) {
        return; /* it had to wait until now */
    }
    exceeded_ms = now_ms;
    if (writes) {
        producer_exceeded_ms = now_ms;
    } else if (now_ms + wait_ms > fetches_held_until_ms) {
        fetches_held_until_ms = now_ms + wait_ms;
    }
    if (logged_ms[writes] > 0 && now_ms - logged_ms[writes] < LOG_EVERY_MS) {
        return;
    }
    logged_ms[writes] = now_ms;
    log_warning("%s: broker %s makes this job wait for %d ms, because it %s more than a quota "
                "allows; the job continues as fast as the quota allows. To see the quotas: "
                "kafka-configs.sh --bootstrap-server %s --describe --entity-type clients (or "
                "users, or both). The one to raise is %s, or request_percentage",
                rd_kafka_name(client), broker, wait_ms, writes ? "writes" : "reads", broker,
                writes ? "producer_byte_rate" : "consumer_byte_rate");
}

void client_quota_watch(rd_kafka_conf_t *conf)
{
    rd_kafka_conf_set_throttle_cb(conf, on_throttle);
}

bool client_quota_is_exceeded(void)
{
    return exceeded_ms > 0 && clock_monotonic_ms() - exceeded_ms < RECENT_MS;
}

int64_t client_quota_producer_exceeded_ms(void)
{
    return producer_exceeded_ms;
}

bool client_quota_holds_fetches(void)
{
    return fetches_held_until_ms > 0 &&
           clock_monotonic_ms() < fetches_held_until_ms + NEXT_ANSWER_MS;
}

void client_quota_tell_record(const rd_kafka_message_t *event)
{
    char *broker; /* after a blank */
    int64_t excess_s = (strtoll(rd_kafka_message_errstr(event), &broker, 10) + 999) / 1000;
    /* The broker tells neither the quota nor the batch's size. But the excess gives their ratio. */
    int64_t tenths = (excess_s + WINDOW_S_MAX) * 10 / WINDOW_S_MIN;

    snprintf(held.topic, sizeof(held.topic), "%s", rd_kafka_topic_name(event->rkt));
    held.partition = event->partition;
    snprintf(held.text, sizeof(held.text),
             "a quota holds back %s[%" PRId32 "] offset %" PRId64
             ": raise consumer_byte_rate to %" PRId64 ".%" PRId64 " times its value",
             held.topic, held.partition, event->offset, tenths / 10, tenths % 10);
    held.told_ms = clock_monotonic_ms();
    if (held.logged_ms > 0 && held.told_ms - held.logged_ms < LOG_EVERY_MS) {
        return;
    }
    held.logged_ms = held.told_ms;
    log_warning("%s. A broker never splits a record batch, and this batch is larger than this job "
                "may fetch in one quota window, by default %d s. Nothing is lost: once the quota "
                "is raised, the job continues by itself. To see the quotas: kafka-configs.sh "
                "--bootstrap-server%s --describe --entity-type clients (or users, or both)",
                held.text, WINDOW_S_MIN, broker);
}

const char *client_quota_held_record(void)
{
    return held.told_ms > 0 && clock_monotonic_ms() - held.told_ms < HELD_MS_MAX ? held.text : NULL;
}

void client_quota_forget_record(const char *topic, int32_t partition)
{
    if (held.told_ms > 0 && held.partition == partition && strcmp(held.topic, topic) == 0) {
        held.told_ms = held.logged_ms = 0;
    }
}
