/* What the files behind sqlite_table.h share. Main thread. */
#ifndef SQLITE_TABLE_INTERNAL_H
#define SQLITE_TABLE_INTERNAL_H

#include "sql/sqlite_table.h"
#include "sql/user_sql_internal.h"

enum table_statement {
    TABLE_WRITE, /* an upsert, or without a key an insert */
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
    unsigned lookups; /* of old rows in this run, for row_warn_of_reset */
};

struct sqlite_tables {
    struct user_sql *sql;
    const struct targets *targets;
    struct sqlite_table *items; /* by target index; grown on demand */
    size_t count;
    void *written; /* a tree of tsearch: names of the rows that this run of a retry has written */
};

/* True: the user's SQL has a CREATE TABLE for that table. */
bool sqlite_table_is_in_text(const struct user_sql *sql, const char *table);

/* A name for SQL, in quotes only if it needs them; the caller frees it. */
char *sqlite_table_quote(const char *name);

#endif
