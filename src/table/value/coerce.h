/* Converts a value for a column of PostgreSQL by the column's type only, without a schema. Most
 * values need no conversion: PostgreSQL parses them as they are.
 *
 *     column                    value             gets
 *     integer                   7.0               7
 *     timestamp, timestamptz    a whole number    that many milliseconds after 1970
 *     bytea                     base64            its bytes
 *     an array                  [1,2]             {1,2}, and each item as above
 *
 * Values are coerced when a row is written, not when it is staged. So a row that PostgreSQL has
 * refused follows the column's type if a person changes that type. Main thread. */
#ifndef COERCE_H
#define COERCE_H

#include "base/buffer.h"
#include "table/def/table_def.h"

/* coerce_value may change the column's values, or warn of them. */
bool coerce_applies_to(const struct column *column);

/* For a column of these: coerce_value surely has nothing to do for that value. */
bool coerce_keeps(const struct column *column, struct bytes value);

/* Returns `value`, or its converted form, which may be in `room`. A value that can't be converted
 * is returned unchanged, for PostgreSQL to accept or refuse. `is_text`: the value was a string,
 * even if it looks like a number. Warns once for each column where PostgreSQL may assume the wrong
 * unit or time zone, or drops a part of a time. */
struct bytes coerce_value(const struct table_def *def, struct column *column, struct bytes value,
                          bool is_text, struct buffer *room);

#endif
