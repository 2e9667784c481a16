/* The SQL condition that keeps an older record from overwriting a newer row. It compares
 * output.table.version, or the kafka_* columns that the table has. Any thread. */
#ifndef VERSION_GUARD_H
#define VERSION_GUARD_H

#include "table/def/table_def.h"

/* Begins the text of an error that one of the job's statements raises in PostgreSQL. */
#define REFUSAL "oncesink refuses a row: "

struct version_guard {
    const struct column *parts[COLUMN_SOURCES]; /* the kafka_* columns; NULL = not written */
    const struct column *version;               /* output.table.version; NULL = none */
    bool is_ledger;                             /* the SQL is for SQLite */
    bool has_key;                               /* a key finds the row */
    bool is_retry;                              /* the record was set aside earlier */
    bool spares_marked;                         /* … and a soft delete may have followed it */
    bool is_judged;                             /* … or later_events_judge has passed it */
    bool is_one_partition;                      /* only one partition fills the table */
    /* True in SQL if this batch has written the row `t`; NULL = nothing tells that. */
    const char *is_own_row;
};

/* The condition for a write. In it, `t` is the table's row, and `values` is the alias of the new
 * values. The caller frees it. NULL: the write needs no condition. */
char *version_guard_for_write(const struct version_guard *guard, const char *values);

/* The same for a delete. */
char *version_guard_for_delete(const struct version_guard *guard, const char *values);

/* True: a delete that isn't retried leaves a newer row of another partition alone. */
bool version_guard_spares_newer(const struct version_guard *guard);

/* For a truncate, besides the condition of a delete: the row isn't another topic's. */
char *version_guard_for_truncate(const struct version_guard *guard, const char *values);

/* True: a table with these kafka_* columns tells whether a row is newer than a retried delete. */
bool version_guard_knows_age(struct column *const *parts, bool is_one_partition);

#endif
