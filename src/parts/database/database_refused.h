/* Rows that PostgreSQL refuses in a batch's transaction (D4; setting on.bad.record). Main thread.
 *
 *     database_refused_add… → database_refused_store → COMMIT → database_refused_deinit */
#ifndef DATABASE_REFUSED_H
#define DATABASE_REFUSED_H

#include "ledger/ledger_database.h"

struct job;

/* Zero at first, but for the job. */
struct database_refused {
    struct job *job;
    const struct rows_table *table; /* that is being written, */
    size_t first;                   /* … and the position of its first row in the batch */
    struct ledger_refused_row *rows;
    size_t count;
};

/* For postgres_rows.refused. ERR_DECISION: the job may not go on without the row. */
MUST_CHECK bool database_refused_add(void *arg, size_t row, struct bytes line, struct err *err);

/* When this returns true, the ledger's disk has them, and the outbox their error records. */
MUST_CHECK bool database_refused_store(struct database_refused *refused, struct err *err);

void database_refused_deinit(struct database_refused *refused);

#endif
