/* Rows in PostgreSQL (output.database), as core sees them. They are staged with their batch, and
 * the database gets them before Kafka gets the outbox. Main thread.
 *
 *     database_prepare → the SQL runs, and the batch is staged → database_deliver → Kafka
 *                          └ database_create_lacking ─► it runs again
 *
 * All wait for a database that is away. ERR_DECISION: it has other batches than the ledger says
 * (D3), or a permission is missing. ERR_SETTINGS: log-in, tables or columns aren't as the job needs
 * them. */
#ifndef DATABASE_H
#define DATABASE_H

#include "base/err.h"

struct database;
struct job;

/* Doesn't connect. NULL without the setting. */
struct database *database_new(struct job *job);
void database_free(struct database *database); /* accepts NULL */

/* Before a batch's SQL runs: what can be known of the database is looked at now, so that no batch
 * is staged which it can't take. output.table goes on with the columns that its tables have
 * now. */
MUST_CHECK bool database_prepare(struct database *database, struct err *err);

/* After user_sql_lacks: creates the tables and columns that the records ask for. */
MUST_CHECK bool database_create_lacking(struct job *job, struct err *err);

/* The batch under way is staged, with a stamp. When this returns true, the database has its rows,
 * and the outbox has a record for each that it refuses. */
MUST_CHECK bool database_deliver(struct job *job, struct err *err);

#endif
