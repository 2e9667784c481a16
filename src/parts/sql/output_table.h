/* The setting output.table: the pipeline writes each record into a table, with SQL that is made
 * from the table's definition (user_sql_fill). A table of the database needs none
 * (user_sql_follow). Main thread. */
#ifndef OUTPUT_TABLE_H
#define OUTPUT_TABLE_H

#include "config/config.h"
#include "sql/user_sql.h"

/* `sql` is the text of pipeline.sql, or "", and *text owns it. Both become the whole text, with the
 * made SQL behind it. `ledger` knows the tables that are there; NULL = there is none yet.
 * Without a table of the ledger nothing changes. ERR_SETTINGS: a mistake in the text. */
MUST_CHECK bool output_table_add(const struct config *config, struct ledger *ledger,
                                 struct user_sql_text *sql, char **text, struct err *err);

/* The table is one of the database. */
bool output_table_follows(const struct config *config);

/* If so, `sql` makes its rows from now on, with the columns that the ledger keeps. */
MUST_CHECK bool output_table_follow(const struct config *config, struct ledger *ledger,
                                    struct user_sql *sql, struct err *err);

/* The SQL has run. ERR_DECISION: it has set aside a record that doesn't fit the table,
 * on.bad.record is stop, and no person has given that record up. */
MUST_CHECK bool output_table_check(const struct config *config, struct ledger *ledger,
                                   const struct user_sql_run *run, struct err *err);

#endif
