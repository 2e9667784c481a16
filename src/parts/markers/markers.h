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
 * Both wrong results need an abort, and a new producer follows each abort (T3, the abort). So only
 * a new producer checks. Main thread. */
#ifndef MARKERS_H
#define MARKERS_H

#include "core/recovery.h"

/* Our new producer has fenced the earlier ones, and has sent no record yet. The batch under way
 * knows what of it is committed. Checks all outputs the first time, and later those of the last
 * batch. Waits for their leaders.
 *
 * ERR_DECISION: committed records are aborted, and the ledger has that loss; or an aborted
 * transaction still hangs after transaction.timeout.ms. The error is about no single topic. */
MUST_CHECK bool markers_check(struct recovery *recovery, struct err *err);

#endif
