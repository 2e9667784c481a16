/* Brokers that make clients wait because of a quota.
 *
 * Such a broker says in its answers how long the client has to wait, and reads its next request
 * only then. It sends a record batch whole or not at all. So no consumer ever gets a batch that is
 * larger than what its quota allows in the broker's window. librdkafka reports such a batch in the
 * partition's queue (tools/librdkafka/throttled-fetch.patch), and keeps asking for it. */
#ifndef CLIENT_QUOTA_H
#define CLIENT_QUOTA_H

#include <librdkafka/rdkafka.h>

#include <stdint.h>

/* Clients made with `conf` tell when they have to wait. The log says it once an hour. */
void client_quota_watch(rd_kafka_conf_t *conf);

/* Some client has had to wait within the last half minute. Any thread. */
bool client_quota_is_exceeded(void);

/* CLOCK_MONOTONIC: when a producer last had to wait; 0 = never. Any thread. */
int64_t client_quota_producer_exceeded_ms(void);

/* The wait that a broker has announced to a consumer isn't over. Any thread. */
bool client_quota_holds_fetches(void);

/* The job waits for a record that a quota holds back: `event` is librdkafka's report, with
 * THROTTLING_QUOTA_EXCEEDED. The log says it once an hour. Main thread, like the next two. */
void client_quota_tell_record(const rd_kafka_message_t *event);

/* The record that the job waits for, and the way out; NULL = there is none. */
const char *client_quota_held_record(void);

/* That partition has given more. */
void client_quota_forget_record(const char *topic, int32_t partition);

#endif
