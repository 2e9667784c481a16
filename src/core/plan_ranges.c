/* What the next batch is. */
#include "core/plan_ranges.h"

#include "base/mem.h"

#include <stdlib.h>

void plan_ranges_fill(const struct rate_split *split, int64_t minimum,
                      const struct plan_input *inputs, size_t count, struct batch *batch)
{
    struct rate_share *shares = mem_array(count, sizeof(*shares));

    for (size_t i = 0; i < count; i++) {
        shares[i] = (struct rate_share){
            .current = inputs[i].next,
            .latest = inputs[i].end,
            .cap = inputs[i].cap,
            .minimum = minimum,
        };
    }
    rate_split(split, shares, count, &batch->limited_by);
    batch->rate = (double)rate_split_rate(split);
    batch->ranges = mem_array(count, sizeof(*batch->ranges));
    for (size_t i = 0; i < count; i++) {
        if (shares[i].until > inputs[i].next) {
            int64_t end = inputs[i].end > inputs[i].log_end ? inputs[i].end : inputs[i].log_end;

            batch->ranges[batch->range_count++] = (struct range){
                .input = inputs[i].input,
                .partition = inputs[i].partition,
                .from = inputs[i].next,
                .until = shares[i].until,
                .end = end > shares[i].until ? end : shares[i].until,
                .leader_epoch = inputs[i].leader_epoch,
                .end_epoch = inputs[i].end_epoch,
            };
        }
    }
    free(shares);
}
