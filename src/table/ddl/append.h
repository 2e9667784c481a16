/* output.table.rules = append: each record is one row, from which its key and its value can be read
 * back. If the fields' columns don't give the value back, kafka_raw gets all of it.
 *
 * This file has what the rule demands of a table. row_append.c fills the rows, and cell_fit.h tells
 * whether a column gives its field back. Without the rule, these calls do nothing. Main thread. */
#ifndef APPEND_H
#define APPEND_H

#include "config/config.h"
#include "table/change/change.h"
#include "table/ddl/ddl.h"
#include "table/row/row.h"

/* For a new definition: sets `is_appended`, and finds the rule's own kafka_ columns. */
void append_define(struct table_def *def, const struct table_settings *settings);

/* ERR_SETTINGS: the table can't take each record. */
MUST_CHECK bool append_check_table(const struct table_def *def,
                                   const struct table_settings *settings, struct err *err);

/* After change_read. A union's branch gets its types. A delete's `row` becomes the fields of its
 * key, so that a query for a row's history finds it; without a key, the old row. `def`: NULL =
 * the table is missing. */
void append_read_event(struct change *change, const struct table_def *def,
                       const struct table_settings *settings);

/* Adds the columns that the table lacks for this record, apart from those for its fields. True:
 * there are some. */
bool append_add_columns(struct ddl *ddl, struct table_def *def, const struct change *change,
                        const struct row *row);

/* For a record whose table is missing. ERR_DECISION: value.format may have been forgotten. */
MUST_CHECK bool append_check_format(const struct config *config, const struct change *change,
                                    struct err *err);

#endif
