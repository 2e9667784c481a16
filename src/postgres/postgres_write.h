/* Writes rows into their tables, and finds those that PostgreSQL refuses. The transaction is one
 * for a batch (postgres_job_begin, postgres_offset_begin).
 *
 *     postgres_write_pipelined ─► all are written
 *       ▲      ▲   │   └ a deferred constraint is broken ─┐
 *       │      │   ▼ it stops at a table                  │
 *       │    postgres_write                               │
 *       └───────────────── postgres_write_anew ◄──────────┘
 *
 * Main thread. */
#ifndef POSTGRES_WRITE_H
#define POSTGRES_WRITE_H

#include "postgres/postgres_job.h"
#include "postgres/postgres_table.h"

struct postgres_rows {
    struct table_def *def; /* NULL = the table is missing */
    const struct rows_table *rows;
    bool is_small;          /* the batch has many more rows: these may not be worth a round trip */
    bool has_other_mapping; /* than the job has now: postgres_write_pipelined stops before them */
    bool is_of_sql;         /* the job has no output.table */
    const bool *left_out;   /* of each row: it isn't written; NULL = all are */
    char *other_job; /* its rows are in the table, too, so a truncate is refused; NULL = none */
    size_t rows_max; /* of one round trip; 0 = no limit */

    /* Called when PostgreSQL refuses a row; `err` has the server's message. True: the others are
     * written without it. */
    bool (*refused)(void *arg, size_t row, struct bytes line, struct err *err);
    void *arg;

    /* postgres_write_pipelined leaves these for postgres_write. */
    bool has_failed; /* PostgreSQL has refused the rows as a whole, */
    size_t named;    /* … and this one seems to be the cause */
};

/* Writes the tables in their order, all in one round trip. Stops before a table that needs
 * postgres_write: it is missing, its partitions must be searched, its rows go by COPY or would
 * exceed `rows_max`, or rows are refused or likely to be. *written_out: the number of tables
 * before it.
 *
 * `is_last`: no other tables follow. Then, if all are written, it checks the deferred constraints.
 * ERR_CONTENT: one is broken. */
MUST_CHECK bool postgres_write_pipelined(struct postgres *postgres, struct postgres_rows *tables,
                                         size_t count, bool is_last, size_t *written_out,
                                         struct err *err);

/* The table, which must be there, ends as if the rows came one by one. Without any row, the call
 * only tries the statements. ERR_SETTINGS: a column that the rows need is missing. */
MUST_CHECK bool postgres_write(struct postgres *postgres, const struct postgres_rows *rows,
                               struct err *err);

/* Rolls all rows back. `is_immediate`: from now on no constraint is deferred, so the row that
 * breaks one can be found. */
MUST_CHECK bool postgres_write_anew(struct postgres *postgres, bool is_immediate, struct err *err);

#endif
