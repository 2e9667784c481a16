/* The slices of a transactional batch: one transaction each. In idempotent mode there are none, and
 * the calls do nothing. Used by delivery.c; main thread. */
#ifndef DELIVERY_SLICES_H
#define DELIVERY_SLICES_H

#include "job/core/delivery.h"

/* Before records are added: a transaction is open. ERR_PRODUCER: a request of the slice before had
 * no clean answer (T2, the unclean answer). */
MUST_CHECK bool delivery_slice_open(struct delivery *delivery, struct err *err);

/* The slice is as large as one may be, or has lasted as long: end it before anything is added. */
bool delivery_slice_full(const struct delivery *delivery);

/* Every record added is acknowledged, the positions of all input partitions go with the mark, the
 * transaction is committed. `last`: the batch is read to its end. Errors as
 * transaction_commit's. */
MUST_CHECK bool delivery_slice_end(struct delivery *delivery, bool last, struct err *err);

/* The batch ends with the slice that was just committed: its ranges end where that has read to, and
 * may be empty. Only where the ledger doesn't have the plan yet. */
void delivery_cut(struct delivery *delivery);

#endif
