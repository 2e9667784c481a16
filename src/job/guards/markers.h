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
 * output is checked before a process first writes there, and again after an abort. A member of a
 * shared job also checks the transactions of the member that it takes over from, who may never come
 * back.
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
 * ERR_DECISION: committed records are aborted, and the ledger has that loss; or a transaction
 * still hangs after transaction.timeout.ms, and is aborted or, in a shared job, may be. The error
 * is about no single topic. */
MUST_CHECK bool markers_check(struct recovery *recovery, struct err *err);

/* The same for a member, before it claims partitions (G4, the claim). `taken`: their marks, whose
 * owners must be fenced. If another ledger wrote one, all outputs are checked again.
 * `default_topic`: SQL's, which is checked before a row has named it; NULL = none. */
MUST_CHECK bool markers_check_takeover(struct recovery *recovery, const struct group_offset *taken,
                                       size_t count, const char *default_topic, struct err *err);

#endif
