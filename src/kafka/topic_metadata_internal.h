/* What topic_metadata.c (partitions) and topic_details.c (the rest) share. */
#ifndef TOPIC_METADATA_INTERNAL_H
#define TOPIC_METADATA_INTERNAL_H

#include "kafka/topic_metadata.h"

struct topic_metadata {
    rd_kafka_t *admin;
    struct topic_info *topics; /* by name */
    /* Beside `topics`: librdkafka asks for topics that have one. Each takes 2 KiB a partition, so
     * those of many topics have none, and all topics of the cluster are asked for. */
    rd_kafka_topic_t **handles;
    size_t count;
    rd_kafka_queue_t *queue; /* for answers in the background; NULL = nothing was asked */
    size_t questions;        /* how many answers are missing */
    int64_t asked_ms;
    int answer_ms; /* how long the last answer took */
    bool warned_of_request;
    bool warned_of_topic;
    bool notes_hidden;
};

/* NULL = the topic wasn't given to topic_metadata_new. */
struct topic_info *topic_metadata_info(const struct topic_metadata *metadata, const char *topic);

/* Answers that are still on their way go nowhere. */
void topic_metadata_forget_questions(struct topic_metadata *metadata);

#endif
