/* Converts a value for a column of PostgreSQL by the column's type only, without a schema. Most
 * values need no conversion: PostgreSQL parses them as they are.
 *
 *     column                    value             gets
 *     integer                   7.0               7
 *     timestamp, timestamptz    a whole number    that many milliseconds after 1970
 *     timestamp                 14:00+02:00       12:00 (UTC), unless coerce_keeps_clock
 *     date, timestamps          +10000-01-01      10000-01-01
 *     bytea                     base64            its bytes
 *     an array                  [1,2]             {1,2}, and each item as above
 *
 * Values are coerced when a row is written, not when it is staged. So a row that PostgreSQL has
 * refused follows the column's type if a person changes that type. Main thread. */
#ifndef COERCE_H
#define COERCE_H

#include "base/buffer.h"
#include "table/def/table_def.h"

/* coerce_value may change the column's values. */
bool coerce_applies_to(const struct column *column);

/* For a column of these: coerce_value surely has nothing to do for that value. */
bool coerce_keeps(const struct column *column, struct bytes value);

/* True: the value is a number for a column of times, and may be in several units. */
bool coerce_lacks_unit(enum column_kind kind, struct bytes value, bool is_text);

/* For a text in a column of dates or timestamps. Not NULL: the server's own settings would choose
 * one of its readings. The answer ends with the option for output.database. */
const char *coerce_doubt_time(const struct table_def *def, const struct table_settings *settings,
                              enum column_kind kind, struct bytes text);

/* True: records are compared with what stored rows have in the column, as a key or a version.
 * Earlier releases have stored a text's own clock in a `timestamp`. `settings` may be NULL. */
bool coerce_keeps_clock(const struct table_def *def, const struct table_settings *settings,
                        const struct column *column);

/* True: a bytea gets the bytes that the value has in base64. */
bool coerce_is_base64(struct bytes value);

/* Returns `value`, or its converted form, which may be in `room`. A value that can't be converted
 * is returned unchanged, for PostgreSQL to accept or refuse. `is_text`: the value was a string,
 * even if it looks like a number. The user's SQL may give a time with two readings. That becomes a
 * text which PostgreSQL refuses. */
struct bytes coerce_value(const struct table_def *def, const struct column *column,
                          struct bytes value, bool is_text, struct buffer *room);

/* Of what coerce_value has returned: why PostgreSQL must refuse it; NULL = it needn't. */
const char *coerce_doubt_in(struct bytes value);

#endif
