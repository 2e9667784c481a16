/* Brokers that make clients wait because of a quota.
 *
 * Such a broker says in its answers how long the client has to wait, and reads its next request
 * only then. */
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

#endif
