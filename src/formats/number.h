/* A key or a value that is one number, as Kafka's LongSerializer and its like write it: 2, 4 or 8
 * bytes, the highest first. Any thread. */
#ifndef NUMBER_H
#define NUMBER_H

#include "base/buffer.h"
#include "base/err.h"
#include "formats/field_type.h"

/* Appends the number's JSON. `kind`: FIELD_INT16, _INT32, _INT64, _FLOAT32 or _FLOAT64.
 * ERR_CONTENT: such a number has another size; nothing is appended then. */
MUST_CHECK bool number_decode(enum field_kind kind, const void *datum, size_t size,
                              struct buffer *json, struct err *err);

#endif
