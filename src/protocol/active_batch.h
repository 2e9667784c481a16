/* The batch under way (never more than one): its plan, its phase, and what is known to be
 * delivered.
 *
 *     phase       set by                      what holds then
 *     IDLE        the settlement              everything planned is settled
 *     PLANNED     active_batch_plan           plan, definition and places are in the ledger;
 *                                             nothing was sent. A SQL pipeline's or a shared job's
 *                                             plan is only here
 *     STAGED      active_batch_stage          the ledger has plan, places, outbox, the user's
 *                                             tables and the inputs' next offsets. In a shared job
 *                                             only memory has the outbox
 *     DELIVERING  the delivery's begin        `delivered` grows with each acknowledgement
 *     BROKEN      a producer that failed      the outcome of some records is unknown, and the old
 *                                             producer may still live
 *     IN_DOUBT    its end, or the start       no producer of ours lives; `delivered` is what is
 *                                             known so far: the last checkpoint, or answers
 *     READ_BACK   recovery                    `delivered` is complete: the rest must be sent
 *     DELIVERED   the last acknowledgement    every record is acknowledged or committed
 *
 * active_batch.c draws the moves. Plain data, no I/O; main thread. */
#ifndef ACTIVE_BATCH_H
#define ACTIVE_BATCH_H

#include "protocol/batch.h"
#include "protocol/delivered.h"
#include "protocol/outbox.h"

enum batch_phase {
    PHASE_IDLE,
    PHASE_PLANNED,
    PHASE_STAGED,
    PHASE_DELIVERING,
    PHASE_BROKEN,
    PHASE_IN_DOUBT,
    PHASE_READ_BACK,
    PHASE_DELIVERED,
    PHASE_COUNT,
};

enum batch_move {
    MOVE_PLAN,    /* the plan was committed */
    MOVE_STAGE,   /* the SQL has run, and what it left was committed */
    MOVE_FIND,    /* at start: the ledger has an unsettled batch */
    MOVE_DELIVER, /* the first record may go out */
    MOVE_FAIL,    /* a delivery failed, or its outcome is unknown */
    MOVE_DESTROY, /* the old producer is purged and destroyed (R2, replacing a producer) */
    /* What arrived is known: from the outputs (R3, the settle wait; R4, reading back), or from the
     * mark that was read after a new producer had fenced the old one (T5, two readings of the
     * mark) */
    MOVE_READ_BACK,
    MOVE_DOUBT,       /* records will be left out, so late requests must be waited for after all */
    MOVE_ACKNOWLEDGE, /* the last acknowledgement came */
    MOVE_SETTLE,      /* the settlement was committed */
    MOVE_DROP, /* it has no ranges left, or a member gives it up: the ledger never hears of it */
    MOVE_COUNT,
};

struct active_batch {
    struct batch plan; /* while IDLE: that of the last batch */
    enum batch_phase phase;
    bool recovered;             /* an earlier process or producer may have delivered a part */
    struct delivered delivered; /* per input range and output partition: how far */
    int64_t found_delivered;    /* records that recovery found delivered */
    int64_t producers_replaced; /* in a row, since more was found delivered than before */

    /* CLOCK_MONOTONIC: when a recovery inherited the id (R11, the inherited id). Only the records
     * that are sent again keep a dead producer's requests out. 0 = no such request matters. */
    int64_t inherited_ms;

    /* Transactional mode: a batch is committed in slices, one transaction each. What the group's
     * mark said when it was last read; `delivered` counts from there on. */
    int64_t slices;             /* how many are committed */
    bool complete;              /* the last one is committed: nothing is left to send */
    int64_t *committed_until;   /* per range: first offset not committed; NULL = nothing is */
    int64_t *committed_records; /* per range: how many records that were */

    /* A SQL pipeline: the batch's input, and what is delivered. `delivered` has one range then,
     * the outbox, whose offsets are positions. The records are there while an outbox record needs
     * their bytes. */
    struct records records;
    struct outbox outbox;
};

void active_batch_deinit(struct active_batch *active); /* accepts zero */

/* At start: the ledger has this batch, unsettled. */
void active_batch_find(struct active_batch *active);

/* The plan becomes the batch under way. The disk may still be writing it: the delivery waits for
 * that (R0, the stored definition). Takes what `plan` holds and leaves it zero. `outputs`: how many
 * output partitions there are. */
void active_batch_plan(struct active_batch *active, struct batch *plan, size_t outputs);

/* The SQL has run, and what it left is committed. The outbox is filled. */
void active_batch_stage(struct active_batch *active, size_t outputs);

/* Does the move; one that isn't allowed is a defect and asserted. MOVE_FAIL makes it a recovered
 * batch, MOVE_READ_BACK counts what was found delivered. */
void active_batch_move(struct active_batch *active, enum batch_move move);

/* The batch under way is delivered by Kafka transactions. */
bool active_batch_is_transactional(const struct active_batch *active);

/* Transactional: the marks say that so many slices are there, and of each range the records below
 * until[range], which are records[range]. Takes the arrays over. `complete`: the last slice is
 * among them. */
void active_batch_take_marks(struct active_batch *active, int64_t *until, int64_t *records,
                             int64_t slices, bool complete);

/* The same for a staged batch: its outbox is committed below the position `until`. */
void active_batch_take_position(struct active_batch *active, int64_t until, int64_t slices,
                                bool complete);

/* How many ranges `delivered` has. */
size_t active_batch_sources(const struct active_batch *active);

/* How many records of the range are delivered. */
int64_t active_batch_records(const struct active_batch *active, size_t range);

/* Transactional: the first input offset of the range that isn't delivered. */
int64_t active_batch_missing_from(const struct active_batch *active, size_t range);

/* A record was set aside: that is progress too, though nothing was delivered. */
void active_batch_progressed(struct active_batch *active);

/* The table behind active_batch_move. */
bool active_batch_allows(enum batch_phase phase, enum batch_move move);
enum batch_phase active_batch_next(enum batch_phase phase, enum batch_move move);

const char *active_batch_phase_name(enum batch_phase phase);

#endif
