/* A connection to the job's database from outside a running job: for --check=brokers and
 * oncesink-recover. Main thread.
 *
 *     database_admin_new → database_admin_ask or …_ask_shared → the others → database_admin_free
 *
 * Unlike the job, these calls don't wait for a database that is down. */
#ifndef DATABASE_ADMIN_H
#define DATABASE_ADMIN_H

#include "job/database/database_progress.h"
#include "postgres/postgres_aside.h"
#include "postgres/postgres_lookup.h"
#include "job/stage/pipeline.h"
#include "table/target/target.h"

struct database_admin;

/* Doesn't connect. `config` is borrowed. `patience` is for each answer. */
struct database_admin *database_admin_new(const struct config *config, struct patience patience);
void database_admin_free(struct database_admin *admin); /* accepts NULL */

/* Connects, and compares the database with the ledger: as database_progress_ask. */
MUST_CHECK bool database_admin_ask(struct database_admin *admin, struct ledger *ledger, bool beside,
                                   struct database_progress *progress, struct err *err);

/* Before database_admin_ask or …_ask_shared: locks the job's rows for a moment, and so waits for
 * a commit that a dead process has left in flight, even for the job's first. Changes nothing. */
MUST_CHECK bool database_admin_await_commits(struct database_admin *admin, struct err *err);

/* The database's name in messages. */
const char *database_admin_name(const struct database_admin *admin);

/* The inputs' next offsets after the database's last batch: as postgres_job_read_inputs. */
MUST_CHECK bool database_admin_read_inputs(struct database_admin *admin,
                                           struct database_progress *progress,
                                           struct ledger_inputs *inputs_out, struct err *err);

/* As postgres_job_read_facts. */
MUST_CHECK bool database_admin_read_facts(struct database_admin *admin, char **json_out,
                                          struct err *err);

/* Locks the job's row, which must have a batch, and stores these next offsets there (I7, the jump).
 * ERR_DECISION: the row isn't level with the ledger. */
MUST_CHECK bool database_admin_jump(struct database_admin *admin, struct ledger *ledger,
                                    const struct ledger_inputs *inputs, struct err *err);

/* The job starts over: deletes its row in oncesink_job, if there is one. */
MUST_CHECK bool database_admin_forget_job(struct database_admin *admin, struct err *err);

/* *has_out: the job's row or oncesink_offset has the topic. Uses a connection of its own. With a
 * patience that has no limit, this call does wait for a database that is down. */
MUST_CHECK bool database_has_input(const struct config *config, const char *topic,
                                   const struct patience *patience, bool *has_out, struct err *err);

/* Likewise. *lacks_out: the database has the ledger's settled batches, but not the staged one. */
MUST_CHECK bool database_lacks_batch(const struct config *config, struct ledger *ledger,
                                     const struct patience *patience, bool *lacks_out,
                                     struct err *err);

/* ---- a shared job ---- */

/* A message, with the database's name. */
#define DATABASE_NOT_SHARED                                                                        \
    "the database %s has this job as one that runs alone. Recover the job with group.share = "     \
    "false, and share it afterwards"

struct database_shared {
    struct postgres_job job;
    bool has_tables; /* oncesink_offset and oncesink_set_aside; else the rest is zero */
    struct shared_offsets offsets;
    struct aside_counts entries;
};

/* Connects, and fills a zero `state`. The caller frees its offsets, also after an error. */
MUST_CHECK bool database_admin_ask_shared(struct database_admin *admin,
                                          struct database_shared *state, struct err *err);

/* As postgres_aside_choose. The tables must be there. */
MUST_CHECK bool database_admin_choose(struct database_admin *admin,
                                      const struct ledger_record *which, bool want,
                                      void (*each)(void *arg, const char *reason, int64_t count),
                                      void *arg, struct err *err);

/* Adds a `skip` entry: a person wants the record skipped. Only its topic, partition and offset
 * count. */
MUST_CHECK bool database_admin_skip(struct database_admin *admin,
                                    const struct ledger_record *record, const char *reason,
                                    struct err *err);

/* The partitions go on at these offsets, in one transaction. Entries of records that the job will
 * read again are deleted. `forgotten`: a topic that was recreated, whose old offsets are
 * deleted and whose entries stay; NULL = none. ERR_DECISION: the job runs alone. */
MUST_CHECK bool database_admin_move(struct database_admin *admin,
                                    const struct shared_offsets *offsets, const char *forgotten,
                                    struct err *err);

/* ---- the rules of output.table; nothing is changed ---- */

/* Connects, calls database_columns_check_moves, and defines the tables of `pipeline`. */
MUST_CHECK bool database_admin_begin_rules(struct database_admin *admin, struct pipeline *pipeline,
                                           struct err *err);

/* As database_columns_load_target. */
MUST_CHECK bool database_admin_load_target(struct database_admin *admin, struct pipeline *pipeline,
                                           struct target *target, struct err *err);

/* After RUN_NEEDS_DDL: all that the job checks before it runs the target's DDL. */
MUST_CHECK bool database_admin_judge_ddl(struct database_admin *admin, struct pipeline *pipeline,
                                         struct target *target, struct err *err);

/* Tries the statement that would create the target's table, and rolls it back. */
MUST_CHECK bool database_admin_try_create(struct database_admin *admin, const struct target *target,
                                          const char *statement, struct err *err);

/* As postgres_aside_each. */
MUST_CHECK bool database_admin_each_aside(struct database_admin *admin,
                                          const struct ledger_record *from,
                                          void (*each)(void *arg, int64_t offset), void *arg,
                                          struct err *err);

/* ---- a dry run ----
 *
 * The job's own statements run without any row, in a transaction that is never committed. So
 * PostgreSQL itself tells of each permission that is missing. */

/* Defines the tables of `pipeline` as they are now, begins the transaction, and tries the job's own
 * tables. */
MUST_CHECK bool database_admin_dry_run(struct database_admin *admin, struct pipeline *pipeline,
                                       const struct database_progress *progress, struct err *err);

/* *def_out belongs to `admin`. ERR_SETTINGS: there is no such table. */
MUST_CHECK bool database_admin_find_table(struct database_admin *admin, const char *name,
                                          struct table_def **def_out, struct err *err);

/* Tries the statements that would write such rows. */
MUST_CHECK bool database_admin_try_rows(struct database_admin *admin, struct table_def *def,
                                        const struct rows_table *rows, struct err *err);

/* ---- for --check=rows and forget, which only read ---- */

/* In place of database_admin_ask: connects, and defines the tables of `pipeline`. */
MUST_CHECK bool database_admin_load_tables(struct database_admin *admin, struct pipeline *pipeline,
                                           struct err *err);

/* As postgres_lookup_may_read. */
MUST_CHECK bool database_admin_may_read(struct database_admin *admin, const struct table_def *def,
                                        bool *may_out, struct err *err);

/* *has_out: the SQL `where` is true for some row of the table. */
MUST_CHECK bool database_admin_has_rows(struct database_admin *admin, const struct table_def *def,
                                        const char *where, bool *has_out, struct err *err);

/* As postgres_job_find_ahead, for a table that exists. */
MUST_CHECK bool database_admin_find_ahead(struct database_admin *admin, const struct target *target,
                                          const struct shared_offsets *next, char **warning_out,
                                          struct err *err);

/* As postgres_lookup. That has its own time limit, so the patience is ten minutes from now on. */
MUST_CHECK bool database_admin_look_up(struct database_admin *admin, const struct table_def *def,
                                       struct lookup_row *const *rows, size_t count,
                                       struct err *err);

#endif
