/* A running job, as its own files see it. Nobody else includes this. Main thread. */
#ifndef JOB_INTERNAL_H
#define JOB_INTERNAL_H

#include "parts/status/batch_log.h"
#include "core/job.h"
#include "core/session_pace.h"
#include "ledger/user_sql.h"
#include "parts/sql/read_ahead.h"
#include "core/plan.h"
#include "core/recovery.h"
#include "parts/status/status.h"

enum { TROUBLE_TEXT_SIZE = 512 };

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
    struct status status;

    struct user_sql *sql;          /* the pipeline; NULL = records are relayed as they are */
    struct translator *translator; /* of keys and values; NULL = SQL sees them as they are */
    struct staging *staging;       /* its batch that isn't staged yet; NULL = none */
    struct active_batch next;      /* that one, while the batch before is delivered; always IDLE */
    struct read_ahead ahead;       /* reads its input */
    bool retries;                  /* stage_retry.c: records wait to go through the SQL again */

    /* sharing.c: several processes share the job. */
    int64_t look_ms;          /* job clock, as the next two: when to look at the group's members */
    int64_t leave_ms;         /* not before that do we leave the group for partitions of nobody, */
    int64_t leave_pause_ms;   /* … which hasn't helped for so long; 0 = there are none */
    size_t taken;             /* input partitions that consumers of somebody else have */
    int64_t member_looked_ms; /* CLOCK_MONOTONIC, as the next two: whether we are in the group */
    int64_t outside_ms;       /* since when we aren't; 0 = we are */
    int64_t outside_told_ms;

    struct patience thread_patience; /* while a limit allows too few threads for a client */
    struct batch_log log;
    struct session_pace pace;
    int64_t memory_trimmed_ms; /* job clock: when unused memory was last given back to the system */

    /* job_trouble.c; CLOCK_MONOTONIC */
    uint64_t progress_seen;           /* how much was sent, */
    int64_t progress_ms;              /* … and when that last changed, or began */
    int64_t still_told_ms;            /* when the log last said that it doesn't */
    char replicas[TROUBLE_TEXT_SIZE]; /* what is wrong with the outputs' */
    bool slowness_said;               /* the log says that the outputs are slow */
};

enum { JOB_SLICE_MS = 100 }; /* longest wait before the loop turns */

/* ── job_tasks.c: what goes on while anything waits ──────────────────────────────────────────── */

/* Before the ledger is open: waiting for its lock is a wait too. */
void job_tasks_add_first(struct job *job);

/* The rest, once the clients are there. */
void job_tasks_add(struct job *job);

/* ── job_trouble.c: what keeps the job from its work ─────────────────────────────────────────── */

/* Fills `trouble`, which must be empty, and `held_up`; missing_inputs is known. */
void job_trouble_find(const struct job *job, struct status_snapshot *snapshot);

/* Logs that brokers take nothing, or little. Call it in each turn of the loop. */
void job_trouble_step(struct job *job);

/* ── job_idle.c: between two batches ─────────────────────────────────────────────────────────── */

/* Nothing is under way: waits for the tick, and plans. *done_out: asked to stop, or --until-end is
 * reached. */
MUST_CHECK bool job_idle(struct job *job, bool *done_out, struct err *err);

/* Also between two batches of which the next one is planned already. */
MUST_CHECK bool job_keep_ledger_small(struct job *job, struct err *err);

/* ── reload.c ────────────────────────────────────────────────────────────────────────────────── */

/* SIGHUP: reads the settings again, and takes what can change now. A bad file changes nothing. */
void reload_settings(struct job *job);

/* The ledger is open, and so is the SQL: log and event say which settings have changed since the
 * last start. */
MUST_CHECK bool reload_note_start(struct job *job, struct err *err);

/* ── start.c ─────────────────────────────────────────────────────────────────────────────────── */

/* The clients are made and the ledger is open. Asks for topics, ids, configurations, the group's
 * mark, log ends; refuses (ERR_DECISION), or leaves `topics` filled, the outputs' tails looked
 * through, and an unsettled batch read back (phase READ). Waits for brokers as long as it takes,
 * unless stopped. */
MUST_CHECK bool start_run(struct job *job, struct err *err);

/* While running, nothing being in doubt: counts partitions again and takes up new ones. Cheap when
 * that was done a moment ago (topics_are_counted). */
MUST_CHECK bool start_refresh(struct job *job, struct err *err);

/* ── stage.c: SQL pipelines ──────────────────────────────────────────────────────────────────── */

/* Reads and compiles pipeline.sql, if there is one. */
MUST_CHECK bool stage_open(struct job *job, struct err *err);

/* Phase PLANNED: reads the batch, runs the SQL over it and stores what it leaves. Phase STAGED. */
MUST_CHECK bool stage_batch(struct job *job, struct err *err);

/* The process ends. */
void stage_close(struct job *job);

/* ── stage_retry.c: records that were set aside ──────────────────────────────────────────────── */

/* Fills job->retries: a person wants some to go through the SQL again. */
MUST_CHECK bool stage_retry_open(struct job *job, struct err *err);

/* Plans a batch of them: phase PLANNED. If there are none any more, job->retries is false. */
MUST_CHECK bool stage_retry(struct job *job, struct err *err);

/* ── stage_next.c: the next batch, while one is delivered ────────────────────────────────────── */

/* Phase STAGED: with a backlog, plans the next batch and begins to read it. Cheap otherwise. What
 * goes wrong comes again once the batch under way is settled: a start after that could miss the
 * input that its outbox needs (S3). */
void stage_next_plan(struct job *job);

/* Does some work for it. Returns how many ms later there may be more; 0 = there is. */
int stage_next_step(struct job *job);

/* Whatever is waited for, others get the ledger's lock after a second. */
void stage_next_make_room(struct job *job);

/* The batch before is delivered. True: the next one's SQL has run, and the ledger has its
 * transaction open. Settle the batch before in it, and call stage_next_store [txn]; then commit it
 * or roll it back. */
bool stage_next_joins(struct job *job);
MUST_CHECK bool stage_next_store(struct job *job, struct err *err);

/* The batch before is settled: the next one is the batch under way, if there is one. Phase STAGED
 * if it `joined`, else PLANNED. */
void stage_next_begin(struct job *job, bool joined);

/* As if it had never been planned. */
void stage_next_drop(struct job *job);

/* ── stage_recovery.c ────────────────────────────────────────────────────────────────────────── */

/* At start: the staged batch's outbox, from the ledger. The outputs must be arranged. */
MUST_CHECK bool stage_load_outbox(struct job *job, struct err *err);

/* Phase READ: reads again those input records whose bytes the outbox still needs. ERR_DECISION:
 * some are gone, and neither on.data.loss nor a person accepts that. */
MUST_CHECK bool stage_refill(struct job *job, struct err *err);

/* ── settle.c ────────────────────────────────────────────────────────────────────────────────── */

/* Phase DELIVERED: settles the batch. With `join` and the tick due, the next batch is planned in
 * the same transaction, which the disk may still be writing when this returns
 * (delivery->unsynced). */
MUST_CHECK bool settle_batch(struct job *job, bool join, struct err *err);

/* Phase DELIVERED: the batch has lost all its ranges to other processes. The ledger never hears of
 * it. */
void settle_nothing(struct job *job);

/* The mark of the last settled batch, if it is owed: begun when the one before is 100 ms old, or
 * `at_once`. */
void settle_write_mark(struct job *job, bool at_once);

#endif
