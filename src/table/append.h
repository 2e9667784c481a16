/* output.table.rules = append: each record is one row, from which its key and its value can be read
 * back. If the fields' columns don't give the value back, kafka_raw gets all of it.
 *
 * This file has what the rule demands of a table. row_append.c fills the rows, and cell_fit.h tells
 * whether a column gives its field back. Without the rule, these calls do nothing. Main thread. */
#ifndef APPEND_H
#define APPEND_H

#include "change/change.h"
#include "config/config.h"
#include "table/table_def.h"

/* For a new definition: sets `is_appended`, and finds kafka_raw. */
void append_define(struct table_def *def, const struct table_settings *settings);

/* ERR_SETTINGS: the table can't take each record. */
MUST_CHECK bool append_check_table(const struct table_def *def,
                                   const struct table_settings *settings, struct err *err);

/* For a record whose table is missing. ERR_DECISION: value.format may have been forgotten. */
MUST_CHECK bool append_check_format(const struct config *config, const struct change *change,
                                    struct err *err);

#endif
