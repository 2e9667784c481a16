/* Records go to librdkafka in bundles, which costs less than one by one.
 *
 * A *bundle* is records of one output partition that follow each other. librdkafka has one message
 * and one delivery report for all of them. A broker's thread reads each record when it writes the
 * request. The bundle holds the record until then, or only its cookie if a maker can make it.
 *
 *     bundles_add ─► open ─► full, or bundles_take ─► the caller's ─► bundle_give ─► reported
 *                                                          └────────► bundle_free ◄─────┘
 *
 * Main thread. */
#ifndef BUNDLES_H
#define BUNDLES_H

#include "kafka/record.h"

/* The open bundles: one at most for each output. */
struct bundles;

/* Once librdkafka has it, nothing changes it, and brokers' threads read it. */
struct bundle {
    rd_kafka_topic_t *topic;
    int32_t partition;
    int32_t count;
    uint64_t cost; /* of all records */
    bool is_odd_lap;

    /* The rest is for bundles.c. */
    int32_t room;
    const struct bundles *bundles;
    size_t size;       /* the records take no more bytes in a request */
    size_t slot_words; /* of each record, in `slots`; the first is its cookie */
    void *slots[];
};

/* `make`: NULL = records come whole; else only with `output`, `later_size` and `cookie`.
 * Returns NULL if this producer takes no bundles, since it has plugins. */
struct bundles *bundles_new(rd_kafka_t *producer, record_maker *make, const void *make_arg);
void bundles_free(struct bundles *bundles); /* after each of its bundles; accepts NULL */

/* Adds a complete record to its output's open bundle, which takes the record's headers. If the
 * record begins a new bundle, the one before is returned; else NULL. */
struct bundle *bundles_add(struct bundles *bundles, rd_kafka_topic_t *topic, int32_t partition,
                           const struct output_record *record, uint64_t cost);

/* An open bundle, in the order of their outputs' first records; NULL = none is left. Take them all
 * before the next bundles_add. Accepts NULL. */
struct bundle *bundles_take(struct bundles *bundles);

/* NULL: librdkafka has it, until it is the `_private` of a delivery report. That report has the
 * first record's offset. Else the caller destroys the error. */
rd_kafka_error_t *bundle_give(struct bundle *bundle);

/* For a loop over all records: the processor loads what a later cookie points at. */
void *bundle_cookie(const struct bundle *bundle, int32_t index);

void bundle_free(struct bundle *bundle);

#endif
