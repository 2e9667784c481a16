/* A staged row has each value in the form that its column's type asks for: a jsonb gets "hello"
 * with quotes, and a text without. So the row is outdated when that type changes. Main thread. */
#ifndef OUTPUT_TABLE_STAGED_H
#define OUTPUT_TABLE_STAGED_H

#include "job/tables/output_table.h"

/* For a batch that an earlier process has staged, before PostgreSQL is asked for its tables: gives
 * the targets the definitions that the rows were made for. */
MUST_CHECK bool output_table_recall(struct output_table *table, const struct batch *batch,
                                    struct err *err);

/* A column of `rows` that has another type in `now` than in its target's definition; NULL = there
 * is none. `table` and `now` may be NULL. */
const char *output_table_find_retyped(const struct output_table *table,
                                      const struct rows_table *rows, const struct table_def *now);

#endif
