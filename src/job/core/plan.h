/* Decides when the next batch begins, how far it goes, and what limits it. Main thread.
 *
 * plan.c makes the plan. Behind it, plan_ends.c knows where the inputs end, rate.c shares a batch
 * out among them, and tick.c has the times. */
#ifndef PLAN_H
#define PLAN_H

#include "job/core/reader.h"
#include "job/core/tick.h"
#include "job/rates/rate.h"
#include "job/rates/rates.h"
#include "kafka/list_offsets.h"

/* Where the inputs end, and what that is an answer to. */
struct ends {
    struct listed_offset *items; /* in the inputs' order; topics are borrowed */
    size_t count;                /* 0 = not asked yet */
    int64_t asked_ms;            /* job clock */
    int64_t counted_ms;          /* topics->counted_ms by then, */
    /* … and topics->assignment.changes: the same inputs while both stay */
    uint64_t assignment_changes;
};

struct planner {
    struct runtime *runtime;
    struct topics *topics;
    struct active_batch *active;
    const struct reader *reader;
    struct tick tick;
    struct rate_estimate estimate; /* with every batch that is settled and counts */
    int64_t planned_ms; /* job clock: when the last plan was made, or the process began */
    bool compared;      /* the settings with those of the last process's last batch */
    int64_t quiet_ms;   /* job clock: since when no record has come; −1 = SQL has run since */
    bool found_nothing; /* to read, when the ends were last looked at */
    /* A member's batch was too large for one transaction: so many records at most; 0 = none was
     * (G10, the batch in memory; D6, the batch that is too large). */
    int64_t records_max;
    int64_t run_records_max; /* the same for a pipeline's limits (S5, the smaller batch) */

    /* plan_ends.c */
    struct ends ends;              /* as last asked */
    struct ends ahead;             /* those that are asked for the next plan, */
    struct list_offsets *question; /* … and how; NULL = none are */
    int64_t log_ends_ms;           /* when it was last asked where they end for all readers */
    int64_t fastest_ms;            /* the shortest wait for end offsets; 0 = there was none */

    /* job/guards/until_end.h */
    bool until_end;
    struct listed_offset *goals; /* the inputs' ends at start, in their order; topics are owned */
    size_t goal_count;
    bool has_goals;          /* the brokers have told them all */
    int64_t others_asked_ms; /* job clock: when the other processes' offsets were last asked for */
};

/* Nothing is under way and the tick is due: takes it and plans what is there. Phase PLANNED
 * afterwards, or IDLE when there was nothing to read. After pipeline.idle.ms without a record a SQL
 * pipeline gets one batch without ranges. *unsynced is set if the disk may still be writing the
 * plan. */
MUST_CHECK bool plan_make(struct planner *planner, bool *unsynced, struct err *err);

/* Its parts, for a plan that shares a transaction with the settlement before it. */

/* The next plan can be made at once: its tick is due, nobody has asked to stop, and the topics were
 * looked at a moment ago. */
bool plan_is_due(const struct planner *planner);

/* The plan for the due tick, with the rate's state as `estimate` by then. An empty batch: there is
 * nothing to read, a stop was asked for meanwhile, or, with wait_ms ≥ 0, the end offsets didn't
 * come within it (the tick isn't taken then). */
MUST_CHECK bool plan_prepare(struct planner *planner, const struct rate_estimate *estimate,
                             int wait_ms, struct batch *batch, struct err *err);

/* Some partitions have a rate.max.per.partition. */
bool plan_has_caps(const struct config *config);

/* The last batch was cut by `limited`. True: the next one follows at once, because only its size
 * has cut it, and no rate limit applies. */
bool plan_next_at_once(const struct runtime *runtime, enum limited_by limited);

/* For a plan that begins at `started_ms`, with the estimator's state as it is then. */
struct rate_split plan_split(const struct planner *planner, const struct rate_estimate *estimate,
                             int64_t started_ms);

/* The batch's ranges: what the inputs have, as far as `split` lets them give it. Also says what has
 * cut the batch, and the rate in force, whether it cuts or not. True: some partition with a cap has
 * records waiting. */
bool plan_ranges(const struct planner *planner, const struct rate_split *split,
                 struct batch *batch);

/* [txn] Stores the plan, and the outputs' places from which a recovery reads. */
MUST_CHECK bool plan_store(struct planner *planner, struct batch *batch, struct err *err);

/* A plan is stored before its batch begins (R0, the stored definition), with two exceptions. A SQL
 * pipeline's is stored when its SQL has run. A shared job's is stored when it is settled, since
 * Kafka has the truth. */
bool plan_is_stored_first(const struct planner *planner);

/* Makes `batch` the batch under way, and takes over what it holds. If the plan is stored later,
 * call plan_stored then. */
void plan_adopt(struct planner *planner, struct batch *batch);
void plan_stored(struct planner *planner);

#endif
