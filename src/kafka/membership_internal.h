/* What membership.c and membership_commit.c share. Main thread. */
#ifndef MEMBERSHIP_INTERNAL_H
#define MEMBERSHIP_INTERNAL_H

#include "kafka/membership.h"

#include <librdkafka/rdkafka.h>
#include <stdatomic.h>

struct membership {
    const struct config *config;
    const char *group;
    const struct strlist *wanted; /* the topics to subscribe to */
    char *instance;
    struct strlist topics;   /* the subscription; empty = we don't join yet */
    rd_kafka_t *client;      /* NULL = it couldn't be made, or we have stepped aside */
    rd_kafka_queue_t *queue; /* the client's events */
    int fd;
    atomic_bool tainted; /* an OffsetCommit got no clean answer (G5, joining anew) */
    atomic_bool joining; /* our generation may be over */
    bool fenced;         /* another member took the client's place */
    int64_t fenced_ms;   /* CLOCK_MONOTONIC: when that last happened; 0 = never */
    char *id;            /* our member id when the first of `held` was given to us; NULL = none */
    rd_kafka_topic_partition_list_t *held; /* given and accepted */
    enum membership_change change;
    /* The rebalance that librdkafka waits to be answered: given or asked back; same = none. It may
     * have become a loss for the caller. */
    enum membership_change unanswered;
    rd_kafka_topic_partition_list_t *waiting; /* what the change is about */
    struct membership_partition *partitions;  /* the same for the caller */
};

#endif
