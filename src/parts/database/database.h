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
 * All wait for a database that is away. ERR_DECISION: it has other batches than the ledger says
 * (D3), or a permission is missing. ERR_SETTINGS: log-in, tables or columns aren't as the job needs
 * them. But a member's batch doesn't wait: after ERR_TEMPORARY it is given up (M6). */
#ifndef DATABASE_H
#define DATABASE_H

#include "base/err.h"

struct database;
struct group_offset;
struct job;
struct retry_source;

/* Doesn't connect. NULL without the setting. */
struct database *database_new(struct job *job);
void database_free(struct database *database); /* accepts NULL */

/* Before a batch's SQL runs: what can be known of the database is looked at now, so that no batch
 * is staged which it can't take. output.table goes on with the columns that its tables have
 * now. */
MUST_CHECK bool database_prepare(struct database *database, struct err *err);

/* After output_table_needs_ddl: creates the tables and columns that the records ask for. */
MUST_CHECK bool database_run_ddl(struct job *job, struct err *err);

/* The batch under way is staged, with a stamp. When this returns true, the database has its rows,
 * and the outbox has a record for each that it refuses. */
MUST_CHECK bool database_deliver(struct job *job, struct err *err);

/* Where records wait for a retry. Accepts NULL. */
const struct retry_source *database_retry_source(const struct database *database);

/* ── a member of a shared job ────────────────────────────────────────────────────────────────── */

/* M8: before a take, gives each input partition its row, if one lacks it. ERR_DECISION: the job
 * must finish a batch alone first, or this may be another database. */
MUST_CHECK bool database_begin_inputs(struct database *database, struct err *err);

/* M2, the take. `items`: what the group has, by a stable reading. Each gets the offset to claim. */
MUST_CHECK bool database_acquire(struct database *database, struct group_offset *items,
                                 size_t count, struct err *err);

/* M7, the look, if it is due. Between two batches. Sets job->retries if some are wanted. */
MUST_CHECK bool database_poll(struct database *database, struct err *err);

/* M9: the ledger's last process was a member, and this one runs alone. ERR_DECISION: the ledger
 * isn't level with the database. */
MUST_CHECK bool database_end_sharing(struct database *database, struct err *err);

/* The next four also accept a job that runs alone, and have nothing to do then. */

/* M4: the tick is due. If the group is behind the database, plans the batch that lets it follow:
 * phase PLANNED. */
void database_plan_follow(struct database *database);

/* M5, the note: after a batch. */
MUST_CHECK bool database_ack_sent(struct database *database, struct err *err);

/* --until-end: the database has all that the job shall read, and nothing waits for a dead letter or
 * a retry. False also if it doesn't answer. */
bool database_is_at_end(struct database *database);

/* How many records waited in oncesink_set_aside at the last count; −1 = unknown. */
int64_t database_waiting(const struct database *database);

#endif
