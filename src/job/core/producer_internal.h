/* What the files producer….c share. Main thread. */
#ifndef PRODUCER_INTERNAL_H
#define PRODUCER_INTERNAL_H

#include "job/core/producer.h"
#include "job/core/send_window.h"
#include "kafka/bundles.h"
#include "kafka/resend_guard.h"

#include <stdatomic.h>

/* An output topic of this producer. */
struct producer_topic {
    rd_kafka_topic_t *handle;
    char *name;
    size_t *outputs; /* partition → index into the outputs */
    int32_t partitions;
};

struct producer {
    rd_kafka_t *handle;
    rd_kafka_queue_t *queue;
    int fd;
    struct outputs *outputs;
    struct producer_owner owner;
    struct delivered *delivered;
    struct producer_topic **topics;
    size_t topic_count;
    struct producer_topic **topic_of; /* output → its topic; NULL = this batch had nothing for it */
    size_t topic_of_count;
    struct bundles *bundles; /* NULL: librdkafka gets single records */
    uint64_t in_flight;
    struct send_window window; /* of the records in flight, with what is kept beside them */
    int64_t window_unit_bytes; /* its largest size at a memory factor of 1 */
    uint64_t unknown;          /* records that are neither acknowledged nor refused */
    uint64_t lap_bytes;        /* handed over in this lap (find_lap in producer_add.c) */
    uint64_t in_lap_before;    /* records in flight that are of the lap before */
    bool is_odd_lap;           /* a report tells its lap by that */
    bool holding;              /* producer_hold */
    bool is_transactional;
    bool has_users_batch_size, allows_large_requests, had_large_requests;
    bool broken;
    bool by_content;    /* a refusal for content has broken it */
    struct err trouble; /* what has broken it */
    struct suspect *suspects;
    size_t suspect_count;
    atomic_bool tainted; /* set by broker threads */
    struct resend_guard resend_guard;

    /* R12, the first record */
    size_t firsts_open;       /* added, and not counted yet */
    struct first_ack *firsts; /* acknowledged, and not read yet */
    size_t first_count;
    int64_t firsts_ms;        /* CLOCK_MONOTONIC: when the oldest of them was acknowledged */
    struct bundle **withheld; /* in the order of their records; they count as in flight */
    size_t withheld_count;
};

/* Hands a bundle to librdkafka, unless it must wait for its partition's first record. */
void producer_send_bundle(struct producer *producer, struct bundle *bundle);

/* Tells librdkafka the output's sequence number, and what a success with a timestamp means. */
void producer_set_sequence(struct producer *producer, size_t output);

/* A record counts as delivered at `offset`. */
void producer_count_delivered(struct producer *producer, size_t output, int64_t offset,
                              const struct record_origin *origin);

/* producer_first.c. A first record is acknowledged. */
void producer_first_note(struct producer *producer, const struct first_ack *first);

/* True: the bundle waits until its partition's first record is read. */
bool producer_first_withholds(struct producer *producer, struct bundle *bundle);

/* First records that aren't read count as unknown, and withheld bundles as never sent. */
void producer_first_give_up(struct producer *producer);

/* Hands the open bundles to librdkafka. */
void producer_send_bundles(struct producer *producer);

/* Call it before librdkafka's queue is purged: sent later, they would arrive after a hole. */
void producer_give_up_bundles(struct producer *producer);

/* librdkafka's delivery report of one message. `opaque`: the struct producer. */
void producer_on_delivered(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque);

/* The same for a bundle that librdkafka never had. Frees it. */
void producer_note_unsent(struct producer *producer, struct bundle *bundle,
                          rd_kafka_resp_err_t code);

/* Notes the first reason. `topic` is NULL when the trouble is the whole producer's. */
void producer_break(struct producer *producer, rd_kafka_resp_err_t code, const char *topic,
                    int32_t partition, const char *why);

/* After a refusal librdkafka's producer has a fatal error a moment before the records are reported,
 * and only the reports tell which records it was: waits for them. */
void producer_look_for_fatal(struct producer *producer);

#endif
