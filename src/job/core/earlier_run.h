/* Looks in the outputs for records of an earlier run that the ledger doesn't know (O4, the missing
 * mark). The start, --check and oncesink-recover all use this look, so they find the same records.
 * Main thread. */
#ifndef EARLIER_RUN_H
#define EARLIER_RUN_H

#include "job/runtime/runtime.h"
#include "kafka/topic_sides.h"

struct pipeline;

struct earlier_run {
    const struct runtime *runtime;      /* may be that of runtime_borrow */
    const struct topic_sides *metadata; /* knows the inputs; other topics are asked about */
    const struct patience *patience;
    const struct pipeline *pipeline; /* NULL = a plain copy, or the SQL is compiled when needed */
    const struct strlist *named;     /* topics that SQL has just named; NULL = it hasn't run */
    bool has_marks;  /* the outputs of the settings were checked before these were written */
    bool skips_tail; /* output_scan.c reads the outputs' last offsets anyway */

    /* Results. */
    bool is_other_ledger; /* the error is about another ledger, */
    bool is_unproved;     /* … which this new ledger only can't rule out */
    bool is_stale;        /* it is about a record of a newer ledger, or of a copy */
    bool is_unreadable;   /* it is about an output that the job may not read */
    int64_t unknown;      /* without headers: it is about so many offsets, at most */
};

/* Reads the outputs of the settings and those that the ledger knows, or else `named`. A topic that
 * is missing stops nothing. ERR_DECISION with the way out: a record shows a newer ledger or another
 * one, has no header that could tell, or may not be read. Or a new ledger has no outputs, and its
 * group has lost its offsets. */
MUST_CHECK bool earlier_run_check(struct earlier_run *run, struct err *err);

/* At each start of a SQL job; `is_member`: it is or was shared. Notes whether the ledger has run
 * alone since it was new. Only then can no other ledger's record be that of a former member, or of
 * a time before `rebuild`. */
MUST_CHECK bool earlier_run_note_start(const struct runtime *runtime, bool is_member,
                                       struct err *err);

#endif
