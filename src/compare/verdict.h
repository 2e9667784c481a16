/* Whether a table is equal, differs, or is unproven. The text, the JSON, the metrics and the exit
 * code of `compare` and `repair` all come from here. Pure; any thread. */
#ifndef VERDICT_H
#define VERDICT_H

#include "compare/diff.h"

/* The numbers are the values of a metric. */
enum verdict { VERDICT_EQUAL, VERDICT_UNPROVEN, VERDICT_DIFFERS };

enum { VERDICTS = VERDICT_DIFFERS + 1 };

/* As the run leaves the table: rows that it has repaired don't differ. */
enum verdict verdict_of(const struct diff_table *table);

const char *verdict_name(enum verdict verdict);

#endif
