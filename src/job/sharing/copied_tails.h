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
    /* Without a copy's dead-letter topics: */
    bool is_used;    /* some output partition has ever had a record, */
    bool is_trimmed; /* … has lost its oldest records, */
    bool is_emptied; /* … or all of them */
};

/* Reads the end of each output partition and dead-letter topic that records of these inputs can be
 * in (`inputs`: indexes). Only committed records count. If an input has no copy there, it reads
 * further back, up to a limit. `is_forgotten`: the group has no offsets, so any record of the job
 * ends that search. Deinit it, whatever this returns. */
MUST_CHECK bool copied_tails_find(struct recovery *recovery, const size_t *inputs, size_t count,
                                  bool is_forgotten, struct copied_tails *copied_out,
                                  struct err *err);

/* The same for a SQL job's default output and dead-letter topics. `last` stays empty. The records
 * are read only if `reads`, and if the job may read them. */
MUST_CHECK bool copied_tails_find_sql(struct recovery *recovery, bool reads,
                                      struct copied_tails *copied_out, struct err *err);

void copied_tails_deinit(struct copied_tails *copied);

#endif
