/* What PostgreSQL's catalog says about tables. Main thread. */
#ifndef POSTGRES_TABLE_H
#define POSTGRES_TABLE_H

#include "postgres/postgres.h"
#include "protocol/rows.h"
#include "table/def/table_def.h"

/* A cache of the definitions of the tables that were asked for. Zero at first. */
struct postgres_tables {
    struct postgres_table **items; /* sorted by name */
    size_t count;
};

void postgres_tables_deinit(struct postgres_tables *tables);

/* Each definition is read from the catalog again when it is next needed. */
void postgres_tables_invalidate(struct postgres_tables *tables);

/* After this call, the definitions of these tables are a second old at most. That takes two
 * queries at most. `names`: as PostgreSQL reads them; one may come several times. */
MUST_CHECK bool postgres_tables_read(struct postgres_tables *tables, struct postgres *postgres,
                                     const char *const *names, size_t count, struct err *err);

/* The table as it was last read, and valid until it is read again; NULL = there is none. */
struct table_def *postgres_tables_peek(struct postgres_tables *tables, const char *name);

/* Both calls above, for one table. */
MUST_CHECK bool postgres_tables_find(struct postgres_tables *tables, struct postgres *postgres,
                                     const char *name, struct table_def **def_out, struct err *err);

/* The same for a table that must be there. ERR_SETTINGS: it isn't. */
MUST_CHECK bool postgres_tables_need(struct postgres_tables *tables, struct postgres *postgres,
                                     const char *name, struct table_def **def_out, struct err *err);

/* Inside a transaction: as postgres_tables_read, but the columns are those of this moment, and
 * nobody can alter them until the transaction ends. The lock is that of a write, ROW EXCLUSIVE:
 * with a weaker one, the job would deadlock with a migration that makes an index and then adds a
 * column. No partition is locked. */
MUST_CHECK bool postgres_tables_lock(struct postgres_tables *tables, struct postgres *postgres,
                                     const char *const *names, size_t count, struct err *err);

/* Some row has a value in the column; with NULL, there is a row. Also true if the role can't
 * see. */
MUST_CHECK bool postgres_table_has_values(struct postgres *postgres, const struct table_def *def,
                                          const struct column *column, bool *has_out,
                                          struct err *err);

/* ERR_SETTINGS for a table that must be there. */
bool postgres_table_refuse_missing(const struct postgres *postgres, const char *name,
                                   struct err *err);

/* ERR_SETTINGS: the rows of an INSERT in the user's SQL don't fit the table's columns or key. */
MUST_CHECK bool postgres_table_check(const struct table_def *def, const struct rows_table *rows,
                                     struct err *err);

#endif
