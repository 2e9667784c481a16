/* The order in which a batch's records change rows.
 *
 * Within a partition, offsets decide. Partitions are merged by their timestamps, so that the latest
 * record of a key comes last, even if the key has moved to another partition. Any thread.
 *
 * Debezium writes many events in one millisecond. For output.table, two more things tell their
 * order: their positions in the source's log, and the two halves of a change of a key. */
#ifndef CHANGE_ORDER_H
#define CHANGE_ORDER_H

#include "protocol/batch_run.h"

/* Returns, in that order, the indexes of the records from `first` up to `limit` that are still in
 * the batch. The caller frees the array. `records` must be sorted (records_sort). */
uint32_t *change_order(const struct records *records, size_t first, size_t limit,
                       size_t *count_out);

/* The same for the run's records. Within a millisecond, the source's log decides. That parses each
 * record, so it is for tables that depend on each other. */
uint32_t *change_order_by_log(const struct batch_run *run, size_t *count_out);

/* Debezium sends a change of a primary key as a delete and an insert, often to two partitions.
 * Rearranges `order` so that the two come together, after all that precedes either one in its
 * partition. Returns a flag for each of the run's records: it is a delete whose insert follows, or
 * that insert. The caller frees the flags; NULL = no record has one. In change_order_keys.c. */
bool *change_order_join_keys(const struct batch_run *run, uint32_t *order, size_t count);

#endif
