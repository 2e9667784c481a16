/* What the files behind output_table.h share. Main thread. */
#ifndef OUTPUT_TABLE_INTERNAL_H
#define OUTPUT_TABLE_INTERNAL_H

#include "job/tables/output_table.h"
#include "sql/tables/sqlite_table.h"
#include "table/row/hashing.h"
#include "table/target/fk_order.h"

/* The topics whose updates would reset an excluded column in one batch. */
struct resets {
    int64_t batch;
    struct strlist due;      /* the last run has ended for them */
    struct strlist harmless; /* their tables have no value to lose */
};

struct output_table {
    struct resets resets;
    struct ledger *ledger;
    struct targets *targets;
    struct sqlite_tables *sqlite; /* NULL = the tables are PostgreSQL's */
    struct table_run *run;        /* between two calls: one of output_table_begin, or NULL */
    size_t *ends;                 /* for output_table_batch_ends */
    bool is_dry;                  /* output_table_make_dry */
};

struct table_run {
    struct sqlite_tables *sqlite; /* NULL = the rows are for PostgreSQL */
    struct batch_run *run;
    struct targets *targets;
    const struct table_settings *settings;
    struct resets *resets;
    struct topic_target **inputs;     /* of each input topic */
    struct topic_target *topic;       /* for which the last change was read */
    struct hashed_types hashed_types; /* of that change */
    struct row row;
    struct rows rows; /* the outbox gets them at the run's end */
    struct fk_order fk_order;
    struct tombstones tombstones;
    uint32_t *order;
    size_t count;
    size_t taken;    /* of `order` */
    bool *is_paired; /* as change_order_join_keys gives it */
    bool is_dry;     /* as the table */
    bool is_early;   /* it goes in steps, so it may add no target */
    bool is_taking;  /* the records have their turn: they may be set aside, and are counted */
    bool needs_ddl;  /* a table or a column is missing, or too narrow */

    /* From the first event on whose key has gained fields: its table, and its record. */
    struct topic_target *rekeyed;
    size_t rekeyed_record;
    size_t *ends; /* as output_table_batch_ends gives them */
};

/* Finds each input topic's target, and loads the definitions of the ledger's tables. The caller has
 * loaded PostgreSQL's before the run. table_run_deinit follows also after a failure. */
MUST_CHECK bool table_run_init(struct table_run *table_run, struct output_table *table,
                               struct batch_run *run, struct err *err);
void table_run_deinit(struct table_run *table_run);

/* row_make for table_run->topic, into table_run->row. `is_matched`: row_match_usual has accepted
 * the change. */
bool table_run_make_row(struct table_run *table_run, struct change *change, size_t record,
                        bool is_matched);

/* Sets the record aside, for the row's `fault`. Fails instead if that is of the whole table. */
MUST_CHECK bool table_run_set_aside(struct table_run *table_run, size_t record, struct err *err);

/* Makes table->run, and does all that comes before the first record is taken. Also after a failure
 * the caller frees the run. */
MUST_CHECK bool table_run_begin(struct output_table *table, struct batch_run *run, struct err *err);
MUST_CHECK bool table_run_take_some(struct table_run *table_run, size_t count_max, struct err *err);
void output_table_free_run(struct output_table *table);

/* Loads the target's definition from the ledger: from SQLite's catalog, or the stored copy of
 * PostgreSQL's last answer. */
MUST_CHECK bool output_table_load(struct output_table *table, struct target *target,
                                  struct err *err);

/* [txn] For tables of the ledger: stores the settings' mapping, unless it moves what is filled. */
MUST_CHECK bool output_table_store_mapping(struct output_table *table, int64_t wall_ms,
                                           struct err *err);

/* Gives the target the statements that the ledger has for its definition. */
MUST_CHECK bool output_table_load_alter(struct output_table *table, struct target *target,
                                        struct err *err);

/* Before a run: forgets the last run's signs, and what it has learned of the sources unless the
 * ledger has committed that. */
MUST_CHECK bool output_table_load_sources(struct output_table *table, struct err *err);

/* After row_make: it is a sign of drift if change events of several topics share the row's key. */
void output_table_check_topics(struct topic_target *topic, const struct row *row);

/* After row_make: notes the event, warns of a repeat that may do harm, and sets the row's
 * `delete_follows`. `tombstones` are the run's. */
void output_table_follow_repeats(const struct batch_run *run, struct tombstones *tombstones,
                                 struct topic_target *topic, const struct change *change,
                                 struct row *row);

/* ---- output_table_routes.c ---- */

/* Reads a change for that table. `record` is an index of the run's records. change_deinit frees the
 * change. */
void table_run_read(struct table_run *table_run, struct topic_target *topic, struct change *change,
                    size_t record);

/* Gets a change for table_run->topic, which it may alter. */
typedef bool table_run_step(struct table_run *table_run, struct change *change, size_t record,
                            void *arg, struct err *err);

/* The step that writes nothing: it only sets aside a record that doesn't fit. */
table_run_step table_run_try;

/* Calls `step` for each table that the record concerns, until it is set aside. */
MUST_CHECK bool table_run_visit(struct table_run *table_run, size_t record, table_run_step *step,
                                void *arg, struct err *err);

/* For tables of the ledger: tells the targets which ones the job has created for routes. */
MUST_CHECK bool output_table_load_routes(struct output_table *table, struct err *err);

/* [txn] After a run that has succeeded: adds its records to the counts of their routes. */
MUST_CHECK bool output_table_store_counts(struct output_table *table, int64_t wall_ms,
                                          struct err *err);

/* ---- output_table_ddl.c ---- */

/* Refuses the table, since Debezium's records don't tell the type of a new column. */
MUST_CHECK bool table_run_refuse_guess(struct table_run *table_run, const struct target *target,
                                       size_t record, struct err *err);

/* After row_make, with output.create.columns: notes a new column for each field that has none. */
void table_run_note_extras(struct table_run *table_run, const struct topic_target *topic,
                           const struct change *change);

/* The table is missing: notes the columns that this record needs. As long as no column is known, a
 * delete is skipped, and a record without fields is set aside. */
MUST_CHECK bool table_run_note_missing(struct table_run *table_run, struct target *target,
                                       const struct change *change, size_t record, struct err *err);

/* After row_make has succeeded. If the row would reset an excluded column, the run ends as for DDL,
 * once in each batch. */
void table_run_note_reset(struct table_run *table_run, const struct topic_target *topic,
                          const struct change *change);

/* After such a run. ERR_DECISION: some row has a value in that column. */
MUST_CHECK bool output_table_judge_resets(struct output_table *table,
                                          const struct table_catalog *catalog, struct err *err);

/* Events with the old key need the old primary key to find their rows. So the batch ends before the
 * first event with the new key, but keeps those with the old one that other partitions still have.
 * True: the record is that event, or comes after it. */
bool table_run_ends_before(struct table_run *table_run, const struct change *change, size_t record);

/* The key changes at once if the table has no older event in the batch. A retry and a sample can't
 * end earlier. */
void table_run_rekey(struct table_run *table_run);

#endif
