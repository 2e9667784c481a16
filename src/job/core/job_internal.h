/* A running job, as its own files see it. Besides, only the parts include this. Main thread. */
#ifndef JOB_INTERNAL_H
#define JOB_INTERNAL_H

#include "job/core/job.h"
#include "job/core/plan.h"
#include "job/core/recovery.h"
#include "job/failover/ledger_topic.h"
#include "job/sharing/members.h"
#include "job/stage/stage.h"
#include "job/status/status.h"

/* Each struct belongs to the room that its type is from. Those above hold pointers to those that
 * they use. */
struct job {
    const struct job_options *options;
    struct runtime runtime;
    struct active_batch active;
    struct topics topics;
    struct reader reader;
    struct group_mark mark;
    struct delivery delivery;
    struct planner planner;
    struct recovery recovery;
    struct status *status; /* what others are told */

    struct members members;            /* stays zero unless the job is shared */
    struct ledger_topic *ledger_topic; /* NULL = the setting isn't there */
    struct pipeline *pipeline;         /* the pipeline; NULL = records are relayed as they are */
    struct serde *serde;               /* of keys and values; NULL = SQL sees them as they are */
    struct database *database;         /* NULL = output.database isn't set */
    struct staging *staging;           /* its batch that the ledger hasn't got yet; NULL = none */
    struct next_batch next;            /* planned while the batch before is delivered */
    struct read_ahead ahead;           /* reads its input */
    bool retries;                      /* stage_retry.c: records wait to go through the SQL again */
    uint32_t retry_inputs;             /* some wait for other inputs than of this hash; or 0 */
    bool has_large_batches;            /* stage_memory.c: it works off a backlog of random keys */
    double rows_surplus;               /* … and the rows that its last batch had beyond the usual */
    struct page_limit page_limit;      /* stage_pages.c: what ledger.topic takes of a batch */
    struct run_limit run_limit;        /* stage_shrink.c: a batch was too large for the pipeline */

    int64_t memory_trimmed_ms; /* job clock: when unused memory was last given back to the system */
};

enum { JOB_STEP_MS = 100 }; /* longest wait before the loop turns */

/* ── job_open.c: what the job holds, in the order of the calls ───────────────────────────────── */

/* Each step of a batch's way learns of those below it. */
void job_link_steps(struct job *job);

/* With ledger.topic: waits as a standby, fences the last owner, and restores the ledger. */
MUST_CHECK bool job_take_over(struct job *job, struct err *err);

/* Also opens the pipeline, and finds a batch that is in doubt. */
MUST_CHECK bool job_open_ledger(struct job *job, struct err *err);

/* The admin clients, the mark's writer, and a shared job's membership. */
MUST_CHECK bool job_open_clients(struct job *job, struct err *err);

/* Accepts a job that is half open. */
void job_close(struct job *job);

/* ── job_tasks.c: what goes on while anything waits ──────────────────────────────────────────── */

/* Before the ledger is open: waiting for its lock is a wait too. */
void job_tasks_add_first(struct job *job);

/* The rest, once the clients are there. */
void job_tasks_add(struct job *job);

/* Once ledger.topic follows the ledger. */
void job_tasks_add_ledger_topic(struct job *job);

/* ── job_idle.c: between two batches ─────────────────────────────────────────────────────────── */

/* Nothing is under way: waits for the tick, and plans. *done_out: asked to stop, or --until-end is
 * reached. */
MUST_CHECK bool job_idle(struct job *job, bool *done_out, struct err *err);

/* Also between two batches of which the next one is planned already. */
MUST_CHECK bool job_keep_ledger_small(struct job *job, struct err *err);

/* ── start.c ─────────────────────────────────────────────────────────────────────────────────── */

/* The clients are made and the ledger is open. Asks for topics, ids, configurations, the group's
 * mark, log ends; refuses (ERR_DECISION), or leaves `topics` filled, the outputs' tails looked
 * through, and an unsettled batch read back (phase READ_BACK). Waits for brokers as long as it
 * takes, unless stopped. */
MUST_CHECK bool start_run(struct job *job, struct err *err);

/* The keeper of the batch in doubt, or else of today's settings. */
const struct keeper *start_choose_keeper(const struct job *job);

/* While running, nothing being in doubt: counts partitions again and takes up new ones. Cheap when
 * that was done a moment ago (topics_are_counted). */
MUST_CHECK bool start_refresh(struct job *job, struct err *err);

/* ── settle.c ────────────────────────────────────────────────────────────────────────────────── */

/* Phase DELIVERED: settles the batch. With `join` and the tick due, the next batch is planned in
 * the same transaction, which the disk may still be writing when this returns
 * (delivery->unsynced). */
MUST_CHECK bool settle_batch(struct job *job, bool join, struct err *err);

/* The batch is dropped, and the ledger has no plan of it. Either it has no ranges left: other
 * processes have them, or their topics are paused. Or a member gives its SQL batch up, and then
 * takes its partitions over again. */
void settle_nothing(struct job *job);

/* The mark of the last settled batch, if it is owed: begun when the one before is 100 ms old, or
 * `at_once`. */
void settle_write_mark(struct job *job, bool at_once);

#endif
