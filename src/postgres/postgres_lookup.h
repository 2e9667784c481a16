/* Looks whether a table has certain rows, for --check=rows. Each statement has a read-only
 * transaction of its own, and gets the rows as one parameter. Its time limit is the session's
 * statement_timeout, or else a minute. Errors are those of postgres.h. Main thread.
 *
 * A row without a key that isn't found is compared with the *nearest* row: the one with the most
 * equal columns. Each takes a scan of the table, so that search gives up after some seconds. */
#ifndef POSTGRES_LOOKUP_H
#define POSTGRES_LOOKUP_H

#include "postgres/postgres.h"
#include "table/def/table_def.h"

/* What a column should have. The statements know these letters. */
enum lookup_want {
    LOOKUP_ANY = 'a',
    LOOKUP_NULL = 'n',
    LOOKUP_NOT_NULL = 'f',
    LOOKUP_VALUE = 'v',
};

struct lookup_cell {
    enum lookup_want want;
    struct bytes text; /* of LOOKUP_VALUE, as PostgreSQL reads it; borrowed */

    /* Of the key's row, or the nearest one. The texts are the beginnings of SQL literals. */
    bool differs;
    char *wanted, *found;
};

struct lookup_row {
    const struct table_key *key; /* NULL = all cells together find the row */
    struct lookup_cell *cells;   /* one for each column */

    /* The answer. */
    int64_t found; /* rows. Without a key, equal rows need one row of the table each */
    const struct column *refuser; /* its type refuses the value; NULL = all values fit */
    char *refusal;
};

/* *may_out: the role may read all rows and columns. */
MUST_CHECK bool postgres_lookup_may_read(struct postgres *postgres, const struct table_def *def,
                                         bool *may_out, struct err *err);

/* *has_out: some row meets the condition, which is SQL. That may read the whole table, so it
 * has no time limit. Outside a transaction. */
MUST_CHECK bool postgres_lookup_any(struct postgres *postgres, const struct table_def *def,
                                    const char *condition, bool *has_out, struct err *err);

/* Answers the rows, which all have the same `key`. There is at least one. The caller frees the
 * answers' texts, also after an error. */
MUST_CHECK bool postgres_lookup(struct postgres *postgres, const struct table_def *def,
                                struct lookup_row *const *rows, size_t count, struct err *err);

#endif
