/* Does the database have the batch that the ledger says (D3, the progress check)? The service,
 * --check=brokers and oncesink-recover share this. Main thread. */
#ifndef DATABASE_PROGRESS_H
#define DATABASE_PROGRESS_H

#include "postgres/postgres_job.h"

struct database_progress {
    struct postgres_job found; /* in the database */
    bool fills_only_database;  /* the job has no other effects: it can go back to any offsets */

    struct rows_written written; /* by the ledger */
    enum rows_verdict verdict;
};

/* Reads `written` from the ledger, and sets the verdict. */
MUST_CHECK bool database_progress_judge(struct database_progress *progress, struct ledger *ledger,
                                        struct err *err);

/* Asks the database, and fills all but fills_only_database. `beside`: the service may be running,
 * and commit meanwhile. Otherwise this waits for a commit that the job's last process has left in
 * flight. */
MUST_CHECK bool database_progress_ask(struct database_progress *progress, struct postgres *postgres,
                                      const char *job, struct ledger *ledger, bool beside,
                                      struct err *err);

/* ERR_DECISION: the verdict doesn't let the job go on. The message says what a person can do.
 * `name`: of postgres_name. */
MUST_CHECK bool database_progress_check(const struct database_progress *progress,
                                        const struct config *config, struct ledger *ledger,
                                        const char *name, struct err *err);

#endif
