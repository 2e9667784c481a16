/* Rows in PostgreSQL (output.database), as core sees them. They are staged with their batch, and
 * the database gets them before Kafka gets the outbox. Main thread.
 *
 *     database_prepare → the SQL runs, and the batch is staged → database_deliver → Kafka
 *                          └ database_run_ddl ─► it runs again
 *
 * In a shared job the database also has the offsets, and what is set aside:
 *
 *     database_begin_inputs → database_acquire → database_plan_follow
 *                                               └─► each batch as above → database_ack_sent
 *
 * All calls wait for a database that is down. Only a member's batch doesn't: after ERR_TEMPORARY it
 * is given up (M6, reacquire). ERR_DECISION: the database has other batches than the ledger says
 * (D3, the progress check), or a permission is missing. ERR_SETTINGS: log-in, tables or columns
 * aren't as the job needs them. */
#ifndef DATABASE_H
#define DATABASE_H

#include "base/err.h"

struct database;
struct group_offset;
struct job;
struct retry_source;
struct runtime;

/* Doesn't connect. NULL without the setting. */
struct database *database_new(struct job *job);
void database_free(struct database *database); /* accepts NULL */

/* Before a batch's rows are made: connects, and checks the tables, so that no batch is staged that
 * the database can't accept. output.table goes on with the columns that its tables have now. */
MUST_CHECK bool database_prepare(struct database *database, struct err *err);

/* For a member, before it joins the group: stores the settings' mapping in the job's row. If the
 * database is away, that is left to database_prepare. ERR_SETTINGS: the mapping moves what is
 * filled, or other members have another. */
MUST_CHECK bool database_before_joining(struct database *database, struct err *err);

/* As second_writer_check_ledger, at the start of a job that isn't shared. It needs no database. */
MUST_CHECK bool database_check_group(struct runtime *runtime, struct err *err);

/* I8, the second writer: looks at the group of input.start, at the first call, when the job has new
 * partitions, and every minute. ERR_DECISION: that group has read on. Accepts NULL. */
MUST_CHECK bool database_watch_group(struct database *database, struct err *err);

/* After RUN_NEEDS_DDL: creates the tables and columns that the records ask for. */
MUST_CHECK bool database_run_ddl(struct job *job, struct err *err);

/* The batch under way is staged, with a stamp. When this returns true, the database has its rows,
 * and the outbox has a dead letter for each row that the database has refused. */
MUST_CHECK bool database_deliver(struct job *job, struct err *err);

/* Before the batch of an earlier process is delivered. If its rows were made with another mapping,
 * it is taken back where that is possible, and the job is idle. Accepts a job without a
 * database. */
MUST_CHECK bool database_take_back_outdated(struct job *job, struct err *err);

/* After a batch has failed with `err`. True: the database had refused it, and it is taken back, so
 * the job is idle. The refused topic may be paused. False: `err` stops the job, and may have
 * changed. Accepts a job without a database. */
MUST_CHECK bool database_take_back(struct job *job, struct err *err);

/* Where records wait for a retry. Accepts NULL. */
const struct retry_source *database_retry_source(const struct database *database);

/* ── a member of a shared job ────────────────────────────────────────────────────────────────── */

/* M8, the first rows: before database_acquire, adds the input partitions that are missing in
 * oncesink_offset. ERR_DECISION: the job must finish a batch alone first, or this may be another
 * database. */
MUST_CHECK bool database_begin_inputs(struct database *database, struct err *err);

/* M2, acquire. `items`: the group's offsets, read with OFFSETS_STABLE. Each item gets the offset to
 * claim. */
MUST_CHECK bool database_acquire(struct database *database, struct group_offset *items,
                                 size_t count, struct err *err);

/* M7, poll, if it is due. Between two batches. Sets job->retries if a person has asked for
 * retries. */
MUST_CHECK bool database_poll(struct database *database, struct err *err);

/* M9, alone again: the ledger's last process was a member, and this one runs alone. ERR_DECISION:
 * the ledger's offsets aren't the database's, or dead letters are unsent. */
MUST_CHECK bool database_end_sharing(struct database *database, struct err *err);

/* D6, the batch that is too large: lowers the planner's records_max to what the database takes.
 * Accepts NULL. */
void database_limit_batches(const struct database *database);

/* The next four also accept a job that runs alone. Only database_ack_sent has work then. */

/* M4, Kafka follows. Call it when the tick is due. If the group's offsets are behind the
 * database's, plans a batch that reads nothing and commits them: phase PLANNED. */
void database_plan_follow(struct database *database);

/* After a batch, stores in the database that Kafka has its dead letters (M5, acknowledge; D8, the
 * unsent dead letters). */
MUST_CHECK bool database_ack_sent(struct database *database, struct err *err);

/* --until-end: the database has all that the job shall read, and nothing waits for a dead letter or
 * a retry. False also if it doesn't answer. */
bool database_is_at_end(struct database *database);

/* How many records waited in oncesink_set_aside at the last count; −1 = unknown. */
int64_t database_waiting(const struct database *database);

#endif
