#include "kafka/client_quota.h"

#include "base/clock.h"
#include "base/log.h"

#include <stdatomic.h>
#include <stdint.h>

enum { LOG_EVERY_MS = 3600000, RECENT_MS = 30000 };

/* CLOCK_MONOTONIC; 0 = never. By rd_kafka_type_t: producers write, the others read. */
static _Atomic int64_t logged_ms[2];
static _Atomic int64_t exceeded_ms, producer_exceeded_ms, fetches_held_until_ms;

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
                "allows; the job goes on as fast as the quota lets it. To see the quotas: "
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
    return fetches_held_until_ms > 0 && clock_monotonic_ms() < fetches_held_until_ms;
}
