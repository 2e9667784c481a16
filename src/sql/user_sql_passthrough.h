/* Which parts of a row for `output` are those of an input record, unchanged. Main thread. */
#ifndef USER_SQL_PASSTHROUGH_H
#define USER_SQL_PASSTHROUGH_H

#include "sql/user_sql.h"

/* Fills the row's `same`, and `is_straight` of the records' scan. Returns the record that both are
 * about; NULL = none. */
const struct input_record *user_sql_passthrough_find(const struct user_sql *sql,
                                                     struct outbox_record *record);

#endif
