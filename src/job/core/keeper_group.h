/* Transactional mode: a producer that may begin a transaction, and what the group says then (T2,
 * the unclean answer; T3, the abort; T5, two readings of the mark; T6, fenced by ourselves; T7, the
 * first mark). Main thread. */
#ifndef KEEPER_GROUP_H
#define KEEPER_GROUP_H

#include "job/core/recovery.h"

/* Makes sure that the job's producer may begin a transaction. If there is none yet, or it is
 * tainted or broken, a new one is made, which fences those before it and ends their open
 * transaction. Then the group's offsets tell what of a batch under way has arrived, and where the
 * inputs go on. A batch in doubt goes to READ_BACK. ERR_DECISION: another ledger, a copy, or a
 * person was at work. */
MUST_CHECK bool keeper_group_ready(struct recovery *recovery, struct err *err);

#endif
