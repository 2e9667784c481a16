/* A *pipeline* is what a job runs over each batch: the user's SQL, or output.table. A running job
 * and a trial (check/trial.h) share this. Main thread. */
#ifndef PIPELINE_H
#define PIPELINE_H

#include "config/config.h"
#include "job/tables/output_table.h"
#include "sql/user_sql.h"

/* A table of the ledger has both: its definition and its triggers are the user's SQL. */
struct pipeline {
    struct user_sql *sql;       /* NULL = output.table fills PostgreSQL */
    struct output_table *table; /* NULL = the SQL's statements run */
};

/* The text of pipeline.sql, or "". *source_out refers to the text, which the caller frees, and to
 * the settings. NULL: ERR_SETTINGS. */
char *pipeline_text(const struct config *config, struct user_sql_text *source_out, struct err *err);

/* Compiles that text, and opens output.table. Errors are those of user_sql_open. */
MUST_CHECK bool pipeline_compile(const struct config *config, const struct user_sql_text *source,
                                 struct ledger *ledger, int64_t wall_ms,
                                 struct pipeline **pipeline_out, struct err *err);

/* Both calls above in one. ERR_SETTINGS also if the text doesn't go with the settings. */
MUST_CHECK bool pipeline_open(const struct config *config, struct ledger *ledger, int64_t wall_ms,
                              struct pipeline **pipeline_out, struct err *err);

/* Before ledger_close. Accepts NULL. */
void pipeline_close(struct pipeline *pipeline);

/* The job writes only to tables of the database, and to dead-letter topics. */
bool pipeline_is_for_database(const struct pipeline *pipeline);

/* The group's marks have all that the job needs to go on: it is transactional, and its SQL has no
 * table, in the ledger or in a database. This compiles the SQL, in a ledger of its own. */
bool pipeline_needs_only_marks(const struct config *config);

/* Its SQL inserts into `output`. */
bool pipeline_sends(const struct pipeline *pipeline);

/* The job fills only tables, and has a lasting place for bad records: on.bad.record may be keep. */
bool pipeline_can_keep(const struct config *config, const struct pipeline *pipeline);

/* For a message: the setting with which a job goes on after a bad record. */
const char *pipeline_advise_policy(bool can_keep);

/* The database's tables that its SQL inserts into, without rows. */
const struct rows *pipeline_shape(const struct pipeline *pipeline);

/* Where a row goes that names no topic; the caller frees it. NULL: each row must name one. */
char *pipeline_default_topic(const struct config *config);

/* A run's `memory_max`: `usual_bytes`, and room for some copies of the largest record. That record
 * is in memory already, and no smaller batch would help it. */
int64_t pipeline_memory_max(int64_t usual_bytes, const struct records *records);

/* Before records leave a batch that isn't committed: forgets all that refers to them by their
 * index. No record is set aside afterwards. */
void pipeline_forget_records(struct pipeline *pipeline, struct batch_run *run,
                             struct records *records);

/* [txn] Runs the SQL or output.table. The outbox gets the output records and rows, then the dead
 * letters. Without an error, run->outcome tells whether the run is done. ERR_CONTENT: roll back,
 * and see batch_run_is_too_large and job/stage/bad_records.h. */
MUST_CHECK bool pipeline_run(const struct config *config, struct ledger *ledger,
                             struct pipeline *pipeline, struct batch_run *run, struct err *err);

/* [txn] Only output_table_run or user_sql_run, without pipeline_run's checks and dead letters. */
MUST_CHECK bool pipeline_process(struct pipeline *pipeline, struct batch_run *run, struct err *err);

/* The headers of a record's dead letter: its own, and one that says which record it is. So it can
 * go through the pipeline again when only the dead-letter topic still has it. The caller frees
 * them. */
struct bytes pipeline_name_input(struct bytes headers, const char *topic, int32_t partition,
                                 int64_t offset);

/* The only way from a batch's record to the bytes that are stored or sent when it is set aside.
 * They belong to `records`. True: they are as in Kafka. False: the job excludes fields, and they
 * are as exclusion_withhold leaves them. */
bool pipeline_keep_record(const struct pipeline *pipeline, const struct batch *batch,
                          struct records *records, size_t index, struct input_record *kept_out);

/* The end of pipeline_run: each record that is set aside goes to its dead-letter topic, with the
 * reason. */
void pipeline_add_dead_letters(const struct pipeline *pipeline, const struct batch_run *run);

#endif
