/* Limits by rate: caps, and back-pressure. The estimator's state is planner->estimate. It changes
 * only when the settlement that carries it is committed. Main thread. */
#ifndef RATES_H
#define RATES_H

#include "job/rates/estimate.h"
#include "ledger/ledger.h"

struct planner;

/* The ledger is open: loads the state, and says what a new ledger's first batch will take. */
MUST_CHECK bool rates_open(struct planner *planner, struct err *err);

/* The inputs are known: warns of caps for partitions that aren't there, and of partitions that give
 * next to nothing or nothing. */
void rates_warn_of_caps(const struct planner *planner);

/* There are caps. With interval 0: is there time enough since the last plan for a batch? */
bool rates_allow(const struct planner *planner, int64_t now_ms);

/* An earlier process has left the state, and it is too old for a plan at `planned_ms`. */
bool rates_is_stale(const struct planner *planner, const struct rate_estimate *estimate,
                    int64_t planned_ms);

/* [txn] A rate limit has cut the batch under way. Notes for `status` if small gaps have taken a
 * quarter of its allowance. */
MUST_CHECK bool rates_note_gaps(const struct planner *planner,
                                const struct ledger_settlement *settlement, struct err *err);

/* With back-pressure: *estimate, the state so far, learns of the batch under way, which is settled
 * so. settlement->rate is the same for the ledger; it is left alone when the batch doesn't
 * count. */
void rates_count(const struct planner *planner, struct ledger_settlement *settlement,
                 struct rate_estimate *estimate);

#endif
