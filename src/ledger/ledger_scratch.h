/* A ledger in memory, to try SQL in: nothing of it stays.
 *
 *     ledger_scratch_open → user_sql_open → ledger_scratch_mark
 *     → (ledger_begin → user_sql_run → ledger_commit)… → ledger_scratch_print_rows → ledger_close
 *
 * Main thread. */
#ifndef LEDGER_SCRATCH_H
#define LEDGER_SCRATCH_H

#include "ledger/ledger.h"

#include <stdio.h>

/* Makes one with the user's tables of the ledger at `path`, if there is one. Only reads that file,
 * without a lock, also while the service runs. `whole`: with all rows; else each table has one row
 * at most, which is enough to see whether a column can be added. ERR_SETTINGS: the ledger is
 * another job's. */
MUST_CHECK bool ledger_scratch_open(const char *path, const char *job, bool whole,
                                    struct ledger **ledger_out, struct err *err);

/* The scratch also gets the inputs of `own`, and so knows which topics the job has read. */
MUST_CHECK bool ledger_scratch_copy_inputs(struct ledger *ledger, struct ledger *own,
                                           struct err *err);

/* So many bytes SQLite has taken in this process. Here the user's tables are among them, so the
 * limit for his SQL (user_sql_run) comes on top. */
int64_t ledger_scratch_memory(void);

/* Prints the events since ledger_scratch_open, each as a comment (#). */
MUST_CHECK bool ledger_scratch_print_events(struct ledger *ledger, FILE *out, struct err *err);

/* Remembers the rows of the user's tables. */
MUST_CHECK bool ledger_scratch_mark(struct ledger *ledger, struct err *err);

/* Prints the rows that have changed since ledger_scratch_mark, by table and key, each as an object
 * of JSON: {"table":"t","was":{…},"is":{…}}. A new row has no `was`, a deleted one no `is`. */
MUST_CHECK bool ledger_scratch_print_rows(struct ledger *ledger, FILE *out, struct err *err);

#endif
