/* The ledger's tables that output.table fills. The user's SQL defines them, and may give them
 * triggers. So their statements run as the user's do, with the same limits.
 *
 *     sqlite_tables_open → sqlite_table_describe | sqlite_table_run_ddl → sqlite_table_prepare
 *     → (sqlite_tables_begin_run → sqlite_table_add… → sqlite_tables_flush
 *     → sqlite_tables_end_run)… → sqlite_tables_close
 *
 * Main thread. */
#ifndef SQLITE_TABLE_H
#define SQLITE_TABLE_H

#include "sql/user_sql.h"
#include "table/target/stored_mapping.h"

struct sqlite_tables;

/* ---- sqlite_table_catalog.c ---- */

/* [txn] Compiles `sql`, which comes from user_sql_new. `sql` and `targets` are borrowed.
 * ERR_SETTINGS: as user_sql_open, or the SQL has a statement that isn't a CREATE. */
MUST_CHECK bool sqlite_tables_open(struct user_sql *sql, const struct targets *targets,
                                   int64_t wall_ms, struct sqlite_tables **tables_out,
                                   struct err *err);
void sqlite_tables_close(struct sqlite_tables *tables); /* accepts NULL */

/* The table's definition from SQLite's catalog; the caller frees it. NULL = the table is
 * missing. */
MUST_CHECK bool sqlite_table_describe(struct sqlite_tables *tables, const char *table,
                                      struct table_def **def_out, struct err *err);

/* *is_taken_out: the ledger has something of that name, or no table may have it. */
MUST_CHECK bool sqlite_table_find_name(struct sqlite_tables *tables, const char *table,
                                       bool *is_taken_out, struct err *err);

struct table_catalog sqlite_tables_catalog(struct sqlite_tables *tables);

/* [txn] Creates the target's table, or its new columns, or else widens its columns. Without
 * output.create.tables a missing table gets only the kafka_* columns. */
MUST_CHECK bool sqlite_table_run_ddl(struct sqlite_tables *tables, struct target *target,
                                     int64_t wall_ms, struct err *err);

/* ---- sqlite_table_write.c ---- */

/* Prepares the statements that most rows need, so that an error in a trigger shows before the first
 * row. */
MUST_CHECK bool sqlite_table_prepare(struct sqlite_tables *tables, const struct target *target,
                                     struct err *err);

/* Frees the target's statements, before it gets another definition. */
void sqlite_table_forget(struct sqlite_tables *tables, const struct target *target);

/* [txn] Rows are written between these two calls. The run must be ended after a failure, too. */
MUST_CHECK bool sqlite_tables_begin_run(struct sqlite_tables *tables, struct batch_run *run,
                                        struct err *err);
void sqlite_tables_end_run(struct sqlite_tables *tables);

/* [txn] A run has failed with `why`. True: a CHECK or a NOT NULL is the cause, and the next run
 * continues after each row whose own values break one. It adds a struct batch_aside for each to
 * `refused`. That run must be rolled back. With NULL, runs fail at such a row again. */
bool sqlite_tables_collect_refused(struct sqlite_tables *tables, const struct err *why,
                                   struct buffer *refused);

/* ---- sqlite_table_times.c ---- */

/* Before sqlite_table_add: spells MySQL's timestamps as the table has them. */
MUST_CHECK bool sqlite_table_spell_times(struct sqlite_tables *tables,
                                         const struct topic_target *topic, struct row *row,
                                         bool is_one_partition, struct err *err);

/* ---- sqlite_table_sort.c ---- */

/* Writes the row of the record `input`. A copy of it may wait, at most until the flush. Errors are
 * those of user_sql_run, and may be an earlier row's. True with row->fault: nothing is written,
 * because the old row that this change needs isn't in the table. */
MUST_CHECK bool sqlite_table_add(struct sqlite_tables *tables, const struct target *target,
                                 struct input_record *input, struct row *row, bool is_one_partition,
                                 struct err *err);
MUST_CHECK bool sqlite_tables_flush(struct sqlite_tables *tables, struct err *err);

#endif
