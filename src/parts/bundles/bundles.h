/* Records that lie in memory until their batch is settled go to librdkafka in bundles.
 *
 * A *bundle* is records of one output partition that follow each other. librdkafka has one message
 * and one delivery report for all of them, and a broker's thread makes each record when it writes
 * the request (producer_owner.make). For the rest of the producer they stay single records.
 *
 *     bundles_add ─► open ─► full, or bundles_hand_over ─► librdkafka's ─► bundles_report
 *                      └ the producer is broken, or bundles_give_up: reported as never sent
 *
 * Main thread. */
#ifndef BUNDLES_H
#define BUNDLES_H

#include "core/producer_internal.h"

/* A batch begins: sets producer->bundles. NULL: its owner makes no records, or librdkafka takes no
 * bundles. */
void bundles_begin(struct producer *producer);
void bundles_free(struct bundles *bundles); /* none may be open; accepts NULL */

/* In this batch the producer needs of a record only `output`, `later_size` and `cookie`. */
static inline bool bundles_are_used(const struct producer *producer)
{
    return producer->bundles != NULL;
}

/* Adds the record to its output's open bundle. `cost`: what it takes of the send window. The bundle
 * before may be handed over for it, which may break the producer. */
void bundles_add(struct bundles *bundles, struct producer_topic *topic,
                 const struct output_record *record, uint64_t cost);

/* No bundle is open afterwards. */
void bundles_hand_over(struct bundles *bundles);

/* The same, but none is sent. Before librdkafka's queue is purged: they would arrive behind a hole.
 * Accepts NULL. */
void bundles_give_up(struct bundles *bundles);

/* `report` says what has become of the bundle's first record, and so of all. Frees the bundle. */
struct bundle;
void bundles_report(struct bundle *bundle, struct producer_report *report);

#endif
