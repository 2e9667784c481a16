/* How far a batch is delivered, into the ledger and back from it (R6, the place): so a recovery of
 * a long batch has little to read. Main thread. */
#ifndef CHECKPOINT_H
#define CHECKPOINT_H

#include "job/core/delivery.h"

/* Idempotent mode. Stores what is known to be delivered, and moves the outputs' places to there;
 * what stands between our records is read before. */
MUST_CHECK bool checkpoint_save(struct delivery *delivery, struct err *err);

/* The same as ledger_save_progress takes it: how far each range is delivered to each output that it
 * has met. The caller frees it; its topics belong to `outputs`. */
struct progress *checkpoint_progress(const struct delivered *delivered,
                                     const struct outputs *outputs, size_t *count_out);

/* Puts what the batch's last checkpoint says into the table. `outputs` has every partition that it
 * names. */
void checkpoint_load(const struct batch *batch, const struct outputs *outputs,
                     struct delivered *delivered);

#endif
