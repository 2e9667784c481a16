/* The markers that end a transaction in each of its partitions (T10, the skipped marker).
 *
 * Some brokers skip the marker of a partition without a leader. The transaction then hangs there,
 * and the next marker of the same transactional.id decides about its records, too:
 *
 *     skipped   next     result        the job
 *     commit    commit   right         goes on
 *     commit    abort    lost          stops before it sends more
 *     abort     commit   duplicated    sends nothing, so this doesn't happen
 *     abort     abort    right         goes on
 *
 * Both wrong results need an abort, and a new producer follows each abort (T3, the abort). So an
 * output is checked before a process first writes there, and again after an abort.
 *
 * Main thread. */
#ifndef MARKERS_H
#define MARKERS_H

#include "job/core/recovery.h"

/* A transaction may have been aborted: the outputs of the last batch must be checked again. */
void markers_doubt(struct recovery *recovery);

/* Checks the outputs that aren't checked yet, and waits for their leaders. Earlier producers must
 * be fenced, and the batch under way must know what of it is committed. An idempotent job only
 * looks for losses of its time as a transactional one.
 *
 * ERR_DECISION: committed records are aborted, and the ledger has that loss; or an aborted
 * transaction still hangs after transaction.timeout.ms. The error is about no single topic. */
MUST_CHECK bool markers_check(struct recovery *recovery, struct err *err);

#endif
