/* What the group's marks tell of a member's transaction that is open in an output (T10, the skipped
 * marker). A commit leaves its incarnation and batch in the marks. The next claim overwrites both,
 * so the outputs are checked before the claim. Main thread. */
#ifndef MARKERS_GROUP_H
#define MARKERS_GROUP_H

#include "job/core/recovery.h"
#include "protocol/provenance.h"

enum {
    MARKERS_EXPIRY_MS = 15000, /* brokers look for expired transactions every 10 s */
    MARKERS_PAUSE_MS = 200,
};

enum marker_state {
    MARKER_FINE,
    MARKER_LOST,      /* committed records are aborted */
    MARKER_COMMITTED, /* a committed transaction hangs */
    MARKER_ABORTED,   /* an aborted one hangs */
    MARKER_UNDECIDED, /* a member's hangs, and may be either */
    MARKER_AWAITED,   /* another member's is open, and may still end by itself */
    MARKER_UNSURE,    /* one is open that may be a hanging one of ours */
};

struct markers_group {
    struct recovery *recovery;
    /* The marks of the partitions that this process is about to claim. Their owners are fenced. */
    const struct group_offset *taken;
    size_t taken_count;
    /* SQL's default topic, while no row has named it: it is no output yet. NULL = none. */
    const struct topic_info *unnamed;
    struct group_offset *marks; /* of all input partitions; NULL = not read yet */
    size_t count;
};

/* markers.c: markers_check with what a takeover knows. */
MUST_CHECK bool markers_run(const struct markers_group *group, struct err *err);

/* Reads the marks, once. The calls below need that. The caller frees `marks`. */
MUST_CHECK bool markers_group_read(struct markers_group *group, struct err *err);

/* How has the transaction of this record ended: COMMITTED, ABORTED or UNDECIDED? Its producer must
 * be fenced. */
enum marker_state markers_group_judge(const struct markers_group *group,
                                      const struct provenance *record);

/* This process must check the transaction of the member that wrote the record: it has fenced that
 * producer, or the member holds no partition. */
bool markers_group_succeeds(const struct markers_group *group, const struct provenance *record);

/* Ends the transaction of the member that wrote the record. A member that holds no partition has
 * none. ERR_PRODUCER: try again. */
MUST_CHECK bool markers_group_fence(const struct markers_group *group,
                                    const struct provenance *record, struct err *err);

/* Waits until no transaction is open in the output below the offset `end`. Brokers end each one of
 * a member within transaction.timeout.ms. ERR_DECISION: one outlasts that, so it may hang. */
MUST_CHECK bool markers_group_outwait(const struct markers_group *group,
                                      const struct ledger_output *output, int64_t end,
                                      struct err *err);

#endif
