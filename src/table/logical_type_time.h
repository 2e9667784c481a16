/* The times among the types of logical_type.h. Any thread. */
#ifndef LOGICAL_TYPE_TIME_H
#define LOGICAL_TYPE_TIME_H

#include "table/logical_type.h"

/* As meaning_put, for a date, a time, a timestamp or a duration. */
enum meaning meaning_put_time(struct conversion *conversion, const struct field_type *type,
                              struct yyjson_val *json, struct buffer *out);

#endif
