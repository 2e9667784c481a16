/* The job's row in the table oncesink_job of the database: which batch was written last. It changes
 * in the transaction that has the batch's rows (D1). Main thread. */
#ifndef POSTGRES_JOB_H
#define POSTGRES_JOB_H

#include "ledger/ledger_database.h"
#include "postgres/postgres.h"

/* What the row says. Without a row, all is zero. */
struct postgres_job {
    struct rows_written place;
    char incarnation[INCARNATION_SIZE];
    struct ledger_repeats repeats; /* only postgres_job_read_inputs reads them */
    bool has_table;
};

/* `wait`: for a transaction that is still changing it. */
MUST_CHECK bool postgres_job_read(struct postgres *postgres, const char *job, bool wait,
                                  struct postgres_job *found_out, struct err *err);

/* Where the inputs went on after that batch. Of each, topic, partition, topic_id, next_offset and
 * began_offset are set. Adds the repeats to `found`, which is of postgres_job_read. */
MUST_CHECK bool postgres_job_read_inputs(struct postgres *postgres, const char *job,
                                         struct postgres_job *found,
                                         struct ledger_inputs *inputs_out, struct err *err);

MUST_CHECK bool postgres_job_make_table(struct postgres *postgres, struct err *err);

/* Changes nothing, but needs the permissions of the two calls below. */
MUST_CHECK bool postgres_job_try(struct postgres *postgres, struct err *err);

/* Begins a batch's transaction: locks the row, and then reads it. So it waits for an earlier
 * transaction, even if that one's process is gone. */
MUST_CHECK bool postgres_job_begin(struct postgres *postgres, const char *job,
                                   struct postgres_job *found_out, struct err *err);

/* Stores the batch in the row, with the repeats and the inputs' offsets, and commits. When this
 * returns true, the database's disk has all of it. */
MUST_CHECK bool postgres_job_commit(struct postgres *postgres, const char *job,
                                    const struct postgres_job *now,
                                    const struct ledger_inputs *inputs, struct err *err);

/* The job begins anew: its row goes, if there is one. */
MUST_CHECK bool postgres_job_delete(struct postgres *postgres, const char *job, struct err *err);

#endif
