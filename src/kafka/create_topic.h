/* Makes topics and partitions, by Kafka's CreateTopics and CreatePartitions. Main thread. */
#ifndef CREATE_TOPIC_H
#define CREATE_TOPIC_H

#include "base/err.h"
#include "base/wait.h"
#include "kafka/broker_settings.h"
#include "kafka/topic_metadata.h"

#include <librdkafka/rdkafka.h>

enum { NEW_TOPIC_SETTINGS_MAX = 5 };

struct new_topic {
    const char *name;
    int32_t partitions;
    int32_t replicas;          /* −1 = as create_topic chooses */
    struct replication inputs; /* the most that the topic's inputs have */
    struct {
        const char *name;
        char value[24];
    } settings[NEW_TOPIC_SETTINGS_MAX]; /* the others are the brokers' */
    size_t setting_count;
    bool validate_only; /* brokers are asked once whether they would create it, and don't */
};

/* A topic that is there already stays as it is. Temporary trouble is waited for as `patience`
 * allows. Brokers may need a moment until all of them know the topic. ERR_DECISION: not permitted,
 * or refused.
 *
 * The replication factor and min.insync.replicas are the larger of the inputs' and the brokers'
 * default, as far as there are brokers, and as their policy for new topics allows. */
MUST_CHECK bool create_topic(rd_kafka_t *admin, const struct new_topic *topic,
                             const struct patience *patience, struct err *err);

/* Raises `most` to what the input has. */
void create_topic_note_input(struct replication *most, const struct topic_info *input);

/* For a topic that is created before the job knows its inputs: asks the inputs' brokers for
 * new_topic.inputs. Missing inputs don't count. Errors are those of topic_metadata_refresh. */
MUST_CHECK bool create_topic_ask_inputs(rd_kafka_t *admin, const struct config *config,
                                        const struct patience *patience,
                                        struct replication *most_out, struct err *err);

/* As create_topic, for a topic that is there and gets more partitions. One that has them already
 * stays as it is. */
MUST_CHECK bool create_topic_partitions(rd_kafka_t *admin, const char *topic, int32_t partitions,
                                        const struct patience *patience, struct err *err);

#endif
