/* SQL pipelines, as core sees them. Main thread.
 *
 *     sql_open → (plan → sql_stage ─► staged → delivered: OUTBOX_SUPPLY → settled)… → sql_close
 *
 * With a backlog the next batch is read and its SQL run while one is delivered: sql_plan_next …
 * sql_begin_next. */
#ifndef SQL_H
#define SQL_H

#include "core/delivery.h"
#include "sql/user_sql.h"
#include "parts/sql/read_ahead.h"

struct job;

/* The records of a staged batch: its outbox, in order. */
extern const struct supply OUTBOX_SUPPLY;

/* Reads and compiles pipeline.sql, if there is one. */
MUST_CHECK bool sql_open(struct job *job, struct err *err);

/* Phase PLANNED: reads the batch, runs the SQL over it and stores what it leaves. Phase STAGED. */
MUST_CHECK bool sql_stage(struct job *job, struct err *err);

/* The process ends. */
void sql_close(struct job *job);

/* ── stage_retry.c: records that were set aside ──────────────────────────────────────────────── */

/* Fills job->retries: a person wants some to go through the SQL again. */
MUST_CHECK bool stage_retry_open(struct job *job, struct err *err);

/* Plans a batch of them: phase PLANNED. If there are none any more, job->retries is false. */
MUST_CHECK bool sql_plan_retry(struct job *job, struct err *err);

/* ── stage_next.c: the next batch, while one is delivered ────────────────────────────────────── */

/* Phase STAGED: with a backlog, plans the next batch and begins to read it. Cheap otherwise. What
 * goes wrong comes again once the batch under way is settled: a start after that could miss the
 * input that its outbox needs (S3). */
void sql_plan_next(struct job *job);

/* Does some work for it: reads some records, or runs its SQL. Returns how many ms later there may
 * be more; 0 = there is. */
int sql_work_ahead(struct job *job);

/* If its SQL has run, that is undone: it runs again when the batch has its turn. */
void sql_undo_next(struct job *job);

/* Whatever is waited for, others get the ledger's lock after a second. */
void sql_make_room(struct job *job);

/* The batch before is delivered. True: the next one's SQL has run, and the ledger has its
 * transaction open. Settle the batch before in it, and call sql_store_next [txn]; then commit it
 * or roll it back. */
bool sql_joins(struct job *job);
MUST_CHECK bool sql_store_next(struct job *job, struct err *err);

/* The batch before is settled: the next one is the batch under way, if there is one. Phase STAGED
 * if it `joined`, else PLANNED. */
void sql_begin_next(struct job *job, bool joined);

/* As if it had never been planned. */
void sql_drop_next(struct job *job);

/* ── stage_recovery.c ────────────────────────────────────────────────────────────────────────── */

/* At start: the staged batch's outbox, from the ledger. The outputs must be arranged. */
MUST_CHECK bool sql_load_outbox(struct job *job, struct err *err);

/* Phase READ_BACK: reads again those input records whose bytes the outbox still needs.
 * ERR_DECISION: some are gone, and neither on.data.loss nor a person accepts that. */
MUST_CHECK bool sql_refill(struct job *job, struct err *err);

#endif
