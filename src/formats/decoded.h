/* How large the JSON of one record may become. Each field brings its name from the schema, so a few
 * bytes can stand for gigabytes. Any thread. */
#ifndef DECODED_H
#define DECODED_H

#include "base/err.h"

#include <stddef.h>

enum { DECODED_SPARE_MIB = 32, DECODED_TIMES = 16 };

/* For a record of `size` bytes. */
static inline size_t decoded_bytes_max(size_t size)
{
    return ((size_t)DECODED_SPARE_MIB << 20) + DECODED_TIMES * size;
}

/* The JSON has grown past that: ERR_CONTENT. Returns false. */
static inline bool decoded_refuse(struct err *err)
{
    return err_set(err, ERR_CONTENT, 0,
                   "is too large as JSON: the limit is %d MiB plus %d times the record's size",
                   DECODED_SPARE_MIB, DECODED_TIMES);
}

#endif
