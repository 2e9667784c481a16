/* What the decoders of Avro and Protobuf share: their options, and how large the JSON of one record
 * may become. Each field brings its name from the schema, so a few bytes can stand for gigabytes.
 * Any thread. */
#ifndef DECODED_H
#define DECODED_H

#include "base/err.h"

#include <stddef.h>

/* The bits of a decoder's `options`. */
enum decoded_option {
    /* A string that isn't UTF-8 keeps its bytes in the JSON. Without this, it is refused. */
    DECODED_KEEPS_BYTES = 1 << 0,
    /* Avro: where two branches of a union inside the datum can have equal JSON, a record gets the
     * member "@type" with its name. */
    DECODED_NAMES_RECORDS = 1 << 1,
    /* The same for a branch that looks like a string: {"@type":"bytes","value":"QUJD"}. */
    DECODED_NAMES_TEXTS = 1 << 2,
    /* Protobuf: the member "@unknown" has the fields that the schema lacks, in base64. */
    DECODED_KEEPS_UNKNOWN = 1 << 3,
    /* Protobuf: the schema is the producer's own. So several values of a single field are parts of
     * a message that merge, and the last one counts. Without this, they are refused. */
    DECODED_MERGES = 1 << 4,
};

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
