/* What the next batch is: how far it reads each input partition. Pure; any thread. */
#ifndef PLAN_RANGES_H
#define PLAN_RANGES_H

#include "core/rate_split.h"
#include "protocol/batch.h"

struct plan_input {
    uint32_t input; /* index into the definition's inputs */
    int32_t partition;
    int64_t next;    /* offset */
    int64_t end;     /* last stable offset, or high watermark */
    int64_t log_end; /* for all readers, as last seen */
    int32_t leader_epoch;
    int32_t end_epoch;
    int64_t cap; /* records/s, 0 = none */
};

/* Fills batch->ranges (those that aren't empty, in the inputs' order), batch->limited_by, and
 * batch->rate (what is in force, whether it cuts or not). `split` says what limits the batch; each
 * partition gives at least `minimum`. An empty batch has no ranges. */
void plan_ranges_fill(const struct rate_split *split, int64_t minimum,
                      const struct plan_input *inputs, size_t count, struct batch *batch);

#endif
