/* When a record may replace a row: only if the row isn't newer, as far as the table can tell. Both
 * databases get the same SQL for that. Any thread. */
#ifndef VERSION_GUARD_H
#define VERSION_GUARD_H

#include "table/table_def.h"

struct version_guard {
    const struct column *parts[COLUMN_SOURCES]; /* those that are written; NULL = it isn't */
    const struct column *version;               /* output.table.version; NULL = none */
    bool is_retry;                              /* the record was set aside earlier */
    bool is_one_partition;                      /* … fills the table */
};

/* The condition for a write, in which the row is called `t` and the record's values `values`. The
 * caller frees it. NULL: there is none. */
char *version_guard_for_write(const struct version_guard *guard, const char *values);

/* The same for a delete. */
char *version_guard_for_delete(const struct version_guard *guard, const char *values);

#endif
