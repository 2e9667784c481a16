/* The order of time, in which a batch's records change rows.
 *
 * Within a partition that is the order of the offsets. Partitions are merged by their timestamps,
 * so that the newest record of a key comes last, even if the key has moved to another partition.
 * Any thread. */
#ifndef CHANGE_ORDER_H
#define CHANGE_ORDER_H

#include "protocol/records.h"

/* Indexes of the records from `first` up to `limit` that are still in the batch; the caller frees
 * them. The records are sorted. */
uint32_t *change_order(const struct records *records, size_t first, size_t limit,
                       size_t *count_out);

#endif
