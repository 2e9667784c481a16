/* What PostgreSQL's catalog says about a table. Main thread. */
#ifndef POSTGRES_TABLE_H
#define POSTGRES_TABLE_H

#include "postgres/postgres.h"
#include "postgres/postgres_value.h"

struct postgres_column {
    char *name;
    char *type;     /* as in CREATE TABLE; of a domain, what it is made of */
    char *fallback; /* its default, as SQL; NULL = it has none */
    enum postgres_kind kind;
    bool is_key;  /* of the primary key */
    bool is_made; /* by PostgreSQL: it is generated, or an identity that no record's key tells */
};

struct postgres_table {
    char *asked;     /* the name that it was found by */
    char *name;      /* for SQL */
    bool takes_copy; /* a view doesn't, nor a table with row security */
    struct postgres_column *columns;
    size_t count;
    int64_t asked_ms;
};

/* Those that were asked for. Zero at first. */
struct postgres_tables {
    struct postgres_table *items;
    size_t count;
};

void postgres_tables_deinit(struct postgres_tables *tables);

/* The table as it was a second ago at most; valid until the next call. `name`: as PostgreSQL reads
 * it. ERR_SETTINGS: there is no such table. */
MUST_CHECK bool postgres_tables_find(struct postgres_tables *tables, struct postgres *postgres,
                                     const char *name, const struct postgres_table **table_out,
                                     struct err *err);

/* NULL = it has no such column. */
const struct postgres_column *postgres_table_column(const struct postgres_table *table,
                                                    const char *name);

/* ERR_SETTINGS: the rows have a column that the table can't take. */
MUST_CHECK bool postgres_table_check(const struct postgres_table *table,
                                     const struct rows_table *rows, struct err *err);

#endif
