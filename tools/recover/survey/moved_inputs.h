/* Input partitions that go on at another offset than the ledger says: a person wants that, or their
 * records are others now. The calls are about all inputs that the survey has kept. */
#ifndef MOVED_INPUTS_H
#define MOVED_INPUTS_H

#include "recover/survey/survey.h"

/* ERR_DECISION: a batch is in doubt. */
MUST_CHECK bool moved_inputs_check_settled(const struct survey *survey, struct err *err);

/* Keeps those that both the settings and the ledger have. ERR_DECISION: one is gone, or is another
 * topic now. */
MUST_CHECK bool moved_inputs_keep_read(struct survey *survey, struct err *err);

/* Sets each `to` as --to or --to-time says, else to the job's next offset. ERR_USAGE: --to names
 * another partition. `passes_older`: as in struct time_search. */
MUST_CHECK bool moved_inputs_choose(struct survey *survey, bool passes_older, struct err *err);

/* An unclean leader election may have cut their logs. Sets each `to` to the first offset where the
 * log has another record than the job has read there; to the job's next offset if there is none.
 * The ledger knows all of them. */
MUST_CHECK bool moved_inputs_find_cut(struct survey *survey, struct err *err);

/* [txn] The job goes on with them at `to`. The batch in doubt doesn't read them any more: what it
 * has delivered of them stays, and isn't counted. A batch that read nothing else is settled. A
 * partition that isn't there is retired. */
MUST_CHECK bool moved_inputs_put(const struct survey *survey, struct err *err);

#endif
