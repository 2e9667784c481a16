/* output.table: each record becomes a row, by the rules of table/. A table of the ledger gets the
 * row at once. Rows for PostgreSQL go into the batch's outbox.
 *
 *     output_table_open → (ledger_begin → output_table_run → ledger_commit)… → output_table_close
 *                               ▲                 │ RUN_NEEDS_DDL
 *                               └ the DDL is run ◄┘ rolled back
 *
 * This folder never talks to PostgreSQL. job/database/ does, and passes each table's definition
 * to output_table_define. oncesink-tables(7) has the rules for users. Main thread. */
#ifndef OUTPUT_TABLE_H
#define OUTPUT_TABLE_H

#include "ledger/ledger.h"
#include "protocol/batch_run.h"
#include "table/target/stored_mapping.h"

struct output_table;
struct change;
struct row;
struct user_sql;

/* ---- output_table_catalog.c ---- */

/* In one ledger transaction: compiles `sql`, loads the definitions that the ledger has, and creates
 * its missing tables, unless output.create.tables will create them from records. `sql` comes from
 * user_sql_new; it is NULL with output.database. All are borrowed. ERR_SETTINGS: nothing has
 * changed. */
MUST_CHECK bool output_table_open(const struct config *config, struct ledger *ledger,
                                  struct user_sql *sql, int64_t wall_ms,
                                  struct output_table **table_out, struct err *err);

/* Before user_sql_close. Accepts NULL. */
void output_table_close(struct output_table *table);

/* The tables that it fills. Returns NULL if `table` is NULL. */
struct targets *output_table_targets(const struct output_table *table);

/* Some table has a column that would get Connect's schema in each row, such as kafka_value. */
bool output_table_stores_schemas(const struct output_table *table);

/* Before output_table_define: the ledger stores the definitions that are new, in one transaction of
 * its own. jsons[i] is that of targets[i]. */
MUST_CHECK bool output_table_store_defs(struct output_table *table, struct target *const *targets,
                                        const char *const *jsons, size_t count, int64_t wall_ms,
                                        struct err *err);

/* Gives the target PostgreSQL's definition of its table (table_def.h). NULL = it is missing. */
MUST_CHECK bool output_table_define(struct output_table *table, struct target *target,
                                    const char *json, struct err *err);

/* After RUN_NEEDS_DDL: creates or alters the ledger's tables, in a transaction of its own. */
MUST_CHECK bool output_table_run_ddl(struct output_table *table, int64_t wall_ms, struct err *err);

/* ---- output_table.c ---- */

/* [txn] Makes a row of each record, and sets aside those that don't fit. Errors are those of
 * user_sql_run. Without an error, run->outcome tells whether the run is done. */
MUST_CHECK bool output_table_run(struct output_table *table, struct batch_run *run,
                                 struct err *err);

/* As sqlite_tables_collect_refused. False for PostgreSQL's tables, and for NULL. */
bool output_table_collect_refused(struct output_table *table, const struct err *why,
                                  struct buffer *refused);

/* After RUN_NEEDS_EARLIER_END: for each range the index of the first record to leave out;
 * SIZE_MAX = none. */
const size_t *output_table_batch_ends(const struct output_table *table);

/* ---- output_table_dry_run.c ---- */

/* From now on its runs apply all rules, but write no row. Events that the job has read before
 * don't count as repeated, and those from before the source's last migration are left out. */
void output_table_make_dry(struct output_table *table);

/* After RUN_NEEDS_LATER_EVENTS. `run` has the later records of the
 * retried records' partitions. Tells run->later of their rows, and writes nothing. */
MUST_CHECK bool output_table_note_later(struct output_table *table, struct batch_run *run,
                                        struct err *err);

/* Gives `take` the row of each record, in the order of a run, and writes nothing. The row of a bad
 * record has only a `fault`. The job must have no routes, and the records' tables must be defined.
 * ERR_DECISION: as in field_map_check_record. */
MUST_CHECK bool output_table_preview(struct output_table *table, struct batch_run *run,
                                     void (*take)(void *arg, const struct change *change,
                                                  const struct row *row),
                                     void *arg, struct err *err);

/* ---- output_table_mapping.c ---- */

/* As stored_mapping_check_moves, also for the inputs that only the ledger knows so far. */
MUST_CHECK bool output_table_check_moves(struct output_table *table, const char *stored,
                                         const struct table_catalog *catalog, struct err *err);

/* The stored form of the table of that name (table/def/table_form.h). */
MUST_CHECK bool output_table_find_form(struct output_table *table, const char *name,
                                       unsigned *form_out, struct err *err);

/* [txn] After a run, before target_end_run: notes which tables still wait for a first row.
 * ERR_SETTINGS: the batch has records for a table that had rows, and is gone. */
MUST_CHECK bool output_table_note_upserts(struct output_table *table, const struct batch_run *run,
                                          struct err *err);

/* Records that the job has read have become rows. If the ledger has no note of that, any
 * record counts. */
MUST_CHECK bool output_table_has_upsert(const struct output_table *table,
                                        const struct target *target, bool *has_out,
                                        struct err *err);

/* Before the target's table is created. ERR_SETTINGS: it would copy a source's table, but the
 * topic's first events have expired, and the batch has no snapshot. */
MUST_CHECK bool output_table_check_expired(const struct output_table *table,
                                           const struct target *target, struct err *err);

/* After RUN_NEEDS_DDL, before any DDL: near_miss_judge for each target that has one. */
MUST_CHECK bool output_table_judge_near_misses(struct output_table *table,
                                               const struct table_catalog *catalog,
                                               struct err *err);

/* ---- output_table_steps.c ---- */

/* The rows for PostgreSQL can be made in steps, before their batch has its turn:
 *
 *     output_table_begin → output_table_step… → output_table_finish → output_table_run
 *              └───────────────────┴─────────────────────┴─► dropped: that call makes them again
 *
 * Anything unusual drops them: a record that doesn't fit, a missing or changed table or column, an
 * error. So none of these calls fails, and each does nothing for rows that were dropped.
 *
 * output_table_begin may read the ledger, after output_table_committed for the batch before. None
 * writes it. `run` needs no outbox, and is borrowed until output_table_finish; its asides are the
 * caller's to drop. The next output_table_run must get the same records, or more. */
void output_table_begin(struct output_table *table, struct batch_run *run);
bool output_table_step(struct output_table *table); /* true: records are left */
void output_table_finish(struct output_table *table);
bool output_table_is_finished(const struct output_table *table); /* accepts NULL */
void output_table_drop(struct output_table *table);              /* accepts NULL */

/* ---- output_table_source.c ---- */

/* [txn] After a run that has succeeded: stores what its events have told of their source tables,
 * an event for each sign of drift, and what they need
 * altered (table/ddl/alter.h). */
MUST_CHECK bool output_table_store(struct output_table *table, int64_t batch, int64_t wall_ms,
                                   struct err *err);

/* True: the next run begins by reading the ledger. */
bool output_table_reads_ledger(const struct output_table *table);

/* After that transaction is committed: logs the signs. Accepts NULL. */
void output_table_committed(struct output_table *table);

/* Merges what oncesink_source has for the topic into the ledger's description, in a transaction of
 * its own. Takes what `theirs` owns; NULL = it has nothing. *json_out: what oncesink_source should
 * have, for the caller to free; NULL = nothing is known. */
MUST_CHECK bool output_table_merge_source(struct output_table *table, struct topic_target *topic,
                                          struct source_table *theirs, int64_t wall_ms,
                                          char **json_out, struct err *err);

#endif
