/* Idempotent mode: the outputs tell what has arrived (R2 to R5, R8, O3, O4). Main thread. */
#ifndef RECOVERY_IDEMPOTENT_H
#define RECOVERY_IDEMPOTENT_H

#include "core/recovery.h"

/* At start, with a batch in doubt: the reader of its outputs connects while other things are
 * asked. */
MUST_CHECK bool recovery_connect(struct recovery *recovery, struct err *err);

/* At start, the outputs being arranged and the ledger's rows known: looks through the tail of every
 * output that this process hasn't looked at (transactional: learns its end only, the mark tells the
 * rest). With an unsettled batch it waits as R3 says and reads the batch back: phase READ.
 * ERR_DECISION: a stale ledger, a copy, another ledger, an output shorter than expected. */
MUST_CHECK bool recovery_look(struct recovery *recovery, struct err *err);

/* Transactional, and the group carries no mark: asks the outputs, read_committed (O3, O4). With a
 * batch in doubt `delivered` learns what of it is there. ERR_DECISION as above, and when a batch is
 * in doubt and the outputs hold no record of this job that would show that its records can be
 * told. */
MUST_CHECK bool recovery_ask_outputs(struct recovery *recovery, struct err *err);

/* In the running process, phase BROKEN: the producer is purged and destroyed, the settle wait
 * passes, the outputs are read back. A producer that has an answer for all that it sent is replaced
 * without waiting and reading (R2). Phase READ afterwards. */
MUST_CHECK bool recovery_replace_producer(struct recovery *recovery, struct err *err);

#endif
