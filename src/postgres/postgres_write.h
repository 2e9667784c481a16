/* Writes rows into their table, inside a transaction, and finds those that PostgreSQL refuses.
 *
 *     postgres_write_begin → postgres_write… → postgres_write_end
 *                                                └ fails ─► postgres_write_anew → postgres_write…
 *
 * Main thread. */
#ifndef POSTGRES_WRITE_H
#define POSTGRES_WRITE_H

#include "postgres/postgres_table.h"

struct postgres_rows {
    const struct rows_table *rows;
    const bool *left_out; /* of each row: it isn't written; NULL = all are */

    /* Called when PostgreSQL refuses a row; `err` has the server's message. True: the others are
     * written without it. */
    bool (*refused)(void *arg, size_t row, struct bytes line, struct err *err);
    void *arg;
};

/* When a transaction began, by the server's clock. This identifies the transaction in
 * pg_stat_activity, also behind a pooler. */
struct postgres_xact_start {
    char text[48];
};

MUST_CHECK bool postgres_write_begin(struct postgres *postgres,
                                     struct postgres_xact_start *begun_out, struct err *err);

/* Terminates the session of the job's earlier connection: a proxy may keep its transaction open for
 * ever, with its locks. `begun`: of the last postgres_write_begin; zero = this process had none. It
 * needs the table oncesink_job. */
MUST_CHECK bool postgres_write_terminate_old(struct postgres *postgres, const char *job,
                                             const struct postgres_xact_start *begun,
                                             struct err *err);

/* The table ends as if the rows came one by one. Without any row, the call only tries the
 * statements. ERR_SETTINGS: a column that the rows need is missing. */
MUST_CHECK bool postgres_write(struct postgres *postgres, struct table_def *def,
                               const struct postgres_rows *rows, struct err *err);

/* Checks the deferred constraints. ERR_CONTENT: one is broken. */
MUST_CHECK bool postgres_write_end(struct postgres *postgres, struct err *err);

/* Rolls all rows back. From now on no constraint is deferred, so the row that breaks one can be
 * found. */
MUST_CHECK bool postgres_write_anew(struct postgres *postgres, struct err *err);

#endif
