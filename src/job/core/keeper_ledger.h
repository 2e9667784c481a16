/* Idempotent mode: the outputs tell what has arrived (R2, replacing a producer; R3, the settle
 * wait; R4, reading back; R5, late writes; R8, an output that lost records). They also tell an
 * outdated or a new ledger (O3, the look at the outputs' ends; O4, the missing mark). Main
 * thread. */
#ifndef KEEPER_LEDGER_H
#define KEEPER_LEDGER_H

#include "job/core/recovery.h"

/* recovery.settle.ms, or its default (R3, the settle wait). That is longer if the outputs are
 * replicated, and much longer if the ledger tells of a quota; the log then says so. `ledger` may be
 * NULL. */
int64_t recovery_settle_ms(const struct config *config, bool is_replicated, struct ledger *ledger,
                           int64_t wall_ms);

/* At start, the outputs being arranged and the ledger's rows known: looks through the tail of every
 * output that this process hasn't looked at (transactional: learns its end only, the mark tells the
 * rest). It reads an unsettled batch back: phase READ_BACK.
 * ERR_DECISION: a stale ledger, a copy, another ledger, an output shorter than expected. */
MUST_CHECK bool recovery_look(struct recovery *recovery, struct err *err);

/* Phase READ_BACK: some records of the batch won't be sent again. Nothing competes with a late
 * request that has them. So this waits and reads, if the id was inherited (R14, the new id). */
MUST_CHECK bool recovery_await_late(struct recovery *recovery, struct err *err);

/* Transactional, and the group carries no mark: asks the outputs, read_committed (O3, the look at
 * the outputs' ends; O4, the missing mark). With a batch in doubt `delivered` learns what of it is
 * there. ERR_DECISION as above, and when a batch is in doubt and the outputs hold no record of this
 * job that would show that its records can be told. */
MUST_CHECK bool recovery_ask_outputs(struct recovery *recovery, struct err *err);

#endif
