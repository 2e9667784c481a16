/* What the files behind sqlite_table.h share. Main thread. */
#ifndef SQLITE_TABLE_INTERNAL_H
#define SQLITE_TABLE_INTERNAL_H

#include "sql/tables/sqlite_table.h"
#include "sql/user_sql_internal.h"

enum { TABLE_ROWS_AT_ONCE = 8 }; /* SQLite then needs half the time for a narrow row */

enum table_statement {
    TABLE_WRITE,      /* an upsert, or without a key an insert */
    TABLE_WRITE_ROWS, /* inserts TABLE_ROWS_AT_ONCE rows into a table without a key */
    TABLE_UPDATE,
    TABLE_EXISTS,
    TABLE_MOVE,     /* with kafka_deleted it copies the row */
    TABLE_FREE_KEY, /* deletes the row with the new key, if there is a row to move */
    TABLE_DELETE,
    TABLE_TRUNCATE,
    TABLE_STATEMENTS,
};

/* One table's statements. Each is prepared when it is first needed. */
struct sqlite_table {
    /* Their text depends on these three. */
    const struct table_key *key;
    bool is_retry;
    bool is_one_partition;

    sqlite3_stmt *statements[TABLE_STATEMENTS];
};

/* The rows that wait in a run. Zero if none may. */
struct sqlite_sort {
    bool *is_order_free; /* by target index */
    size_t *counts;      /* for each target: its waiting rows */
    size_t table_count;
    size_t size_max; /* of `rows` */
    struct buffer rows;
    size_t count;
};

struct sqlite_tables {
    struct user_sql *sql;
    const struct targets *targets;
    struct sqlite_table *items; /* by target index; grown on demand */
    size_t count;
    void *written; /* a tree of tsearch: names of the rows that this run of a retry has written */
    struct sqlite_sort sort;
    struct buffer *refused; /* of sqlite_tables_collect_refused; NULL = none are collected */
};

/* One table, while a row is written. */
struct sqlite_writer {
    struct user_sql *sql;
    const struct table_settings *settings;
    struct table_def *def;
    struct sqlite_table *table;
    void **written;
    struct buffer *refused;
};

/* The caller frees it. */
char *sqlite_statement_text(const struct sqlite_writer *writer, enum table_statement which);

/* [txn] Before user_sql_enter_run. sqlite_sort_deinit drops the rows that still wait. */
MUST_CHECK bool sqlite_sort_begin(struct sqlite_tables *tables, const struct batch_run *run,
                                  struct err *err);
void sqlite_sort_deinit(struct sqlite_sort *sort);

/* Does the table have a row with the key that `cells` have? Rows that wait don't count. */
MUST_CHECK bool sqlite_table_has_row(struct sqlite_tables *tables, const struct target *target,
                                     const struct table_key *key, struct cell *cells,
                                     bool is_one_partition, bool *has_out, struct err *err);

/* TABLE_WRITE_ROWS, with the cells of one row after the other. If it fails, it may leave the rows
 * before the bad one, and sqlite3_changes counts those. */
MUST_CHECK bool sqlite_table_write_rows(struct sqlite_tables *tables, const struct target *target,
                                        const struct cell *cells, struct err *err);

/* As sqlite_table_add, but at once. */
MUST_CHECK bool sqlite_table_write(struct sqlite_tables *tables, const struct target *target,
                                   struct input_record *input, struct row *row,
                                   bool is_one_partition, struct err *err);

#endif
