/* Writes the rows of one INSERT of the user's into their table, inside a transaction, and finds
 * those that PostgreSQL refuses. Main thread. */
#ifndef POSTGRES_WRITE_H
#define POSTGRES_WRITE_H

#include "postgres/postgres_table.h"

struct postgres_rows {
    const struct rows_table *rows;
    const bool *left_out; /* of each row: it isn't written; NULL = all are */

    /* PostgreSQL refuses that row, and `err` has its words. True: the others are written without
     * it. */
    bool (*refused)(void *arg, size_t row, struct bytes line, struct err *err);
    void *arg;
};

/* Rows that have the whole primary key are upserts or deletes. Of each key, the last row counts.
 * All other rows become new rows. Without any row, the call only tries the statements. */
MUST_CHECK bool postgres_write(struct postgres *postgres, const struct postgres_table *table,
                               const struct postgres_rows *rows, struct err *err);

#endif
