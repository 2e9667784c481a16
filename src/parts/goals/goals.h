/* --until-end: the job reads up to where its inputs ended at the start, and stops. Main thread. */
#ifndef GOALS_H
#define GOALS_H

#include "core/plan.h"

/* The goals are where the inputs end now. */
MUST_CHECK bool goals_set(struct planner *planner, struct err *err);
void goals_deinit(struct planner *planner); /* accepts that none were set */

/* How far the input partition is to be read. */
int64_t goals_of(const struct planner *planner, const char *topic, int32_t partition);

/* Every input has reached its goal, whichever process did the work. */
bool goals_are_reached(struct planner *planner);

#endif
