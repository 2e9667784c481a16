/* The date and time types of logical_type.h. Any thread. */
#ifndef LOGICAL_TYPE_TIME_H
#define LOGICAL_TYPE_TIME_H

#include "table/change/change.h"
#include "table/value/logical_type.h"

/* As logical_type_put, for a date, a time, a timestamp or a duration. */
enum logical_form logical_type_put_time(struct conversion *conversion,
                                        const struct field_type *type, struct yyjson_val *json,
                                        struct buffer *out);

/* For a type from logical_type_by_column: warns once if the value shows that its unit is wrong. */
void logical_type_warn_of_unit(const struct table_def *def, struct column *column,
                               const struct field_type *type, struct yyjson_val *json,
                               const struct change *change);

#endif
