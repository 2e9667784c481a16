/* output.table: each record becomes a row, by the rules of table/. A table of the ledger gets it
 * at once; one of the database gets it with the batch's rows. What these files share:
 *
 *     output_table.c           a run: the records in the order of time, and those that don't fit
 *     sqlite_table_catalog.c   what the ledger knows of a table, and how it makes one
 *     sqlite_table_write.c     a row goes into a table of the ledger
 *     sqlite_table_print.c     SQL that does nearly the same, for people to go on from
 *
 * Main thread. */
#ifndef SQLITE_TABLE_H
#define SQLITE_TABLE_H

#include "sql/user_sql_internal.h"
#include "table/target.h"

enum fill_statement {
    FILL_WRITE, /* an upsert, or without a key an insert */
    FILL_UPDATE,
    FILL_EXISTS,
    FILL_MOVE,
    FILL_DELETE,
    FILL_TRUNCATE,
    FILL_STATEMENTS,
};

/* The statements of one of the ledger's tables; each is prepared when it is first needed. */
struct fill_table {
    const struct table_key *key; /* that they are for, */
    bool is_retry;               /* … and what version_guard.h asks for */
    bool is_one_partition;
    sqlite3_stmt *statements[FILL_STATEMENTS];
    unsigned looks; /* in this run, for rows that lose values */
};

struct fill {
    struct targets *targets;
    struct fill_table *tables; /* beside the targets, as far as they were needed */
    size_t table_count;
};

/* ---- output_table.c ---- */

/* [txn] The text is compiled: makes the ledger's tables that are missing, and reads what is known
 * of all. */
MUST_CHECK bool fill_open(struct user_sql *sql, const struct config *config, int64_t wall_ms,
                          struct err *err);
void fill_close(struct fill *fill); /* accepts NULL */

/* During user_sql_run. */
MUST_CHECK bool fill_run(struct user_sql *sql, struct err *err);

/* ---- sqlite_table_catalog.c ---- */

/* Defines the target as the ledger has it, or remembers it. */
MUST_CHECK bool fill_catalog_ask(struct user_sql *sql, struct target *target, struct err *err);

/* [txn] Gives a table of the ledger what it lacks. Without output.create.tables a missing one gets
 * the record's own parts as columns. */
MUST_CHECK bool fill_catalog_create(struct user_sql *sql, struct target *target, int64_t wall_ms,
                                    struct err *err);

/* ERR_SETTINGS: the text has other statements than CREATE. */
MUST_CHECK bool fill_catalog_check_text(const struct user_sql *sql, struct err *err);

/* The text defines that table. */
bool fill_catalog_is_in_text(const struct user_sql *sql, const char *table);

/* A name for SQL, in quotes only if it needs them; the caller frees it. */
char *fill_quoted(const char *name);

/* ---- sqlite_table_write.c ---- */

/* Frees the target's statements. */
void fill_write_forget(struct fill *fill, const struct target *target);

/* Prepares those that most rows need. So SQLite tells what the table's triggers do. */
MUST_CHECK bool fill_write_prepare(struct user_sql *sql, const struct target *target,
                                   struct err *err);

/* Errors are those of user_sql_run. True with row->fault: nothing was written, as the table isn't
 * as the row needs it. */
MUST_CHECK bool fill_write(struct user_sql *sql, const struct target *target, struct row *row,
                           bool is_one_partition, struct err *err);

#endif
