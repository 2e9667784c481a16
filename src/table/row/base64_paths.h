/* In JSON, bytes are a string in base64. Avro and Protobuf let a string become bytes, and the
 * reverse, so the JSON in a row of output.table.rules = append may have two readings. The column
 * kafka_base64 tells which holds: it lists where the record's schema has bytes. Main thread. */
#ifndef BASE64_PATHS_H
#define BASE64_PATHS_H

#include "table/change/change.h"
#include "table/def/table_def.h"

/* Of the record's value. `def` owns the text. */
struct base64_paths base64_paths_of(struct table_def *def, const struct change *change);

#endif
