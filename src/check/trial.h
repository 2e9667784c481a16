/* Tries the job's SQL pipeline on a copy of the ledger's tables. Nothing of it stays: the ledger
 * is only read, and needn't be there. Kafka is asked only for ledger.topic. Main thread. */
#ifndef TRIAL_H
#define TRIAL_H

#include "config/config.h"

#include <stdio.h>

/* Compiles the pipeline, if the job has one, with the ledger at `path`.
 * On `out`, as comments: what a start would change in the ledger's tables.
 * *sends_rows_out: the SQL inserts into `output`. ERR_SETTINGS: a mistake, with file and line. */
MUST_CHECK bool trial_check(const struct config *config, const char *path, FILE *out,
                            bool *sends_rows_out, struct err *err);

/* Runs it over records from `in`, in the form of `kcat -J`, and prints in the same form what it
 * sends; then the rows that have changed. The same records in the same tables give the same text,
 * unless the SQL uses random(). ERR_FAILED: `in` has something else. */
MUST_CHECK bool trial_run(const struct config *config, FILE *in, FILE *out, struct err *err);

#endif
