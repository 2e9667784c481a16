/* The times among the types of meaning.h. Any thread. */
#ifndef MEANING_TIME_H
#define MEANING_TIME_H

#include "table/meaning.h"

/* As meaning_put, for a date, a time, a timestamp or a duration. */
enum meaning meaning_put_time(struct conversion *conversion, const struct field_type *type,
                              struct yyjson_val *json, struct buffer *out);

#endif
