/* How far input partitions were copied, by the last records in the outputs. Main thread. */
#ifndef COPIED_TAILS_H
#define COPIED_TAILS_H

#include "job/core/recovery.h"
#include "job/sharing/last_copies.h"

struct copied_tails {
    struct last_copies last; /* beside the topics' inputs; only of those that were asked for */
    bool by_us;              /* records of this ledger were found */
    bool by_others;          /* … and of the job's other ledgers */
    bool is_cut;             /* some output has more records than were read */
};

/* Reads the end of each output partition and dead-letter topic that records of these inputs can be
 * in (`inputs`: indexes). Only committed records count. Deinit it, whatever this returns. */
MUST_CHECK bool copied_tails_find(struct recovery *recovery, const size_t *inputs, size_t count,
                                  struct copied_tails *copied_out, struct err *err);

void copied_tails_deinit(struct copied_tails *copied);

#endif
