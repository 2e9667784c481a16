/* What limits a job's batches: the settings and the estimator's state, brought together for the
 * split (rate.c). The state itself is planner->estimate; it changes only once the settling
 * that carries it is durable. Main thread. */
#ifndef PLAN_LIMITS_H
#define PLAN_LIMITS_H

#include "core/plan.h"

/* The batch of the last tick was cut by `limited`: does the next one follow at once? It does when
 * only the size has cut that batch. It doesn't with a cap or back-pressure, which say how much a
 * batch takes in its time. And where the ledger comes from schema 3, a batch.max.records that is
 * set is a brake, as it was then. */
bool plan_limits_next_at_once(const struct runtime *runtime, enum limited_by limited);

/* The ledger is open: loads the state, and says what a new ledger's first batch will take. */
MUST_CHECK bool plan_limits_open(struct planner *planner, struct err *err);

/* The inputs are known: warns of caps for partitions that aren't there, and of partitions that give
 * next to nothing or nothing. */
void plan_limits_warn_of_caps(const struct planner *planner);

/* Interval 0: is there time enough since the last plan for a batch? */
bool plan_limits_allow(const struct planner *planner, int64_t now_ms);

/* For a plan that begins at `started_ms`, with the estimator's state as it is then. */
struct rate_split plan_limits_split(const struct planner *planner,
                                    const struct rate_estimate *estimate, int64_t started_ms);

/* *estimate_out: the estimator's state once the batch under way is settled so. settlement->rate:
 * the same for the ledger; left alone when the batch doesn't count. */
void plan_limits_count(const struct planner *planner, struct ledger_settlement *settlement,
                       struct rate_estimate *estimate_out);

#endif
