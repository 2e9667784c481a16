/* What follows a run of output.table. Main thread. */
#ifndef TABLE_CHECK_H
#define TABLE_CHECK_H

#include "config/config.h"
#include "sql/user_sql.h"

/* The run has gone well: warns of what looks wrong. ERR_DECISION: it has set aside a record that
 * doesn't fit the table, on.bad.record is stop, and no person has given that record up. Does
 * nothing without the setting. */
MUST_CHECK bool output_table_check(const struct config *config, struct ledger *ledger,
                                   struct user_sql *sql, struct user_sql_run *run, struct err *err);

#endif
