/* The order in which a batch's records change rows.
 *
 * Within a partition, offsets decide. Partitions are merged by their timestamps, so that the latest
 * record of a key comes last, even if the key has moved to another partition. Any thread. */
#ifndef CHANGE_ORDER_H
#define CHANGE_ORDER_H

#include "protocol/records.h"

/* Returns, in that order, the indexes of the records from `first` up to `limit` that are still in
 * the batch. The caller frees the array. `records` must be sorted (records_sort). */
uint32_t *change_order(const struct records *records, size_t first, size_t limit,
                       size_t *count_out);

#endif
