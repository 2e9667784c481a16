/* What a settled batch leaves in the ledger: the inputs' next offsets, counts and times. Main
 * thread. */
#ifndef SETTLEMENT_H
#define SETTLEMENT_H

#include "core/job_internal.h"

struct settlement {
    struct ledger_settlement row; /* borrows the arrays below */
    struct ledger_input *inputs;  /* beside the batch's ranges */
    int64_t *input_records;
    struct rate_estimate estimate; /* the rate's state with this batch */
};

void settlement_init(struct settlement *settlement, const struct job *job);
void settlement_deinit(struct settlement *settlement);

#endif
