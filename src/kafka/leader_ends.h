/* What a partition's leader has, and no consumer can read yet (R3, the settle wait). */
#ifndef LEADER_ENDS_H
#define LEADER_ENDS_H

#include "kafka/list_offsets.h"

/* Waits until consumers can read all that the leaders of these partitions have now, for as long as
 * patience allows. Returns the index of a partition of which that isn't known then; −1 = none.
 * `consumer` is a CLIENT_OUTPUT_END that does nothing else. `ends`: answers to OFFSET_LOG_END. Main
 * thread. */
int64_t leader_ends_await(rd_kafka_t *consumer, const struct listed_offset *ends, size_t count,
                          const struct patience *patience);

#endif
