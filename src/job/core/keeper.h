/* Who knows what of the job has arrived. Chosen at the start and when a batch in doubt is finished;
 * nobody else decides by the delivery mode in the settings, or by whether the job is shared. The
 * sender only knows whether its producer has transactions (delivery->transaction).
 *
 *     keeper          for                               after a crash or a broken producer
 *     KEEPER_LEDGER   delivery.mode=idempotent          reads the outputs back
 *     KEEPER_GROUP    delivery.mode=transactional       reads the group's offsets
 *     KEEPER_MEMBERS  the same with group.share=true    the same; the ledger is only a diary
 *
 * Main thread. */
#ifndef KEEPER_H
#define KEEPER_H

#include "base/err.h"

struct recovery;

struct keeper {
    const char *mode; /* the setting's word */
    const char *asks; /* what is read after trouble, for the log */

    /* The plan is in the ledger before its batch's first record goes out (R0, the stored
     * definition). Otherwise it comes there with its outcome. */
    bool stores_plans;
    bool shares_inputs; /* other processes have some of them */
    bool reads_outputs; /* the outputs tell what has arrived */
    bool marks_later;   /* the group gets its mark when a batch is settled, and not with it */

    /* The start begins: topics aren't known yet. ERR_DECISION: it can't go on from here. */
    bool (*start)(struct recovery *recovery, struct err *err);

    /* The topics are known, and nothing was written yet. ERR_DECISION: by the group's marks this
     * isn't the job's ledger, or an old one. */
    bool (*check)(struct recovery *recovery, struct err *err);

    /* Phase READ_BACK: the batch that an earlier process has left will be finished. It may end
     * earlier. */
    bool (*inherit)(struct recovery *recovery, struct err *err);

    /* The first batch of this keeper will be planned. */
    bool (*begin)(struct recovery *recovery, struct err *err);

    /* Before a batch is planned, and before its records go out: what it is sent with can be relied
     * upon. Where the group tells, it is known then what of the batch under way has arrived. The
     * outputs are read by recovery_look, which start.c calls next. */
    bool (*ready)(struct recovery *recovery, struct err *err);

    /* Phase BROKEN: ends the producer, and learns what has arrived. Then the phase is READ_BACK. */
    bool (*replace)(struct recovery *recovery, struct err *err);

    /* Nothing is under way: the group keeps its mark. */
    bool (*idle)(struct recovery *recovery, struct err *err);
};

extern const struct keeper KEEPER_LEDGER;                /* keeper_ledger.c */
extern const struct keeper KEEPER_GROUP, KEEPER_MEMBERS; /* keeper_group.c */

/* For keepers that have nothing to do at that moment. */
static inline bool keeper_nothing(struct recovery *recovery, struct err *err)
{
    (void)recovery;
    (void)err;
    return true;
}

#endif
