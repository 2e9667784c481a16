/* The user's tables that the SQL pipeline fills, for a job that begins anew (oncesink-recover
 * restart-from-beginning). A table that the SQL only reads has rows of somebody else, and stays.
 *
 *     filled_tables_drop_changed → filled_tables_find → ledger_begin → filled_tables_empty
 *     → ledger_commit → filled_tables_deinit
 *
 * Main thread. */
#ifndef FILLED_TABLES_H
#define FILLED_TABLES_H

#include "sql/user_sql.h"

struct filled_table {
    char *name; /* owned */
    int64_t rows;
    bool has_changed; /* the text has another definition than the ledger */
};

struct filled_tables {
    struct filled_table *items; /* in the order in which the SQL writes to them first */
    size_t count;
};

/* `scratch`: of ledger_scratch_open, with the same tables. Drops those that the text defines
 * otherwise, so that it can be compiled there. */
MUST_CHECK bool filled_tables_drop_changed(struct ledger *scratch, const char *text,
                                           struct err *err);

/* `sql` was compiled in `scratch` after that. */
MUST_CHECK bool filled_tables_find(struct ledger *ledger, struct ledger *scratch,
                                   const struct user_sql *sql, struct filled_tables *tables_out,
                                   struct err *err);
void filled_tables_deinit(struct filled_tables *tables);

/* Counts a table's rows for which the SQL `where` is true, but no more than `most`. */
MUST_CHECK bool filled_tables_count_rows(struct ledger *ledger, const char *table,
                                         const char *where, int64_t most, int64_t *rows_out,
                                         struct err *err);

/* [txn] Deletes their rows. A table whose definition has changed is dropped: the next start makes
 * it as the text says. Either way a table loses its form (ledger_form.h). */
MUST_CHECK bool filled_tables_empty(struct ledger *ledger, const struct filled_tables *tables,
                                    struct err *err);

#endif
