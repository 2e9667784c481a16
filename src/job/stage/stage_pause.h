/* C5, the paused topic, in a job with output.table: a refusal pauses its topic, and the other
 * tables go on. Topics pause together if they fill one table, or tables that an enforced foreign
 * key joins: a paused parent's late delete would remove newer children. Main thread.
 *
 *     a refusal that is about a topic (err_about)
 *       ├ the batch is planned: it loses the ranges of these topics, and is staged without them
 *       └ the batch is staged: it is taken back first (database_take_back) */
#ifndef STAGE_PAUSE_H
#define STAGE_PAUSE_H

#include "base/err.h"

struct job;

/* `why` is such a refusal, and the job has an input that can go on. */
bool stage_pause_is_possible(struct job *job, const struct err *why);

/* Pauses the topics. A planned batch goes on without them, or is dropped. False: that isn't
 * possible, or the batch is staged. */
bool stage_pause(struct job *job, const struct err *why);

/* After the batch's tables are read. ERR_DECISION, for stage_pause: the batch has a topic that must
 * wait for a paused one. That topic, or its foreign key, is newer than the pause. */
MUST_CHECK bool stage_pause_check(struct job *job, struct err *err);

#endif
