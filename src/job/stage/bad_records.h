/* The records with which a pipeline fails: in the user's SQL, or in a constraint or trigger of a
 * ledger table. Main thread. */
#ifndef BAD_RECORDS_H
#define BAD_RECORDS_H

#include "config/config.h"
#include "job/stage/pipeline.h"

/* pipeline_run has failed with ERR_CONTENT (`err`), and the transaction was rolled back. Finds the
 * records that cause it. True: they are set aside (on.bad.record, or because a person has given
 * them up), so run the pipeline again. It may fail once more, with other records. ERR_DECISION: a
 * person must fix the SQL, or decide about a record. ERR_CONTENT: batch_run_is_too_large. */
MUST_CHECK bool bad_records_set_aside(const struct config *config, struct ledger *ledger,
                                      struct pipeline *pipeline, struct batch_run *run,
                                      struct err *err);

/* Before the pipeline runs: sets aside the records that couldn't be decoded (value.format).
 * ERR_DECISION: it may not go on without them. */
MUST_CHECK bool bad_records_leave_unreadable(const struct config *config, struct ledger *ledger,
                                             struct batch_run *run, struct err *err);

/* The record's topic, partition and offset. */
struct ledger_record bad_records_origin(const struct batch_run *run, size_t record);

/* How messages call a record: "'orders'[0] offset 5", or "line 2 of the sample". The caller frees
 * it. */
char *bad_records_name(const struct batch_run *run, size_t record);

/* The end of a message that begins with "fix …,": what else helps when the pipeline stops on a
 * record. The caller frees it. */
char *bad_records_advice(const struct batch_run *run, size_t record);

#endif
