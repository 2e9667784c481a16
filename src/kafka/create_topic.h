/* Makes topics and partitions, by Kafka's CreateTopics and CreatePartitions. Main thread. */
#ifndef CREATE_TOPIC_H
#define CREATE_TOPIC_H

#include "base/err.h"
#include "base/wait.h"

#include <librdkafka/rdkafka.h>

enum { NEW_TOPIC_SETTINGS_MAX = 4 };

struct new_topic {
    const char *name;
    int32_t partitions;
    int32_t replicas; /* −1 = the brokers' default */
    struct {
        const char *name;
        char value[24];
    } settings[NEW_TOPIC_SETTINGS_MAX]; /* the others are the brokers' */
    size_t setting_count;
    bool validate_only; /* brokers are asked once whether they would create it, and don't */
};

/* A topic that is there already stays as it is. Temporary trouble is waited for as `patience`
 * allows. Brokers may need a moment until all of them know the topic. ERR_DECISION: not permitted,
 * or refused. */
MUST_CHECK bool create_topic(rd_kafka_t *admin, const struct new_topic *topic,
                             const struct patience *patience, struct err *err);

/* The same for a topic that is there and gets more partitions. One that has them already stays as
 * it is. */
MUST_CHECK bool create_topic_partitions(rd_kafka_t *admin, const char *topic, int32_t partitions,
                                        const struct patience *patience, struct err *err);

#endif
