/* The job's SQL pipeline, from its settings to what it leaves of a batch. A running job and a trial
 * (check/trial.h) share this. Main thread. */
#ifndef PIPELINE_H
#define PIPELINE_H

#include "config/config.h"
#include "sql/user_sql.h"

/* The text of pipeline.sql, or "". *source_out refers to the text, which the caller frees, and to
 * the settings. NULL: ERR_SETTINGS. */
char *pipeline_text(const struct config *config, struct user_sql_text *source_out, struct err *err);

/* Compiles it (user_sql_open). */
MUST_CHECK bool pipeline_open(const struct config *config, struct ledger *ledger, int64_t wall_ms,
                              struct user_sql **sql_out, struct err *err);

/* Where a row goes that names no topic; the caller frees it. NULL: each row must name one. */
char *pipeline_default_topic(const struct config *config);

/* [txn] Runs the SQL (user_sql_run). The outbox gets its output records, then the records that were
 * set aside, for their error topics. ERR_CONTENT: roll back, and see parts/stage/bad_records.h. */
MUST_CHECK bool pipeline_run(const struct config *config, struct ledger *ledger,
                             struct user_sql *sql, struct user_sql_run *run, struct err *err);

/* The headers of a record's dead letter: its own, and one that says which record it is. So it can
 * go through the SQL again when only the error topic still has it. The caller frees them. */
struct bytes pipeline_name_input(struct bytes headers, const char *topic, int32_t partition,
                                 int64_t offset);

#endif
