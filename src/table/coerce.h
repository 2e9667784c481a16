/* What a column of PostgreSQL gets of a value that has no type but that of JSON or SQLite. Most are
 * read by PostgreSQL as they are.
 *
 *     column                    value             gets
 *     integer                   7.0               7
 *     timestamp, timestamptz    a whole number    that many milliseconds after 1970
 *     bytea                     base64            its bytes
 *     an array                  [1,2]             {1,2}, and each item as above
 *
 * This is done when a row is written, and not when it is staged. So it follows a column whose type
 * was changed for a refused row. Main thread. */
#ifndef COERCE_H
#define COERCE_H

#include "base/buffer.h"
#include "table/table_def.h"

/* coerce_value may change the column's values, or warn of them. */
bool coerce_applies_to(const struct column *column);

/* The value for the column: itself, or what is in `room`. What can't be converted stays, so that
 * PostgreSQL judges it. `is_text`: it only looks like a number. Logs once for each column where a
 * unit or a zone may be another one than PostgreSQL takes it for. */
struct bytes coerce_value(const struct table_def *def, struct column *column, struct bytes value,
                          bool is_text, struct buffer *room);

#endif
