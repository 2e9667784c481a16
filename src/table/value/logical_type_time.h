/* The date and time types of logical_type.h. Any thread. */
#ifndef LOGICAL_TYPE_TIME_H
#define LOGICAL_TYPE_TIME_H

#include "table/value/logical_type.h"

/* As logical_type_put, for a date, a time, a timestamp or a duration. */
enum logical_form logical_type_put_time(struct conversion *conversion,
                                        const struct field_type *type, struct yyjson_val *json,
                                        struct buffer *out);

/* Appends ISO 8601's year with a sign, as in +10000-01-01, as PostgreSQL spells it. False: the text
 * has no such year. */
bool logical_type_put_signed_year(struct bytes text, struct buffer *out);

/* Where the text's offset from UTC begins, such as -04:00; NULL = it has none, or that of UTC. */
const char *logical_type_find_offset(struct bytes text);

/* Appends a time that has an offset as the same moment in UTC. False: it isn't ISO 8601. */
bool logical_type_put_utc(struct bytes text, struct buffer *out);

/* For a type from logical_type_by_column. True: the value shows that the unit is another one. */
bool logical_type_has_wrong_unit(const struct field_type *type, struct yyjson_val *json);

#endif
