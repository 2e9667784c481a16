/* Transactional mode: a producer that may begin a transaction, and what the group's marks say then
 * (T2 to T7). Main thread. */
#ifndef RECOVERY_TRANSACTIONAL_H
#define RECOVERY_TRANSACTIONAL_H

#include "core/recovery.h"

/* Makes sure that the job's producer may begin a transaction. If there is none yet, or it is
 * tainted or broken, a new one is made, which fences those before it and ends their open
 * transaction. Then the marks are read and judged:
 *
 *     a batch planned or in doubt   the active batch learns which slices are there, and how far
 *     nothing under way             marks that are behind or absent are written
 *
 * A batch in doubt goes to READ. ERR_DECISION: the marks say that another ledger, a copy, or a
 * person has been at work. */
MUST_CHECK bool transactional_producer_ready(struct recovery *recovery, struct err *err);

/* Phase BROKEN: something went wrong in a transaction. The producer is purged and destroyed, and
 * transactional_producer_ready does the rest. Phase READ. */
MUST_CHECK bool transactional_producer_replace(struct recovery *recovery, struct err *err);

/* Nothing is under way: writes the marks of the last settled batch again, so that the group keeps
 * them. */
MUST_CHECK bool transactional_mark_refresh(struct recovery *recovery, struct err *err);

#endif
