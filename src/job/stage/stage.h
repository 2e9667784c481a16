/* Staging, as job/core/ sees it: the pipeline (the user's SQL, or output.table) runs over a batch,
 * and its results are stored before they are delivered. Main thread.
 *
 *     stage_open → (plan → stage_batch → delivered: OUTBOX_SUPPLY → settled)… → stage_close
 *
 * With a backlog the next batch is begun meanwhile: stage_plan_next … stage_begin_next.
 *
 * A member of a shared job stages a batch only in memory (G10, the batch in memory):
 *
 *     stage_batch ─► delivered ─► stage_store, in the settlement ─► stage_stored
 *         └───────────┴─► stage_give_up */
#ifndef STAGE_H
#define STAGE_H

#include "job/core/delivery.h"
#include "job/core/tick.h"
#include "job/stage/pipeline.h"
#include "job/stage/read_ahead.h"

struct job;

/* The records of a staged batch: its outbox, in order. */
extern const struct supply OUTBOX_SUPPLY;

/* Opens the pipeline, if the job has one: compiles pipeline.sql, and opens output.table. */
MUST_CHECK bool stage_open(struct job *job, struct err *err);

/* Creates the missing tables and columns of output.table, outside the ledger. */
typedef bool stage_table_creator(struct job *job, struct err *err);

/* Phase PLANNED: reads the batch, runs the pipeline over it and stores its results. Phase STAGED.
 * `create`: NULL = the tables are the ledger's. */
MUST_CHECK bool stage_batch(struct job *job, stage_table_creator *create, struct err *err);

/* For waits before a batch is staged. Nothing of it is kept yet, so any stop ends them. */
struct patience stage_patience(struct job *job);

/* One of the batch's records as it is stored when it is set aside (pipeline_keep_record). */
struct ledger_record stage_kept_record(const struct job *job, const struct batch *batch,
                                       struct records *records, size_t index);

/* ── a member's batch ────────────────────────────────────────────────────────────────────────── */

/* Plans a batch of these ranges that reads nothing, and runs no pipeline: phase PLANNED. Takes the
 * array. */
void stage_plan_unread(struct job *job, struct range *ranges, size_t count);

/* From stage_batch until the batch is settled: the pipeline's input, and what it has set aside. */
const struct batch_run *stage_last_run(const struct job *job);

/* [txn] What a job that isn't shared stores when it stages the batch, but without the outbox. */
MUST_CHECK bool stage_store(struct job *job, struct err *err);

/* That is committed: the inputs go on after the batch. */
void stage_stored(struct job *job);

/* Nothing of the batch is kept, nor of the next one. */
void stage_give_up(struct job *job);

/* The process ends. */
void stage_close(struct job *job);

/* ── stage_pause.c: a refusal pauses only the topics of its table ────────────────────────────── */

/* `why` is a refusal about one topic of output.table (err_about), and another input can go on. */
bool stage_pause_is_possible(struct job *job, const struct err *why);

/* Pauses the topics. A planned batch goes on without them, or is dropped. False: that isn't
 * possible, or the batch is staged. */
bool stage_pause(struct job *job, const struct err *why);

/* After the batch's tables are read. ERR_DECISION, for stage_pause: the batch has a topic that must
 * wait for a paused one. That topic, or its foreign key, is newer than the pause. */
MUST_CHECK bool stage_pause_check(struct job *job, struct err *err);

/* ── stage_retry.c: records that were set aside ──────────────────────────────────────────────── */

/* Fills job->retries: a person wants some to go through the pipeline again, or a lost ledger may
 * not have sent their dead letters. */
MUST_CHECK bool stage_retry_open(struct job *job, struct err *err);

/* Where they wait. Only load_records is required. */
struct retry_source {
    /* The list of dead letters that a lost ledger may not have sent (ledger_unsent.h), which the
     * caller frees. *list_out stays if there is none. */
    bool (*load_unsent)(struct job *job, char **list_out, struct err *err);
    bool (*load_rows)(struct job *job, bool (*take)(void *arg, int64_t id, struct rows *one),
                      void *arg, struct err *err);
    bool (*load_records)(struct job *job,
                         bool (*take)(void *arg, int64_t id, const struct ledger_record *record),
                         void *arg, struct err *err);
};

/* For a source that is the ledger: ledger_refused_load and ledger_retry_load. */
bool stage_retry_load_rows(struct job *job, bool (*take)(void *arg, int64_t id, struct rows *one),
                           void *arg, struct err *err);
bool stage_retry_load_records(struct job *job,
                              bool (*take)(void *arg, int64_t id,
                                           const struct ledger_record *record),
                              void *arg, struct err *err);

/* Plans a batch of them: phase PLANNED. If there are none any more, job->retries is false. */
MUST_CHECK bool stage_plan_retry(struct job *job, const struct retry_source *source,
                                 struct err *err);

/* A member's batch: the ids of what it retries, as the source gave them. NULL = it is no retry. */
const int64_t *stage_retried(const struct job *job, size_t *count_out);

/* The staged batch retries records. Fills zero `records` with their own bytes, and zero `from` with
 * the ranges that they came from. The caller frees both, also after an error. */
MUST_CHECK bool stage_reload_retried(struct job *job, struct batch *from, struct records *records,
                                     struct err *err);

/* ── stage_pages.c ───────────────────────────────────────────────────────────────────────────── */

/* K14, the batch's pages. Nothing of it is stored. */
struct page_limit {
    int64_t bytes;       /* of pages that ledger.topic takes in time; 0 = unknown */
    int64_t last_bytes;  /* of the last batch; 0 = `bytes` has learned from that batch already */
    int64_t fixed_bytes; /* so many has even a batch of one record; 0 = it has few */
    int64_t input_bytes; /* of records that the next batch may read; 0 = no limit */
};

/* ── stage_shrink.c ──────────────────────────────────────────────────────────────────────────── */

/* S5, the smaller batch. The planner has the number of records. Nothing of it is stored. */
struct run_limit {
    int batches_left; /* until the limit ends; 0 = there is none */

    /* The suspect: the record that the last failed run was working on. */
    char topic[ERR_TOPIC_SIZE];
    int32_t partition;
    int64_t offset;
};

/* ── stage_next.c: the next batch, while one is delivered ────────────────────────────────────── */

struct next_batch {
    struct batch plan;           /* without ranges = there is none */
    struct tick tick_before;     /* the plan took the tick */
    uint64_t assignment_changes; /* when it was made: it is for the partitions of that time */
    int waited_ms;               /* for records, since the last ones came */
    struct batch_run run;        /* in which its rows are made; without records = not yet */
    int32_t *partitions;         /* for that run */
};

/* Phase STAGED: with a backlog, plans the next batch and begins to read it. Cheap otherwise. An
 * error is dropped, and comes again in that batch's turn. To stop now would leave the batch under
 * way unsettled, and its input might be gone by the next start (S3, references to the input). */
void stage_plan_next(struct job *job);

/* Reads some of its records, or makes some of its rows for PostgreSQL. Returns how many ms later
 * there may be more to do; 0 = there is. */
int stage_step_next(struct job *job);

/* The batch before is settled: the next one, if there is one, is under way. Phase PLANNED. */
void stage_begin_next(struct job *job);

/* As if it had never been planned. */
void stage_drop_next(struct job *job);

/* ── stage_recovery.c ────────────────────────────────────────────────────────────────────────── */

/* At start: the staged batch's outbox, from the ledger. The outputs must be arranged. */
MUST_CHECK bool stage_load_outbox(struct job *job, struct err *err);

/* Phase READ_BACK: reads the staged batch's records at or above from[range] into empty `records`,
 * with their own bytes. Those that the input has lost, or has replaced by others, are left out. */
MUST_CHECK bool stage_read_again(struct job *job, const int64_t *from, struct records *records,
                                 struct err *err);

/* Phase READ_BACK: reads again those input records whose bytes the outbox still needs.
 * ERR_DECISION: some are gone, and neither on.data.loss nor a person accepts that. */
MUST_CHECK bool stage_refill(struct job *job, struct err *err);

#endif
