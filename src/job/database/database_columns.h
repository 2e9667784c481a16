/* Compares the database's tables with what the SQL or output.table needs, and creates what is
 * missing. Main thread. */
#ifndef DATABASE_COLUMNS_H
#define DATABASE_COLUMNS_H

#include "postgres/postgres_job.h"
#include "postgres/postgres_table.h"
#include "job/stage/pipeline.h"

struct topics;

struct database_columns {
    struct postgres *postgres; /* is connected */
    struct postgres_tables *tables;
    struct pipeline *pipeline;
    const struct topics *topics; /* of a running job, which may have paused some; or NULL */
    bool is_shared;              /* other processes fill the same tables */
    int64_t wall_ms;
};

/* ERR_SETTINGS: the SQL names a table or a column that isn't there. With output.table: defines the
 * targets of the batch's ranges as their tables are now, or all targets if it has none. `batch` may
 * be NULL. A table that is missing is no error yet: its records tell how it can be created. */
MUST_CHECK bool database_columns_load(const struct database_columns *columns,
                                      const struct batch *batch, struct err *err);

/* The same for one target of output.table. */
MUST_CHECK bool database_columns_load_target(const struct database_columns *columns,
                                             struct target *target, struct err *err);
MUST_CHECK bool database_columns_load_list(const struct database_columns *columns,
                                           struct target *const *list, size_t count,
                                           struct err *err);

/* Tells the targets which tables the job has created for routes. Asks only once, unless `again`. */
MUST_CHECK bool database_columns_read_routes(const struct database_columns *columns, bool again,
                                             struct err *err);

/* ---- database_columns_ddl.c ---- */

/* Before a missing table is created: a target that a value names is refused if its name is taken.
 * It becomes ours if another process has just created it. */
MUST_CHECK bool database_columns_claim(const struct database_columns *columns,
                                       struct target *target, struct err *err);

/* After RUN_NEEDS_DDL: creates or alters the tables and columns, and commits that.
 * ERR_SETTINGS: a table is missing, and output.create.tables isn't set. */
MUST_CHECK bool database_columns_create(const struct database_columns *columns, struct err *err);

/* Runs the statements of output.alter.columns that are due, and commits that. One that PostgreSQL
 * refuses gets a warning. ERR_TEMPORARY: somebody else has locked the table. */
MUST_CHECK bool database_columns_alter(const struct database_columns *columns, struct err *err);

/* Gives the missing columns their types of PostGIS and pgvector, if the database has these. */
MUST_CHECK bool database_columns_find_types(struct postgres *postgres, struct ddl *ddl,
                                            struct err *err);

/* As output_table_has_upsert, for a member. Its ledger doesn't know what others have written. */
MUST_CHECK bool database_columns_ask_upsert(const struct database_columns *columns,
                                            const struct target *target, bool *has_out,
                                            struct err *err);

/* Before the target's table is created. ERR_SETTINGS: it would lack rows, or another is meant. */
MUST_CHECK bool database_columns_check_new_table(const struct database_columns *columns,
                                                 const struct target *target, struct err *err);

/* Inside a transaction: runs the statement that creates or alters the target's table. A missing
 * schema is created before. */
MUST_CHECK bool database_columns_run(struct postgres *postgres, const struct target *target,
                                     const char *statement, struct err *err);

/* ERR_SETTINGS for a target whose table is missing, with the statement that would create it. */
bool database_columns_refuse(const struct targets *targets, const struct target *target,
                             struct err *err);

/* ---- database_mapping.c ---- */

struct table_catalog database_columns_catalog(struct database_columns *columns); /* borrows them */

/* As output_table_check_moves, if the job has written rows with another mapping. */
MUST_CHECK bool database_columns_check_moves(struct database_columns *columns,
                                             const struct postgres_mapping *stored,
                                             struct err *err);

/* ---- database_columns_try.c ---- */

/* For --try, on a connection of its own: asks for the tables of output.table, if the ledger doesn't
 * know all of them. */
MUST_CHECK bool database_columns_learn(const struct config *config, struct pipeline *pipeline,
                                       struct err *err);

/* For --try, after RUN_NEEDS_DDL: logs the DDL, and goes on as if it had run. */
MUST_CHECK bool database_columns_assume_created(struct pipeline *pipeline, struct err *err);

#endif
