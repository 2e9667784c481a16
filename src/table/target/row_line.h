/* Writes a row as a line for PostgreSQL (protocol/rows.h). `roles` is a text with a rows_role or
 * ROLE_ABSENT for each of the table's columns. Main thread. */
#ifndef ROW_LINE_H
#define ROW_LINE_H

#include "protocol/rows.h"
#include "table/target/target.h"

enum { ROLE_ABSENT = ' ' }; /* the column isn't written */

/* Fills `roles`, which has room for def->count + 1 bytes. */
void row_line_roles(const struct row *row, const struct table_def *def,
                    const struct table_settings *settings, char *roles);

/* Adds a rows_table without rows. */
struct rows_table *row_line_add_table(struct rows *rows, const struct target *target,
                                      const struct table_settings *settings, const char *roles);

/* Adds a rows_table without rows, with the columns and the key that most rows would have. */
void row_line_add_shape(struct rows *rows, const struct target *target,
                        const struct table_settings *settings);

/* Appends the row, which isn't a ROW_SKIP, to a table that was added with these roles. `others` is
 * scratch memory: zero at first, and the caller frees its lines. */
void row_line_put(struct rows_table *table, struct rows_table *others, const struct row *row,
                  const struct table_def *def, const char *roles, const struct rows_origin *origin);

#endif
