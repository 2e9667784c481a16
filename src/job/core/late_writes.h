/* R5, late writes. A broker may take a dead producer's request after the recovery. That happens if
 * the broker has forgotten the producer's id, or the job has a new id. The job can notice such a
 * request, but not prevent it. Main thread.
 *
 * For some minutes after a start or a recovery, what stands in the outputs besides our own records
 * is read. A record of ours that a dead producer wrote there is there twice, and becomes an event.
 * A record of a batch that the ledger doesn't know ends the job: another process works for it
 * (O3, the look at the outputs' ends). */
#ifndef LATE_WRITES_H
#define LATE_WRITES_H

#include "job/core/recovery.h"

/* The outputs were looked through up to their ends. The next look is due `after_ms` from now. */
void late_writes_begin(struct recovery *recovery, int64_t after_ms);

/* Nothing late can matter any more. */
void late_writes_end(struct recovery *recovery);

/* Looks at what stands between our records since the last look; with `ends` also at what is after
 * them. Nothing may be on its way then. */
MUST_CHECK bool late_writes_look(struct recovery *recovery, bool ends, struct err *err);

/* Nothing is on its way: the same with `ends`, if it is due, or if `now`. */
MUST_CHECK bool late_writes_step(struct recovery *recovery, bool now, struct err *err);

/* R12, the first record: reads each of them, and what stands before it. ERR_PRODUCER: a record of
 * another incarnation stands there, or none. */
MUST_CHECK bool late_writes_read_firsts(struct recovery *recovery, const struct first_ack *firsts,
                                        size_t count, struct err *err);

/* Do the outputs keep our headers (C3, the lost header)? Something between the job and the brokers
 * could remove them. Then a recovery would find nothing of its batch, and send it a second time.
 *
 * Every record of the batch under way is acknowledged. The first time that a definition is used in
 * this process, reads back one record of each output topic that hasn't shown one yet. ERR_DECISION:
 * it has no header of ours; settle the batch, then stop. A broker that takes more than two seconds
 * for it is asked again with the next batch.
 *
 * With output.provenance=positions there are no headers (R7, records without our header). Then it
 * looks in each batch whether others stand between its records. */
MUST_CHECK bool late_writes_check_headers(struct recovery *recovery, struct err *err);

#endif
