/* What group_offsets_writer.c needs of group_offsets.c. No call waits. Main thread. */
#ifndef GROUP_OFFSETS_INTERNAL_H
#define GROUP_OFFSETS_INTERNAL_H

#include "kafka/group_offsets.h"

enum {
    RETRY_MS_FIRST = 100,
    RETRY_MS_MAX = 5000,
    /* Partitions in a question or commit. Brokers keep a commit as one batch of records, with a
     * mark beside each offset, and refuse one above 1 MiB by default. */
    TOGETHER_MAX = 1000,
};

/* `items` NULL: all partitions of which the group has an offset. */
void group_offsets_ask(rd_kafka_t *admin, const char *group, enum group_offsets_reading reading,
                       const struct group_offset *items, size_t count, rd_kafka_queue_t *queue);

/* Commits the items' offsets, each with `text`. The answer comes to `queue`. */
void group_offsets_send(rd_kafka_t *admin, const char *group, const struct group_offset *items,
                        size_t count, const struct mark_text *mark, rd_kafka_queue_t *queue);

/* Fills `err` for Kafka's error `code`. Returns false. */
bool group_offsets_refuse(const char *doing, const char *group, rd_kafka_resp_err_t code,
                          const char *words, struct err *err);

/* *list_out: the answer's partitions, borrowed from the event. Fails if the question or any
 * partition has an error. */
MUST_CHECK bool group_offsets_open_answer(rd_kafka_event_t *event, const char *doing,
                                          const char *group,
                                          const rd_kafka_topic_partition_list_t **list_out,
                                          struct err *err);

/* Gives each item its offset and mark from an answer's list, which may be NULL. */
void group_offsets_take(const rd_kafka_topic_partition_list_t *list, struct group_offset *items,
                        size_t count);

#endif
