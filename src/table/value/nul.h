/* output.table.nul = replace. It changes rows when they are written, and not when they are made. So
 * it also helps a staged batch that PostgreSQL has refused. Main thread. */
#ifndef NUL_H
#define NUL_H

#include "protocol/rows.h"
#include "table/def/table_def.h"

/* Replaces each U+0000 in the rows of output.table by U+FFFD. Keys stay as they are, or two of them
 * could become one. A second call changes nothing. */
void nul_replace(struct rows_table *rows, struct table_def *def);

/* The table's column for the rows' column at `index`. NULL = nul_replace leaves its values. */
struct column *nul_find_column(const struct rows_table *rows, const struct table_def *def,
                               size_t index);

#endif
