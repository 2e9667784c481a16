/* --until-end: the job reads up to where its inputs ended at the start, and stops.
 * --end-time stops it earlier. Main thread. */
#ifndef UNTIL_END_H
#define UNTIL_END_H

#include "job/core/plan.h"

/* The goals are where the inputs end now. With an `end_time_ms` other than −1, a partition's goal
 * is its first record of that time or later, if that comes earlier.
 * ERR_DECISION: as topics_marks_check_group. */
MUST_CHECK bool until_end_set(struct planner *planner, int64_t end_time_ms, struct err *err);
void until_end_deinit(struct planner *planner); /* accepts that none were set */

/* How far the input partition is to be read. */
int64_t until_end_goal(const struct planner *planner, const char *topic, int32_t partition);

/* The offsets up to the goals that the ledger hasn't passed, in this process' partitions; −1 = the
 * goals aren't known. */
int64_t until_end_left(const struct planner *planner);

/* Every input has reached its goal, whichever process did the work. */
bool until_end_is_reached(struct planner *planner);

#endif
