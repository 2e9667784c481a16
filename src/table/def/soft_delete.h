/* The column that marks a deleted row: kafka_deleted, or output.table.deleted.column. A table that
 * has kafka_deleted gets soft deletes without any setting. With output.table.deletes = mark, no row
 * is written before the column is there. No I/O; main thread. */
#ifndef SOFT_DELETE_H
#define SOFT_DELETE_H

#include "config/config.h"
#include "table/def/table_def.h"

const char *soft_delete_name(const struct table_settings *settings);

/* The table's column of that name, whatever it is used for; NULL = there is none. */
struct column *soft_delete_column(const struct table_def *def,
                                  const struct table_settings *settings);

/* For a new definition: output.table.deleted.column becomes its FROM_DELETED, if it suits. */
void soft_delete_define(struct table_def *def, const struct table_settings *settings);

/* After that. ERR_SETTINGS: its columns don't go with output.table.deletes or upsert. */
MUST_CHECK bool soft_delete_check(const struct table_def *def,
                                  const struct table_settings *settings, struct err *err);

/* The column gets the texts true and false, as from Debezium. Any other one gets 1 and 0. */
bool soft_delete_is_text(const struct column *column);

/* A flat record's __deleted is an ordinary field, as it is to the JDBC sinks. A job that marks
 * deletes fills that field's column itself, and so must read it as a delete. */
bool soft_delete_is_ordinary_field(const struct table_settings *settings);

#endif
