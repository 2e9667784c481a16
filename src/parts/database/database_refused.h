/* Rows that PostgreSQL refuses in a batch's transaction (D4; setting on.bad.record). Main thread.
 *
 *     database_refused_add… → database_refused_store → COMMIT → database_refused_deinit
 *
 * Only database_refused_store changes the ledger or the batch. Until then all can be dropped. */
#ifndef DATABASE_REFUSED_H
#define DATABASE_REFUSED_H

#include "ledger/ledger_refused.h"

struct job;

/* Zero at first, but for the job. */
struct database_refused {
    struct job *job;
    const struct rows_table *table; /* that is being written, */
    size_t first;                   /* … and the position of its first row in the batch */
    struct ledger_refused_row *rows;
    size_t count;

    bool knows_batch; /* these are filled at the first row: */
    bool is_retry;
    struct ledger_row_origin *earlier; /* beside the batch's rows, if it retries rows as rows */
    size_t earlier_count;
};

/* For postgres_rows.refused. ERR_DECISION: the job may not go on without the row. */
MUST_CHECK bool database_refused_add(void *arg, size_t row, struct bytes line, struct err *err);

/* The table can't take any row, and `err` says why. If the batch retries rows, all of the table's
 * are refused that aren't left out. Else returns false, and `err` stays. */
MUST_CHECK bool database_refused_add_table(struct database_refused *refused, const bool *left_out,
                                           struct err *err);

/* When this returns true, the ledger's disk has them, with what a retry needs, and the outbox their
 * error records. */
MUST_CHECK bool database_refused_store(struct database_refused *refused, struct err *err);

void database_refused_deinit(struct database_refused *refused);

#endif
