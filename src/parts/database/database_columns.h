/* The columns of the database's tables, beside those that the SQL gives. Main thread.
 *
 * output.table makes its rows for them. The ledger keeps them, so that a start gets ready,
 * and --check and --try work, without the database. */
#ifndef DATABASE_COLUMNS_H
#define DATABASE_COLUMNS_H

#include "sql/user_sql.h"
#include "postgres/postgres_table.h"

/* What the ledger keeps of that table, for user_sql_target.columns; the caller frees it. NULL: the
 * database wasn't asked yet. */
MUST_CHECK bool database_columns_load(struct ledger *ledger, const char *table, char **columns_out,
                                      struct err *err);

/* ERR_SETTINGS: the SQL names a table or a column that isn't there. With output.table: if the
 * columns are others than the ledger's, it gets them, and *sql is compiled anew. */
MUST_CHECK bool database_columns_meet(const struct config *config, struct ledger *ledger,
                                      struct postgres *postgres, struct postgres_tables *tables,
                                      int64_t wall_ms, struct user_sql **sql, struct err *err);

/* The same for somebody who waits for the answer, on a connection of its own. Does nothing if the
 * SQL needs no columns that the ledger lacks. */
MUST_CHECK bool database_columns_learn(const struct config *config, struct ledger *ledger,
                                       struct user_sql **sql, struct err *err);

#endif
