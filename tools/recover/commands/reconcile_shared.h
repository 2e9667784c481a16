/* reconcile for a job that several processes share: somebody has set the group's offsets, and the
 * job shall go on there. */
#ifndef RECONCILE_SHARED_H
#define RECONCILE_SHARED_H

#include "recover/survey/survey.h"

/* Gives each offset without a mark one, which says that nobody holds the partition (G8, saying
 * goodbye). With --to-last-copied it first sets these offsets, and those that the group has lost,
 * to behind the last record that was copied. No process of the job may run. Prints what it does, or
 * would do without --yes. */
MUST_CHECK bool reconcile_shared(struct survey *survey, struct err *err);

/* These two are for `forget` in a shared copy. Only the outputs may know which topic was read (I4,
 * this topic's offset). Both ask for the topics again. */

/* *has_out: another member has copied records of today's topic, so the group's offsets must
 * stay. */
MUST_CHECK bool reconcile_shared_has_begun(struct survey *survey, bool *has_out, struct err *err);

/* *is_old_out: the group lacks offsets, and the last copies aren't of today's topic. With --yes
 * those partitions get their first offset. */
MUST_CHECK bool reconcile_shared_forget(struct survey *survey, bool *is_old_out, struct err *err);

#endif
