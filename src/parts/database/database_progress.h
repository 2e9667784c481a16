/* Does the database have the batch that the ledger says (D3)? The service, --check=brokers and
 * oncesink-recover share this. Main thread. */
#ifndef DATABASE_PROGRESS_H
#define DATABASE_PROGRESS_H

#include "postgres/postgres_job.h"

struct database_progress {
    struct postgres_job found; /* in the database */
    bool fills_only_database;  /* the job's SQL fills nothing else: it can go back to any offsets */

    struct rows_written written; /* by the ledger */
    enum rows_verdict verdict;
};

/* Fills the last two. */
MUST_CHECK bool database_progress_judge(struct database_progress *progress, struct ledger *ledger,
                                        struct err *err);

/* Asks the database, and fills all but fills_only_database. `beside`: the service may run, and go on
 * meanwhile. Else a commit is waited for that its last process has left. */
MUST_CHECK bool database_progress_ask(struct database_progress *progress, struct postgres *postgres,
                                      const char *job, struct ledger *ledger, bool beside,
                                      struct err *err);

/* ERR_DECISION: the job can't go on so. The text has the ways out. `name`: of postgres_name. */
MUST_CHECK bool database_progress_check(const struct database_progress *progress,
                                        const struct config *config, struct ledger *ledger,
                                        const char *name, struct err *err);

#endif
