/* Where the inputs end, for the plan: asked, asked ahead, or known well enough. With --until-end
 * the plan reads no further than where they ended at the start. Main thread. */
#ifndef PLAN_ENDS_H
#define PLAN_ENDS_H

#include "job/core/plan.h"

/* Which offset is an end, by isolation.level. */
enum offset_kind plan_ends_kind(const struct planner *planner);

/* Asks for the ends that the next plan needs, unless these are known or asked for, and doesn't
 * wait. A plan that comes 200 ms later asks again. */
void plan_ends_ask(struct planner *planner);

/* The same, but an answer that may be too old for the plan is asked for again. */
void plan_ends_renew(struct planner *planner);

/* Sets planner->ends, or finds that what stands there will do; asks for the topics' ids too. Waits
 * at most wait_ms; < 0: as long as a plan may. ERR_TEMPORARY: brokers are away, or a topic is. */
MUST_CHECK bool plan_ends_learn(struct planner *planner, int64_t now_ms, int wait_ms,
                                struct err *err);

/* How far the input (an index into the topics' inputs) may be read; `at` is its place among the
 * ends. */
int64_t plan_ends_of(const struct planner *planner, size_t input, size_t at);

/* The input's range in the batch that is being delivered or settled, or −1. */
int64_t plan_ends_range(const struct planner *planner, size_t input);

/* The input's next offset; after its range while a batch is being delivered or settled. */
int64_t plan_ends_next(const struct planner *planner, size_t input);

/* planner->ends are of the inputs that there are now. */
bool plan_ends_known(const struct planner *planner);

/* The brokers were asked, and nothing is left to be planned. */
bool plan_ends_reached(const struct planner *planner);

void plan_ends_deinit(struct planner *planner); /* also while a question is under way */

#endif
