/* Whether a table is equal, differs, or is unproven. The text, the JSON, the metrics and the exit
 * code of `compare` and `repair` all come from here. Pure; any thread. */
#ifndef VERDICT_H
#define VERDICT_H

#include "recover/compare/diff.h"

/* The numbers are the values of a metric. */
enum verdict { VERDICT_EQUAL, VERDICT_UNPROVEN, VERDICT_DIFFERS };

enum { VERDICTS = VERDICT_DIFFERS + 1 };

/* As the run leaves the table: rows that it has repaired don't differ. */
enum verdict verdict_of(const struct diff_table *table);

/* A row that differed at the first look, and has changed by the second one. */
struct changed_row {
    enum diff_kind kind; /* at the second look */
    bool has_changed[TABLE_SIDES];
    bool has_key, has_row_filter; /* its table has */
    bool has_new_records;         /* its topic has, since before the scan */
    bool is_caught_up;            /* as in struct diff */
};

/* What that row tells about its table. */
enum verdict verdict_of_row(const struct changed_row *row);

const char *verdict_name(enum verdict verdict);

#endif
