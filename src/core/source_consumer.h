/* One consumer, and the partitions that are read through it.
 *
 *     source_consumer_new → source_consumer_expect
 *     → (source_consumer_partition → source_consumer_assign… | source_consumer_unassign)…
 *       → source_consumer_apply → …
 *     → source_consumer_free, or source_consumer_close
 *
 * Assigning and unassigning is only noted; source_consumer_apply does all of it in one go.
 *
 * Two consumers may read the same partition at the same time, or one after the other: each has a
 * struct source_partition of its own for it. Main thread. */
#ifndef SOURCE_CONSUMER_H
#define SOURCE_CONSUMER_H

#include "kafka/client.h"
#include "core/source_partition.h"

struct source_consumer {
    rd_kafka_t *client;
    /* By topic and partition; also those that it reads no more. */
    struct source_partition **partitions;
    size_t partition_count;
    size_t assigned;           /* how many of them it reads */
    rd_kafka_topic_t **topics; /* held so that the client learns early of its topics */
    size_t topic_count;
    /* What the next source_consumer_apply does. */
    rd_kafka_topic_partition_list_t *to_unassign, *to_assign;
};

/* Doesn't wait for a broker. `partitions`: how many all consumers together read at once, for the
 * division of the memory; 0 = unknown. `spare`: as for client_new. */
MUST_CHECK bool source_consumer_new(const struct config *config, enum client_purpose purpose,
                                    uint32_t partitions, bool spare,
                                    struct source_consumer **consumer_out, struct err *err);

/* Closes the consumer and waits for that, under the watchdog. Every message taken from it must be
 * destroyed. Accepts NULL. */
void source_consumer_free(struct source_consumer *consumer);

/* The same without waiting (client_reaper.h), for the running loop: a broker that hangs may hold a
 * consumer up. */
void source_consumer_close(struct source_consumer *consumer);

/* A topic will be read through this consumer: see source_expect. */
void source_consumer_expect(struct source_consumer *consumer, const char *topic);

/* This consumer's struct for the partition; one that is new isn't assigned. `fd`: an eventfd that
 * its queue wakes. */
struct source_partition *source_consumer_partition(struct source_consumer *consumer,
                                                   const char *topic, int32_t partition, int fd);

/* Reads the partition from `offset`; nothing of an earlier assignment is kept. With an epoch the
 * client asks the leader whether its log is the one that was read before, which can take a second:
 * librdkafka's thread of a broker that it fetches nothing else from sleeps for so long. */
void source_consumer_assign(struct source_consumer *consumer, struct source_partition *partition,
                            int64_t offset, int32_t epoch);

/* The same without asking the leader: reads from one record before `offset`, and compares that
 * record's leader epoch with `epoch` (source_merge.h). If they differ the partition gets
 * SOURCE_TRUNCATED; if that can't be told, `doubt`. */
void source_consumer_assign_compared(struct source_consumer *consumer,
                                     struct source_partition *partition, int64_t offset,
                                     int32_t epoch);

/* Stops reading the partition; nothing is kept. Does nothing when it isn't assigned. */
void source_consumer_unassign(struct source_consumer *consumer, struct source_partition *partition);

/* Does what was noted. Doesn't wait for a broker. */
MUST_CHECK bool source_consumer_apply(struct source_consumer *consumer, struct err *err);

/* Serves the client's own events (brokers down, a log-in refused), which become log lines. To be
 * called now and then. */
void source_consumer_poll(struct source_consumer *consumer);

#endif
