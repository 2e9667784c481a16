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

/* `forget` in the group (I4, this topic's offset). *is_old_out: the ledger, a mark or the last
 * copies show another topic, or nothing shows any. With --yes the partitions then get their first
 * offset, unless theirs is of today's topic. Asks for the topics again. */
MUST_CHECK bool reconcile_shared_forget(struct survey *survey, bool in_ledger, bool *is_old_out,
                                        struct err *err);

#endif
