/* A value as JSON or SQLite has it becomes what a column of PostgreSQL reads. Most are that
 * already. Pure; any thread. */
#ifndef POSTGRES_VALUE_H
#define POSTGRES_VALUE_H

#include "protocol/rows.h"

/* What a column's type asks for. */
enum postgres_kind {
    POSTGRES_PLAIN,
    POSTGRES_JSON,
    POSTGRES_INTEGER,   /* 7.0 is 7 */
    POSTGRES_TIME,      /* a whole number is milliseconds since 1970 */
    POSTGRES_BYTES,     /* a text is base64 */
    POSTGRES_LIST,      /* [1,2] is {1,2} */
    POSTGRES_JSON_LIST, /* the same, and each item stays JSON */
};

/* `type`: its name in pg_type; an array's begins with an underscore. */
enum postgres_kind postgres_value_kind(const char *type);

/* Some values of this kind are converted. */
static inline bool postgres_value_may_change(enum postgres_kind kind)
{
    return kind != POSTGRES_PLAIN && kind != POSTGRES_JSON;
}

/* A glance: true if postgres_value_put would surely append the value as the line has it. */
bool postgres_value_stays(enum postgres_kind kind, struct bytes value);

/* Appends the value to a line of COPY. `value`: of rows_take_value. What can't be converted stays
 * as it is, so that PostgreSQL judges it. */
void postgres_value_put(struct json_writer *line, enum postgres_kind kind, struct bytes value);

#endif
