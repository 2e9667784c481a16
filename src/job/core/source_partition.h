/* One partition: its queue, the records that were taken from the queue and not handed out yet, and
 * how far both have got. One consumer reads it at a time. Main thread. */
#ifndef SOURCE_PARTITION_H
#define SOURCE_PARTITION_H

#include "base/err.h"
#include "job/core/source.h"

#include <librdkafka/rdkafka.h>

struct source_consumer {
    rd_kafka_t *client;
    size_t assigned;           /* how many partitions it reads */
    rd_kafka_topic_t **topics; /* held so that the client learns early of its topics */
    size_t topic_count;
    rd_kafka_topic_partition_list_t *to_unassign, *to_assign; /* noted: source_apply */
};

struct source_partition {
    char *topic;
    char topic_id[TOPIC_ID_SIZE]; /* that the next assignment reads; "" = any */
    int32_t partition;
    struct source_consumer *consumer; /* that reads it */
    rd_kafka_queue_t *queue;
    int fd;                                /* an eventfd that the queue wakes; not owned */
    rd_kafka_topic_partition_list_t *self; /* only this partition: for its position */

    /* The assignment. */
    bool assigned;
    bool to_apply;  /* that was only noted: source_apply */
    bool in_batch;  /* the batch reads it */
    bool waiting;   /* in the batch, and to be assigned at `next` once there is memory */
    bool is_paused; /* source_pause has unassigned it, and will assign it again */
    bool had_turn;  /* it was assigned in this batch */
    uint64_t turn;  /* of those that wait the lowest comes first */

    /* How far it has got. */
    int64_t next;              /* first offset that wasn't handed out */
    int64_t seen;              /* everything below has left the queue, or isn't there; ≥ next */
    int32_t epoch;             /* leader epoch of the last record handed out; −1 = unknown */
    rd_kafka_message_t **kept; /* taken and not handed out: kept[kept_at … kept_count) */
    size_t kept_at, kept_count, kept_room;
    int64_t taken_bytes; /* what the last taking found in the queue, with librdkafka's own part */
    size_t taken_count;
    int64_t largest_bytes, largest_offset; /* of the largest record lately taken */

    /* Offsets without records. They outlast an assignment, unless the next one begins elsewhere. */
    struct gaps gaps;   /* none lies below `next` after a source_take */
    int64_t empty_from; /* no record lies between this offset and `seen` */
    int64_t lost_until; /* of the last source_accept_loss; 0 = there was none */

    /* Why librdkafka's position may not be believed: source_partition.c. */
    bool position_stale;    /* it may still be that of an earlier assignment */
    int64_t event_position; /* the highest position that an event explains; −1 = none */

    bool compares; /* the assignment began with the record before `next`: is it still the same? */
    /* It began at `next`, and only that record's epoch is compared. In a batch, the plan has seen
     * that the leader's epoch is still `epoch`. */
    bool is_resumed;
    enum source_trouble trouble;
    char *text; /* why there is trouble, or was */

    int64_t missing_since_ms; /* since when the topic is reported missing; 0 = it isn't */
    struct slow_fetch_partition slow;
};

/* Not assigned yet, and nobody reads it: source_partition_give. */
struct source_partition *source_partition_new(const char *topic, int32_t partition, int fd);
void source_partition_free(struct source_partition *partition);

/* This consumer reads it from now on. It isn't assigned. */
void source_partition_give(struct source_partition *partition, struct source_consumer *consumer);

/* Opens its queue, before each assignment. librdkafka forgets a partition that is unassigned before
 * its topic's leaders are known, together with its queue: what came after the next assignment would
 * go elsewhere, and be lost. */
void source_partition_open_queue(struct source_partition *partition);

/* ── told by those who assign it ─────────────────────────────────────────────────────────────── */

/* It is assigned, and `next` is needed next, after a record with that leader epoch. `compares`:
 * the assignment begins with that record. Drops what was kept. */
void source_partition_assigned(struct source_partition *partition, int64_t next, int32_t epoch,
                               bool compares);

/* It isn't assigned any more. Drops what was kept. */
void source_partition_unassigned(struct source_partition *partition);

/* It isn't assigned, and will be at `next` when its turn comes. */
void source_partition_wait(struct source_partition *partition, int64_t next);

/* ── reading ─────────────────────────────────────────────────────────────────────────────────── */

/* Takes at most `max` records below `until`, without waiting; none after trouble. When the queue
 * was empty `fd` is cleared. */
MUST_CHECK bool source_partition_take(struct source_partition *partition, int64_t until,
                                      rd_kafka_message_t **messages, size_t max, size_t *count_out,
                                      struct err *err);

void source_partition_drop(rd_kafka_message_t **messages, size_t count); /* destroys them */

/* No record lies between `seen` and `offset`: moves `seen` there. */
void source_partition_pass(struct source_partition *partition, int64_t offset);

/* Moves `seen` up to librdkafka's position, where that can be believed: only the position passes
 * offsets without records. */
void source_partition_follow_position(struct source_partition *partition);

/* Everything below `until` was handed out. */
bool source_partition_done(const struct source_partition *partition, int64_t until);

/* By the leader's last answer the log ends at most `near` offsets after `next`. */
bool source_partition_near_end(const struct source_partition *partition, int64_t near);

/* ── the same log? ───────────────────────────────────────────────────────────────────────────── */

/* The record at `before` was read with leader epoch `epoch`, and the first record from there on is
 * now `offset`, with leader epoch `found`. After an unclean election that may be another log:
 *
 *     the same offset, the same epoch       the same log
 *     the same offset, another epoch        another log
 *     a later offset, the same epoch        the same log: in one epoch an offset is written once
 *     a later offset, another epoch         not known: only the leader can tell
 *
 * An offset has no record when a transaction marker stands there or compaction has removed it. An
 * unknown epoch (−1, in old record formats) counts as the same. */
enum source_log { SOURCE_LOG_SAME, SOURCE_LOG_OTHER, SOURCE_LOG_UNKNOWN };
enum source_log source_partition_compare(int64_t before, int32_t epoch, int64_t offset,
                                         int32_t found);

#endif
