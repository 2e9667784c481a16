/* One partition that a consumer reads: its queue, the records that were taken from the queue and
 * not handed out yet, and how far both have got. Main thread. */
#ifndef SOURCE_PARTITION_H
#define SOURCE_PARTITION_H

#include "base/err.h"
#include "parts/slow/source_merge.h"
#include "core/source_types.h"

#include <librdkafka/rdkafka.h>

struct source_consumer;
struct source_probe;

/* The log is believed to have diverged when that was said so often. Once isn't enough: librdkafka
 * (2.8) asks the leader about one offset at a time, and may take an answer for one that the
 * partition has left for another. */
enum { DIVERGED_SURE = 2 };

struct source_partition {
    char *topic;
    int32_t partition;
    struct source_consumer *consumer; /* that owns this struct */
    rd_kafka_t *client;               /* the consumer's */
    rd_kafka_queue_t *queue;
    int fd;           /* an eventfd that the queue wakes; not owned */
    bool queue_stale; /* it was unassigned: the next assignment needs a new queue */
    rd_kafka_topic_partition_list_t *self; /* only this partition: for its position */

    /* The assignment. */
    bool assigned;
    bool to_apply; /* that was only noted: source_consumer_apply */
    bool in_batch; /* a range of the batch is of this partition */
    bool waiting;  /* in the batch, and to be assigned at `next` once there is memory */
    bool had_turn; /* it was assigned in this batch */
    uint64_t turn; /* of those that wait the lowest comes first */

    /* How far it has got. */
    int64_t next;              /* first offset that wasn't handed out */
    int64_t seen;              /* everything below has left the queue, or isn't there; ≥ next */
    int32_t epoch;             /* leader epoch of the last record handed out; −1 = unknown */
    rd_kafka_message_t **kept; /* taken and not handed out: kept[kept_at … kept_count) */
    size_t kept_at, kept_count, kept_room;
    int64_t taken_bytes; /* what the last taking found in the queue, with librdkafka's own part */
    size_t taken_count;

    /* Why librdkafka's position may not be believed: source_partition.c. */
    bool position_stale;    /* it may still be that of an earlier assignment */
    int64_t event_position; /* the highest position that an event explains; −1 = none */

    /* What another reader of the partition, or an earlier assignment, has handed out before. */
    struct source_merge merge;
    bool doubt; /* it can't be told whether the log is still the same */

    /* When nothing comes. */
    int64_t silent_since_ms;  /* since when it gives nothing though asked; 0 = it gave something */
    int64_t missing_since_ms; /* since when the topic is reported missing; 0 = it isn't */
    struct source_probe *probe; /* asks whether there is anything; NULL = none */
    int probe_hits;             /* probes that found something since anything came */

    /* When it can't be read on. */
    int damaged_tries;  /* how often what comes next couldn't be decoded */
    int divergences;    /* how often the log was said to have diverged at `next` */
    int64_t doubted_ms; /* when it was unassigned because of `doubt`, to be assigned again */
    enum source_trouble trouble;
    char *text; /* why: `trouble`, or a record that couldn't be decoded; NULL = there was none */
};

/* Opens a queue that wakes `fd`; not assigned yet. `consumer` is the caller's to set. */
struct source_partition *source_partition_new(rd_kafka_t *client, const char *topic,
                                              int32_t partition, int fd);
void source_partition_free(struct source_partition *partition);

/* To be called before each assignment. librdkafka forgets a partition that is unassigned before its
 * topic's leaders are known, together with its queue: what came after the next assignment would go
 * elsewhere, and be lost. So then the queue is opened anew. */
void source_partition_renew_queue(struct source_partition *partition);

/* Looks for a partition among partitions[0 … count), which stand by topic, then partition. *at_out:
 * where it is, or belongs. */
bool source_partition_find(struct source_partition *const *partitions, size_t count,
                           const char *topic, int32_t partition, size_t *at_out);

/* ── told by those who assign it ─────────────────────────────────────────────────────────────── */

/* It is assigned at `offset`. Drops what was kept. */
void source_partition_assigned(struct source_partition *partition, int64_t offset);

/* It isn't assigned any more. Drops what was kept. */
void source_partition_unassigned(struct source_partition *partition);

/* It isn't assigned, and will be at `offset` when its turn comes. */
void source_partition_wait(struct source_partition *partition, int64_t offset);

/* ── reading ─────────────────────────────────────────────────────────────────────────────────── */

/* Takes at most `max` records below `until`, without waiting. When the queue was empty `fd` is
 * cleared. *again_out: what comes next couldn't be decoded (`text` says why); assign the partition
 * at `next` again, or a record is lost. */
MUST_CHECK bool source_partition_take(struct source_partition *partition, int fd, int64_t until,
                                      rd_kafka_message_t **messages, size_t max, size_t *count_out,
                                      bool *again_out, struct err *err);

/* Moves `seen` up to librdkafka's position, where that can be believed: only the position passes
 * offsets without records. */
void source_partition_follow_position(struct source_partition *partition);

/* Everything below `until` was handed out. */
bool source_partition_done(const struct source_partition *partition, int64_t until);

/* Drops what is kept below `offset`, which is at most `seen`. */
void source_partition_skip(struct source_partition *partition, int64_t offset);

/* Another reader of the partition has handed out the records below `next`, the last one at `last`
 * with leader epoch `epoch`: the same records are dropped here. */
void source_partition_overtaken(struct source_partition *partition, int64_t next, int64_t last,
                                int32_t epoch);

/* By the leader's last answer the log ends at most `near` offsets after `next`. */
bool source_partition_near_end(const struct source_partition *partition, int64_t near);

#endif
