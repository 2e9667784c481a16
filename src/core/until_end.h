/* --until-end: how far each input is read. Main thread. */
#ifndef UNTIL_END_H
#define UNTIL_END_H

#include "core/plan.h"

/* The goals are where the inputs end now. */
MUST_CHECK bool until_end_begin(struct planner *planner, struct err *err);

/* Every input has reached its goal, whichever process did the work. */
bool until_end_is_reached(struct planner *planner);

/* How far the input partition is to be read; INT64_MAX without --until-end. */
int64_t until_end_of(const struct planner *planner, const char *topic, int32_t partition);

#endif
