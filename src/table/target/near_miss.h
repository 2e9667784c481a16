/* A near miss: the field firstName has no column, and the column firstname or first_name has no
 * field. Each upsert would erase that column.
 *
 *     near_miss_find ─► the run fails, as for DDL ─► near_miss_judge ─► the job stops
 *                                                          └─► the field is one without a column
 * Main thread. */
#ifndef NEAR_MISS_H
#define NEAR_MISS_H

#include "table/target/stored_mapping.h"

#define NEAR_MISS_SEPARATORS "_-. "

/* The names are equal but for case and separators. */
bool near_miss_names(const char *a, const char *b);

/* After row_make. True: target->near_miss has a column that isn't judged yet. */
bool near_miss_find(const struct targets *targets, struct target *target, const struct row *row);

/* ERR_SETTINGS: the column has values, which the job must not give up. */
MUST_CHECK bool near_miss_judge(const struct targets *targets, struct target *target,
                                const struct table_catalog *catalog, struct err *err);

/* After row_make has found a fault of the table. True: the source's key has a new field in place of
 * one that is gone, and row->fault now has the statement that renames its column. */
bool near_miss_refuse_renamed_key(const struct topic_target *topic, const struct change *change,
                                  struct row *row);

#endif
